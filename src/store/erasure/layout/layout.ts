/**
 * The layout: the state of every pool of a deployment (docs/internals/special-cases.md §7). It is a document with a
 * revision, and every node keeps the newest one that it has seen. Safety does not depend on how fast a change
 * propagates: a node with a stale layout puts keys where the mover finds them again, and the drives of a sealed pool
 * refuse them.
 */

import { z } from "zod";
import { Emitter } from "#base/core/emitter.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import { FIRST_LEVEL } from "#base/core/level.ts";

/**
 * - joining: not every node reads the pool yet, so nothing is written to it.
 * - open: it accepts new keys.
 * - giving: it is a rebalance source, so keys move out. Existing keys are still overwritten in place.
 * - closed: MinIO had begun to decommission it. It accepts no new data, and nothing moves.
 * - draining: it accepts no new data, and its keys are moved out.
 * - sealed: as draining, and its drives refuse new data permanently.
 * - drained: it is proved to be empty, and no node reads it.
 */
const POOL_STATE = z.enum(["joining", "open", "giving", "closed", "draining", "sealed", "drained"]);

const MOVED = z.object({ versions: z.number(), bytes: z.number() });

/** The last drain of a pool. Times are ms since 1970. Sizes are usable bytes, without parity. */
const DRAIN = z.object({
  /** Ties the movers' status records to this drain. "" = it was MinIO's. */
  id: z.string(),
  startedMs: z.number(),
  /** When it was completed or canceled. */
  endedMs: z.number().nullable(),
  startFreeBytes: z.number(),
  totalBytes: z.number(),
  /** Filled in at the end, because the status records are removed with the pool. */
  moved: MOVED,
  /** MinIO called it complete. That proves nothing, but the operator may leave the pool out, as with MinIO. */
  isCompleteInMinio: z.boolean(),
  /** The operator lets the drain end although the pool's drives have versions in quarantine. */
  leavesQuarantine: z.boolean().optional(),
});

const POOL_ENTRY = z.object({
  /** The UUID of the pool's first drive in format.json. It survives a new argument and a replaced drive. */
  id: z.string(),
  /** The command-line argument, verbatim. */
  argument: z.string(),
  state: POOL_STATE,
  /** When the state last changed, in ms since 1970. */
  changedMs: z.number(),
  drain: DRAIN.nullable(),
  /** The numbers of the hosts of its drives, in the order of the drives (node-numbers.ts). Empty on a single node. */
  nodes: z.array(z.number().int()),
  /** From format.json, so that a node can start while the pool is offline. */
  format: z
    .object({ sets: z.array(z.array(z.string())), distribution: z.enum(["SIPMOD+PARITY", "SIPMOD", "CRCMOD"]) })
    .nullable(),
  /** It is drained, and no longer in any node's arguments. */
  isRemoved: z.boolean(),
});

/** The last rebalance. Times are ms since 1970. */
const REBALANCE = z.object({
  id: z.string(),
  startedMs: z.number(),
  stoppedMs: z.number().nullable(),
  /** The utilization of all open pools together at the start. Source pools move keys out until they reach it. */
  level: z.number(),
  /** `endedMs`: when the pool reached the target utilization; null = it has not. */
  givers: z.array(z.object({ id: z.string(), bytesToGive: z.number(), endedMs: z.number().nullable() })),
});

/** The last resize: a drain into pools that may lie on the same drives. It ends when all of `from` are drained. */
const RESIZE = z.object({
  /** Ids of the pools with the old shape. Their entries have the progress. */
  from: z.array(z.string()),
  /** Ids of the pools with the wanted shape. */
  to: z.array(z.string()),
  /** When the drain began, in ms since 1970. */
  startedMs: z.number(),
  /** It undoes a resize that had not ended. */
  isTurnedBack: z.boolean(),
});

const LAYOUT = z.object({
  /** Grows with every change. 0 = there is no document yet. */
  revision: z.number().int(),
  /**
   * Grows when MinIO may have written to the drives, which invalidates the cross-pool markers that sherd has stored in
   * versions.
   */
  era: z.number().int(),
  /** The level of the store (store-level.ts). It never falls. Absent = 1. */
  level: z.int().optional(),
  pools: z.array(POOL_ENTRY),
  rebalance: REBALANCE.nullable(),
  resize: RESIZE.optional(),
  /** Bytes per second that the mover of one set may copy. 0 = no limit; null = as each node is configured. */
  bandwidth: z.number().nullable(),
  /** A hash of the last pool.bin of MinIO that was imported, so that no node imports it twice. */
  imported: z.string(),
});

/** "unlisted": a pool of the command line that the layout does not name yet. It is empty, and no node reads it. */
export type PoolState = z.infer<typeof POOL_STATE> | "unlisted";
export type Drain = z.infer<typeof DRAIN>;
export type PoolEntry = z.infer<typeof POOL_ENTRY>;
export type Rebalance = z.infer<typeof REBALANCE>;
export type Layout = z.infer<typeof LAYOUT>;

/** A pool of the command line. */
export interface PoolName extends Pick<PoolEntry, "id" | "argument">, Partial<Pick<PoolEntry, "nodes" | "format">> {
  /** It is added to a cluster whose other nodes may not have it in their arguments yet (membership.ts). */
  readonly isNew?: boolean;
  /** It is known to have no keys yet. */
  readonly startsEmpty?: boolean;
}

