/** A store of one node on simulated drives and virtual time, which a test can restart with some drives emptied. */
import type { PoolLayout } from "#app/config/endpoints.ts";
import { step } from "#base/sys/disk.ts";
import { readViews } from "#store/erasure/repair/walk-set.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { IndexOptions } from "#store/storage/index/drive-index.ts";
import { seededRng } from "../support/seeded.ts";
import { NodeClock, SimulatedTime } from "./cluster/simulated-time.ts";
import { codec } from "./managed-store.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { mounts, type SimulatedStore, simulatedStore } from "./simulated-store.ts";

/** Too large to be stored inline. */
export const BIG = Buffer.alloc(300_000, "big ");

function pool(from: number, setCount: number): PoolLayout {
  const endpoints = mounts(from + 4 * setCount).slice(from);
  return { argument: endpoints.join(" "), endpoints, setSize: 4, setCount };
}
export const SHAPES = {
  "one set": [pool(0, 1)],
  "two sets": [pool(0, 2)],
  "two pools": [pool(0, 1), pool(4, 1)],
  "two pools of two sets": [pool(0, 2), pool(8, 2)],
};

export class TimedStore {
  readonly time = new SimulatedTime();
  readonly clock = new NodeClock(this.time);
  readonly disk: SimulatedDisk;
  store!: SimulatedStore;
  private starts = 0;

  private constructor(
    private readonly layouts: readonly PoolLayout[],
    private readonly index: Omit<IndexOptions, "clock"> | undefined,
  ) {
    this.disk = SimulatedDisk.create(
      codec,
      1,
      layouts.flatMap(({ endpoints }) => endpoints),
    );
  }

  /** With a bucket. Sets have four drives, 2 + 2. By default they have no key index. */
  static async open(layouts: readonly PoolLayout[], index?: Omit<IndexOptions, "clock">): Promise<TimedStore> {
    const at = new TimedStore(layouts, index);
    await at.start();
    await at.run(at.store.pools.makeBucket("bucket"));
    return at;
  }

  /** Advances time until the work is done. */
  run<T>(work: Promise<T> | T): Promise<T> {
    return this.time.finish(Promise.resolve(work));
  }

  /** `meanwhile` runs while the store is closed. */
  async restart(emptied: readonly string[] = [], meanwhile?: () => Promise<unknown>): Promise<void> {
    await this.run(this.store.close());
    for (const drive of emptied) this.disk.wipe(drive);
    await meanwhile?.();
    await this.start();
  }

  /** Brings all writes from the commit logs into the drives' trees. */
  async flush(): Promise<void> {
    await this.run(this.store.background.idle());
    for (const drive of this.store.drives) await this.run(drive?.flush());
  }

  /** Removes the shard files that the key has now, and leaves its xl.meta. */
  async removeShards(path: string, drives: readonly string[]): Promise<void> {
    await this.flush();
    for (const set of this.store.sets)
      for (const dataDir of (await this.run(readViews(set, { bucket: "bucket", path })))[0]?.named ?? [])
        for (const drive of drives) await this.disk.run([step.unlink(`${drive}/bucket/${path}/${dataDir}/part.1`)]);
  }

  async keysIn(set: ErasureSet, keys: readonly string[]): Promise<readonly string[]> {
    const inspections = await this.run(Promise.all(keys.map((path) => readViews(set, { bucket: "bucket", path }))));
    return keys.filter((_, i) => inspections[i]?.some((inspect) => inspect?.hasMeta === true));
  }

  private async start(): Promise<void> {
    const { clock, index } = this;
    const outside = { clock, rng: seededRng(++this.starts), ...(index && { index: { ...index, clock } }) };
    this.store = await this.run(simulatedStore(codec, this.disk, outside, { layouts: this.layouts }));
  }
}
