/** Scanner, scrub and quarantine on simulated drives: they repair what is damaged and leave the rest alone. */
import { expect, spyOn, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { Errno, Ignore, step } from "#base/sys/disk.ts";
import { recheckRow } from "#store/erasure/list/stale-rows.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { countQuarantine, dropQuarantined, restoreQuarantined } from "#store/erasure/repair/quarantine-version.ts";
import type { HealJobs, ScannerTotals } from "#store/heal/heal-jobs.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import { quarantinedIn, quarantineText } from "#store/heal/quarantine-report.ts";
import type { Drive, LocalAccess } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { listQuarantine, quarantinedOn } from "../listed-quarantine.ts";
import { clock, codec, type ManagedStore, managedStore, quietLog, signal, unlike, upkeepOf } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, deleteKey, getBytes, putBytes, tagKey } from "../simulated-store.ts";

const FOR_EVER = 2 ** 52;
const UUID = "77777777-7777-4777-8777-777777777777";
const BIG = Buffer.alloc(700_000, "big ");

interface Scanner {
  readonly totals: ScannerTotals;
  round(signal: AbortSignal): Promise<void>;
}
interface Scanned extends ManagedStore {
  readonly disk: SimulatedDisk;
  readonly tables: MemoryTables;
  readonly queue: HealQueue;
  readonly scrub: NonNullable<HealJobs["scrub"]>;
  scanner(graceMs?: number, staleUploadMs?: number): Scanner;
  /** One round, and the repairs that it requested. */
  scan(graceMs?: number): Promise<Scanner["totals"]>;
}

async function scanned(seed: number): Promise<Scanned> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  const tables = new MemoryTables();
  const gentle = { ...clock, sleep: () => Promise.resolve() };
  const index = { tables, clock: gentle, rowCache: new RowCache(), warn: () => undefined };
  const store = await managedStore(disk, seed, { index });
  for (const drive of store.drives) await drive?.indexed();
  await store.pools.makeBucket("bucket");
  const queue = new HealQueue(clock, quietLog);
  queue.start(async (damage) => {
    const how = { deep: damage.why === "shard" };
    return (await healKey(store.set, damage, store.pools.locks, how)).healed.length;
  });
  const scanner = (scanGraceMs = 0, staleUploadMs = FOR_EVER): Scanner => {
    const jobs = upkeepOf(store, { scanGraceMs, staleUploadMs });
    return {
      get totals() {
        return jobs.scanned;
      },
      round: (end) => jobs.scanner.round(end).then(() => jobs.sweep.round(end)),
    };
  };
  const scan = async (graceMs = 0): Promise<Scanner["totals"]> => {
    store.damage.length = 0;
    const one = scanner(graceMs);
    await one.round(signal);
    for (const damage of store.damage) queue.report(damage);
    await queue.idle();
    return one.totals;
  };
  const scrub = store.maintenance.scrub as Scanned["scrub"];
  return { ...store, disk, tables, queue, scrub, scanner, scan };
}

/** Writes, so that the tree and not the logs have it. */
async function filled(seed: number): Promise<Scanned> {
  const store = await scanned(seed);
  for (const key of ["a/big", "a/b/big", "big"]) await putBytes(store.pools, key, BIG);
  for (const key of ["a/small", "small"]) await putBytes(store.pools, key, Buffer.alloc(900, key));
  await flush(store);
  return store;
}
async function flush({ pools, drives }: ManagedStore): Promise<void> {
  await pools.background.idle();
  for (const drive of drives) expect(await drive?.flush()).toBe(true);
}
const KEYS = ["a/big", "a/b/big", "big", "a/small", "small"];

async function dataDirOf({ set }: ManagedStore, path: string, position: number): Promise<string> {
  const state = await set.drives[position]?.read({ bucket: "bucket", path });
  if (state?.ok !== true || state.value.meta === null) throw new Error(`no ${path} on drive ${position}`);
  return [...XlMeta.decode(state.value.meta).dataDirs()][0] as string;
}
async function isThere(disk: SimulatedDisk, path: string): Promise<boolean> {
  return (await disk.run([step.stat(path)])).error === 0;
}

