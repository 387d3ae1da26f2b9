/** Copies of a cluster's drives: the flush before one is made, and a node that starts on an old one. */
import { expect, spyOn, test } from "bun:test";
import { logFlusher } from "#app/node/store/flush-logs.ts";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 2, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };

test("a flush waits for a node that needs longer than a request may take", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const [flush] = all.nodes.map(({ number, clock }) => logFlusher(all.store(number), { clock, rng: all.rng }));

  const slow = spyOn(present(all.store(2).drives()[0], "a drive"), "applyAcknowledged");
  slow.mockImplementation(() =>
    all
      .node(2)
      .clock.sleep(60_000)
      .then(() => good(1)),
  );
  const calls = spyOn(all.network, "call");

  expect(await all.time.finish(present(flush, "a node")(), 120_000)).toEqual([expect.stringContaining("still has 1")]);
  expect([slow.mock.calls.length, calls.mock.calls.length > 60 / 5]).toEqual([1, true]);
});

test.each([
  { nodes: 2, drivesEach: 2, restored: [2], refusals: 1 },
  { nodes: 4, drivesEach: 1, restored: [3, 4], refusals: 2 },
  { nodes: 4, drivesEach: 1, restored: [4], refusals: 0 },
])("of $nodes nodes, $restored start on old copies: $refusals refuse", async ({ restored, refusals, ...shape }) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, ...shape });
  const nodes = restored.map((number) => all.node(number));
  const copies = nodes.map(({ disk }) => disk.fork(1));

  // Each node has had a run since, which the others have seen.
  for (const node of nodes) {
    await all.time.finish(node.stop());
    await all.time.finish(node.start());
  }
  for (const [at, node] of nodes.entries()) {
    node.kill();
    node.disk = present(copies[at], "a copy");
  }

  const starts = await all.time.finish(Promise.allSettled(nodes.map((node) => node.start())));
  const reasons = starts.flatMap((start) => (start.status === "rejected" ? [String(start.reason)] : []));
  expect(reasons).toEqual(new Array(refusals).fill(expect.stringContaining("these drives are stale")));
});

test("an old copy and a drive that missed a removal bring nothing back, whichever node reads", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, nodes: 4, drivesEach: 1 });
  const path = "config/document";
  await all.time.finish(all.store(2).pools.writeDocument(path, Uint8Array.of(1)));
  await all.time.pass(5_000);
  const copy = all.node(4).disk.fork(1);

  // A node knows the copy by a run of its own that the copy lacks.
  for (const node of all.nodes) {
    await all.time.finish(node.stop());
    await all.time.finish(node.start());
    await all.time.pass(5_000);
  }

  await all.time.finish(all.node(1).stop());
  await all.time.finish(all.store(2).pools.removeDocument(path));
  for (const number of [2, 3, 4]) await all.time.finish(all.node(number).stop());

  all.node(4).disk = copy;
  await all.time.finish(Promise.all(all.nodes.map((node) => node.start())));
  await all.time.pass(5_000);

  const reads = all.nodes.map(({ number }) => all.store(number).pools.readDocument(path));
  expect(await all.time.finish(Promise.all(reads))).toEqual([null, null, null, null]);
});

test.each(["stop", "kill"] as const)("old copies that were started alone give way after a %s", async (end) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, hasMaintenance: true });
  const [current, restored] = [all.node(1), all.node(2)];
  await all.time.finish(restored.stop());
  const copy = restored.disk.fork(1);

  await all.time.finish(restored.start());
  await all.time.finish(Promise.resolve(restored[end]()));
  current.kill();
  restored.disk = copy;

  // However often it is started, it does not catch up with the runs that it has missed.
  for (let i = 0; i < 3; i++) {
    await all.time.finish(restored.start());
    await all.time.finish(restored.stop());
  }
  await all.time.finish(restored.start());
  const { refusal } = present(all.store(2).sets[0], "a set").hintStore;

  await all.time.finish(current.start());
  expect(await all.time.finish(refusal)).toContain("these drives are stale");

  await all.time.finish(restored.stop());
  expect(await all.time.finish(restored.start().catch(String))).toContain("these drives are stale");
});

test("current drives that were started alone are joined by the others", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, hasMaintenance: true });
  for (const node of all.nodes) await all.time.finish(node.stop());

  for (const order of [all.nodes, all.nodes.toReversed(), all.nodes]) {
    for (const node of order) await all.time.finish(node.start());
    const refusals = order.flatMap(({ number }) => all.store(number).sets.map(({ hintStore }) => hintStore.refusal));
    await all.time.pass(5_000);

    expect(await Promise.race([...refusals, "none"])).toBe("none");
    for (const node of order) await all.time.finish(node.stop());
  }
});

test("a late drive without notes does not lift the refusal of old copies", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, SHAPE);
  const [current, restored] = [all.node(1), all.node(2)];
  const copy = restored.disk.fork(1);
  await all.time.finish(restored.stop());

  // As on a drive that has been replaced.
  const { maintenance } = present(all.store(1).drives()[1], "a drive");
  for (const name of ["run", "seen"]) await all.time.finish(maintenance.writeNote(`hints-1/${name}`, null, true));

  current.kill();
  restored.disk = copy;
  for (const node of [restored, current]) await all.time.finish(node.start());
  await all.time.pass(5_000);
  await all.time.finish(present(all.store(2).sets[0], "a set").hintStore.meetLateDrives());

  await all.time.finish(restored.stop());
  expect(await all.time.finish(restored.start().catch(String))).toContain("these drives are stale");
});

test.each([
  { offline: [], keepsRuns: false },
  { offline: [4], keepsRuns: true },
])("a process is retired while $offline is offline: its runs stay: $keepsRuns", async ({ offline, keepsRuns }) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, nodes: 4, drivesEach: 1 });
  for (const number of offline) all.node(number).kill();
  await all.time.pass(30_000);

  const { hintStore } = present(all.store(1).sets[0], "a set");
  const peer = all.store(2).resources.stamps.node;
  await all.time.finish(hintStore.retire(peer));
  expect(await all.time.finish(hintStore.hasRun(peer))).toBe(keepsRuns);
});
