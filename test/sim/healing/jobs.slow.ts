/** Background jobs on several sets and pools, in virtual time: deadlines, independence of sets, cursors and retries. */
import { expect, spyOn, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { Loops } from "#base/observe/loops.ts";
import { Errno, Op, step } from "#base/sys/disk.ts";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { RebuildJob } from "#store/heal/drives/rebuild.ts";
import type { HealJobs } from "#store/heal/heal-jobs.ts";
import { type HealItem, healPath } from "#store/heal/heal-path.ts";
import { FAILED_KEYS_MAX } from "#store/jobs/failed-keys.ts";
import type { Entry, Job } from "#store/jobs/job.ts";
import { JobRunner } from "#store/jobs/runner.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { healStore } from "../../support/heal-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { quietLog, signal, upkeepOf } from "../managed-store.ts";
import { getBytes, putBytes } from "../simulated-store.ts";
import { BIG, SHAPES, TimedStore } from "../timed-store.ts";

const DAY_MS = 86_400_000;
const BUSY = { load: { inFlight: 1, begun: 0 } };
const KEYS = Array.from({ length: 12 }, (_, i) => `k${String(i).padStart(2, "0")}`);

function runnerOf(at: TimedStore, jobs: readonly Job[], eventLoopLag = 0): JobRunner<Job> {
  const speed = { operationsPerSecond: 2_000, bytesPerSecond: 262_144 };
  const deps = {
    ...BUSY,
    lease: () => signal,
    clockOf: () => at.clock,
    log: quietLog,
    loops: new Loops(at.clock, quietLog),
    eventLoopLag: () => eventLoopLag,
  };
  return new JobRunner({ name: "test", scope: "leased", pollMs: DAY_MS, speed }, jobs, deps);
}
/** A job with one pass over made-up keys. */
function jobOver(set: ErasureSet, count: number, visit: Job["visit"]): Job {
  const all = Array.from({ length: count }, (_, i) => ({ key: { bucket: "b", path: String(i).padStart(4, "0") } }));
  return {
    set,
    concurrency: 4,
    due: ({ endedMs }) => (endedMs === null ? "" : null),
    entries: ({ status }) => all.filter(({ key }) => key.path > status.path),
    visit,
  };
}
function rebuildOf(maintenance: HealJobs, set = 0): RebuildJob {
  return maintenance.rebuild.jobs[set] as RebuildJob;
}

const DAYS = IS_LONG ? 30 : 3;

test.each([0, 1])(`four sets of 1 PB meet a deadline of ${DAYS} days under load, %i s late`, async (eventLoopLag) => {
  const at = await TimedStore.open(SHAPES["two pools of two sets"]);
  const deadline = { withinMs: DAYS * DAY_MS, bytes: 1e15, bytesPerSecondMax: Number.POSITIVE_INFINITY };
  const jobs = at.store.sets.map((set) => ({
    ...jobOver(set, 40, (_, pass) => pass.pace(1, 1e15 / 40)),
    deadline: () => Promise.resolve(deadline),
  }));
  await at.time.finish(runnerOf(at, jobs, eventLoopLag).round(signal), DAYS * DAY_MS);
  expect(at.time.now / deadline.withinMs).toBeWithin(20 / 30, 28 / 30);
});

test("a deadline is met although visits come in bursts, with stalls between them", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const deadline = { withinMs: 20_000, bytes: 1e10, bytesPerSecondMax: Number.POSITIVE_INFINITY };
  const job = jobOver(at.store.set, 20, async (_, pass) => {
    await at.clock.sleep(700);
    await pass.pace(1, 1e10 / 20);
  });
  await at.run(runnerOf(at, [{ ...job, concurrency: 1, deadline: () => Promise.resolve(deadline) }]).round(signal));
  expect(at.time.now).toBeLessThan(17_000);
});