test("a round leaves a healthy set unchanged, and reports its counts", async () => {
  const store = await filled(1);
  const totals = await store.scan();
  expect(totals).toMatchObject({ objects: 5, versions: 5, damaged: 0, orphans: 0, staged: 0, indexRows: 0, rounds: 1 });
  expect(store.queue.healed).toBe(0);
});

test("a round finds and restores a data directory, a key and an xl.meta that one drive lost", async () => {
  const store = await filled(2);
  const { disk } = store;
  await disk.run([step.removeTree(`/d2/bucket/a/big/${await dataDirOf(store, "a/big", 1)}`)]);
  await disk.run([step.removeTree("/d3/bucket/a/b/big")]);
  await disk.run([step.unlink("/d4/bucket/small/xl.meta")]);
  expect((await unlike(store, KEYS)).sort()).toEqual(["a/b/big", "a/big", "small"]);
  const totals = await store.scan();
  expect(totals.damaged).toBe(3);
  expect(await unlike(store, KEYS)).toEqual([]);
});

test("the scrub finds a flipped bit, which the scanner does not, and it is healed", async () => {
  const store = await filled(3);
  const { disk } = store;
  const path = `/d1/bucket/big/${await dataDirOf(store, "big", 0)}/part.1`;
  const bytes = new Uint8Array(1_000_000);
  const { results } = await disk.run([step.readFile(path, bytes)]);
  const content = bytes.slice(0, results[0]);
  content[5_000] = (content[5_000] as number) ^ 4;
  await disk.run([step.unlink(path), step.writeFile(path, content)]);
  expect((await store.scan()).damaged).toBe(0);
  await store.scrub.round(signal);
  expect(store.scrub.jobs[0]?.totals).toMatchObject({ damaged: 1, objects: 5 });
  for (const damage of store.damage) store.queue.report(damage);
  await store.queue.idle();
  expect(await unlike(store, KEYS)).toEqual([]);
  expect((await getBytes(store.pools, "big"))?.equals(BIG)).toBe(true);
});

test("the scrub reports no damage that a second inspection does not confirm", async () => {
  const { set, scrub } = await filled(3);
  const drive = set.drives[0] as Drive;
  const key = { bucket: "bucket", path: "big" };
  const before = await drive.read({ bucket: "bucket", path: "never written" });
  const local = drive.local as LocalAccess;
  const readNow = local.readNow.bind(local);
  let lagging = 1; // the drive responds once as if the commit had not reached it yet
  spyOn(local, "readNow").mockImplementation((asked) =>
    asked.path === key.path && before.ok && lagging-- > 0 ? before.value : readNow(asked),
  );
  await scrub.round(signal);
  expect(lagging).toBeLessThan(0);
  expect(scrub.jobs[0]?.totals).toMatchObject({ damaged: 0, objects: 5 });
});

test("the scrub does not count a write that a drive is known to have missed as damage", async () => {
  const { disk, pools, scrub } = await scanned(3);
  const lift = disk.fail({ prefix: "/d1", effect: Errno.EROFS });
  await putBytes(pools, "missed", BIG);
  lift();
  await pools.background.idle();

  await scrub.round(signal);
  expect(scrub.jobs[0]?.totals).toMatchObject({ damaged: 0, objects: 1 });
});

test("data that no version names is removed when it is old enough, and nothing similar is", async () => {
  const store = await filled(4);
  const { disk } = store;
  const at = (path: string): string => `/d2/bucket/${path}/${UUID}`;
  for (const path of ["big", "a", "gone"])
    await disk.run([step.mkdirPath(at(path), "/d2/bucket"), step.writeFile(`${at(path)}/part.1`, BIG)]);
  await putBytes(store.pools, `${UUID}/x`, Buffer.alloc(10)); // a prefix that is named like one
  await putBytes(store.pools, `mine/${UUID}/part.1`, BIG);
  await flush(store);
  expect((await store.scan(FOR_EVER)).orphans).toBe(0);
  expect((await store.scan()).orphans).toBe(3);
  for (const path of ["big", "a", "gone"]) expect(await isThere(disk, at(path))).toBe(false);
  expect(await unlike(store, [...KEYS, `${UUID}/x`, `mine/${UUID}/part.1`])).toEqual([]);
  expect((await getBytes(store.pools, `mine/${UUID}/part.1`))?.equals(BIG)).toBe(true);
});

