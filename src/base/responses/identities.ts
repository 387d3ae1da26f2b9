/**
 * The responses of the admin API about users, groups, policies and access keys. Source: docs/reference/admin.md §3.3.
 */

export type Names = readonly string[] | null;
type ByName<T> = Record<string, T>;

export interface IdentityResponses {
  "GET list-users": ByName<UserInfo>;
  "GET user-info": UserInfo;
  "GET groups": string[];
  "GET group": { status: string; members: Names; policy: string };

  "GET list-canned-policies": ByName<unknown>;
  "GET info-canned-policy": Readonly<ByName<unknown>>;
  "GET sherd/policy-history": Revision[];
  "GET idp/builtin/policy-entities": PolicyEntities;

  "PUT add-service-account": { credentials: { accessKey: string; secretKey: string } };
  "GET info-service-account": KeyInfo;
  "GET info-access-key": KeyInfo;
  "GET list-service-accounts": { accounts: AccessKey[] | null };
  "GET list-access-keys-bulk": ByName<KeysOfUser>;
  "GET idp/ldap/list-access-keys-bulk": ByName<KeysOfUser>;
  "GET sherd/key-uses": ByName<KeyUse>;
  "POST sherd/links": { path: string };

  "PUT import-iam-v2": ImportedIdentities;
}

export interface UserInfo {
  readonly status: string;
  /** Names with commas between them. */
  readonly policyName?: string;
  readonly memberOf?: readonly string[];
}

export type Revision = { document: unknown; replacedMs: number; replacedBy: string };

interface PolicyEntities {
  readonly userMappings?: readonly { user: string; policies: Names }[] | undefined;
  readonly groupMappings?: readonly { group: string; policies: Names }[] | undefined;
  readonly policyMappings?: readonly { policy: string; users: Names; groups: Names }[] | undefined;
}

interface KeyFacts {
  readonly parentUser: string;
  readonly accountStatus: "on" | "off";
  /** Whether it has all permissions of its user. Otherwise it has a narrower policy of its own. */
  readonly impliedPolicy: boolean;
  readonly name?: string;
  readonly description?: string;
}

export interface KeyInfo extends KeyFacts {
  readonly policy: string;
  readonly expiration?: string;
}

export interface AccessKey extends KeyFacts {
  readonly accessKey: string;
  readonly expiration: string;
  /** Set for the key of a short link to a folder. */
  readonly sharesFolder?: boolean;
}

type ListedKey = { accessKey: string; expiration?: string };
export type KeysOfUser = Record<"serviceAccounts" | "stsKeys", readonly ListedKey[] | null>;

/** `usedMs` is the start of the last day on which the key was used, or null if no use is recorded. */
export type KeyUse = { usedMs: number | null; idleSinceMs: number };

/** By the kind of identity. */
export interface ImportedIdentities {
  readonly added: ByName<string[]>;
  /** MinIO's `error` is no text. */
  readonly failed: ByName<{ name: string; error: string }[]>;
}
