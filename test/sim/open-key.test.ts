/** `openKey` pins a key's data. A pin that stayed would keep the space of replaced versions until a restart. */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { realClock } from "#base/sys/clock.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { KeyHold } from "#store/storage/drive/drive.ts";
import { seededRng } from "../support/seeded.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { DRIVES, putBytes, simulatedStore } from "./simulated-store.ts";

/** Returns a live set of the holds that the drives grant from now on, and that are not released. */
function watchHolds(set: ErasureSet): ReadonlySet<KeyHold> {
  const open = new Set<KeyHold>();
  for (const drive of set.drives.flatMap((one) => one?.local ?? [])) {
    const holdNow = drive.holdNow.bind(drive);
    drive.holdNow = (key) => {
      const hold = holdNow(key);
      open.add(hold);
      return {
        release() {
          open.delete(hold);
          return hold.release();
        },
      };
    };
  }
  return open;
}

test("a key is pinned while its reader is open, and not after a read that failed", async () => {
  const codec = loadCodec();
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock: realClock(), rng: seededRng(1) });
  const { pools } = store;
  await pools.makeBucket("bucket");
  await putBytes(pools, "k", Buffer.from("x"));
  const holds = watchHolds(store.set);

  const reader = await pools.openKey("bucket", "k");
  expect(holds.size).toBe(DRIVES.length);
  reader[Symbol.dispose]();
  expect(holds.size).toBe(0);

  spyOn(pools, "locate").mockRejectedValue(new QuorumError("ReadQuorum", "too few drives"));
  await expect(pools.openKey("bucket", "k")).rejects.toMatchObject({ code: "ReadQuorum" });
  expect(holds.size).toBe(0);

  await store.close();
});
