/**
 * The drive's side of the commit protocol (docs/internals/protocol.md, D1 to D6). erasure/protocol/commit-version.ts
 * explains the design. Each rule is a pure function of the request and the drive's state for the key. KeyWrites calls
 * the rules under the key's lock, and makes their decisions durable.
 *
 *   settled -- COMMIT or ROLLFORWARD --> in doubt -- SETTLE ----> settled, with the new state
 *                                                 -- ROLLBACK --> settled, with the previous state
 *
 * PRECOMMIT flags the in-doubt operation. FENCE changes no version, but makes the drive refuse older writers and older
 * resolvers.
 */

import {
  type Change,
  type CommitResponse,
  type CommitTerms,
  isInDoubt,
  type KeyState,
  type ObjectPath,
  type Past,
  PRECOMMITTED,
  type SingleVersion,
  type Stamp,
} from "../drive/drive.ts";
import { hasAccepted, later, type Memory } from "../drive/key-memory.ts";
import { isPoolLocal } from "../drive/paths.ts";
import { isReadable, readMeta, versionsIn, XlMeta } from "../xl-meta/xl-meta.ts";

export type CommitRefusal = Extract<CommitResponse, { accepted: false }>["reason"];

/** The drive refuses the change. `CommitResponse` explains the reasons. */
interface Refused {
  readonly kind: "refused";
  readonly reason: CommitRefusal;
}

/** A drive's decision on a change. "damaged" means that the drive cannot decode the key's xl.meta. */
type ChangeDecision = Applied | Refused | { readonly kind: "damaged" };

// These decisions are constants, so that returning them allocates nothing.
const OTHER_IN_DOUBT: Refused = { kind: "refused", reason: "doubt" };
const STALE: Refused = { kind: "refused", reason: "stale" };
const PRECONDITION_FAILED: Refused = { kind: "refused", reason: "precondition-failed" };
const MISSING: Refused = { kind: "refused", reason: "missing" };
const DAMAGED = { kind: "damaged" } as const;
const ALREADY_APPLIED = { kind: "already-applied" } as const;
const BLOCKED = { kind: "blocked" } as const;

/** D1, COMMIT: returns the new xl.meta or the reason for refusing the change. Throws as `applyChange` does. */
export function decideCommit(state: KeyState, change: Change, terms: CommitTerms): ChangeDecision {
  // If the writer has only guessed the key's state, check the versions as well as the stamp. Race:
  // 1. Drive 1 misses version A, and then accepts version B, so all drives have the same stamp.
  // 2. A writer reads only drive 1, and removes B as the key's only version.
  // Without this check, the removal would commit, and drive 1 would show an empty key although A exists.
  if (terms.leavesNothing === true && hasOtherVersions(state.meta, change)) {
    return refusalOf(state, terms) ?? PRECONDITION_FAILED;
  }

  return refusalOf(state, terms) ?? decideChange(state.meta, change, terms.overDamage === true);
}

/** `decideCommit` for the removal of a key's only version, whose data are inline. It needs no xl.meta. */
export function decideInlineRemoval(state: Omit<KeyState, "meta">, terms: CommitTerms): Applied | Refused {
  return refusalOf(state, terms) ?? REMOVED_INLINE;
}

function refusalOf(state: Omit<KeyState, "meta">, terms: CommitTerms): Refused | null {
  const { stamp, prior, promised = null } = terms;
  if (isInDoubt(state)) return OTHER_IN_DOUBT;
  if (stamp <= later(state.promised, state.stamp)) return STALE;
  if (prior !== null && prior !== state.stamp) return PRECONDITION_FAILED;
  if (promised !== null && promised !== state.promised) return PRECONDITION_FAILED;
  return null;
}

function hasOtherVersions(meta: Uint8Array | null, change: Change): boolean {
  const named = change.kind === "delete-version" ? change.versionId : null;
  return versionsIn(meta)?.versions.some(({ header }) => header.versionId !== named) === true;
}

/**
 * Applies the change if the drive has the versions that it names. If the xl.meta cannot be decoded, nobody knows which
 * versions a put would destroy, so only `overDamage` lets a put replace the file (ADR 0018).
 */
function decideChange(meta: Uint8Array | null, change: Change, overDamage: boolean): ChangeDecision {
  if (change.kind === "delete-versions" && hasOnlySome(meta, change.versionIds)) return PRECONDITION_FAILED;

  const applied = applyChange(meta, change);
  if (applied === null) return isReadable(meta) ? MISSING : DAMAGED;
  return applied.replacesDamaged && !overDamage ? DAMAGED : applied;
}

/**
 * True if the drive has some but not all of these versions, and must therefore refuse their removal. Race:
 * 1. A removal of versions A and B reaches a drive that has only A.
 * 2. A resolver infers the removal from what that drive lost, and rolls other drives forward.
 * Without the refusal, B would survive on those drives although they count for the removal.
 */
