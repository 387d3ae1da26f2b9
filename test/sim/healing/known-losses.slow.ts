/**
 * The ways in which MinIO was seen to lose data, as far as one process can show them, and P8: a Complete that failed
 * can be repeated, and an upload that was completed is gone. Numbers in the names are those of test/sim/README.md.
 */
import { describe, expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { type ByteSource, sourceOf } from "#base/core/streams/byte-stream.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { forgetfulClock } from "../forgetful-clock.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import type { CrashOrder } from "../simulated-files.ts";
import {
  DRIVES,
  deleteKey,
  getBytes,
  mounts,
  NO_SIGNAL,
  putBytes,
  type SimulatedStore,
  type StoreShape,
  simulatedStore,
} from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const codec = loadCodec();
const clock = forgetfulClock();
const KEY = "dir/k";
const PATH = { bucket: "bucket", path: KEY };
const LOG = "/.minio.sys/sherd/log";
const TWO_POOLS: StoreShape = { pools: [mounts(4, "a"), mounts(4, "b")] };

interface Made extends SimulatedStore {
  readonly disk: SimulatedDisk;
}
/** A store with a bucket. The stores that were made before must not be used any more. */
async function made(seed: number, shape: StoreShape = {}): Promise<Made> {
  clock.forget();
  const disk = SimulatedDisk.create(codec, seed, (shape.pools ?? [DRIVES]).flat());
  const store = await simulatedStore(codec, disk, { clock, rng: seededRng(seed) }, shape);
  await store.pools.makeBucket("bucket");
  return { disk, ...store };
}
async function restarted({ disk }: Made, seed: number, shape: StoreShape = {}): Promise<SimulatedStore> {
  return await simulatedStore(codec, disk.fork(seed), { clock, rng: seededRng(seed + 5000) }, shape);
}
const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    (value) => (value === false ? "no such upload" : "done"),
    (error: unknown) => (error instanceof QuorumError ? error.code : String(error)),
  );
const isSame = (a: Buffer | null, b: Buffer | null): boolean => (a === null || b === null ? a === b : a.equals(b));

/** Asserts that every drive has every version intact, so there is nothing to heal. */
async function expectWhole({ set, pools }: SimulatedStore, where: string): Promise<void> {
  await pools.background.idle();
  const { healed, lacking, silent } = await healKey(set, PATH, pools.locks, { deep: true });
  expect({ where, healed, lacking, silent }).toEqual({ where, healed: [], lacking: [], silent: [] });
}

describe("1: an overwrite that drives refuse at the commit leaves the old object intact on all", () => {
  const SIZES = [
    ["inline", Buffer.alloc(3_000, "old"), Buffer.alloc(3_500, "new")],
    ["of data files", Buffer.alloc(1_500_000, "OLD!"), Buffer.alloc(1_300_000, "NEW!")],
  ] as const;
  const LAYOUTS = [
    { drives: 16, parity: 4, quorum: 9 }, // below 13 drives the object is coded again with more parity
    { drives: 8, parity: 4, quorum: 5 },
  ] as const;
  const CASES = LAYOUTS.flatMap((layout) => SIZES.map(([what, old, next]) => ({ ...layout, what, old, next })));
  const SAMPLE = CASES.filter(({ drives, what }) => (drives === 16) === (what === "inline"));

  test.each(IS_LONG ? CASES : SAMPLE)(
    "$what, $drives drives with parity $parity, any number of them",
    async ({ drives, parity, quorum, old, next }) => {
      const shape: StoreShape = { pools: [mounts(drives)], parity, reducedParity: parity };
      for (let refusing = 1; refusing <= drives; refusing++) {
        const store = await made(refusing + drives, shape);
        await putBytes(store.pools, KEY, old);
        await store.pools.background.idle();
        const first = (refusing * 7) % drives;
        const bad = Array.from({ length: refusing }, (_, i) => mounts(drives)[(first + i) % drives] as string);
        const lift = bad.map((drive) => store.disk.fail({ prefix: drive + LOG, effect: Errno.ENOSPC }));
        const outcome = await outcomeOf(putBytes(store.pools, KEY, next));
        const taken = drives - refusing >= quorum;
        const where = `${refusing} of ${drives} refuse`;
        expect({ where, outcome }).toEqual({ where, outcome: taken ? "done" : "StorageFull" });
        const wanted = taken ? next : old;
        for (
          let read = 0;
          read < 3;
          read++ // while they refuse
        )
          expect({ where, read, whole: isSame(await getBytes(store.pools, KEY), wanted) }).toEqual({
            where,
            read,
            whole: true,
          });
        for (const undo of lift) undo();
        if (!taken) await expectWhole(store, where);
        const again = await restarted(store, refusing, shape);
        expect({ where, whole: isSame(await getBytes(again.pools, KEY), wanted) }).toEqual({ where, whole: true });
        if (!taken) await expectWhole(again, `${where}, restarted`);
      }
    },
  );
});

