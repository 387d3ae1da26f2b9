/** Listings while nodes are offline. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { ManagedSet } from "#store/heal/drives/managed-set.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { rejectionOf } from "../rejection-of.ts";
import { listRequest, NO_SIGNAL, putBytes } from "../simulated-store.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = { nodes: 4, drivesEach: 1, parity: 1, inlineBytesMax: 4096, hasMaintenance: false };

test.each(["k", "a//b"])(
  "a listing shows %s, which was written without one node, while another is dead",
  async (key) => {
    const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
    all.network.hasLateCalls = false;
    all.network.cut(1, 4);
    await all.time.finish(putBytes(all.store(1).pools, key, Buffer.from("acknowledged")));
    await all.time.pass(5_000);
    all.node(1).kill();
    const asked = { bucket: "bucket", prefix: "", delimiter: "", after: "", inclusive: false, limit: 9 };
    for (const allVersions of [false, true]) {
      const listing = all.store(2).pools.list({ ...asked, allVersions, signal: NO_SIGNAL });
      expect((await all.time.finish(listing)).entries).toMatchObject([{ key }]);
    }
  },
);

test("a listing fails rather than omit a key that is only on drives that are yet to be compared", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  all.network.hasLateCalls = false;
  all.network.cut(1, 4);
  await all.time.finish(putBytes(all.store(1).pools, "k", Buffer.from("acknowledged")));
  await all.time.pass(3_000);
  await all.time.finish(all.node(1).rest());
  all.network.mend(1, 4);
  const [{ set, hintStore }] = all.store(2).sets as [ManagedSet];
  for (const position of [0, 1, 2])
    await all.time.finish(hintStore.joins(position, set.drives[position] as Drive, false));
  const listing = all.store(2).pools.list(listRequest({}));
  expect(await all.time.finish(listing.catch((error: { code: string }) => error.code))).toBe("ReadQuorum");
});

test("versions are listed while one drive has missed a removal, another a write, and a node is dead", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, parity: 2 });
  all.network.hasLateCalls = false;
  const clients = new KeyClients(all);
  const put = (node: number): Promise<unknown> =>
    all.time.finish(clients.put({ node, key: "k" }, 900, { isVersioned: true }));
  const without = async (node: number, other: number, change: () => Promise<unknown>): Promise<void> => {
    all.network.cut(node, other);
    await all.time.pass(3_000);
    await change();
    await all.time.pass(3_000);
    all.network.mend(node, other);
    await all.time.pass(3_000);
  };
  for (const { number } of all.nodes) await all.time.finish(all.store(number).healQueue.stop());
  await put(2);
  await all.time.pass(1_000);
  await without(2, 1, () =>
    all.time.finish(clients.remove({ node: 2, key: "k" }, clients.idsOf("k").at(-1) as string)),
  );
  await without(3, 2, () => put(3));
  all.node(4).kill();
  await all.time.pass(3_000);
  const { pools, sets } = all.store(3);
  expect(sets[0]?.hintStore.behind({ bucket: "bucket", path: "k" })).toEqual(new Set([1]));
  expect(await all.time.finish(pools.readAllVersions("bucket", "k"))).toHaveLength(1);
});

test("a listing without a quorum says that drives are offline", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  for (const number of [2, 3, 4]) all.node(number).kill();

  const { pools } = all.store(1);
  const listings: (() => Promise<unknown>)[] = [() => pools.list(listRequest({})), () => pools.listBuckets()];
  for (const list of listings) expect(String(await rejectionOf(all.time.finish(list())))).toContain("offline");
});
