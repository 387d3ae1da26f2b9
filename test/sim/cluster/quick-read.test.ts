/** The fast read path in a cluster: which nodes it queries, and which cases it leaves to the full quorum read. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { good } from "#base/core/fan-out.ts";
import { quickRead } from "#store/erasure/read/quick-read.ts";
import { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { TravellingDrive } from "./travelling-drive.ts";

const codec = loadCodec();
const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };

/** A cluster with one object, as node 2 reads it. `alter` changes the responses of remote drives. */
async function scene(sizeBytes: number, alter = (file: Uint8Array): Uint8Array | null => file) {
  const all = await SimulatedCluster.start(codec, 1, SHAPE);
  const put = async (): Promise<void> => {
    await all.time.finish(clients.put({ node: 1, key: "k" }, sizeBytes));
    await all.time.pass(1_000);
  };
  const clients = new KeyClients(all);
  await put();
  const { activeSets } = all.store(2).pools;
  const asked = new Set<unknown>();
  for (const drive of activeSets[0]?.drives ?? []) {
    if (!(drive instanceof TravellingDrive)) continue;
    const copyMeta = drive.copyMeta.bind(drive);
    drive.copyMeta = async (key, fileBytes) => {
      if (key.path === "k") asked.add(drive.node);
      const answer = await copyMeta(key, fileBytes);
      return answer.ok && answer.value !== null && key.path === "k" ? good(alter(answer.value)) : answer;
    };
  }
  const read = (withContent: boolean) =>
    all.time.finish(Promise.resolve(quickRead(activeSets, { bucket: "bucket", path: "k" }, undefined, withContent)));
  const forget = (): void => {
    for (const { disk } of all.nodes) disk.hasCache = false;
  };
  return { all, put, read, asked, forget };
}

test("metadata come from the fewest nodes, and a small object comes whole", async () => {
  const { read, asked } = await scene(900);
  expect((await read(false))?.version.sizeBytes).toBe(900);
  expect(asked.size).toBe(2);
  expect((await read(true))?.data.inline).toHaveLength(900);
});

test("a node without a drive in the set reads quickly too", async () => {
  const all = await SimulatedCluster.start(codec, 1, SHAPE);
  await all.time.finish(new KeyClients(all).put({ node: 1, key: "k" }, 900));
  await all.time.pass(1_000);

  // Each node's drives as another node sees them.
  const [first, second] = [1, 2].map((node) => present(all.store(node).pools.activeSets[0], "a set")) as [
    ErasureSet,
    ErasureSet,
  ];
  const drives = first.drives.map((drive, i) => (drive?.local === null ? drive : (second.drives[i] ?? null)));
  const links = { hintsOf: () => present(first.hints, "hints"), contendedOf: () => null, otherPoolsOf: () => [] };
  const set = new ErasureSet(0, 0, drives, SHAPE.parity, SHAPE.parity, first.resources, links);

  const reading = quickRead([set], { bucket: "bucket", path: "k" }, undefined, true);
  expect((await all.time.finish(Promise.resolve(reading)))?.data.inline).toHaveLength(900);
});

test("an object that no node has in memory comes whole too", async () => {
  const { read, forget } = await scene(900);
  const known = await read(true);
  forget();
  expect((await read(true))?.data.inline).toEqual(known?.data.inline as Uint8Array);
});

test("content in files stays on all drives while its reader lives, and no longer", async () => {
  const { all, put, read } = await scene(60_000);
  const { data, pin } = present(await read(true), "a quick read");
  const dataDir = present(data.files?.places[0], "a shard").dataDir;
  const drives = all.store(2).pools.activeSets[0]?.drives ?? [];
  const file = { bucket: "bucket", path: "k", dataDir, part: 1 };
  const copies = async (): Promise<number> => {
    const sizes = await all.time.finish(Promise.all(drives.map(async (drive) => await drive?.shardSize(file))));
    return sizes.filter((size) => size?.ok === true && size.value !== null).length;
  };
  await put();
  await all.time.pass(300_000);
  expect(await copies()).toBe(8);
  pin?.[Symbol.dispose]();
  await all.time.pass(300_000);
  expect(await copies()).toBe(0);
});

test("content in files is left to the full read if the peers were not asked to pin it", async () => {
  const { read, forget } = await scene(60_000);
  forget();
  expect(await read(true)).toBeNull();
});

test("a drive that declines proves nothing", async () => {
  const { read } = await scene(900, () => null);
  expect([await read(false), await read(true)]).toEqual([null, null]);
});

test("a version that only the local drives show is not served", async () => {
  let first: Uint8Array | undefined;
  const { put, read } = await scene(900, (file) => {
    first ??= file;
    return first;
  });
  expect(await read(false)).not.toBeNull();
  await put();
  expect(await read(false)).toBeNull();
});