describe("3: readers that poll a key during its first write never harm it", () => {
  const CASES = [0, 131_072].flatMap((inlineBytesMax) =>
    ["one pool", "two pools"].map((pools) => ({ inlineBytesMax, pools })),
  );
  test.each(CASES)("$pools, inline up to $inlineBytesMax", async ({ inlineBytesMax, pools }) => {
    const shape: StoreShape = { ...(pools === "one pool" ? {} : TWO_POOLS), inlineBytesMax };
    for (const seed of seedsToRun(IS_LONG ? 40 : 5)) {
      const store = await made(seed, shape);
      const bytes = Buffer.alloc(5_000 + (seed % 1_000), `${seed} `);
      let acknowledged = false;
      const shown: string[] = [];
      const spin = async (): Promise<void> => {
        for (let after = 0; after < 3; ) {
          const wasAcknowledged = acknowledged;
          const got = await getBytes(store.pools, KEY);
          shown.push(got === null ? "absent" : got.equals(bytes) ? "new" : "torn");
          if (wasAcknowledged) expect([seed, shown.at(-1)]).toEqual([seed, "new"]);
          if (wasAcknowledged) after++;

          // Reads of the simulated disk never leave the turn, and a commit log that gathers records waits for the next.
          if (shown.length % 100 === 0) await clock.yieldNow();
        }
      };
      const readers = Promise.all([spin(), spin(), spin()]);
      await putBytes(store.pools, KEY, bytes);
      acknowledged = true;
      await readers;
      await store.pools.background.idle();
      expect([seed, shown.filter((one) => one === "torn")]).toEqual([seed, []]);
      const holders = store.sets.filter((set) => set.drives.every((drive) => drive !== null));
      const found = await Promise.all(
        holders.map(
          async (set) =>
            (await set.each((drive) => drive.read(PATH))).filter((o) => o.ok && o.value.meta !== null).length,
        ),
      );
      expect({ seed, sort: found.sort() }).toEqual({ seed, sort: pools === "one pool" ? [4] : [0, 4] });
      const again = await restarted(store, seed, shape);
      expect({ seed, isSame: isSame(await getBytes(again.pools, KEY), bytes) }).toEqual({ seed, isSame: true });
    }
  });
});

test("4: a stalled writer blocks no other, and its condition is evaluated when it resumes", async () => {
  for (const seed of seedsToRun(IS_LONG ? 20 : 5)) {
    const { pools } = await made(seed);
    const bytes = Buffer.alloc(2_000, "stalled");
    const resume = Promise.withResolvers<void>();
    let isSent = false;
    const body = {
      async next(): Promise<Uint8Array | null> {
        if (isSent) return null;
        await resume.promise;
        isSent = true;
        return bytes;
      },
    };
    const stalled = (async () => {
      await using staged = await stagedBytes(pools, bytes, body);
      await pools.commit({
        bucket: "bucket",
        key: KEY,
        reads: "latest",
        signal: NO_SIGNAL,
        decide(current) {
          if (current !== null) throw new Error("it exists");
          return { kind: "put", versionId: "null", staged, metaUsr: new Map(), metaSys: new Map() };
        },
      });
    })();
    const rival = Buffer.alloc(1_500, `rival ${seed}`);
    await putBytes(pools, KEY, rival); // before the other one ends, which it does not
    expect({ seed, isSame: isSame(await getBytes(pools, KEY), rival) }).toEqual({ seed, isSame: true });
    resume.resolve();
    expect({ seed, outcome: await outcomeOf(stalled) }).toEqual({ seed, outcome: "Error: it exists" });
    expect({ seed, isSame: isSame(await getBytes(pools, KEY), rival) }).toEqual({ seed, isSame: true });
  }
});

