/** The choice of a pool distinguishes a set that is full from one that cannot be measured. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { realClock } from "#base/sys/clock.ts";
import { PoolChooser } from "#store/erasure/pools/pool-choice.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { SimulatedDisk } from "../../../sim/simulated-disk.ts";
import { mounts, simulatedStore } from "../../../sim/simulated-store.ts";
import { seededRng } from "../../../support/seeded.ts";

test("offline drives are a lost quorum, not a full store, and are used as soon as they are back", async () => {
  const codec = loadCodec();
  const pools = [mounts(4, "a"), mounts(4, "b")];
  const clock = { ...realClock(), elapsedMs: () => 0 }; // no measurement expires
  const disk = SimulatedDisk.create(codec, 1, pools.flat());
  const { sets } = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, { pools });
  const chooser = new PoolChooser(() => ({ state: "open", setCount: 1 }));
  const choose = () => chooser.choose(sets, { bucket: "bucket", path: "key" }, { sizeBytes: 100, home: undefined });

  const offline = sets.flatMap(({ drives }) => drives.slice(1).filter((drive) => drive !== null));
  const working = offline.map(({ space }) => space);
  for (const drive of offline) drive.space = () => Promise.resolve(bad(new DriveError("Faulty", "offline")));
  await expect(choose()).rejects.toMatchObject({ code: "WriteQuorum" });

  for (const [i, drive] of offline.entries()) Object.assign(drive, { space: working[i] });
  expect(sets).toContain(await choose());
});
