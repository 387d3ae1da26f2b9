/** Calls for several drives of one node, and commits with bulk, between a real client and a real service. */
import { expect, spyOn, test } from "bun:test";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { CallClient } from "#store/cluster/call-client.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import { BULK_BYTES_MAX, DATA_CALL, framesRequest } from "#store/cluster/wire/data-calls.ts";
import type { Drive, DriveNode } from "#store/storage/drive/drive.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { seededRng } from "../../../support/seeded.ts";
import { put } from "../../drive-contract/changes.ts";
import { must, simulatedDriveDisk, stillClock } from "../../drive-contract/drive-makers.ts";
import { MemoryConnection } from "./memory-connection.ts";

const KEY = { bucket: "bucket", path: "key" };
const clock = stillClock();

async function ownDrive(id: string, isRebuilding: () => boolean): Promise<Drive> {
  const disk = simulatedDriveDisk(1).lane();
  const parts = { disk, clock, rng: seededRng(1), warn: () => undefined };
  const log = { segmentBytes: 1024 * 1024, totalBytes: 4 * 1024 * 1024 };
  const drive = must(await LocalDrive.open({ id, root: "/drive", endpoint: id, log, ...parts }));
  must(await drive.makeBucket("bucket"));
  return new GuardedDrive(drive, { clock, onState: () => undefined, isRebuilding });
}

/** Two drives of another node. */
async function scene() {
  const second = { isRebuilding: false };
  const own = [await ownDrive("one", () => false), await ownDrive("two", () => second.isRebuilding)];
  const [calls, data] = [MemoryConnection.pair(), MemoryConnection.pair()];
  const spareBuffers = new SpareBuffers();
  for (const [, accepted] of [calls, data]) new DriveService(accepted, { clock, spareBuffers, self: { drives: own } });
  const remote = new RemoteNode({ clock, spareBuffers: new SpareBuffers() });
  must(await remote.attach(calls[0], data[0]));
  const { drives } = remote;
  const node = drives[0]?.node as DriveNode;
  /** Puts a version on each drive. Its inline bytes are the number of the drive, from 1. */
  const commit = (stamp: bigint, sizes: readonly [number, number]) =>
    Promise.all(
      drives.map(async (drive, i) => {
        const bytes = new Uint8Array(sizes[i] as number).fill(i + 1);
        const change = put(stamp, "tag", { data: { kind: "inline", bytes } });
        expect(must(await drive.commit(KEY, change, { stamp, prior: null, settles: [] })).accepted).toBe(true);
      }),
    );
  const metas = (): Promise<Uint8Array[]> =>
    Promise.all(own.map(async (drive) => must(await drive.read(KEY)).meta as Uint8Array));
  const copy = async (fileBytes: number): Promise<Buffer | null> => {
    using copies = must(await node.copyMetas(drives, KEY, fileBytes));
    return copies === null ? null : Buffer.from(copies.files);
  };
  const settle = async (stamp: bigint): Promise<void> => must(await node.settle(drives, KEY, stamp));
  return { second, own, commit, metas, copy, settle, node, drives, connection: calls[0] };
}

test.each([300, 90_000])("shards of %d bytes are committed, settled and copied back", async (size) => {
  const { commit, metas, copy, settle } = await scene();
  await commit(10n, [size, size]);
  await settle(10n);
  const files = await metas();
  const shards = files.map((file) => XlMeta.decode(file).inlineData("null"));
  expect(shards).toEqual([new Uint8Array(size).fill(1), new Uint8Array(size).fill(2)]);
  expect(await copy(files[0]?.length as number)).toEqual(Buffer.concat(files));
  expect(await copy(0)).toEqual(Buffer.concat(files));
});

test("nothing is copied of a key that is absent, in doubt, or on a drive that lacks keys", async () => {
  const { second, own, commit, metas, copy, settle } = await scene();
  expect(await copy(500)).toBeNull();
  await commit(10n, [300, 300]);
  const fileBytes = (await metas())[0]?.length as number;
  must(await (own[0] as Drive).settle(KEY, 10n));
  expect(await copy(fileBytes)).toBeNull();
  await settle(10n);
  expect(await copy(fileBytes)).not.toBeNull();
  second.isRebuilding = true;
  expect(await copy(fileBytes)).toBeNull();
});

test.each([299, 301, 400])("nothing is copied if one file has another size (%d)", async (size) => {
  const { commit, metas, copy, settle } = await scene();
  await commit(10n, [300, size]);
  await settle(10n);
  expect(await copy((await metas())[0]?.length as number)).toBeNull();
});

test("a node holds a key on its drives until the release, or until the connection ends", async () => {
  const { own, node, drives, connection } = await scene();
  let held = 0;
  const allReleased = Promise.withResolvers<void>();
  const release = (): Promise<void> => Promise.resolve(--held === 0 ? allReleased.resolve() : undefined);
  for (const { local } of own)
    spyOn(local as NonNullable<Drive["local"]>, "holdNow").mockImplementation(() => {
      held++;
      return { release };
    });
  const holds = [node.hold(drives, KEY), node.hold(drives, KEY)];
  for (const { granted } of holds) must(await granted);
  expect(held).toBe(4);
  await holds[0]?.release();
  await holds[0]?.release();
  expect(held).toBe(2);
  connection.close();
  await allReleased.promise;
});

test("a stamp from the far future settles nothing", async () => {
  const { settle } = await scene();
  await expect(settle(2n ** 63n - 1n)).rejects.toMatchObject({ code: "Denied" });
});

test("calls that come in one piece do not fill the memory with copies [slow]", async () => {
  const { commit, metas, settle, node, drives } = await scene();
  await commit(10n, [130_000, 130_000]);
  await settle(10n);
  const fileBytes = (await metas())[0]?.length as number;
  const wholeSet = Array.from({ length: 8 }, () => drives).flat();
  const isCopied = async (): Promise<boolean> => {
    const answer = await node.copyMetas(wholeSet, KEY, fileBytes);
    using copies = answer.ok ? answer.value : null;
    return copies !== null;
  };
  const copied = (await Promise.all(Array.from({ length: 200 }, isCopied))).filter(Boolean).length;
  expect(copied * wholeSet.length * fileBytes).toBeLessThan(260 * 1024 * 1024);
  expect(await isCopied()).toBe(true);
});

test("reads that come in one piece, beyond the windows of their drives, are refused", async () => {
  const drive = await ownDrive("one", () => false);
  const reads = spyOn(drive, "readFrames");
  const [dialled, accepted] = MemoryConnection.pair();
  new DriveService(accepted, { clock, spareBuffers: new SpareBuffers(), self: { drives: [drive] } });
  const client = new CallClient(dialled, { clock, spareBuffers: new SpareBuffers() });
  must(await client.hello);
  const asked = { file: { ...KEY, dataDir: "data", part: 1 }, lengths: [BULK_BYTES_MAX], offsets: [0] };
  const read = () =>
    client.call({
      number: DATA_CALL.readFrames,
      name: "readFrames",
      isTimed: true,
      write: (to) => framesRequest.write(to, asked),
      read: () => undefined,
    });
  await Promise.all(Array.from({ length: 40 }, read));
  expect(reads.mock.calls.length * BULK_BYTES_MAX).toBeLessThan(260 * 1024 * 1024);
  expect(await read()).toMatchObject({ error: { code: "NotFound" } });
});
