/**
 * Several nodes write to the same drives. Each test is a short schedule that once lost, hid or refused something.
 * Random runs find more (cluster.test.ts).
 */
import { describe, expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { Op } from "#base/sys/disk.ts";
import type { BucketCatalog } from "#domain/bucket/catalog.ts";
import { Contention } from "#store/erasure/protocol/contention.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Drive, ObjectPath } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { must } from "../../unit/drive-contract/drive-makers.ts";
import { quarantinedOn } from "../listed-quarantine.ts";
import { KeyClients } from "./key-clients.ts";
import { canBe, type KeyOperation } from "./key-history.ts";
import { type ClusterShape, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR: ClusterShape = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
const SMALL = 900;
const LARGE = 60_000;
const key = "k";
const bucketName = "other-bucket";

class Scene {
  readonly clients: KeyClients;
  constructor(readonly all: SimulatedCluster) {
    this.clients = new KeyClients(all);
  }
  get history(): readonly KeyOperation[] {
    return this.clients.histories.get(key) ?? [];
  }
  /** Runs it in simulated time. */
  do<T>(work: Promise<T>): Promise<T> {
    return this.all.time.finish(work);
  }
}

async function scene(shape: Partial<ClusterShape> = {}): Promise<Scene> {
  return new Scene(await SimulatedCluster.start(codec, 1, { ...FOUR, ...shape }));
}

test("a read continues when another node overwrites the key", async () => {
  const at = await scene();
  await at.do(at.clients.put({ node: 1, key }, LARGE));
  const reading = at.clients.get({ node: 1, key }, { pauseMs: 100 });
  await at.all.time.pass(30);
  await at.do(at.clients.put({ node: 2, key }, LARGE));
  await at.do(reading);
  expect(at.history[1]).toMatchObject({ action: { kind: "get" }, outcome: "ok" });
  expect(canBe(at.history)).toBe(true);
});

test("a drive that came back empty does not vote against an acknowledged write, whichever node reads", async () => {
  const at = await scene();
  const { all, clients } = at;
  all.network.hasLateCalls = false;
  await at.do(clients.put({ node: 1, key }, SMALL));
  await all.time.pass(1_000);
  all.network.cut(1, 4);
  const writing = clients.put({ node: 1, key }, SMALL);
  await all.time.run(() => at.history[1]?.outcome === "ok", 5_000);
  all.node(1).kill(); // before it has settled the write on the drives
  await writing;
  all.node(2).kill();
  all.node(2).disk.wipe("/n2d1");
  await at.do(all.node(2).start());
  await at.do(clients.get({ node: 3, key }));
  expect(at.history.map(({ outcome, seen }) => seen?.content ?? outcome)).toEqual(["ok", "ok", "failed"]);
  expect(canBe(at.history)).toBe(true);
});

test("writes of several nodes to one key at the same time all succeed", async () => {
  const at = await scene();
  for (let i = 0; i < 5; i++)
    await at.do(Promise.all([1, 2, 3, 4].map((node) => at.clients.put({ node, key }, SMALL))));
  expect(at.history.filter(({ outcome }) => outcome !== "ok")).toEqual([]);
});

test("two documents that two nodes set at once are both there", async () => {
  const at = await scene();
  const [one, two, three] = at.all.nodes.map(({ process }) => process?.catalog) as [
    BucketCatalog,
    BucketCatalog,
    BucketCatalog,
  ];
  await at.do(one.create("docs"));
  const bucket = await at.do(one.get("docs"));
  if (bucket === null) throw new Error("the bucket was not made");
  const tagging = one.setDocument(bucket, "tagging", Buffer.from("<Tagging/>"));
  await at.do(Promise.all([tagging, two.setDocument(bucket, "policy", Buffer.from("{}"))]));
  const { documents } = (await at.do(three.get("docs")))?.metadata ?? {};
  expect([documents?.tagging.length, documents?.policy.length]).toEqual([10, 2]);
});

test("of two nodes that create a bucket concurrently, one reports that it exists", async () => {
  const at = await scene();
  const make = (node: number): Promise<void> => at.clients.bucket({ node, key: bucketName }, "make");
  await at.do(Promise.all([make(1), make(2)]));
  await at.do(make(3));
  const history = at.clients.histories.get(bucketName) ?? [];
  expect(history.map(({ outcome }) => outcome).sort()).toEqual(["ok", "refused", "refused"]);
  expect(canBe(history)).toBe(true);
});

test("a drive gets all missed writes from the nodes that wrote them, also after all were stopped [slow]", async () => {
  const at = await scene({ hasMaintenance: true });
  const { all, clients } = at;
  const keys = [1, 2].map((node) => ({ node, key: `of-${node}` }));
  for (const one of keys) await at.do(clients.put(one, SMALL));
  await all.time.pass(1_000);
  for (const { node } of keys) all.network.cut(node, 4);
  await all.time.pass(3_000);
  for (const one of keys) await at.do(clients.remove(one));
  await all.time.pass(1_000); // both have recorded hints for drive 4
  for (const node of [1, 2, 3]) await at.do(all.store(node).flush());
  for (const node of all.nodes) await at.do(node.stop());
  for (const { node } of keys) all.network.mend(node, 4);
  await at.do(Promise.all(all.nodes.map((node) => node.start())));
  await all.time.pass(60_000);
  const [drive] = all.store(4).drives();
  expect(await quarantinedOn(drive as Drive)).toEqual({ ok: true, value: [] });
  for (const one of keys)
    expect(await drive?.read({ bucket: "bucket", path: one.key })).toMatchObject({ ok: true, value: { meta: null } });
});

test("a drive that missed the settle of a write gets it without any read of the key", async () => {
  const at = await scene({ hasMaintenance: true });
  const { all, clients } = at;
  all.network.hasLateCalls = false;
  const writing = clients.put({ node: 1, key }, SMALL);
  await all.time.run(() => at.history[0]?.outcome === "ok", 5_000);
  all.network.reset(1, 4);
  await writing;
  await all.time.pass(15_000);
  expect(await all.store(4).drives()[0]?.doubts(null)).toEqual({ ok: true, value: [] });
});

test.each([1_000, 5_000])("what a partition at %d ms left in doubt is resolved a second after it", async (ms) => {
  const at = await scene({ hasMaintenance: true });
  const { all, clients } = at;
  all.network.hasLateCalls = false;
  const [drive] = all.store(1).drives();
  const routes = [2, 3, 4].flatMap((other) => [[1, other] as const, [other, 1] as const]);
  await all.time.pass(ms);
  for (const [from, to] of routes) all.network.cut(from, to);
  await all.time.finish(clients.put({ node: 1, key }, SMALL));
  await all.time.pass(1_000); // the heal fails, and backs off
  expect(await drive?.doubts(null)).toMatchObject({ value: [{ path: key }] });
  for (const [from, to] of routes) all.network.mend(from, to);
  await all.time.run(
    () => all.store(1).pools.activeSets[0]?.drives.every((one) => one?.state === "ok") === true,
    5_000,
  );
  all.store(1).reconnects.emit(); // as the listener does when a node connects
  await all.time.pass(1_000);
  expect(await drive?.doubts(null)).toEqual({ ok: true, value: [] });
});

test("a bucket that one node removed is gone on all others", async () => {
  const at = await scene();
  const steps = [
    [1, "make"],
    [2, "head"],
    [1, "remove"],
    [2, "head"],
  ] as const;
  for (const [node, what] of steps) {
    await at.do(at.clients.bucket({ node, key: bucketName }, what));
  }
  expect(canBe(at.clients.histories.get(bucketName) ?? [])).toBe(true);
});

test("changed metadata are seen, also if only the node that changed them knows which drives missed that", async () => {
  const at = await scene({ nodes: 3, drivesEach: 2 });
  const { all, clients } = at;
  const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
  for (const one of keys) await at.do(clients.put({ node: 1, key: one }, SMALL));
  all.network.cut(1, 3);
  await all.time.pass(3_000);
  for (const one of keys) await at.do(clients.tag({ node: 1, key: one }, 7));
  all.node(1).kill();
  for (const one of keys) await at.do(clients.get({ node: 2, key: one }));
  expect([...clients.histories.values()].filter((history) => !canBe(history))).toEqual([]);
});

const WRITES: readonly [string, (clients: KeyClients) => Promise<unknown>][] = [
  ["an object in xl.meta", (clients) => clients.put({ node: 1, key }, SMALL)],
  ["an object with data in files", (clients) => clients.put({ node: 1, key }, LARGE)],
  ["a change of metadata", (clients) => clients.tag({ node: 1, key }, 7)],
  ["a removal", (clients) => clients.remove({ node: 1, key })],
];
test.each(WRITES)("%s is finished by others when its node has died with its drive", async (_, write) => {
  const at = await scene();
  const { all, clients } = at;
  await at.do(clients.put({ node: 1, key }, LARGE));
  await all.time.pass(1_000);
  all.network.hasLateCalls = false;
  all.network.cut(1, 4);
  const writing = write(clients);
  await all.time.run(() => at.history[1]?.outcome === "ok", 5_000);
  all.node(1).kill(); // before it has settled the write
  await writing;
  await at.do(clients.get({ node: 4, key }));
  expect(at.history[2]?.outcome).toBe("ok");
  expect(canBe(at.history)).toBe(true);
});

describe("a key is removed by one node while another one heals the drive that lacks it", () => {
  async function missedByOne(): Promise<Scene & { readonly healing: ErasureSet; readonly removing: ErasureSet }> {
    const at = await scene();
    const { all, clients } = at;
    all.network.hasLateCalls = false;
    all.network.cut(1, 4);
    await at.do(clients.put({ node: 1, key }, SMALL));
    await all.time.pass(5_000);
    all.network.mend(1, 4);
    const [healing, removing] = [2, 3].map((node) => all.store(node).sets[0]?.set) as [ErasureSet, ErasureSet];
    return Object.assign(at, { healing, removing });
  }
  const heal = ({ all, healing }: Awaited<ReturnType<typeof missedByOne>>): Promise<unknown> =>
    healKey(healing, { bucket: "bucket", path: key }, all.store(2).pools.locks, { deep: false });

  test.each([false, true])("a removal that most drives have accepted is not undone (plain: %p)", async (isPlain) => {
    const at = await missedByOne();
    const { all, clients, healing } = at;
    all.network.cut(3, 1); // the first drive misses the removal
    all.node(2).clock.aheadMs = 10_000; // the heal gets a stamp above that of the removal
    const target = healing.drives[3] as Drive;
    const commit = target.commit.bind(target);
    const commitLate = async (...given: Parameters<Drive["commit"]>): ReturnType<Drive["commit"]> => {
      await clients.remove({ node: 3, key }, "null", isPlain);
      return await commit(...given);
    };
    Object.assign(target, { commit: commitLate });
    await at.do(heal(at));
    await at.do(clients.get({ node: 4, key }));
    expect(at.history.map(({ outcome }) => outcome)).toEqual(["ok", "ok", "ok"]);
    expect(canBe(at.history)).toBe(true);
  });

  test("a removal that has reached only the drive without the key is refused by the others", async () => {
    const at = await missedByOne();
    const terms = { stamp: at.removing.resources.stamps.above(0n), prior: null, settles: [] };
    const remove = (position: number): ReturnType<Drive["commit"]> =>
      (at.removing.drives[position] as Drive).commit(
        { bucket: "bucket", path: key },
        { kind: "delete-version", versionId: "null" },
        terms,
      );
    expect(await at.do(remove(3))).toMatchObject({ value: { reason: "missing" } });
    expect(await at.do(heal(at))).toMatchObject({ healed: [3] });
    for (const position of [0, 1, 2])
      expect(await at.do(remove(position))).toMatchObject({ value: { accepted: false, reason: "stale" } });
  });
});

test("a patch of two versions that its writer left on half of the drives is rolled forward whole", async () => {
  const at = await scene();
  const { all, clients } = at;
  for (let i = 0; i < 2; i++) await at.do(clients.put({ node: 1, key }, SMALL, { isVersioned: true }));
  await all.time.pass(1_000);
  const ids = [...clients.idsOf(key)] as [string, string];
  for (const drive of all.store(4).sets[0]?.set.drives.slice(2, 3) ?? [])
    Object.assign(drive ?? {}, { commit: () => new Promise(() => undefined) });
  for (const drive of all.store(4).sets[0]?.set.drives ?? [])
    for (const callee of [drive, drive?.node])
      Object.assign(callee ?? {}, { settle: () => new Promise(() => undefined) });
  await at.do(clients.tagBoth({ node: 4, key }, ids, 7, "tag"));
  all.node(4).kill();
  for (const id of ids) expect(await at.do(clients.get({ node: 3, key }, { id }))).toMatchObject({ tag: 7 });
});

test("a patch of several versions ends before the first one that other drives hold", async () => {
  const at = await scene();
  const { all, clients } = at;
  const put = (): Promise<unknown> => at.do(clients.put({ node: 1, key }, SMALL, { isVersioned: true }));
  await put();
  await at.do(all.node(4).stop());
  await put();
  await at.do(all.node(4).start());
  await all.time.pass(2_000);
  await put();
  const ids = [...clients.idsOf(key)];
  const patches = ids.map((versionId) => ({ kind: "patch", versionId }) as const);
  const decide = () => ({ kind: "patch-versions", patches }) as const;
  const request = { bucket: "bucket", key, reads: "latest", signal: new AbortController().signal, decide } as const;
  expect((await at.do(all.store(1).pools.commit(request)))?.patched).toEqual(ids.slice(0, 1));
});

test("a drive grants no hold on data that it has begun to remove", async () => {
  const at = await scene();
  const { all, clients } = at;
  const [drive, path] = [await all.node(4).drive("/n4d1"), { bucket: "bucket", path: key }];
  await at.do(clients.put({ node: 1, key }, LARGE));
  const [dataDir = ""] = XlMeta.decode(must(await at.do(drive.read(path))).meta as Uint8Array).dataDirs();
  const effect = (): Promise<void> => all.node(4).clock.sleep(500);
  all.node(4).disk.fail({ prefix: `/n4d1/bucket/${key}/${dataDir}`, ops: [Op.rename], effect });
  await at.do(clients.put({ node: 1, key }, SMALL));
  await all.time.pass(100);
  expect(await at.do(drive.hold(path, dataDir))).toEqual(good(false));
});

test("a hung drive delays no download through another node", async () => {
  const at = await scene();
  const { all, clients } = at;
  await at.do(clients.put({ node: 1, key }, LARGE));
  await all.time.pass(1_000);
  all.node(4).disk.fail({ prefix: "/n4d1", effect: "hang" });
  const beganMs = all.time.now;
  await at.do(clients.get({ node: 1, key }));
  expect(at.history[1]?.outcome).toBe("ok");
  expect(all.time.now - beganMs).toBeLessThan(1_000);
});

test("a write does not wait for ever while other nodes write without a pause [slow]", async () => {
  const at = await scene();
  const { set } = at.all.store(1).sets[0] as { set: ErasureSet };
  let stamp = 3n;
  const read = (): ReturnType<Drive["read"]> =>
    Promise.resolve(good({ meta: null, stamp: (stamp += 8n), prev: { meta: null, stamp: 0n }, promised: 0n }));
  for (const drive of set.drives) Object.assign(drive ?? {}, { read });
  const contention = new Contention(set, { bucket: "bucket", path: key });
  expect(await at.do(contention.clear(at.all.store(1).background))).toBe(false);
});

test("a slow drive accepts a removal when it is needed", async () => {
  const at = await scene();
  const { all, clients } = at;
  await at.do(clients.put({ node: 1, key }, SMALL));
  await all.time.pass(1_000);
  all.node(4).kill();
  await all.time.pass(3_000);
  const slow = all.store(1).sets[0]?.set.drives[2] as Drive;
  const read = slow.read.bind(slow);
  Object.assign(slow, {
    read: (of: ObjectPath) =>
      all
        .node(1)
        .clock.sleep(400)
        .then(() => read(of)),
  });
  await at.do(clients.remove({ node: 1, key }));
  expect(at.history[1]?.outcome).toBe("ok");
});

test("a download begins although another node replaces the key, and the first drives have removed its data", async () => {
  const at = await scene();
  const { all, clients } = at;
  await at.do(clients.put({ node: 1, key }, LARGE));
  await all.time.pass(1_000);
  const { set } = all.store(1).sets[0] as { set: ErasureSet };
  const order = set.distribution({ bucket: "bucket", path: key });
  const asked = [1, 2].map((shard) => set.drives[order.indexOf(shard)] as Drive).find((drive) => drive.local === null);
  const hold = asked?.hold.bind(asked) as Drive["hold"];
  const holdLate = async (...given: Parameters<Drive["hold"]>): ReturnType<Drive["hold"]> => {
    await clients.put({ node: 2, key }, LARGE);
    await all.node(1).clock.sleep(50);
    return await hold(...given);
  };
  Object.assign(asked ?? {}, { hold: holdLate });
  // Only the full read pins a key drive by drive, after other drives have responded.
  Object.assign(asked?.node ?? {}, { copyMetas: () => Promise.resolve({ ok: true, value: null }) });
  await at.do(clients.get({ node: 1, key }));
  expect(at.history.map(({ outcome }) => outcome)).toEqual(["ok", "ok", "ok"]);
  expect(canBe(at.history)).toBe(true);
});
