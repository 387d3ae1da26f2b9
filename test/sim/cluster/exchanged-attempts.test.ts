/** A part is rebuilt while the attempt on one of its sources is exchanged, and put back. */
import { expect, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { UploadLocation } from "#store/erasure/repair/upload-parts.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { DELAYED, key, Race, REFUSED } from "./race.ts";

const LISTED = Buffer.alloc(60_000, "listed");
const FAILED = Buffer.alloc(60_000, "an attempt that failed");

test("a heal stores no shard that it has made of two attempts", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  const { ref } = present(await time.finish(pools.openUpload("bucket", key, upload.id)), "the upload");
  const path = { bucket: SYSTEM_BUCKET, path: (ref.handle as UploadLocation).path };

  await time.finish(sendPart(pools, upload, 2, LISTED));
  at.disturb(3, "putPart", [4], REFUSED);
  await time.finish(sendPart(at.all.store(3).pools, upload, 1, LISTED));

  // The heal of drive 4 has chosen its sources. Then a failed attempt reaches drive 1, and the heal reads that.
  const read = at.disturb(2, "readFrames", [1, 2, 3], DELAYED);
  await at.run(healKey(at.set(2), path, at.all.store(2).pools.locks, { deep: false }).catch(String));
  at.disturb(3, "putPart", [2, 3], REFUSED);
  await time.finish(sendPart(at.all.store(3).pools, upload, 1, FAILED).catch(String));
  const verify = at.disturb(2, "readParts", [1], DELAYED);
  await read();

  // A Complete that is rolled back leaves the listed attempt in place.
  const accept = at.disturb(1, "commit", [2, 3], REFUSED);
  await time.finish(completeUpload(pools, upload).catch(String));
  await accept();
  await verify();
  expect(await time.finish(completeUpload(pools, upload))).toBe(true);

  at.disturb(4, "readFrames", [1, 2], REFUSED);
  const content = await time.finish(getBytes(at.all.store(4).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([LISTED, LISTED]))).toBe(true);
});
