/** Members of an archive keep their times: a version may be older than the one that it replaces, or as old. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";
import { HastyClock, seededRng } from "../support/seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import {
  DRIVES,
  getBytes,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  type StoreShape,
  simulatedStore,
} from "./simulated-store.ts";

const codec = loadCodec();
const MADE_NS = 1_600_000_000_000_000_000n;

function open(disk: SimulatedDisk, seed: number, shape: StoreShape = {}): Promise<SimulatedStore> {
  return simulatedStore(codec, disk, { clock: new HastyClock(seededRng(seed)), rng: seededRng(seed) }, shape);
}

async function extract(pools: Pools, key: string, bytes: Uint8Array): Promise<void> {
  await using staged = await pools.stage({
    bucket: "bucket",
    key,
    body: sourceOf(bytes),
    sizeBytes: bytes.length,
    digests: 1,
    storageClass: "STANDARD",
    inline: "unversioned",
    signal: NO_SIGNAL,
  });
  await pools.commit({
    bucket: "bucket",
    key,
    reads: "none",
    signal: NO_SIGNAL,
    decide: () => ({
      kind: "put",
      versionId: "null",
      staged,
      metaUsr: new Map(),
      metaSys: new Map(),
      modTimeNs: MADE_NS,
    }),
  });
}
const silent = (): Promise<DriveOutcome<never>> => Promise.resolve(bad(new DriveError("Timeout", "silent")));

test("an unfinished write of an older time does not take the version that it would have replaced", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await open(disk, 1, { parity: 1 });
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", Buffer.alloc(900, "v"));
  await store.pools.background.idle();
  for (const [i, drive] of store.set.drives.entries())
    Object.assign(drive ?? {}, { rollBack: silent }, i < 2 ? {} : { commitNow: () => false, commit: silent });
  expect(await extract(store.pools, "k", Buffer.alloc(900, "e")).catch((e: unknown) => String(e))).toMatch("unknown");
  const again = await open(disk.fork(2), 2, { parity: 1 });
  expect((await getBytes(again.pools, "k"))?.toString().slice(0, 3)).toBe("vvv");
});

test("two writes of the same time are not mixed", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await open(disk, 1);
  await store.pools.makeBucket("bucket");
  const keys = Array.from({ length: 8 }, (_, i) => `k${i}`);
  for (const key of keys) await extract(store.pools, key, Buffer.alloc(900, "a"));
  await store.pools.background.idle();
  for (const drive of store.set.drives.slice(3)) Object.assign(drive ?? {}, { commitNow: () => false, commit: silent });
  for (const key of keys) await extract(store.pools, key, Buffer.alloc(900, "b"));
  Object.assign(store.set, { hints: null }); // as on a node that does not know what the drive missed
  const found = await Promise.all(keys.map((key) => getBytes(store.pools, key)));
  expect(found.map((bytes) => [...new Set(bytes?.toString())].join(""))).toEqual(keys.map(() => "b"));
});
