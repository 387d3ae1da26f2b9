/**
 * IamChange is one attempt to change identities. IamStore creates it while holding its lock, so `state` does not change
 * between a decision and its writes. Each write goes to the drives first and then to memory. Throws IamError,
 * QuorumError and WriteConflict.
 */

import type { Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { ConfigDocuments } from "./config-documents.ts";
import {
  encodeGroup,
  encodeIdentity,
  encodeMapping,
  encodePolicy,
  type Revocable,
  type StoredGroup,
  type StoredIdentity,
  type StoredMapping,
  type StoredPolicy,
  withLaterFields,
} from "./documents.ts";
import { IamError } from "./iam-error.ts";
import {
  type DocumentName,
  documentName,
  groupPath,
  type IamState,
  type IdentityKind,
  identityPath,
  type MappingKind,
  mappingPath,
  policyPath,
} from "./iam-state.ts";
import { requireOwnName } from "./key-parent.ts";
import type { RootCredentials } from "./principals.ts";
import {
  type Author,
  isParty,
  type Loss,
  lossOfGroup,
  lossOfIdentity,
  lossOfMapping,
  lossOfPolicy,
  revocationIdAfter,
} from "./revocation.ts";

/** Limit for each kind of identity, which bounds the memory. */
export const IDENTITIES_MAX = 100_000;
/** Limits for the keys of one user. Root may have any number of service accounts. */
export const KEYS_OF_USER_MAX = { service: 10_000 };
/**
 * Documents that are read or written in parallel. Longer work is split into changes of this size, because changes of
 * other nodes cannot be applied while a change holds the lock.
 */
export const BATCH = 32;

/** Runs changes: the store with its lock, or a change that is already running and that the work becomes a part of. */
export interface IamWriter {
  readonly options: IamOptions;
  /** Runs a change of the identities. `work` is called again if another node has changed a document that it writes. */
  change<T>(work: (change: IamChange) => Promise<T>): Promise<T>;
}

/** Another node has changed a document that a change is about to replace. */
export class WriteConflict extends QuorumError {
  constructor(readonly paths: readonly string[]) {
    super("WriteQuorum", "the same identities are being changed concurrently on other nodes");
  }
}

/** What all attempts of a change have written. */
export interface Written {
  readonly paths: Set<string>;
  /** Whether anyone may have lost a permission. */
  revokes: boolean;
}

export class IamChange implements IamWriter {
  constructor(
    readonly options: IamOptions,
    readonly state: IamState,
    private readonly written: Written,
    /** Undefined for a change that the server makes by itself. */
    private readonly author?: Author,
  ) {}

  async change<T>(work: (change: IamChange) => Promise<T>): Promise<T> {
    return await work(this);
  }

  /**
   * Stores an identity. Throws IamError if a new identity would exceed a limit or take another's name (key-parent.ts),
   * and WriteConflict if another node has changed the document.
   */
  async putIdentity(kind: IdentityKind, wanted: StoredIdentity): Promise<void> {
    const { accessKey, parentUser } = wanted;
    const before = this.state.identities[kind].get(accessKey);
    if (before === undefined) this.requireRoom(kind, parentUser);
    else this.written.revokes = true;

    // Another site's key can arrive before its user.
    if (before === undefined && this.author?.isOtherSite !== true) {
      requireOwnName(this.state, this.options.root.accessKey, kind === "user", wanted);
    }

    const name = { type: "identity", kind, name: accessKey } as const;
    const identity = this.withRevocationId(name, before, wanted, lossOfIdentity);
    await this.replace(identityPath(kind, accessKey), encodeIdentity(identity));
    this.state.setIdentity(kind, identity);
  }

  /** Removes an identity, as a revocation. Throws WriteConflict after a concurrent change. */
  async dropIdentity(kind: IdentityKind, accessKey: string): Promise<void> {
    this.written.revokes = true;
    await this.evict(kind, accessKey);
  }

  /**
   * Removes an identity without treating that as a revocation, because its removal has not been acknowledged to any
   * caller. Throws WriteConflict after a concurrent change.
   */
  async evict(kind: IdentityKind, accessKey: string): Promise<void> {
    await this.replace(identityPath(kind, accessKey), null);
    this.state.dropIdentity(kind, accessKey);
  }

  /** Stores a group, or removes it if `wanted` is null. Throws WriteConflict after a concurrent change. */
  async putGroup(name: string, wanted: StoredGroup | null): Promise<void> {
    const before = this.state.groups.get(name);
    const members = new Set(wanted?.members);
    const keepsMembers = (before?.members ?? []).every((member) => members.has(member));
    const policies = this.state.mapped("group", name);
    this.written.revokes ||= wanted?.isEnabled !== true || !keepsMembers || this.mayDeny(policies);

    const lossOf = (old: StoredGroup, next: StoredGroup): Loss => lossOfGroup(this.state, old, next, policies);
    const group = wanted && this.withRevocationId({ type: "group", name }, before, wanted, lossOf);
    await this.replace(groupPath(name), group && encodeGroup(group));
    this.state.setGroup(name, group);
  }

  /** Stores a policy, or removes it if `wanted` is null. Throws WriteConflict after a concurrent change. */
  async putPolicy(name: string, wanted: StoredPolicy | null): Promise<void> {
    const before = this.state.policies.get(name);
    this.written.revokes ||= before !== undefined || hasDeny(wanted);

    const policy = wanted && this.withRevocationId({ type: "policy", name }, before, wanted, lossOfPolicy);
    await this.replace(policyPath(name), policy && encodePolicy(policy));
    this.state.setPolicy(name, policy);
  }

  /** Replaces a mapping. An empty list of policies removes it. Throws WriteConflict after a concurrent change. */
  async putMapping(kind: MappingKind, name: string, wanted: StoredMapping): Promise<void> {
    const before = this.state.mappings[kind].get(name);
    const isGone = wanted.policies.length === 0;
    if (isGone && before === undefined) return;

    const held = before?.policies ?? [];
    const added = wanted.policies.filter((policy) => !held.includes(policy));
    this.written.revokes ||= held.some((policy) => !wanted.policies.includes(policy)) || this.mayDeny(added);

    const lossOf = (): Loss => lossOfMapping(this.state, held, wanted.policies);
    const mapping = isGone ? null : this.withRevocationId({ type: "mapping", kind, name }, before, wanted, lossOf);
    await this.replace(mappingPath(kind, name), mapping && encodeMapping(mapping));
    this.state.setMapping(kind, name, mapping);
  }

  /**
   * Gives a changed document its revocation id. A new document gets a new id too: it may follow a removal that site
   * replication has not noticed yet.
   */
  private withRevocationId<T extends Revocable>(
    name: DocumentName,
    before: T | undefined,
    after: T,
    lossOf: (before: T, after: T) => Loss,
  ): T {
    const { author, state, options } = this;
    if (author?.isOtherSite === true) return after;
    if (before === undefined) return { ...after, revocationId: options.rng.uuid() };

    const isOwnChange = author !== undefined && isParty(state, name, author, options.root.accessKey);
    const loss = isOwnChange ? "none" : lossOf(before, after);
    return { ...after, revocationId: revocationIdAfter(loss, before.revocationId, options.rng) };
  }

  private mayDeny(policies: readonly string[]): boolean {
    return policies.some((name) => hasDeny(this.state.policies.get(name) ?? null));
  }

  /** Replaces or removes a document if it still matches this node's copy. Throws WriteConflict otherwise. */
  private async replace(path: string, next: Uint8Array | null): Promise<void> {
    await this.options.documents.change(path, (stored) => {
      const isDone = stored === null && next === null;
      if (!isDone && !this.state.knows(documentName(path) as DocumentName, stored)) throw new WriteConflict([path]);
      return Promise.resolve(next === null || stored === null ? next : withLaterFields(next, stored, path));
    });
    this.written.paths.add(path);
  }

  /**
   * Enforces the limits on the number of access keys, by throwing TooMany. Temporary keys are never refused; old ones
   * are evicted instead.
   */
  private requireRoom(kind: IdentityKind, parent: string): void {
    if (kind === "sts" || (kind === "service" && parent === this.options.root.accessKey)) return;

    if (this.state.identities[kind].size >= IDENTITIES_MAX) {
      throw new IamError("TooMany", `There are ${IDENTITIES_MAX} access keys of this kind, which is the limit.`);
    }
    if (kind === "service" && this.state.countOf(kind, parent) >= KEYS_OF_USER_MAX.service) {
      throw new IamError("TooMany", `A user has ${KEYS_OF_USER_MAX.service} access keys at most.`);
    }
  }
}

function hasDeny(policy: StoredPolicy | null): boolean {
  return policy !== null && JSON.stringify(policy.document).includes('"Deny"');
}

/**
 * Runs `work` on all items, BATCH at a time. It throws only after the whole batch has ended, so that nothing is read or
 * written after the caller has released its lock.
 */
export async function inBatches<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += BATCH) {
    const outcomes = await Promise.allSettled(items.slice(at, at + BATCH).map(work));
    const errors = outcomes.flatMap((outcome): unknown[] => (outcome.status === "rejected" ? [outcome.reason] : []));
    if (errors.length === 0) continue;

    const conflicts = errors.filter((error) => error instanceof WriteConflict);
    const other = errors.find((error) => !(error instanceof WriteConflict));
    throw other ?? new WriteConflict(conflicts.flatMap(({ paths }) => paths));
  }
}

export interface IamOptions {
  readonly documents: ConfigDocuments;
  readonly register: ChangeRegister;
  readonly root: RootCredentials;
  /** Decides whether root, or a key or session of root, may sign in. Default: all may. */
  readonly admitsRootKey?: (accessKey: string) => boolean;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  readonly loops: Loops;
  /** Role ARN of an OpenID provider → policy names. */
  readonly roles: ReadonlyMap<string, readonly string[]>;
  /** Default: none. */
  readonly peers?: Peers;
  /** Default: a session lasts as long as it asks for. */
  readonly sessionLimits?: SessionLimits;
}

/** The longest life of temporary keys, and of those of the console, in ms. Null = no limit. */
export interface SessionLimits {
  /** The temporary keys that one user may have under a memory limit. Default: only IDENTITIES_MAX applies. */
  readonly sessionsOfUser?: number;
  readonly stsDurationMs: number | null;
  readonly browserSessionMs: number | null;
}
