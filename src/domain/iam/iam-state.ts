/**
 * IamState holds all identities, groups, policies and mappings in memory, and serves all lookups. It also maps their
 * names to document paths. Only IamStore and IamChange modify it, after the change is on the drives. Source:
 * docs/internals/format.md §7.4.
 */

import { unlessMalformed } from "#base/core/format-error.ts";
import { normalDn } from "#base/core/formats/dn.ts";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { CANNED_POLICIES } from "./canned-policies.ts";
import {
  claimsOf,
  decodeGroup,
  decodeIdentity,
  decodeMapping,
  decodePolicy,
  decodeSiloFields,
  hasProviderClaims,
  type StoredGroup,
  type StoredIdentity,
  type StoredMapping,
  type StoredPolicy,
} from "./documents.ts";
import { SiloRevocations } from "./silo-revocations.ts";

export type IdentityKind = "user" | "service" | "sts";
/** The kind of name that a mapping attaches policies to. "sts" stands for identities of OpenID and LDAP providers. */
export type MappingKind = "user" | "group" | "sts";

export const IAM_FOLDER = "config/iam/";
export const FORMAT_PATH = `${IAM_FOLDER}format.json`;
const IDENTITY_FOLDERS: Readonly<Record<IdentityKind, string>> = {
  user: "users/",
  service: "service-accounts/",
  sts: "sts/",
};
const MAPPING_FOLDERS: Readonly<Record<MappingKind, string>> = {
  user: "policydb/users/",
  group: "policydb/groups/",
  sts: "policydb/sts-users/",
};

export const identityPath = (kind: IdentityKind, accessKey: string): string =>
  `${IAM_FOLDER}${IDENTITY_FOLDERS[kind]}${accessKey}/identity.json`;
export const groupPath = (group: string): string => `${IAM_FOLDER}groups/${group}/members.json`;
export const policyPath = (name: string): string => `${IAM_FOLDER}policies/${name}/policy.json`;
export const mappingPath = (kind: MappingKind, name: string): string =>
  `${IAM_FOLDER}${MAPPING_FOLDERS[kind]}${name}.json`;

export type DocumentName =
  | { readonly type: "identity"; readonly kind: IdentityKind; readonly name: string }
  | { readonly type: "mapping"; readonly kind: MappingKind; readonly name: string }
  | { readonly type: "group" | "policy"; readonly name: string };

/** Returns what the document at a path describes, or null if it is unknown. Names may contain slashes. */
export function documentName(path: string): DocumentName | null {
  const between = (folder: string, suffix: string): string | null => {
    const start = IAM_FOLDER + folder;
    if (!path.startsWith(start) || !path.endsWith(suffix)) return null;
    const name = path.slice(start.length, -suffix.length);
    return name === "" ? null : name;
  };

  for (const [kind, folder] of Object.entries(IDENTITY_FOLDERS) as [IdentityKind, string][]) {
    const name = between(folder, "/identity.json");
    if (name !== null) return { type: "identity", kind, name };
  }
  for (const [kind, folder] of Object.entries(MAPPING_FOLDERS) as [MappingKind, string][]) {
    const name = between(folder, ".json");
    if (name !== null) return { type: "mapping", kind, name };
  }

  const group = between("groups/", "/members.json");
  if (group !== null) return { type: "group", name: group };
  const policy = between("policies/", "/policy.json");
  return policy === null ? null : { type: "policy", name: policy };
}

/** Returns whether the path is a leaf, below which no document can lie. The name of a mapping may contain ".json/". */
export function isLeafPath(path: string): boolean {
  return (documentName(path)?.type ?? "mapping") !== "mapping";
}

/** Names of LDAP, and those that certificates, plugins and OpenID get. */
const PROVIDER_NAME = /=|^(?:tls|custom|openid|jwt)[:/]/;

const DECODERS = { identity: decodeIdentity, group: decodeGroup, policy: decodePolicy, mapping: decodeMapping };

/** The time in a document. Old MinIO releases stored none, and a damaged time counts as absent. */
function writtenNs({ type }: DocumentName, bytes: Uint8Array): bigint {
  return unlessMalformed(() => DECODERS[type](bytes).updatedNs) ?? GO_ZERO_TIME;
}

function link(index: Map<string, Set<string>>, key: string, value: string): void {
  const values = index.get(key);
  if (values === undefined) index.set(key, new Set([value]));
  else values.add(value);
}

