/** A quick read among several nodes: whom it asks, and which answers it leaves to the full way. */
import { expect, test } from "bun:test";
import { loadCodec } from "../../../src/codec/native.ts";
import { good } from "../../../src/core/fan-out.ts";
import { quickRead } from "../../../src/erasure/read/quick-read.ts";
import type { KeyState } from "../../../src/storage/drive/drive.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasCare: false };

/** A cluster with one object, as node 2 reads it. `alter` changes what the drives of other nodes answer. */
async function scene(sizeBytes: number, alter = (state: KeyState) => state) {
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
    if (drive?.near !== null) continue;
    const read = drive.read.bind(drive);
    drive.read = async (key) => {
      if (key.path === "k") asked.add(drive.node);
      const answer = await read(key);
      return answer.ok && key.path === "k" ? good(alter(answer.value)) : answer;
    };
  }
  const read = (withContent: boolean) =>
    all.time.finish(Promise.resolve(quickRead(allSets, { bucket: "bucket", path: "k" }, undefined, withContent)));
  return { put, read, asked };
}

test("metadata come from the fewest nodes, and a small object comes whole", async () => {
  const { read, asked } = await scene(900);
  expect((await read(false))?.version.sizeBytes).toBe(900);
  expect(asked.size).toBe(2);
  expect((await read(true))?.data.inline).toHaveLength(900);
});

test("no other node is asked for content that lies in files", async () => {
  const { read, asked } = await scene(60_000);
  expect([await read(true), asked.size]).toEqual([null, 0]);
});

test.each<[string, Partial<KeyState>]>([
  ["has the write in doubt", { prev: { meta: null, stamp: 0n } }],
  ["is being rebuilt", { lacksKeys: true }],
  ["lacks the key", { meta: null }],
  ["has more than a slot holds", { meta: new Uint8Array(200_000) }],
])("a drive that %s proves nothing", async (_, change) => {
  const { read } = await scene(900, (state) => ({ ...state, ...change }));
  expect([await read(false), await read(true)]).toEqual([null, null]);
});

test("a version that only the own drives show is not served", async () => {
  let first: KeyState | undefined;
  const { put, read } = await scene(900, (state) => {
    first ??= state;
    return first;
  });
  expect(await read(false)).not.toBeNull();
  await put();
  expect(await read(false)).toBeNull();
});