function hasOnlySome(meta: Uint8Array | null, versionIds: readonly string[]): boolean {
  const named = new Set(versionIds);
  const held = versionsIn(meta)?.versions.filter(({ header }) => named.has(header.versionId)).length ?? 0;
  return held > 0 && held < named.size;
}

/** True if a sealed drive refuses the change. Uploads that are open can still be completed. */
export function isRefusedBySeal(key: ObjectPath, change: Change): boolean {
  return change.kind === "put" && change.data.kind !== "upload" && !isPoolLocal(key);
}

/** D3, FENCE: true if the drive may promise to refuse every stamp up to and including `stamp`. */
export function mayFence(stamp: Stamp, { fenced, last }: Memory): boolean {
  return stamp > fenced && stamp > last;
}

/** D3, FENCE: what the drive knows of the operation `about`. */
export function pastOf(state: KeyState, memory: Memory, about: Stamp): Past {
  if (state.stamp === about || state.prev?.stamp === about || hasAccepted(memory, about)) return "held";
  if (about <= memory.forgotten) return "unknown";
  return memory.undone?.includes(about) === true ? "undone" : "never";
}

/** A request to undo the operation `expect` under the fence `stamp`. A writer without a fence passes `expect` twice. */
export interface RollBackRequest {
  readonly stamp: Stamp;
  readonly expect: Stamp;
}

/**
 * D4: returns what the drive remembers of an operation after a rollback. Only the writer's own rollback leaves "never",
 * because a resolver also rolls back the last copies of a committed operation whose version has been removed.
 */
export function pastAfterRollBack({ stamp, expect }: RollBackRequest, doubt: { readonly fastQuorum: number }): Past {
  if (stamp === expect) return "never";
  return doubt.fastQuorum === PRECOMMITTED ? "unknown" : "undone";
}

/**
 * D4, ROLLBACK: decides whether to undo the operation `expect`.
 *
 * - "rollBack": the operation is in doubt, and the drive restores the previous state.
 * - "not-held": the drive never had the operation, or has already undone it.
 * - "refused": the drive has settled the operation, or no longer remembers. The drive also refuses after a later fence,
 *   whose resolver may have committed the operation.
 */
export function decideRollBack(
  state: KeyState,
  memory: Memory,
  request: RollBackRequest,
): "rollBack" | "not-held" | "refused" {
  const { fenced, forgotten } = memory;
  if (request.stamp < fenced) return "refused";

  const mayHaveIt = hasAccepted(memory, request.expect) || request.expect <= forgotten;
  if (state.stamp !== request.expect) return mayHaveIt ? "refused" : "not-held";
  return isInDoubt(state) ? "rollBack" : "refused";
}

/**
 * D5, ROLLFORWARD: applies the operation `stamp` under the fence `fence`. The result is "blocked" if `fence` is not the
 * drive's newest fence, or if the drive has a newer stamp, a higher promise or another operation in doubt. The promise
 * matters because it is the only trace of a removal that found nothing.
 */
export function decideRollForward(
  state: KeyState,
  { fenced, promised }: Memory,
  request: { readonly fence: Stamp; readonly stamp: Stamp; readonly change: Change },
): ChangeDecision | typeof ALREADY_APPLIED | typeof BLOCKED {
  const { fence, stamp, change } = request;
  if (state.stamp === stamp && fenced === fence) return ALREADY_APPLIED;
  if (fenced !== fence || state.stamp > stamp || promised > fence || isInDoubt(state)) return BLOCKED;
  return decideChange(state.meta, change, true);
}

/**
 * D6, PRECOMMIT: decides whether the drive records a precommit of the operation `stamp`.
 *
 * Accept a precommit only under the newest fence. Race:
 * 1. Resolver A's precommit is delayed.
 * 2. Resolver B fences this drive, sees no precommit, and decides to roll back.
 * 3. A's precommit arrives.
 * Without this check, A could commit the operation while B rolls it back.
 */
export function decidePrecommit(
  state: KeyState,
  { fenced }: Memory,
  request: { readonly fence: Stamp; readonly stamp: Stamp },
): "record" | "already-applied" | "refused" {
  if (state.stamp !== request.stamp || fenced !== request.fence) return "refused";
  return !isInDoubt(state) || state.fastQuorum === PRECOMMITTED ? "already-applied" : "record";
}

// ---- changes apply to the drive's own xl.meta, so drives need not agree on older versions

/** The result of applying a change in memory. Nothing has been written yet. */
export interface Applied {
  readonly kind: "applied";
  /** The new xl.meta; null = the key is removed. */
  readonly meta: Uint8Array | null;
  /** The new xl.meta as a SingleVersion, which is copied without being encoded first; null = not available. */
  readonly single: SingleVersion | null;
  /** The new xl.meta, decoded. */
  readonly parsed: XlMeta | "absent";
  /** Data directories that no version refers to any more. */
  readonly freedDirs: readonly string[];
  /** The put replaced an xl.meta that could not be decoded, and the other versions in it are lost. */
  readonly replacesDamaged: boolean;
}

