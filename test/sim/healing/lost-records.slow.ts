/** Lost versions are recorded by whatever finds them, listed over all sets, and leave the list when they should. */
import { expect, test } from "bun:test";
import { AdminCall, type AdminRequest } from "#api/admin/call.ts";
import type { AdminContext } from "#api/admin/context.ts";
import { listLostVersions } from "#api/admin/lost-operations.ts";
import { step } from "#base/sys/disk.ts";
import { recordLost } from "#store/heal/lost-records.ts";
import { repairKey } from "#store/heal/repair-key.ts";
import { listQuarantine } from "../listed-quarantine.ts";
import { quietLog, signal, upkeepOf } from "../managed-store.ts";
import { deleteKey, getBytes, mounts, putBytes } from "../simulated-store.ts";
import { BIG, SHAPES, TimedStore } from "../timed-store.ts";

const DAY_MS = 86_400_000;

async function listed(at: TimedStore): Promise<string[]> {
  const keys: string[] = [];
  for (let marker: string | null = null; marker !== ""; ) {
    const request = { query: marker === null ? [] : [["marker", marker]] } as unknown as AdminRequest;
    const call = new AdminCall({ node: { pools: at.store.pools } } as AdminContext, request, []);
    call.mayList = () => Promise.resolve(true); // the caller's rights are not what is tested here
    const page = JSON.parse((await at.run(listLostVersions(call))).body as string);
    keys.push(...page.versions.map(({ key }: { key: string }) => key));
    marker = page.nextMarker;
  }
  return keys.sort();
}
async function metric(at: TimedStore): Promise<number> {
  return (await at.run(upkeepOf(at.store).facts({ belowFull: 0, secondsLeft: 0 }))).lost;
}
/** One round of a job, and the heals that it requests. */
async function find(at: TimedStore, job: "scanner" | "scrub"): Promise<void> {
  const { pools, damage } = at.store;
  await at.run(upkeepOf(at.store)[job]?.round(signal));
  for (const report of damage.splice(0))
    for (const set of pools.setsOf(report))
      await at.run(repairKey(set, report, { locks: pools.locks, log: quietLog }, { deep: report.why === "shard" }));
}
async function runJobsForTwoMinutes(at: TimedStore): Promise<void> {
  const maintenance = upkeepOf(at.store, { scanIntervalMs: DAY_MS, scrubDays: 0 });
  maintenance.start();
  await at.time.pass(120_000);
  await at.run(maintenance.stop());
}
function shardFiles(at: TimedStore, drive: string, key: string): string[] {
  const folder = `${drive}/bucket/${key}`;
  return at.disk.tree(folder).flatMap((name) => (name.endsWith("part.1") ? [`${folder}/${name}`] : []));
}

test.each(["two sets", "two pools"] as const)("lost versions of %s are listed until they are gone", async (shape) => {
  const at = await TimedStore.open(SHAPES[shape]);
  const keys = ["a", "b", "c", "d", "e", "f"];
  for (const key of [...keys, "whole"]) await at.run(putBytes(at.store.pools, key, BIG));
  for (const key of keys)
    await at.removeShards(
      key,
      mounts(8).filter((_, i) => i % 4 > 0),
    );
  for (const set of at.store.sets) expect(await at.keysIn(set, keys)).not.toEqual([]);
  for (let round = 0; round < 3; round++) await find(at, "scanner");
  await at.restart();
  expect([await listed(at), await metric(at)]).toEqual([keys, 6]);
  for (const set of at.store.sets) expect(await at.run(listQuarantine(set))).toEqual([]);
  await at.run(deleteKey(at.store.pools, "a"));
  await at.run(putBytes(at.store.pools, "b", BIG));
  expect(await listed(at)).toEqual(keys.slice(2));
  await runJobsForTwoMinutes(at);
  expect([await listed(at), await metric(at)]).toEqual([keys.slice(2), 4]);
});

test("a rebuild records a lost version, which is healed and forgotten when a shard comes back", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  await at.run(putBytes(at.store.pools, "k", BIG));
  await at.flush();
  const [file] = shardFiles(at, "/d1", "k") as [string];
  await at.disk.run([step.rename(file, "/d1/aside")]);
  await at.removeShards("k", ["/d2"]);
  await at.restart(["/d3"]);
  await at.run(upkeepOf(at.store).rebuild.round(signal));
  await runJobsForTwoMinutes(at);
  expect(await listed(at)).toEqual(["k"]);
  await at.disk.run([step.rename("/d1/aside", file)]);
  await runJobsForTwoMinutes(at);
  expect([await listed(at), await metric(at)]).toEqual([[], 0]);
  for (const position of [0, 3]) at.store.kept.slots[position]?.guard.takeOffline();
  expect((await at.run(getBytes(at.store.pools, "k")))?.equals(BIG)).toBe(true);
});

test("the scrub finds a version that flipped bits have destroyed, and the scanner a key without metadata", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  for (const key of ["bits", "meta"]) await at.run(putBytes(at.store.pools, key, BIG));
  await at.restart([], () => {
    for (const drive of mounts(3)) {
      at.disk.damage(shardFiles(at, drive, "bits")[0] as string, 5_000);
      at.disk.damage(`${drive}/bucket/meta/xl.meta`, 40);
    }
    return Promise.resolve();
  });
  await find(at, "scanner");
  expect(await listed(at)).toEqual(["meta"]);
  await find(at, "scrub");
  await runJobsForTwoMinutes(at);
  expect(await listed(at)).toEqual(["bits", "meta"]);
});

test("more records than fit on a page are all listed, also while their set has no quorum", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const lost = Array.from({ length: 260 }, (_, i) => ({ versionId: String(i), modTimeNs: 1n, reason: "" }));
  for (const slot of at.store.kept.slots.slice(1)) slot.guard.takeOffline();
  await at.run(recordLost(at.store.set, { bucket: "bucket", path: "k" }, lost, quietLog));
  expect(await listed(at)).toHaveLength(260);
});

test("the record of a later release is listed and left, and the one behind it is still reviewed", async () => {
  const at = await TimedStore.open(SHAPES["one set"]);
  const lost = [{ versionId: "null", modTimeNs: 1n, reason: "gone since" }];
  const later = `lost/0/${"0".repeat(16)}-${"0".repeat(16)}`;
  for (const set of at.store.sets) {
    await at.run(set.each((drive) => drive.maintenance.writeNote(later, Buffer.from('{"version":2}'), true)));
    await at.run(recordLost(set, { bucket: "bucket", path: "k" }, lost, quietLog));
  }

  await runJobsForTwoMinutes(at);
  expect([await listed(at), await metric(at)]).toEqual([[""], 1]);
});