/** The resize that a node was started for. */
export interface WantedResize {
  /** The arguments of the old shape and of the wanted one, as on a command line. */
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** It undoes a resize that this node was started for earlier. */
  readonly isTurnedBack: boolean;
  /** Ids of the pools that only `from` has, and of those that only `to` has. */
  readonly sources: readonly string[];
  readonly targets: readonly string[];
}

export const LAYOUT_PATH = "config/.sherd-pools";
export const NO_LAYOUT: Layout = { revision: 0, era: 0, pools: [], rebalance: null, bandwidth: null, imported: "" };

export const LAYOUT_DOCUMENT = documentType({ name: LAYOUT_PATH, version: 1, schema: LAYOUT, ifDamaged: "throw" });

/** The layout's entry for a pool; undefined = the layout does not list it. */
export function entryOf({ pools }: Layout, pool: Pick<PoolName, "id">): PoolEntry | undefined {
  return pools.find(({ id }) => id === pool.id);
}

/** True if a pool in this state may hold keys, so that requests must read it. */
export function mayHoldKeys(state: PoolState): boolean {
  return state !== "drained" && state !== "unlisted";
}

/** True if clients' writes go to a pool in this state. */
export function takesData(state: PoolState): boolean {
  return state === "open" || state === "giving";
}

/** True if the mover takes keys out of a pool in this state. */
export function isMoving(state: PoolState): boolean {
  return state === "giving" || state === "draining" || state === "sealed";
}

/** Returns the layout with these fields of one pool changed. */
export function withEntry(layout: Layout, id: string, fields: Partial<PoolEntry>): Layout {
  return { ...layout, pools: layout.pools.map((entry) => (entry.id === id ? { ...entry, ...fields } : entry)) };
}

/** True if a node must not start without this pool. */
export function isRequired({ state, drain }: PoolEntry): boolean {
  return mayHoldKeys(state) && !(state === "closed" && drain?.isCompleteInMinio === true);
}

/**
 * Returns the layout for a start with these pools. Unknown pools are open, unless they join by themselves. Pools that
 * are missing are forgotten, unless they are drained: the caller has checked that they may be missing.
 */
export function withPools(layout: Layout, named: readonly PoolName[], nowMs: number): Layout {
  const kept = layout.pools.flatMap((entry) => {
    const pool = named.find(({ id }) => id === entry.id);
    if (pool !== undefined) return [{ ...entry, ...recordOf(pool) }];

    const isReplaced = named.some(({ argument }) => argument === entry.argument);
    return entry.state === "drained" ? [{ ...entry, isRemoved: entry.isRemoved || isReplaced }] : [];
  });

  const added = named.filter((pool) => entryOf(layout, pool) === undefined && pool.isNew !== true);
  const all = added.reduce((next, pool) => withNewPool(next, pool, "open", nowMs), { ...layout, pools: kept });
  return withOneOpen(all, nowMs);
}

/** Adds a pool. If it brings keys, other pools' marks no longer prove that it has none of theirs. */
export function withNewPool(layout: Layout, pool: PoolName, state: "joining" | "open", nowMs: number): Layout {
  const entry = { ...recordOf(pool), state, changedMs: nowMs, drain: null, isRemoved: false };
  const next = { ...layout, pools: [...layout.pools, entry] };
  return pool.startsEmpty === true ? next : withNewEra(next, nowMs);
}

/**
 * Invalidates all cross-pool markers. Using the time keeps the era (an epoch number) increasing even if an earlier
 * layout was lost.
 */
export function withNewEra(layout: Layout, nowMs: number): Layout {
  return { ...layout, era: Math.max(layout.era + 1, Math.floor(nowMs / 1000)) };
}

function recordOf(pool: PoolName): Pick<PoolEntry, "id" | "argument" | "nodes" | "format"> {
  const { id, argument, nodes = [], format = null } = pool;
  return { id, argument, nodes, format };
}

/**
 * Reopens the pools that can still take data, if no pool is open. If the open pools were abandoned as lost, the others
 * must take new keys again.
 */
function withOneOpen(layout: Layout, nowMs: number): Layout {
  if (layout.pools.some(({ state }) => state === "open")) return layout;

  const canOpen = ({ state }: PoolEntry): boolean => state !== "sealed" && state !== "drained";
  const opened = { state: "open", changedMs: nowMs, drain: null } as const;
  return { ...layout, pools: layout.pools.map((entry) => (canOpen(entry) ? { ...entry, ...opened } : entry)) };
}

/** The newest layout that this node has seen. */
export class KnownLayout {
  /** Emits after a newer layout was adopted. */
  readonly changes = new Emitter();

  /** MinIO may have written to the drives since the era began, so no mark counts until there is a new one. */
  needsNewEra = false;

  constructor(private newest: Layout = NO_LAYOUT) {}

  get current(): Layout {
    return this.newest;
  }

  /** The store's level. What needs this level may be used: every process runs it, and keeps older builds out. */
  get level(): number {
    return this.newest.level ?? FIRST_LEVEL;
  }

  /** Ignores a layout that is not newer, because read results may arrive out of order. */
  adopt(layout: Layout): void {
    if (layout.revision <= this.newest.revision) return;
    this.newest = layout;
    this.changes.emit();
  }

  stateOf(pool: Pick<PoolName, "id">): PoolState {
    return entryOf(this.newest, pool)?.state ?? (this.newest.pools.length === 0 ? "open" : "unlisted");
  }
}
