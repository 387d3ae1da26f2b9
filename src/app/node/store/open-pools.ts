/**
 * Startup: turns the pools on the command line into the erasure sets of a running store. This comment explains the
 * whole design. ADR 0085 gives the reasons for the rules on adding and removing pools.
 *
 * ## The problem
 *
 * An empty directory is ambiguous. The directory can be a new drive, a replacement for a failed drive, or the mount
 * point of a disk that is not mounted. Likewise, a pool without a visible format can be new, drained or merely offline.
 * A wrong guess is expensive: formatting an unmounted pool, or starting without the pool, hides the pool's objects. So
 * startup inspects drives before writing to them, and waits or refuses when the evidence is insufficient.
 *
 * ## The evidence
 *
 * - The command line lists the pools that the operator wants, each as a PoolLayout.
 * - Each drive's format.json names the deployment, all drives of the pool, and the drive itself.
 * - Each pool has a copy of pool.bin, here called a report. A report contains the store's layout, which lists every
 *   pool with its format and state. A pool.bin that MinIO wrote lists the pools, but has no layout.
 *
 * pool.bin is an erasure-coded object. Startup must therefore open one pool before it can learn about the others.
 *
 * ## The steps
 *
 * Before this file runs, `store-shape.ts` has added the pools of an unfinished resize, and `open-store.ts` has locked
 * the local drives.
 *
 * 1. Inspect each pool, and open the pools whose drives agree on a format (`slot/open-pool.ts`). Opening a drive
 *    replays the drive's commit log.
 * 2. Read the reports of the open pools.
 * 3. Refuse to start if a pool that may hold objects is missing, unless the operator has accepted the loss.
 * 4. Format and open the new pools.
 *
 * Before the store is returned, `recover` checks each set for stale drives, and resolves the writes that a crash left
 * in doubt.
 *
 * ## Single nodes and clusters
 *
 * A single node sees all drives at once and has nobody to wait for, so the node takes the steps once.
 *
 * A cluster node repeats the steps until all pools are open. Pools stay open between attempts, and the node serves
 * their drives to its peers at once, because the peers need those drives to start. During a rolling restart the nodes
 * have different arguments, so a node cannot expect to see every pool. One readable report is enough: `pending-pool.ts`
 * uses the report to classify the other pools. The node then waits for a quorum only in the pools that may hold
 * objects.
 *
 * For example, an operator adds pool B to pool A, and restarts node 1 first. Node 1 opens A, finds that A's report does
 * not list B, and concludes that B is new. Node 1 formats only its own drives of B, with ids that every node derives in
 * the same way (`slot/joining-pool.ts`), and starts without waiting for B's other drives.
 *
 * On the very first start, there is no report. All drives must then be online and empty. The node with the first drive
 * formats the first pool (`slot/fresh-pool.ts`).
 */

import type { PoolLayout } from "#app/config/endpoints.ts";
import { isParityLowered, storageClassesOf } from "#app/config/storage-class.ts";
import type { Emitter } from "#base/core/emitter.ts";
import { FIRST_LEVEL, levelRefusal } from "#base/core/level.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { LEVELS } from "#base/core/versions.ts";
import { entryOf, KnownLayout, mayHoldKeys, NO_LAYOUT, withPools } from "#store/erasure/layout/layout.ts";
import { numberHosts, numberLimit } from "#store/erasure/layout/node-numbers.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { type Reports, readReports } from "#store/erasure/layout/pool-report.ts";
import { floorOf } from "#store/erasure/level/store-level.ts";
import { singlePoolStore } from "#store/erasure/membership/layout-store.ts";
import { Pools } from "#store/erasure/pools/pools.ts";
import { resolveAll } from "#store/erasure/protocol/resolve-doubt.ts";
import type { CopyJudge } from "#store/erasure/repair/hint-store.ts";
import type { BackgroundWork } from "#store/erasure/set/background-work.ts";
import type { SetHooks, SetResources } from "#store/erasure/set/erasure-set.ts";
import { readQuorum } from "#store/erasure/set/quorum.ts";
import { ManagedSet } from "#store/heal/drives/managed-set.ts";
import { faultText } from "#store/storage/slot/empty-slot.ts";
import { type DriveFormat, poolIdOf } from "#store/storage/slot/format.ts";
import { classifiedBy, formatOwnDrives, isDerived, ownEmptyDrives } from "#store/storage/slot/joining-pool.ts";
import {
  type ClassifiedPool,
  inspectOnce,
  type OpenedPool,
  openPool,
  type PoolInspection,
  StartError,
  type UnclassifiedPool,
} from "#store/storage/slot/open-pool.ts";
import { type DriveDeps, isLenient, type OtherNodes } from "#store/storage/slot/use-drive.ts";
import {
  entryFor,
  type KnownStore,
  kindOf,
  newFormat,
  ownPoolIds,
  type PendingPool,
  recordedFormat,
  signsOf,
  withoutDrained,
} from "./pending-pool.ts";
import {
  type InspectDeps,
  type InspectedPool,
  inspectPools,
  missingPools,
  newBeforeFormatted,
  noSuchPool,
  poolOptionsOf,
  refuseMissingPools,
  refuseNested,
} from "./seen-pools.ts";
import type { StoreDeps, StoreSettings } from "./store-deps.ts";