test("data of a version that an unresponsive drive may reference are not orphans", async () => {
  const store = await filled(5);
  await store.disk.run([step.mkdirPath(`/d2/bucket/big/${UUID}`, "/d2/bucket")]);
  const lifts = ["/d3", "/d4"].map((prefix) => store.disk.fail({ prefix, effect: Errno.EIO }));
  const scanner = store.scanner();
  await scanner.round(signal);
  expect(scanner.totals.orphans).toBe(0);
  for (const lift of lifts) lift();
});

test("old leftovers in tmp are removed, and staged data, marks and foreign files stay", async () => {
  const store = await filled(6);
  const { disk, drives } = store;
  const tmp = "/d1/.minio.sys/tmp";
  const other = "88888888-8888-4888-8888-888888888888";
  const old = [`${UUID}.${other}`, UUID, `.trash/${UUID}`];
  const kept = ["a-folder-of-minio", `${UUID}.x`, "sherd-index"];
  await disk.run([step.mkdir(`${tmp}/${old[0]}`), step.writeFile(`${tmp}/${old[0]}/part.1`, BIG)]);
  await disk.run([step.writeFile(`${tmp}/${old[1]}`, BIG), step.mkdir(`${tmp}/${old[2]}`)]);
  await disk.run(kept.map((name) => step.mkdir(`${tmp}/${name}`, Ignore.eexist)));
  const staged = await drives[0]?.stageWhole(other, UUID, 1, BIG);
  expect(staged?.ok).toBe(true);
  expect((await store.scan(FOR_EVER)).staged).toBe(0);
  expect((await store.scan()).staged).toBe(3);
  for (const name of old)
    expect({ name, isThere: await isThere(disk, `${tmp}/${name}`) }).toEqual({ name, isThere: false });
  for (const name of [...kept, `${other}.${UUID}`])
    expect({ name, isThere: await isThere(disk, `${tmp}/${name}`) }).toEqual({ name, isThere: true });
});

test("a drive that could not rename the data of a write gets it again, and the next round finds no damage", async () => {
  const store = await filled(7);
  const lift = store.disk.fail({ prefix: "/d1/bucket", effect: Errno.EIO });
  await putBytes(store.pools, "late", BIG);
  lift();
  await store.replay.round(signal);
  await store.scan();
  expect(await unlike(store, [...KEYS, "late"])).toEqual([]);
});

test("missing, surplus and wrong rows of the index are corrected", async () => {
  const store = await filled(8);
  const table = await store.tables.open("/d2/.minio.sys/sherd/index.db");
  if (typeof table === "string") throw new Error(table);
  const row = { group: "bucket", own: "1", extra: null, counts: [] };
  await table.write({
    dropped: [],
    changes: [
      { ...row, key: "a/big", value: null },
      { ...row, key: "nowhere", value: "what was" },
      { ...row, key: "small", value: "something else" },
    ],
    notes: {},
  });
  const keysOf = (): readonly string[] =>
    table
      .range({ group: "bucket", from: "", inclusive: false, before: null, limit: 100, withExtra: false })
      .map(({ key, value }) => `${key} ${value.length > 20}`);
  expect(keysOf()).not.toContain("a/big true");
  expect((await store.scan()).indexRows).toBe(3);
  await store.drives[1]?.usage("bucket"); // waits until the pending rows are written
  expect([...keysOf()].sort()).toEqual([...KEYS.map((key) => `${key} true`)].sort());
  expect((await store.scan()).indexRows).toBe(0);
});

test("a round finds a damaged index file, which is rebuilt", async () => {
  const store = await filled(9);
  store.tables.damaged.add("/d3/.minio.sys/sherd/index.db");
  await store.scan();
  await store.drives[2]?.indexed();
  expect((await store.scan()).indexRows).toBe(0);
  const answer = await store.drives[2]?.list({
    bucket: "bucket",
    prefix: "",
    delimiter: "",
    after: "",
    inclusive: false,
    limit: 100,
    allVersions: false,
  });
  expect(answer?.ok === true && answer.value?.entries.length).toBe(5);
});

