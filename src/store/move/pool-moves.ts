/**
 * PoolMoves is the operator API for drains and rebalances. Commands change the layout, and the status is assembled from
 * the layout, the drives and the movers' saved records. Any node can therefore serve a request without knowing which
 * nodes run the movers.
 *
 * mover.ts takes the keys of each set through `erasure/move/move-key.ts`, and conclude-move.ts ends the move.
 * mark-job.ts marks the keys that only one pool holds.
 */

import { present } from "#base/core/assert.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import { type SharedSpace, type Space, VERSION_BYTES } from "#base/core/shared-space.ts";
import { sum } from "#base/core/sum.ts";
import type { Log } from "#base/observe/log.ts";
import type { MoveFacts, PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import {
  entryOf,
  isMoving,
  type Layout,
  mayHoldKeys,
  type PoolState,
  type WantedResize,
} from "#store/erasure/layout/layout.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { storedOn } from "#store/erasure/list/bucket-usage.ts";
import type { LayoutStore } from "#store/erasure/membership/layout-store.ts";
import {
  cancelDrain,
  type LayoutChange,
  LayoutChangeError,
  leaveQuarantine,
  type PoolSize,
  startDrain,
  startRebalance,
  stopRebalance,
} from "#store/erasure/move/layout-changes.ts";
import { resizeCommand, startResize } from "#store/erasure/move/resize-changes.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { StoreSpace } from "#store/erasure/pools/set-space.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { setHealth } from "#store/erasure/set/health.ts";
import { bucketsOfSet } from "#store/jobs/set-buckets.ts";
import { hasPassed, type JobStatus } from "#store/jobs/status.ts";
import { decodeKey } from "#store/storage/drive/key-path.ts";
import { loadMoverStatus, type MoveRecord, recordIn } from "./move-record.ts";
import type { MoveSettings } from "./mover.ts";
import { bytesToDelete, type Holding, type MeasuredPool, startBytesOn } from "./resize-room.ts";

/** A rate that is older than this belongs to a mover that has stopped. */
const RATE_FRESH_MS = 20_000;
/** A drain counts as failed when it has had only failing keys for this long. A node's restart must not cause that. */
const STUCK_MS = 120_000;
/** A move begins with small documents, whose rate says nothing about the rest. */
const ESTIMATE_AFTER_MS = 30_000;
const NAMED_MAX = 100;
const ID_DIGITS = "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
const ID_LENGTH = 22;

export interface PoolMovesDeps {
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  readonly settings: MoveSettings & { readonly staleUploadMs: number; readonly scanGraceMs: number };
  /** The resize that this node was started for. */
  readonly resize: WantedResize | null;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
}

/** Who gives an order. */
export interface Operator {
  /** The name for the log. */
  readonly user: string;
  /** Confirms the order, from within the change of the layout. It may throw, and then nothing changes. */
  confirm(): void;
}

const THE_RESIZE: Operator = { user: "--resize-from", confirm: () => undefined };

export class PoolMoves {
  private readonly createdMs: number;

  constructor(private readonly deps: PoolMovesDeps) {
    this.createdMs = deps.clock.nowMs();
  }

  /** Bytes per second for each set; 0 = no limit. */
  get bandwidth(): number {
    return this.deps.layoutStore.current.bandwidth ?? this.deps.settings.moveBytesPerSecond;
  }

  private get poolsInUse(): readonly Pool[] {
    const { pools } = this.deps;
    return pools.options.pools.filter((pool) => pools.layout.stateOf(pool) !== "drained");
  }

  // ---- operator commands. They throw LayoutChangeError and QuorumError.

  /**
   * Starts to drain these pools. Throws LayoutChangeError if a resize or a rebalance is running, a pool cannot be
   * drained, or the other pools lack the room or parity. Throws QuorumError if the layout cannot be stored.
   */
  async drain(some: readonly Pool[], operator: Operator, leavesQuarantine = false): Promise<void> {
    // Repeating the order for a pool that is being drained only follows it, or leaves its quarantine.
    if (!some.every((pool) => isMoving(this.deps.pools.layout.stateOf(pool)))) this.refuseDuringResize();

    const order = await this.order(some);
    const ids = some.map(({ id }) => id);
    const { after } = await this.change(operator, (layout) => {
      const started = startDrain(layout, ids, order);
      if (started !== layout) this.requireParity(started);
      return leavesQuarantine ? ids.reduce(leaveQuarantine, started) : started;
    });

    for (const pool of some) {
      if (entryOf(after, pool)?.drain?.id !== order.id) continue;
      this.deps.log.info("drain started", { ...this.fieldsOf(pool), user: operator.user });
    }
  }

  /**
   * Refuses a drain that would leave only pools with lowered parity open. The objects would end with less parity than
   * configured, and no node would start without the drained pools.
   */
  private requireParity(layout: Layout): void {
    const open = this.deps.pools.options.pools.filter((pool) => entryOf(layout, pool)?.state === "open");
    if (open.some(({ isParityLowered }) => isParityLowered !== true)) return;

    throw new LayoutChangeError(
      "DrainRefused",
      "The configured storage class is more than half of a set in every pool that would stay open. Lower it first.",
    );
  }

  /**
   * Cancels a drain and reopens the pool. Throws LayoutChangeError if the pool belongs to a running resize, or its
   * drives no longer accept objects. Throws QuorumError if the layout cannot be stored.
   */
  async cancel(pool: Pool, operator: Operator): Promise<void> {
    const { sources = [], targets = [] } = this.deps.resize ?? {};
    if (sources.includes(pool.id) || targets.includes(pool.id)) this.refuseDuringResize();
    await this.reopen(pool, operator);
  }

  private async reopen(pool: Pool, operator: Operator): Promise<void> {
    const { layoutStore, clock, log } = this.deps;
    await layoutStore.refresh();
    const { versions = 0, bytes = 0 } = (await this.drainOf(pool, false)) ?? {};
    const moved = { versions, bytes };

    const { isChanged } = await this.change(operator, (layout) => cancelDrain(layout, pool.id, moved, clock.nowMs()));
    if (isChanged) log.info("drain stopped", { ...this.fieldsOf(pool), user: operator.user, ...moved });
  }

  /**
   * Starts a rebalance and returns its id. Throws LayoutChangeError if another move is running, fewer than two pools
   * are open, or a pool is offline. Throws QuorumError if the layout cannot be stored.
   */
  async rebalance(operator: Operator): Promise<string> {
    const { pools, log } = this.deps;
    this.refuseDuringResize();

    const order = await this.order([]);
    const { after } = await this.change(operator, (layout) => startRebalance(layout, order));

    const givers = pools.options.pools.filter((pool) => entryOf(after, pool)?.state === "giving");
    const fromPools = givers.map((pool) => this.fieldsOf(pool).pool).join();
    log.info("rebalance started", { fromPools: fromPools || "none", user: operator.user });
    if (givers.length === 0) log.info("rebalance finished");
    return order.id;
  }

  async stopRebalance(operator: Operator): Promise<void> {
    const { isChanged } = await this.change(operator, (layout) => stopRebalance(layout, this.deps.clock.nowMs()));
    if (isChanged) this.deps.log.info("rebalance stopped", { user: operator.user });
  }

  /**
   * Sets the bandwidth limit of all moves. `bandwidth`: bytes per second for each set; 0 = no limit; null = as each
   * node is configured. Throws QuorumError if the layout cannot be stored.
   */
  async limit(bandwidth: number | null, operator: Operator): Promise<void> {
    await this.change(operator, (layout) => ({ ...layout, bandwidth }));
  }

  /**
   * Starts the drain of this node's resize. If that turns one back, it first ends the drain of the targets. Throws
   * LayoutChangeError if the drain is refused. Throws QuorumError if the layout cannot be stored.
   */
  async resize(sources: readonly Pool[], targets: readonly Pool[]): Promise<void> {
    const { pools, log } = this.deps;
    const wanted = present(this.deps.resize, "a resize to start");
    for (const pool of targets) if (pools.layout.stateOf(pool) !== "open") await this.reopen(pool, THE_RESIZE);

    const order = await this.order(sources);
    const { isChanged } = await this.change(THE_RESIZE, (layout) => startResize(layout, wanted, order));
    if (isChanged) log.info("resize started", { from: wanted.from.join(" "), to: wanted.to.join(" ") });
  }

  /**
   * Refuses an operator's order while a resize is running. The arguments decide where the objects of a resize go. The
   * nodes would undo any other order at once.
   */
  private refuseDuringResize(): void {
    const { resize, pools } = this.deps;
    if (resize === null || resize.sources.every((id) => pools.layout.stateOf({ id }) === "drained")) return;

    const back = resizeCommand(resize.to, resize.from);
    const explanation = `A resize is running: wait for it to end. To revert the resize, restart every node with: ${back}`;
    throw new LayoutChangeError("DrainRefused", explanation);
  }

  private async change(
    operator: Operator,
    change: (layout: Layout) => Layout,
  ): Promise<{ readonly after: Layout; readonly isChanged: boolean }> {
    let isChanged = false;
    const after = await this.deps.layoutStore.change((layout) => {
      operator.confirm();
      const next = change(layout);
      isChanged = next !== layout;
      return next;
    });
    return { after, isChanged };
  }

  /** Returns the log fields that identify a pool. The log counts pools from 1, as the screens do. */
  private fieldsOf(pool: Pool): { readonly pool: number; readonly argument: string } {
    return { pool: this.deps.pools.options.pools.indexOf(pool) + 1, argument: pool.argument };
  }

  /**
   * Prepares a change of the layout, with a new id and the current sizes of the pools. `drained`: the pools that the
   * order is to drain.
   */
  private async order(drained: readonly Pool[]): Promise<LayoutChange> {
    const { clock, rng } = this.deps;
    const id = [...rng.fill(new Uint8Array(ID_LENGTH))].map((byte) => ID_DIGITS[byte % ID_DIGITS.length]).join("");
    return { id, nowMs: clock.nowMs(), ...(await this.sizes(drained)) };
  }

  private async sizes(drained: readonly Pool[]): Promise<Pick<LayoutChange, "sizes" | "deleteBytes">> {
    const { layout, options } = this.deps.pools;
    const pools = options.pools.filter((pool) => mayHoldKeys(layout.stateOf(pool)));
    const space = (await StoreSpace.measure(this.deps.pools)).closing(drained.flatMap(({ sets }) => sets));

    const isSource = (pool: Pool): boolean => drained.includes(pool) || isMoving(layout.stateOf(pool));
    const held = new Map<Pool, Holding>();
    for (const pool of pools.filter(isSource)) held.set(pool, await this.holdingOf(pool, space));

    const targets = pools.filter((pool) => !isSource(pool) && layout.stateOf(pool) === "open");
    const targetSets = targets.flatMap(({ sets }) => sets);
    const dataShards = Math.max(0, ...targetSets.map((set) => set.dataShards));
    const roomOf = space.roomIn(targetSets, bytesOnEachDrive(held));

    const sizeOf = (pool: Pool): PoolSize => {
      const { dataBytes = 0, overheadBytes = 0 } = held.get(pool) ?? {};
      const storedBytes = dataBytes + dataShards * overheadBytes;
      const ceded = { totalBytes: Math.round(dataBytes), freeBytes: 0 };
      const { totalBytes, freeBytes } = space.isCededBy(pool.sets) ? ceded : space.usable(pool.sets);

      // Keys are spread evenly over the sets of a pool. Only another pool can take those of a set that is full.
      const rooms = pool.sets.map(roomOf);
      const roomBytes = targets.length === 1 ? rooms.length * Math.min(...rooms) : rooms.reduce((a, b) => a + b);
      return { totalBytes, freeBytes, storedBytes, roomBytes };
    };
    const sizes = new Map(pools.map((pool) => [pool.id, sizeOf(pool)]));
    return { sizes, deleteBytes: deleteBytesFor(held, targets, space) };
  }

  /**
   * Estimates how many bytes a pool holds. Used space includes other programs' files, and the key index knows nothing
   * of compression. The lesser counts.
   */
  private async holdingOf(pool: Pool, space: StoreSpace): Promise<Holding> {
    // All that is used on its file systems may be this pool's, whoever else is on them.
    const { totalBytes, freeBytes } = space.of(pool.sets).usable();
    const usedBytes = totalBytes - freeBytes;
    const stored = await this.storedIn(pool);
    if (stored === null) return { dataBytes: usedBytes, overheadBytes: 0 };

    const { dataShards } = pool.sets[0] as ErasureSet;
    const overheadBytes = Math.min(stored.versions * VERSION_BYTES, usedBytes / dataShards);
    return { dataBytes: Math.min(stored.bytes, usedBytes - dataShards * overheadBytes), overheadBytes };
  }

  /**
   * Counts the versions and bytes in a pool. Returns null if the key indexes are incomplete, or too few drives respond.
   */
  private async storedIn({ sets }: Pool): Promise<{ versions: number; bytes: number } | null> {
    const buckets = await bucketsOfSet(sets[0] as ErasureSet).catch(nullIfUnavailable);
    if (buckets === null) return null;

    const names = buckets.map(({ name }) => name);
    return await storedOn(sets, names);
  }

  // ---- status

  /** The pools of the command line, in its order. */
  async status(): Promise<PoolMoveFacts[]> {
    const { pools, layoutStore } = this.deps;
    // "Drained" tells the operator to unplug the pool. A node that missed the state change must then find it in
    // pool.bin.
    const isReported = (await layoutStore.publish().catch(nullIfUnavailable)) !== null;
    const sets = this.poolsInUse.flatMap((pool) => pool.sets);
    const space = await StoreSpace.measure(pools, sets);

    return await Promise.all(pools.options.pools.map((pool, index) => this.statusOf(pool, index, space, isReported)));
  }

  private async statusOf(pool: Pool, index: number, space: StoreSpace, isReported: boolean): Promise<PoolMoveFacts> {
    const { pools, layoutStore } = this.deps;
    const entry = entryOf(layoutStore.current, pool);
    const known = pools.layout.stateOf(pool);
    const isUnseen = known === "drained" && !isReported && entry?.changedMs === lastChangeMs(layoutStore.current);

    const [drain, rebalance] = await Promise.all([this.drainOf(pool, true), this.rebalanceOf(pool)]);
    const size = known === "drained" ? emptySpace(entry?.drain?.totalBytes ?? 0) : this.spaceOf(pool, space, drain);
    const state: PoolState = isUnseen ? "sealed" : known;
    const shown = isUnseen && drain !== null ? { ...drain, outcome: "running" as const, endedMs: null } : drain;
    return {
      index,
      argument: pool.argument,
      state,
      changedMs: entry?.changedMs ?? 0,
      ...size,
      drain: shown,
      rebalance,
    };
  }

  /**
   * Returns the space to show for a pool. If the pool that takes its objects is on the same drives, the drives count
   * for that pool, and the draining pool shows only what it holds.
   */
  private spaceOf(pool: Pool, space: StoreSpace, drain: MoveFacts | null): Space {
    if (!space.isCededBy(pool.sets)) return space.usable(pool.sets);
    if (drain?.outcome !== "running") return space.of(pool.sets).usable();

    const startBytes = entryOf(this.deps.layoutStore.current, pool)?.drain?.totalBytes ?? 0;
    const leftBytes = drain.bytesLeft ?? Math.max(0, startBytes - drain.bytes);
    return { totalBytes: Math.max(1, drain.bytes + leftBytes), freeBytes: drain.bytes };
  }

  private async drainOf(pool: Pool, countsLeft: boolean): Promise<MoveFacts | null> {
    const entry = entryOf(this.deps.layoutStore.current, pool);
    if (entry?.drain == null) return null;

    const { id, startedMs, endedMs, moved } = entry.drain;
    if (endedMs !== null) {
      const outcome = entry.state === "drained" ? "complete" : "canceled";
      return { ...NO_PROGRESS, versions: moved.versions, bytes: moved.bytes, startedMs, endedMs, outcome };
    }

    const [progress, left] = await Promise.all([this.progressOf(pool, id), countsLeft ? this.storedIn(pool) : null]);
    const facts = { ...progress, versionsLeft: left?.versions ?? null, bytesLeft: left?.bytes ?? null };
    return { ...facts, secondsLeft: this.estimate(facts, startedMs), startedMs, endedMs, outcome: "running" };
  }

  private async rebalanceOf(pool: Pool): Promise<MoveFacts | null> {
    const { pools, layoutStore } = this.deps;
    const { rebalance } = layoutStore.current;
    const source = rebalance?.givers.find(({ id }) => id === pool.id);
    if (rebalance === null || source === undefined || pools.layout.stateOf(pool) === "drained") return null;

    const progress = await this.progressOf(pool, rebalance.id);
    const { startedMs, stoppedMs } = rebalance;
    const endedMs = source.endedMs ?? stoppedMs;
    if (endedMs !== null) {
      const outcome = source.endedMs === null ? "canceled" : "complete";
      return { ...NO_PROGRESS, versions: progress.versions, bytes: progress.bytes, startedMs, endedMs, outcome };
    }

    const facts = { ...progress, bytesLeft: Math.max(0, source.bytesToGive - progress.bytes) };
    return { ...facts, secondsLeft: this.estimate(facts, startedMs), startedMs, endedMs, outcome: "running" };
  }

  private estimate(progress: Progress, startedMs: number): number | null {
    return hasPassed(ESTIMATE_AFTER_MS, startedMs, this.deps.clock.nowMs()) ? secondsLeft(progress) : null;
  }

  /** Estimates when SweepJob may remove the last open upload. After a start, that job lets clients resume first. */
  private uploadsExpireMs(records: readonly MoveRecord[]): number | undefined {
    const activeMs = Math.max(0, ...records.map(({ uploadActiveMs }) => uploadActiveMs));
    if (activeMs === 0) return undefined;

    const { staleUploadMs, scanGraceMs } = this.deps.settings;
    return Math.max(activeMs + staleUploadMs, this.createdMs + Math.min(scanGraceMs, staleUploadMs));
  }

  private async progressOf(pool: Pool, id: string): Promise<Progress> {
    const { sets } = pool;
    const leavesQuarantine = entryOf(this.deps.layoutStore.current, pool)?.drain?.leavesQuarantine === true;
    const nowMs = this.deps.clock.nowMs();

    const loaded = await Promise.all(sets.map((set) => loadMoverStatus(set).catch(nullIfUnavailable)));
    const statuses = loaded.filter((status): status is JobStatus => status?.id === id);
    const records = statuses.map((status) => recordIn(status, id));
    const fresh = records.filter(({ measuredMs }) => !hasPassed(RATE_FRESH_MS, measuredMs, nowMs));
    const failures = statuses.flatMap(({ failed }) => failed);
    const offline = sets.find((set, i) => loaded[i] === null || !isWritable(set)) ?? this.offlineTargetOf(pool);
    const at = statuses.find(({ bucket }) => bucket !== "");

    const isIdle = ({ idlePasses, idleSinceMs }: MoveRecord): boolean =>
      idlePasses >= 2 && hasPassed(STUCK_MS, idleSinceMs, nowMs);
    const waitsForOperator = records[0]?.needsOperator === true && !leavesQuarantine;
    const hasOnlyFailures = failures.length > 0 && records.length === sets.length && records.every(isIdle);
    const [pause] = records.flatMap((record) => record.pause ?? []).sort((a, b) => a.sinceMs - b.sinceMs);
    const staysPaused = pause !== undefined && hasPassed(STUCK_MS, pause.sinceMs, nowMs);
    const obstacle = pause?.reason ?? records[0]?.obstacle ?? "";

    return {
      ...NO_PROGRESS,
      versions: sum(records, (one) => one.versions),
      bytes: sum(records, (one) => one.bytes),
      versionsPerSecond: sum(fresh, (one) => one.versionsPerSecond),
      bytesPerSecond: sum(fresh, (one) => one.bytesPerSecond),
      bucket: at?.bucket ?? "",
      key: decodeKey(at?.path ?? ""),
      uploads: sum(records, (one) => one.uploads),
      uploadKeys: records.flatMap(({ uploadKeys }) => uploadKeys).slice(0, NAMED_MAX),
      uploadsExpireMs: this.uploadsExpireMs(records),
      failedKeys: failures.length + sum(statuses, (one) => one.dropped),
      failures: failures
        .slice(0, NAMED_MAX)
        .map(({ bucket, path, message }) => ({ bucket, key: decodeKey(path), message })),
      isStuck: waitsForOperator || hasOnlyFailures || staysPaused || offline !== undefined,
      awaitsSet: offline !== undefined,
      obstacle: offline === undefined ? obstacle : offlineText(offline, pool),
    };
  }

  /** Returns a set that takes no writes, if each pool that could take the objects of `source` has one. */
  private offlineTargetOf(source: Pool): ErasureSet | undefined {
    const { layout } = this.deps.pools;
    const targets = this.poolsInUse.filter((pool) => pool !== source && layout.stateOf(pool) === "open");
    const offline = targets.map(({ sets }) => sets.find((set) => !isWritable(set)));
    return offline.includes(undefined) ? undefined : offline[0];
  }
}

function isWritable(set: ErasureSet): boolean {
  return setHealth(set).writable;
}

function offlineText(set: ErasureSet, source: Pool): string {
  const ofPool = source.sets.includes(set) ? "" : ` of pool ${set.poolIndex + 1}`;
  return `set ${set.setIndex + 1}${ofPool} has too few drives online`;
}

function deleteBytesFor(held: ReadonlyMap<Pool, Holding>, targets: readonly Pool[], space: StoreSpace): number | null {
  const measured = ({ sets }: Pool): MeasuredPool => ({
    dataShards: (sets[0] as ErasureSet).dataShards,
    sets: sets.map((set) => space.fileSystemsOf(set).filter((drive) => drive !== null)),
  });
  const sources = [...held].map(([pool, holding]) => ({ ...measured(pool), holding }));

  // A full drive does not tell how much of its reserve it lacks.
  const freeOf = (drive: SharedSpace): number => (drive.freeBytes > 0 ? drive.freeBytes : -startBytesOn(drive));
  return bytesToDelete(sources, targets.map(measured), freeOf);
}

function bytesOnEachDrive(held: ReadonlyMap<Pool, Holding>): ReadonlyMap<ErasureSet, number> {
  const bytes = new Map<ErasureSet, number>();
  for (const [{ sets }, { dataBytes, overheadBytes }] of held) {
    for (const set of sets) bytes.set(set, (dataBytes / set.dataShards + overheadBytes) / sets.length);
  }
  return bytes;
}

type Progress = Omit<MoveFacts, "startedMs" | "endedMs" | "outcome">;

const NO_PROGRESS: Progress = {
  versions: 0,
  bytes: 0,
  versionsLeft: null,
  bytesLeft: null,
  versionsPerSecond: 0,
  bytesPerSecond: 0,
  secondsLeft: null,
  bucket: "",
  key: "",
  uploads: 0,
  uploadKeys: [],
  failedKeys: 0,
  failures: [],
  isStuck: false,
  obstacle: "",
};

/**
 * Estimates the remaining time of a move, or returns null. Small versions cost by their number and large ones by their
 * size, so the longer of the two estimates counts.
 */
function secondsLeft({ versionsLeft, bytesLeft, versionsPerSecond, bytesPerSecond }: Progress): number | null {
  const estimates: number[] = [];
  if (versionsLeft !== null && versionsPerSecond > 0) estimates.push(versionsLeft / versionsPerSecond);
  if (bytesLeft !== null && bytesPerSecond > 0) estimates.push(bytesLeft / bytesPerSecond);
  return estimates.length === 0 ? null : Math.ceil(Math.max(...estimates));
}

function lastChangeMs({ pools }: Layout): number {
  return Math.max(...pools.map(({ changedMs }) => changedMs));
}

function emptySpace(totalBytes: number): { totalBytes: number; freeBytes: number } {
  return { totalBytes, freeBytes: totalBytes };
}
