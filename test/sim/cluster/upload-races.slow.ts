/** A completed upload has the shards of its parts, whatever failed beside it (docs/internals/special-cases.md §2). */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { UploadLocation } from "#store/erasure/repair/upload-parts.ts";
import { KeyWrites } from "#store/storage/commit/key-writes.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { DriveFiles } from "#store/storage/files/drive-files.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { DELAYED, key, LOST, PATH, Race, REFUSED, UNANSWERED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const FIRST = Buffer.alloc(60_000, "first");
const SECOND = Buffer.alloc(60_000, "the second");
const DRIVES = [1, 2, 3, 4];

test("a drive that is rolled forward takes the listed attempt of a part, not its newest", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, FIRST));

  at.disturb(1, "putPart", [1, 2, 4], REFUSED);
  await time.finish(sendPart(pools, upload, 1, SECOND).catch(String));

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
  expect(Bun.deepEquals(content, Buffer.concat([FIRST, FIRST]))).toBe(true);
});

test("a heal stores no shard that it has made of two attempts", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  const { ref } = present(await time.finish(pools.openUpload("bucket", key, upload.id)), "the upload");
  const path = { bucket: SYSTEM_BUCKET, path: (ref.handle as UploadLocation).path };

  await time.finish(sendPart(pools, upload, 2, FIRST));
  at.disturb(3, "putPart", [4], REFUSED);
  await time.finish(sendPart(at.all.store(3).pools, upload, 1, FIRST));

  // The heal of drive 4 has chosen its sources. Then a failed attempt reaches drive 1, and the heal reads that.
  const read = at.disturb(2, "readFrames", [1, 2, 3], DELAYED);
  await at.run(healKey(at.set(2), path, at.all.store(2).pools.locks, { deep: false }).catch(String));
  at.disturb(3, "putPart", [2, 3], REFUSED);
  await time.finish(sendPart(at.all.store(3).pools, upload, 1, SECOND).catch(String));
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
  expect(Bun.deepEquals(content, Buffer.concat([FIRST, FIRST]))).toBe(true);
});

const STAT_ERRNOS = [0, Errno.EIO, Errno.EACCES];

test.each(STAT_ERRNOS)("a roll-forward does not use the directory of an earlier Complete, errno %d", async (errno) => {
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

  // A reader that cannot reach drive 4 rolls drive 3 forward.
  const reach = at.disturb(3, "all", [4], REFUSED);
  const fault = { prefix: `/n3d1/bucket/${key}`, ops: [Op.stat], effect: errno };
  const lift = errno === 0 ? null : at.all.node(3).disk.fail(fault);
  await time.finish(getBytes(at.all.store(3).pools, key).catch(String));
  lift?.();
  await reach();

  at.all.node(3).kill();
  await time.finish(at.all.node(3).start());
  await time.pass(2_000);
  await time.finish(healKey(at.set(3), PATH, at.all.store(3).pools.locks, { deep: true }));

  at.disturb(3, "all", [1, 2], REFUSED);
  const content = await time.finish(getBytes(at.all.store(3).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([SECOND, SECOND]))).toBe(true);
});

/** With `driveBytes`, records stay in the log for a minute, as on a server. */
const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, driveBytes: 2 ** 28 };

test("a replayed rollback keeps the shard that a heal has brought since", async () => {
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, SHAPE));
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, FIRST));

  // Only drive 4 takes the first Complete, and only it misses the second.
  for (const missed of [[1, 2, 3], [4]]) {
    const end = at.disturb(1, "commit", missed, REFUSED);
    await time.finish(completeUpload(pools, upload).catch(String));
    await end();
  }
  await time.finish(healKey(at.set(1), PATH, pools.locks, { deep: false }));

  const node = at.all.node(4);
  const shards = (): string[] => node.disk.tree("/n4d1/bucket").filter((path) => path.endsWith("part.1"));
  expect(shards()).toHaveLength(1);

  node.kill();
  await time.finish(node.start());
  expect(shards()).toHaveLength(1);

  at.disturb(4, "all", [1, 2], REFUSED);
  expect(await time.finish(getBytes(at.all.store(4).pools, key))).toEqual(Buffer.concat([FIRST, FIRST]));
});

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

