/**
 * Disks that lose what they have synced (docs/internals/special-cases.md §11). A seeded history of writes ends with a
 * kill, a power failure or a clean stop. Then every file in `.minio.sys/sherd` gets every fault in turn. Other runs
 * fail one writeback during the history.
 *
 * A redundant set must lose nothing that was acknowledged. A single drive must report every loss, and must keep the
 * versions that had left its log.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { OperatingError } from "#base/core/errors.ts";
import { Errno } from "#base/sys/disk.ts";
import { repairLog } from "#store/storage/repair/repair-log.ts";
import { healStore } from "../../support/heal-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun, timed } from "../../support/seeded.ts";
import { FILE_FAULTS, injectFault, ownFiles } from "../file-faults.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  deleteKey,
  getBytes,
  mounts,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  simulatedStore,
} from "../simulated-store.ts";

const codec = loadCodec();
const LOG = { segmentBytes: 16_384, totalBytes: 65_536, applyAfterMs: 60_000 };
const KEYS = ["a", "b/c", "b/d"];
/** The sizes of a shard inside a record, in an image file, and in a shard file. */
const SHARD_BYTES = [300, 1_200, 1_200, 3_000, 9_000, 9_000];
const STOPS = ["kill", "power failure", "clean stop"] as const;

interface Shape {
  readonly drives: number;
  readonly parity: number;
  /** The number of drives that get a fault. */
  readonly faulty: number;
  /** The last drive misses the last writes, so these have no drive beyond their quorum. */
  readonly isBare?: boolean;
}

const SHAPES: Readonly<Record<string, Shape>> = {
  "a single drive": { drives: 1, parity: 0, faulty: 1 },
  "one of a bare quorum": { drives: 4, parity: 2, faulty: 1, isBare: true },
  "two of four drives": { drives: 4, parity: 2, faulty: 2 },
  "two of six drives with parity 2": { drives: 6, parity: 2, faulty: 2 },
};

/** Writes to a store, and remembers what each key may hold. */
class History {
  readonly rng;
  readonly clock = new SimulatedClock();
  readonly roots: readonly string[];
  /** The acknowledged content of each key, then that of failed writes, which may yet take effect. Null = deleted. */
  private readonly allowed = new Map<string, (string | null)[]>();
  readonly versions: string[] = [];
  private writes = 0;

  constructor(
    readonly shape: Shape,
    seed: number,
  ) {
    this.rng = seededRng(seed);
    this.roots = mounts(shape.drives);
  }

  start(disk: SimulatedDisk, clock = this.clock): Promise<SimulatedStore> {
    const shape = {
      pools: [this.roots],
      parity: this.shape.parity,
      reducedParity: 0,
      inlineBytesMax: 4_000,
      commitLog: LOG,
    };
    return simulatedStore(codec, disk, { clock, rng: this.rng }, shape);
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.rng.next() * items.length)] as T;
  }

  async write({ pools }: SimulatedStore, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const kind = this.pick(["put", "put", "put", "delete", "version"]);
      const bytes = Buffer.alloc(this.pick(SHARD_BYTES) * (this.shape.drives - this.shape.parity), `${this.writes++} `);
      if (kind === "version") {
        const id = this.rng.uuid();
        if (await this.succeeds(putBytes(pools, "versioned", bytes, id))) this.versions.push(id);
        continue;
      }

      const key = this.pick(KEYS);
      const content = kind === "put" ? bytes.toString() : null;
      const isDone = await this.succeeds(kind === "put" ? putBytes(pools, key, bytes) : deleteKey(pools, key));
      const [acknowledged = null, ...unknown] = this.allowed.get(key) ?? [];
      this.allowed.set(key, isDone ? [content, ...unknown] : [acknowledged, ...unknown, content]);
    }
  }

  isDeleted(key: string): boolean {
    return this.allowed.get(key)?.[0] === null;
  }

  private async succeeds(work: Promise<void>): Promise<boolean> {
    return (await finish(this.clock, work.catch(asFailure))) !== "failed";
  }

  /** Returns the keys and the version ids that are not as they were acknowledged. */
  async lost({ pools }: SimulatedStore, mayFail = false): Promise<string[]> {
    const lost: string[] = [];
    for (const [key, allowed] of this.allowed) {
      const found = await getBytes(pools, key).catch(asFailure);
      if (found === "failed" && mayFail && allowed.includes(null)) continue;
      if (!allowed.includes(found?.toString() ?? null)) lost.push(key);
    }

    for (const id of this.versions) {
      const found = await pools.readVersion("bucket", "versioned", id).catch(asFailure);
      if (found === null || found === "failed") lost.push(id);
    }
    return lost;
  }
}

async function finish<T>(clock: SimulatedClock, work: Promise<T>): Promise<T> {
  return (await timed(clock, work, 5)).value;
}

function asFailure(error: unknown): "failed" {
  if (!(error instanceof OperatingError)) throw error;
  return "failed";
}

/**
 * Runs a history over two sessions. Returns the stopped disk, earlier copies, and the versions that have left the log.
 */
async function stoppedDisk(history: History, stop: (typeof STOPS)[number], seed: number) {
  const { roots, clock, shape } = history;
  const disk = SimulatedDisk.create(codec, seed, roots);
  const first = await history.start(disk);
  await first.pools.makeBucket("bucket");
  await history.write(first, 8);

  const copies = [disk.fork(1)];
  await finish(clock, first.close());
  copies.push(disk.fork(2));
  const applied = [...history.versions];

  const store = await history.start(disk);
  await history.write(store, history.pick([2, 12, 40]));
  copies.push(disk.fork(3));
  if (shape.isBare === true) disk.fail({ prefix: roots.at(-1) as string, effect: Errno.EROFS });
  await history.write(store, history.pick([2, 12, 30]));
  await finish(clock, store.pools.background.idle());

  // A delete that one drive has missed and another has lost is known only from its hint.
  await store.kept.hintStore.flush();
  for (const root of roots.slice(shape.faulty)) disk.fileSystem(root).syncAll();

  if (stop === "clean stop") await finish(clock, store.close());
  // A write is safe from a power failure together with a disk fault once its settle is durable.
  if (stop === "power failure") await clock.advance(300);
  return { stopped: stop === "kill" ? disk.fork(seed) : disk.afterCrash(seed, "any"), copies, applied };
}

