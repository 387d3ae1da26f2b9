/**
 * A key index on real SQLite files gives correct answers or none, whatever has happened to its files.
 *
 * Each seed runs a history of changes, and keeps the files of many moments: crashes before, during and after SQLite's
 * checkpoints, and clean stops. A trial damages the files of one moment and starts on them. The directory tree and
 * the commit log are models.
 */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CachedReads } from "#base/codec/cached-reads.ts";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { Ignore, step } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import { openDatabase } from "#base/sys/sqlite-messages.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { indexPath } from "#store/storage/drive/paths.ts";
import { DriveIndex } from "#store/storage/index/drive-index.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import type { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { metaOf, pathOf } from "../../unit/store/storage/index-model.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { below, FAULTS, type IndexFiles, PAGE_BYTES, pick } from "./index-file-faults.ts";

const SEEDS = seedsToRun(IS_LONG ? 20 : 1);
const ROUNDS = 6;
const PREFIXES = ["a-", "b-", "c-", "d-", "e-", "f-"];
const KEYS_PER_PREFIX = 25;
const STAMP = 9_000_000n;

const root = mkdtempSync(join(tmpdir(), "sherd-index-damage-"));
const PATHS = { db: indexPath(root), wal: `${indexPath(root)}-wal`, shm: `${indexPath(root)}-shm` };
const NOTE_PATH = `${root}/.minio.sys/tmp/sherd-index`;

const codec = loadCodec();
const tables = new SqliteTables(new CachedReads(codec));
const clock: Clock = { ...realClock(), sleep: () => Promise.resolve() };
const identities = seededRng(1);
const disk = SimulatedDisk.create(codec, 1, [root]);
mkdirSync(`${root}/.minio.sys/sherd`, { recursive: true });
await disk.run([step.mkdirPath(`${root}/.minio.sys/tmp`, root)]);

afterAll(async () => {
  await tables.close();
  rmSync(root, { recursive: true, force: true });
});

interface Change {
  readonly key: string;
  readonly meta: XlMeta | "absent";
}

interface DriveState {
  /** Every change so far. The first has the sequence 1. */
  readonly changes: readonly Change[];
  /** The commit log replays the changes from this sequence on. Null: the log is missing. */
  readonly replayFrom: number | null;
}

/** Question → answer. Null: the index does not answer, so the drive's directories are walked. */
type Answers = Record<string, unknown>;

interface Moment extends DriveState {
  readonly name: string;
  readonly files: IndexFiles;
  readonly answers: Answers;
}

async function readFiles(): Promise<IndexFiles> {
  const read = (path: string): Buffer | null => (existsSync(path) ? readFileSync(path) : null);
  const buffer = new Uint8Array(new ArrayBuffer(256));
  const { results } = await disk.run([step.readFile(NOTE_PATH, buffer)]);
  const note = Buffer.from(buffer.subarray(0, results[0]));
  return { db: read(PATHS.db), wal: read(PATHS.wal), shm: read(PATHS.shm), note };
}

async function writeFiles(files: IndexFiles): Promise<void> {
  for (const name of ["db", "wal", "shm"] as const) {
    rmSync(PATHS[name], { force: true });
    if (files[name] !== null) writeFileSync(PATHS[name], files[name]);
  }

  await disk.run([step.unlink(NOTE_PATH, Ignore.enoent)]);
  if (files.note !== null) await disk.run([step.writeFile(NOTE_PATH, files.note)]);
}