function unlink(index: Map<string, Set<string>>, key: string, value: string): void {
  const values = index.get(key);
  if (values?.delete(value) === true && values.size === 0) index.delete(key);
}

export class IamState {
  private readonly known: Readonly<Record<IdentityKind, Map<string, StoredIdentity>>> = {
    user: new Map(),
    service: new Map(),
    sts: new Map(),
  };
  /** Kind → user → its keys. */
  private readonly children: Readonly<Record<IdentityKind, Map<string, Map<string, StoredIdentity>>>> = {
    user: new Map(),
    service: new Map(),
    sts: new Map(),
  };
  readonly groups = new Map<string, StoredGroup>();
  /** Policies by name, including the canned ones that were not replaced. */
  readonly policies = new Map<string, StoredPolicy>(
    [...CANNED_POLICIES].map(([name, document]) => [
      name,
      { document, createdNs: GO_ZERO_TIME, updatedNs: GO_ZERO_TIME },
    ]),
  );
  readonly mappings: Readonly<Record<MappingKind, Map<string, StoredMapping>>> = {
    user: new Map(),
    group: new Map(),
    sts: new Map(),
  };
  /** Names of users that are mail addresses, by their lower case. */
  private readonly mailNames = new Map<string, Set<string>>();
  /** User → groups, derived from `groups`. */
  private memberships = new Map<string, Set<string>>();
  /** Kind → policy → names that it is attached to, derived from `mappings`. */
  private readonly holders: Readonly<Record<MappingKind, Map<string, Set<string>>>> = {
    user: new Map(),
    group: new Map(),
    sts: new Map(),
  };
  /** Normal DN → other spellings of it that have a mapping. Older MinIO releases wrote them. */
  private readonly spellings: Readonly<Record<MappingKind, Map<string, Set<string>>>> = {
    user: new Map(),
    group: new Map(),
    sts: new Map(),
  };
  readonly revoked = new SiloRevocations();
  /** Called synchronously for each change of the state. */
  onChange: (name: DocumentName) => void = () => undefined;

  get identities(): Readonly<Record<IdentityKind, ReadonlyMap<string, StoredIdentity>>> {
    return this.known;
  }

  /** The number of documents. */
  get size(): number {
    const all = [...Object.values(this.known), ...Object.values(this.mappings), this.groups, this.policies];
    return all.reduce((sum, { size }) => sum + size, 0);
  }

  /** Loads a document into the state. Throws FormatError if it is corrupt. */
  take(name: DocumentName, bytes: Uint8Array): void {
    const silo = decodeSiloFields(bytes);
    if (name.type === "group") this.revoked.note("group", name.name, silo);
    if (name.type === "identity" && name.kind === "user") this.revoked.note("user", name.name, silo);
    if (silo.isDeleted) {
      this.drop(name);
      return;
    }

    switch (name.type) {
      case "identity": {
        const identity = decodeIdentity(bytes);
        if (identity.secretKey !== "") this.setIdentity(name.kind, { ...identity, accessKey: name.name });
        return;
      }
      case "mapping":
        this.setMapping(name.kind, name.name, decodeMapping(bytes));
        return;
      case "group":
        this.setGroup(name.name, decodeGroup(bytes));
        return;
      case "policy":
        this.setPolicy(name.name, decodePolicy(bytes));
    }
  }

  drop(name: DocumentName): void {
    if (name.type === "identity") this.dropIdentity(name.kind, name.name);
    else if (name.type === "mapping") this.setMapping(name.kind, name.name, null);
    else if (name.type === "group") this.setGroup(name.name, null);
    else this.setPolicy(name.name, null);
  }

  /** Whether the stored document is the one that was loaded, by its timestamp. `stored` is null if it is absent. */
  knows(name: DocumentName, stored: Uint8Array | null): boolean {
    const known = this.get(name);
    const knownNs = known?.updatedNs ?? GO_ZERO_TIME;

    // Only canned policies are known without a document. Anything else was removed, and must not be written back.
    if (stored === null || decodeSiloFields(stored).isDeleted) {
      return known === undefined || (name.type === "policy" && knownNs === GO_ZERO_TIME);
    }

    const storedNs = writtenNs(name, stored);
    return storedNs === GO_ZERO_TIME || storedNs === knownNs;
  }

