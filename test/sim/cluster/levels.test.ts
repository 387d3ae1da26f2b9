/** The level of a cluster rises only when every node keeps older builds out (ADR 0146). */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { VersionRange } from "#base/core/versions.ts";
import { levelLine } from "#base/observe/status/level-facts.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { rejectionOf } from "../rejection-of.ts";
import { type ClusterShape, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, isEmpty: true };
const NODES = [1, 2, 3, 4];
const OLD = { lowest: 1, highest: 1 };
const NEW = { lowest: 1, highest: 2 };

async function restart(all: SimulatedCluster, numbers: readonly number[], levels: VersionRange): Promise<void> {
  for (const node of numbers.map((number) => all.node(number))) {
    if (node.process !== null) await all.time.finish(node.stop());
    node.levels = levels;
    await all.time.finish(node.start());
  }
}

async function upgraded(seed: number, shape: ClusterShape = SHAPE): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(codec, seed, shape);
  await restart(all, NODES, NEW);
  return all;
}

function finish(all: SimulatedCluster, number: number, confirm = (): void => undefined): Promise<void> {
  return all.store(number).level.finish(`node${number}`, confirm);
}

async function refusalOf(all: SimulatedCluster, work: Promise<unknown>): Promise<string> {
  return String(await rejectionOf(all.time.finish(work)));
}

async function lineOf(all: SimulatedCluster, number: number): Promise<string> {
  return levelLine(await all.time.finish(all.store(number).level.facts(`node${number}`)));
}

function levelsOf(all: SimulatedCluster): { store: number[]; drives: number[] } {
  const stores = all.nodes.flatMap(({ process }) => process?.store ?? []);
  const drives = stores.flatMap((store) => store.drives());
  return {
    store: [...new Set(stores.map(({ pools }) => pools.layout.level))],
    drives: [...new Set(drives.map(({ level }) => level.current))],
  };
}

test("finish names the nodes that are old or offline, and changes nothing until all can run the level", async () => {
  const all = await SimulatedCluster.start(codec, 1, SHAPE);
  await restart(all, [1, 2], NEW);
  all.node(4).kill();

  for (const number of [1, 3]) {
    expect(await refusalOf(all, finish(all, number))).toContain("node3: an older release; node4: offline");
  }
  await restart(all, [4, 3], NEW);
  expect(levelsOf(all)).toEqual({ store: [1], drives: [1] });
  expect(await lineOf(all, 2)).toContain("run sherd upgrade finish,");

  await all.time.finish(Promise.all([finish(all, 1), finish(all, 3)]));
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });

  all.node(4).kill();
  await all.time.finish(finish(all, 2));
  expect(await lineOf(all, 2)).toBe("2");
});

test("a node that is rolled back after its report keeps the level from rising", async () => {
  const all = await upgraded(1);
  const { level } = all.store(4);
  const rollBack = (): void => void Object.assign(level["deps"].build, { levels: OLD });

  expect(await refusalOf(all, finish(all, 1, rollBack))).toContain("node4 did not confirm feature level 2");
  expect(levelsOf(all).store).toEqual([1]);

  await restart(all, [4], NEW);
  expect(await lineOf(all, 4)).toContain("interrupted");
  await all.time.finish(finish(all, 4));
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });
});

test.each(seedsToRun(4))("seed %d: after a power cut, no drive is below the store [slow]", async (seed) => {
  const all = await upgraded(seed);
  const victim = all.node(1 + (seed % 2));
  all.network.delayMs = 10;

  const finishing = finish(all, 1).catch(() => undefined);
  await all.time.pass(all.rng.next() * 250);
  victim.kill(true);
  await all.time.finish(Promise.race([finishing, all.node(3).clock.sleep(10_000)]));
  await all.time.pass(5_000);

  // The survivors agree without an announcement.
  const { store } = levelsOf(all);
  expect(store.length).toBe(1);
  if (store[0] === 2) expect(victim.disk.tree(victim.endpoints[0] as string).join()).toContain("sherd/level");

  await restart(all, [victim.number], NEW);
  await all.time.finish(finish(all, 3));
  await all.time.pass(5_000);
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });
});

test("a drive that cannot take the note stops nothing, and stays below the level until it can", async () => {
  const all = await upgraded(1);
  const mend = all.node(2).disk.fail({ prefix: "/n2d1/.minio.sys/tmp", effect: 5 });

  await all.time.finish(finish(all, 1));
  expect(all.store(2).drives()[0]?.level.current).toBe(1);

  mend();
  await all.time.pass(5_000);
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });
});

test("a drive that was away does not let an old build in, and gets the note from a new one", async () => {
  const all = await upgraded(1);
  const node = all.node(4);
  await all.time.finish(node.stop());
  const before = node.disk.image("/n4d1");
  await restart(all, [4], NEW);
  await all.time.finish(finish(all, 1));

  await all.time.finish(node.stop());
  node.disk.putBack("/n4d1", before);
  node.levels = OLD;
  expect(await refusalOf(all, node.start())).toContain(
    "the store is at feature level 2, and this release supports level 1",
  );

  node.kill();
  await restart(all, [4], NEW);
  await all.time.pass(100);
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });
});

test("a pool that joins later is at the level of the store", async () => {
  const all = await upgraded(1, { ...SHAPE, drivesEach: 2, pools: 2, newPools: 1 });
  await all.time.finish(finish(all, 1));

  for (const node of all.nodes) {
    await all.time.finish(node.stop());
    node.namedPools = [0, 1];
    await all.time.finish(node.start());
  }

  const states = (): string[] => all.store(1).layoutStore.current.pools.map(({ state }) => state);
  expect(await all.time.run(() => states().join() === "open,open", 10_000)).toBe(true);
  expect(levelsOf(all)).toEqual({ store: [2], drives: [2] });
});