test.each(["two sets", "two pools"] as const)("the scrub of %s keeps its period under load", async (shape) => {
  const at = await TimedStore.open(SHAPES[shape]);
  for (const key of KEYS) await at.run(putBytes(at.store.pools, key, BIG));
  for (const set of at.store.sets) {
    const usedBytes = ((await at.keysIn(set, KEYS)).length * BIG.length) / 2;
    for (const drive of set.drives)
      Object.assign(drive as Drive, { space: () => Promise.resolve(good({ usedBytes })) });
  }
  // At the speed that a small set has under load, a pass would take minutes.
  const { scrub } = upkeepOf(at.store, { scrubDays: 20_000 / DAY_MS, scrubBytesPerSecond: null }, BUSY);
  scrub?.start();
  await at.time.pass(20_000);
  expect(scrub?.jobs.map(({ totals }) => totals.rounds)).toEqual([1, 1]);
  expect(scrub?.jobs.reduce((sum, { totals }) => sum + totals.bytes, 0)).toBeGreaterThanOrEqual(
    2 * KEYS.length * BIG.length,
  );
  await at.time.pass(40_000);
  for (const { totals } of scrub?.jobs ?? []) expect(totals.rounds).toBeGreaterThanOrEqual(2);
  await at.run(scrub?.stop());
});

test.each(["two sets", "two pools"] as const)(
  "of %s, the first has no quorum and the second is still maintained",
  async (shape) => {
    const at = await TimedStore.open(SHAPES[shape]);
    for (const key of KEYS) await at.run(putBytes(at.store.pools, key, Buffer.alloc(900)));
    const keys = await at.keysIn(at.store.sets[1] as ErasureSet, KEYS);
    expect(keys).not.toEqual([]);
    await at.restart(["/d5"]);
    const [first, second] = at.store.keptSets;
    for (const slot of first?.slots.slice(0, 3) ?? []) slot.guard.takeOffline();
    second?.hintStore.addHint({ key: { bucket: "bucket", path: keys[0] as string }, stamp: 1n, removed: [] }, [1]);
    const maintenance = upkeepOf(at.store, { scanIntervalMs: DAY_MS });
    maintenance.start();
    await at.time.pass(1_000);
    expect([second?.set.rebuilding.size, second?.hintStore.hasHintsFor(1)]).toEqual([0, false]);
    for (const path of keys)
      expect(
        (await at.run(inspectKey(second?.set as ErasureSet, { bucket: "bucket", path }, { deep: true }))).lacking,
      ).toEqual([]);
    for (const runner of [maintenance.scanner, maintenance.scrub]) {
      expect(runner?.jobs.map(({ totals }) => totals.rounds)).toEqual([0, 1]);
      expect(runner?.loops.map(({ error }) => error !== "")).toEqual([true, false]);
    }
    await at.run(maintenance.stop());
  },
);

test("an operator's heal reports a pool without quorum, and heals the other one", async () => {
  const at = await TimedStore.open(SHAPES["two pools"]);
  for (const key of KEYS) await at.run(putBytes(at.store.pools, key, Buffer.alloc(900)));
  const keys = await at.keysIn(at.store.sets[1] as ErasureSet, KEYS);
  await at.restart(["/d5"]);
  for (const slot of at.store.kept.slots) slot.guard.takeOffline();
  const items: HealItem[] = [];
  const emit = (item: HealItem): Promise<void> => Promise.resolve(void items.push(item));
  const order = { bucket: "bucket", prefix: "", isRecursive: true, isDryRun: false, isDeep: false };
  await at.run(healPath(at.store.pools, { ...order, sets: at.store.sets }, { signal, log: quietLog, emit }));
  const healed = items.filter(({ type, after }) => type === "object" && after.every((state) => state === "ok"));
  expect(healed.map(({ key }) => key)).toEqual([...keys]);
  expect(items.some(({ sets, detail }) => sets[0] === at.store.sets[0]?.id && detail !== "")).toBe(true);
});

test("a rebuild and the scanner give a drive the parts of an open upload", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const common = { bucket: "bucket", key: "up", storageClass: "STANDARD" };
  const { pools } = at.store;
  const { ref } = await at.run(
    pools.createUpload({ ...common, versionId: "null", metaUsr: new Map(), metaSys: new Map() }),
  );
  const body = {
    body: sourceOf(BIG),
    sizeBytes: BIG.length,
    digests: 1,
    inline: "never",
    signal,
    upload: ref,
  } as const;
  const staged = await at.run(pools.stage({ ...common, ...body }));
  const part = { number: 1, etag: "p", sizeBytes: BIG.length, actualBytes: BIG.length, checksums: new Map() };
  await at.run(pools.putPart(ref, staged, part));
  await at.run(Promise.resolve(staged[Symbol.asyncDispose]()));
  const parts = (): string[] => at.disk.tree("/d3/.minio.sys/multipart").filter((name) => name.endsWith("/part.1"));
  await at.restart(["/d3"]);
  await at.run(upkeepOf(at.store).rebuild.round(signal));
  expect(parts()).toHaveLength(1);
  await at.restart([], () => at.disk.run([step.removeTree("/d3/.minio.sys/multipart")]));
  expect(parts()).toHaveLength(0);
  await at.run(upkeepOf(at.store).scanner.round(signal));
  expect(parts()).toHaveLength(1);
});

