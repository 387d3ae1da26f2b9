/** Open uploads get their full redundancy back like objects, and the maintenance check waits for that. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { decodeUploadId, SYSTEM_BUCKET, uploadPath } from "#store/storage/drive/paths.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = {
  nodes: 4,
  drivesEach: 1,
  parity: 2,
  inlineBytesMax: 4096,
  hasMaintenance: true,
  scanIntervalMs: 86_400_000,
};
const key = "k";
const filled = (what: string): Buffer => Buffer.alloc(60_000, what);
type Upload = { readonly key: string; readonly id: string };

async function started(hasMaintenance = true): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, hasMaintenance });
  if (hasMaintenance) await all.time.pass(70_000); // the first round of the scanner
  return all;
}
async function begun(all: SimulatedCluster): Promise<Upload> {
  return { key, id: await all.time.finish(beginUpload(all.store(1).pools, key)) };
}
async function sendBoth(all: SimulatedCluster, upload: Upload): Promise<void> {
  for (const number of [1, 2]) await all.time.finish(sendPart(all.store(1).pools, upload, number, filled(`${number}`)));
}
const pathOf = ({ id }: Upload): string => uploadPath("bucket", key, decodeUploadId(id) as string);
const driveOf = (all: SimulatedCluster, node: number): Drive =>
  all.store(node).pools.activeSets[0]?.drives[node - 1] as Drive;

/** The part numbers on the drive of a node; null = it has no xl.meta of the upload. */
async function partsOn(all: SimulatedCluster, node: number, upload: Upload): Promise<number[] | null> {
  const [drive, path] = [driveOf(all, node), pathOf(upload)];
  const inspect = await all.time.finish(drive.readWithChildren({ bucket: SYSTEM_BUCKET, path }));
  if (!inspect.ok || inspect.value.state.meta === null) return null;
  const parts = await all.time.finish(drive.readParts(path, inspect.value.directories[0] ?? "none"));
  return parts.ok ? [...parts.value.keys()] : [];
}

/** Completes the upload, and reads it from the shards of nodes 3 and 4 alone. */
async function expectWhole(all: SimulatedCluster, upload: Upload, content = "12"): Promise<void> {
  expect(await partsOn(all, 4, upload)).toEqual([1, 2]);
  expect(await all.time.finish(completeUpload(all.store(3).pools, upload))).toBe(true);
  await all.time.pass(1_000);
  for (const node of [1, 2]) all.node(node).kill();
  const bytes = await all.time.finish(getBytes(all.store(4).pools, key));
  expect(Buffer.concat([...content].map(filled)).equals(bytes ?? new Uint8Array(0))).toBe(true);
}

test.each(["parts", "the whole upload"])("a drive that missed %s gets it when it returns", async (missed) => {
  const all = await started();
  const early = missed === "parts" ? await begun(all) : null;
  await all.time.finish(all.node(4).stop());
  const upload = early ?? (await begun(all));
  await sendBoth(all, upload);
  await all.time.finish(all.node(4).start());
  await all.time.pass(40_000);
  await expectWhole(all, upload);
});

test("a drive gets parts whose hint was lost with the node that wrote them", async () => {
  const all = await started();
  const upload = await begun(all);
  await all.time.finish(all.node(4).stop());
  await sendBoth(all, upload);
  all.node(1).kill();
  await all.time.finish(Promise.all([all.node(1).start(), all.node(4).start()]));
  await all.time.pass(40_000);
  await expectWhole(all, upload);
});

test("a replaced drive gets the open uploads of its set", async () => {
  const all = await started();
  const upload = await begun(all);
  await sendBoth(all, upload);
  await all.time.finish(all.node(4).stop());
  all.node(4).disk.wipe("/n4d1");
  await all.time.finish(all.node(4).start());
  await all.time.pass(70_000);
  await expectWhole(all, upload);
});

test("no other node may be stopped while a drive lacks a part", async () => {
  const all = await started();
  const upload = await begun(all);
  const drive = all.store(1).pools.activeSets[0]?.drives[3] as Drive;
  const { putPart } = drive;
  drive.putPart = (request) => putPart.call(drive, { ...request, uploadPath: "multipart/no/such" });
  await sendBoth(all, upload);
  const mayStop = async (): Promise<boolean | undefined> =>
    (await all.time.finish(Promise.resolve(all.node(3).process?.maintenance?.readiness.withoutThisNode())))?.writable;
  await all.time.pass(20_000);
  expect(await mayStop()).toBe(false);
  drive.putPart = putPart;
  await all.time.pass(70_000);
  expect(await mayStop()).toBe(true);
});

test("a drive that missed the end of an upload drops it when it returns", async () => {
  const all = await started();
  const upload = await begun(all);
  await sendBoth(all, upload);
  await all.time.finish(all.node(4).stop());
  const { pools } = all.store(1);
  const state = await all.time.finish(pools.openUpload("bucket", key, upload.id));
  if (state !== null) await all.time.finish(pools.abortUpload(state.ref));
  await all.time.finish(all.node(4).start());
  await all.time.pass(40_000);
  expect(await partsOn(all, 4, upload)).toBeNull();
});

test("a part that is sent again during its heal is not mixed into the rebuilt shard", async () => {
  const all = await started(false);
  const upload = await begun(all);
  await all.time.finish(all.node(4).stop());
  await sendBoth(all, upload);
  await all.time.finish(all.node(4).start());
  await all.time.pass(5_000);
  const { pools } = all.store(4);
  const drive = driveOf(all, 4);
  const { stage } = drive;
  drive.stage = async (...call) => {
    drive.stage = stage;
    await sendPart(all.store(2).pools, upload, 1, filled("b"));
    return await drive.stage(...call);
  };
  const at = { bucket: SYSTEM_BUCKET, path: pathOf(upload) };
  const healing = healKey(pools.activeSets[0] as ErasureSet, at, pools.locks, { deep: false });
  expect(await all.time.finish(healing.catch((error: Error) => error.message))).toContain("a part was uploaded again");
  await expectWhole(all, upload, "b2");
});
