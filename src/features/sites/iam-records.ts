/**
 * IamRecords presents users, groups, policies, mappings, access keys and sessions as records. The subject is the
 * document's path, and its one field is the document without what differs between sites: its times, the name of root,
 * and root's signature of a session token. Whatever decides a key's permissions must be in that field. So a session
 * carries its time of issue, and what Silo has revoked by a time is left out.
 */
import { FormatError } from "#base/core/format-error.ts";
import { isSignedBy, resignToken } from "#base/core/formats/jwt.ts";
import { Pace } from "#base/core/pace.ts";
import { isCanned } from "#domain/iam/canned-policies.ts";
import {
  claimsOf,
  decodeGroup,
  decodeIdentity,
  decodeMapping,
  decodePolicy,
  encodeGroup,
  encodeIdentity,
  encodeMapping,
  encodePolicy,
  type StoredGroup,
  type StoredIdentity,
  type StoredMapping,
  type StoredPolicy,
  withIssueTime,
} from "#domain/iam/documents.ts";
import { BATCH, type IamChange, type IamOptions, inBatches, WriteConflict } from "#domain/iam/iam-change.ts";
import {
  type DocumentName,
  documentName,
  groupPath,
  IAM_FOLDER,
  type IamState,
  type IdentityKind,
  identityPath,
  mappingPath,
  policyPath,
} from "#domain/iam/iam-state.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import { isReservedForSites, ROOT_PLACEHOLDER } from "#domain/iam/key-parent.ts";
import { SiteError } from "./errors.ts";
import { meaningOfDocument } from "./meaning.ts";
import { areEqual, type Content, type Hashes, hashesOf, type RecordSource, type SubjectWrite } from "./records.ts";

type Stored = StoredIdentity | StoredGroup | StoredMapping | StoredPolicy;

const FIELD = "document";
const NOTHING: Content = { values: new Map(), revocationId: "" };
const DECODERS = { identity: decodeIdentity, group: decodeGroup, policy: decodePolicy, mapping: decodeMapping };

export class IamRecords implements RecordSource {
  readonly prefix = IAM_FOLDER;
  /** The objects of the IAM state are immutable, so each is hashed once. */
  private readonly hashes = new WeakMap<Stored, Hashes>();

  private readonly documents: IamOptions["documents"];
  private readonly root: IamOptions["root"];
  private readonly clock: IamOptions["clock"];

  constructor(private readonly iam: IamStore) {
    const { documents, root, clock } = iam.options;
    this.documents = documents;
    this.root = root;
    this.clock = clock;
  }

  knows(subject: string, field: string): boolean {
    return field === FIELD && documentName(subject) !== null && !/\/\.\.?\//.test(subject);
  }

  async *scan(): AsyncGenerator<readonly [string, Hashes]> {
    const pace = new Pace(this.clock);
    for (const [path, stored] of documentsOf(this.iam.state)) {
      await pace.pause();

      const hashes = this.hashes.get(stored) ?? hashesOf(this.contentOf(nameOf(path), stored));
      this.hashes.set(stored, hashes);
      if (hashes.size > 0 && !this.hasEnded(nameOf(path), stored)) yield [path, hashes];
    }
  }

  /** Subject and meaning of every document except sessions. Equal documents that were made apart mean the same. */
  async fingerprints(): Promise<[subject: string, hash: string][]> {
    const pace = new Pace(this.clock);
    const found: [string, string][] = [];
    for (const [path, stored] of documentsOf(this.iam.state)) {
      await pace.pause();
      const name = nameOf(path);
      if (name.type === "identity" && name.kind === "sts") continue;

      const bytes = this.portable(name, stored);
      const meaning = bytes && meaningOfDocument(name.name, DECODERS[name.type](bytes));
      if (meaning !== null) found.push([path, meaning]);
    }
    return found;
  }

  /** Access key, user and time of storing of the sessions that other sites would get. */
  async sessions(): Promise<[accessKey: string, user: string, storedMs: number][]> {
    const pace = new Pace(this.clock);
    const found: [string, string, number][] = [];
    for (const [accessKey, stored] of this.iam.state.identities.sts) {
      await pace.pause();
      const name = { type: "identity", kind: "sts", name: accessKey } as const;
      if (this.hasEnded(name, stored) || this.portable(name, stored) === null) continue;

      found.push([accessKey, stored.parentUser, Number(stored.updatedNs / 1_000_000n)]);
    }
    return found;
  }

