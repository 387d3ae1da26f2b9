/**
 * The quorums of an erasure set: how many drives each kind of read and write needs (docs/internals/protocol.md).
 *
 * A set has N drives, and an object has k data shards and m = N - k parity shards. Each change has three quorums, which
 * a writer gets from `quorumsOf`:
 *
 * - The write quorum W orders changes, because any two groups of W drives share a drive.
 * - The fast quorum F commits a change in one round. F includes spare shards, so that an acknowledged version survives
 *   the loss of one more drive or, while all nodes are online and the parity allows it, of one node (ADR 0057).
 * - The spare quorum lies between W and F. Below the spare quorum, not even more parity would leave a spare shard, so
 *   the writer keeps waiting for a hung drive.
 *
 * The examples are for k+m drives on one node, all online. "spare" is `spareMin`, which is 1 in these examples.
 *
 * | function           | drives that are needed to                  | formula                    | 2+2 | 3+2 | 12+4 |
 * |--------------------|--------------------------------------------|----------------------------|-----|-----|------|
 * | readQuorum         | overlap every write quorum ("half")        | ceil(N/2)                  |   2 |   3 |    8 |
 * | versionReadQuorum  | read a stored version                      | k; half for a marker       |   2 |   3 |   12 |
 * | minimalQuorum      | answer a read, if the drives agree         | max(k, half)               |   2 |   3 |   12 |
 * | copiesMin          | hide a committed version by being offline  | min(k, half)               |   2 |   3 |    8 |
 * | majorityOf         | write a delete marker (W)                  | floor(N/2) + 1             |   3 |   3 |    9 |
 * | writeQuorum        | write an object (W)                        | k; k + 1 if k = m          |   3 |   3 |   12 |
 * | versionWriteQuorum | have written a stored version (W)          | one of the two above       |   3 |   3 |   12 |
 * | spareMajorityOf    | patch or remove (W), or fence another pool | half + 1 if N >= 4         |   3 |   4 |    9 |
 * | spareQuorumFor     | keep a spare shard with k data shards      | max(W, k + spare)          |   3 |   4 |   13 |
 * | lowestSpareQuorum  | keep a spare shard with the most parity    | the same, with k = half    |   3 |   4 |    9 |
 * | fastQuorumFor      | acknowledge in one round (F)               | k + `spareOf` if available |   3 |   4 |   13 |
 * | holdersMin         | roll any change forward                    | 2 if N >= 4                |   2 |   2 |    2 |
 * | healthQuorum       | report the set as writable                 | max(W, half + spare)       |   3 |   4 |   12 |
 *
 * In this file, `drives` is N, `classParity` is the parity of the version's storage class, and `available` is the
 * number of drives that a write can count on now. No function here calls a drive.
 */
import { assert } from "#base/core/assert.ts";
import type { Drive, KeyState, ObjectPath } from "#store/storage/drive/drive.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { ErasureSet } from "./erasure-set.ts";

// ---- reading

/** Returns half of the drives, rounded up. At least one of that many drives has seen each committed change. */
export function readQuorum(drives: number): number {
  return drives - Math.floor(drives / 2);
}

/** Returns how many copies make a version readable. `defaultData` stands for k if the header does not record k. */
export function versionReadQuorum(header: Pick<XlHeader, "type" | "ecM">, drives: number, defaultData: number): number {
  if (header.type === VERSION_TYPE.deleteMarker) return readQuorum(drives);
  return header.ecM > 0 ? header.ecM : defaultData;
}

/** Returns how many drives a reader queries first. If these drives agree, the reader needs no others. */
export function minimalQuorum(set: Pick<ErasureSet, "size" | "dataShards">): number {
  return Math.max(set.dataShards, readQuorum(set.size));
}

/**
 * Matches the paths of documents that only sherd writes, never MinIO. The configuration counts too: MinIO writes that
 * file to all drives at its first start, so the file is missing only in a store that sherd created.
 */
const OWN_DOCUMENT = /(^|\/)\.sherd-[^/]*$|^config\/config\.json$/;

/**
 * Returns the fewest copies that a committed version can have. While that many drives are unresponsive, the key cannot
 * be declared absent.
 *
 * MinIO accepts a version with k copies, whatever became of the others. Documents that only sherd writes are on a
 * majority of the drives, so a bucket without such documents stays usable when every spare drive has failed.
 */
export function copiesMin(set: Pick<ErasureSet, "size" | "dataShards">, key: ObjectPath): number {
  if (key.bucket === SYSTEM_BUCKET && OWN_DOCUMENT.test(key.path)) return majorityOf(set.size);
  return Math.min(set.dataShards, readQuorum(set.size));
}