/** Starts on a disk, and repairs the logs that ask for it, as an operator would. */
async function recover(history: History, disk: SimulatedDisk): Promise<{ lost: string[]; isReported: boolean }> {
  const clock = new SimulatedClock(history.clock.nowMs() + 60_000);
  let store = await finish(clock, history.start(disk, clock));

  const damaged = history.roots.filter((_, i) => store.drives[i]?.hasDamagedLog === true);
  if (damaged.length > 0) {
    const next = disk.fork(1);
    for (const root of damaged)
      await repairLog({ disk: next, clock, rng: history.rng, root, size: LOG, dryRun: false });
    store = await finish(clock, history.start(next, clock));
  }

  expect(store.drives.map((drive) => drive?.writeFailure?.message ?? drive?.state)).toEqual(
    history.roots.map(() => "ok"),
  );

  // With half of the drives under rebuild, nobody can confirm that a key is absent, so a read may fail until then.
  const lost = await finish(clock, history.lost(store, 2 * store.set.rebuilding.size >= store.set.size));
  if (store.set.rebuilding.size > 0) {
    await finish(clock, healStore(store.pools, { deep: true, signal: NO_SIGNAL }));
    await store.kept.markRebuilt();
    lost.push(...(await finish(clock, history.lost(store))));
    expect(store.kept.withLostWrites).toEqual([]);
  }
  return { lost, isReported: store.kept.withLostWrites.length > 0 };
}

async function violationsOf(shape: Shape, stop: (typeof STOPS)[number], seed: number): Promise<string[]> {
  const history = new History(shape, seed);
  const { stopped, copies, applied } = await stoppedDisk(history, stop, seed);
  expect(await recover(history, stopped.fork(seed))).toEqual({ lost: [], isReported: false });

  const violations: string[] = [];
  for (const path of ownFiles(stopped, "/d1")) {
    for (const fault of FILE_FAULTS) {
      const disk = stopped.fork(seed);
      const source = { earlier: history.pick(copies), rng: history.rng };
      for (const root of history.roots.slice(0, shape.faulty)) {
        const files = ownFiles(disk, root);
        const same = path.replace("/d1", root);
        await injectFault(disk, files.includes(same) ? same : history.pick(files), fault, source);
      }

      const { lost, isReported } = await recover(history, disk);
      // The end mark may lag after a power failure, and nothing else distinguishes a segment from its older copy.
      const isUndetectable = stop === "power failure" && fault === "stale" && path.includes("segment-");
      const mayLose = shape.parity === 0 && (isReported || isUndetectable);
      const unexpected = mayLose ? lost.filter((name) => applied.includes(name)) : lost;

      // A delete leaves no version that could outvote half of the drives, which have silently lost the delete.
      const mayUndelete = isUndetectable && 2 * shape.faulty >= shape.drives;
      const wrong = unexpected.filter((name) => !(mayUndelete && history.isDeleted(name)));
      if (wrong.length > 0) violations.push(`seed ${seed}, ${path} ${fault}: lost ${wrong.join()}`);
    }
  }
  return violations;
}

for (const [name, shape] of Object.entries(SHAPES)) {
  test.each([...STOPS])(`any file of ${name} is damaged after a %s`, async (stop) => {
    const count = (IS_LONG ? 10 : 1) * (shape.drives === 1 ? 3 : 1);
    const violations: string[] = [];
    for (const seed of seedsToRun(count)) violations.push(...(await violationsOf(shape, stop, seed)));
    expect(violations).toEqual([]);
  });
}

test("a writeback fails on a single drive, and another program's syncfs receives the error", async () => {
  for (const seed of seedsToRun(IS_LONG ? 1_000 : 80)) {
    const history = new History(SHAPES["a single drive"] as Shape, seed);
    const disk = SimulatedDisk.create(codec, seed, history.roots);
    const store = await history.start(disk);
    await store.pools.makeBucket("bucket");

    const files = disk.fileSystem("/d1");
    // Odd seeds fail at any step. Even seeds aim at the short time in which the log is applied.
    let dueAt = seed % 2 === 1 ? disk.mutations + history.rng.next() * 150 : Number.POSITIVE_INFINITY;
    disk.beforeMutation = () => {
      if (disk.mutations < dueAt || !files.failWriteback(history.rng)) return;
      files.syncByNeighbour();
      disk.beforeMutation = null;
    };

    for (let round = 0; round < 3; round++) {
      await history.write(store, 3);
      if (round === 1 && seed % 2 === 0) dueAt = disk.mutations + history.rng.next() * 8;
      await finish(history.clock, Promise.all(store.assembled.drives().map((drive) => drive.flush())));

      // A drive that rejects writes is closed by one poll, and opened by the next with the same page cache.
      await history.clock.advance(5_000);
      for (let poll = 0; poll < 2; poll++) await store.kept.slots[0]?.poll();
    }
    await history.write(store, 1);

    expect({ seed, ...(await recover(history, disk.afterCrash(seed, "any"))) }).toEqual({
      seed,
      lost: [],
      isReported: false,
    });
  }
});