export interface PoolOpening extends Pick<SetHooks, "contendedOf"> {
  readonly deps: StoreDeps;
  readonly settings: StoreSettings;
  readonly resources: SetResources;
  readonly driveDeps: DriveDeps;
  readonly background: BackgroundWork;
  readonly reconnects: Emitter;
}

export interface OpenedPools {
  readonly pools: Pools;
  readonly sets: readonly ManagedSet[];
  /** The content of pool.bin, as read before any added pool was formatted. */
  readonly reports: Reports;
  /** This node has found all pools of a cluster empty. */
  readonly isFirstStart: boolean;
}

/** A pool whose drives are open. */
interface ManagedPool {
  readonly layout: PoolLayout;
  readonly format: DriveFormat;
  readonly pool: Pool;
  readonly managed: readonly ManagedSet[];
}

/** An old pool of a resize, of which too few drives show a format. */
interface AbsentPool extends PendingPool {
  readonly inspection: UnclassifiedPool;
}

/** The result of one attempt to open all pools of a cluster. */
type Attempt =
  | { readonly kind: "opened"; readonly reports: Reports }
  /** More drives must come online. `why` tells the operator what is missing. */
  | { readonly kind: "wait"; readonly why: string };

/**
 * Opens all pools, formats the new pools, and resolves in-doubt writes. In a cluster, waits for enough drives.
 *
 * Throws StartError if the drives do not match the arguments or are unsafe to use, and FormatError if pool.bin is
 * malformed. A single node with several pools throws QuorumError if too few drives are online to read pool.bin.
 */
export async function openPools(layouts: readonly PoolLayout[], opening: PoolOpening): Promise<OpenedPools> {
  const { others } = opening.deps;
  const opener = new PoolOpener(layouts, opening);
  const opened = others === undefined ? await opener.openOnSingleNode() : await opener.openInCluster(others);
  const { pools, sets, reports } = opened;

  // A pool mark proves that no other pool holds a key, but MinIO ignores the marks when writing. If MinIO may have used
  // the drives, a new era must invalidate all marks.
  const hasMinioRun = reports.layout === null || sets.some(({ hintStore }) => hintStore.hasForeignWrites);
  pools.layout.needsNewEra = hasMinioRun && pools.hasSeveralPools;
  return opened;
}

/**
 * Runs `work`, and in a cluster retries after each QuorumError. Rethrows all other errors. On a single node, `others`
 * is undefined, and QuorumError is rethrown too.
 */
export async function retryUntilQuorum<T>(work: () => Promise<T>, others: OtherNodes | undefined): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (others === undefined || !(error instanceof QuorumError)) throw error;
      await others.wait(error.message);
    }
  }
}

class PoolOpener {
  /** The pools that are open so far, in the order of the arguments. */
  private opened: readonly ManagedPool[] = [];
  /** The pools for which `awaitQuorum` has already been called. */
  private readonly awaited = new Set<ManagedPool>();
  private isFirstStart = false;
  /** The store over the pools that are open so far, in which a set finds the other sets of a key. */
  private store: Pools | null = null;
  private readonly deps: PoolOpening["deps"];

  constructor(
    private readonly layouts: readonly PoolLayout[],
    private readonly opening: PoolOpening,
  ) {
    this.deps = opening.deps;
  }