test("6: an overwrite stays in its pool, and with that pool offline nothing older is shown", async () => {
  for (const seed of seedsToRun(IS_LONG ? 30 : 5)) {
    const store = await made(seed, TWO_POOLS);
    const next = Buffer.alloc(4_000, `last of ${seed} `);
    for (let i = 0; i < 6; i++) await putBytes(store.pools, KEY, Buffer.alloc(3_000 + i, `${i} `));
    await putBytes(store.pools, KEY, next);
    await store.pools.background.idle();
    const held = await Promise.all(
      store.sets.map(async (set) =>
        (await set.each((drive) => drive.read(PATH))).some((o) => o.ok && o.value.meta !== null),
      ),
    );
    expect([seed, held.filter(Boolean).length]).toEqual([seed, 1]);
    for (const drive of store.drives) await drive?.flush();
    for (const [pool, prefix] of ["a", "b"].entries()) {
      const disk = store.disk.fork(seed); // a process that remembers nothing of the key
      const { pools } = await simulatedStore(codec, disk, { clock, rng: seededRng(seed + 70) }, TWO_POOLS);
      const lift = mounts(4, prefix).map((path) => disk.fail({ prefix: path, effect: Errno.EIO }));
      const got = await getBytes(pools, KEY).then(
        (bytes) => (isSame(bytes, next) ? "newest" : bytes === null ? "a 404" : "stale"),
        (error: unknown) => (error instanceof QuorumError ? error.code : String(error)),
      );
      // The key is marked, so it needs only the pool that holds it (ADR 0053).
      expect({ seed, pool, got }).toEqual({ seed, pool, got: held[pool] === true ? "ReadQuorum" : "newest" });
      for (const undo of lift) undo();
    }
  }
});

test("6: half of a set cannot prove that its pool has nothing newer than another pool", async () => {
  for (const seed of seedsToRun(6)) {
    const store = await made(seed, TWO_POOLS);
    const both = await Promise.all(["older", "newer"].map((text) => stagedBytes(store.pools, Buffer.from(text))));
    for (const staged of both) {
      const put = { kind: "put", versionId: "null", staged, metaUsr: new Map(), metaSys: new Map() } as const;
      await store.pools.commit({ bucket: "bucket", key: KEY, reads: "none", signal: NO_SIGNAL, decide: () => put });
    }
    await store.pools.background.idle();
    for (const drive of store.drives) await drive?.flush();
    for (const prefix of ["a", "b"]) {
      const disk = store.disk.fork(seed);
      // Two drives lose the key without knowing it.
      for (const path of mounts(2, prefix)) await disk.run([step.unlink(`${path}/bucket/${KEY}/xl.meta`)]);
      const { pools } = await simulatedStore(codec, disk, { clock, rng: seededRng(seed + 70) }, TWO_POOLS);
      for (const path of mounts(4, prefix).slice(2)) disk.fail({ prefix: path, effect: Errno.EIO });
      expect(await getBytes(pools, KEY).then(String, (error: QuorumError) => error.code)).toBeOneOf([
        "newer",
        "ReadQuorum",
      ]);
    }
  }
});

// ---- 8 and S8: uploads

const PARTS = [Buffer.alloc(400_000, "part 1 "), Buffer.alloc(90_000, "part 2 ")];
const CRASH_ORDERS: readonly CrashOrder[] = IS_LONG ? ["ordered", "any"] : ["any"];
const JOINED = Buffer.concat(PARTS);
const BEFORE = Buffer.alloc(2_000, "before");

async function uploaded(store: SimulatedStore): Promise<{ key: string; id: string }> {
  await putBytes(store.pools, KEY, BEFORE);
  const upload = { key: KEY, id: await beginUpload(store.pools, KEY) };
  for (const [i, part] of PARTS.entries()) await sendPart(store.pools, upload, i + 1, part);
  await store.pools.background.idle();
  return upload;
}

