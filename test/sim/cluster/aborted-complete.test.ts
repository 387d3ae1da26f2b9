/** An Abort on one node reaches the drives just before the Complete of another. */
import { spyOn, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { KeyWrites } from "#store/storage/commit/key-writes.ts";
import { DriveFiles } from "#store/storage/files/drive-files.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { DELAYED, key, Race } from "./race.ts";

const DRIVES = [1, 2, 3, 4];

test("a drive records no Complete whose parts it is removing", async () => {
  const at = await Race.start();
  const { time, nodes } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, Buffer.alloc(60_000)));

  const other = at.all.store(2).pools;
  const { ref } = present(await time.finish(other.openUpload("bucket", key, upload.id)), "the upload");
  const commit = at.disturb(1, "commit", DRIVES, DELAYED);
  await at.run(completeUpload(pools, upload).catch(String));

  // The Abort has begun on the drives, and waits for its record.
  const recorded = Promise.withResolvers<void>();
  const { remove } = KeyWrites.prototype;
  using _remove = spyOn(KeyWrites.prototype, "remove").mockImplementation(async function (this: KeyWrites, path) {
    await recorded.promise;
    return await remove.call(this, path);
  });
  await at.run(other.abortUpload(ref).catch(String));

  // The nodes die between the record of the commit and its move.
  const move = spyOn(DriveFiles.prototype, "moveDirectories").mockReturnValue(new Promise(() => undefined));
  await commit();
  recorded.resolve();
  await time.pass(100);
  move.mockRestore();

  for (const node of nodes) node.kill();
  await time.finish(Promise.all(nodes.map((node) => node.start())));
  await time.pass(2_000);

  await at.get(3);
  at.expect("ok 1");
});