test("a heal stores no shard that it has made with an older attempt", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const { pools } = at.all.store(1);
  const upload = { key, id: await time.finish(beginUpload(pools, key)) };
  const { ref } = present(await time.finish(pools.openUpload("bucket", key, upload.id)), "the upload");
  const path = { bucket: SYSTEM_BUCKET, path: (ref.handle as UploadLocation).path };
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, FIRST));

  // A Complete is on its way to drive 1 when the part is uploaded again, without drive 4.
  at.disturb(4, "commit", [2, 3, 4], REFUSED);
  const commit = at.disturb(4, "commit", [1], DELAYED);
  await at.run(completeUpload(at.all.store(4).pools, upload).catch(String));
  at.disturb(3, "putPart", [4], REFUSED);
  await time.finish(sendPart(at.all.store(3).pools, upload, 1, SECOND));

  // The heal of drive 4 has chosen its sources. The Complete is rolled back, and the heal reads its attempt.
  at.waitsForReads(2);
  const read = at.disturb(2, "readFrames", [1, 2, 3], DELAYED);
  await at.run(healKey(at.set(2), path, at.all.store(2).pools.locks, { deep: false }).catch(String));
  await commit();
  const verify = at.disturb(2, "readParts", [1], DELAYED);
  await read();

  // Another Complete is rolled back, and leaves the newer attempt in place.
  const accept = at.disturb(1, "commit", [2, 3], REFUSED);
  await time.finish(completeUpload(pools, upload).catch(String));
  await accept();
  await verify();
  expect(await time.finish(completeUpload(pools, upload))).toBe(true);

  at.disturb(4, "readFrames", [1, 2], REFUSED);
  const content = await time.finish(getBytes(at.all.store(4).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([SECOND, FIRST]))).toBe(true);
});

test("a deferred cleanup keeps the directory that a heal has brought again", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const first = at.all.store(1).pools;
  const upload = { key, id: await time.finish(beginUpload(first, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(first, upload, number, FIRST));

  at.disturb(1, "removeUpload", DRIVES, LOST);
  await at.run(completeUpload(first, upload));

  // Drive 3 learns only from the second Complete that the overwrite is committed. It refuses that Complete.
  const { pools } = at.all.store(3);
  at.disturb(3, "settle", [3], LOST);
  await at.put(3);
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, SECOND));
  await at.run(completeUpload(pools, upload));

  await time.finish(healKey(at.set(2), PATH, at.all.store(2).pools.locks, { deep: false }));
  await time.pass(500);

  at.disturb(4, "readFrames", [1, 2], REFUSED);
  const content = await time.finish(getBytes(at.all.store(4).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([SECOND, SECOND]))).toBe(true);
});

test("a Complete does not stay in doubt for a drive that has the directory of an earlier one", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const first = at.all.store(1).pools;
  const upload = { key, id: await time.finish(beginUpload(first, key)) };
  for (const number of [1, 2]) await time.finish(sendPart(first, upload, number, FIRST));

  at.disturb(1, "removeUpload", DRIVES, LOST);
  await at.run(completeUpload(first, upload));

  // Drive 3 misses an overwrite and the second Complete.
  const { pools } = at.all.store(2);
  at.disturb(2, "commit", [3], REFUSED);
  await at.put(2);
  for (const number of [1, 2]) await time.finish(sendPart(pools, upload, number, SECOND));

  // Drive 4 cannot show that it has missed the Complete too.
  at.disturb(2, "commit", [4], LOST);
  await at.run(completeUpload(pools, upload).catch(String));
  await time.finish(at.all.store(4).flush());
  at.all.node(4).disk.damage(`/n4d1/bucket/${key}/xl.meta`, 40);

  await time.finish(at.all.store(3).pools.readVersion("bucket", key));
  await time.pass(500);

  at.disturb(3, "readFrames", [1], REFUSED);
  const content = await time.finish(getBytes(at.all.store(3).pools, key));
  expect(Bun.deepEquals(content, Buffer.concat([SECOND, SECOND]))).toBe(true);
});
