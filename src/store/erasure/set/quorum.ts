/**
 * The named quorums of a set of N drives, from which protocol/quorums.ts makes its table (docs/internals/protocol.md).
 * An object write needs W = k drives, or k + 1 if k = m. Every other change needs a majority at least. Any two
 * writes therefore share a drive, and any k responses contain a copy of every committed write.
 */

import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";

export function writeQuorum(k: number, m: number): number {
  return k === m ? k + 1 : k;
}

/** The smallest write quorum. */
export function majorityOf(drives: number): number {
  return Math.floor(drives / 2) + 1;
}

/** ceil(N/2): this many drives overlap every write quorum, so one of them has seen each committed change. */
export function readQuorum(drives: number): number {
  return drives - Math.floor(drives / 2);
}

/** Shards beyond k that every acknowledged version has. Sets of under four drives cannot afford that. */
export function spareMin(drives: number, parity: number): number {
  return drives >= 4 && parity > 0 ? 1 : 0;
}

/**
 * The write quorum of patches and removals, and the drives that a change in another pool must fence. They share two
 * drives with every write quorum, so that one is left after a loss. That is a majority, and one more in odd sets of
 * five drives or more.
 */
export function spareMajorityOf(drives: number): number {
  return drives >= 4 ? readQuorum(drives) + 1 : majorityOf(drives);
}

/** Drives that must hold a version so that it can be read: k for an object, the read quorum for a delete marker. */
export function versionQuorum(header: Pick<XlHeader, "type" | "ecM">, drives: number, defaultData: number): number {
  if (header.type === VERSION_TYPE.deleteMarker) return readQuorum(drives);
  return header.ecM > 0 ? header.ecM : defaultData;
}

/**
 * No operation is rolled forward from fewer drives. So a writer may leave a refused write on one drive that hangs, and
 * try again without the risk that both attempts take effect.
 */
export function holdersMin(drives: number): number {
  return drives >= 4 ? 2 : 1;
}

/** Drives that must have accepted a version before its write was acknowledged. */
export function ackQuorum(header: Pick<XlHeader, "type" | "ecM" | "ecN">, drives: number, defaultData: number): number {
  if (header.type === VERSION_TYPE.deleteMarker) return majorityOf(drives);
  const k = header.ecM > 0 ? header.ecM : defaultData;
  return writeQuorum(k, drives - k);
}