// ---- writing

/** Returns the smallest possible write quorum. */
export function majorityOf(drives: number): number {
  return Math.floor(drives / 2) + 1;
}

/** Returns W for an object. If k = m, two groups of k drives need not overlap, so one more drive is needed. */
export function writeQuorum(k: number, m: number): number {
  return k === m ? k + 1 : k;
}

/** Returns W for a stored version. `defaultData` stands for k if the header does not record k. */
export function versionWriteQuorum(
  header: Pick<XlHeader, "type" | "ecM" | "ecN">,
  drives: number,
  defaultData: number,
): number {
  if (header.type === VERSION_TYPE.deleteMarker) return majorityOf(drives);
  const k = header.ecM > 0 ? header.ecM : defaultData;
  return writeQuorum(k, drives - k);
}

/**
 * Returns W for patches and removals, which is also the number of drives that a change in another pool must fence.
 * In sets of four or more, that many drives share two drives with every write quorum, so one is left after a loss.
 */
export function spareMajorityOf(drives: number): number {
  return drives >= 4 ? readQuorum(drives) + 1 : majorityOf(drives);
}

/**
 * Returns the fewest holders from which a resolver rolls a change forward. Where that is two, a writer can leave a
 * refused write on one hung drive and retry, without the risk that both attempts take effect.
 */
export function holdersMin(drives: number): number {
  return drives >= 4 ? 2 : 1;
}

/** Returns how many drives must be online for the health check to report the set as writable. */
export function healthQuorum(drives: number, parity: number): number {
  return Math.max(writeQuorum(drives - parity, parity), readQuorum(drives) + spareMin(drives, parity));
}

// ---- spare shards

/** The parts of an ErasureSet on which the number of spare shards depends. */
type SetNodes = Pick<ErasureSet, "size" | "nodes"> & {
  readonly drives: readonly (Pick<Drive, "state"> | null)[];
};

/** Returns how many shards beyond k every acknowledged version has. Sets of under four drives cannot afford any. */
export function spareMin(drives: number, parity: number): number {
  return drives >= 4 && parity > 0 ? 1 : 0;
}

/** Returns how many shards beyond k a new version should have: enough to lose the largest node, where possible. */
export function spareOf(set: SetNodes, classParity: number): number {
  let largest = 0;
  for (const positions of set.nodes) {
    if (!positions.some((position) => isOnline(set.drives[position] ?? null))) return spareMin(set.size, classParity);
    largest = Math.max(largest, positions.length);
  }
  return largest > 0 && largest <= classParity ? largest : spareMin(set.size, classParity);
}

/** True unless the position is empty or its drive is faulty. */
export function isOnline(drive: Pick<Drive, "state"> | null): boolean {
  return drive !== null && drive.state !== "faulty";
}

/**
 * True if a write should count on the drive. A node that is missing heartbeats still counts, because within two seconds
 * the node either recovers or is offline. A pause then costs some latency instead of permanent extra parity.
 */
export function isAvailable(set: ErasureSet, position: number): boolean {
  const drive = set.drives[position] ?? null;
  if (drive === null || !isOnline(drive) || set.lateness.isFailing[position] === true) return false;
  return !set.isHanging(position) || drive.isUnresponsive === true;
}

/** Counts the available drives among the given positions. */
export function countAvailable(set: ErasureSet, among: ReadonlySet<number> = set.positions): number {
  let available = 0;
  for (const position of among) if (isAvailable(set, position)) available++;
  return available;
}

/** Returns the parity for a new version. If drives are missing, the parity grows, up to half of the set. */
export function parityFor(set: ErasureSet, classParity: number, available = countAvailable(set)): number {
  if (available === set.size) return classParity;
  const spare = set.resources.parityGrows === true ? classParity : spareOf(set, classParity);
  if (spare === 0 && set.resources.parityGrows !== true) return classParity;
  return Math.max(classParity, set.size - Math.max(available - spare, readQuorum(set.size)));
}

/** Returns the fewest drives on which a version with k data shards is ever acknowledged. */
export function spareQuorumFor(set: SetNodes, k: number, classParity: number): number {
  return Math.max(writeQuorum(k, set.size - k), k + spareMin(set.size, classParity));
}

/** Returns the fewest drives on which a version is acknowledged, even if it is encoded with the most parity. */
export function lowestSpareQuorum(set: SetNodes, classParity: number): number {
  return spareQuorumFor(set, readQuorum(set.size), classParity);
}

/** Returns how many drives must hold a version with k data shards before the version is acknowledged. */
export function fastQuorumFor(set: SetNodes, k: number, classParity: number, available: number): number {
  return Math.max(spareQuorumFor(set, k, classParity), Math.min(k + spareOf(set, classParity), available));
}