  private get(name: DocumentName): { readonly updatedNs: bigint } | undefined {
    if (name.type === "identity") return this.known[name.kind].get(name.name);
    if (name.type === "mapping") return this.mappings[name.kind].get(name.name);
    return (name.type === "group" ? this.groups : this.policies).get(name.name);
  }

  setIdentity(kind: IdentityKind, identity: StoredIdentity): void {
    const { accessKey, parentUser } = identity;
    this.dropIdentity(kind, accessKey);

    this.known[kind].set(accessKey, identity);
    if (kind === "user" && accessKey.includes("@")) link(this.mailNames, accessKey.toLowerCase(), accessKey);

    const siblings = this.children[kind].get(parentUser);
    if (siblings === undefined) this.children[kind].set(parentUser, new Map([[accessKey, identity]]));
    else siblings.set(accessKey, identity);

    this.onChange({ type: "identity", kind, name: accessKey });
  }

  dropIdentity(kind: IdentityKind, accessKey: string): void {
    const identity = this.known[kind].get(accessKey);
    if (identity === undefined) return;

    this.known[kind].delete(accessKey);
    if (kind === "user") unlink(this.mailNames, accessKey.toLowerCase(), accessKey);

    const siblings = this.children[kind].get(identity.parentUser);
    siblings?.delete(accessKey);
    if (siblings?.size === 0) this.children[kind].delete(identity.parentUser);

    this.onChange({ type: "identity", kind, name: accessKey });
  }

  /** Sets a mapping and updates the indexes. Null removes the mapping. */
  setMapping(kind: MappingKind, name: string, mapping: StoredMapping | null): void {
    for (const policy of this.mappings[kind].get(name)?.policies ?? []) unlink(this.holders[kind], policy, name);
    for (const policy of mapping?.policies ?? []) link(this.holders[kind], policy, name);

    const normal = normalDn(name);
    if (mapping === null) unlink(this.spellings[kind], normal, name);
    else if (normal !== name) link(this.spellings[kind], normal, name);

    if (mapping === null) this.mappings[kind].delete(name);
    else this.mappings[kind].set(name, mapping);
    this.onChange({ type: "mapping", kind, name });
  }

  /** Returns the service accounts or temporary keys of a user, in no particular order. */
  keysOf(kind: "service" | "sts", parent: string): Iterable<StoredIdentity> {
    return this.children[kind].get(parent)?.values() ?? [];
  }

  /**
   * Whether a key belongs to a user of the deployment or to root, and not to an identity of a provider. For keys that
   * MinIO wrote, this is inferred from their claims and the form of the parent's name.
   */
  isOfBuiltinUser({ userId, parentUser, claims, sessionToken }: StoredIdentity): boolean {
    if (userId !== undefined) return true;
    if (PROVIDER_NAME.test(parentUser) || this.mappings.sts.has(parentUser)) return false;
    return !hasProviderClaims(claimsOf({ sessionToken, claims }));
  }

  /**
   * Whether a key's user is gone. A key can outlive its user if another node created it during the removal. Such a key
   * must not become valid for a later user of the same name either.
   */
  isOrphan(key: StoredIdentity): boolean {
    if (!this.known.user.has(key.parentUser)) return this.isOfBuiltinUser(key);
    return this.isOtherUser(key.parentUser, key.userId) || this.revoked.coversKey(key);
  }

  /**
   * Whether `userId` is that of another user than the one who has the name now. A site can give a key, a policy or a
   * membership to a user that another site has already removed and made again.
   */
  private isOtherUser(name: string, userId: string | undefined): boolean {
    const current = this.known.user.get(name)?.userId;
    return userId !== undefined && current !== undefined && userId !== current;
  }

  /** Returns the number of a user's service accounts or temporary keys. */
  countOf(kind: "service" | "sts", parent: string): number {
    return this.children[kind].get(parent)?.size ?? 0;
  }

  /** Returns the oldest temporary key of a user. */
  oldestSession(parent: string): string | undefined {
    let oldest: StoredIdentity | undefined;
    for (const identity of this.children.sts.get(parent)?.values() ?? []) {
      if (oldest === undefined || identity.updatedNs < oldest.updatedNs) oldest = identity;
    }
    return oldest?.accessKey;
  }

  /** Returns the user with the most keys of a kind, or "" if there are none. */
  userWithMostKeys(kind: "service" | "sts"): string {
    let name = "";
    let most = 0;
    for (const [parent, { size }] of this.children[kind]) {
      if (size <= most) continue;
      name = parent;
      most = size;
    }
    return name;
  }

