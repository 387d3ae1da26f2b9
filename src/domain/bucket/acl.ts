/**
 * Access control lists: the owner of a bucket or version, and its grants to accounts and groups. They are stored as
 * JSON under keys that MinIO ignores. Without a stored list, only the owner has access. Source: AWS's documented model
 * of owners, grants and canned ACLs.
 */
export const PERMISSIONS = ["FULL_CONTROL", "READ", "WRITE", "READ_ACP", "WRITE_ACP"] as const;
export type Permission = (typeof PERMISSIONS)[number];

const ALL_USERS = "http://acs.amazonaws.com/groups/global/AllUsers";
const AUTHENTICATED_USERS = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers";
const LOG_DELIVERY = "http://acs.amazonaws.com/groups/s3/LogDelivery";
export const GROUPS: readonly string[] = [ALL_USERS, AUTHENTICATED_USERS, LOG_DELIVERY];
/** The owner of objects from anonymous callers, as on AWS. */
export const ANONYMOUS_ID = "65a011a29cdf8ec533ec3d1ccaae921c";
export const GRANTS_MAX = 100;
/** Key of the list in a version's MetaSys. */
export const ACL_KEY = "x-sherd-acl";

export interface Grant {
  /** The canonical id of an account, or the URI of a group. */
  readonly grantee: string;
  readonly permission: Permission;
}

export interface Acl {
  /** Canonical id of the owner. */
  readonly owner: string;
  readonly grants: readonly Grant[];
}

export const CANNED = [
  "private",
  "public-read",
  "public-read-write",
  "authenticated-read",
  "bucket-owner-read",
  "bucket-owner-full-control",
  "log-delivery-write",
  "aws-exec-read",
] as const;
export type CannedAcl = (typeof CANNED)[number];

/** Whether a grantee is a group URI rather than an account id. */
export function isGroup(grantee: string): boolean {
  return grantee.startsWith("http://");
}

/** Returns the default ACL, which grants FULL_CONTROL to `owner` and nothing else. */
export function privateAcl(owner: string): Acl {
  return { owner, grants: [{ grantee: owner, permission: "FULL_CONTROL" }] };
}

/** Whether the ACL is the default one: FULL_CONTROL for its owner only. */
export function isPrivate({ owner, grants }: Acl): boolean {
  return grants.length === 1 && grants[0]?.grantee === owner && grants[0].permission === "FULL_CONTROL";
}

/** Whether the ACL has a grant to AllUsers or AuthenticatedUsers. */
export function isPublic({ grants }: Acl): boolean {
  return grants.some(({ grantee }) => grantee === ALL_USERS || grantee === AUTHENTICATED_USERS);
}

/** Returns the grants of a canned ACL for a resource of `owner` in a bucket of `bucketOwner`. */
export function cannedAcl(name: CannedAcl, owner: string, bucketOwner: string): Acl {
  const given = (grantee: string, ...permissions: Permission[]): Grant[] =>
    permissions.map((permission) => ({ grantee, permission }));
  const more = (): Grant[] => {
    switch (name) {
      case "public-read":
        return given(ALL_USERS, "READ");
      case "public-read-write":
        return given(ALL_USERS, "READ", "WRITE");
      case "authenticated-read":
        return given(AUTHENTICATED_USERS, "READ");
      case "bucket-owner-read":
        return bucketOwner === owner ? [] : given(bucketOwner, "READ");
      case "bucket-owner-full-control":
        return bucketOwner === owner ? [] : given(bucketOwner, "FULL_CONTROL");
      case "log-delivery-write":
        return given(LOG_DELIVERY, "WRITE", "READ_ACP");
      case "private":
      case "aws-exec-read":
        return [];
    }
  };

  return { owner, grants: [...privateAcl(owner).grants, ...more()] };
}

/** Replaces ids in the list by those of their accounts. `accountOf` returns the account of an id. */
export function byAccount({ owner, grants }: Acl, accountOf: (id: string) => string): Acl {
  const all = new Map<string, Grant>();
  for (const { grantee, permission } of grants) {
    const account = isGroup(grantee) ? grantee : accountOf(grantee);
    all.set(`${account} ${permission}`, { grantee: account, permission });
  }
  return { owner: accountOf(owner), grants: [...all.values()] };
}

/**
 * Whether the list grants `permission` to an account. "" is the anonymous caller. With `ignorePublic`, grants to
 * everyone do not count.
 */
export function allows(acl: Acl, permission: Permission, account: string, ignorePublic: boolean): boolean {
  if (account === acl.owner && (permission === "READ_ACP" || permission === "WRITE_ACP")) return true;

  return acl.grants.some(({ grantee, permission: granted }) => {
    if (granted !== permission && granted !== "FULL_CONTROL") return false;
    if (grantee === ALL_USERS) return !ignorePublic;
    if (grantee === AUTHENTICATED_USERS) return !ignorePublic && account !== "";
    return grantee === account && account !== "";
  });
}

/** Encodes an ACL as stored: JSON `{owner, grants: [[grantee, permission], …]}`. */
export function encodeAcl({ owner, grants }: Acl): Uint8Array {
  const list = grants.map(({ grantee, permission }) => [grantee, permission]);
  return new TextEncoder().encode(JSON.stringify({ owner, grants: list }));
}

/** Reads a stored list. If it is missing or damaged, only the owner has access. */
export function decodeAcl(bytes: Uint8Array | undefined, owner: string): Acl {
  if (bytes === undefined || bytes.length === 0) return privateAcl(owner);

  try {
    const found = JSON.parse(new TextDecoder().decode(bytes)) as { owner?: unknown; grants?: unknown } | null;
    if (typeof found?.owner !== "string" || !Array.isArray(found.grants)) return privateAcl(owner);

    const grants = found.grants.flatMap((item: unknown): Grant[] => {
      const [grantee, permission] = Array.isArray(item) ? (item as unknown[]) : [];
      const known = PERMISSIONS.find((p) => p === permission);
      return typeof grantee === "string" && known !== undefined ? [{ grantee, permission: known }] : [];
    });
    return { owner: found.owner, grants };
  } catch (error) {
    if (error instanceof SyntaxError) return privateAcl(owner);
    throw error;
  }
}
