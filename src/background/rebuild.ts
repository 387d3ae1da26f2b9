/**
 * Rebuild fills empty drives, one set after the other, at the start and whenever an empty drive appears. When a drive
 * is complete it votes like the others, also after a restart. The rebuild is repeated if the drive failed to answer in
 * the meantime, or if keys could not be rebuilt yet.
 */

import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Log } from "../observe/log.ts";
import type { DriveBay } from "../storage/bay/drive-bay.ts";
import { SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import type { Clock } from "../sys/clock.ts";
import { type HealProgress, type HealStore, healDrivesLogged } from "./drive-healer.ts";
import { type HealWork, NO_WORK, WorkCounter } from "./heal-work.ts";
import type { KeptSet } from "./kept-set.ts";
import { RoundWorker } from "./worker.ts";

const RETRY_MS = 60_000;

export interface RebuildOptions {
  readonly store: HealStore;
  readonly sets: readonly KeptSet[];
  readonly clock: Clock;
  readonly log: Log;
}

export class Rebuild {
  private readonly worker: RoundWorker;
  /** Progress of the current walk, or null. */
  progress: HealProgress | null = null;
  /** True during a walk that does not repeat a failed one. */
  isAtFirstAttempt = false;
  /** The last walk of each set that is not complete. System documents are not counted. */
  private readonly work = new Map<ErasureSet, WorkCounter>();

  constructor(private readonly options: RebuildOptions) {
    const { clock, log } = options;
    const round = (signal: AbortSignal): Promise<void> => this.round(signal);
    this.worker = new RoundWorker({ name: "rebuild", clock, log, everyMs: RETRY_MS, round });
  }

  start(): void {
    this.worker.start();
  }
  /** Starts a round now. Called when an empty drive appears. */
  wake(): void {
    this.worker.wake();
  }
  stop(): Promise<void> {
    return this.worker.stop();
  }

  workOn(set: ErasureSet): HealWork {
    return this.work.get(set)?.at(this.options.clock.elapsedMs()) ?? NO_WORK;
  }

  private async round(signal: AbortSignal): Promise<void> {
    for (const one of this.options.sets) {
      const before = one.bays.filter(({ isReplaced }) => isReplaced).map((bay) => new Sitting(bay));
      if (before.some(({ isThere }) => isThere)) await this.rebuild(one, before, signal);
    }
  }

  private async rebuild(one: KeptSet, sittings: readonly Sitting[], signal: AbortSignal): Promise<void> {
    const { store, log, clock } = this.options;
    const work = new WorkCounter(clock.elapsedMs());
    work.retries = (this.work.get(one.set)?.retries ?? -1) + 1;
    this.work.set(one.set, work);
    this.isAtFirstAttempt = work.retries === 0;
    let documents = 0;
    try {
      const { failed } = await healDrivesLogged(store, {
        deep: false,
        signal,
        sets: [one.set],
        log,
        clock,
        what: "replaced drive",
        onProgress: (progress) => {
          this.progress = progress;
          const { keys, bucket, key } = progress;
          if (bucket === SYSTEM_BUCKET) documents = keys;
          const bytes = Math.round(progress.bytes / sittings.length);
          Object.assign(work, { done: keys - documents, failed: progress.failed, bytes, bucket, key });
        },
      });
      const whole = sittings.filter((sitting) => failed === 0 && sitting.wasThere);
      await one.markWhole(whole.map(({ bay }) => bay));
      if (whole.length === sittings.length) this.work.delete(one.set);
    } finally {
      this.isAtFirstAttempt = false;
      this.progress = null;
    }
  }
}

/** Remembers a drive and its errors at the start of a rebuild, to tell whether it took part without interruption. */
class Sitting {
  private readonly drive: DriveBay["drive"];
  private readonly troubles: number;

  constructor(readonly bay: DriveBay) {
    this.drive = bay.drive;
    this.troubles = bay.guard.troubles;
  }
  get isThere(): boolean {
    return this.drive !== null && this.bay.guard.state !== "faulty";
  }
  /** Whether the same drive is still there and no call to it failed. */
  get wasThere(): boolean {
    return this.isThere && this.bay.drive === this.drive && this.bay.guard.troubles === this.troubles;
  }
}
