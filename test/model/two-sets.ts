/**
 * Runs in which the key has a set of drives in each of two pools, so that changes can be in doubt in both at once
 * (docs/internals/protocol.md §3.7). Every change is conditional on both pools being as they were read.
 */
import { type Change, Drive, type Stamp, type Version, type Versions } from "./drive.ts";
import { highestOf, majority } from "./evidence.ts";
import { heal } from "./heal.ts";
import { keepUnchanged } from "./other-pool.ts";
import type { Plant } from "./plants.ts";
import { readKey } from "./read.ts";
import { resolve } from "./resolve.ts";
import { Coordinator, type Steps, World } from "./world.ts";
import { commitChange } from "./write.ts";

const SIZES = [3, 6, 5];
const POOLS = [0, 1];

/** A change adds the delete marker `id`, or removes the version `id` with which its pool began. */
interface Write {
  readonly id: string;
  readonly removes: boolean;
  /** The versions that its writer read in both pools. */
  readonly read: Versions;
}

function marker(id: string, writeStamp: Stamp): Version {
  return { id, writeStamp, changed: writeStamp, time: writeStamp, content: 0, k: 0, tag: 0, note: 0 };
}

function hasEffect({ id, removes }: Write, versions: Versions): boolean {
  return versions.some((version) => version.id === id) !== removes;
}

/** Two, so that two removals can race in one pool. Only they are rolled forward from few drives. */
function initialIds(pool: number): readonly string[] {
  return [`first${pool}`, `second${pool}`];
}

class TwoSets {
  private readonly sets: readonly (readonly Drive[])[];
  private readonly writes: Write[] = [];
  private coordinators = 0;

  constructor(private readonly world: World) {
    this.sets = [world.drives, world.drives.map(() => new Drive(world.plant))];
    for (const pool of POOLS)
      for (const drive of this.sets[pool] ?? [])
        for (const [i, id] of initialIds(pool).entries()) {
          const terms = { stamp: 1 + pool + 2 * i, prior: null, promised: null, settles: [] };
          drive.commit({ kind: "put", version: marker(id, terms.stamp) }, terms);
          drive.settle(terms.stamp);
        }
  }

  /** A coordinator of `pool` that does not reach `offline` adjacent drives of each set. */
  private coordinator(pool: number, offline: number): Coordinator & { other: Coordinator } {
    const { world } = this;
    const [name, aheadMs] = [`c${++this.coordinators}`, world.pick([0, 0, 300])];
    const [own, other] = [pool, 1 - pool].map((one) => {
      const by = new Coordinator(world, `${name}/${one}`, aheadMs, this.sets[one]);
      this.cut(by, offline);
      return by;
    });
    Object.assign(other as Coordinator, { other: own });
    return Object.assign(own as Coordinator, { other: other as Coordinator });
  }

  private cut(by: Coordinator, drives: number): void {
    const { size } = this.world.shape;
    const from = Math.floor(this.world.next() * size);
    by.cutOff.clear();
    for (let n = 0; n < drives; n++) by.cutOff.add((from + n) % size);
  }

  private *write(by: Coordinator & { other: Coordinator }, pool: number): Steps<void> {
    const { world } = this;
    const { size } = world.shape;
    const [reading, other] = [yield* readKey(by, false), yield* readKey(by.other, false)];
    if (reading === null || other === null || reading.undecided.length + other.undecided.length > 0) return;
    const unnamed = initialIds(pool).find((one) => !this.writes.some(({ id }) => id === one));
    const removes = world.chance(0.7) && unnamed !== undefined;
    const id = removes ? unnamed : by.name;
    this.writes.push({ id, removes, read: [...reading.versions, ...other.versions] });
    const changeAt = (stamp: Stamp): Change =>
      removes ? { kind: "remove", ids: [id] } : { kind: "put", version: marker(id, stamp) };
    const cut = (drives: number): void => this.cut(by, drives);
    function* keep(stamp: Stamp): Steps<boolean> {
      if (other === null || stamp <= highestOf(other.states)) return false;
      if (!(yield* keepUnchanged(by.other, other, stamp))) return false;
      yield* by.pause(world.pick([1, 60]));
      if (world.chance(0.2)) return true;
      cut(majority(size));
      world.after(0.1, () => Object.assign(by, { isDead: true }));
      return true;
    }
    const quorums = { quorum: majority(size), fastQuorum: majority(size) };
    const what = { removes: removes ? [id] : null, isPlain: false, reading, changeAt };
    yield* commitChange(by, { ...quorums, ...what, elsewhere: { basis: other.versions, keep } });
  }

  start(): void {
    const { world } = this;
    const minority = world.shape.size - majority(world.shape.size);
    for (let n = world.pick([2, 3, 4]); n > 0; n--)
      world.after(world.next() * 40, () => {
        const by = this.coordinator(n % 2, world.pick([0, minority]));
        by.start(this.write(by, n % 2));
      });
    const spanMs = world.pick([100, 1000]);
    for (let n = 0; n < 10; n++)
      world.after(50 + world.next() * spanMs, () => {
        const by = this.coordinator(n % 2, minority);
        by.start(discarding(resolve(by)));
      });
    for (let n = world.network.doubling > 0 ? 0 : world.pick([0, 12]); n > 0; n--)
      world.after(world.next() * spanMs, () => world.pick(world.pick(this.sets)).forget(0, true));
  }

  /** Resolves every doubt without faults. Returns what is wrong with the result; null = nothing. */
  verdict(): string | null {
    const { world } = this;
    world.network = { loss: 0, doubling: 0, delay: 0 };
    for (let round = 0; round < 6; round++) {
      const by = this.coordinator(round % 2, 0);
      by.start(heal(by));
      world.run();
    }
    const readings: Versions[] = [];
    function* read(by: Coordinator): Steps<void> {
      const reading = yield* readKey(by, false);
      if (reading !== null) readings.push(reading.versions);
    }
    for (const by of POOLS.map((pool) => this.coordinator(pool, 0))) by.start(read(by));
    world.run();
    if (readings.length < POOLS.length) return "the key cannot be read";
    const done = this.writes.filter((write) => hasEffect(write, readings.flat()));
    for (const [i, one] of done.entries())
      for (const other of done.slice(i + 1))
        if (!hasEffect(one, other.read) && !hasEffect(other, one.read))
          return `not linearizable over pools: the changes of ${one.id} and ${other.id} did not read each other`;
    return null;
  }
}

function* discarding(steps: Steps<unknown>): Steps<void> {
  yield* steps;
}

export function runTwoSets(
  seed: number,
  plant: Plant | null,
  isTraced: boolean,
): { readonly problem: string | null; readonly story: readonly string[] } {
  const size = SIZES[seed % SIZES.length] as number;
  const world = new World(seed, { size, classes: [majority(size)] }, plant, isTraced);
  const run = new TwoSets(world);
  run.start();
  world.run();
  return { problem: run.verdict(), story: world.story };
}
