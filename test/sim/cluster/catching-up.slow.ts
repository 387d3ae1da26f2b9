/** Drives catch up, whatever the nodes that write do meanwhile. */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { healStore } from "../../support/heal-store.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = {
  nodes: 4,
  drivesEach: 1,
  parity: 2,
  inlineBytesMax: 4096,
  hasMaintenance: true,
  scanIntervalMs: 86_400_000,
};

test.each(["killed", "stopped"])("a returning drive gets the writes of a node that was %s since", async (how) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  const clients = new KeyClients(all);
  await all.time.finish(clients.put({ node: 2, key: "removed" }, 900));
  await all.time.pass(70_000); // the first round of the scanner
  await all.time.finish(all.node(4).stop());
  await all.time.finish(clients.remove({ node: 2, key: "removed" }));
  await all.time.finish(clients.put({ node: 2, key: "noted" }, 900));
  await all.time.pass(30_000);
  await all.time.finish(clients.put({ node: 2, key: "last" }, 900));
  await all.time.pass(100); // settled, but the hint is not persisted yet
  if (how === "killed") all.node(2).kill();
  else await all.time.finish(all.node(2).stop());
  await all.time.finish(all.node(4).start());
  await all.time.pass(40_000);
  const [drive] = all.store(4).drives();
  const states = await Promise.all(["removed", "noted", "last"].map((path) => drive?.read({ bucket: "bucket", path })));
  expect(states.map((state) => state?.ok === true && state.value.meta !== null)).toEqual([false, true, true]);
});

test("a rebuild does not fail because another node overwrites its current key", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, hasMaintenance: false });
  const overwrite = (): Promise<unknown> => new KeyClients(all).put({ node: 2, key: "k" }, 60_000);
  await all.time.finish(overwrite());
  await all.time.finish(all.node(4).stop());
  all.node(4).disk.wipe("/n4d1");
  await all.time.finish(all.node(4).start());
  const { pools, healQueue } = all.store(4);
  await all.time.finish(healQueue.stop());
  const drive = pools.activeSets[0]?.drives[3] as Drive;
  const stage = drive.stageWhole.bind(drive);
  drive.stageWhole = async (...call) => {
    drive.stageWhole = stage;
    await overwrite();
    await all.node(4).clock.sleep(1_000);
    return await stage(...call);
  };
  const { failed } = await all.time.finish(healStore(pools, { deep: false, signal: new AbortController().signal }));
  expect([failed, drive.stageWhole]).toEqual([0, stage]);
});

test("a node that stops with a write in doubt reports that its drive is not ready for another server", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, hasMaintenance: false });
  const clients = new KeyClients(all);
  all.network.hasLateCalls = false;
  await all.time.finish(all.node(4).stop());
  expect(all.log.join()).not.toContain("not flushed");
  const writing = clients.put({ node: 1, key: "k" }, 900);
  await all.time.run(() => clients.histories.get("k")?.[0]?.outcome === "ok", 5_000);
  all.node(1).kill();
  await writing;
  await all.time.finish(all.node(2).stop());
  expect(all.log.join()).toContain("not flushed");
});

test("the drives of a node catch up together: each shard is read once, and each drive gets empty buckets", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, drivesEach: 4, parity: 4 });
  await all.time.pass(70_000);
  await all.time.finish(all.node(4).stop());
  await all.time.finish(all.store(1).pools.makeBucket("empty"));
  await all.time.finish(new KeyClients(all).put({ node: 1, key: "k" }, 600_000));
  const reads = all.store(1).sets.flatMap(({ set }) => set.drives.map((drive) => spyOn(drive as Drive, "readFrames")));
  const slowly = (): Promise<void> => all.node(2).clock.sleep(100); // longer than the heal queue waits
  all.node(2).disk.fail({ prefix: "/n2d1/bucket/k", ops: [Op.readFrame], effect: slowly });
  await all.time.finish(all.node(4).start());
  await all.time.pass(20_000);
  expect(reads.flatMap(({ mock }) => mock.calls)).toHaveLength(11); // it was written as 11 + 5
  for (const drive of all.store(4).drives()) {
    expect(await drive.read({ bucket: "bucket", path: "k" })).toMatchObject({ value: { meta: expect.anything() } });
    expect(await drive.makeBucket("empty")).toMatchObject({ error: { code: "Exists" } });
  }
});

test.each([0, 1_300, 2_600, 3_900])("an online drive gets a missed removal within a second (+%d ms)", async (ms) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  const clients = new KeyClients(all);
  await all.time.finish(clients.put({ node: 1, key: "k" }, 900));
  await all.time.pass(70_000 + ms);
  await all.time.finish(all.store(1).healQueue.stop());
  const drive = all.store(1).pools.activeSets[0]?.drives[3] as Drive;
  spyOn(drive, "commit").mockResolvedValueOnce({ ok: false, error: new DriveError("Io", "injected") });
  await all.time.finish(clients.remove({ node: 1, key: "k" }));
  const read = () => all.time.finish(drive.read({ bucket: "bucket", path: "k" }));
  expect(await read()).toMatchObject({ value: { meta: expect.anything() } });
  await all.time.pass(1_000);
  expect(await read()).toMatchObject({ value: { meta: null } });
});
