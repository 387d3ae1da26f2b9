/**
 * LayoutStore reads and changes the layout document, and keeps this node's KnownLayout up to date. A change is
 * announced through the ChangeRegister and copied to the pool.bin of every pool (its "report"). A node that cannot read
 * the document, for example because it missed that a pool was drained and unplugged, falls back to those reports.
 */
import { FormatError, unlessMalformed } from "#base/core/format-error.ts";
import { messageOf } from "#base/core/message-of.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import {
  isMoving,
  LAYOUT_DOCUMENT,
  LAYOUT_PATH,
  type Layout,
  mayHoldKeys,
  withNewEra,
  withPools,
} from "../layout/layout.ts";
import { REBALANCE_PATH, withRebalanceStopped } from "../layout/minio-rebalance.ts";
import type { Pool } from "../layout/pool-layout.ts";
import { type Reports, readReports, withMinioReport, writeReport } from "../layout/pool-report.ts";
import { Pools } from "../pools/pools.ts";

const POLL_MS = 2_000;

/** The part of the change register that spreads changes of the layout. */
interface Announcements {
  readonly isGood: boolean;
  announce(paths: readonly string[]): Promise<void>;
  listen(listener: (paths: readonly string[] | null) => Promise<void>): void;
}

export interface LayoutStoreDeps {
  readonly pools: Pools;
  readonly register: Announcements;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

export class LayoutStore {
  /** The newest revision that this node has found or put in the reports of all pools that are not drained. */
  private reported = 0;
  private readonly loop: Loop;
  private readonly singlePoolStores: ReadonlyMap<Pool, Pools>;

  constructor(private readonly deps: LayoutStoreDeps) {
    const { options } = deps.pools;
    this.singlePoolStores = new Map(options.pools.map((pool) => [pool, singlePoolStore(options, pool)]));
    this.loop = deps.loops.add({ name: "layout", everyMs: POLL_MS, round: () => this.poll() });

    deps.register.listen(async (paths) => {
      if (paths === null || paths.includes(LAYOUT_PATH)) await this.refresh();
    });
  }

  get current(): Layout {
    return this.deps.pools.layout.current;
  }

  /**
   * Reconciles the layout with the command line and with MinIO's pool state. `reports`: as they were before any new
   * pool was formatted. `isRaised`: a drive is above level 1. Throws QuorumError if the layout must change and cannot.
   */
  async open(reports: Reports, isRaised = false): Promise<void> {
    const { pools, clock } = this.deps;
    const named = pools.options.pools;

    // A deployment that has never had a second pool needs a layout only for its level, which MinIO drops from pool.bin.
    if (named.length === 1 && reports.layout === null && reports.pools.length <= 1 && !isRaised) return;

    const started = (layout: Layout): Layout => {
      const nowMs = clock.nowMs();
      const imported = withMinioReport(withPools(layout, named, nowMs), reports, nowMs);
      return withPools(imported, named, nowMs);
    };

    await this.refresh();
    const wanted = started(this.current);
    try {
      if (!Bun.deepEquals(wanted, this.current)) await this.commitAndAnnounce(started);
    } catch (error) {
      // A new spelling of an argument can be recorded later, and must not stop a start while a pool is offline.
      if (!(error instanceof QuorumError) || statesOf(wanted) !== statesOf(this.current)) throw error;
    }

    if (reports.minioHash !== "") await this.stopMinioRebalance();
    await this.beginEra().catch(nullIfUnavailable);
    await this.publish().catch((error: unknown) => this.logUnreported(error));
  }

  private async stopMinioRebalance(): Promise<void> {
    const { clock, log } = this.deps;
    const stop = (bytes: Uint8Array | null) => (bytes === null ? null : withRebalanceStopped(bytes, clock.nowNs()));

    for (const pool of this.readablePools()) {
      const stopped = await pool.changeDocument(REBALANCE_PATH, stop).catch((error: unknown) => {
        if (!(error instanceof FormatError)) nullIfUnavailable(error); // sherd itself does not need the file
        return null;
      });
      if (stopped !== null) log.warn("MinIO's rebalance was stopped");
    }
  }

  private async beginEra(): Promise<void> {
    const { pools, clock } = this.deps;
    if (!pools.layout.needsNewEra) return;

    await this.commitAndAnnounce((layout) => withNewEra(layout, clock.nowMs()));
    await this.publish(); // a node that starts while a pool is offline takes the era from there
    pools.layout.needsNewEra = false;
  }