  async read(subject: string): Promise<Content> {
    const bytes = await this.documents.read(subject);
    const name = nameOf(subject);
    return this.contentOf(name, bytes === null ? undefined : DECODERS[name.type](bytes));
  }

  /**
   * Returns the position of a write in the order in which changes are applied. A partly applied change must not grant
   * any permission. So keys are removed first, and are added after the policies, groups and mappings that may restrict
   * them.
   */
  rank(subject: string, isRemoval: boolean): number {
    const name = nameOf(subject);
    if (isRemoval) return { identity: 0, mapping: 6, group: 7, policy: 8 }[name.type];
    if (name.type === "identity") return name.kind === "user" ? 4 : 5;
    return { policy: 1, group: 2, mapping: 3 }[name.type];
  }

  async write(writes: readonly SubjectWrite[]): Promise<ReadonlyMap<string, unknown>> {
    const errors = new Map<string, unknown>();
    const writer = this.iam.writerFor({ user: "", isOtherSite: true, confirm: () => undefined });

    for (let at = 0; at < writes.length; at += BATCH) {
      await writer.change((change) =>
        inBatches(writes.slice(at, at + BATCH), async (write) => {
          errors.delete(write.subject);
          await this.writeOne(change, write).catch((error: unknown) => {
            if (error instanceof WriteConflict) throw error;
            errors.set(write.subject, error);
          });
        }),
      );
    }

    return errors;
  }

  private async writeOne(change: IamChange, { subject, values, expected, overrides }: SubjectWrite): Promise<void> {
    const name = nameOf(subject);
    const value = values.get(FIELD) ?? null;
    const current = this.contentOf(name, storedIn(change.state, name));
    if ((current.values.get(FIELD) ?? null) === value) return;

    const isOverridden = current.values.size > 0 && current.revocationId === overrides;
    if (!isOverridden && !areEqual(hashesOf(current), expected)) {
      throw new SiteError("Changed", "it was changed here meanwhile");
    }

    const updatedNs = this.clock.nowNs();
    const bytes = value === null ? null : Buffer.from(value);
    if (name.type === "identity") {
      if (bytes === null && name.kind === "user") await dropUser(change, name.name);
      else if (bytes === null) await change.dropIdentity(name.kind, name.name);
      else await change.putIdentity(name.kind, { ...this.localized(name.kind, name.name, bytes), updatedNs });
    } else if (name.type === "mapping") {
      const mapping = bytes === null ? { policies: [] } : decodeMapping(bytes);
      await change.putMapping(name.kind, name.name, { ...mapping, updatedNs });
    } else if (name.type === "group") {
      await change.putGroup(name.name, bytes && { ...decodeGroup(bytes), updatedNs });
    } else {
      const createdNs = change.state.policies.get(name.name)?.createdNs ?? 0n;
      const times = { createdNs: createdNs > 0n ? createdNs : updatedNs, updatedNs };
      await change.putPolicy(name.name, bytes && { ...decodePolicy(bytes), ...times });
    }
  }

  private hasEnded(name: DocumentName, stored: Stored): boolean {
    return (endOf(name, stored) ?? Number.POSITIVE_INFINITY) <= this.clock.nowMs();
  }

  private contentOf(name: DocumentName, stored: Stored | undefined): Content {
    const bytes = stored === undefined ? null : this.portable(name, stored);
    if (stored === undefined || bytes === null) return NOTHING;

    return {
      values: new Map([[FIELD, Buffer.from(bytes).toString()]]),
      expiresMs: endOf(name, stored),
      revocationId: stored.revocationId ?? "",
      writtenMs: new Map([[FIELD, Number(stored.updatedNs / 1_000_000n)]]),
    };
  }

  /** Encodes a document for other sites. Returns null for a document that has no effect, or that is local. */
  private portable(name: DocumentName, stored: Stored): Uint8Array | null {
    const undated = { createdNs: 0n, updatedNs: 0n };
    const { revoked } = this.iam.state;
    if ("members" in stored) {
      const isKept = (user: string): boolean =>
        stored.memberIds?.has(user) === true || !revoked.coversMember(name.name, user);
      return encodeGroup({ ...stored, ...undated, members: stored.members.filter(isKept) });
    }
    if ("policies" in stored) {
      const isRevoked = name.type === "mapping" && revoked.coversMapping(name.kind, name.name, stored);
      return isRevoked || stored.policies.length === 0 ? null : encodeMapping({ ...stored, ...undated });
    }
    if ("document" in stored) {
      return isCanned(name.name, stored.document) ? null : encodePolicy({ ...stored, ...undated });
    }

    // An identity that this node has made lacks what reading its document would fill in.
    return this.portableIdentity(name, decodeIdentity(encodeIdentity(stored)));
  }