test("a lost version blocks neither a rebuild, nor a replay, nor the other versions of its key", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const [lost, kept] = ["11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"];
  await at.run(putBytes(at.store.pools, "k", BIG, lost));
  await at.removeShards("k", ["/d1", "/d2"]);
  await at.run(putBytes(at.store.pools, "k", BIG, kept));
  await at.restart(["/d3"]);
  const key = { bucket: "bucket", path: "k" };
  at.store.kept.hintStore.addHint({ key, stamp: 1n, removed: [] }, [2]);
  const maintenance = upkeepOf(at.store);
  await at.run(maintenance.rebuild.round(signal));
  await at.run(maintenance.replay.round(signal));
  expect([at.store.set.rebuilding.size, at.store.kept.hintStore.hasHintsFor(2)]).toEqual([0, false]);
  expect(rebuildOf(maintenance).progress).toMatchObject({ lost: 1, failed: 0 });
  const state = await at.run(at.store.set.drives[2]?.read(key));
  expect(state?.ok === true && XlMeta.decode(state.value.meta as Uint8Array).find(kept)).toBeDefined();
  at.store.kept.slots[0]?.guard.takeOffline();
  expect(await at.run(getBytes(at.store.pools, "absent"))).toBeNull();
});

test("an object that an offline drive can save keeps the rebuild open, and is retried alone after a restart", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  for (const key of KEYS) await at.run(putBytes(at.store.pools, key, key === "k05" ? BIG : Buffer.alloc(900)));
  await at.removeShards("k05", ["/d1"]);
  await at.restart(["/d3"]);
  at.store.kept.slots[1]?.guard.takeOffline();
  const first = upkeepOf(at.store);
  await at.run(first.rebuild.round(signal));
  expect(first.rebuild.loops[0]?.status?.failed).toMatchObject([{ path: "k05", attempts: 1 }]);
  expect(at.store.set.rebuilding.size).toBe(1);
  await at.restart();
  await at.time.pass(5_000);
  const second = upkeepOf(at.store);
  await at.run(second.rebuild.round(signal));
  expect([rebuildOf(second).progress.keys, at.store.set.rebuilding.size]).toEqual([1, 0]);
  expect((await at.run(inspectKey(at.store.set, { bucket: "bucket", path: "k05" }, { deep: true }))).lacking).toEqual(
    [],
  );
});

test.each(["the same drive", "another empty drive"])("an interrupted rebuild, continued on %s", async (which) => {
  const at = await TimedStore.open(SHAPES["one set"]);
  for (const key of KEYS) await at.run(putBytes(at.store.pools, key, Buffer.alloc(900)));
  await at.restart(["/d3"]);
  const first = upkeepOf(at.store);
  const stop = new AbortController();
  const visit = rebuildOf(first).visit.bind(rebuildOf(first));
  rebuildOf(first).visit = async (entry: Entry) => {
    if (entry.key.path === "k09") stop.abort(new Error("stopped"));
    await visit(entry);
  };
  expect(await at.run(first.rebuild.round(stop.signal).catch(String))).toContain("stopped");
  await at.restart(which === "the same drive" ? [] : ["/d3"]);
  const second = upkeepOf(at.store);
  const visits = spyOn(rebuildOf(second), "visit");
  await at.run(second.rebuild.round(signal));
  expect(visits.mock.calls.some(([{ key }]) => key.path === "k00")).toBe(which !== "the same drive");
  expect(at.store.set.rebuilding.size).toBe(0);
  for (const path of KEYS)
    expect((await at.run(inspectKey(at.store.set, { bucket: "bucket", path }, { deep: true }))).lacking).toEqual([]);
});

