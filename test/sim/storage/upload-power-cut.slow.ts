/** Power is lost while the rest of a completed upload is removed: every drive has the object's data in its place. */
import { expect, test } from "bun:test";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { forgetfulClock } from "../forgetful-clock.ts";
import { codec } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, type SimulatedStore, simulatedStore } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";

const clock = forgetfulClock();
const PARTS = [Buffer.alloc(3000, "one"), Buffer.alloc(2000, "two")] as const;
const KEY = { bucket: "bucket", path: "k" };
/** More steps than there are. */
const STEPS_MAX = 40;
const SEEDS = seedsToRun(IS_LONG ? 12 : 1);

function start(disk: SimulatedDisk, seed: number): Promise<SimulatedStore> {
  return simulatedStore(codec, disk, { clock, rng: seededRng(seed) });
}

/**
 * Completes an upload. The disk crashes `steps` steps after the object's data is in its place, while the rest of the
 * upload is removed.
 */
async function completing(seed: number, steps: number): Promise<{ disk: SimulatedDisk; ended: Promise<void> }> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  const store = await start(disk, seed);
  await store.pools.makeBucket("bucket");
  const upload = { key: "k", id: await beginUpload(store.pools, "k") };
  for (const [i, part] of PARTS.entries()) await sendPart(store.pools, upload, i + 1, part);
  await store.pools.background.idle();
  const first = store.set.drives[0] as { removeUpload: Drive["removeUpload"] }; // the first drive to be settled
  const remove = first.removeUpload.bind(first);
  first.removeUpload = (path) => {
    disk.crashAt(steps);
    return remove(path);
  };
  const ended = completeUpload(store.pools, upload).then(() => store.pools.background.idle());
  return { disk, ended };
}

test("at every step, and whichever unsynced changes survive", async () => {
  let stepsMade = 0;
  for (let steps = 0; steps < STEPS_MAX; steps++)
    for (const seed of SEEDS) {
      clock.forget();
      const { disk, ended } = await completing(seed, steps);
      await Promise.race([ended, disk.crashed]);
      if (disk.hasCrashed) stepsMade = steps;
      disk.crash();
      const again = await start(disk.afterCrash(seed * 100 + steps, "any"), seed);
      const { lacking } = await inspectKey(again.set, KEY, { deep: true });
      expect({ seed, steps, lacking }).toEqual({ seed, steps, lacking: [] });
      const isIntact = (await getBytes(again.pools, "k"))?.equals(Buffer.concat(PARTS));
      expect({ seed, steps, isIntact }).toEqual({ seed, steps, isIntact: true });
    }
  expect(stepsMade).toBeGreaterThan(20); // of four drives
  expect(stepsMade).toBeLessThan(STEPS_MAX - 1);
});