/** Starts an index as a drive does. `after` is the position that the index has reported to the commit log. */
async function start({ changes, replayFrom }: DriveState): Promise<{ index: DriveIndex; after: number }> {
  const tree = new Map(changes.map(({ key, meta }) => [key, meta]));
  const index = new DriveIndex({
    ...{ tables, clock, disk, root, endpoint: root, rowCache: new RowCache() },
    warn: () => undefined,
    newIdentity: () => identities.uuid(),
    tree: {
      buckets: () => Promise.resolve(good(["b"])),
      async *pages() {
        yield await Promise.resolve(good({ names: [...tree.keys()] }));
      },
      readWithChildren: ({ path }) => {
        const meta = tree.get(path) ?? "absent";
        const state = { meta: meta === "absent" ? null : meta.encode(), stamp: STAMP, prev: null, promised: 0n };
        return Promise.resolve(good({ state, directories: [], hasMore: false }));
      },
    },
  });

  await index.readNote();
  await index.replayFrom(replayFrom);
  const { after } = index;

  for (const [i, { key, meta }] of changes.entries()) {
    const sequence = i + 1;
    const isReplayed = replayFrom !== null && sequence >= replayFrom && sequence > after;
    if (isReplayed) index.changed(sequence, pathOf(key), meta, STAMP);
  }

  await index.begin();
  return { index, after };
}

/** Asks for listings, the usage and the replication outbox. Prefixes come first, because they read the fewest pages. */
async function ask(index: DriveIndex): Promise<Answers> {
  const answers: Answers = {};
  const whole = { bucket: "b", prefix: "", delimiter: "", after: "", inclusive: true, limit: 1000, allVersions: true };

  for (const part of [...PREFIXES.map((prefix) => ({ prefix })), { delimiter: "-" }, {}]) {
    answers[`listing ${JSON.stringify(part)}`] = await index.list({ ...whole, ...part }, () => []);
  }

  answers["usage"] = await index.usage("b");
  answers["outbox"] = await index.query(async (keys) => {
    const queues = await keys.queues({ name: "", after: "", limit: 10 });
    const entries = await keys.queueEntries({ name: queues?.[0]?.name ?? "", after: "", limit: 1000 });
    return { queues, entries };
  });
  return answers;
}

function randomChange(rng: Rng, prefix: string): Change {
  const key = `${prefix}${below(rng, KEYS_PER_PREFIX)}${"x".repeat(100)}`;
  if (rng.next() < 0.2) return { key, meta: "absent" };

  // The row of a key with many versions continues on an overflow page.
  const versions = Array.from({ length: rng.next() < 0.05 ? 16 : 1 }, (_, i) => ({
    versionId: rng.uuid(),
    isDeleteMarker: false,
    sizeBytes: below(rng, 100_000),
    modTime: STAMP - BigInt(i),
  }));
  const toReplicate = new Map([[STATUS_KEY, Buffer.from("arn:target=PENDING;")]]);
  return { key, meta: metaOf(versions, rng.next() < 0.3 ? toReplicate : new Map()) };
}

/** Holds a snapshot of the database, so that a checkpoint cannot copy the pages that are written later. */
function holdSnapshot(): Disposable {
  const reader = openDatabase(PATHS.db, "read", "unix-excl");
  reader.run("begin");
  reader.run("select count(*) from notes");
  return { [Symbol.dispose]: () => reader.close() };
}

/** What a power cut leaves of unsynced writes of pages. The second page is synced apart from the others. */
function mixPages(rng: Rng, before: Buffer, after: Buffer): Buffer {
  const mixed = Buffer.from(after);
  for (let at = 0; at < before.length; at += PAGE_BYTES) {
    if (at === PAGE_BYTES || rng.next() < 0.3) before.copy(mixed, at, at, at + PAGE_BYTES);
  }
  return mixed;
}

