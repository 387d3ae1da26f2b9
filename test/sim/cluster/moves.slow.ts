/** Keys move between pools (docs/internals/special-cases.md §7): random runs, and each race as one order of calls. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { type MoveControl, moveKey } from "#store/erasure/move/move-key.ts";
import { sealAndProve } from "#store/erasure/move/prove-empty.ts";
import { rewriteVersion } from "#store/erasure/move/rewrite-version.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { NULL_VERSION_ID } from "#store/storage/xl-meta/uuid.ts";
import { TRANSITION_STATUS_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { rejectionOf } from "../rejection-of.ts";
import { NO_SIGNAL, putBytes } from "../simulated-store.ts";
import { type RunPlan, runCluster } from "./cluster-run.ts";
import { FAULT_NAMES } from "./faults.ts";
import { DELAYED, key, LOST, PATH, REFUSED } from "./race.ts";
import { ALL, TwoPools } from "./two-pools.ts";

const codec = loadCodec();
const RIVALS = { faults: [], clients: 4, operationsEach: 5, areRivals: true };
const FAULTY = { faults: FAULT_NAMES, clients: 3, operationsEach: 8 };
const TWO = { pools: 2, sets: 1 };
/** Too large for xl.meta. */
const IN_FILES = 20_000;

test.each<[string, number[], RunPlan]>([
  // In seed 8 two movers kept undoing each other's work.
  [
    "movers under contention",
    IS_LONG ? [1, 8] : [8],
    { ...RIVALS, clients: 5, operationsEach: 6, layout: TWO, moving: "movers" },
  ],
  [
    "movers under faults",
    IS_LONG ? [1, 2, 3, 4] : [2, 3, 4],
    { ...FAULTY, layout: { pools: 3, sets: 1 }, givesTimes: true, moving: "movers" },
  ],
  [
    "an operator who starts and cancels drains, under faults",
    [2],
    { ...FAULTY, layout: { pools: 2, sets: 2 }, moving: "operator" },
  ],
])("no client notices %s", async (_, seeds, plan) => {
  let moves = 0;
  for (const seed of seeds) {
    const verdict = await runCluster(codec, seed, plan);
    expect(verdict.problems).toEqual([]);
    moves += verdict.moves;
  }
  if (plan.moving === "movers") expect(moves).toBeGreaterThan(5 * seeds.length);
});

/** The key has the content 1, in pool 0. */
async function withKey(sizeBytes = 900): Promise<TwoPools> {
  const at = await TwoPools.open();
  at.aim(1, 0);
  await at.run(at.clients.put({ node: 1, key }, sizeBytes));
  return at;
}

/** Node 2 moves the key out of pool 0. Returns "moved", or why not. */
function move(at: TwoPools, control: MoveControl = { pace: () => Promise.resolve() }): Promise<string> {
  return moveKey(at.all.store(2).pools, PATH, at.in(0).set(2), control).then(() => "moved", String);
}

/** Does `work` once, between the mover's reading and its commit. */
function whileStaging(work: () => Promise<unknown>): MoveControl {
  let done: Promise<unknown> | null = null;
  return { pace: async (bytes) => void (bytes > 0 && (await (done ??= work()))) };
}

test("a copy shadows its source, which is dropped then", async () => {
  const at = await withKey(IN_FILES);
  expect(await at.all.time.finish(move(at))).toBe("moved");
  expect(await at.versionsByPool()).toEqual([0, 1]);
  await at.get(3);
  at.expect("ok 1");
});

test("a copy does not bring back a version whose removal was in flight", async () => {
  const at = await withKey();
  const removal = at.in(0).disturb(3, "commit", ALL, DELAYED);
  await at.run(at.clients.remove({ node: 3, key }));
  const copy = at.in(1).disturb(2, "commit", ALL, DELAYED);
  await at.run(move(at));
  await removal();
  await copy();
  await at.get(4);
  at.expect("ok ok 0");
});

test("a shadowed copy is dropped, not moved", async () => {
  const at = await TwoPools.open();
  await at.shadow();
  expect(await at.all.time.finish(move(at))).toBe("moved");
  await at.get(3);
  at.expect("ok ok 2");
  expect(await at.versionsByPool()).toEqual([0, 1]);
});

test("tags that change while the data are staged move with the version", async () => {
  const at = await withKey(IN_FILES);
  const control = whileStaging(() => at.clients.tag({ node: 3, key }, 7, "tag"));
  expect(await at.all.time.finish(move(at, control))).toBe("moved");
  await at.get(4);
  at.expect("ok ok 1");
});

test("data that are overwritten while they are staged are not committed", async () => {
  const at = await withKey(IN_FILES);
  const control = whileStaging(() => at.clients.put({ node: 1, key }, IN_FILES));
  expect(await at.all.time.finish(move(at, control))).toBe("moved");
  await at.get(4);
  at.expect("ok ok 2");
  expect(at.clients.problems).toEqual([]);
});

