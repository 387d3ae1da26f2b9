/** A committed version with fewer than k shards is lost, not absent: it is listed, and reading it says so. */
import { expect, test } from "bun:test";
import { recheckPrefix } from "#store/erasure/list/stale-rows.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { reconcileKey } from "#store/erasure/protocol/reconcile-key.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { IndexOptions } from "#store/storage/index/drive-index.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { seededRng } from "../../support/seeded.ts";
import { clock, codec } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  deleteKey,
  expireVersions,
  getBytes,
  listRequest,
  mounts,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  simulatedStore,
} from "../simulated-store.ts";

const DRIVES = mounts(6);
const KEY = { bucket: "bucket", path: "k" };
const BODIES = { inline: Buffer.alloc(900, "small"), files: Buffer.alloc(700_000, "large") };
const MISSED = "0c9a41d7-52b3-4f6e-8a17-6d2e9b3c7f10";
const NEWER = "5bd2f0c1-7a0e-4c0e-9d55-0f3a8c1e2b44";

/** A set of 4 + 2 with the object `k`. `open` restarts the store, without the drives at these positions. */
async function setWith(body: Buffer, index?: IndexOptions) {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  let seed = 0;
  const open = async (without: readonly number[] = []): Promise<SimulatedStore> => {
    const runtime = { clock, rng: seededRng(++seed), ...(index === undefined ? {} : { index }) };
    const store = await simulatedStore(codec, disk, runtime, { pools: [DRIVES], parity: 2, without });
    for (const drive of store.drives) await drive?.indexed();
    return store;
  };
  const store = await open();
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", body);
  await store.close();
  const removeFrom = (drives: readonly string[]): void => {
    for (const drive of drives) disk.discard(`${drive}/bucket/k`);
  };
  return { disk, open, removeFrom };
}

async function shown({ pools }: SimulatedStore): Promise<{ read: string; listed: string[] }> {
  const read = await getBytes(pools, "k").then(
    (bytes) => (bytes === null ? "absent" : "readable"),
    (error: { code: string }) => error.code,
  );
  return { read, listed: (await pools.list(listRequest())).entries.map(({ key }) => key) };
}

test.each(Object.entries(BODIES))("%s: three of six copies are listed as lost, and can be deleted", async (_, body) => {
  const { open, removeFrom } = await setWith(body);
  removeFrom(DRIVES.slice(0, 3));
  const store = await open();
  expect(await shown(store)).toEqual({ read: "ShardsLost", listed: ["k"] });
  await deleteKey(store.pools, "k");
  expect(await shown(store)).toEqual({ read: "absent", listed: [] });
});

test.each(Object.entries(BODIES))("%s: a version that an offline drive can complete is not lost", async (_, body) => {
  const { open, removeFrom } = await setWith(body);
  removeFrom(DRIVES.slice(0, 2));
  expect(await shown(await open([5]))).toEqual({ read: "ReadQuorum", listed: ["k"] });
});

test.each(Object.entries(BODIES))("%s: a heal keeps a lost version from becoming absent", async (_, body) => {
  const { open, removeFrom } = await setWith(body);
  removeFrom(DRIVES.slice(2));
  const store = await open();
  for (const position of [2, 3, 4, 5]) store.set.rebuilding.add(position);
  await expect(getBytes(store.pools, "k")).rejects.toMatchObject({ code: "ShardsLost" });
  const heal = () => healKey(store.set, KEY, store.pools.locks, { deep: false });
  expect(await heal()).toMatchObject({ lacking: [], lost: [{ versionId: "null" }] });
  store.set.rebuilding.clear();
  expect(await shown(store)).toEqual({ read: "ShardsLost", listed: ["k"] });
  expect(await heal()).toMatchObject({ healed: [], lacking: [], lost: [{ versionId: "null" }] });
});

test.each(Object.entries(BODIES))("%s: a lost version can expire", async (_, body) => {
  const { open, removeFrom } = await setWith(body);
  removeFrom(DRIVES.slice(0, 3));
  const { pools } = await open();
  await putBytes(pools, "k", BODIES.inline, NEWER);

  expect(await expireVersions(pools, "k", ["null"])).toEqual(["null"]);
  expect(await pools.readAllVersions("bucket", "k")).toMatchObject([{ versionId: NEWER }]);
});

