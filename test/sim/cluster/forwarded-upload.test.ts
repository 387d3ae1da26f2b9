/** The writer of a Complete rolls a drive forward from that drive's own parts (docs/internals/special-cases.md §2). */
import { expect, test } from "bun:test";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { key, LOST, Race, REFUSED } from "./race.ts";

const LISTED = Buffer.alloc(60_000, "listed");
const FAILED = Buffer.alloc(60_000, "an attempt that failed");

test("a drive that is rolled forward takes the listed attempt of a part, not its newest", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, LISTED));

  at.disturb(1, "putPart", [1, 2, 4], REFUSED);
  await time.finish(sendPart(pools, upload, 1, FAILED).catch(String));

  // Drive 3 misses the commit. Drive 4 may have taken it, and goes offline.
  at.disturb(1, "commit", [3], REFUSED);
  const timeOut = at.disturb(1, "commit", [4], LOST);
  const completing = completeUpload(pools, upload);
  await at.run(completing);
  at.disturb(1, "all", [4], REFUSED);
  await timeOut();
  expect(await time.finish(completing)).toBe(true);

  at.disturb(2, "all", [1], REFUSED);
  const content = await time.finish(getBytes(at.all.store(2).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([LISTED, LISTED]))).toBe(true);
});
