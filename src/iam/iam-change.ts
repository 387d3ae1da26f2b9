/**
 * IamChange is one attempt to change identities. IamStore creates it while holding its lock, so `state` does not change
 * between a decision and its writes. Each write goes to the drives first and then to memory. Throws IamError,
 * QuorumError and WriteConflict.
 */

import { QuorumError } from "../core/quorum-error.ts";
import type { ChangeRegister } from "../erasure/pools/change-register.ts";
import type { Log } from "../observe/log.ts";
import type { Clock } from "../sys/clock.ts";
import type { Rng } from "../sys/rng.ts";
import type { ConfigDocuments } from "./config-documents.ts";
import {
  encodeGroup,
  encodeIdentity,
  encodeMapping,
  encodePolicy,
  type StoredGroup,
  type StoredIdentity,
  type StoredMapping,
  type StoredPolicy,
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
import type { RootCredentials } from "./principals.ts";

/** Limit for each kind of identity, which bounds the memory. */
export const IDENTITIES_MAX = 100_000;
/** Limits for the keys of one user. Root may have any number of service accounts. */
export const KEYS_OF_USER_MAX = { service: 10_000, sts: 5_000 };
/**
 * Documents that are read or written in parallel. Longer work is split into changes of this size, because changes of
 * other nodes cannot be applied while a change holds the lock.
 */
export const BATCH = 32;

/** Runs changes: the store with its lock, or a change that is already running and that the work becomes a part of. */
export interface IamWriter {
  readonly options: IamOptions;
  /** `work` is called again if another node has changed a document that it writes. */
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
  ) {}

  async change<T>(work: (change: IamChange) => Promise<T>): Promise<T> {
    return await work(this);
  }

  async putIdentity(kind: IdentityKind, identity: StoredIdentity): Promise<void> {
    const { accessKey, parentUser } = identity;
    if (this.state.identities[kind].has(accessKey)) this.written.revokes = true;
    else this.demandRoom(kind, parentUser);
    await this.replace(identityPath(kind, accessKey), encodeIdentity(identity));
    this.state.setIdentity(kind, identity);
  }

  async dropIdentity(kind: IdentityKind, accessKey: string): Promise<void> {
    this.written.revokes = true;
    await this.evict(kind, accessKey);
  }

  /**
   * Removes an identity without treating that as a revocation, because its removal has not been acknowledged to any
   * caller.
   */
  async evict(kind: IdentityKind, accessKey: string): Promise<void> {
    await this.replace(identityPath(kind, accessKey), null);
    this.state.dropIdentity(kind, accessKey);
  }

  /** Null removes the group. */
  async putGroup(name: string, group: StoredGroup | null): Promise<void> {
    const members = new Set(group?.members);
    const keepsMembers = (this.state.groups.get(name)?.members ?? []).every((member) => members.has(member));
    if (group?.isEnabled !== true || !keepsMembers || this.mayDeny(this.state.mapped("group", name)))
      this.written.revokes = true;
    await this.replace(groupPath(name), group === null ? null : encodeGroup(group));
    this.state.setGroup(name, group);
  }

  /** Null removes the policy. */
  async putPolicy(name: string, policy: StoredPolicy | null): Promise<void> {
    if (this.state.policies.has(name) || hasDeny(policy)) this.written.revokes = true;
    await this.replace(policyPath(name), policy === null ? null : encodePolicy(policy));
    this.state.setPolicy(name, policy);
  }

  /** Replaces a mapping. An empty list of policies removes it. */
  async putMapping(kind: MappingKind, name: string, mapping: StoredMapping): Promise<void> {
    const { policies } = mapping;
    const isGone = policies.length === 0;
    if (isGone && !this.state.mappings[kind].has(name)) return;
    const before = this.state.mapped(kind, name);
    const added = policies.filter((policy) => !before.includes(policy));
    if (before.some((policy) => !policies.includes(policy)) || this.mayDeny(added)) this.written.revokes = true;
    await this.replace(mappingPath(kind, name), isGone ? null : encodeMapping(mapping));
    this.state.setMapping(kind, name, isGone ? null : mapping);
  }

  private mayDeny(policies: readonly string[]): boolean {
    return policies.some((name) => hasDeny(this.state.policies.get(name) ?? null));
  }

  /** Compare-and-swap: replaces or removes a document if it still matches this node's copy. */
  private async replace(path: string, next: Uint8Array | null): Promise<void> {
    await this.options.documents.change(path, (stored) => {
      const isDone = stored === null && next === null;
      if (!isDone && !this.state.knows(documentName(path) as DocumentName, stored)) throw new WriteConflict([path]);
      return Promise.resolve(next);
    });
    this.written.paths.add(path);
  }

  /** Throws if a limit is reached. Temporary keys are never refused; old ones are evicted instead. */
  private demandRoom(kind: IdentityKind, parent: string): void {
    if (kind === "sts" || (kind === "service" && parent === this.options.root.accessKey)) return;
    if (this.state.identities[kind].size >= IDENTITIES_MAX)
      throw new IamError("TooMany", `There are ${IDENTITIES_MAX} access keys of this kind, which is the limit.`);
    if (kind === "service" && this.state.countOf(kind, parent) >= KEYS_OF_USER_MAX.service)
      throw new IamError("TooMany", `A user has ${KEYS_OF_USER_MAX.service} access keys at most.`);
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
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  /** Role ARN of an OpenID provider → policy names. */
  readonly roles: ReadonlyMap<string, readonly string[]>;
}