/**
 * After a Complete that returned `outcome`: the key is in its old or new state, and if old, the upload can still be
 * completed.
 */
async function expectCompletable(
  { pools }: SimulatedStore,
  upload: { key: string; id: string },
  reported: { readonly where: string; readonly outcome: string },
): Promise<void> {
  const got = await getBytes(pools, KEY);
  const shows = isSame(got, JOINED) ? "new" : isSame(got, BEFORE) ? "old" : "neither";
  if (reported.outcome === "done") expect({ ...reported, shows }).toEqual({ ...reported, shows: "new" });
  else if (reported.outcome !== "OutcomeUnknown" && reported.outcome !== "crashed")
    expect({ ...reported, shows }).toEqual({ ...reported, shows: "old" });
  expect({ ...reported, shows }).not.toEqual({ ...reported, shows: "neither" });
  if (shows === "old") {
    expect({ ...reported, repeated: await outcomeOf(completeUpload(pools, upload)) }).toEqual({
      ...reported,
      repeated: "done",
    });
    await pools.background.idle();
  }
  expect({ ...reported, is: isSame(await getBytes(pools, KEY), JOINED) }).toEqual({ ...reported, is: true });
}

test("8, S8: a Complete that any number of drives refuse at the commit can be repeated", async () => {
  for (let refusing = 1; refusing < 16; refusing++) {
    for (const effect of [Errno.ENOSPC, Errno.EIO]) {
      const store = await made(refusing, { inlineBytesMax: 0 });
      const upload = await uploaded(store);
      const bad = DRIVES.filter((_, i) => ((refusing >> i) & 1) === 1);
      const lift = bad.map((drive) => store.disk.fail({ prefix: drive + LOG, effect }));
      const outcome = await outcomeOf(completeUpload(store.pools, upload));
      const where = `${bad.join(" ")} refuse with ${effect}`;
      expect({ where, isDone: outcome === "done" }).toEqual({ where, isDone: bad.length <= 1 });
      for (const undo of lift) undo();
      await store.pools.background.idle();
      const again = await restarted(store, refusing, { inlineBytesMax: 0 }); // a drive whose log failed is opened again
      await expectCompletable(again, upload, { where, outcome });
    }
  }
});

test("8, S8: a Complete during which drives fail at random steps is done, or can be repeated", async () => {
  const seen = new Set<string>();
  for (const seed of seedsToRun(IS_LONG ? 150 : 50)) {
    const rng = seededRng(seed);
    const pick = <T>(of: readonly T[]): T => of[Math.floor(rng.next() * of.length)] as T;
    const store = await made(seed, { inlineBytesMax: 0 });
    const upload = await uploaded(store);
    const lift = Array.from({ length: 1 + Math.floor(rng.next() * 4) }, () =>
      store.disk.fail({
        prefix: pick(DRIVES) + pick(["", "/bucket", "/.minio.sys/multipart", LOG]),
        effect: pick([Errno.EIO, Errno.ENOSPC, Errno.EROFS]),
        ...(rng.next() < 0.5
          ? { ops: [pick([Op.rename, Op.unlink, Op.pwrite, Op.fdatasync, Op.mkdirPath, Op.place])] }
          : {}),
        ...(rng.next() < 0.5 ? { skip: Math.floor(rng.next() * 4) } : {}),
      }),
    );
    const outcome = await outcomeOf(completeUpload(store.pools, upload));
    seen.add(outcome);
    for (const undo of lift) undo();
    await store.pools.background.idle();
    const again = await restarted(store, seed, { inlineBytesMax: 0 });
    await expectCompletable(again, upload, { where: `seed ${seed}`, outcome });
  }
  expect(["done", "StorageFull", "OutcomeUnknown"].filter((outcome) => !seen.has(outcome))).toEqual([]);
});

