/**
 * One drive hangs. No PUT or GET of its set waits beyond the deadline, and no other request gets the memory that the
 * drive still holds.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import type { SimulatedClock } from "../../support/seeded.ts";
import { rejectionOf } from "../rejection-of.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, guardedStore, putBytes, type SimulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const DEADLINE_MS = 1_000;
const BODY = Buffer.alloc(3_500_000, "a body of some blocks ");

async function guarded(seed: number): Promise<{ disk: SimulatedDisk; clock: SimulatedClock } & SimulatedStore> {
  const disk = SimulatedDisk.create(codec, seed, DRIVES);
  return { disk, ...(await guardedStore(codec, disk, { seed, deadlineMs: DEADLINE_MS })) };
}

/** Runs `work`, which must end within two drive timeouts of simulated time. */
async function inTime<T>(clock: SimulatedClock, work: Promise<T>): Promise<T> {
  let ended = false;
  const done = work.finally(() => {
    ended = true;
  });
  for (let passed = 0; passed < 2 * DEADLINE_MS && !ended; passed += 50) await clock.advance(50);
  expect(ended).toBe(true);
  return await done;
}

test("a PUT and a GET end when a drive hangs at any kind of step, and the drive is healthy again afterwards", async () => {
  const kinds = [Op.writeDirect, Op.fdatasync, Op.syncfs, Op.rename, Op.open, Op.readFrame, Op.readFile];
  for (const [i, op] of kinds.entries()) {
    const { disk, clock, pools, set } = await guarded(i + 1);
    await inTime(clock, putBytes(pools, "old", BODY));
    await clock.advance(10);
    const lift = disk.fail({ prefix: "/d2", effect: "hang", ops: [op] });
    await inTime(clock, putBytes(pools, "new", BODY));
    for (const key of ["old", "new"])
      expect({ op, key, same: (await inTime(clock, getBytes(pools, key)))?.equals(BODY) }).toEqual({
        op,
        key,
        same: true,
      });
    lift();
    await clock.advance(20_000);
    expect(set.drives.map((drive) => drive?.state)).toEqual(["ok", "ok", "ok", "ok"]);
    expect({ op, free: set.resources.blocks.lentBytes + set.resources.blocks.strayBytes }).toEqual({ op, free: 0 });
  }
});

test("a failed upload does not report a slow drive as offline", async () => {
  const { disk, clock, pools, set } = await guarded(1);
  set.writeTimeout.countGivenUp(1, 1); // an earlier write has left the second drive behind
  disk.fail({ prefix: "/d3", effect: Errno.EIO });

  const error = await inTime(clock, rejectionOf(putBytes(pools, "key", BODY)));
  expect(String(error)).toContain("1 not responding, 1 failing");
});
