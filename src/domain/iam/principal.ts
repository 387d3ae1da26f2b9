/**
 * Principal: the caller of a request, with all that determines its permissions. Identities looks principals up in
 * memory, so that no request waits for drives to identify its caller.
 */

import { createHash } from "node:crypto";
import type { ClientConnection } from "#base/http/forwarded.ts";
import { ACCOUNT_NUMBER } from "./policy/account.ts";
import type { Policy } from "./policy/policy.ts";
import type { ShortLink } from "./shared-link.ts";

type PrincipalKind = "anonymous" | "root" | "user" | "service-account" | "sts";

export interface Principal {
  /** "" for anonymous callers. */
  readonly accessKey: string;
  readonly kind: PrincipalKind;
  /** Name of the user. For service accounts and sessions it is their own access key, for anonymous callers "". */
  readonly userName: string;
  /** The user to whom a service account or session belongs, otherwise "". */
  readonly parentUser: string;
  readonly groups: readonly string[];
  /** All policies attached to the user and its groups. */
  readonly policies: readonly Policy[];
  /** Restricts a service account or session: it must allow an action in addition to `policies`. */
  readonly sessionPolicy: Policy | null;
  /** Claims of a session by condition key, such as "jwt:sub" or "ldap:username". */
  readonly claims: ReadonlyMap<string, string | readonly string[]>;
  /**
   * The account that owns what this principal creates. It is ROOT_ACCOUNT_ID for root and its keys, "" for anonymous
   * callers.
   */
  readonly canonicalId: string;
  /** When a session was issued, in ms since 1970. Undefined for other callers. */
  readonly issuedMs?: number | undefined;
}

/** Where a request comes from, as far as the conditions of policies can see it. */
export interface RequestOrigin {
  readonly address: string;
  readonly isTls: boolean;
  readonly connection: ClientConnection;
  /** "" if the client names none. */
  readonly userAgent: string;
}

export interface FoundIdentity {
  readonly secretKey: string;
  /** The required value of x-amz-security-token. Null if the header must be absent. */
  readonly sessionToken: string | null;
  readonly principal: Principal;
  /** When the key expires, in ms since 1970. Absent or null: never. */
  readonly expiresMs?: number | null;
  /** Whether it is the expiring key of a shared link. Its presigned URLs may last as long as the key itself. */
  readonly isLink?: boolean;
  /** What the key shares, if it is that of a short link. */
  readonly shortLink?: ShortLink | undefined;
}

/** The name of a service account that belongs to a shared link. */
export const LINK_NAME = /^link-[A-Za-z0-9]{8}$/;

/**
 * Looks up the key that signed a request again. Returns null if it has been revoked or its secret has changed.
 * Otherwise returns the same object as `signer` for as long as nothing that its permissions depend on has changed.
 */
export function findAgain(identities: Identities, signer: FoundIdentity): FoundIdentity | null {
  const found = identities.find(signer.principal.accessKey);
  if (found === null || found === signer) return found;

  const now = found.principal;
  const before = signer.principal;
  const isSame = found.secretKey === signer.secretKey && found.sessionToken === signer.sessionToken;
  return isSame && now.kind === before.kind && now.parentUser === before.parentUser ? found : null;
}

export interface Account {
  readonly canonicalId: string;
  readonly displayName: string;
}

/** Looks up the accounts that an access control list may name. */
export interface Accounts {
  accountById(canonicalId: string): Account | null;
  /** Finds an account by user name. Case is ignored if the name is a mail address. */
  accountByName(userName: string): Account | null;
}

/** Looks up access keys. Disabled and expired keys are not found. */
export interface Identities extends Accounts {
  find(accessKey: string): FoundIdentity | null;
}

/** For deployments in which all users share root's account. */
export const NO_OTHER_ACCOUNTS: Accounts = { accountById: () => null, accountByName: () => null };

export const ROOT_ACCOUNT_ID = "02d6176db174dc93cb1b899f7c6078f08654445fe8cf1b6ce98d8855f66bdbf4";
export const ROOT_DISPLAY_NAME = "minio";

/** Returns the canonical id of a user's account: 64 hexadecimal digits that depend on the name only. */
export function canonicalIdOf(userName: string): string {
  return createHash("sha256").update(`sherd account\0${userName}`).digest("hex");
}

/** Returns the ARN of a signed request's user. Access keys and temporary credentials have the ARN of their user. */
export function arnOf({ canonicalId, userName, parentUser }: Principal): string {
  const name = canonicalId === ROOT_ACCOUNT_ID ? "root" : `user/${parentUser || userName}`;
  return `arn:aws:iam::${ACCOUNT_NUMBER}:${name}`;
}

export const ANONYMOUS: Principal = {
  accessKey: "",
  kind: "anonymous",
  userName: "",
  parentUser: "",
  groups: [],
  policies: [],
  sessionPolicy: null,
  claims: new Map(),
  canonicalId: "",
};

export function rootPrincipal(accessKey: string): Principal {
  return { ...ANONYMOUS, accessKey, kind: "root", userName: accessKey, canonicalId: ROOT_ACCOUNT_ID };
}

/**
 * Whether the principal may do everything, regardless of bucket policies. That holds for root, and for root's keys
 * without a session policy.
 */
export function isUnrestricted(principal: Principal): boolean {
  return principal.canonicalId === ROOT_ACCOUNT_ID && principal.sessionPolicy === null;
}
