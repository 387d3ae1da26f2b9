/** A drive removes an inline object that its log holds without reading it, by the same rules as any other. */
import { expect, test } from "bun:test";
import type { Change, CommitTerms, PutChange } from "#store/storage/drive/drive.ts";
import { PutTemplate } from "#store/storage/drive/put-template.ts";
import { INLINE_DATA_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { decodeVersion, type ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { put } from "../../drive-contract/changes.ts";
import { must, openSimulated, simulatedDriveDisk } from "../../drive-contract/drive-makers.ts";

const KEY = { bucket: "bucket", path: "key" };
const OTHER_ID = "0b6b0e6e-2f0c-4d5e-9a51-3c1f1b0f7a11";

async function scene() {
  const disk = simulatedDriveDisk(1);
  const drive = await openSimulated(disk, 1);
  must(await drive.makeBucket("bucket"));
  /** False: the drive has declined. */
  const commitNow = async (change: Change, stamp: bigint, more: Partial<CommitTerms> = {}): Promise<boolean> => {
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const terms = { stamp, prior: null, settles: [], ...more };
    if (drive.local?.commitNow(KEY, change, terms, { onResponded: resolve }) !== true) return false;
    expect(await promise).toMatchObject({ value: { accepted: true } });
    return true;
  };
  const version = decodeVersion((put(10n, "tag") as PutChange).body) as ObjectVersion;
  const template = new PutTemplate({ ...version, metaSys: new Map([[INLINE_DATA_KEY, Buffer.from("true")]]) });
  const change = template.changeFor(1, { kind: "inline", bytes: new Uint8Array(300).fill(1) });
  must(await drive.commit(KEY, change, { stamp: 10n, prior: null, settles: [] }));
  const remove = (stamp: bigint, more: Partial<CommitTerms> = {}, versionId = "null"): Promise<boolean> =>
    commitNow({ kind: "delete-version", versionId }, stamp, more);
  return { disk, drive, remove };
}

test("it is removed without a read, and can be restored, also after a restart", async () => {
  const { disk, drive, remove } = await scene();
  must(await drive.settle(KEY, 10n));
  disk.hasCache = false; // a commit that had to read would be declined
  const { meta } = must(await drive.read(KEY));
  expect(await remove(20n, { prior: 10n })).toBe(true);
  const again = await openSimulated(disk.fork(2), 2);
  for (const one of [drive, again]) {
    expect(must(await one.read(KEY))).toMatchObject({ meta: null, prev: { meta, stamp: 10n } });
    expect(must(await one.rollBack(KEY, 30n, 20n))).toBe(true);
    expect(must(await one.read(KEY)).meta).toEqual(meta);
  }
});

test("it stays while it is in doubt, and for another id, another prior, or an old stamp", async () => {
  const { drive, remove } = await scene();
  expect(await remove(20n)).toBe(false);
  must(await drive.settle(KEY, 10n));
  must(await drive.fence(KEY, 15n));
  const tries = [await remove(20n, {}, OTHER_ID), await remove(20n, { prior: 9n }), await remove(15n)];
  expect(tries).toEqual([false, false, false]);
});

test("a version with data in files does not count as inline, so that its removal frees them", () => {
  const version = decodeVersion((put(10n, "tag") as PutChange).body) as ObjectVersion;
  expect(new PutTemplate(version).changeFor(1, { kind: "staged", op: "op" }).singleVersion?.inlineVersion).toBeNull();
});
