/** A pool joins and leaves by a rolling restart, while clients work (docs/internals/special-cases.md §8). */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { NO_LAYOUT, withNewPool } from "#store/erasure/layout/layout.ts";
import { numberHosts, numberLimit } from "#store/erasure/layout/node-numbers.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { rejectionOf } from "../rejection-of.ts";
import { KeyClients } from "./key-clients.ts";
import { canBe, describe } from "./key-history.ts";
import { drain } from "./movers.ts";
import { DELAYED, key, Race } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const SHAPE = { nodes: 4, drivesEach: 2, pools: 2, newPools: 1, parity: 2, inlineBytesMax: 4096 };
const NODES = [1, 2, 3, 4];

async function restart(all: SimulatedCluster, numbers: readonly number[], pools: readonly number[]): Promise<void> {
  for (const number of numbers) {
    const node = all.node(number);
    await all.time.finish(node.stop());
    node.namedPools = pools;
    await all.time.finish(node.start());
    await all.time.pass(1_500);
  }
}

function states(all: SimulatedCluster, node: number): string[] {
  const { layout, options } = all.store(node).pools;
  return options.pools.map((pool) => layout.stateOf(pool));
}

test.each(seedsToRun(2))("seed %d: the first pool is replaced under load", async (seed) => {
  const all = await SimulatedCluster.start(codec, seed, { ...SHAPE, hasMaintenance: true });
  const clients = new KeyClients(all);
  const pick = <T>(of: readonly T[]): T => of[Math.floor(all.rng.next() * of.length)] as T;
  let isOver = false;
  const client = async (): Promise<void> => {
    while (!isOver) {
      await new Promise<void>((resolve) => void all.time.after(all.rng.next() * 1_500, resolve));
      const at = { node: pick(NODES), key: pick(["a", "b", "c", "d", "e", "f"]) };
      await pick([() => clients.get(at), () => clients.put(at, pick([900, 20_000])), () => clients.remove(at)])();
    }
  };
  const load = Promise.all([client(), client()]);
  await restart(all, NODES, [0, 1]);
  expect(await all.time.run(() => NODES.every((node) => states(all, node).join() === "open,open"), 10_000)).toBe(true);
  await all.time.finish(drain(all.store(1), all.store(1).pools.options.pools[0] as Pool, "drain"));
  expect(await all.time.run(() => states(all, 1)[0] === "drained", 300_000)).toBe(true);
  await restart(all, NODES, [1]);
  isOver = true;
  await all.time.finish(load);
  for (const [name, history] of clients.histories) {
    expect(await all.time.finish(clients.get({ node: 1, key: name }))).not.toBeNull();
    expect(canBe(history) ? "" : describe(history)).toBe("");
  }
  expect(all.store(2).layoutStore.current.pools.map(({ isRemoved }) => isRemoved)).toEqual([true, false]);
});

test("a new pool is not read while a node lacks it, and can be removed again", async () => {
  const all = await SimulatedCluster.start(codec, 1, { ...SHAPE, hasMaintenance: false });
  await restart(all, [1, 2, 3], [0, 1]);
  await all.time.pass(10_000);
  expect([states(all, 1), all.store(1).pools.activeSets.length]).toEqual([["open", "unlisted"], 1]);
  expect(all.log.join()).toContain("node4: not restarted with this pool yet");
  await restart(all, [1, 2, 3], [0]);
  expect(states(all, 1)).toEqual(["open"]);
});

test("a pool does not open while a write that does not fence it is in flight", async () => {
  const at = new Race(await SimulatedCluster.start(codec, 1, { ...SHAPE, hasMaintenance: false }));
  const { all } = at;
  await restart(all, [2, 3, 4], [0, 1]);
  const slow = at.disturb(2, "commit", NODES, DELAYED);
  await at.run(at.clients.put({ node: 2, key }, 900));
  await restart(all, [1], [0, 1]);
  expect(states(all, 1)).toEqual(["open", "joining"]);
  await slow();
  expect(await all.time.run(() => states(all, 3).join() === "open,open", 10_000)).toBe(true);
});

test("once a pool has joined, a start without it is refused with both lists", async () => {
  const all = await SimulatedCluster.start(codec, 1, { ...SHAPE, hasMaintenance: false });
  await restart(all, NODES, [0, 1]);
  const [first, second] = all.layouts.map(({ argument }) => argument);
  const lists = `The drives list the pools "${first} ${second}", the command line "${first}"`;
  expect(String(await rejectionOf(restart(all, [4], [0])))).toMatch(lists);
});

test("hosts keep their numbers when the first pool goes, and new hosts get unused ones", () => {
  const recorded = [
    { id: "a", argument: "a", nodes: [0, 1] },
    { id: "b", argument: "b", nodes: [2, 1, 3] },
  ];
  const layout = recorded.reduce((before, pool) => withNewPool(before, pool, "open", 0), NO_LAYOUT);
  const added = { id: "c", hosts: ["x", "q"] };
  const numbers = numberHosts(layout, [{ id: "b", hosts: ["p", "q", "renamed"] }, added]);
  expect(Object.fromEntries(numbers)).toEqual({ p: 2, q: 1, renamed: 3, x: 4 });
  expect(Object.fromEntries(numberHosts(layout, [{ id: "a", hosts: ["o", "q"] }, added]))).toEqual({
    o: 0,
    q: 1,
    x: 4,
  });
  expect(numberLimit(layout, [0, 1])).toBe(4);
});