// ---- quarantine

/** A key that only the first drive has, and that no index of the others knows: as a delete that it missed leaves it. */
async function dangling(seed: number, path: string): Promise<Scanned> {
  const store = await filled(seed);
  const { disk } = store;
  for (const drive of DRIVES.slice(1)) await disk.run([step.removeTree(`${drive}/bucket/${path}`)]);
  await recheckRow(store.set, "bucket", path);
  return store;
}

test("a version that most drives have lost is not quarantined", async () => {
  const store = await filled(10);
  for (const drive of DRIVES.slice(1)) await store.disk.run([step.removeTree(`${drive}/bucket/big`)]);
  for (let i = 0; i < 3; i++) expect((await store.scan()).quarantined).toBe(0);
  await expect(getBytes(store.pools, "big")).rejects.toMatchObject({ code: "ShardsLost" });
});

for (const path of ["big", "small"]) {
  test(`a version on too few drives is quarantined when it was seen twice, and can be restored: ${path}`, async () => {
    const store = await dangling(10, path);
    const { disk, pools, set } = store;
    const whole = (await disk.run([step.stat(`/d1/bucket/${path}/xl.meta`)])).error;
    expect({ whole, bytes: await getBytes(pools, path) }).toEqual({ whole: 0, bytes: null });
    expect((await store.scan()).quarantined).toBe(0);
    expect((await store.scan()).quarantined).toBe(1);
    await flush(store);
    expect(await isThere(disk, `/d1/bucket/${path}`)).toBe(false);
    const [kept] = await listQuarantine(set);
    expect(kept).toMatchObject({ version: { bucket: "bucket", path, versionId: "null" }, positions: [0] });
    const id = kept?.version.id as string;
    const drives = await set.each(async (drive) =>
      good({ endpoint: drive.endpoint, found: await quarantinedOn(drive) }),
    );
    expect(quarantineText(drives.flatMap((drive) => (drive.ok ? [drive.value] : [])))).toContain(
      `${id}  bucket/${path}  version null`,
    );
    expect(await restoreQuarantined(set, id, pools.locks)).toBe(1);
    expect(await listQuarantine(set)).toEqual([]);
    await flush(store);
    expect(await isThere(disk, `/d1/bucket/${path}/xl.meta`)).toBe(true);
    if (path === "big")
      expect(await isThere(disk, `/d1/bucket/big/${await dataDirOf(store, "big", 0)}/part.1`)).toBe(true);
  });
}

test("a large quarantine is counted in pages, and no request reads more versions than it needs", async () => {
  const store = await dangling(10, "small");
  const { disk, pools, set } = store;
  await store.scan();
  await store.scan();
  const id = (await listQuarantine(set))[0]?.version.id as string;

  const others = Array.from({ length: 5_000 }, (_, i) => `/d2/.minio.sys/sherd/quarantine/z${i}`);
  await disk.run(others.map((path) => step.mkdirPath(path, "/d2")));
  const drives = set.drives as readonly Drive[];
  const whole = drives.map(({ maintenance }) => spyOn(maintenance, "noteNames"));

  expect(await countQuarantine(set)).toBe(5_001);
  expect(await quarantinedIn(set, 1)).toMatchObject([{ id, key: "small" }]);
  expect(await restoreQuarantined(set, id, pools.locks)).toBe(1);
  expect(await dropQuarantined(set, "z7")).toBe(1);
  expect(await dropQuarantined(set, "../log")).toBe(0);
  expect(await countQuarantine(set)).toBe(4_999);
  expect(whole.flatMap((spy) => spy.mock.calls)).toEqual([]);
});

