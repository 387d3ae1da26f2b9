/** The runner of jobs that belong to no set. It needs no drives, so the sets here are only names. */
import { expect, test } from "bun:test";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { TaskJob, TaskPass } from "#store/jobs/task.ts";
import { NodeClock, SimulatedTime } from "../cluster/simulated-time.ts";
import { jobTableOf } from "../managed-store.ts";

const KIND = { name: "test", pollMs: 10_000, speed: null, concurrency: 2 };

class World {
  readonly time = new SimulatedTime();
  readonly clock = new NodeClock(this.time, 0);
  readonly sets = [0, 1].map((set) => ({ poolIndex: set, setIndex: 0, logFields: {} }) as unknown as ErasureSet);
  readonly pools = { activeSets: this.sets, configuredSets: this.sets };
  /** The buckets that have work. */
  readonly open: Set<string>;
  polls = 0;

  constructor(buckets: number) {
    this.open = new Set(Array.from({ length: buckets }, (_, i) => `b${i}`));
  }

  /** Starts a node with the leases in `held`. A bucket is done when `work` resolves. */
  node(held: Map<ErasureSet, AbortController>, work: (bucket: string, pass: TaskPass) => Promise<unknown>) {
    const job: TaskJob = {
      due: () => {
        this.polls++;
        return Array.from(this.open, (bucket) => ({ bucket, name: "" }));
      },
      run: async ({ bucket }, pass) => {
        await work(bucket, pass);
        this.open.delete(bucket);
      },
    };
    const table = jobTableOf(this.pools, this.clock, { lease: (set) => held.get(set)?.signal ?? null });
    table.addTasks(KIND, job);
    table.start();
    return table;
  }

  leases(...numbers: number[]): Map<ErasureSet, AbortController> {
    return new Map(numbers.map((number) => [this.sets[number] as ErasureSet, new AbortController()]));
  }
}

test("10,000 tasks run once each, divided among the holders of the leases, with few polls", async () => {
  const world = new World(10_000);
  const runs = [0, 1].map((set) => {
    const buckets: string[] = [];
    world.node(world.leases(set), (bucket) => world.clock.sleep(1).then(() => buckets.push(bucket)));
    return buckets;
  });

  await world.time.pass(5_000);
  expect([world.open.size, runs.flat().length]).toEqual([0, 10_000]);
  for (const buckets of runs) expect(buckets.length).toBeGreaterThan(4_000);
  expect(world.polls).toBeLessThan(12);
});

test("a task that hangs and one that fails delay no other, and the latter is retried after its backoff", async () => {
  const world = new World(40);
  const attempts: string[] = [];
  const table = world.node(world.leases(0, 1), (bucket, { signal }) => {
    attempts.push(bucket);
    if (bucket === "b1") return Promise.reject(new Error("broken"));
    return world.clock.sleep(bucket === "b0" ? 3_600_000 : 10, signal);
  });

  await world.time.pass(1_000);
  world.open.add("late");
  await world.time.pass(20_000);
  expect([...world.open]).toEqual(["b0", "b1"]);
  expect(attempts.filter((bucket) => bucket === "b0" || bucket === "b1").sort()).toEqual(["b0", "b1", "b1", "b1"]);

  const facts = table.facts();
  expect([facts.filter(({ isRunning }) => isRunning).length, facts.map(({ failedKeys }) => failedKeys).sort()]).toEqual(
    [1, [0, 1]],
  );
  await world.time.finish(table.stop());
});

test("the tasks of a lost lease are aborted, and its next holder finishes them", async () => {
  const world = new World(10);
  const first = world.leases(0, 1);
  const second = world.leases();
  const loser = world.node(first, (_, { signal }) => world.clock.sleep(3_600_000, signal));
  const heir = world.node(second, () => world.clock.sleep(10));
  await world.time.pass(1_000);
  expect(world.open.size).toBe(10);

  for (const [set, lease] of [...first]) {
    first.delete(set);
    lease.abort();
    second.set(set, new AbortController());
  }
  heir.leaseAcquired();
  await world.time.pass(1_000);
  expect(world.open.size).toBe(0);
  expect(loser.facts().filter(({ isRunning, failedKeys }) => isRunning || failedKeys > 0)).toEqual([]);
});

test("when the first pool is drained, its tasks and those of the whole store move to the other one", async () => {
  const world = new World(10);
  let sweeps = 0;
  const held = world.leases(1);
  world.node(held, () => world.clock.sleep(10));
  const table = jobTableOf(world.pools, world.clock, { lease: (set) => held.get(set)?.signal ?? null });
  table.addPeriodic({ name: "sweep", everyMs: 600_000, speed: null, run: async () => void sweeps++ });
  table.start();
  await world.time.pass(1_000);
  expect([world.open.size > 0, sweeps]).toEqual([true, 0]);

  world.pools.activeSets = world.sets.slice(1);
  await world.time.pass(300_000);
  expect([world.open.size, sweeps]).toEqual([0, 1]);
  await world.time.pass(600_000);
  expect(sweeps).toBe(2);
});
