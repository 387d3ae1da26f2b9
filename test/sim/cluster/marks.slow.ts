/**
 * A marked key needs only its own pool, and never hides a version in another one (docs/internals/special-cases.md §9).
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { markKey } from "#store/erasure/pools/mark-key.ts";
import type { MarkingFacts } from "#store/move/metrics.ts";
import { FOREIGN_NOTE } from "#store/storage/local/foreign-note.ts";
import { rejectionOf } from "../rejection-of.ts";
import { listRequest } from "../simulated-store.ts";
import { KeyClients } from "./key-clients.ts";
import { DELAYED, key, PATH, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { ALL, TwoPools } from "./two-pools.ts";

const open = (): Promise<TwoPools> => TwoPools.open(4, 2, true);

/** Makes a node write as MinIO does: without a mark, and whatever marks there are. */
function withoutMarks(at: TwoPools, node: number): void {
  Object.defineProperty(at.all.store(node).pools, "markEra", { value: null });
}

test.each([0, 1])("a key in pool %d is read, changed and deleted while the other pool is offline", async (home) => {
  const at = await open();
  for (const node of ALL) at.aim(node, home);
  await at.put(1);
  for (const node of ALL) at.in(1 - home).disturb(node, "all", ALL, REFUSED);
  at.in(home);
  await at.get(2);
  await at.put(3);
  await at.run(at.clients.tag({ node: 4, key }, 7));
  await at.run(at.clients.upload({ node: 2, key }, 3, [9_000, 900]));
  await at.get(1);
  await at.run(at.clients.remove({ node: 2, key }));
  at.expect("ok 1 ok ok ok 3 ok");
  // The offline pool may have the key now.
  const { pools } = at.all.store(1);
  const waiting = `waiting for pool ${2 - home}: `;
  expect(String(await rejectionOf(at.all.time.finish(pools.readVersion("bucket", key))))).toMatch(waiting);
});

test("a listing names the pool that it waits for", async () => {
  const at = await open();
  const { pools } = at.all.store(1);
  for (const drive of at.in(1).set(1).drives) Object.defineProperty(drive, "state", { value: "faulty" });
  at.disturb(1, "all", ALL, REFUSED);
  expect(String(await rejectionOf(at.all.time.finish(pools.list(listRequest()))))).toMatch("waiting for pool 2: ");
});

test("a version that goes to another pool takes the mark away first", async () => {
  const at = await open();
  at.aim(1, 0);
  await at.put(1, { isVersioned: true });
  await at.get(2);
  at.aim(1, 1);
  await at.put(1, { isVersioned: true });
  await at.get(2);
  at.expect("ok 1 ok 2");
  expect(await at.all.time.finish(markKey(at.all.store(1).pools, PATH, true))).toBe("spread");
});

test("a version that joins others in two pools gets no mark", async () => {
  const at = await open();
  for (const pool of [0, 1, 0, 1]) {
    at.aim(1, pool);
    await at.put(1, { isVersioned: true });
  }
  expect((await at.all.time.finish(at.all.store(2).pools.readVersion("bucket", key)))?.versionCount).toBe(4);
});

test("a slow overwrite of a marked key does not land behind a move to another pool", async () => {
  const at = await open();
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1);
  const slow = at.in(0).disturb(1, "commit", ALL, DELAYED);
  await at.put(1);
  await at.put(2);
  await slow();
  for (const node of [3, 4]) await at.get(node);
  at.expect("ok ok ok 2 2");
  expect(await at.versionsByPool()).toEqual([1, 0]);
});

test("marking a key fences the other pools", async () => {
  const at = await open();
  for (const node of [1, 2]) withoutMarks(at, node);
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1, { isVersioned: true });
  const slow = at.in(1).disturb(2, "commit", ALL, DELAYED);
  await at.put(2, { isVersioned: true });
  await at.run(markKey(at.all.store(3).pools, PATH, true));
  await slow();
  await at.get(4);
  at.expect("ok ok 2");
});

test("a mark from before MinIO ran does not count", async () => {
  const at = await open();
  at.aim(1, 0);
  await at.put(1);
  const { time, nodes } = at.all;
  const { pools } = at.all.store(1);
  Object.assign(pools, { setsOf: () => [at.in(1).set(1)], hasSeveralPools: false });
  await at.put(1);
  for (const drive of at.all.store(1).drives())
    await time.finish(drive.maintenance.writeNote(FOREIGN_NOTE, new Uint8Array(0), true));
  for (const node of nodes) await time.finish(node.stop());
  await time.finish(Promise.all(nodes.map((node) => node.start())));
  for (const node of ALL) await at.get(node);
  at.expect("ok ok 2 2 2 2");
});

test("the job marks the keys and documents from before the second pool", async () => {
  const shape = {
    nodes: 4,
    drivesEach: 2,
    pools: 2,
    newPools: 1,
    parity: 2,
    inlineBytesMax: 4096,
    hasMaintenance: true,
  };
  const all = await SimulatedCluster.start(loadCodec(), 1, shape);
  const clients = new KeyClients(all);
  await all.time.finish(clients.put({ node: 1, key: "small" }, 900));
  for (const size of [20_000, 900])
    await all.time.finish(clients.put({ node: 1, key: "versioned" }, size, { isVersioned: true }));
  await all.time.finish(clients.mark({ node: 1, key: "versioned" }));
  await all.time.finish(all.store(1).pools.writeDocument("config/some.json", Buffer.from("{}")));
  for (const node of all.nodes) {
    node.namedPools = [0, 1];
    await all.time.finish(node.stop());
    await all.time.finish(node.start());
  }
  expect(await all.time.run(() => all.log.some((line) => line.includes('"keys marked","pool":1')), 90_000)).toBe(true);
  const paths = [
    { ...PATH, path: "small" },
    { ...PATH, path: "versioned" },
    { bucket: ".minio.sys", path: "config/some.json" },
  ];
  for (const path of paths) expect((await all.time.finish(all.store(2).pools.locate(path))).pools).toHaveLength(1);
  await all.time.pass(1_000);
  const rows: MarkingFacts[] = [];
  for (const { process } of all.nodes) {
    const maintenance = present(process?.maintenance, "the jobs of a node");
    rows.push(...maintenance.moveJobs.markingFacts());
  }
  expect(rows.filter(({ pool }) => pool === 0)).toMatchObject([{ isDone: true, spreadKeys: 0 }]);
});
