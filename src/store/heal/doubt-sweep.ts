/**
 * DoubtSweep resolves operations that this node's drives have had in doubt for too long. Their coordinator may have
 * died, or lost its connection before sending SETTLE. A single node needs no sweep: it resolves at startup and when a
 * drive returns.
 */
import type { Locks } from "#base/core/locks.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Contention } from "#store/erasure/protocol/contention.ts";
import type { BackgroundWork } from "#store/erasure/set/background-work.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { isInDoubt, nameOf, type ObjectPath, type Stamp } from "#store/storage/drive/drive.ts";

const EVERY_MS = 5_000;
/** The pause before the second poll after a drive has returned. */
const AFTER_RETURN_MS = 500;

export interface DoubtSweepOptions {
  /** Each set has a sweep of its own, so that one that hangs delays no other. */
  readonly set: ErasureSet;
  readonly locks: Locks;
  readonly background: BackgroundWork;
  readonly clock: Clock;
  readonly loops: Loops;
}

export class DoubtSweep {
  private readonly loop: Loop;
  /** The operations that were in doubt at the last poll. Only those still in doubt are resolved. */
  private seen: ReadonlyMap<string, Doubtful> = new Map();
  private pauseMs = EVERY_MS;
  private hasReturned = false;

  constructor(private readonly options: DoubtSweepOptions) {
    const { clock, loops } = options;
    this.loop = loops.add({
      name: "doubts",
      clock,
      everyMs: () => this.pauseMs,
      round: (end) => this.round(end),
    });
  }

  start(): void {
    this.loop.start();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  /**
   * Wakes the sweep because a drive is back online. What its outage left in doubt must be resolved before the next
   * outage.
   */
  driveReturned(): void {
    this.hasReturned = true;
    this.loop.wake();
  }

  private async round(end: AbortSignal): Promise<void> {
    this.pauseMs = this.hasReturned ? AFTER_RETURN_MS : EVERY_MS;
    this.hasReturned = false;

    const { set, locks, background } = this.options;
    const now = await doubtsOf(set);
    for (const [name, doubtful] of now) {
      if (end.aborted || !this.isDue(doubtful, this.seen.get(name))) continue;

      using _ = await locks.acquire(name);
      await new Contention(set, doubtful.key).clear(background);
    }
    this.seen = now;
  }

  private isDue(now: Doubtful, before: Doubtful | undefined): boolean {
    if (before?.stamp !== now.stamp) return false;
    if (before.promised === now.promised) return true;

    // A resolver is at work. If every node joined it, each fence would abort the last resolver's decision, and on slow
    // nodes none would ever end. About one does join, because that resolver may reach too few drives.
    const { resources, size } = this.options.set;
    return resources.rng.next() * size < 1;
  }
}

interface Doubtful {
  readonly key: ObjectPath;
  readonly stamp: Stamp;
  /** Each resolver raises it with its fence. */
  readonly promised: Stamp;
}

/** The operations that the drives of this node have in doubt, by the name of their key. */
async function doubtsOf(set: ErasureSet): Promise<ReadonlyMap<string, Doubtful>> {
  const found = new Map<string, Doubtful>();
  for (const drive of set.drives) {
    if (drive?.local == null) continue;
    const doubts = await drive.doubts(null);
    if (!doubts.ok) continue;

    for (const key of doubts.value) {
      const state = await drive.read(key);
      if (!state.ok || !isInDoubt(state.value)) continue;

      const { stamp, promised } = state.value;
      found.set(nameOf(key), { key, stamp, promised });
    }
  }
  return found;
}
