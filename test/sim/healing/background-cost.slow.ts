/** What background work costs slow drives that are healthy: reads for each key and round, and the share of the time. */
import { expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { signal, unlike, upkeepOf } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { DRIVES, putBytes } from "../simulated-store.ts";
import { SHAPES, TimedStore } from "../timed-store.ts";

const HOUR_MS = 3_600_000;
const SEEK_MS = 8;
const BUSY = { load: { inFlight: 1, begun: 0 } };
/** More than one stretch of a walk, whose order differs from that of the index. */
const FOLDERS = ["a", "a-b", "a.c"];
const KEYS = FOLDERS.flatMap((folder) => Array.from({ length: 50 }, (_, i) => `${folder}/${10 + i}.txt`));
const DIRECTORIES = FOLDERS.length + KEYS.length;
const SAMPLED = { scanRound: { rows: 1_000, directories: 40 } };

interface Lab {
  readonly at: TimedStore;
  readonly tables: MemoryTables;
  readonly clients: { areActive: boolean };
}

async function filled(keys = KEYS): Promise<Lab> {
  const tables = new MemoryTables();
  const clients = { areActive: false };
  const index = { tables, rowCache: new RowCache(), warn: () => undefined, hasClients: () => clients.areActive };
  const at = await TimedStore.open(SHAPES["one set"], index);
  await at.run(Promise.all(keys.map((key) => putBytes(at.store.pools, key, Buffer.alloc(9)))));
  await at.restart();
  return { at, tables, clients };
}

/** The drive reads one xl.meta after the other, each in SEEK_MS. */
function slowDrive({ disk, clock }: TimedStore, drive = "/d1"): { reads: number; waitingMax: number } {
  const counts = { reads: 0, waitingMax: 0 };
  let freeAtMs = 0;
  const effect = (): Promise<void> => {
    const nowMs = clock.elapsedMs();
    freeAtMs = Math.max(freeAtMs, nowMs) + SEEK_MS;
    counts.reads++;
    counts.waitingMax = Math.max(counts.waitingMax, (freeAtMs - nowMs) / SEEK_MS);
    return clock.sleep(freeAtMs - nowMs);
  };
  disk.fail({ prefix: `${drive}/bucket`, ops: [Op.readFile], effect });
  return counts;
}

async function takeOver({ disk }: TimedStore): Promise<void> {
  for (const drive of DRIVES)
    await disk.run(["tmp", "sherd"].map((name) => step.removeTree(`${drive}/.minio.sys/${name}`)));
}

async function writeRows(
  tables: MemoryTables,
  drive: string,
  group: string,
  rows: readonly { readonly key: string; readonly value: string | null }[],
): Promise<void> {
  const table = await tables.open(`${drive}/.minio.sys/sherd/index.db`);
  if (typeof table === "string") throw new Error(table);

  const changes = rows.map((row) => ({ ...row, group, own: "1", extra: null, counts: [] }));
  await table.write({ dropped: [], changes, notes: {} });
}

async function rowsOf({ store }: TimedStore): Promise<string[][]> {
  const range = { bucket: "bucket", after: "", last: null, limit: 1_000 };
  const responses = await store.set.each((drive) => drive.maintenance.indexRange(range, true));
  return responses.map((one) => [...((one.ok ? one.value?.rows : null) ?? [])].map((row) => row.join(" ")));
}

test("the scrub reads a key once to walk it and once to inspect it, and never for the index", async () => {
  const { at } = await filled();
  const drive = slowDrive(at);
  await at.run(upkeepOf(at.store).scrub?.round(signal));
  expect(drive.reads).toBe(DIRECTORIES + KEYS.length);
});

test("each round of the scanner reads only its sample, and the samples cover the set, also across restarts", async () => {
  const { at } = await filled([...KEYS, ...KEYS.map((key) => `z${key}`)]);
  const drive = slowDrive(at);

  const visited: number[] = [];
  for (let round = 0; round < 8; round++) {
    if (round === 3) await at.restart();
    const jobs = upkeepOf(at.store, SAMPLED);
    drive.reads = 0;
    await at.run(jobs.scanner.round(signal));

    visited.push(jobs.scanned.objects);
    expect(drive.reads).toBeLessThan(128 + 40 + 5); // a stretch, the sample, and the way to the cursor
  }
  expect(Math.max(...visited)).toBe(40);
  expect(visited.reduce((sum, objects) => sum + objects)).toBe(2 * KEYS.length);
});

test("the rounds compare the indexes part by part, and heal a key that no sample has reached", async () => {
  const { at, tables } = await filled(["a", "b", "c"]);
  await at.run(at.store.pools.makeBucket("alpha"));
  for (const drive of DRIVES) await writeRows(tables, drive, "alpha", [{ key: "first", value: "row" }]);
  await at.disk.run([step.removeTree("/d2/bucket/c")]);
  await writeRows(tables, "/d2", "bucket", [{ key: "c", value: null }]);

  const jobs = upkeepOf(at.store, { scanRound: { rows: 1, directories: 1 } });
  for (const lacking of [["c"], []]) {
    await at.run(jobs.scanner.round(signal));
    expect(await at.run(unlike(at.store, ["c"]))).toEqual(lacking);
  }
});

test("a sample goes on while it finds damage, and a report that the heal queue has lost has all keys visited", async () => {
  const { at } = await filled();
  const whole = upkeepOf(at.store, SAMPLED);
  whole.scanner.wake("forced");
  await at.run(whole.scanner.round(signal));
  expect(whole.scanned.objects).toBe(KEYS.length);

  for (const key of KEYS) await at.disk.run([step.unlink(`/d2/bucket/${key}/xl.meta`)]);
  const jobs = upkeepOf(at.store, SAMPLED);
  await at.run(jobs.scanner.round(signal));
  expect(jobs.scanned.damaged).toBe(KEYS.length);
});

test("the scrub corrects missing, wrong and surplus rows, wherever the walk has their keys", async () => {
  const odd = ["a/", "a//b", "a-b/xl.meta", "a b", "a0"];
  const { at, tables } = await filled([...KEYS, ...odd]);
  const before = await at.run(rowsOf(at));

  const surplus = [" ", "a-", "a-b/0", "a.", "a.c/99", "a/0", "a/99", "a//c", "gone/", "gone/deep/er", "zz"];
  const missing = [...odd, ...KEYS.filter((_, i) => i % 7 === 0)];
  const write = (drive: string, keys: readonly string[], value: string | null): Promise<void> =>
    writeRows(
      tables,
      drive,
      "bucket",
      keys.map((key) => ({ key, value })),
    );
  await write("/d1", surplus, "what was");
  await write("/d2", missing, null);
  await write("/d3", missing, "something else");

  const jobs = upkeepOf(at.store);
  await at.run(jobs.scrub?.round(signal));
  expect(await at.run(rowsOf(at))).toEqual(before);
  expect(jobs.scanned.indexRows).toBe(surplus.length + 2 * missing.length);
});

test("the scrub removes orphans, and quarantines what it finds dangling twice", async () => {
  const { at } = await filled(["kept", "dangling"]);
  const orphan = "/d2/bucket/gone/77777777-7777-4777-8777-777777777777";
  await at.disk.run([step.mkdirPath(orphan, "/d2/bucket"), step.writeFile(`${orphan}/part.1`, Buffer.alloc(9))]);
  for (const drive of DRIVES.slice(1)) await at.disk.run([step.removeTree(`${drive}/bucket/dangling`)]);
  await at.run(at.store.set.each((drive) => drive.maintenance.recheckRow("bucket", "dangling")));

  const jobs = upkeepOf(at.store, { scrubDays: 1 / 24 / 3_600 });
  for (let pass = 0; pass < 2; pass++) {
    await at.time.pass(1_000);
    await at.run(jobs.scrub?.round(signal));
  }
  expect(jobs.scanned).toMatchObject({ orphans: 1, quarantined: 1 });
});

test.each([
  ["the scanner without clients", "scanner", {}, 0.9, 1.01],
  ["the scanner beside clients", "scanner", BUSY, 0.09, 0.11],
  ["a scrub beside clients that cannot keep its period", "scrub", BUSY, 0.17, 0.22],
] as const)("%s takes its share of a slow drive's time", async (_, job, load, least, most) => {
  const { at } = await filled();
  for (const drive of at.store.set.drives)
    Object.assign(drive as Drive, { space: () => Promise.resolve(good({ usedBytes: 1e12 })) });
  const drive = slowDrive(at);

  const startedMs = at.time.now;
  await at.run(upkeepOf(at.store, { scrubDays: 1e-6 }, load)[job]?.round(signal));
  expect((drive.reads * SEEK_MS) / (at.time.now - startedMs)).toBeWithin(least, most);
});

test("after a takeover only the index build walks, and it yields to clients", async () => {
  const { at, clients } = await filled();
  clients.areActive = true;
  for (const other of DRIVES.slice(1)) slowDrive(at, other);
  const drive = slowDrive(at);
  await at.restart([], async () => {
    await at.disk.run([step.removeTree(`/d4/bucket/${KEYS[0]}`)]);
    await takeOver(at);
    drive.reads = 0;
  });
  const startedMs = at.time.now;
  const jobs = upkeepOf(at.store, { scanIntervalMs: HOUR_MS }, BUSY);
  jobs.start();

  await at.time.pass(1_500);
  drive.waitingMax = 0;
  await at.run(at.store.drives[0]?.indexed());
  expect(drive.reads).toBe(DIRECTORIES);
  expect(drive.waitingMax).toBeLessThanOrEqual(3);
  expect((drive.reads * SEEK_MS) / (at.time.now - startedMs)).toBeLessThan(0.55);

  await at.run(Promise.all([jobs.scanner.stop(), jobs.scrub?.stop()]));
  await at.time.pass(20_000);
  expect(drive.reads).toBeLessThan(DIRECTORIES + 10);
  expect([at.store.kept.hintStore.hasForeignWrites, await at.run(unlike(at.store, KEYS.slice(0, 1)))]).toEqual([
    false,
    [],
  ]);
  await at.run(jobs.stop());
});

test("no job waits for index builds that fail", async () => {
  const { at } = await filled(["a", "b"]);
  await at.restart([], async () => {
    await takeOver(at);
    for (const drive of DRIVES) at.disk.fail({ prefix: `${drive}/bucket/a`, effect: Errno.EACCES });
  });

  const jobs = upkeepOf(at.store);
  await at.run(Promise.all([jobs.comparison, jobs.scanner, jobs.scrub].map((runner) => runner?.round(signal))));
  expect([jobs.comparison.jobs[0]?.comparisons, jobs.scanned.rounds, jobs.scrub?.jobs[0]?.totals.rounds]).toEqual([
    1, 1, 1,
  ]);
});

test("an abandoned upload is removed while the walks stand still", async () => {
  const { at } = await filled(["a"]);
  const upload = { bucket: "bucket", key: "up", versionId: "null", storageClass: "STANDARD" };
  await at.run(at.store.pools.createUpload({ ...upload, metaUsr: new Map(), metaSys: new Map() }));
  await at.flush();
  const lift = at.disk.fail({ prefix: "/d1/bucket", ops: [Op.readdir], effect: "hang" });

  const jobs = upkeepOf(at.store, { scanIntervalMs: 2_000, staleUploadMs: 3_000 });
  jobs.start();
  await at.time.pass(10_000);
  expect(jobs.scanned).toMatchObject({ uploads: 1, rounds: 0 });

  lift();
  await at.run(jobs.stop());
});
