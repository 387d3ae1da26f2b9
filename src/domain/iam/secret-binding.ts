/**
 * A user's sessions and shared links end when the user's secret key is replaced. Each carries a tag of the secret that
 * was current when it was made. Deleting them would not suffice: another node or site may be making one at that moment.
 * A link that an access key has made is bound to that key in the same way, by a claim.
 * Other access keys are not bound, so that applications survive a change of their owner's password (ADR 0131).
 */
import { createHmac } from "node:crypto";
import { isObject, type JsonObject, type StoredIdentity } from "./documents.ts";
import type { IamState } from "./iam-state.ts";
import { LINK_NAME } from "./principal.ts";

/** Its value is an object, so that it is neither a condition key nor part of audit entries. */
const MAKER_CLAIM = "sherd-maker";
/** Names the session that has made a link. The link outlasts it, unless it is revoked. Also an object. */
const SESSION_CLAIM = "sherd-session";

/** Whether a service account is the key of a shared link. */
export function isLinkKey({ name, expiresNs }: StoredIdentity): boolean {
  return expiresNs !== null && LINK_NAME.test(name);
}

/** Returns the tag for a key that is made now. Undefined if the key's parent is root or comes from a provider. */
export function secretTagOf(state: IamState, { accessKey, parentUser }: StoredIdentity): string | undefined {
  const user = state.identities.user.get(parentUser);
  return user && createHmac("sha256", user.secretKey).update(`sherd key ${accessKey}`).digest("base64url");
}

/** Returns the claims that bind a new link to the key that makes it, or to the service account that made that. */
export function makerClaims(state: IamState, accessKey: string): JsonObject {
  if (state.identities.sts.has(accessKey)) return { [SESSION_CLAIM]: { accessKey } };

  const maker = state.identities.service.get(accessKey);
  if (maker === undefined) return {};
  return { [MAKER_CLAIM]: maker.claims[MAKER_CLAIM] ?? { accessKey, tag: makerTagOf(maker) } };
}

/** Returns the access key of the session that has made a link, or "". */
export function makingSessionOf({ claims }: StoredIdentity): string {
  const claim = claims[SESSION_CLAIM];
  return isObject(claim) ? String(claim["accessKey"]) : "";
}

/**
 * Returns the tag that binds a link to its maker's secret key and policy. The policy is included because a link must
 * not keep what its maker has lost.
 */
function makerTagOf({ secretKey, claims }: StoredIdentity): string {
  return createHmac("sha256", secretKey)
    .update(`sherd maker ${claims["sessionPolicy"] ?? ""}`)
    .digest("base64url");
}

/** Returns the service account that a link is bound to. Undefined: there is none. Null: it is removed or changed. */
export function makerOf(state: IamState, key: StoredIdentity): StoredIdentity | null | undefined {
  const claim = key.claims[MAKER_CLAIM];
  if (!isObject(claim)) return undefined;

  const maker = state.identities.service.get(String(claim["accessKey"]));
  return maker !== undefined && claim["tag"] === makerTagOf(maker) ? maker : null;
}

/** Whether a key was made under a secret that its user, or the key that made it, no longer has. */
export function isOfOldSecret(state: IamState, key: StoredIdentity): boolean {
  if (makerOf(state, key) === null) return true;
  return key.secretTag !== undefined && key.secretTag !== secretTagOf(state, key);
}