  private get deploymentId(): string | null {
    return this.opened[0]?.format.deploymentId ?? null;
  }

  private get inspectDeps(): InspectDeps {
    const { deps, driveDeps } = this.opening;
    return { native: deps.disk, deps: driveDeps, absolute: deps.absolute };
  }

  /** Opens the pools of a single node. Formatted pools come first, because their reports reveal missing pools. */
  async openOnSingleNode(): Promise<OpenedPools> {
    const { deps, background } = this.opening;
    const absent = await this.absentPools();
    const present = this.layouts.filter((layout) => !absent.some((one) => one.layout === layout));
    const inspected = await inspectPools(present, { ...this.inspectDeps, refusesNew: deps.refusesNew === true });
    const open = async (some: readonly InspectedPool[]): Promise<void> => {
      const opened: ManagedPool[] = [];
      for (const one of some) opened.push(await this.open(one, one.pool));
      await this.awaitQuorum(opened);

      // Resolve in-doubt writes before reading the layout, because the last write of pool.bin may be in doubt.
      this.store = new Pools({ deploymentId: this.deploymentId ?? "", background, pools: this.pools });
      for (const one of opened) await this.recover(one);
    };

    const formatted = inspected.filter(({ pool }) => pool.verdict.kind === "ready");
    await open(formatted);
    await refuseWithoutDrives(this.opened);

    const reports = await this.readReports();
    if (absent.length > 0) await open(await Promise.all(absent.map((one) => this.classifyAbsent(one, reports))));
    if (deps.acceptLoss !== true && !isLenient(deps))
      refuseMissingPools(missingPools(reports, this.pools), reports, this.layouts);
    await open(inspected.slice(formatted.length));
    return this.buildStore(this.pools, new KnownLayout(reports.layout ?? undefined), reports);
  }

  /** Finds the old pools of a resize that have too few formatted drives, perhaps because a drain has finished. */
  private async absentPools(): Promise<AbsentPool[]> {
    const absent: AbsentPool[] = [];
    for (const layout of this.layouts.filter(({ resize }) => resize?.isAdded === false)) {
      const options = poolOptionsOf(layout, this.inspectDeps);
      const inspection = await inspectOnce(options);
      if (inspection.kind === "unclassified") absent.push({ layout, options, inspection });
    }
    return absent;
  }

  /**
   * Classifies an absent pool by the format that the layout has recorded, so that the pool can open without drives.
   * Throws StartError unless the pool is recorded, and is either drained or accepted as lost.
   */
  private async classifyAbsent(one: AbsentPool, reports: Reports): Promise<InspectedPool> {
    const { layout, options, inspection } = one;
    const format = recordedFormat(one, this.knownStore(reports));
    const isDrained = entryFor(one, reports)?.state === "drained";
    if (format === null || !(isDrained || (await this.acceptsAbsence(format))))
      throw noSuchPool(layout, inspection.why);

    return { layout, options, pool: classifiedBy(withoutDrained(one, format, reports), format) };
  }

  /**
   * Returns true if this start or an earlier start has accepted the pool's loss.
   *
   * `--accept-loss` applies to one start, but dead drives stay absent. So this method records the acceptance in a state
   * file on the other pools' drives. That file never allows an empty drive to be formatted.
   */
  private async acceptsAbsence(format: DriveFormat): Promise<boolean> {
    const name = `lost-pool-${poolIdOf(format)}`;
    const slots = this.opened.flatMap(({ managed }) => managed.flatMap((set) => set.slots));

    if (this.deps.acceptLoss !== true) {
      const notes = await Promise.all(slots.map(({ guard }) => guard.maintenance.readNote(name)));
      return notes.some((note) => note.ok && note.value !== null);
    }

    if (this.deps.isReadOnly !== true) {
      await Promise.all(slots.map(({ guard }) => guard.maintenance.writeNote(name, new Uint8Array(0), true)));
    }
    return true;
  }

