/**
 * Builds a Store from drive directories: opens the pools in order, resolves in-doubt writes, and closes everything in
 * reverse order. The server, the commands and the simulator all use it, each with its own disk, clock and settings.
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import { BUILD } from "#app/config/version.ts";
import { ContendedKeys } from "#base/core/contended-keys.ts";
import { Emitter } from "#base/core/emitter.ts";
import { FIRST_LEVEL } from "#base/core/level.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import { SlowSenders } from "#base/core/memory/slow-senders.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { messageOf } from "#base/core/message-of.ts";
import { NO_PEERS, nodeNumbers, type Peers } from "#base/core/peers.ts";
import { LEVELS } from "#base/core/versions.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { QuorumLocks } from "#store/cluster/quorum-locks.ts";
import { entryOf, isRequired, type WantedResize } from "#store/erasure/layout/layout.ts";
import { floorOf, StoreLevel } from "#store/erasure/level/store-level.ts";
import { ChangeRegister, registerPools } from "#store/erasure/membership/change-register.ts";
import { LayoutStore } from "#store/erasure/membership/layout-store.ts";
import { PoolMembership } from "#store/erasure/membership/membership.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { BackgroundWork } from "#store/erasure/set/background-work.ts";
import type { DamageReport, DamageSink } from "#store/erasure/set/damage.ts";
import { DigestLanes } from "#store/erasure/set/digest-lanes.ts";
import { type ErasureSet, isOnThisNode, type SetResources } from "#store/erasure/set/erasure-set.ts";
import { Stamps } from "#store/erasure/set/stamps.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import { repairKey } from "#store/heal/repair-key.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { GroupSyncs } from "#store/storage/files/group-syncs.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { MetaCopier } from "#store/storage/local/meta-copier.ts";
import { closeSlots, type DriveSlot, stopSlots } from "#store/storage/slot/drive-slot.ts";
import { flushDrives } from "#store/storage/slot/flush-drives.ts";
import { PlainDrive } from "#store/storage/slot/plain-drive.ts";
import type { DriveDeps, OtherNodes } from "#store/storage/slot/use-drive.ts";
import { memoryBudget, type QueueBudget } from "../limits/memory-budget.ts";
import { type OpenedPools, openPools, retryUntilQuorum } from "./open-pools.ts";
import { ResizeKeeper, saveNotes, wantedResizeOf } from "./resize-keeper.ts";
import { guardSpellings } from "./spelling-guard.ts";
import type { StoreDeps, StoreSettings } from "./store-deps.ts";

/** The store over the drives, without a network in front. */
export interface AssembledStore {
  readonly pools: Pools;
  readonly layouts: readonly PoolLayout[];
  readonly sets: readonly ManagedSet[];
  /** The slots of the drives that this process owns. */
  readonly localSlots: readonly DriveSlot[];
  readonly resources: SetResources;
  readonly syncs: GroupSyncs;
  readonly background: BackgroundWork;
  /** All background loops of the process. */
  readonly loops: Loops;
  readonly healQueue: HealQueue;
  readonly queueBudget: QueueBudget;
  /** Emits when a failed drive is back online. */
  readonly reconnects: Emitter;
  readonly peers: Peers;
  readonly register: ChangeRegister;
  readonly layoutStore: LayoutStore;
  readonly membership: PoolMembership;
  readonly level: StoreLevel;
  /** The resize that this node was started for; null = there is none, or it had ended before. */
  readonly resize: WantedResize | null;
  readonly nodeLocks: QuorumLocks;
  /** The numbers of the nodes that have drives of the set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
  /** The drives that are open now. */
  drives(): readonly LocalDrive[];
  /** Applies the commit logs to the drives' trees. Returns a message for each failure. */
  flush(): Promise<readonly string[]>;
  /**
   * Closes the store. `beforeDrives` is awaited after the last write to any drive, and before the local ones are
   * closed.
   */
  close(beforeDrives?: () => Promise<void>): Promise<void>;
  /** Does the last renames if a resize has ended. Call it after `close`, while the drives are still locked. */
  makeDrivesPlain(): Promise<void>;
}

