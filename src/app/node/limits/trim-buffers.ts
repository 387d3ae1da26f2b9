/**
 * Gives back the buffers that a burst has left in the pools (ADR 0016). Each pool has a limit, but together they would
 * rise for days, with every burst that is larger than those before.
 */

import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Transforms } from "#domain/object/context/transforms.ts";
import type { SetResources } from "#store/erasure/set/erasure-set.ts";

/** A block is freed when it has been unused for one to two such periods. */
const TRIM_MS = 30_000;

interface Trimmable {
  trim(): void;
}

/** Returns the pools of the store and of the transforms. */
export function buffersOf(store: SetResources, transforms: Transforms): Trimmable[] {
  return [
    store.blocks,
    store.readBlocks,
    store.senders.gathering,
    store.spare,
    transforms.readBlocks,
    transforms.writeBlocks,
    transforms.tierReadBlocks,
    transforms.tierWorkBlocks,
    transforms.unpackBlocks,
  ];
}

/** Returns a loop that has not started. */
export function trimLoop(pools: readonly Trimmable[], loops: Loops): Loop {
  return loops.add({
    name: "trim-buffers",
    everyMs: TRIM_MS,
    isAligned: true,
    round() {
      for (const pool of pools) pool.trim();
    },
  });
}
