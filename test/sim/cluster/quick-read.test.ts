/** The fast read path in a cluster: which nodes it queries, and which cases it leaves to the full quorum read. */
import { expect, test } from "bun:test";
import { loadCodec } from "../../../src/codec/native.ts";
import { good } from "../../../src/core/fan-out.ts";
import { quickRead } from "../../../src/erasure/read/quick-read.ts";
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
  const { allSets } = all.store(2).pools;
  const asked = new Set<unknown>();
  for (const drive of allSets[0]?.drives ?? []) {
    if (!(drive instanceof TravellingDrive)) continue;
    const copyMeta = drive.copyMeta.bind(drive);
    drive.copyMeta = async (key, fileBytes) => {
      if (key.path === "k") asked.add(drive.node);
      const answer = await copyMeta(key, fileBytes);
      return answer.ok && answer.value !== null && key.path === "k" ? good(alter(answer.value)) : answer;
    };
  }
  const read = (withContent: boolean) =>
    all.time.finish(Promise.resolve(quickRead(allSets, { bucket: "bucket", path: "k" }, undefined, withContent)));
  const forget = (): void => {
    for (const { disk } of all.nodes) disk.hasCache = false;
  };
  return { put, read, asked, forget };
}

test("metadata come from the fewest nodes, and a small object comes whole", async () => {
  const { read, asked } = await scene(900);
  expect((await read(false))?.version.sizeBytes).toBe(900);
  expect(asked.size).toBe(2);
  expect((await read(true))?.data.inline).toHaveLength(900);
});

test("an object that no node has in memory comes whole too", async () => {
  const { read, forget } = await scene(900);
  const known = await read(true);
  forget();
  expect((await read(true))?.data.inline).toEqual(known?.data.inline as Uint8Array);
});

test("no other node is queried for content that lies in files", async () => {
  const { read, asked } = await scene(60_000);
  expect([await read(true), asked.size]).toEqual([null, 0]);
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