  /** Opens the pools of a cluster node, and retries for as long as too few drives are online. */
  async openInCluster(others: OtherNodes): Promise<OpenedPools> {
    let attempt = await this.tryToOpenAll();
    while (attempt.kind === "wait") {
      await others.wait(attempt.why);
      attempt = await this.tryToOpenAll();
    }

    const { reports } = attempt;
    const pools = this.inRecordedOrder(this.assignNodeNumbers(this.poolsWithNewFlag(reports), reports), reports);
    // If no layout is stored yet, build a provisional layout. Otherwise new pools would accept writes at once.
    const seed = pools.some(({ isNew }) => isNew) ? withPools(NO_LAYOUT, pools, this.deps.clock.nowMs()) : NO_LAYOUT;
    const layout = new KnownLayout(reports.layout ?? seed);
    await this.awaitQuorum(this.opened.filter(({ pool }) => mayHoldKeys(layout.stateOf(pool))));

    const result = this.buildStore(pools, layout, reports);
    for (const opened of this.opened) await this.recover(opened);
    return result;
  }

  /**
   * During a resize, sorts the pools in the layout's order, oldest first. Buckets are listed from the first pool. A
   * node with empty drives cannot know that a resize was reverted, so that node's own order may be wrong.
   */
  private inRecordedOrder(pools: readonly Pool[], { layout }: Reports): readonly Pool[] {
    if (layout === null || this.layouts.every(({ resize }) => resize === undefined)) return pools;

    const listed = layout.pools.flatMap((entry) => pools.filter(({ id }) => id === entry.id));
    return [...listed, ...pools.filter((pool) => !listed.includes(pool))];
  }

  /**
   * Makes one attempt to open the remaining pools. Throws like `openPools`, but returns "wait" for a missing quorum.
   */
  private async tryToOpenAll(): Promise<Attempt> {
    const pending = await this.openFormatted();
    const why = pending.flatMap(({ inspection }) => (inspection.kind === "unclassified" ? [inspection.why] : []))[0];

    if (this.opened.length === 0) {
      if (why !== undefined) return { kind: "wait", why };
      refuseNested(pending);
      this.isFirstStart = true;
      const first = pending.shift() as PendingPool;
      await this.open(first, first.inspection as ClassifiedPool);
    }

    if (this.layouts.length === 1) await this.awaitQuorum(this.opened);
    try {
      const reports = await this.readReports();
      // A pool that has not joined yet has no pool.bin, so a missing file implies nothing about the others.
      const isKnown = reports.pools.length > 0 || this.opened.some(({ format }) => !isDerived(format));
      if (!isKnown && why !== undefined) return { kind: "wait", why };
      return await this.openPending(pending, reports);
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      return { kind: "wait", why: error.message };
    }
  }

  /** Opens the pools of which a quorum of drives shows a format, and returns the others. */
  private async openFormatted(): Promise<PendingPool[]> {
    const pending: PendingPool[] = [];
    for (const layout of this.layouts.filter((one) => !this.opened.some(({ layout: open }) => open === one))) {
      const options = poolOptionsOf(layout, this.inspectDeps);
      const inspection = await inspectOnce(options);
      const format = formatOf(inspection);

      // Only the layout determines whether an empty drive belongs to a new pool, or replaces one and needs a rebuild.
      const mayBeNew = format !== null && isDerived(format) && ownEmptyDrives(inspection.roots).length > 0;
      // Nodes that have not been restarted yet may still show an earlier pool with the same argument.
      const mayBeOther = format !== null && layout.resize?.isAdded === true && ownPoolIds(inspection).length === 0;
      const needsLayout = (mayBeNew || mayBeOther) && this.opened.length > 0;
      if (format === null || needsLayout) pending.push({ layout, options, inspection });
      else await this.open({ layout, options }, inspection as ClassifiedPool);
    }
    return pending;
  }

  /**
   * Opens the new and offline pools that `openFormatted` has left. Throws StartError if a resize names a pool that the
   * store never had, and as `openNew` does.
   */
  private async openPending(pending: readonly PendingPool[], reports: Reports): Promise<Attempt> {
    const store = this.knownStore(reports);
    const fresh: PendingPool[] = [];

    for (const one of pending) {
      const { layout, inspection } = one;
      switch (kindOf(signsOf(one, store))) {
        case "recorded":
          await this.openAs(one, recordedFormat(one, store) as DriveFormat, reports);
          break;
        case "new":
          fresh.push(one);
          break;
        case "foreign":
          throw noSuchPool(layout, "this store has none");
        case "unknown":
          if (inspection.kind === "unclassified") return { kind: "wait", why: inspection.why };
          await this.open(one, inspection);
      }
    }
    return await this.openNew(fresh, store);
  }