test("8, S8: a Complete cut at any step is done, or can be repeated", async () => {
  for (const order of IS_LONG ? CRASH_ORDERS : (["any"] as const)) {
    let steps = 0;
    for (let isCut = true; isCut && steps < 400; steps++) {
      const store = await made(steps + 1, { inlineBytesMax: 0 });
      const upload = await uploaded(store);
      const disk = store.disk.fork(steps + 1);
      const opened = await simulatedStore(codec, disk, { clock, rng: seededRng(steps + 900) }, { inlineBytesMax: 0 });
      disk.crashAt(steps);
      const work = outcomeOf(completeUpload(opened.pools, upload));
      const outcome = await Promise.race([work, disk.crashed.then(() => "crashed")]);
      if (outcome !== "crashed") await Promise.race([opened.pools.background.idle(), disk.crashed]);
      isCut = disk.hasCrashed;
      const after = isCut ? disk.afterCrash(steps + 7, order) : disk.fork(steps + 7);
      const again = await simulatedStore(codec, after, { clock, rng: seededRng(steps + 1900) }, { inlineBytesMax: 0 });
      await expectCompletable(again, upload, { where: `cut before step ${steps}, ${order}`, outcome });
    }
    expect(steps).toBeGreaterThan(10);
    expect(steps).toBeLessThan(400);
  }
});

test("8, S8: after an acknowledged Complete neither a power cut nor a returning drive revives the upload", async () => {
  for (const seed of seedsToRun(IS_LONG ? 20 : 5)) {
    const store = await made(seed, { inlineBytesMax: 0 });
    const upload = await uploaded(store);
    const offline = DRIVES[seed % 5]; // or none
    const lift = offline === undefined ? undefined : store.disk.fail({ prefix: offline, effect: Errno.EIO });
    const state = await store.pools.openUpload("bucket", KEY, upload.id);
    if (state === null) throw new Error("no such upload");
    expect({ seed, outcome: await outcomeOf(completeUpload(store.pools, upload)) }).toEqual({ seed, outcome: "done" });
    expect({ seed, upload: await store.pools.openUpload("bucket", KEY, upload.id) }).toEqual({
      seed,
      upload: null,
    });
    const disk = store.disk.afterCrash(seed + 7, seed % 2 === 0 ? "ordered" : "any");
    lift?.();
    const world = { clock, rng: seededRng(seed + 1900) };
    const { pools } = await simulatedStore(codec, disk, world, { inlineBytesMax: 0 });
    expect({ seed, upload: await pools.openUpload("bucket", KEY, upload.id) }).toEqual({ seed, upload: null });
    expect({ seed, uploads: await Array.fromAsync(pools.listUploads("bucket", "")) }).toEqual({ seed, uploads: [] });
    expect({ seed, isSame: isSame(await getBytes(pools, KEY), JOINED) }).toEqual({ seed, isSame: true });
  }
});

/** Sends both parts; `misses`: by drive, the numbers that it refuses. Each is acknowledged all the same. */
async function sendMissed(
  store: Made,
  upload: { key: string; id: string },
  misses: readonly (readonly number[])[],
): Promise<void> {
  for (const [i, part] of PARTS.entries()) {
    const bad = DRIVES.filter((_, position) => misses[position]?.includes(i + 1) === true);
    const lift = bad.map((prefix) => store.disk.fail({ prefix, effect: Errno.EROFS }));
    await sendPart(store.pools, upload, i + 1, part);
    for (const undo of lift) undo();
  }
}