  find(accessKey: string): { readonly kind: IdentityKind; readonly identity: StoredIdentity } | null {
    for (const kind of ["user", "service", "sts"] as const) {
      const identity = this.identities[kind].get(accessKey);
      if (identity !== undefined) return { kind, identity };
    }
    return null;
  }

  /** Returns a user whose name is this mail address, in any case. */
  userByMail(address: string): string | undefined {
    return [...(this.mailNames.get(address.toLowerCase()) ?? [])].sort()[0];
  }

  groupsOf(user: string): readonly string[] {
    return this.groupsListing(user)
      .filter((group) => this.isMember(group, user))
      .sort();
  }

  /** Returns the groups that list this name, also for an earlier user who had it. */
  groupsListing(user: string): string[] {
    return [...(this.memberships.get(user) ?? [])];
  }

  /** Returns the members of a group, without the names that belong to other users by now. */
  membersOf(group: string): readonly string[] {
    return (this.groups.get(group)?.members ?? []).filter((user) => this.isMember(group, user));
  }

  private isMember(group: string, listed: string): boolean {
    const userId = this.groups.get(group)?.memberIds?.get(listed);
    return userId === undefined ? !this.revoked.coversMember(group, listed) : !this.isOtherUser(listed, userId);
  }

  setGroup(name: string, group: StoredGroup | null): void {
    this.onChange({ type: "group", name });

    for (const member of this.groups.get(name)?.members ?? []) unlink(this.memberships, member, name);
    if (group === null) this.groups.delete(name);
    else this.groups.set(name, group);

    for (const member of group?.members ?? []) link(this.memberships, member, name);
  }

  setPolicy(name: string, policy: StoredPolicy | null): void {
    this.onChange({ type: "policy", name });
    if (policy !== null) {
      this.policies.set(name, policy);
      return;
    }

    const canned = CANNED_POLICIES.get(name);
    if (canned === undefined) this.policies.delete(name);
    else this.policies.set(name, { document: canned, createdNs: GO_ZERO_TIME, updatedNs: GO_ZERO_TIME });
  }

  holdersOf(kind: MappingKind, policy: string): Iterable<string> {
    const names = [...(this.holders[kind].get(policy) ?? [])].filter(
      (name) => this.mappingOf(kind, name) !== undefined,
    );
    return new Set(names.map((name) => this.normalName(kind, name)));
  }

  /** Returns the names of all policies that are attached to someone, some of them repeatedly. */
  attachedPolicies(): readonly string[] {
    return Object.values(this.holders).flatMap((byPolicy) => [...byPolicy.keys()]);
  }

  /** Returns the policies that are attached to a name, under any spelling if it is a DN. */
  mapped(kind: MappingKind, name: string): readonly string[] {
    const names = [this.normalName(kind, name), ...this.otherSpellings(kind, name)];
    return [...new Set(names.flatMap((one) => this.mappingOf(kind, one)?.policies ?? []))];
  }

  /** Returns the name under which a mapping is stored. MinIO once let its own users and groups look like DNs. */
  normalName(kind: MappingKind, name: string): string {
    const isBuiltin = kind === "user" || (kind === "group" && this.groups.has(name));
    return isBuiltin ? name : normalDn(name);
  }

  /** Returns the spellings of a DN that have a mapping, without the normal one. */
  otherSpellings(kind: MappingKind, name: string): readonly string[] {
    const normal = this.normalName(kind, name);
    return [...(this.spellings[kind].get(normal) ?? [])].filter((other) => this.normalName(kind, other) === normal);
  }

  /** Returns the mapping of a name, unless it was made for another user of that name. */
  mappingOf(kind: MappingKind, name: string): StoredMapping | undefined {
    const mapping = this.mappings[kind].get(name);
    if (mapping === undefined || this.isOtherUser(name, mapping.userId)) return undefined;
    return this.revoked.coversMapping(kind, name, mapping) ? undefined : mapping;
  }

  /** Returns the service accounts or temporary keys of a user, sorted by access key. */
  childrenOf(kind: "service" | "sts", parent: string): readonly StoredIdentity[] {
    return [...this.keysOf(kind, parent)].sort((a, b) => (a.accessKey < b.accessKey ? -1 : 1));
  }
}