  /**
   * Commits a change of the layout, and announces it in the background. Does not wait for the other nodes, which may be
   * starting too.
   */
  private async commitAndAnnounce(change: (current: Layout) => Layout): Promise<void> {
    const { pools, register } = this.deps;
    const { isChanged } = await this.commit(change);
    if (isChanged) pools.background.track(register.announce([LAYOUT_PATH]).catch(nullIfUnavailable));
  }

  /** Starts to poll for changes that the ChangeRegister cannot deliver. */
  start(): void {
    if (this.deps.pools.options.pools.length > 1) this.loop.start(POLL_MS);
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /**
   * Refreshes the layout if it may be stale, and catches up on its era and its reports. A node may die between a change
   * and its announcement, so the layout is polled while keys move.
   */
  private async poll(): Promise<void> {
    const { pools, register } = this.deps;
    const isBusy = this.current.pools.some(({ state }) => isMoving(state));
    if (pools.isShared && (isBusy || !register.isGood)) await this.refresh();

    await this.beginEra().catch(nullIfUnavailable);
    await this.publish().catch(nullIfUnavailable);
  }

  /** Adopts the newest layout that can be read now. Throws NewerDocumentError if the layout needs a newer release. */
  async refresh(): Promise<void> {
    const { pools } = this.deps;
    try {
      const bytes = await pools.readDocument(LAYOUT_PATH);
      if (bytes !== null) pools.layout.adopt(LAYOUT_DOCUMENT.parse(bytes));
    } catch (error) {
      if (!(error instanceof QuorumError || error instanceof FormatError)) throw error;
      const { layout } = await readReports(this.readablePools());
      if (layout !== null) pools.layout.adopt(layout);
    }
  }

  /**
   * Changes the layout, notifies the other nodes, and writes the reports. `change` may be called several times, and may
   * throw. If it returns an equal layout, nothing is written. Throws QuorumError if the document cannot be changed.
   */
  async change(change: (current: Layout) => Layout): Promise<Layout> {
    const { isChanged, layout } = await this.commit(change);
    if (!isChanged) return layout;

    // The change is made. The ChangeRegister retries the announcement, and `poll` retries the reports.
    await this.deps.register.announce([LAYOUT_PATH]).catch(nullIfUnavailable);
    await this.publish().catch((error: unknown) => this.logUnreported(error));
    return layout;
  }

  private async commit(change: (current: Layout) => Layout): Promise<{ layout: Layout; isChanged: boolean }> {
    const { pools } = this.deps;
    let layout = this.current;
    const committed = await pools.changeDocument(LAYOUT_PATH, (bytes) => {
      // If the document is damaged, or MinIO's mover has put an older copy in its place, the known layout is newer.
      const stored = storedLayout(bytes);
      if (stored !== null) pools.layout.adopt(stored);

      const base = this.current;
      const next = change(base);
      layout = Bun.deepEquals(next, base) ? base : { ...next, revision: base.revision + 1 };
      return layout === base ? bytes : LAYOUT_DOCUMENT.encode(layout);
    });

    pools.layout.adopt(layout);
    return { layout, isChanged: committed !== null };
  }

  /** Makes sure that every pool that is not drained has a report of the current layout. Throws QuorumError. */
  async publish(): Promise<void> {
    const { pools } = this.deps;
    const layout = this.current;
    if (layout.revision <= this.reported) return;

    // MinIO reads the report of the first pool, also of a drained one. Its nodes may be gone, so that write is not
    // awaited.
    for (const [pool, store] of this.singlePoolStores) {
      if (pools.layout.stateOf(pool) !== "drained") continue;
      pools.background.track(writeReport(store, layout).catch(nullIfUnavailable));
    }

    const outcomes = await Promise.allSettled(this.readablePools().map((pool) => writeReport(pool, layout)));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;

    this.reported = Math.max(this.reported, layout.revision);
  }

  private readablePools(): Pools[] {
    const { layout } = this.deps.pools;
    return [...this.singlePoolStores].flatMap(([pool, store]) => (mayHoldKeys(layout.stateOf(pool)) ? [store] : []));
  }

  private logUnreported(error: unknown): void {
    nullIfUnavailable(error);
    this.deps.log.warn("pool.bin cannot be written", { message: messageOf(error) });
  }
}

/** A store of one pool alone, for the documents of which every pool has its own copy. */
export function singlePoolStore({ deploymentId, background }: Omit<Pools["options"], "pools">, pool: Pool): Pools {
  return new Pools({ deploymentId, background, pools: [pool] });
}

function statesOf({ pools }: Layout): string {
  return pools.map(({ id, state }) => `${id} ${state}`).join();
}

function storedLayout(bytes: Uint8Array | null): Layout | null {
  return unlessMalformed(() => LAYOUT_DOCUMENT.decode(bytes));
}
