/**
 * Decides whose a service account or session is. A key names its parent in one field, as MinIO needs it, and root,
 * users, LDAP entries, OpenID subjects and certificates all share that field. Others choose most of these names, so a
 * name alone proves nothing: it must also agree with where the key comes from.
 *
 * `IamChange.putIdentity` refuses a new key without a parent. Keys also come from MinIO's drives and from other sites,
 * and a name can later become that of a user or of root. So Principals asks again whenever it builds a principal.
 */
import { claimsOf, hasProviderClaims, type StoredIdentity } from "./documents.ts";
import { IamError } from "./iam-error.ts";
import type { IamState } from "./iam-state.ts";

/** Stands for root in the keys that sites exchange, because root may have another name at each site. */
export const ROOT_PLACEHOLDER = "/root";
/** The access keys with which other sites sign begin with this. */
export const SITE_KEY_PREFIX = "sherd-site-";
/** The access key that all of MinIO's sites share. It has the permissions of root. */
export const MINIO_SITE_KEY = "site-replicator-0";

/** Whether an access key is one with which another site of sherd signs. */
export function isSiteKey(accessKey: string): boolean {
  return accessKey.startsWith(SITE_KEY_PREFIX);
}

/** Whether a name belongs to the site replication of sherd or MinIO. Such a key is neither replicated nor exported. */
export function isReservedForSites(name: string): boolean {
  return isSiteKey(name) || name === MINIO_SITE_KEY;
}

/** Returns the kind of a key's parent. Null if the parent is gone, or has a name that is not the key's to use. */
export function parentKindOf(
  state: IamState,
  rootName: string,
  key: StoredIdentity,
): "root" | "user" | "provider" | null {
  const { parentUser } = key;
  if (parentUser === "" || parentUser === ROOT_PLACEHOLDER) return null;

  const isOfProvider = hasProviderClaims(claimsOf(key));
  if (parentUser === rootName) return isOfProvider || key.userId !== undefined ? null : "root";
  if (state.identities.user.has(parentUser)) return isOfProvider || state.isOrphan(key) ? null : "user";
  return state.isOfBuiltinUser(key) || isReservedForSites(parentUser) ? null : "provider";
}

/** Checks the names of an identity that is about to be created. Throws IamError with ActionNotAllowed. */
export function requireOwnName(state: IamState, rootName: string, isUser: boolean, identity: StoredIdentity): void {
  if (isUser && hasProviderKeys(state, identity.accessKey)) {
    throw new IamError("ActionNotAllowed", "The name is that of an identity provider's user, who has keys here.");
  }
  if (!isUser && parentKindOf(state, rootName, identity) === null) {
    throw new IamError(
      "ActionNotAllowed",
      "The key cannot have this parent. The name is reserved, or an identity provider's user has the name of root " +
        "or of a built-in user.",
    );
  }
}

function hasProviderKeys(state: IamState, parent: string): boolean {
  const keys = [...state.keysOf("service", parent), ...state.keysOf("sts", parent)];
  return keys.some((key) => hasProviderClaims(claimsOf(key)));
}