const NO_DIRECTORIES: readonly string[] = [];
const NO_VERSIONS = { kind: "applied", meta: null, single: null, parsed: "absent" } as const;
const REMOVED_INLINE: Applied = { ...NO_VERSIONS, freedDirs: NO_DIRECTORIES, replacesDamaged: false };

/**
 * Applies a change to the drive's own xl.meta. Returns null if a removal or a patch names a version that does not
 * exist. Throws FormatError if a version or xl.meta that the change needs cannot be decoded.
 *
 * A `current` file that cannot be read at all counts as empty, as in MinIO (docs/internals/format.md §8.1).
 * `decideChange` says whether a put may replace such a file.
 */
export function applyChange(current: Uint8Array | null, change: Change): Applied | null {
  if (current === null && change.kind === "put" && change.singleVersion !== undefined) {
    return new AppliedSingleVersion(change.singleVersion, NO_DIRECTORIES);
  }
  if (current !== null && change.kind === "delete-version" && isOnly(current, change.versionId)) {
    return withoutOnlyVersion(XlMeta.shared(current), change.versionId);
  }

  const found = readMeta(current, XlMeta.decode);
  const meta = typeof found === "string" ? XlMeta.empty() : found;
  const replacesDamaged = found === "unreadable";

  switch (change.kind) {
    case "put": {
      const freed = meta.dataDirFreedBy(change.versionId);
      const freedDirs = freed === "" || freed === change.dataDir ? [] : [freed];
      const isAll = !replacesDamaged && meta.versions.every(({ header }) => header.versionId === change.versionId);

      if (isAll && change.singleVersion !== undefined) return new AppliedSingleVersion(change.singleVersion, freedDirs);
      meta.putBody(change.body, change.data.kind === "inline" ? change.data.bytes : undefined, change.header);
      return { ...encoded(meta), freedDirs, replacesDamaged };
    }
    case "delete-version": {
      if (meta.find(change.versionId) === undefined) return null;
      const freed = meta.dataDirFreedBy(change.versionId);

      meta.removeVersion(change.versionId); // another version is left
      return { ...encoded(meta), freedDirs: freed === "" ? [] : [freed], replacesDamaged: false };
    }
    case "delete-versions": {
      const before = meta.dataDirs();
      if (meta.removeVersions(new Set(change.versionIds)) === 0) return null;

      const kept = meta.dataDirs();
      const freedDirs = [...before].filter((dir) => !kept.has(dir));
      return { ...(meta.versions.length === 0 ? NO_VERSIONS : encoded(meta)), freedDirs, replacesDamaged: false };
    }
    case "patch":
    case "patch-versions": {
      // All or none, because a resolver infers the whole change from one holder.
      const patches = change.kind === "patch" ? [change] : change.patches;
      if (patches.some(({ versionId, writeStamp }) => meta.find(versionId)?.header.writeStamp !== writeStamp)) {
        return null;
      }

      for (const { versionId, metaUsr, metaSys } of patches) meta.patchMeta(versionId, metaUsr, metaSys);
      return { ...encoded(meta), freedDirs: [], replacesDamaged: false };
    }
    case "replace": {
      const old = meta.dataDirs();
      const parsed = XlMeta.decode(change.meta);
      if (parsed.versions.length === 0) return { ...NO_VERSIONS, freedDirs: [...old], replacesDamaged: false };

      const now = new Set(parsed.dataDirs());
      return {
        kind: "applied",
        meta: change.meta,
        single: null,
        parsed,
        freedDirs: [...old].filter((dir) => !now.has(dir)),
        replacesDamaged: false,
      };
    }
  }
}

/** True if the file holds this version and no other. */
function isOnly(bytes: Uint8Array, versionId: string): boolean {
  const versions = versionsIn(bytes)?.versions;
  return versions?.length === 1 && versions[0]?.header.versionId === versionId;
}

/** The result of removing the only version of a key. */
function withoutOnlyVersion(meta: XlMeta, versionId: string): Applied {
  const freed = meta.dataDirFreedBy(versionId);
  return { ...NO_VERSIONS, freedDirs: freed === "" ? NO_DIRECTORIES : [freed], replacesDamaged: false };
}

/** The result of a put that leaves the key with one version. */
class AppliedSingleVersion implements Applied {
  readonly kind = "applied";
  readonly replacesDamaged = false;

  constructor(
    readonly single: SingleVersion,
    readonly freedDirs: readonly string[],
  ) {}

  get meta(): Uint8Array {
    const bytes = new Uint8Array(this.single.length);
    this.single.writeTo(bytes, 0);
    return bytes;
  }

  get parsed(): XlMeta {
    return this.single.parsed;
  }
}

function encoded(meta: XlMeta): Omit<Applied, "freedDirs" | "replacesDamaged"> {
  return { kind: "applied", meta: meta.encode(), single: null, parsed: meta };
}
