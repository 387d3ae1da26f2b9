/** A bucket that a client deletes during a rebuild neither blocks the rebuild nor comes back. */
import { expect, test } from "bun:test";
import type { RebuildJob } from "#store/heal/drives/rebuild.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { signal, upkeepOf } from "../managed-store.ts";
import { SHAPES, TimedStore } from "../timed-store.ts";

const RETRY_MS = 60_000;

async function storeWithEmptyDrive(): Promise<TimedStore> {
  const at = await TimedStore.open(SHAPES["one set"]);
  await at.run(at.store.pools.makeBucket("kept"));
  await at.restart(["/d3"]);
  return at;
}

async function deleteBucket({ store, clock }: TimedStore): Promise<void> {
  expect(await store.pools.removeBucket("bucket", clock.nowNs())).toBe("gone");
}

async function expectRebuiltWithoutBucket(at: TimedStore): Promise<void> {
  for (const drive of at.store.set.drives) {
    expect(await at.run(drive?.listBuckets())).toMatchObject({ value: [{ name: "kept" }] });
  }
  expect(at.store.set.rebuilding.size).toBe(0);
}

test("a rebuild ends although a bucket was deleted after the walk had listed it", async () => {
  const at = await storeWithEmptyDrive();
  const { rebuild } = upkeepOf(at.store);
  const job = rebuild.jobs[0] as RebuildJob;

  const visit = job.visit.bind(job);
  job.visit = async (entry) => {
    if (entry.key.bucket === "bucket") await deleteBucket(at);
    await visit(entry);
  };
  await at.run(rebuild.round(signal));

  await expectRebuiltWithoutBucket(at);
});

test("a retry after a restart does not re-create a bucket that was deleted meanwhile", async () => {
  const at = await storeWithEmptyDrive();
  const { rebuild } = upkeepOf(at.store);

  const emptyDrive = at.store.set.drives[2] as Drive;
  const makeBucket = emptyDrive.makeBucket.bind(emptyDrive);
  emptyDrive.makeBucket = async (bucket) => {
    if (bucket === "bucket") await deleteBucket(at);
    return await makeBucket(bucket);
  };
  await at.run(rebuild.round(signal));
  expect(rebuild.loops[0]?.status?.failed).toMatchObject([{ bucket: "bucket", path: "" }]);

  await at.restart();
  await at.time.pass(RETRY_MS);
  await at.run(upkeepOf(at.store).rebuild.round(signal));

  await expectRebuiltWithoutBucket(at);
});