test("a quarantined version can be read again when another drive with a shard of it is back", async () => {
  const store = await filled(11);
  const { disk, pools, set } = store;
  const aside = `/d2/aside`;
  await disk.run([step.rename("/d2/bucket/big", aside)]);
  for (const drive of ["/d3", "/d4"]) await disk.run([step.removeTree(`${drive}/bucket/big`)]);
  await recheckRow(set, "bucket", "big");
  await store.scan();
  expect((await store.scan()).quarantined).toBe(1);
  await flush(store);
  await disk.run([step.rename(aside, "/d2/bucket/big")]);
  const [kept] = await listQuarantine(set);
  expect(await restoreQuarantined(set, kept?.version.id as string, pools.locks)).toBe(1);
  expect((await getBytes(pools, "big"))?.equals(BIG)).toBe(true);
});

test("no version is quarantined while it is recent, has a hint, or a drive is offline", async () => {
  const store = await dangling(12, "big");
  for (let i = 0; i < 3; i++) expect((await store.scan(FOR_EVER)).quarantined).toBe(0);
  const drives = store.set.drives as (ManagedStore["drives"][number] | null)[];
  const offline = drives[3] as ManagedStore["drives"][number];
  drives[3] = null;
  expect((await store.scan()).quarantined).toBe(0);
  drives[3] = offline;
  store.hintStore.addHint({ key: { bucket: "bucket", path: "big" }, stamp: clock.nowNs(), removed: [] }, [1]);
  expect((await store.scan()).quarantined).toBe(0);
  expect(await listQuarantine(store.set)).toEqual([]);
  expect(await isThere(store.disk, "/d1/bucket/big/xl.meta")).toBe(true);
});

test("rounds during writes and deletes lose no key", async () => {
  const store = await filled(13);
  const { pools } = store;
  const model = new Map<string, Buffer>();
  const client = async (): Promise<void> => {
    for (let i = 0; i < 60; i++) {
      const key = `k${i % 7}`;
      const bytes = Buffer.alloc(i % 3 === 0 ? 500_000 : 700, `${i} `);
      await putBytes(pools, key, bytes);
      model.set(key, bytes);
      if (i % 5 === 4) await tagKey(pools, key, `t=${i}`);
      if (i % 11 === 10) {
        await deleteKey(pools, key);
        model.delete(key);
      }
    }
  };
  const rounds = async (): Promise<void> => {
    for (let i = 0; i < 4; i++) await Promise.all([store.scan(), store.scrub.round(signal)]);
  };
  await Promise.all([client(), rounds()]);
  await flush(store);
  expect(await listQuarantine(store.set)).toEqual([]);
  for (const [key, bytes] of model) expect((await getBytes(pools, key))?.equals(bytes)).toBe(true);
  const totals = await store.scan();
  expect({ quarantined: totals.quarantined, indexRows: totals.indexRows, orphans: totals.orphans }).toEqual({
    quarantined: 0,
    indexRows: 0,
    orphans: 0,
  });
  expect(await unlike(store, [...KEYS, ...model.keys()])).toEqual([]);
});

// ---- uploads

test("an upload expires some time after its last part, however old its beginning is", async () => {
  const store = await filled(14);
  const { pools } = store;
  const begin = () =>
    pools.createUpload({
      bucket: "bucket",
      key: "up",
      versionId: "null",
      storageClass: "STANDARD",
      metaUsr: new Map(),
      metaSys: new Map(),
    });
  await begin();
  await begin();
  await pools.background.idle();
  expect(await Array.fromAsync(pools.listUploads("bucket", ""))).toHaveLength(2);
  const young = store.scanner(0, 3_600_000);
  await young.round(signal);
  expect({
    uploads: young.totals.uploads,
    length: (await Array.fromAsync(pools.listUploads("bucket", ""))).length,
  }).toEqual({
    uploads: 0,
    length: 2,
  });
  const uptime = spyOn(store.set.clock, "elapsedMs").mockReturnValue(clock.elapsedMs());
  const restarted = store.scanner(FOR_EVER, 1);
  await restarted.round(signal).finally(() => uptime.mockRestore());
  expect(restarted.totals.uploads, "after a start, clients get time to resume").toBe(0);
  const old = store.scanner(0, -1000);
  await old.round(signal);
  expect({
    uploads: old.totals.uploads,
    length: (await Array.fromAsync(pools.listUploads("bucket", ""))).length,
  }).toEqual({
    uploads: 2,
    length: 0,
  });
});
