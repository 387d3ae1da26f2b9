/**
 * One drive runs a random history, is cut at a random step with any subset of unsynced writes lost, and is opened and
 * checked; then once more. Acknowledged changes are there, and others are in their old or new state. The same checker
 * has to catch mutants of the order of writes and syncs.
 */
import { expect, test } from "bun:test";
import { isFulfilled } from "#base/core/fan-out.ts";
import { FormatError } from "#base/core/format-error.ts";
import { type Disk, Errno, Op, type Step } from "#base/sys/disk.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import type { LocalDrive } from "#store/storage/local/local-drive.ts";
import { LogSegments } from "#store/storage/log/log-segments.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun } from "../../support/seeded.ts";
import { DELETE, keyOf, must, openDrive, put, ROOT, simulatedDisk, tagOf, terms } from "../one-drive.ts";
import type { SimulatedDisk } from "../simulated-disk.ts";
import type { CrashOrder } from "../simulated-files.ts";

const KEYS = ["a", "dir/b", "dir/c", "d", "e/f/g"];
const ROUNDS = 3;
const OPERATIONS = 25;
const STEPS_MAX = 300;
const TURNS_MAX = 3_000;

/** The state of a key at the last acknowledgement, and the states that an operation in flight may give it. */
interface Known {
  tag: string | null;
  maybe: { readonly tag: string | null } | null;
  /** The state that a rollback would restore; undefined: the key is settled. */
  prev: string | null | undefined;
  stamp: bigint;
}
type Rng = ReturnType<typeof seededRng>;

class History {
  readonly keys = new Map(
    KEYS.map((path): [string, Known] => [path, { tag: null, maybe: null, prev: undefined, stamp: 0n }]),
  );
  private clock = 10n;
  constructor(
    private readonly rng: Rng,
    private readonly isOver: () => boolean,
  ) {}

  async client(drive: LocalDrive, path: string): Promise<void> {
    const known = this.keys.get(path) as Known;
    for (let i = 0; i < OPERATIONS && !this.isOver(); i++) {
      const p = this.rng.next();
      if (p < 0.1) await drive.flush();
      else if (known.prev !== undefined && p < 0.3) await this.rollBack(drive, path, known);
      else await this.change(drive, path, known, p);
    }
  }

  private async change(drive: LocalDrive, path: string, known: Known, p: number): Promise<void> {
    if (known.prev !== undefined) {
      known.prev = undefined; // a request is enough: it may be durable without a response
      const settled = await drive.settle(keyOf(path), known.stamp);
      if (this.isOver() || !settled.ok) return;
    }
    const stamp = ++this.clock;
    const removes = known.tag !== null && p > 0.85;
    const next = removes ? null : `t${stamp}`;
    known.maybe = { tag: next };
    const bytes = p > 0.75 && p < 0.8 ? 3_000 : Math.floor(p * 600);
    const change = removes ? DELETE : put(stamp, next as string, bytes);
    const answer = await drive.commit(keyOf(path), change, terms(stamp));
    if (this.isOver() || !answer.ok || !answer.value.accepted) return;
    Object.assign(known, { prev: known.tag, tag: next, maybe: null, stamp });
  }

  private async rollBack(drive: LocalDrive, path: string, known: Known): Promise<void> {
    known.maybe = { tag: known.prev as string | null };
    const answer = await drive.rollBack(keyOf(path), known.stamp, known.stamp);
    if (this.isOver() || !answer.ok || !answer.value) return;
    Object.assign(known, { tag: known.prev, prev: undefined, maybe: null });
  }

  /**
   * Returns what is wrong with the drive that opened after the cut. The history continues from what the drive shows.
   */
  async evaluate(drive: LocalDrive): Promise<string[]> {
    const wrong: string[] = [];
    if (drive.writeFailure !== null) wrong.push(drive.writeFailure.message);
    for (const [path, known] of this.keys) {
      const read = await drive.read(keyOf(path));
      if (!read.ok) {
        wrong.push(`${path}: ${read.error.message}`);
        continue;
      }
      const tag = tagOf(read.value.meta);
      const allowed = known.maybe === null ? [known.tag] : [known.tag, known.maybe.tag];
      if (!allowed.includes(tag)) wrong.push(`${path} shows ${tag}, not ${allowed.join(" or ")}`);
      if (known.maybe === null && known.prev !== undefined && read.value.prev === null)
        wrong.push(`${path} counts as settled, and nobody settled it`);
      // A settle takes effect also if its cleanup fails.
      if (read.value.prev !== null) await drive.settle(keyOf(path), read.value.stamp);
      if (must(await drive.read(keyOf(path))).prev !== null) wrong.push(`${path} cannot be settled`);
      this.clock = later(read.value.promised, this.clock);
      Object.assign(known, { tag, maybe: null, prev: undefined, stamp: read.value.stamp });
    }
    const shown = new Set<string>();
    for (const directory of ["", "dir", "e/f"]) {
      const listed = await drive.readDirectory("bucket", directory);
      for (const { name } of listed.ok ? listed.value : []) shown.add(directory === "" ? name : `${directory}/${name}`);
    }
    for (const [path, { tag }] of this.keys)
      if (tag !== null && !shown.has(path)) wrong.push(`${path} is not listed`);
      else if (tag === null && shown.has(path)) wrong.push(`${path} is listed and gone`);
    return wrong;
  }
}

/** Bytes that cannot be read, and drives that refuse, are findings. */
function reason(error: unknown): string {
  if (error instanceof FormatError || error instanceof DriveError) return error.message;
  throw error;
}

