/** A drive misreads an xl.meta, once or always: no write and no heal loses anything that it may hold (ADR 0018). */
import { expect, test } from "bun:test";
import { Errno } from "#base/sys/disk.ts";
import { isCorruptMetaError } from "#store/erasure/repair/clear-damage.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { healStore } from "../../support/heal-store.ts";
import { listQuarantine } from "../listed-quarantine.ts";
import { codec, keysWithHints, type ManagedStore, managedStore, signal, unlike } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, listRequest, putBytes, walked } from "../simulated-store.ts";

const V1 = "11111111-1111-4111-8111-111111111111";
const V2 = "22222222-2222-4222-8222-222222222222";
const FIRST = Buffer.alloc(500_000, "first"); // not inline, so that a bit flipped in xl.meta hits no shard
const SECOND = Buffer.alloc(900, "second");

async function flushed(store: ManagedStore): Promise<void> {
  await store.pools.background.idle();
  for (const drive of store.drives) await drive?.flush();
}
async function sizeOf({ pools }: ManagedStore, versionId: string): Promise<number | string | undefined> {
  return await pools.readVersion("bucket", "k", versionId).then(
    (version) => version?.sizeBytes,
    (error: { code: string }) => error.code,
  );
}
function damage(disk: SimulatedDisk, drive: string): void {
  disk.damage(`${drive}/bucket/k/xl.meta`, 40);
}

/** The first version is on all drives but the third. */
async function withoutThird(disk: SimulatedDisk, seed: number): Promise<ManagedStore> {
  const store = await managedStore(disk, seed);
  await store.pools.makeBucket("bucket");
  const lift = disk.fail({ prefix: "/d3", effect: Errno.EROFS });
  await putBytes(store.pools, "k", FIRST, V1);
  await store.pools.background.idle();
  lift();
  return store;
}

for (const effect of ["flip", Errno.EIO] as const)
  test(`a read that goes wrong once (${effect}) under a put takes nothing from the drive`, async () => {
    const disk = SimulatedDisk.create(codec, 1, DRIVES);
    const store = await managedStore(disk, 1);
    await store.pools.makeBucket("bucket");
    await putBytes(store.pools, "k", FIRST, V1);
    await flushed(store);
    for (const drive of ["/d3", "/d4"]) disk.discard(`${drive}/bucket/k`); // the other two have just enough
    disk.fail({ prefix: "/d1/bucket/k/xl.meta", effect, times: 1 });
    await putBytes(store.pools, "k", SECOND, V2);
    await store.pools.background.idle();
    expect(store.hintStore.hasHintsFor(0)).toBe(true);
    expect([await sizeOf(store, V1), await sizeOf(store, V2)]).toEqual([FIRST.length, SECOND.length]);
    await store.replay.round(signal);
    expect({ keysWithHints: keysWithHints(store), differing: await unlike(store, ["k"]) }).toEqual({
      keysWithHints: 0,
      differing: [],
    });
    await store.hintStore.close();
  });

for (let count = 1; count <= DRIVES.length; count++)
  test(`a put succeeds over an xl.meta that ${count} of four drives cannot read, and they get hints`, async () => {
    const disk = SimulatedDisk.create(codec, count, DRIVES);
    const store = await managedStore(disk, count);
    await store.pools.makeBucket("bucket");
    await putBytes(store.pools, "k", FIRST);
    await flushed(store);
    for (const drive of DRIVES.slice(0, count)) damage(disk, drive);
    await putBytes(store.pools, "k", SECOND);
    await store.pools.background.idle();
    expect(DRIVES.map((_, position) => store.hintStore.hasHintsFor(position))).toEqual(DRIVES.map((_, i) => i < count));
    expect((await getBytes(store.pools, "k"))?.equals(SECOND)).toBe(true);
    await store.replay.round(signal);
    expect({ keysWithHints: keysWithHints(store), differing: await unlike(store, ["k"]) }).toEqual({
      keysWithHints: 0,
      differing: [],
    });
    await store.hintStore.close();
  });

test("a drive that lost an xl.meta does not vote against its versions until it has been healed", async () => {
  const disk = SimulatedDisk.create(codec, 7, DRIVES);
  const store = await withoutThird(disk, 7);
  await store.replay.round(signal).then(() => store.hintStore.flush());
  await flushed(store);
  disk.discard("/d3/bucket/k"); // as if it had never received it
  damage(disk, "/d2");
  const drives = store.set.drives as (Drive | null)[];
  const offline = drives[3] as Drive;
  drives[3] = null;
  await putBytes(store.pools, "k", SECOND, V2); // needs all that are there
  await store.pools.background.idle();
  expect([await sizeOf(store, V1), await sizeOf(store, V2)]).toEqual(["ReadQuorum", SECOND.length]);
  await store.replay.round(signal);
  expect({ size: await sizeOf(store, V1), hasHintsFor: store.hintStore.hasHintsFor(1) }).toEqual({
    size: "ReadQuorum",
    hasHintsFor: true,
  });
  drives[3] = offline;
  await store.replay.round(signal);
  expect({ size: await sizeOf(store, V1), keysWithHints: keysWithHints(store) }).toEqual({
    size: FIRST.length,
    keysWithHints: 0,
  });
  expect(await unlike(store, ["k"])).toEqual([]);
  await store.hintStore.close();
});

