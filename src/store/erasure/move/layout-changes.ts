/** Layout transitions for operator commands and mover results. Pure functions. Times are ms since 1970. */

import { OperatingError } from "#base/core/errors.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { type Drain, entryOf, type Layout, type PoolEntry, type Rebalance, withEntry } from "../layout/layout.ts";

/** A pool is a rebalance source if its utilization is this far above that of all open pools together. */
const IMBALANCE = 0.05;

export class LayoutChangeError extends OperatingError<"DrainRefused" | "RebalanceRefused" | "RebalanceRunning"> {}

/** Usable bytes of a pool, without parity. */
export interface PoolSize {
  readonly totalBytes: number;
  readonly freeBytes: number;
  /** The space that its objects would need in another pool. */
  readonly storedBytes: number;
  /** What it can take in a drain, less a margin. It includes what the drained pools free on its file systems. */
  readonly roomBytes: number;
}

export interface LayoutChange {
  /** A new id for the drain or the rebalance. */
  readonly id: string;
  readonly nowMs: number;
  /** By pool id. */
  readonly sizes: ReadonlyMap<string, PoolSize>;
  /** The objects that must be deleted so that the drain has room, if that is known. */
  readonly deleteBytes?: number | null;
}

const NO_SIZE: PoolSize = { totalBytes: 0, freeBytes: 0, storedBytes: 0, roomBytes: 0 };

function isDraining({ state }: PoolEntry): boolean {
  return state === "draining" || state === "sealed";
}

function refuseDuringRebalance({ pools }: Layout): void {
  if (pools.some(({ state }) => state === "giving")) {
    throw new LayoutChangeError("RebalanceRunning", "A rebalance is running: wait for it to finish, or stop it.");
  }
}

/** Starts to drain the pools with these ids. Repeating the command changes nothing. Throws LayoutChangeError. */
export function startDrain(layout: Layout, poolIds: readonly string[], change: LayoutChange): Layout {
  const { id, nowMs, sizes, deleteBytes } = change;
  refuseDuringRebalance(layout);

  const pools = layout.pools.map((entry): PoolEntry => {
    if (!poolIds.includes(entry.id) || isDraining(entry) || entry.state === "drained") return entry;
    if (entry.state !== "open" && entry.state !== "closed") {
      const explanation = `The pool ${entry.argument} is ${entry.state}, so it cannot be drained.`;
      throw new LayoutChangeError("DrainRefused", explanation);
    }

    const { freeBytes: startFreeBytes, totalBytes } = sizes.get(entry.id) ?? NO_SIZE;
    const moved = { versions: 0, bytes: 0 };
    const drain = { id, startedMs: nowMs, endedMs: null, startFreeBytes, totalBytes, moved, isCompleteInMinio: false };
    return { ...entry, state: "draining", changedMs: nowMs, drain };
  });

  if (poolIds.some((poolId) => entryOf(layout, { id: poolId }) === undefined)) {
    throw new LayoutChangeError("DrainRefused", "A pool that has not joined yet cannot be drained.");
  }
  if (pools.every((entry, i) => entry === layout.pools[i])) return layout;

  const open = pools.filter(({ state }) => state === "open");
  if (open.length === 0) throw new LayoutChangeError("DrainRefused", "No open pool would be left to take the objects.");

  const needed = sum(pools.filter(isDraining), sizes, "storedBytes");
  const free = sum(open, sizes, "roomBytes");
  if (needed > free) {
    const amount = deleteBytes ? `about ${bytesText(deleteBytes)} of ` : "";
    throw new LayoutChangeError(
      "DrainRefused",
      `The drain moves ${bytesText(needed)}, and the other pools have room for ${bytesText(free)}: the fullest drive ` +
        `decides, and a margin of 10 % is kept. Add drives or delete ${amount}objects first.`,
    );
  }
  return { ...layout, pools };
}

/** Lets the running drain of a pool end although its drives have versions in quarantine. */
export function leaveQuarantine(layout: Layout, poolId: string): Layout {
  const entry = entryOf(layout, { id: poolId });
  if (entry?.drain == null || !isDraining(entry)) return layout;
  return withEntry(layout, poolId, { drain: { ...entry.drain, leavesQuarantine: true } });
}

/**
 * Opens a pool that is draining or closed. What has moved stays where it is. Throws LayoutChangeError after the seal.
 */
