/** Races on one healthy drive: something is taken before a wait, and used after a pass has changed the same key. */
import { expect, spyOn, test } from "bun:test";
import type { Rng } from "#base/sys/rng.ts";
import { TreeWrites } from "#store/storage/commit/tree-writes.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { CommitLog } from "#store/storage/log/commit-log.ts";
import { HastyClock, SimulatedClock, seededRng, seedsToRun } from "../../support/seeded.ts";
import { MemoryTables } from "../memory-tables.ts";
import { DELETE, erase, keyOf, must, openDrive, put, simulatedDisk, tagAt, terms, write } from "../one-drive.ts";
import type { SimulatedDisk } from "../simulated-disk.ts";

async function driveWithKey(): Promise<LocalDrive> {
  const drive = await openDrive(simulatedDisk());
  must(await drive.makeBucket("bucket"));
  await write(drive, "key", 10n, "old");
  return drive;
}

/** Begins a pass, and holds its first write to the tree back until the returned function is called. */
async function slowPass(
  drive: LocalDrive,
  how: "flush" | "applyAcknowledged" = "flush",
): Promise<() => Promise<unknown>> {
  const begun = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const spy = spyOn(TreeWrites.prototype, "write").mockImplementation(async function (this: TreeWrites, entries) {
    spy.mockRestore();
    begun.resolve();
    await resumed.promise;
    return await this.write(entries);
  });

  const flushing = drive[how]();
  await begun.promise;
  return () => {
    resumed.resolve();
    return flushing;
  };
}

test("a key that is deleted while its first file is written stays deleted", async () => {
  const drive = await driveWithKey();
  const finishPass = await slowPass(drive);

  await erase(drive, "key", 11n);
  const listing = drive.readDirectory("bucket", "");
  await finishPass();
  must(await listing);

  expect(await tagAt(drive, "key")).toBeNull();
});

test("a listing does not apply a removal to the put that has followed it", async () => {
  const drive = await driveWithKey();
  await drive.flush();
  await erase(drive, "key", 11n);
  const finishPass = await slowPass(drive);

  const listing = drive.readDirectory("bucket", "");
  await write(drive, "key", 12n, "new");
  await finishPass();
  must(await listing);

  expect(await tagAt(drive, "key")).toBe("new");
});

test("a checkpoint does not free a superseded record that a request is still copying", async () => {
  const clock = new SimulatedClock();
  const drive = await openDrive(simulatedDisk(), { clock });
  must(await drive.makeBucket("bucket"));
  await write(drive, "key", 10n, "old");
  const finishCopy = await slowPass(drive, "applyAcknowledged");

  // The key is in doubt, so the pass has nothing to write and goes straight to its checkpoint.
  await erase(drive, "key", 11n);
  must(await drive.commit(keyOf("key"), put(12n, "new"), terms(12n)));
  const flushing = drive.flush();
  await clock.advance(100);
  expect(drive["log"].apply.checkpointSequence).toBe(0);

  await Promise.all([finishCopy(), flushing]);
  expect(drive["log"].apply.checkpointSequence).toBeGreaterThan(0);
});

test("a deleted key stays deleted if the power fails while its bucket is removed", async () => {
  const disk = simulatedDisk();
  const drive = await openDrive(disk);
  must(await drive.makeBucket("bucket"));
  await write(drive, "key", 10n, "old");
  await drive.flush();
  await erase(drive, "key", 11n);

  const cuts: SimulatedDisk[] = [];
  disk.beforeMutation = () => {
    for (let seed = 1; seed <= 8; seed++) cuts.push(disk.afterCrash(seed, "any"));
  };
  must(await drive.removeBucket("bucket"));

  for (const cut of cuts) expect(await tagAt(await openDrive(cut), "key")).toBeNull();
});

const APPLIED_EARLY = [
  { name: "put", wanted: put(12n, "new"), tag: "new" },
  { name: "removal", wanted: DELETE, tag: null },
];

test.each(APPLIED_EARLY)("a $name that is applied before its settle is logged is not in doubt", async (change) => {
  const disk = simulatedDisk();
  const drive = await openDrive(disk);
  must(await drive.makeBucket("bucket"));

  // The other key stays in doubt, so the checkpoint comes to lie between the two changes.
  await write(drive, "key", 10n, "old");
  must(await drive.commit(keyOf("other"), put(11n, "other"), terms(11n)));
  must(await drive.commit(keyOf("key"), change.wanted, terms(12n)));

  // As when the settle arrives after the pass has flushed the log.
  using _flush = spyOn(CommitLog.prototype, "flush").mockReturnValue();
  must(await drive.settle(keyOf("key"), 12n));
  await drive.flush();

  const restarted = await openDrive(disk.afterCrash(1, "ordered"));
  expect(must(await restarted.doubts(null))).toEqual([keyOf("other")]);
  expect(await tagAt(restarted, "key")).toBe(change.tag);

  // As after a later checkpoint, the floor stands for the forgotten stamp.
  const { promised } = must(await restarted.read(keyOf("key")));
  expect(promised).toBeGreaterThan(12n);
});

const KEYS = ["a", "a/b", "a/b/c", "d/e"];
/** The second size fills the log soon, and the third is too large for a record. */
const SIZES = [0, 1_500, 3_000];
const EVERYTHING = { bucket: "bucket", prefix: "", delimiter: "", after: "", inclusive: true, allVersions: true };
const CHANGES_OF_KEY = 10;
const CRASHES = 3;