  /**
   * Formats this node's drives of the new pools, and opens the pools. Throws StartError if a required pool is missing,
   * a new pool precedes a formatted pool, or a drive cannot be formatted.
   */
  private async openNew(fresh: readonly PendingPool[], store: KnownStore): Promise<Attempt> {
    const { reports, acceptsLoss } = store;
    const missing = acceptsLoss ? [] : missingPools(reports, this.poolsWithNewFlag(reports));
    for (const { layout, inspection } of fresh) {
      const later = this.opened.find((open) => this.layouts.indexOf(open.layout) > this.layouts.indexOf(layout));
      // Wait for the unseen drives before refusing to start. They may belong to an existing pool under a new name.
      const mayBeExisting = missing.length > 0 || later !== undefined;
      if (inspection.kind === "unclassified" && mayBeExisting) return { kind: "wait", why: inspection.why };
      if (later !== undefined) throw newBeforeFormatted(layout, later.layout);
    }
    refuseMissingPools(missing, reports, this.layouts);

    if (fresh.length > 0)
      refuseNested(this.layouts.map((layout) => ({ options: poolOptionsOf(layout, this.inspectDeps) })));
    for (const one of fresh) {
      const format = newFormat(one.layout, store);
      await formatOwnDrives(one.options, one.inspection.roots, format);
      await this.openAs({ ...one, inspection: await inspectOnce(one.options) }, format, reports);
    }
    return { kind: "opened", reports };
  }

  /** Opens a pool with a known format, however few of the pool's drives are online. */
  private async openAs(one: PendingPool, format: DriveFormat, reports: Reports): Promise<void> {
    await this.open(one, classifiedBy(withoutDrained(one, format, reports), format));
  }

  /** Returns the open pools, with `isNew` set on each added pool that the other nodes may not know yet. */
  private poolsWithNewFlag({ layout, pools: listed }: Reports): readonly Pool[] {
    return this.opened.map(({ pool, format }) => {
      const isListed =
        layout === null
          ? listed.some(({ argument }) => argument === pool.argument)
          : entryOf(layout, pool) !== undefined;
      const isFirst = pool === this.opened[0]?.pool && listed.length === 0;
      return { ...pool, isNew: !isListed && !isFirst && (layout !== null || isDerived(format)) };
    });
  }

  /** Numbers this node and its peers, and returns the pools with the numbers of their nodes. */
  private assignNodeNumbers(pools: readonly Pool[], reports: Reports): readonly Pool[] {
    const { deps, resources } = this.opening;
    if (deps.hosts === undefined || deps.peers === undefined || deps.hosts.isSingleNode === true) return pools;

    const hosts = this.layouts.map(({ endpoints }) => deps.hosts?.hostsOf(endpoints) ?? []);
    const numbers = numberHosts(
      reports.layout ?? NO_LAYOUT,
      pools.map(({ id }, i) => ({ id, hosts: hosts[i] ?? [] })),
    );

    deps.hosts.renumber(numbers);
    const limit = numberLimit(reports.layout ?? NO_LAYOUT, numbers.values());
    resources.stamps.renumber(deps.peers.place.number, limit, deps.node?.processes);
    return pools.map((pool, i) => ({ ...pool, nodes: hosts[i]?.map((host) => numbers.get(host) as number) ?? [] }));
  }

  // ---- steps shared by single-node and cluster startup

  private get pools(): readonly Pool[] {
    return this.opened.map(({ pool }) => pool);
  }

  private knownStore(reports: Reports): KnownStore {
    return { deploymentId: this.deploymentId ?? "", reports, acceptsLoss: this.deps.acceptLoss === true };
  }

