/**
 * A user's sessions and shared links end when the user's secret key is replaced. Each carries a tag of the secret that
 * was current when it was made. Deleting them would not suffice: another node or site may be making one at that moment.
 * Other access keys are not bound, so that applications survive a change of their owner's password (ADR 0131).
 */
import { createHmac } from "node:crypto";
import type { StoredIdentity } from "./documents.ts";
import type { IamState } from "./iam-state.ts";
import { LINK_NAME } from "./principal.ts";

/** Whether a service account is the key of a shared link. */
export function isLinkKey({ name, expiresNs }: StoredIdentity): boolean {
  return expiresNs !== null && LINK_NAME.test(name);
}

/** Returns the tag for a key that is made now. Undefined if the key's parent is root or comes from a provider. */
export function secretTagOf(state: IamState, { accessKey, parentUser }: StoredIdentity): string | undefined {
  const user = state.identities.user.get(parentUser);
  return user && createHmac("sha256", user.secretKey).update(`sherd key ${accessKey}`).digest("base64url");
}

/** Whether a key was made under a secret that its user no longer has. */
export function isOfOldSecret(state: IamState, key: StoredIdentity): boolean {
  return key.secretTag !== undefined && key.secretTag !== secretTagOf(state, key);
}
