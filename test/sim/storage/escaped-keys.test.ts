/**
 * Keys that MinIO's layout cannot hold are repaired like others: after missed writes, on an empty drive, and where
 * MinIO has stored keys of such names.
 */
import { expect, test } from "bun:test";
import type { Clock } from "#base/sys/clock.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { encodeKey } from "#store/storage/drive/key-path.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { healStore } from "../../support/heal-store.ts";
import { SimulatedClock } from "../../support/seeded.ts";
import { clock, codec, type ManagedStore, managedStore, signal, unlike } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, listRequest, putBytes, walked } from "../simulated-store.ts";

/** A drive that failed is tried again by then. */
const PROBED_MS = 6_000;
const KEYS = ["a", "a/b", "a//b", "/a", "a/../b", "a/xl.meta", "x".repeat(300), "/".repeat(500)];
const PATHS = KEYS.map(encodeKey);
const bodyOf = (key: string): Buffer => Buffer.alloc(key.length % 2 === 0 ? 300_000 : 900, key);

async function opened(disk: SimulatedDisk, seed: number, by: Clock = clock): Promise<ManagedStore> {
  const tables = new MemoryTables();
  const gentle = { ...clock, sleep: () => Promise.resolve() };
  const index = { tables, clock: gentle, rowCache: new RowCache(), warn: () => undefined };
  const store = await managedStore(disk, seed, { index, clock: by });
  for (const drive of store.drives) await drive?.indexed();
  return store;
}
async function flush({ pools, drives }: ManagedStore): Promise<void> {
  await pools.background.idle();
  for (const drive of drives) expect(await drive?.flush()).toBe(true);
}
async function shown({ pools }: ManagedStore): Promise<string[]> {
  const page = await pools.list(listRequest());
  expect(page).toEqual(await walked(pools, listRequest()));
  return page.entries.map(({ key }) => key);
}
const inOrder = (keys: readonly string[]): string[] =>
  [...keys].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));

test("a drive gets the writes and deletes of escaped keys that it missed", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const simulated = new SimulatedClock();
  const store = await opened(disk, 1, simulated);
  await store.pools.makeBucket("bucket");
  for (const key of KEYS) await putBytes(store.pools, key, Buffer.from("old"));
  await store.pools.background.idle();
  const lift = disk.fail({ prefix: "/d3", effect: Errno.EIO });
  for (const key of KEYS.slice(1)) await putBytes(store.pools, key, bodyOf(key));
  await deleteKey(store.pools, KEYS[0] as string);
  await store.pools.background.idle();
  lift();
  await simulated.advance(PROBED_MS);
  expect((await unlike(store, PATHS)).length).toBeGreaterThan(0);
  await store.replay.round(signal);
  expect(await unlike(store, PATHS)).toEqual([]);
  expect(await shown(store)).toEqual(inOrder(KEYS.slice(1)));
});

test("an empty drive gets escaped keys, and they leave nothing behind when their bucket is removed", async () => {
  const disk = SimulatedDisk.create(codec, 2, DRIVES);
  const store = await opened(disk, 2);
  await store.pools.makeBucket("bucket");
  for (const key of KEYS) await putBytes(store.pools, key, bodyOf(key));
  await flush(store);
  await disk.run([step.removeTree("/d2/bucket"), step.removeTree("/d2/.minio.sys/buckets/bucket")]);
  expect((await unlike(store, PATHS)).sort()).toEqual([...PATHS].sort());
  const { healed, failed } = await healStore(store.pools, { deep: false, signal });
  expect({ healed, failed, differing: await unlike(store, PATHS) }).toEqual({
    healed: KEYS.length + 1, // and the bucket
    failed: 0,
    differing: [],
  });
  for (const key of KEYS) {
    expect((await getBytes(store.pools, key))?.equals(bodyOf(key))).toBe(true);
    expect(await store.pools.removeBucket("bucket")).toBe("not-empty");
    await deleteKey(store.pools, key);
  }
  expect(await store.pools.removeBucket("bucket")).toBe("gone");
  for (const drive of DRIVES) expect((await disk.run([step.rmdir(`${drive}/.minio.sys/buckets`)])).error).toBe(0);
});

test("a key that MinIO stored under the name of a layout file is listed, read, replaced and deleted", async () => {
  const disk = SimulatedDisk.create(codec, 3, DRIVES);
  const before = await opened(disk, 3);
  await before.pools.makeBucket("bucket");
  await putBytes(before.pools, "kept/copy", bodyOf("even"));
  await flush(before);
  for (const drive of DRIVES)
    await disk.run([step.rename(`${drive}/bucket/kept/copy`, `${drive}/bucket/kept/xl.meta`)]);
  const store = await opened(disk, 4);
  expect(await shown(store)).toEqual(["kept/xl.meta"]);
  expect((await getBytes(store.pools, "kept/xl.meta"))?.equals(bodyOf("even"))).toBe(true);
  expect(await getBytes(store.pools, "kept")).toBeNull();
  expect(putBytes(store.pools, "kept", Buffer.from("in its way"))).rejects.toThrow("needed drives");
  await putBytes(store.pools, "kept/xl.meta", Buffer.from("new"));
  expect(String(await getBytes(store.pools, "kept/xl.meta"))).toBe("new");
  await deleteKey(store.pools, "kept/xl.meta");
  await flush(store);
  expect(await shown(store)).toEqual([]);
  await putBytes(store.pools, "kept", Buffer.from("free"));
  await putBytes(store.pools, "kept/xl.meta", Buffer.from("beside"));
  await flush(store);
  expect([String(await getBytes(store.pools, "kept")), await shown(store)]).toEqual(["free", ["kept", "kept/xl.meta"]]);
});

test("half of the drives can read every key, and prove none absent", async () => {
  const disk = SimulatedDisk.create(codec, 5, DRIVES);
  const store = await opened(disk, 5, new SimulatedClock());
  await store.pools.makeBucket("bucket");
  for (const key of KEYS) await putBytes(store.pools, key, bodyOf(key));
  await flush(store);

  const { pools } = await opened(disk, 6, new SimulatedClock());
  for (const prefix of ["/d3", "/d4"]) disk.fail({ prefix, effect: Errno.EIO });

  for (const key of KEYS) expect([key, (await getBytes(pools, key))?.equals(bodyOf(key))]).toEqual([key, true]);
  await expect(getBytes(pools, "other/xl.meta")).rejects.toThrow("quorum");
});