test("a heal leaves an unreadable xl.meta while an absent drive may know its content", async () => {
  const disk = SimulatedDisk.create(codec, 9, DRIVES);
  const store = await withoutThird(disk, 9);
  Object.assign(store.set, { hints: null }); // the hint for the third drive is lost
  await putBytes(store.pools, "k", SECOND, V2);
  await flushed(store);
  damage(disk, "/d2");
  const drives = store.set.drives as (Drive | null)[];
  const offline = drives[3] as Drive;
  drives[3] = null;
  await healStore(store.pools, { deep: true, signal });
  expect([await sizeOf(store, V1), await sizeOf(store, V2)]).toEqual(["ReadQuorum", SECOND.length]);
  drives[3] = offline;
  expect(await sizeOf(store, V1)).toBe(FIRST.length);
  await healStore(store.pools, { deep: true, signal });
  expect(await unlike(store, ["k"])).toEqual([]);
  await store.hintStore.close();
});

const ALL = listRequest({ allVersions: true });

for (let count = 1; count <= DRIVES.length; count++)
  test(`a key whose xl.meta ${count} of four drives cannot read is deleted, and nothing of it comes back`, async () => {
    const disk = SimulatedDisk.create(codec, count + 20, DRIVES);
    const store = await managedStore(disk, count + 20);
    const { pools } = store;
    await pools.makeBucket("bucket");
    await putBytes(pools, "k", FIRST);
    await putBytes(pools, "other", SECOND);
    await flushed(store);
    for (const drive of DRIVES.slice(0, count)) damage(disk, drive);
    const page = await walked(pools, ALL);
    expect(page.entries.map(({ key, versions }) => [key, versions[0]?.isPlaceholder === true])).toEqual([
      ["k", count > 2],
      ["other", false],
    ]);
    const shown = await walked(pools, listRequest());
    expect(shown.entries.map(({ key }) => key)).toEqual(["k", "other"]);
    if (count > 2) expect(await getBytes(pools, "k").catch((error: { code: string }) => error.code)).toBe("ReadQuorum");
    const remove = () => deleteKey(pools, "k").then(() => "done", isCorruptMetaError);
    if (count > 1) {
      expect(await remove()).toBe(true);
      expect(await pools.clearDamage("bucket", "k", "remove")).toBe(true);
    }
    expect(await remove()).toBe("done");
    await pools.background.idle();
    await store.replay.round(signal);
    expect(await getBytes(pools, "k")).toBe(null);
    expect((await pools.list(ALL)).entries.map(({ key }) => key)).toEqual(["other"]);
    await deleteKey(pools, "other");
    await flushed(store);
    expect(await pools.removeBucket("bucket")).toBe("gone");
    await store.hintStore.close();
  });

test("versions that absent drives may have are not removed, and are read when they are back", async () => {
  const disk = SimulatedDisk.create(codec, 31, DRIVES);
  const store = await managedStore(disk, 31);
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", FIRST);
  await flushed(store);
  damage(disk, "/d1");
  damage(disk, "/d2");
  const drives = store.set.drives as (Drive | null)[];
  const offline = drives.splice(2, 2, null, null);
  expect(await store.pools.clearDamage("bucket", "k", "remove").catch((error: { code: string }) => error.code)).toBe(
    "ReadQuorum",
  );
  drives.splice(2, 2, ...offline);
  expect((await getBytes(store.pools, "k"))?.equals(FIRST)).toBe(true);
  await store.hintStore.close();
});

test("the remainder of a damaged key with versions is quarantined, unless it has to be kept", async () => {
  const disk = SimulatedDisk.create(codec, 33, DRIVES);
  const store = await managedStore(disk, 33);
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", FIRST, V1);
  await flushed(store);
  for (const drive of DRIVES) damage(disk, drive);
  expect(await store.pools.clearDamage("bucket", "k", "keep")).toBe(false);
  expect(await sizeOf(store, V1)).toBe("ReadQuorum");
  expect(await store.pools.clearDamage("bucket", "k", "quarantine")).toBe(true);
  expect(await sizeOf(store, V1)).toBeUndefined();
  const [kept] = await listQuarantine(store.set);
  expect({ path: kept?.version.path, versionId: kept?.version.versionId, positions: kept?.positions }).toEqual({
    path: "k",
    versionId: "damaged",
    positions: [0, 1, 2, 3],
  });
  await store.hintStore.close();
});