async function run(
  seed: number,
  order: CrashOrder,
  mutate: (disk: SimulatedDisk) => Disk = (disk) => disk,
): Promise<string[]> {
  const rng = seededRng(seed);
  const log = { segmentBytes: 12_288, totalBytes: 49_152 };
  let disk = simulatedDisk(seed);
  let clock = new SimulatedClock();
  const open = (): Promise<LocalDrive> => {
    disk.hasCache = seed % 3 !== 0;
    mutate(disk);
    clock = new SimulatedClock();
    return openDrive(disk, { clock, warn: () => undefined, log });
  };
  let drive = await open();
  must(await drive.makeBucket("bucket"));
  let isOver = false;
  const history = new History(rng, () => isOver);
  for (let round = 0; round < ROUNDS; round++) {
    isOver = false;
    disk.crashAt(Math.floor(rng.next() * STEPS_MAX));
    const now = drive;
    const end = Promise.race([Promise.all(KEYS.map((path) => history.client(now, path))), disk.crashed]);
    const ended = end.then(() => {
      isOver = true;
    });
    for (let turn = 0; !isOver; turn++) {
      if (turn > TURNS_MAX) return [`seed ${seed}, ${order}, round ${round}: stuck`];
      await clock.advance(7); // idle and backpressure timers
    }
    await ended;
    disk.crash();
    disk = disk.afterCrash(seed * ROUNDS + round, order);
    const opened = await open().catch(reason);
    if (typeof opened === "string") return [opened];
    drive = opened;
    const wrong = await history.evaluate(drive).catch((error: unknown) => [reason(error)]);
    if (wrong.length > 0) return wrong.map((what) => `seed ${seed}, ${order}, round ${round}: ${what}`);
  }
  return [];
}

test.each(["ordered", "any"] as const)(
  "acknowledged operations survive power cuts at any step, changes lost: %s [slow]",
  async (order) => {
    for (const seed of seedsToRun(IS_LONG ? 120 : 20)) expect(await run(seed, order)).toEqual([]);
  },
);

test.each(Object.entries(Errno))("they survive them too while one folder fails with %s [slow]", async (_, errno) => {
  const withObstacle = (disk: SimulatedDisk): Disk => {
    disk.refusePath(`${ROOT}/bucket/dir`, errno);
    return disk;
  };
  for (const seed of seedsToRun(IS_LONG ? 20 : 1)) expect(await run(errno + seed, "any", withObstacle)).toEqual([]);
});

test("a start after a clean stop may be cut at any step, and the drive still takes writes", async () => {
  const stopped = simulatedDisk();
  await (await openDrive(stopped)).close();

  for (let steps = 0, isCut = true; isCut; steps++) {
    const disk = stopped.fork(steps);
    disk.crashAt(steps);
    await Promise.race([openDrive(disk), disk.crashed]);
    isCut = disk.hasCrashed;

    for (const image of [disk.afterCrash(steps, "any"), disk.fork(steps)]) {
      expect([steps, (await openDrive(image)).writeFailure]).toEqual([steps, null]);
    }
  }
});

test("a commit that arrives while the drive closes is refused, or is there afterwards", async () => {
  for (let ticks = 0, isClosed = false; !isClosed; ticks++) {
    const disk = simulatedDisk(ticks);
    const drive = await openDrive(disk, { warn: () => undefined });
    must(await drive.makeBucket("bucket"));
    must(await drive.commit(keyOf("earlier"), put(1n, "earlier"), terms(1n)));
    must(await drive.settle(keyOf("earlier"), 1n));

    const closing = drive.close();
    for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
    isClosed = isFulfilled(closing);
    const response = await drive.commit(keyOf("late"), put(2n, "late"), terms(2n));
    await closing;

    const { meta } = must(await (await openDrive(disk.fork(ticks))).read(keyOf("late")));
    expect([ticks, tagOf(meta)]).toEqual([ticks, response.ok ? "late" : null]);
  }
});

/** Leaves out the steps that `drops` names. */
function without(drops: (s: Step, steps: readonly Step[]) => boolean): (disk: SimulatedDisk) => Disk {
  return (disk) => {
    const real = disk.run.bind(disk);
    disk.run = async (steps) => {
      const left = steps.filter((s) => !drops(s, steps));
      if (left.length === steps.length) return await real(steps);
      const results = steps.map(() => 0);
      if (left.length === 0) return { error: 0, failedStep: -1, results };
      return { ...(await real(left)), results };
    };
    return disk;
  };
}
async function caught(mutate: (disk: SimulatedDisk) => Disk): Promise<boolean> {
  for (let seed = 1; seed <= 200; seed++)
    for (const order of ["ordered", "any"] as const) if ((await run(seed, order, mutate)).length > 0) return true;
  return false;
}

test("mutant: an acknowledgement before the sync is caught", async () => {
  expect(
    await caught(without((s, steps) => s.op === Op.fdatasync && steps.some((other) => other.op === Op.seal))),
  ).toBe(true);
});

test("mutant: a checkpoint before the sync of the tree is caught", async () => {
  expect(await caught(without((s) => s.op === Op.syncfs))).toBe(true);
});

test("mutant: a segment that is overwritten too early is caught", async () => {
  const { release } = LogSegments.prototype;
  LogSegments.prototype.release = function early(this: LogSegments, sequence: number): boolean {
    return release.call(this, sequence + 20);
  };
  try {
    expect(await caught((disk) => disk)).toBe(true);
  } finally {
    LogSegments.prototype.release = release;
  }
});