/** Opens every pool and starts the heal queue. Throws StartError. */
export async function assembleStore(
  layouts: readonly PoolLayout[],
  deps: StoreDeps,
  settings: StoreSettings,
): Promise<AssembledStore> {
  const { clock, log, loops, disk } = deps;
  const background = new BackgroundWork((error) => log.error("background work failed", { message: messageOf(error) }));
  const { queueBudget = memoryBudget().queues } = settings;
  const healQueue = new HealQueue(deps.clockOf?.("repair") ?? clock, log, queueBudget.healBytes);
  const resources = resourcesOf(deps, settings, deps.damage ?? healQueue, background);
  const syncs = new GroupSyncs(disk);
  const driveDeps = driveDepsOf(layouts, deps, syncs, resources.damage);

  const reconnects = new Emitter();
  const peers = deps.peers ?? NO_PEERS;
  const nodeLocks = new QuorumLocks(peers, clock, deps.rng);
  const nodesOf = (set: ErasureSet): readonly number[] => deps.nodesWith?.(endpointsIn(set)) ?? nodeNumbers(peers);
  const contendedOf = (set: ErasureSet): ContendedKeys | null =>
    set.isShared ? new ContendedKeys(nodeLocks, () => nodesOf(set), clock) : null;

  const opening = { deps, settings, resources, driveDeps, background, reconnects, contendedOf };
  const opened = await openPools(layouts, opening);
  const { pools, sets } = opened;
  if (deps.isReadOnly !== true) healQueue.start(healerOf(pools, log));

  const slots = sets.flatMap((one) => one.slots);
  const drives = (): LocalDrive[] => slots.flatMap(({ drive }) => (drive === null ? [] : [drive]));
  const sweeps = takeUp(drives(), resources);
  guardSpellings(pools, slots, deps);

  const { register, layoutStore, membership, resize, keeper } = await startMembership(layouts, opened, deps, nodesOf);
  const level = await startLevel(opened, { layoutStore, membership }, deps);
  let unclosed: readonly string[] = [];

  return {
    pools,
    layouts,
    sets,
    localSlots: slots.filter(({ remote }) => remote === null),
    resources,
    syncs,
    background,
    loops,
    healQueue,
    queueBudget,
    reconnects,
    peers,
    register,
    layoutStore,
    membership,
    level,
    resize,
    nodeLocks,
    nodesOf,
    drives,
    flush: async () => {
      await background.idle();
      return await flushDrives(drives());
    },
    close: async (beforeDrives) => {
      sweeps.abort();
      await level.stop();
      await membership.stop();
      await keeper?.stop();
      await layoutStore.stop();
      await register.stop();
      nodeLocks.stop();

      const silent = await stopSlots(slots);
      await healQueue.stop();
      await background.idle();
      for (const { hintStore } of sets) await hintStore.close();

      if (beforeDrives !== undefined) await beforeDrives();
      unclosed = await closeSlots(slots, silent, clock);
      warnAboutUnclosed(unclosed, log);
      if (deps.isReadOnly !== true) warnAboutUnflushed(slots, log);
    },
    makeDrivesPlain: async () => await keeper?.makePlain(unclosed),
  };
}

/** Whether the drive is on this node, whichever of its processes owns it. */
export function isOfThisNode({ remote }: DriveSlot): boolean {
  return isOnThisNode(remote);
}

function endpointsIn(set: ErasureSet): string[] {
  return set.drives.flatMap((drive) => drive?.endpoint ?? []);
}

/** Takes up what the drives' last run has left: stamps and staged data. The result interrupts the sweeps. */
function takeUp(drives: readonly LocalDrive[], { stamps, background }: SetResources): AbortController {
  const sweeps = new AbortController();
  for (const drive of drives) {
    stamps.observe(drive.highestStamp);
    background.track(drive.sweep(sweeps.signal).then(() => undefined));
  }
  return sweeps;
}

/** Starts what follows the layout, and waits until this node may serve. */
async function startMembership(
  layouts: readonly PoolLayout[],
  opened: OpenedPools,
  deps: StoreDeps,
  nodesOf: AssembledStore["nodesOf"],
): Promise<
  Pick<AssembledStore, "register" | "layoutStore" | "membership" | "resize"> & { readonly keeper: ResizeKeeper | null }