/** The tags that a key has had, in order; null = absent. Those before `acknowledged` must not be seen any more. */
interface KeyModel {
  readonly path: string;
  readonly tags: (string | null)[];
  acknowledged: number;
  stamp: bigint;
}

function pick<T>(rng: Rng, choices: readonly T[]): T {
  return choices[Math.floor(rng.next() * choices.length)] as T;
}

/** Mostly short, but at times longer than several commits and a pass. */
async function delay(rng: Rng): Promise<void> {
  const turnsMax = rng.next() < 0.05 ? 3_000 : 30;
  for (let left = rng.next() * turnsMax; left > 0; left--) await Promise.resolve();
}

function openDelayed(disk: SimulatedDisk, tables: MemoryTables, rng: Rng): Promise<LocalDrive> {
  const run = disk.run.bind(disk);
  disk.run = async (steps) => {
    await delay(rng);
    const result = await run(steps);
    await delay(rng);
    disk.hasCache = rng.next() < 0.5;
    return result;
  };

  const clock = new HastyClock(rng);
  const index = { tables, clock, rowCache: new RowCache(), warn: () => undefined };
  return openDrive(disk, { seed: rng.next() * 1e9, clock, index });
}

/** Puts or deletes the key, and settles that or rolls it back. */
async function change(drive: LocalDrive, model: KeyModel, rng: Rng): Promise<void> {
  const key = keyOf(model.path);
  const stamp = drive.highestStamp + 1n;
  const before = model.tags.at(-1) ?? null;
  const tag = before !== null && rng.next() < 0.5 ? null : `${model.path} at ${stamp}`;
  const wanted = tag === null ? DELETE : put(stamp, tag, pick(rng, SIZES));

  model.tags.push(tag);
  // A crash may have lost the last settle.
  expect(must(await drive.commit(key, wanted, terms(stamp, [model.stamp])))).toEqual({ accepted: true });
  model.acknowledged++;
  model.stamp = stamp;

  await delay(rng);
  if (rng.next() < 0.7) return must(await drive.settle(key, stamp));

  model.tags.push(before);
  expect(must(await drive.rollBack(key, stamp, stamp))).toBe(true);
  model.acknowledged++;
}

async function checkRead(drive: LocalDrive, { path, tags, acknowledged }: KeyModel): Promise<void> {
  const tag = await tagAt(drive, path);
  expect(tags.slice(acknowledged), `read of ${path}`).toContain(tag);
}

/** A folder may show the name of a key that is gone, but must not hide one that is there. */
async function checkTree(drive: LocalDrive, { path, tags, acknowledged }: KeyModel): Promise<void> {
  const folders = path.split("/");
  const name = folders.pop() as string;
  const request = { ...keyOf(folders.join("/")), after: "", limit: KEYS.length, token: 0 };

  const { names } = must(await drive.readNames(request));
  if (!names.includes(name)) expect(tags.slice(acknowledged), `folder of ${path}`).toContain(null);
}

async function checkIndex(drive: LocalDrive, { path, tags, acknowledged }: KeyModel): Promise<void> {
  const page = must(await drive.list({ ...EVERYTHING, limit: KEYS.length }));
  if (page === null) return; // it is being built

  const hasRow = page.entries.some(({ key, value }) => key === path && value !== "");
  const allowed = tags.slice(acknowledged).map((tag) => tag !== null);
  expect(allowed, `row of ${path}`).toContain(hasRow);
}

const CHECKS = [checkRead, checkTree, checkIndex];

async function checkAll(drive: LocalDrive, models: readonly KeyModel[]): Promise<void> {
  await Promise.all(models.flatMap((model) => CHECKS.map((check) => check(drive, model))));
}

/** Each key has one writer. Readers, listings and passes go on until the writers end, or anybody fails. */
async function race(drive: LocalDrive, models: readonly KeyModel[], rng: Rng): Promise<void> {
  let isOver = false;
  const repeat = async (act: () => Promise<unknown>, times = Infinity): Promise<void> => {
    for (let done = 0; done < times && !isOver; done++) {
      await delay(rng);
      await act();
    }
  };

  const writers = models.map((model) => repeat(() => change(drive, model, rng), CHANGES_OF_KEY));
  const others = CHECKS.map((check) => repeat(() => check(drive, pick(rng, models))));
  others.push(repeat(() => (rng.next() < 0.7 ? drive.flush() : drive.applyAcknowledged())));

  await Promise.race([Promise.all(writers), ...others]).finally(() => {
    isOver = true;
  });
}

test.each(seedsToRun(5))("changes, reads, listings and passes match a model, seed %d [slow]", async (seed) => {
  const rng = seededRng(seed);
  const models = KEYS.map((path): KeyModel => ({ path, tags: [null], acknowledged: 0, stamp: 0n }));
  let disk = simulatedDisk(seed);
  let tables = new MemoryTables();
  let drive = await openDelayed(disk, tables, rng);
  must(await drive.makeBucket("bucket"));

  for (let crashes = 0; crashes < CRASHES; crashes++) {
    await race(drive, models, rng);
    await checkAll(drive, models);

    disk.crash();
    disk = disk.afterCrash(rng.next() * 1e9, pick(rng, ["any", "ordered"]));
    tables = tables.afterCrash(rng);
    drive = await openDelayed(disk, tables, rng);
    await checkAll(drive, models);
  }

  await drive.flush();
  await drive.indexed();
  await checkAll(drive, models);
});