export function cancelDrain(layout: Layout, poolId: string, moved: Drain["moved"], nowMs: number): Layout {
  const entry = entryOf(layout, { id: poolId });
  if (entry?.state === "sealed" || entry?.state === "drained") {
    throw new LayoutChangeError(
      "DrainRefused",
      `The pool ${entry.argument} is ${entry.state}, and its drives no longer accept objects. To use them again, ` +
        "remove the pool, empty its drives, and add it as a new pool.",
    );
  }

  if (entry?.drain == null || (entry.state !== "draining" && entry.state !== "closed")) return layout;
  const drain = { ...entry.drain, endedMs: nowMs, moved, isCompleteInMinio: false };
  return withEntry(layout, poolId, { state: "open", changedMs: nowMs, drain });
}

/** Returns the layout with a draining pool sealed, or unchanged if that drain was canceled meanwhile. */
export function sealPool(layout: Layout, poolId: string, drainId: string, nowMs: number): Layout {
  const entry = entryOf(layout, { id: poolId });
  if (entry?.state !== "draining" || entry.drain?.id !== drainId) return layout;
  return withEntry(layout, poolId, { state: "sealed", changedMs: nowMs });
}

/** Returns the layout with a sealed pool marked as drained. Every set of the pool must be proved empty first. */
export function finishDrain(layout: Layout, poolId: string, moved: Drain["moved"], nowMs: number): Layout {
  const entry = entryOf(layout, { id: poolId });
  if (entry?.state !== "sealed" || entry.drain === null) return layout;
  const drain = { ...entry.drain, endedMs: nowMs, moved };
  return withEntry(layout, poolId, { state: "drained", changedMs: nowMs, drain });
}

/** Marks the pools that are fuller than the rest as rebalance sources. There may be none. Throws LayoutChangeError. */
export function startRebalance(layout: Layout, { id, nowMs, sizes }: LayoutChange): Layout {
  refuseDuringRebalance(layout);
  if (layout.pools.some(isDraining)) {
    throw new LayoutChangeError("RebalanceRefused", "A pool is being drained: wait for it to finish, or cancel it.");
  }

  const open = layout.pools.filter(({ state }) => state === "open");
  if (open.length < 2) throw new LayoutChangeError("RebalanceRefused", "A rebalance needs two open pools.");
  const unknown = open.find((entry) => (sizes.get(entry.id)?.totalBytes ?? 0) === 0);
  if (unknown !== undefined) {
    throw new LayoutChangeError("RebalanceRefused", `The pool ${unknown.argument} is offline.`);
  }

  const level = 1 - sum(open, sizes, "freeBytes") / sum(open, sizes, "totalBytes");
  const givers = open.flatMap((entry): Rebalance["givers"] => {
    const { totalBytes, freeBytes } = sizes.get(entry.id) ?? NO_SIZE;
    const excess = 1 - freeBytes / totalBytes - level;
    return excess > IMBALANCE ? [{ id: entry.id, bytesToGive: Math.round(excess * totalBytes), endedMs: null }] : [];
  });

  const giving = givers.reduce(
    (next, source) => withEntry(next, source.id, { state: "giving", changedMs: nowMs }),
    layout,
  );
  return { ...giving, rebalance: { id, startedMs: nowMs, stoppedMs: null, level, givers } };
}

/** Reopens the source pools of the running rebalance. Returns `layout` itself if none is running. */
export function stopRebalance(layout: Layout, nowMs: number): Layout {
  const givers = layout.pools.filter(({ state }) => state === "giving");
  if (layout.rebalance === null || givers.length === 0) return layout;
  const opened = givers.reduce((next, { id }) => withEntry(next, id, { state: "open", changedMs: nowMs }), layout);
  return { ...opened, rebalance: { ...layout.rebalance, stoppedMs: nowMs } };
}

/**
 * Reopens a source pool that has reached the target utilization. Does nothing if that rebalance was stopped meanwhile.
 */
export function finishRebalanceSource(layout: Layout, poolId: string, rebalanceId: string, nowMs: number): Layout {
  const { rebalance } = layout;
  if (rebalance?.id !== rebalanceId || entryOf(layout, { id: poolId })?.state !== "giving") return layout;
  const givers = rebalance.givers.map((source) => (source.id === poolId ? { ...source, endedMs: nowMs } : source));
  return { ...withEntry(layout, poolId, { state: "open", changedMs: nowMs }), rebalance: { ...rebalance, givers } };
}

function sum(pools: readonly PoolEntry[], sizes: LayoutChange["sizes"], field: keyof PoolSize): number {
  return pools.reduce((bytes, { id }) => bytes + (sizes.get(id) ?? NO_SIZE)[field], 0);
}