test("the source stays while its copy has no spare shard", async () => {
  const at = await withKey();
  const died: MoveControl = {
    pace: () => Promise.resolve(),
    copied: () => {
      throw new Error("died");
    },
  };
  expect(await at.all.time.finish(move(at, died))).toContain("died");
  await at.all.time.pass(500);
  for (const drive of at.in(1).set(2).drives.slice(2)) {
    const stamp = at.set(2).resources.stamps.above(0n);
    const change = { kind: "delete-version", versionId: NULL_VERSION_ID } as const;
    await at.run(
      drive?.commit(PATH, change, { stamp, prior: null, settles: [] }).then(() => drive.settle(PATH, stamp)) ??
        Promise.resolve(),
    );
  }
  expect(await at.all.time.finish(move(at))).toContain("2 of 3 needed drives");
  expect(await at.versionsByPool()).toEqual([1, 1]);
});

test("the source of a version on a tier stays if its copy was settled on too few drives", async () => {
  const at = await withKey(IN_FILES);
  const { time } = at.all;
  await time.finish(
    rewriteVersion(at.all.store(1).pools, {
      bucket: "bucket",
      key,
      versionId: NULL_VERSION_ID,
      data: null,
      edit(_current, _metaUsr, metaSys) {
        metaSys.set(TRANSITION_STATUS_KEY, Buffer.from("complete"));
        return true;
      },
    }),
  );
  await time.pass(500);

  const timeOut = at.in(1).disturb(2, "commit", [3, 4], LOST);
  const moved = move(at);
  await at.run(moved);

  // A resolver does this if a replaced drive may have had the copy.
  for (const drive of at.in(1).set(1).drives.slice(0, 2) as Drive[]) {
    const state = await time.finish(drive.read(PATH));
    if (!state.ok) throw state.error;
    await time.finish(drive.settle(PATH, state.value.stamp));
  }
  await timeOut();

  expect(await time.finish(moved)).toContain("is on 2 of 3 needed drives");
  expect(await at.versionsByPool()).toEqual([1, 1]);
});

test("a version from a clock that was ahead moves too", async () => {
  const at = await TwoPools.open(1, 8);
  const { pools } = at.all.store(1);
  const modTimeNs = at.set(1).clock.nowNs() + 86_400n * 10n ** 9n;
  const marker = { kind: "delete-marker", versionId: NULL_VERSION_ID, modTimeNs } as const;
  at.aim(1, 0);
  await at.run(pools.commit({ bucket: "bucket", key, reads: "none", signal: NO_SIGNAL, decide: () => marker }));
  at.aim(1, 1);
  await at.all.time.finish(moveKey(pools, PATH, at.in(0).set(1), { pace: () => Promise.resolve() }));
  expect(await at.versionsByPool()).toEqual([0, 1]);
  expect((await at.all.time.finish(pools.readVersion("bucket", key)))?.modTimeNs).toBe(modTimeNs);
});

/** Pool 0 has nothing, not even the layout. */
async function emptied(): Promise<TwoPools> {
  const at = await TwoPools.open();
  const layout = { bucket: ".minio.sys", path: "config/.sherd-pools" };
  await at.all.time.finish(moveKey(at.all.store(2).pools, layout, at.in(0).set(2), { pace: () => Promise.resolve() }));
  await at.all.time.pass(500);
  return at;
}

test("a slow PUT does not land in a pool that is proved to be empty, also after a restart", async () => {
  const at = await emptied();
  at.aim(1, 0);
  const slow = at.in(0).disturb(1, "commit", ALL, DELAYED);
  await at.put(1);
  expect(await at.all.time.finish(sealAndProve(at.set(2)))).toBeNull();
  for (const node of [2, 3, 4]) await at.restart(node);
  await slow();
  await at.all.time.pass(20_000);
  expect(await at.versionsByPool()).toEqual([0, 0]);
  expect(
    await rejectionOf(at.all.time.finish(putBytes(at.all.store(1).pools, key, Buffer.from("late")))),
  ).toBeInstanceOf(Error);
});

test("an upload that is completed during the proof is found, as an upload or as a key", async () => {
  const at = await emptied();
  at.aim(1, 0);
  const complete = at.in(0).disturb(1, "putPart", ALL, DELAYED);
  await at.run(at.clients.upload({ node: 1, key }, 1, [IN_FILES, 5_000]));
  const paused = at
    .in(0)
    .disturb(2, "readWithChildren", ALL, (deliver, ended, [asked] = []) =>
      (asked as typeof PATH).path === "multipart" ? ended.then(deliver) : deliver(),
    );
  const proof = sealAndProve(at.set(2));
  await at.run(proof);
  await complete();
  await paused();
  expect(await at.all.time.finish(proof)).toBe("bucket/k");
  await at.get(3);
  at.expect("ok 1");
});

test("leftovers on a minority of the drives do not block the proof, and too few sealed drives do", async () => {
  const at = await emptied();
  at.aim(1, 0);
  for (const drive of [1, 2, 3]) {
    await at.run(at.clients.put({ node: 1, key: `k${drive}` }, 900));
    const missed = at.in(0).disturb(1, "commit", [drive], REFUSED);
    await at.run(at.clients.remove({ node: 1, key: `k${drive}` }));
    await missed();
  }
  expect(await at.all.time.finish(sealAndProve(at.set(2)))).toBeNull();
  at.disturb(2, "all", [3, 4], REFUSED);
  expect(String(await rejectionOf(at.all.time.finish(sealAndProve(at.set(2)))))).toMatch("2 of 3 needed drives");
});