  private portableIdentity(name: DocumentName, stored: StoredIdentity): Uint8Array | null {
    const { root } = this;
    const { sessionToken } = stored;
    const isSession = name.type === "identity" && name.kind === "sts";
    if (stored.secretKey === "" || isReservedForSites(name.name)) return null;
    if (isSession && !isSignedBy(sessionToken, root.secretKey)) return null;
    // These keys are refused here, but another site could not tell.
    if (stored.parentUser === ROOT_PLACEHOLDER || this.iam.state.revoked.coversKey(stored)) return null;

    const cut = sessionToken.lastIndexOf(".") + 1;
    const session = {
      sessionToken: sessionToken.slice(0, cut),
      clientSignature: stored.clientSignature ?? sessionToken.slice(cut),
    };
    const dated = isSession ? withIssueTime(stored) : stored;
    const identity = stored.parentUser === root.accessKey ? withParent(dated, ROOT_PLACEHOLDER) : dated;
    return encodeIdentity({ ...identity, ...(isSession ? session : {}), accessKey: name.name, updatedNs: 0n });
  }

  private localized(kind: IdentityKind, accessKey: string, bytes: Uint8Array): StoredIdentity {
    const { root } = this;
    const sent = { ...decodeIdentity(bytes), accessKey };
    // The keys of another site's user would get the rights of this site's root.
    if (accessKey === root.accessKey || sent.parentUser === root.accessKey) {
      throw new SiteError("Invalid", "it names a user whose name is that of root on this site");
    }
    if (isReservedForSites(accessKey)) {
      throw new SiteError("Invalid", "its name is reserved for the keys of sites");
    }

    const identity = sent.parentUser === ROOT_PLACEHOLDER ? withParent(sent, root.accessKey) : sent;
    return kind === "sts" ? { ...identity, sessionToken: resignToken(sent.sessionToken, root.secretKey) } : identity;
  }
}

/**
 * Removes a user with the keys that it got here, which the site that removed it may not have known. They go first, so
 * that an interrupted removal is repeated. Keys of a later user with the same name stay.
 */
async function dropUser(change: IamChange, name: string): Promise<void> {
  const { state } = change;
  for (const kind of ["service", "sts"] as const) {
    const keys = [...state.keysOf(kind, name)].filter((key) => state.isOfBuiltinUser(key) && !state.isOrphan(key));
    await inBatches(keys, ({ accessKey }) => change.dropIdentity(kind, accessKey));
  }
  await change.dropIdentity("user", name);
}

/** Renames a key's parent. A claim that names another parent stays, because it makes the key invalid. */
function withParent(identity: StoredIdentity, parent: string): StoredIdentity {
  const isClaimed = claimsOf(identity)["parent"] === identity.parentUser;
  return { ...identity, parentUser: parent, claims: isClaimed ? { ...identity.claims, parent } : identity.claims };
}

/** When a session ends, in ms since 1970. Expired service accounts stay listed, so they do not count. */
function endOf(name: DocumentName, stored: Stored): number | undefined {
  if (name.type !== "identity" || name.kind !== "sts" || !("expiresNs" in stored)) return undefined;
  return stored.expiresNs === null ? undefined : Number(stored.expiresNs / 1_000_000n);
}

function nameOf(subject: string): DocumentName {
  const name = documentName(subject);
  if (name === null) throw new FormatError(`${subject} is not an IAM document`);
  return name;
}

function storedIn(state: IamState, name: DocumentName): Stored | undefined {
  if (name.type === "identity") return state.identities[name.kind].get(name.name);
  if (name.type === "mapping") return state.mappings[name.kind].get(name.name);
  return name.type === "group" ? state.groups.get(name.name) : state.policies.get(name.name);
}

function* documentsOf(state: IamState): Generator<readonly [string, Stored]> {
  for (const [name, policy] of state.policies) yield [policyPath(name), policy];
  for (const [name, group] of state.groups) yield [groupPath(name), group];

  for (const kind of ["user", "group", "sts"] as const) {
    for (const [name, mapping] of state.mappings[kind]) yield [mappingPath(kind, name), mapping];
  }
  for (const kind of ["user", "service", "sts"] as const) {
    for (const [name, identity] of state.identities[kind]) yield [identityPath(kind, name), identity];
  }
}
