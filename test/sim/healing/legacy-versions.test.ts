/** Versions that MinIO converted from xl.json (V1Obj) are healed like any other. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { processLocks } from "#base/core/process-locks.ts";
import { Errno, step } from "#base/sys/disk.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { parseXlJson } from "#store/storage/xl-meta/xl-meta-legacy.ts";
import type { ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { setVersion } from "../../support/set-version.ts";
import { codec, type ManagedStore, managedStore } from "../managed-store.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { DRIVES, getBytes, putBytes, tagKey } from "../simulated-store.ts";

const KEY = { bucket: "bucket", path: "old" };
const CONTENT = randomBytes(700_000);

/** Stores CONTENT, and replaces its metadata by the legacy form. Returns the data directory. */
async function putLegacy({ pools, set }: ManagedStore): Promise<string> {
  await putBytes(pools, KEY.path, CONTENT);
  await pools.background.idle();
  const { metas, highest } = await readKey(set, KEY, true);
  let dataDir = "";
  for (const [position, found] of metas.entries()) {
    const body = decodedVersion(found?.versions[0] as XlVersion) as ObjectVersion;
    ({ dataDir } = body);
    const erasure = {
      ...{ algorithm: "klauspost/reedsolomon/vandermonde", data: body.dataShards, parity: body.parityShards },
      ...{ blockSize: body.blockSizeBytes, index: body.erasureIndex, distribution: body.distribution },
      checksum: [{ name: "part.1", algorithm: "highwayhash256S" }],
    };
    const stat = { size: CONTENT.length, modTime: "2020-01-02T03:04:05Z" };
    const parts = [{ number: 1, size: CONTENT.length, actualSize: CONTENT.length }];
    const json = { version: "1.0.1", format: "xl", stat, erasure, meta: { etag: "e" }, parts, dataDir };
    const meta = XlMeta.empty();
    setVersion(meta, parseXlJson(Buffer.from(JSON.stringify(json))));
    const [drive, stamp] = [set.drives[position] as Drive, highest + 1n];
    await drive.commit(
      KEY,
      { kind: "replace", op: "", dataDirs: [], meta: meta.encode() },
      { stamp, prior: null, settles: [] },
    );
    await drive.settle(KEY, stamp);
  }
  return dataDir;
}

test.each([0, 1, 2, 3])("drive %d gets its own shard of a legacy version back", async (position) => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await managedStore(disk, 1);
  const { pools, set } = store;
  await pools.makeBucket("bucket");
  const dataDir = await putLegacy(store);
  const heal = () => healKey(set, KEY, processLocks(), { deep: true });
  const removeShard = (at: number) => disk.run([step.unlink(`${DRIVES[at]}/bucket/old/${dataDir}/part.1`)]);

  const lift = disk.fail({ prefix: DRIVES[position] as string, effect: Errno.EROFS });
  await tagKey(pools, KEY.path, "a=1");
  await pools.background.idle();
  lift();
  expect((await heal()).healed).toEqual([position]);
  expect((await getBytes(pools, KEY.path))?.equals(CONTENT)).toBe(true);

  await removeShard(position);
  expect((await heal()).healed).toEqual([position]);
  for (const other of [1, 2]) await removeShard((position + other) % 4);
  expect((await getBytes(pools, KEY.path))?.equals(CONTENT)).toBe(true);
  await store.hintStore.close();
});
