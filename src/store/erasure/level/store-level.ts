/**
 * StoreLevel raises the level of a store, and keeps this process's drives at it (ADR 0146). Code that needs a level
 * asks `KnownLayout.level`, or on a drive `DriveLevel.current`.
 *
 * 1. Survey. Every process reports the levels of its build. If one is silent or too old, nothing has changed.
 * 2. Floor. Every process notes the level on its drives, and announces it to its peers. From then on an older build
 *    refuses these drives and these peers.
 * 3. Raise. When all have confirmed that, the layout gets the level.
 *
 * Without step 2, a node that is rolled back after its report would serve beside nodes that use the new level.
 */

import { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { FIRST_LEVEL, levelRefusal } from "#base/core/level.ts";
import { PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { withTimeout } from "#base/core/timeout.ts";
import type { Log } from "#base/observe/log.ts";
import { type Loop, type Loops, UNTIL_WOKEN } from "#base/observe/loops.ts";
import { LEVEL_REPORT, type LevelFacts, type LevelReport, type NodeLevel } from "#base/observe/status/level-facts.ts";
import type { Clock } from "#base/sys/clock.ts";
import { boxed } from "#store/storage/files/group-syncs.ts";
import { whileResponsive } from "#store/storage/files/while-responsive.ts";
import type { DriveSlot } from "#store/storage/slot/drive-slot.ts";
import { type Layout, withPools } from "../layout/layout.ts";
import type { LayoutStore } from "../membership/layout-store.ts";
import type { Pools } from "../pools/pools.ts";

const RETRY_MS = 2_000;
/** How long a confirmation waits for the notes. It is below the timeout of a request, so a hung drive stops nothing. */
const NOTES_MS = 3_000;

/** `floor`: the level to keep from now on; 0 = only report. */
const LEVEL = new RpcTopic(PEER_TOPIC.level, { request: z.object({ floor: z.int() }), response: LEVEL_REPORT });

/** The message names the nodes that are in the way. */
export class UpgradeError extends OperatingError<"NotEveryNode"> {}

export interface StoreLevelDeps {
  readonly pools: Pools;
  readonly layoutStore: LayoutStore;
  readonly build: Pick<LevelReport, "release" | "commit" | "levels">;
  /** Those of this process. */
  readonly slots: readonly DriveSlot[];
  readonly peers: Peers;
  /** The other processes that may serve requests. */
  readonly members: () => readonly Peer[];
  /** Tells the peers that the floor has risen. */
  readonly announce: (floor: number) => void;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
}

/** The highest level that one of these drives has noted. */
export function floorOf(slots: readonly DriveSlot[]): number {
  return Math.max(FIRST_LEVEL, ...slots.map(({ drive }) => drive?.level.current ?? FIRST_LEVEL));
}

export class StoreLevel {
  private floor: number;
  private readonly refused = Promise.withResolvers<string>();
  private readonly keeping: Loop;
  private readonly founding: Loop;

  constructor(private readonly deps: StoreLevelDeps) {
    const { loops, peers, pools, slots } = deps;
    this.floor = floorOf(slots);

    this.keeping = loops.add({
      name: "level",
      everyMs: () => (this.hasWork ? RETRY_MS : UNTIL_WOKEN),
      round: () => this.keep(),
    });
    this.founding = loops.add({ name: "level", everyMs: RETRY_MS, round: () => this.raiseNewStore() });

    LEVEL.handle(peers, ({ floor }) => this.respond(floor));
    pools.layout.changes.listen(() => this.follow());
  }

  get current(): number {
    return this.deps.pools.layout.level;
  }

  /** Whether this build runs a higher level than the store has. */
  get isBelowBuild(): boolean {
    return this.current < this.deps.build.levels.highest;
  }

  /** Resolves, with the reason, if the layout turns out to have a level that this build cannot run. */
  get refusal(): Promise<string> {
    return this.refused.promise;
  }

  /**
   * Starts to follow the store's level, and tries to raise the level of a new store at once. `isNew`: this start has
   * found the store unformatted, so there is no release to go back to.
   */
  async start(isNew: boolean): Promise<void> {
    this.follow();
    this.wake();
    if (isNew && this.isBelowBuild) await this.founding.runRound();
  }

  async stop(): Promise<void> {
    await this.founding.stop();
    await this.keeping.stop();
  }

  /**
   * Has the drives brought up to the store's level in the background. Call it when a drive has been attached: it may be
   * empty, or have been away.
   */
  wake(): void {
    if (!this.hasWork) return;
    this.keeping.wake();
    this.keeping.start();
  }

  /** Asks every process. `ownName`: what to call this node. */
  async facts(ownName: string): Promise<LevelFacts> {
    return factsOf(this.current, await this.survey(0, ownName));
  }

  /**
   * Raises the store to the highest level that a node runs. It may be repeated after any failure, and run on several
   * nodes at once. Throws UpgradeError, QuorumError, and what `confirm` throws before the first change.
   */
  async finish(ownName: string, confirm: () => void): Promise<void> {
    const { layoutStore, log } = this.deps;
    await layoutStore.refresh();

    const { level, next, obstacles } = await this.facts(ownName);
    if (obstacles.length > 0) {
      throw new UpgradeError(
        "NotEveryNode",
        `feature level ${next} waits for ${obstacles.join("; ")}. Nothing was changed`,
      );
    }

    if (next === FIRST_LEVEL) return;

    confirm();
    if (next > level) await this.raiseFloors(next, ownName);
    await layoutStore.change((layout) => this.withLevel(layout, next));
    if (next > level) log.info("feature level raised", { from: level, to: next });

    // A start reads the level from pool.bin before it recovers writes. An earlier finish may have ended before this.
    await layoutStore.publish();
  }

  private async raiseFloors(floor: number, ownName: string): Promise<void> {
    const nodes = await this.survey(floor, ownName);
    const missing = nodes.filter(({ report }) => report === null || report.floor < floor);
    if (missing.length === 0) return;

    throw new UpgradeError(
      "NotEveryNode",
      `${namesOf(missing)} did not confirm feature level ${floor}. The other nodes already refuse older releases: ` +
        "start the new release there, and finish again",
    );
  }

  private withLevel(layout: Layout, level: number): Layout {
    const { pools } = this.deps.pools.options;

    // A store with a single pool may get its first layout here.
    const listed = pools.length === 1 ? withPools(layout, pools, this.deps.clock.nowMs()) : layout;
    return { ...listed, level: Math.max(level, layout.level ?? FIRST_LEVEL) };
  }

  /** Waits for nodes that are still starting. If one is too old, the operator decides when its upgrade is finished. */
  private async raiseNewStore(): Promise<void> {
    const { highest } = this.deps.build.levels;
    const { nodes, obstacles } = await this.facts("this node");
    const isMixed = nodes.some(({ report }) => report !== null && report.levels.highest !== highest);
    if (isMixed) return this.founding.cancel();
    if (obstacles.length > 0) return;

    try {
      await this.finish("this node", () => undefined);
      this.founding.cancel();
    } catch (error) {
      if (!(error instanceof UpgradeError || error instanceof QuorumError)) throw error;
    }
  }

  /** Sends `floor` to all processes, and returns their reports as one row for each node. */
  private async survey(floor: number, ownName: string): Promise<NodeLevel[]> {
    const { members } = this.deps;
    const asked = members();
    const [own, ...responses] = await Promise.all([
      this.respond(floor),
      ...asked.map((peer) => LEVEL.call(peer, { floor })),
    ]);

    // A node may have restarted with more processes meanwhile. Those have not been asked, and count as silent.
    const peers = [...new Set([...asked, ...members()])];
    const processes = [
      { name: ownName, report: own },
      ...peers.map(({ name }, i) => ({ name, report: responses[i] ?? null })),
    ];

    const nodes = [...Map.groupBy(processes, ({ name }) => name).values()].map((same) => same.reduce(merged));
    return nodes.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  }

  // ---- the part of every process

  private async respond(floor: number): Promise<LevelReport> {
    const { build, clock } = this.deps;
    if (floor > 0 && floor <= build.levels.highest) {
      this.raiseFloor(floor);
      await withTimeout(clock, NOTES_MS, this.keeping.runRound());
    }

    const { release, commit, levels } = build;
    return { release, commit, levels, floor: this.floor, drivesBehind: this.slotsBehind.length };
  }

  private follow(): void {
    const { levels } = this.deps.build;
    if (this.current <= levels.highest) this.raiseFloor(this.current);
    else this.refused.resolve(`the store ${levelRefusal(this.current, levels)}`);
  }

  private raiseFloor(floor: number): void {
    if (floor <= this.floor) return;

    this.floor = floor;
    this.deps.announce(floor);
    this.wake();
  }

  private get slotsBehind(): readonly DriveSlot[] {
    return this.deps.slots.filter(({ drive }) => drive !== null && drive.level.current < this.floor);
  }

  private get hasWork(): boolean {
    return this.slotsBehind.length > 0 || this.current < this.floor;
  }

  private async keep(): Promise<void> {
    const { layoutStore, build, clock } = this.deps;
    const note = { level: this.floor, release: build.release };

    // A drive that fails stays at its level, and so takes no record of a higher one.
    const raise = async ({ drive, guard, disk }: DriveSlot): Promise<void> => {
      if (drive === null || guard.state !== "ok") return;
      await whileResponsive(disk, clock, drive.level.raise(note).then(boxed));
    };
    await Promise.all(this.slotsBehind.map(raise));

    // The node that finishes may die between the change of the layout and its announcement.
    if (this.current < this.floor) await layoutStore.refresh();
  }
}

function factsOf(level: number, nodes: NodeLevel[]): LevelFacts {
  const next = Math.max(level, ...nodes.map(({ report }) => report?.levels.highest ?? level));
  if (next === level) return { level, next, obstacles: [], nodes };

  const silent = nodes.filter(({ report }) => report === null);
  const old = nodes.filter(({ report }) => report !== null && report.levels.highest < next);

  const obstacles: string[] = [];
  if (old.length > 0) obstacles.push(`${namesOf(old)}: an older release`);
  if (silent.length > 0) obstacles.push(`${namesOf(silent)}: offline or starting`);
  return { level, next, obstacles, nodes };
}

/**
 * Merges the reports of two processes of one node. Their builds differ only if it has restarted between their reports.
 */
function merged(one: NodeLevel, other: NodeLevel): NodeLevel {
  const { name } = one;
  if (one.report === null || other.report === null) return { name, report: null };

  const { release, commit, levels } =
    one.report.levels.highest <= other.report.levels.highest ? one.report : other.report;
  const floor = Math.min(one.report.floor, other.report.floor);
  const drivesBehind = one.report.drivesBehind + other.report.drivesBehind;
  return { name, report: { release, commit, levels, floor, drivesBehind } };
}

function namesOf(nodes: readonly NodeLevel[]): string {
  return nodes.map(({ name }) => name).join(", ");
}
