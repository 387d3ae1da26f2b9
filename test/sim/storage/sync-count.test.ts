/** The number of fsyncs that a single client's PUTs cost. The clock is simulated, because pauses change the number. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { SimulatedClock, seededRng, timed } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const PUTS = 50;

/** Returns each drive's number of log fsyncs for PUTS small uploads, with a pause after each upload. */
async function syncsWithPauses(pauseMs: number): Promise<readonly number[]> {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const clock = new SimulatedClock();
  const commitLog = { segmentBytes: 1 << 20, totalBytes: 4 << 20 };
  const { pools, drives } = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, { commitLog });
  await pools.makeBucket("bucket");
  await clock.advance(1_000);

  const countSyncs = (): number[] => drives.map((drive) => drive?.logStats().syncs ?? Number.NaN);
  const before = countSyncs();
  for (let number = 0; number < PUTS; number++) {
    await timed(clock, putBytes(pools, `key${number}`, Buffer.from("x")));
    await clock.advance(pauseMs);
  }
  return countSyncs().map((syncs, position) => syncs - (before[position] as number));
}

test("a single client costs one fsync per PUT, because each PUT carries the previous PUT's settle record", async () => {
  expect(await syncsWithPauses(10)).toEqual(DRIVES.map(() => PUTS));
});

test("a client that pauses costs a second fsync per PUT, because an idle log writes its settle records", async () => {
  expect(await syncsWithPauses(150)).toEqual(DRIVES.map(() => 2 * PUTS));
});
