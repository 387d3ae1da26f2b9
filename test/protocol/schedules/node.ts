/**
 * A node: the real Pools, ErasureSet and HintStore, whose calls to drives wait until the script decides their fate. It
 * has no cluster locks, no heal queue and no replay of hints.
 */
import { drainMicrotasks } from "bun:jsc";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { LogFields } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import { Pools } from "#store/erasure/pools/pools.ts";
import { HintStore } from "#store/erasure/repair/hint-store.ts";
import { BackgroundWork } from "#store/erasure/set/background-work.ts";
import { ErasureSet, type SetHooks, type SetResources } from "#store/erasure/set/erasure-set.ts";
import { Stamps } from "#store/erasure/set/stamps.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import { MetaCopier } from "#store/storage/local/meta-copier.ts";
import { CALLS, type CallKind } from "./memory-drive.ts";
import type { World } from "./world.ts";

export const codec = loadCodec();

const NODES_MAX = 64;
const DEPLOYMENT = "00000000-0000-4000-8000-000000000000";
/** What a backoff takes, whatever was asked for. Two of them exceed a writer's patience with a doubt. */
const SLEEP_MS = 60;
const STEPS_MAX = 60;

export interface Call {
  readonly kind: CallKind;
  readonly drive: number;
  run(): Promise<DriveOutcome<unknown>>;
  respond(outcome: DriveOutcome<unknown>): void;
}

interface Timer {
  readonly atMs: number;
  readonly delayMs: number;
  readonly run: () => void;
}

/** Its timers fire only when `wake` is called. */
class NodeClock implements Clock {
  private ownMs = 0;
  private readonly sleepers: (() => void)[] = [];
  private readonly timers = new Set<Timer>();

  constructor(
    private readonly world: World,
    private readonly aheadMs: number,
  ) {}

  nowMs(): number {
    return this.world.nowMs + this.aheadMs;
  }

  nowNs(): bigint {
    return BigInt(this.nowMs()) * 1_000_000n;
  }

  elapsedMs(): number {
    return this.ownMs + this.world.skippedMs;
  }

  sleep(): Promise<void> {
    return new Promise((wake) => this.sleepers.push(wake));
  }

  yieldNow(): Promise<void> {
    return Promise.resolve();
  }

  after(delayMs: number, run: () => void): () => void {
    const timer = { atMs: this.elapsedMs() + delayMs, delayMs, run };
    this.timers.add(timer);
    return () => this.timers.delete(timer);
  }

  /** Ends the oldest sleep. False: there is none. */
  wake(): boolean {
    const sleeper = this.sleepers.shift();
    if (sleeper === undefined) return false;

    this.ownMs += SLEEP_MS;
    sleeper();
    return true;
  }

  /** Fires the next of the timers that were set for at most `delayMsMax`. False: there is none. */
  expire(delayMsMax: number): boolean {
    const [timer] = [...this.timers].filter(({ delayMs }) => delayMs <= delayMsMax).sort((a, b) => a.atMs - b.atMs);
    if (timer === undefined) return false;

    this.timers.delete(timer);
    this.ownMs += Math.max(0, timer.atMs - this.elapsedMs());
    timer.run();
    return true;
  }
}

const REMOTE_DRIVE = {
  id: "drive",
  endpoint: "drive",
  state: "ok",
  local: null,
  maintenance: { vanishedFile: () => Promise.resolve(good(null)), recheckRow: () => Promise.resolve(good(false)) },
  unstage: () => Promise.resolve(good(undefined)),
};

export class Node {
  readonly pools: Pools;
  /** The drive of each call that has failed. */
  readonly failures: number[] = [];
  private readonly clock: NodeClock;
  private readonly sent: Call[] = [];
  private unanswered = 0;

  constructor(
    readonly world: World,
    number: number,
    aheadMs: number,
  ) {
    const { shape } = world;
    this.clock = new NodeClock(world, aheadMs);
    const resources = this.newResources(number);
    const { background } = resources;

    const hooks: SetHooks = {
      // A closed store keeps its hints in memory.
      hintsOf: (set) => Object.assign(new HintStore(set, background), { isClosed: true }),
      contendedOf: () => null,
      otherPoolsOf: (set, key) => this.pools.otherPoolsOf(set, key),
    };
    const all = world.drives.map((_, index) => this.remoteDrive(index));
    const pools = Array.from({ length: shape.pools }, (_, pool) => {
      const set = new ErasureSet(pool, 0, world.inPool(pool, all), shape.parity, shape.parity, resources, hooks);
      return { id: `${pool}`, argument: `${pool}`, sets: [set], placement: "SIPMOD+PARITY" } as const;
    });

    this.pools = new Pools({ deploymentId: DEPLOYMENT, background, pools });
    this.pools.layout.needsNewEra = shape.marks === 0;
    this.pools.addParityAfterRollForward();
  }

  /** Only what objects with inline data need. */
  private newResources(number: number): SetResources {
    const { world, clock } = this;
    const rng: Rng = { next: () => 0.5, fill: (bytes) => bytes.fill(1), uuid: () => world.uuid() };
    const debug = (_event: string, fields: LogFields = {}): void => {
      if (fields["writeOutcome"] === "aborted") world.aborted.add(BigInt(String(fields["stamp"])));
    };

    const resources: Partial<SetResources> = {
      codec,
      clock,
      rng,
      log: { debug },
      stamps: new Stamps(clock, rng, { number, count: NODES_MAX }),
      background: new BackgroundWork((error) => world.fail(`exception: ${error}`)),
      damage: { report: () => undefined },
      copier: new MetaCopier(new SpareBuffers(), clock), // it finds no local drive, so a quick read declines
      inlineBytesMax: 4096,
    };
    return resources as SetResources;
  }

  private remoteDrive(index: number): Drive {
    const remote: Record<string, unknown> = { ...REMOTE_DRIVE, host: `host ${index % this.world.shape.hosts}` };
    for (const kind of CALLS) remote[kind] = (...given: unknown[]) => this.send(kind, index, given);
    return remote as unknown as Drive;
  }

  private send(kind: CallKind, drive: number, given: readonly unknown[]): Promise<DriveOutcome<unknown>> {
    // A call that is held never reaches a drive that replaces this one.
    const target = this.world.drive(drive);
    this.unanswered++;

    return new Promise((resolve) => {
      const respond = (outcome: DriveOutcome<unknown>): void => {
        this.unanswered--;
        if (!outcome.ok) this.failures.push(drive);
        resolve(outcome);
      };
      this.sent.push({ kind, drive, run: () => target.call(kind, given), respond });
    });
  }

  /**
   * Runs the node until it waits for drives, and returns the calls that it has made. `isImpatient`: its timeouts
   * expire. Otherwise it is frozen while it waits, and only the grace period of a commit passes.
   */
  advance(isImpatient: boolean): Call[] {
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      drainMicrotasks();
      if (this.sent.length > 0) break;
      if (this.clock.wake()) continue;
      if (this.unanswered === 0 || !this.clock.expire(isImpatient ? Infinity : 1)) break;
    }
    return this.sent.splice(0);
  }
}