describe("S1, S8: a drive that missed a part", () => {
  const NONE: readonly number[] = [];
  const CASES: readonly (readonly [string, readonly (readonly number[])[]])[] = [
    ["one drive missed one part", [[1], NONE, NONE, NONE]],
    ["one drive missed both", [[1, 2], NONE, NONE, NONE]],
    ["two drives missed different parts", [[1], [2], NONE, NONE]],
  ];
  for (const again of [false, true])
    test.each(CASES)(
      `gets it before a Complete counts it${again ? ", also if it has an older sending" : ""}: %s`,
      async (_, misses) => {
        for (let offline = -1; offline < 4; offline++) {
          const store = await made(offline + 20, { inlineBytesMax: 0 });
          await putBytes(store.pools, KEY, BEFORE);
          const upload = { key: KEY, id: await beginUpload(store.pools, KEY) };
          if (again)
            for (const i of [1, 2])
              await sendPart(store.pools, upload, i, Buffer.alloc(PARTS[i - 1]?.length ?? 0, "older"));
          await sendMissed(store, upload, misses);
          const lift =
            offline < 0 ? null : store.disk.fail({ prefix: (DRIVES[offline] as string) + LOG, effect: Errno.ENOSPC });
          const where = `${DRIVES[offline] ?? "none"} refuses the Complete`;
          expect({ where, outcome: await outcomeOf(completeUpload(store.pools, upload)) }).toEqual({
            where,
            outcome: "done",
          });
          lift?.();
          await store.pools.background.idle();
          for (const gone of DRIVES) {
            if (offline >= 0 && gone !== DRIVES[offline]) continue; // the drive that lacks it is the one that may fail
            const undo = store.disk.fail({ prefix: gone, effect: Errno.EIO });
            expect({ where, gone, is: isSame(await getBytes(store.pools, KEY), JOINED) }).toEqual({
              where,
              gone,
              is: true,
            });
            undo();
          }
          if (offline < 0) await expectWhole(store, where);
        }
      },
    );
});

test("S8: parts that too few drives can confirm are not treated as never sent", async () => {
  for (let silent = 1; silent < 16; silent++) {
    const store = await made(silent, { inlineBytesMax: 0 });
    const upload = await uploaded(store);
    const state = await store.pools.openUpload("bucket", KEY, upload.id);
    if (state === null) throw new Error("no such upload");
    const bad = DRIVES.filter((_, i) => ((silent >> i) & 1) === 1);
    const ops = [Op.readFile]; // the directories are readable, the records are not
    const lift = bad.map((drive) =>
      store.disk.fail({ prefix: `${drive}/.minio.sys/multipart`, effect: Errno.EIO, ops }),
    );
    const listed = await store.pools.listParts(state.ref).then(
      (parts) => `${parts.length} parts`,
      (error: unknown) => (error instanceof QuorumError ? error.code : String(error)),
    );
    expect({ bad, listed }).toEqual({ bad, listed: bad.length <= 2 ? "2 parts" : "ReadQuorum" });
    for (const undo of lift) undo();
  }
});

describe("S8: a damaged record of a part", () => {
  const THREE: StoreShape = { pools: [mounts(3)], parity: 1, inlineBytesMax: 0 };
  /** Offsets in the record of part 1: the header of its map, its ETag, the size that the client sent, its time. */
  const [HEADER, ETAG, ACTUAL_SIZE, TIME] = [0, 10, 54, 70];

  function recordOn({ disk }: Made, drive: string): string {
    const folder = `${drive}/.minio.sys/multipart`;
    return `${folder}/${disk.tree(folder).find((path) => path.endsWith("/part.1.meta"))}`;
  }

  test.each([HEADER, ETAG, ACTUAL_SIZE, TIME])("is no proof that the part was never sent: byte %p", async (offset) => {
    for (const hasOlderAttempt of [false, true]) {
      const store = await made(1, THREE);
      const upload = { key: KEY, id: await beginUpload(store.pools, KEY) };
      if (hasOlderAttempt) await sendPart(store.pools, upload, 1, Buffer.from("older"));
      await sendMissed(store, upload, [[1]]);
      store.disk.damage(recordOn(store, "/d2"), offset);
      expect(await outcomeOf(completeUpload(store.pools, upload))).toBe("ReadQuorum");

      await sendMissed(store, upload, []);
      expect(await outcomeOf(completeUpload(store.pools, upload))).toBe("done");
      expect(isSame(await getBytes(store.pools, KEY), JOINED)).toBe(true);
    }
  });

  test("does not keep the other parts from being healed", async () => {
    const store = await made(1, THREE);
    const upload = { key: KEY, id: await beginUpload(store.pools, KEY) };
    await sendMissed(store, upload, [[1, 2]]);
    const record = recordOn(store, "/d2");
    store.disk.damage(record, ETAG);

    const path = record.split("/").slice(3, -2).join("/");
    const healing = healKey(store.set, { bucket: ".minio.sys", path }, store.pools.locks, { deep: false });
    expect(await outcomeOf(healing)).toBe("ReadQuorum");
    expect(store.disk.tree("/d1/.minio.sys/multipart").filter((one) => one.endsWith("part.2.meta"))).toHaveLength(1);
  });

  test.each(DRIVES)("without a checksum, as MinIO writes it, is outvoted: %s", async (damagedDrive) => {
    const store = await made(1, { inlineBytesMax: 0 });
    const upload = await uploaded(store);
    const RECORD_BYTES = 73;
    for (const drive of DRIVES) store.disk.cut(recordOn(store, drive), RECORD_BYTES);
    store.disk.damage(recordOn(store, damagedDrive), ACTUAL_SIZE);

    const state = await store.pools.openUpload("bucket", KEY, upload.id);
    const parts = await store.pools.listParts(present(state, "the upload").ref);
    expect(parts.map(({ actualBytes }) => actualBytes)).toEqual(PARTS.map(({ length }) => length));
  });
});