test("a lost version does not keep the other versions of its key from being healed", async () => {
  const { disk, open, removeFrom } = await setWith(BODIES.files);
  removeFrom(DRIVES.slice(0, 3));
  const writer = await open();
  await putBytes(writer.pools, "k", BODIES.inline, NEWER);
  await writer.close();
  disk.discard("/d1/bucket/k");
  const healer = await open();
  await healKey(healer.set, KEY, healer.pools.locks, { deep: false });
  await healer.close();
  expect(await getBytes((await open([4, 5])).pools, "k")).toEqual(BODIES.inline);
});

function newIndex(): IndexOptions {
  return { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn: () => undefined };
}

test.each(Object.entries(BODIES))(
  "%s: one of six copies is lost, not absent, also after a recheck",
  async (_, body) => {
    const { open, removeFrom } = await setWith(body, newIndex());
    removeFrom(DRIVES.slice(1));
    const store = await open();
    await recheckPrefix(store.set, { bucket: "bucket", prefix: "k" }, NO_SIGNAL);
    expect(await store.pools.removeBucket("bucket")).toBe("not-empty");
    expect(await shown(store)).toEqual({ read: "ShardsLost", listed: ["k"] });
    const healed = await healKey(store.set, KEY, store.pools.locks, { deep: false });
    expect(healed).toMatchObject({ healed: [1, 2, 3, 4, 5], lost: [{ versionId: "null" }] });
    await deleteKey(store.pools, "k");
    expect(await shown(store)).toEqual({ read: "absent", listed: [] });
  },
);

test.each([0, 1])("one of six copies can be deleted without a heal, if drive %i has promised more", async (ahead) => {
  const { open, removeFrom } = await setWith(BODIES.inline, newIndex());
  removeFrom(DRIVES.slice(1));
  const store = await open();
  const { highest } = await readKey(store.set, KEY, true);
  await store.drives[ahead]?.fence(KEY, highest + 1n);

  await deleteKey(store.pools, "k");
  expect(await shown(store)).toEqual({ read: "absent", listed: [] });
});

test("a version whose xl.meta is damaged or gone on most drives is recovered from their shard files", async () => {
  const { disk, open } = await setWith(BODIES.files, newIndex());
  for (const drive of DRIVES.slice(1, 4)) disk.discard(`${drive}/bucket/k/xl.meta`);
  for (const drive of DRIVES.slice(4)) disk.cut(`${drive}/bucket/k/xl.meta`, 20);
  const store = await open();
  expect(await shown(store)).toEqual({ read: "ShardsLost", listed: ["k"] });
  await healKey(store.set, KEY, store.pools.locks, { deep: false });
  expect(await getBytes(store.pools, "k")).toEqual(BODIES.files);
});

test("the copies on drives that missed a removal are not mistaken for a lost version", async () => {
  const { open } = await setWith(BODIES.inline, newIndex());
  const remover = await open([0, 1]);
  await deleteKey(remover.pools, "k");
  await remover.close();
  expect(await shown(await open())).toEqual({ read: "absent", listed: [] });
});

test("a version is lost, not absent, if the drive that missed it has received a later one", async () => {
  const { open, removeFrom } = await setWith(BODIES.inline);
  const first = await open([2]);
  await putBytes(first.pools, "k", BODIES.files, MISSED);
  await first.close();
  const second = await open();
  await putBytes(second.pools, "k", BODIES.inline, NEWER);
  await second.close();
  removeFrom(DRIVES.slice(3));
  const { set } = await open();
  for (const position of [3, 4, 5]) set.rebuilding.add(position);
  const { states } = await readKey(set, KEY, true);
  const versions = (behind: ReadonlySet<number> | null): string[] =>
    reconcileKey(set, KEY, states, behind).reading.merged.versions.map(({ header }) => header.versionId);
  expect(versions(new Set([2]))).toContain(MISSED);
  expect(versions(null)).not.toContain(MISSED); // without a hint, the drive may have received its removal
});
