/** An upload that outlives its Complete can be completed again, with other content in a directory of the same name. */
import { expect, test } from "bun:test";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { key, LOST, PATH, Race, REFUSED, UNANSWERED } from "./race.ts";

const FIRST = Buffer.alloc(60_000, "first");
const SECOND = Buffer.alloc(60_000, "the second");

test("a drive does not take the directory of an earlier Complete for that of a roll-forward", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const first = at.all.store(1).pools;
  const upload = { key, id: await time.finish(beginUpload(first, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(first, upload, number, FIRST));

  at.disturb(1, "removeUpload", [1, 2, 3, 4], LOST);
  await at.run(completeUpload(first, upload));

  // Drive 3 misses an overwrite and the second Complete.
  const { pools } = at.all.store(2);
  at.disturb(2, "commit", [3], REFUSED);
  await at.put(2);
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, SECOND));

  at.disturb(2, "commit", [4], UNANSWERED);
  await at.run(completeUpload(pools, upload).catch(String));

  // A reader that cannot reach drive 4 rolls drive 3 forward, which fails.
  const reach = at.disturb(3, "all", [4], REFUSED);
  await time.finish(getBytes(at.all.store(3).pools, key).catch(String));
  await reach();

  at.all.node(3).kill();
  await time.finish(at.all.node(3).start());
  await time.pass(2_000);
  await time.finish(healKey(at.set(3), PATH, at.all.store(3).pools.locks, { deep: true }));

  at.disturb(3, "all", [1, 2], REFUSED);
  const content = await time.finish(getBytes(at.all.store(3).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([SECOND, SECOND]))).toBe(true);
});
