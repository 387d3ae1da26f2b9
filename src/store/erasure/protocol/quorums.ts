/**
 * quorumsOf: how many drives each kind of change needs. No writer chooses these numbers itself. Pure.
 * docs/internals/protocol.md prints the table.
 */
import { assert } from "#base/core/assert.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { majorityOf, readQuorum, spareMajorityOf, spareMin, writeQuorum } from "../set/quorum.ts";
import { ackFloor, ackWanted, type SetNodes } from "../set/redundancy.ts";
import type { KeyReading } from "./reconcile-key.ts";

/** A change, as far as its quorums depend on it. `available`: the number of drives that it can count on now. */
export type ChangeShape =
  /** A version with k data shards. `classParity`: the parity of its storage class. */
  | { readonly kind: "object"; readonly k: number; readonly classParity: number; readonly available: number }
  /** A delete marker. */
  | { readonly kind: "marker"; readonly available: number }
  /** A version that names k data shards and has none: the xl.meta of an upload, or a version in a tier. */
  | { readonly kind: "shardless"; readonly k: number; readonly available: number }
  /** A change of the metadata of versions, or their removal. */
  | { readonly kind: "patch" | "removal" };

/** Numbers of drives, in ascending order. */
export interface Quorums {
  readonly kind: ChangeShape["kind"];
  /** W: any two sets of so many drives overlap. A change is committed if they precommit it. */
  readonly quorum: number;
  /** Until so many have accepted the change, the writer waits even for a drive that hangs. */
  readonly fewest: number;
  /** F: so many commit the change in one round, with copies to spare. */
  readonly fastQuorum: number;
}

export type QuorumSet = SetNodes & Pick<ErasureSet, "standardParity">;

export function quorumsOf(change: ChangeShape, set: QuorumSet): Quorums {
  const { size, standardParity } = set;
  const quorum = writeQuorumOf(change, size);
  const fastQuorum = Math.max(quorum, redundantFrom(change, set));
  const fewest = Math.max(quorum, Math.min(fastQuorum, ackFloor(set, standardParity)));
  if (change.kind === "object") {
    assert(fastQuorum >= change.k + spareMin(size, change.classParity), "an acknowledged object has a spare shard");
  }

  return { kind: change.kind, quorum, fewest, fastQuorum };
}

/**
 * Two of six drives take a removal, and so do two that are being rebuilt. Only the latter settle it, and forget it.
 * What they lack proves nothing, so a resolver rolls it back (S7). F therefore grows by all such drives but one.
 */
export function quorumsOfRemoval(set: ErasureSet, { states }: Pick<KeyReading, "states">): Quorums {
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
    // With a bare majority of five drives, two rival patches can each be on two drives, and the fifth is replaced.
    // Nobody could tell then which of them was chosen.
    case "patch":
    case "removal":
      return spareMajorityOf(drives);
  }
}

/**
 * The number of drives on which the change has its spare copies (ADR 0057); 0 = W suffices. A version without shards
 * exists while a read quorum has it, so its spare copies count from there.
 */
function redundantFrom(change: ChangeShape, set: QuorumSet): number {
  const { size, standardParity, nodes } = set;
  switch (change.kind) {
    case "object":
      return ackWanted(set, change.k, change.classParity, change.available);
    case "shardless":
    case "marker": {
      // If this node dies, the others must hold enough copies to roll the version forward, or few enough to roll it
      // back (ADR 0057). It can spare any minority of the drives, whatever the parity of objects.
      const parity = nodes.length > 0 ? Math.max(standardParity, size - majorityOf(size)) : 0;
      return Math.max(ackFloor(set, standardParity), ackWanted(set, readQuorum(size), parity, change.available));
    }
    case "patch":
    case "removal":
      return 0;
  }
}