> {
  const { peers = NO_PEERS, resizeNote: note = null, clock, log, loops } = deps;
  const { pools, sets } = opened;

  // Before the layout lists the new pool, since a start without it is refused from then on.
  const slots = sets.flatMap((set) => set.slots);
  const isWritable = deps.isReadOnly !== true;
  if (note !== null && isWritable) await saveNotes(slots, note);
  const { register, layoutStore } = await startDocuments(layouts, opened, deps);

  const resize = wantedResizeOf({ layouts, note }, pools);
  const membership = new PoolMembership({ pools, layoutStore, resize, peers, nodesOf, clock, log, loops });
  if (!isWritable) return { register, layoutStore, membership, resize, keeper: null };

  await membership.start();
  await awaitOwnPools(opened, membership, deps.others);

  const keeper = note && new ResizeKeeper({ note, wanted: resize, pools, sets, layoutStore, store: deps });
  keeper?.start();
  return { register, layoutStore, membership, resize, keeper };
}

async function startLevel(
  { pools, sets }: OpenedPools,
  { layoutStore, membership }: Pick<AssembledStore, "layoutStore" | "membership">,
  { peers = NO_PEERS, levels = LEVELS, hosts, clock, log, loops }: StoreDeps,
): Promise<StoreLevel> {
  const level = new StoreLevel({
    pools,
    layoutStore,
    build: { release: BUILD.version, commit: BUILD.commit, levels },
    slots: sets.flatMap(({ slots }) => slots).filter(({ remote }) => remote === null),
    peers,
    members: () => membership.members(),
    announce: (floor) => hosts?.requireLevel(floor),
    clock,
    log,
    loops,
  });

  for (const { arrivals } of sets) arrivals.listen(() => level.wake());
  await level.start(pools.options.pools[0]?.startsEmpty === true);
  return level;
}

/** Opens the layout, and starts to follow what other nodes change. */
async function startDocuments(
  layouts: readonly PoolLayout[],
  { pools, sets, reports }: OpenedPools,
  deps: StoreDeps,
): Promise<Pick<AssembledStore, "register" | "layoutStore">> {
  const { peers = NO_PEERS, clock, log, loops } = deps;
  const register = new ChangeRegister({ pools: registerPools(pools), peers, clock, log, loops });
  const layoutStore = new LayoutStore({ pools, register, clock, log, loops });

  const isRaised = floorOf(sets.flatMap(({ slots }) => slots)) > FIRST_LEVEL;
  if (deps.isReadOnly !== true) await retryUntilQuorum(() => layoutStore.open(reports, isRaised), deps.others);
  await register.start();
  if (deps.isReadOnly !== true) layoutStore.start();

  const requirePools = (): void => {
    const named = layouts.flatMap((layout) => pools.options.pools.filter((one) => one.argument === layout.argument));
    const entries = named.map((pool) => entryOf(pools.layout.current, pool));
    deps.hosts?.requirePools(
      entries.map((entry) => (entry === undefined ? layoutStore.current.pools.length === 0 : isRequired(entry))),
    );
  };
  requirePools();
  pools.layout.changes.listen(requirePools);
  return { register, layoutStore };
}

/**
 * Waits for new pools to open, if this node needs them. A node that has drives only in new pools does not serve until
 * they are open: the nodes that have not been restarted yet refuse it, so its requests could fail. At the very first
 * start all pools are awaited.
 */
async function awaitOwnPools(
  { pools, sets, isFirstStart }: OpenedPools,
  membership: PoolMembership,
  others: OtherNodes | undefined,
): Promise<void> {
  const own = sets.filter(({ slots }) => slots.some(isOfThisNode)).map(({ set }) => pools.poolOf(set));
  const mustWait = (): boolean => isFirstStart || own.every((pool) => membership.newPools.includes(pool));
  while (others !== undefined && membership.newPools.length > 0 && mustWait()) {
    await others.wait("a new pool opens when every node has been restarted with it");
  }
}

function warnAboutUnclosed(endpoints: readonly string[], log: Log): void {
  for (const endpoint of endpoints) {
    const message = `${endpoint} is unresponsive and was not closed: its commit log will be replayed at the next startup`;
    log.warn("drive", { message });
  }
}