async function runHistory(seed: number): Promise<Moment[]> {
  const rng = seededRng(seed);
  const moments: Moment[] = [];
  const changes: Change[] = [];
  let replayFrom = 1;

  await writeFiles({ db: null, wal: null, shm: null, note: null });
  let { index } = await start({ changes, replayFrom });
  await index.settled();

  // A batch stays within one prefix, so that most pages of the database are not in the WAL.
  const writeBatch = async (prefix = pick(rng, PREFIXES)): Promise<void> => {
    for (let i = 0; i < KEYS_PER_PREFIX; i++) {
      const change = randomChange(rng, prefix);
      changes.push(change);
      index.changed(changes.length, pathOf(change.key), change.meta, STAMP);
    }
    await index.keep(changes.length);
  };
  const checkpoint = async (): Promise<IndexFiles> => {
    await index.query((keys) => keys.sync());
    return await readFiles();
  };

  for (const prefix of PREFIXES) await writeBatch(prefix);

  for (let round = 1; round <= ROUNDS; round++) {
    await writeBatch();
    if (rng.next() < 0.3) replayFrom = changes.length + 1;
    const behind = await readFiles();

    const snapshot = holdSnapshot();
    await writeBatch();
    const answers = await ask(index);
    const partial = await checkpoint();
    snapshot[Symbol.dispose]();
    const complete = await checkpoint();

    const keep = (name: string, files: IndexFiles): void => {
      moments.push({ name: `round ${round}, ${name}`, files, answers, changes: [...changes], replayFrom });
    };
    const mixed = mixPages(rng, partial.db as Buffer, complete.db as Buffer);
    keep("crash before a batch", behind);
    keep("crash after a partial checkpoint", partial);
    keep("power cut in a checkpoint", { ...partial, db: mixed });
    keep("crash before the WAL is reused", { ...complete, wal: partial.wal });
    keep("crash after a checkpoint", complete);
    if (round % 2 === 1) continue;

    await index.close();
    replayFrom = changes.length + 1;
    keep("clean stop", await readFiles());
    ({ index } = await start({ changes, replayFrom }));
    expect(index.after).toBe(changes.length);
  }

  await index.close();
  return moments;
}

const histories = new Map<number, Moment[]>();

async function historyOf(seed: number): Promise<Moment[]> {
  const moments = histories.get(seed) ?? (await runHistory(seed));
  histories.set(seed, moments);
  return moments;
}

function wrongAnswers(answers: Answers, moment: Moment): string[] {
  return Object.keys(answers).filter((question) => !Bun.deepEquals(answers[question], moment.answers[question]));
}

/** Starts on damaged files, and returns the properties that do not hold. */
async function runTrial(moment: Moment, files: IndexFiles): Promise<string[]> {
  await writeFiles(files);
  const { index, after } = await start(moment);
  await using _ = { [Symbol.asyncDispose]: () => index.close() };
  if (after > moment.changes.length) return [`the position ${after} is ahead of the commit log`];

  const answers = await ask(index);
  const wrong = wrongAnswers(answers, moment).filter((question) => answers[question] !== null);
  if (wrong.length > 0) return wrong.map((question) => `wrong ${question}`);

  await index.settled();
  return wrongAnswers(await ask(index), moment).map((question) => `${question} is not repaired`);
}

test.each(SEEDS)("seed %d: intact files are used without a rebuild", async (seed) => {
  for (const moment of await historyOf(seed)) {
    await writeFiles(moment.files);
    const { index, after } = await start(moment);
    const wrong = wrongAnswers(await ask(index), moment);
    await index.close();

    expect(wrong, moment.name).toEqual([]);
    expect(after, moment.name).toBeGreaterThanOrEqual(moment.changes.length - KEYS_PER_PREFIX);
    expect(moment.answers["outbox"]).toHaveProperty("entries.0");
  }
});

for (const [kind, applyFault] of Object.entries(FAULTS)) {
  test.each(SEEDS)(`seed %d: after ${kind}, answers are correct or absent, and the index recovers`, async (seed) => {
    const rng = seededRng(seed);
    const moments = await historyOf(seed);
    const failures: string[] = [];

    for (const [i, moment] of moments.entries()) {
      const earlier = moments.slice(0, i).map(({ files }) => files);
      const { files, fault } = applyFault(rng, moment.files, earlier);
      const [violation] = await runTrial(moment, files);
      if (violation !== undefined) failures.push(`${moment.name}, ${fault}: ${violation}`);
    }
    expect(failures).toEqual([]);
  });
}

test.each(SEEDS)("seed %d: the files of an earlier clean stop are not used after a later one", async (seed) => {
  const stops = (await historyOf(seed)).filter(({ name }) => name.endsWith("clean stop"));
  const [earlier, later] = stops as [Moment, Moment];

  expect(await runTrial(later, earlier.files)).toEqual([]);
  // Without a commit log, only the note shows that the database is stale.
  expect(await runTrial({ ...later, replayFrom: null }, { ...later.files, db: earlier.files.db })).toEqual([]);
});