  /** Opens a pool's drives, builds the erasure sets, and serves the local drives to peers. Throws StartError. */
  private async open(
    { layout, options }: Omit<InspectedPool, "pool">,
    inspection: ClassifiedPool,
  ): Promise<ManagedPool> {
    const drives = await openPool({ ...options, deploymentId: this.deploymentId }, inspection);
    const { format } = drives;
    const managed = setsOf(drives, this.layouts.indexOf(layout), layout, {
      ...this.opening,
      otherPoolsOf: (set, key) => this.store?.otherPoolsOf(set, key) ?? [],
    });

    const pool: Pool = {
      id: poolIdOf(format),
      argument: layout.argument,
      format: { sets: format.sets.map((ids) => [...ids]), distribution: format.distribution },
      startsEmpty: inspection.verdict.kind === "fresh",
      sets: managed.map(({ set }) => set),
      placement: format.distribution,
      isParityLowered: isParityLowered(layout.setSize, this.opening.settings.classes),
    };

    const own = managed.flatMap(({ slots }) => slots).filter(({ remote }) => remote === null);
    const guards = own.map(({ guard }) => guard);
    this.deps.hosts?.requireLevel(floorOf(own)); // first, so that an older build never gets to use these drives
    this.deps.hosts?.serve(format.deploymentId, guards);

    const opened = { layout, format, pool, managed };
    this.opened = [...this.opened, opened].sort(
      (a, b) => this.layouts.indexOf(a.layout) - this.layouts.indexOf(b.layout),
    );
    return opened;
  }

  /** Waits until the sets of these pools have a quorum. Each pool is awaited only once. */
  private async awaitQuorum(some: readonly ManagedPool[]): Promise<void> {
    const sets = some.filter((opened) => !this.awaited.has(opened)).flatMap(({ pool }) => pool.sets);
    for (const opened of some) this.awaited.add(opened);
    if (sets.length > 0) await this.deps.awaitQuorum?.(sets);
  }

  /**
   * Loads a pool's hints, and resolves the writes that a crash left in doubt. Throws StartError if too many drives of a
   * set are stale.
   */
  private async recover({ managed }: ManagedPool): Promise<void> {
    // All sets at once, so that the calls to the drives of one node share their packets.
    const refusals = await Promise.all(managed.map(({ hintStore, slots }) => hintStore.open(this.copyJudge(slots))));
    const refusal = refusals.find((reason) => reason !== null);
    if (refusal !== undefined) throw new StartError("WrongDrive", refusal);

    const peers = this.deps.peers?.others.map(({ number }) => number) ?? [];
    await Promise.all(managed.map(({ hintStore }) => hintStore.inheritBesideOldCopy(peers)));

    for (const { set } of this.deps.isReadOnly === true ? [] : managed) {
      const { decided, waiting } = await resolveAll(set);
      if (decided > 0 || waiting.length > 0) {
        this.deps.log.info("in-doubt writes recovered", { decided, waiting: waiting.length });
      }
    }

    for (const one of managed) one.trustReplacedDrives();
  }

  /**
   * Returns the check that refuses a start if the stale drives of a set form a read quorum.
   *
   * Failure: (1) half of a set's drives are copied to a snapshot; (2) a client deletes an object; (3) those drives are
   * restored. Without this check, the stale drives would be a quorum for the deleted object, which would reappear. In a
   * cluster, only the nodes that own a stale drive refuse to start.
   */
  private copyJudge(slots: ManagedSet["slots"]): CopyJudge {
    return (outdated) => {
      if (this.deps.acceptLoss === true || outdated.length < readQuorum(slots.length)) return null;
      if (outdated.every((position) => slots[position]?.remote !== null)) return null;

      const which = outdated.map((position) => slots[position]?.endpoint).join(", ");
      return (
        `these drives are stale, and using them would restore deleted objects: ${which}. Put the current ` +
        "drives back, or restore all drives from the same time. To merge both states, start once with --accept-loss"
      );
    };
  }

  /**
   * Reads pool.bin in the open pools. Throws QuorumError if the command line names several pools, one pool cannot be
   * read, and no other pool has the file. Throws StartError if this release cannot run the store's feature level.
   */
  private async readReports(): Promise<Reports> {
    const { background, deps } = this.opening;
    const read = (some: readonly ManagedPool[]): Promise<Reports> =>
      readReports(some.map(({ pool }) => singlePoolStore({ deploymentId: this.deploymentId ?? "", background }, pool)));

    const reports = await read(this.opened);
    this.refuseLevel(reports);
    if (reports.failure === null || reports.pools.length > 0) return reports;
    if (this.layouts.length === 1 || isLenient(deps)) {
      // A single pool cannot be drained, so a lost set need not stop the start.
      deps.log.warn("pool.bin cannot be read", { message: reports.failure.message });
      return reports;
    }

    // A pool that is being added may have too few drives so far.
    const older = this.opened.filter(({ format }) => !isDerived(format));
    const again = older.length > 0 && older.length < this.opened.length ? await read(older) : reports;
    if (again.failure !== null) throw again.failure;
    return again;
  }