/**
 * Logs each local drive whose commit log may still have writes. MinIO would not see what a commit log still holds, and
 * a later replay could bring back what MinIO has deleted.
 */
function warnAboutUnflushed(slots: readonly DriveSlot[], log: Log): void {
  for (const { remote, drive, endpoint } of slots) {
    if (remote !== null || drive?.isFlushed === true) continue;

    const cause = drive === null ? "is offline, so its commit log may have writes" : "has writes in its commit log";
    const message = `${endpoint} ${cause} that only the next startup applies. Do not start MinIO on this drive yet`;
    log.warn("not flushed", { message });
  }
}

function driveDepsOf(
  layouts: readonly PoolLayout[],
  deps: StoreDeps,
  syncs: GroupSyncs,
  damage: DamageSink,
): DriveDeps {
  const { resizeNote: note } = deps;
  const makePlain: DriveDeps["makePlain"] = async ({ disk, path }) => {
    if (note == null || note.drained.length === 0 || driveOf(path) !== path) return null;
    return await new PlainDrive(disk, path, deps.rng, deps.clock).restore(note);
  };

  // The heal repairs the key from the other drives, or records its loss.
  const onDamaged = (key: ObjectPath): void => damage.report({ ...key, why: "differs" });

  return {
    makePlain,
    isOnlyDrive: layouts.flatMap(({ endpoints }) => endpoints).length === 1,
    rng: deps.rng,
    clock: deps.clock,
    syncs,
    owners: deps.owners,
    identify: deps.identify,
    mountNotes: deps.mountNotes,
    levels: deps.levels,
    commitLog: deps.commitLog,
    deadlineMs: deps.deadlineMs,
    index: deps.index && { ...deps.index, onDamaged },
    others: deps.others,
    spans: deps.spans,
    allowRootDrive: deps.allowRootDrive,
    acceptLoss: deps.acceptLoss,
    acceptLaterLoss: deps.acceptLaterLoss,
    isReadOnly: deps.isReadOnly,
    isRehearsal: deps.isRehearsal,
    warn: (message) => deps.log.warn("drive", { message }),
  };
}

/** Builds the resources shared by all erasure sets. */
function resourcesOf(
  deps: StoreDeps,
  settings: StoreSettings,
  damage: DamageSink,
  background: BackgroundWork,
): SetResources {
  const { codec, disk, clock, rng, log } = deps;
  const blocks = new BlockPool(settings.writeBytesMax, (bytes) => codec.diskMemory(bytes), deps.nextTurn);
  const spare = new SpareBuffers(settings.spareBytes);
  return {
    codec,
    jobs: disk,
    flows: deps.flows,
    spans: deps.spans,
    digests: new DigestLanes(disk, clock, deps.cores),
    blocks,
    senders: new SlowSenders(settings.gatheringBytes),
    spare,
    copier: new MetaCopier(spare, clock),
    readBlocks: new BlockPool(settings.readBytesMax, (bytes) => codec.diskMemory(bytes), deps.nextTurn),
    clock,
    rng,
    time: deps.time,
    log,
    stamps: new Stamps(stampClock(deps), rng, deps.node),
    damage,
    background,
    inlineBytesMax: settings.inlineBytesMax,
    parityGrows: settings.parityGrows,
    reducedCoversNode: settings.reducedCoversNode === true,
  };
}

function stampClock({ peers, clock, time }: StoreDeps): Pick<Clock, "nowNs" | "nowMs"> {
  const source = peers?.time ?? clock;
  return time === undefined ? source : { nowMs: () => source.nowMs(), nowNs: () => time.stampNs(source.nowNs()) };
}

/** Heals the key of a damage report. The function returns how many drives were repaired, or 0 for a lost version. */
function healerOf(pools: Pools, log: Log): (damage: DamageReport) => Promise<number> {
  return async (damage) => {
    const how = { deep: damage.why === "shard" };
    const repairs = pools.setsOf(damage).map((set) => repairKey(set, damage, { locks: pools.locks, log }, how));
    await Promise.allSettled(repairs); // a pool without quorum must not keep the key from being healed in another

    const whole = (await Promise.all(repairs)).filter(({ lost }) => lost.length === 0);
    return whole.reduce((sum, { healed }) => sum + healed.length, 0);
  };
}