test("S1: of two first writes in different pools the later one counts, whatever the clock says", async () => {
  let aheadNs = 0n;
  const jumping: Clock = { ...clock, nowNs: () => clock.nowNs() + aheadNs };
  for (const seed of seedsToRun(IS_LONG ? 40 : 5)) {
    const disk = SimulatedDisk.create(codec, seed, [...mounts(4, "a"), ...mounts(4, "b")]);
    const { pools } = await simulatedStore(codec, disk, { clock: jumping, rng: seededRng(seed) }, TWO_POOLS);
    await pools.makeBucket("bucket");
    const unused = [...pools.activeSets];
    pools.chooser.choose = () => Promise.resolve(present(unused.shift(), "a pool"));
    const started = ["first", "later"].map((text) => ({ text, bytes: Buffer.alloc(900, text) }));
    const staged = await Promise.all(started.map(({ bytes }) => stagedBytes(pools, bytes))); // both see no key
    for (const [i, one] of staged.entries()) {
      aheadNs = i === 0 ? 60_000_000_000n : 0n;
      // As another node, which gave no stamp yet.
      Object.assign(pools.activeSets[0]?.resources.stamps ?? {}, { last: 0n });
      await pools.commit({
        bucket: "bucket",
        key: KEY,
        reads: "none",
        signal: NO_SIGNAL,
        decide: () => ({ kind: "put", versionId: "null", staged: one, metaUsr: new Map(), metaSys: new Map() }),
      });
      await pools.background.idle();
    }
    expect([seed, (await getBytes(pools, KEY))?.subarray(0, 5).toString()]).toEqual([seed, "later"]);
  }
});

function stagedBytes(
  pools: SimulatedStore["pools"],
  bytes: Buffer,
  body: ByteSource = sourceOf(bytes),
): ReturnType<SimulatedStore["pools"]["stage"]> {
  return pools.stage({
    bucket: "bucket",
    key: KEY,
    body,
    sizeBytes: bytes.length,
    digests: 1,
    storageClass: "STANDARD",
    inline: "unversioned",
    signal: NO_SIGNAL,
  });
}

test("S8: Completes of one upload at the same time, and a delete after one, never bring two objects", async () => {
  for (const seed of seedsToRun(IS_LONG ? 40 : 5)) {
    const store = await made(seed, { inlineBytesMax: 0 });
    const upload = await uploaded(store);
    const outcomes = await Promise.all([1, 2, 3].map(() => outcomeOf(completeUpload(store.pools, upload))));
    expect([seed, outcomes.includes("done")]).toEqual([seed, true]);
    await store.pools.background.idle();
    expect({ seed, isSame: isSame(await getBytes(store.pools, KEY), JOINED) }).toEqual({ seed, isSame: true });
    await expectWhole(store, `seed ${seed}`);
    await deleteKey(store.pools, KEY);
    expect({ seed, outcome: await outcomeOf(completeUpload(store.pools, upload)) }).toEqual({
      seed,
      outcome: "no such upload",
    });
    expect({ seed, bytes: await getBytes(store.pools, KEY) }).toEqual({ seed, bytes: null });
  }
});