  /**
   * Checks the feature level of the open store. Throws StartError if this release cannot run the feature level in the
   * layout. Earlier checks can miss the level, for example if this node's drives were offline when the level was
   * raised.
   */
  private refuseLevel({ layout }: Reports): void {
    const refusal = layout === null ? null : levelRefusal(layout.level ?? FIRST_LEVEL, this.deps.levels ?? LEVELS);
    if (refusal !== null) throw new StartError("WrongLevel", `the store ${refusal}`);
  }

  /** Builds the store over the open pools. Throws StartError if every pool is drained. */
  private buildStore(pools: readonly Pool[], layout: KnownLayout, reports: Reports): OpenedPools {
    const { background, deps } = this.opening;
    const drained = pools.filter((pool) => layout.stateOf(pool) === "drained");
    if (drained.length === pools.length) {
      throw new StartError(
        "PoolAway",
        "every pool on the command line is drained: name the pools that received the objects",
      );
    }
    for (const { argument } of drained) {
      const isNamed = this.layouts.some((one) => one.argument === argument && one.resize === undefined);
      if (isNamed) deps.log.info("drained pool is still in the arguments", { pool: argument });
    }

    const { isReadOnly = false } = deps;
    const store = new Pools({ deploymentId: this.deploymentId ?? "", background, pools, layout, isReadOnly });
    this.store = store;
    store.addParityAfterRollForward();
    layout.needsNewEra = true; // until the drives have shown which server used them last
    return {
      pools: store,
      sets: this.opened.flatMap(({ managed }) => managed),
      reports,
      isFirstStart: this.isFirstStart,
    };
  }
}

/** Checks that a drive is usable. Throws StartError if there are drives, and not one of them can be used. */
async function refuseWithoutDrives(opened: readonly ManagedPool[]): Promise<void> {
  const slots = opened.flatMap(({ managed }) => managed.flatMap((one) => one.slots));
  const [first] = slots;
  if (first === undefined || slots.some(({ drive }) => drive !== null)) return;

  const fault = await first.fault();
  const cause = fault === null ? "" : `: ${faultText(first.endpoint, fault)}`;
  throw new StartError("NoAccess", `none of the drives can be used${cause}`);
}

function formatOf(inspection: PoolInspection): DriveFormat | null {
  return inspection.kind === "classified" && inspection.verdict.kind === "ready" ? inspection.verdict.reference : null;
}

/** Divides the drives of an open pool into erasure sets. */
function setsOf(
  pool: OpenedPool,
  poolIndex: number,
  layout: PoolLayout,
  opening: PoolOpening & Pick<SetHooks, "otherPoolsOf">,
): ManagedSet[] {
  const { endpoints } = layout;
  const setCount = pool.format.sets.length;
  const setSize = endpoints.length / setCount;
  const { driveDeps, resources, background, reconnects, settings, deps, contendedOf, otherPoolsOf } = opening;

  const { format, replaced } = pool;
  const onOnline = (): void => reconnects.emit();
  const allSlots = pool.places.map((place, position) => {
    const isReplaced = replaced.includes(position);
    return { place, position, endpoints, format, isReplaced, deps: driveDeps, log: deps.log, onOnline };
  });

  const { classes, hintBytesMax } = settings;
  const { log, seenAs, acceptLoss } = deps;
  const { standardParity, reducedParity } = storageClassesOf(setSize, classes);
  if (isParityLowered(setSize, classes)) {
    log.warn("a pool has less parity than configured", { pool: layout.argument, setSize, parity: standardParity });
  }

  return Array.from({ length: setCount }, (_, setIndex) => {
    const slots = allSlots.slice(setIndex * setSize, (setIndex + 1) * setSize);
    const shape = { poolIndex, setIndex, slots, standardParity, reducedParity, hooks: { contendedOf, otherPoolsOf } };
    return new ManagedSet({ ...shape, resources, background, log, hintBytesMax, seenAs, acceptLoss });
  });
}
