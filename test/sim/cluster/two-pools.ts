/** A Race with two pools. */
import { expect } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { readPools } from "#store/erasure/read/locate.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { PATH, Race, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
export const ALL = [1, 2, 3, 4];

/** Every node has one drive in each of two pools, 0 and 1. */
export class TwoPools extends Race {
  private pool = 0;

  static async open(nodes = 4, drivesEach = 2, hasMarks = false): Promise<TwoPools> {
    const shape = {
      nodes,
      drivesEach,
      pools: 2,
      parity: 2,
      inlineBytesMax: 4096,
      hasMaintenance: false,
      hasKeyLocks: false,
    };
    const at = new TwoPools(await SimulatedCluster.start(codec, 1, { ...shape, hasMarks }));
    await at.all.time.finish(Promise.all(at.all.nodes.map((node) => node.rest())));
    return at;
  }

  override set(node: number): ErasureSet {
    return this.all.store(node).pools.activeSets[this.pool] as ErasureSet;
  }
  /** Selects the pool that `set` and `disturb` mean. */
  in(pool: number): this {
    this.pool = pool;
    return this;
  }
  /** Sends the node's new versions to this pool. */
  aim(node: number, pool: number): void {
    this.all.store(node).pools.chooser.choose = (sets) => Promise.resolve(sets[pool] as ErasureSet);
  }

  /** Leaves content 1 in pool 0, shadowed by content 2 in pool 1, as a writer does that dies after its response. */
  async shadow(): Promise<void> {
    this.aim(1, 0);
    await this.put(1);
    this.aim(1, 1);
    const end = this.in(0).disturb(1, "commit", ALL, REFUSED);
    await this.put(1);
    await end();
    expect(await this.versionsByPool()).toEqual([1, 1]);
  }

  async versionsByPool(node = 1): Promise<number[]> {
    const { pools } = await this.all.time.finish(readPools(this.all.store(node).pools.setsOf(PATH), PATH, true));
    return pools.map(({ reading }) => reading.merged.versions.length);
  }
}