// ---- the three quorums of a change

/** The properties of a change on which its quorums depend. */
export type ChangeShape =
  /** A version with k data shards. */
  | { readonly kind: "object"; readonly k: number; readonly classParity: number; readonly available: number }
  /** A delete marker. */
  | { readonly kind: "marker"; readonly available: number }
  /** A version that names k data shards and has none: the xl.meta of an upload, or a version in a tier. */
  | { readonly kind: "shardless"; readonly k: number; readonly available: number }
  /** A metadata change, or the removal of versions. */
  | { readonly kind: "patch" | "removal" };

/** The quorums of one change, as numbers of drives, in ascending order. */
export interface Quorums {
  readonly kind: ChangeShape["kind"];
  /** W: the change is committed if this many drives precommit it under one fence. */
  readonly quorum: number;
  /** Until this many drives have accepted the change, the writer waits even for a hung drive. */
  readonly spareQuorum: number;
  /** F: the change is committed if this many drives accept it from its writer. */
  readonly fastQuorum: number;
}

/** The parts of an ErasureSet that `quorumsOf` needs. */
export type QuorumSet = SetNodes & Pick<ErasureSet, "standardParity">;

/** Returns the quorums of a change. For a removal that is about to be sent, use `quorumsOfRemoval`. */
export function quorumsOf(change: ChangeShape, set: QuorumSet): Quorums {
  const { size, standardParity } = set;
  const quorum = writeQuorumOf(change, size);
  const fastQuorum = Math.max(quorum, redundantFrom(change, set));
  const spareQuorum = Math.max(quorum, Math.min(fastQuorum, lowestSpareQuorum(set, standardParity)));
  if (change.kind === "object") {
    assert(fastQuorum >= change.k + spareMin(size, change.classParity), "an acknowledged object has a spare shard");
  }

  return { kind: change.kind, quorum, spareQuorum, fastQuorum };
}

/**
 * Returns the quorums of a removal. `states` is what the writer has read, by position.
 *
 * Count at most one rebuilding drive towards F, by raising F for each further one. Race:
 * 1. Two intact drives of six accept a removal, and so do two rebuilding drives.
 * 2. Only the rebuilding drives settle the removal, and then forget its stamp.
 * 3. A resolver finds two holders. What the rebuilding drives lack proves nothing (S7).
 * Without the higher F, the resolver would roll back an acknowledged removal.
 */
export function quorumsOfRemoval(
  set: ErasureSet,
  { states }: { readonly states: readonly (KeyState | undefined)[] },
): Quorums {
  const usual = quorumsOf({ kind: "removal" }, set);
  if (set.rebuilding.size === 0) return usual;

  // W1: in a cluster, a drive that has shown no state gets no COMMIT.
  const asked = [...set.rebuilding].filter((position) => !set.isShared || states[position] !== undefined);
  const needed = Math.min(set.size, usual.quorum + asked.length - 1);
  return { ...usual, fastQuorum: Math.max(usual.fastQuorum, needed) };
}

function writeQuorumOf(change: ChangeShape, drives: number): number {
  const majority = majorityOf(drives);
  switch (change.kind) {
    case "object":
    case "shardless":
      return Math.max(majority, writeQuorum(change.k, drives - change.k));
    case "marker":
      return majority;
    // Require more than a bare majority. Race:
    // 1. Two rival patches each reach two of five drives, and one patch also reaches the fifth drive.
    // 2. The fifth drive is replaced.
    // Without the extra drive, no resolver could tell which patch was acknowledged.
    case "patch":
    case "removal":
      return spareMajorityOf(drives);
  }
}

/**
 * Returns the number of drives on which the change has its spare copies (ADR 0057), or 0 if W suffices. A version
 * without shards exists while a read quorum has it, so its spare copies count from the read quorum.
 */
function redundantFrom(change: ChangeShape, set: QuorumSet): number {
  const { size, standardParity, nodes } = set;
  switch (change.kind) {
    case "object":
      return fastQuorumFor(set, change.k, change.classParity, change.available);
    case "shardless":
    case "marker": {
      // If this node dies, the others must hold enough copies to roll the version forward, or few enough to roll it
      // back (ADR 0057). The version can spare any minority of the drives, whatever the parity is.
      const parity = nodes.length > 0 ? Math.max(standardParity, size - majorityOf(size)) : 0;
      return Math.max(
        lowestSpareQuorum(set, standardParity),
        fastQuorumFor(set, readQuorum(size), parity, change.available),
      );
    }
    case "patch":
    case "removal":
      return 0;
  }
}
