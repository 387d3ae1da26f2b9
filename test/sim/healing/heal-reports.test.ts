/** A heal reports to the heal queue what it could not repair, and nothing else. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { realClock } from "#base/sys/clock.ts";
import { Errno } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { seededRng } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();

test("a key is reported while its drive is full, and not when it is healed", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const { pools, set, damage } = await simulatedStore(codec, disk, { clock: realClock(), rng: seededRng(1) });
  await pools.makeBucket("bucket");
  const makeRoom = disk.fail({ prefix: "/d2/.minio.sys/tmp", effect: Errno.ENOSPC });
  await putBytes(pools, "key", Buffer.alloc(900_000, "data"));
  await pools.background.idle();
  const heal = () => healKey(set, { bucket: "bucket", path: "key" }, pools.locks, { deep: false });
  damage.length = 0;
  await expect(heal()).rejects.toThrow();
  expect(damage.splice(0)).toEqual([{ bucket: "bucket", path: "key", why: "differs" }]);
  makeRoom();
  expect([(await heal()).healed, damage]).toEqual([[1], []]);
});
