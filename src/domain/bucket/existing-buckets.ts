/**
 * ExistingBuckets tells the parts of a process which buckets exist, so that they forget what they have counted for the
 * others. It lists the buckets instead of following deletions: a process can miss one, and a request can end after it.
 */
import { Emitter } from "#base/core/emitter.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import { bucketNames } from "#store/erasure/list/bucket-usage.ts";
import type { Store } from "#store/erasure/store.ts";
import type { Buckets } from "./catalog.ts";

/** While no bucket changes. */
const EVERY_MS = 10 * 60_000;
const GAP_MS_MIN = 5_000;
/** However many buckets there are, and however often they change, listings take a hundredth of the time. */
const GAP_FACTOR = 100;

export class ExistingBuckets {
  /** Emits the names of all buckets. It may include some that were deleted a moment ago. */
  readonly listed = new Emitter<ReadonlySet<string>>();
  /** The buckets that have changed since the current listing began, which it may miss. Null: any may have. */
  private changed: Set<string> | null = null;
  private readonly loop: Loop;

  constructor(
    private readonly store: Pick<Store, "listBuckets">,
    changes: Buckets["changes"],
    loops: Loops,
  ) {
    this.loop = loops.add({
      name: "existing-buckets",
      everyMs: EVERY_MS,
      minGapMs: (tookMs) => Math.min(EVERY_MS, Math.max(GAP_MS_MIN, GAP_FACTOR * tookMs)),
      round: () => this.list(),
    });

    changes.listen((name) => {
      if (name === null) this.changed = null;
      else this.changed?.add(name);
      this.loop.wake();
    });
  }

  start(): void {
    this.loop.start(EVERY_MS);
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  private async list(): Promise<void> {
    this.changed = new Set();
    const names = await bucketNames(this.store);

    const { changed } = this;
    this.changed = null;
    if (names !== null && changed !== null) this.listed.emit(new Set([...names, ...changed]));
  }
}