test("a rebuild does not end while the other drives are offline and the buckets look empty", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  await at.run(putBytes(at.store.pools, "k", Buffer.alloc(900)));
  await at.restart(["/d4"]);
  const maintenance = upkeepOf(at.store);
  const entries = rebuildOf(maintenance).entries.bind(rebuildOf(maintenance));
  rebuildOf(maintenance).entries = async function* (pass) {
    for await (const entry of entries(pass)) {
      if (entry.key.path === "") for (const slot of at.store.kept.slots.slice(0, 3)) slot.guard.takeOffline();
      yield entry;
    }
  };
  expect(await at.run(maintenance.rebuild.round(signal).catch(String))).toContain("no read quorum");
  expect(at.store.set.rebuilding.size).toBe(1);
});

test.each(["bucket", "bucket/a", "bucket/a/k"])("a rebuild walks again if it could not list %s", async (folder) => {
  const at = await TimedStore.open(SHAPES["one set"]);
  await at.run(putBytes(at.store.pools, "a/k", Buffer.alloc(900)));
  await at.restart(["/d4"]);
  const { set } = at.store;
  const { rebuild } = upkeepOf(at.store);
  const state = async () => {
    const own = await at.run(set.drives[3]?.read({ bucket: "bucket", path: "a/k" }));
    return { isRebuilt: set.rebuilding.size === 0, hasKey: own?.ok === true && own.value.meta !== null };
  };

  // A lack of descriptors hits all drives at once, and one failure takes none of them offline.
  const fault = { ops: [Op.readdir], effect: Errno.EMFILE, times: 1 };
  for (const root of ["/d1", "/d2", "/d3"]) at.disk.fail({ ...fault, prefix: `${root}/${folder}` });
  await at.run(rebuild.round(signal));
  expect(await state()).toEqual({ isRebuilt: false, hasKey: false });

  await at.time.pass(60_000);
  await at.run(rebuild.round(signal));
  expect(await state()).toEqual({ isRebuilt: true, hasKey: true });
});

test.each(["bucket", "bucket/a", "bucket/a/k"])(
  "a heal of all drives reports that it could not list %s",
  async (folder) => {
    const at = await TimedStore.open(SHAPES["one set"]);
    await at.run(putBytes(at.store.pools, "a/k", Buffer.alloc(900)));
    await at.restart([]);

    const fault = { ops: [Op.readdir], effect: Errno.EMFILE, times: 1 };
    for (const root of ["/d1", "/d2", "/d3", "/d4"]) at.disk.fail({ ...fault, prefix: `${root}/${folder}` });
    expect(await at.run(healStore(at.store.pools, { deep: false, signal }))).toMatchObject({ failed: 1 });
  },
);

test("the cursor stays behind a slow visit, so that a restart skips nothing", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const slow = jobOver(at.store.set, 20, ({ key }, pass) =>
    at.clock.sleep(key.path === "0005" ? DAY_MS : 10, pass.signal),
  );
  const first = runnerOf(at, [slow]);
  first.start();
  await at.time.pass(1_000);
  await at.run(first.stop());
  const seen: string[] = [];
  const noting = jobOver(at.store.set, 20, ({ key }) => Promise.resolve(void seen.push(key.path)));
  await at.run(runnerOf(at, [noting]).round(signal));
  expect([seen[0], seen.length]).toEqual(["0005", 15]);
});

test("a failed key is retried with a backoff that doubles, and the list of failed keys is bounded", async () => {
  const at = await TimedStore.open(SHAPES["two sets"]);
  const [one, other] = at.store.sets as [ErasureSet, ErasureSet];
  const seconds: number[] = [];
  const flaky = jobOver(one, 1, () =>
    seconds.push(Math.round(at.time.now / 1000)) < 5 ? Promise.reject(new Error("no")) : Promise.resolve(),
  );
  const runner = runnerOf(at, [flaky, jobOver(other, 300, () => Promise.reject(new Error("never")))]);
  runner.start();
  await at.time.pass(1_000);
  expect(runner.loops[1]?.status).toMatchObject({
    failed: { length: FAILED_KEYS_MAX },
    dropped: 300 - FAILED_KEYS_MAX,
  });
  await at.run(runner.loops[1]?.stop());
  await at.time.pass(200_000);
  expect([seconds, runner.loops[0]?.status?.failed]).toEqual([[0, 5, 15, 35, 75], []]);
  await at.run(runner.stop());
});
