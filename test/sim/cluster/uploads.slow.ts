/**
 * Uploads that several nodes work on: whichever node begins, sends and completes, the object has whole parts, each the
 * newest attempt that was acknowledged.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { Errno, Op } from "#base/sys/disk.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { UploadRef } from "#store/erasure/store.ts";
import { DriveError } from "#store/storage/drive/drive.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { getBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 1, inlineBytesMax: 4096, hasMaintenance: false } as const;
const PART = 60_000;
const key = "k";
const filled = (what: string): Buffer => Buffer.alloc(PART, what);

async function scene(seed: number): Promise<{ all: SimulatedCluster; on: (node: number) => Pools }> {
  const all = await SimulatedCluster.start(codec, seed, FOUR);
  return { all, on: (node) => all.store(node).pools };
}
/** Which part attempts are in the object, for example "b2". Anything else is not an intact part. */
async function content(pools: Pools): Promise<string> {
  const bytes = await getBytes(pools, key);
  const [first, second] = [bytes?.subarray(0, PART), bytes?.subarray(PART)];
  const name = (part: Uint8Array | undefined): string => {
    const letter = String.fromCharCode(part?.[0] ?? 0);
    return part !== undefined && Buffer.compare(part, filled(letter)) === 0 ? letter : "mixed";
  };
  return name(first) + name(second);
}

test("5: of two concurrent attempts of a part one counts, and any node completes the upload", async () => {
  for (const seed of seedsToRun(20)) {
    const { all, on } = await scene(seed);
    const upload = { key, id: await all.time.finish(beginUpload(on(1), key)) };
    const sent = [sendPart(on(1), upload, 1, filled("a")), sendPart(on(2), upload, 1, filled("b"))];
    await all.time.finish(Promise.all([...sent, sendPart(on(3), upload, 2, filled("2"))]));
    expect(await all.time.finish(completeUpload(on(3), upload))).toBe(true);
    expect(["a2", "b2"]).toContain(await all.time.finish(content(on(4))));
    const { id } = upload;
    expect(await all.time.finish(on(4).completedVersion("bucket", key, id))).toMatchObject({ versionId: "null" });
    expect(await all.time.finish(on(4).openUpload("bucket", key, id))).toBeNull();
  }
});

test("a part attempt that too few drives received does not destroy an acknowledged one", async () => {
  const { all, on } = await scene(1);
  const upload = { key, id: await all.time.finish(beginUpload(on(1), key)) };
  await all.time.finish(sendPart(on(1), upload, 1, filled("a")));
  await all.time.finish(sendPart(on(1), upload, 2, filled("2")));
  const lifts = [3, 4].map((node) =>
    all.node(node).disk.fail({ prefix: `/n${node}d1/.minio.sys`, effect: Errno.EIO, ops: [Op.rename] }),
  );
  const again = sendPart(on(2), upload, 1, filled("b")).catch((error: { code: string }) => error.code);
  expect(await all.time.finish(again)).toBe("WriteQuorum");
  for (const lift of lifts) lift();
  expect(await all.time.finish(completeUpload(on(3), upload))).toBe(true);
  expect(await all.time.finish(content(on(4)))).toBe("a2");
});

test("a part that another node sends while the upload is completed is in the object as a whole, or not at all", async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { all, on } = await scene(seed);
    const upload = { key, id: await all.time.finish(beginUpload(on(1), key)) };
    await all.time.finish(sendPart(on(1), upload, 1, filled("a")));
    await all.time.finish(sendPart(on(1), upload, 2, filled("2")));
    const again = sendPart(on(2), upload, 1, filled("b")).catch(() => "refused");
    await all.time.pass(seed / 4);
    const completing = completeUpload(on(3), upload).catch((error: { code: string }) => error.code);
    const [, completed] = await all.time.finish(Promise.all([again, completing]));
    if (completed === true) seen.add(await all.time.finish(content(on(4))));
    else seen.add(String(completed));
  }
  expect([...seen].sort()).toEqual(["a2", "b2"]);
});

test("a Complete whose outcome was unknown can be repeated on another node at once", async () => {
  const { all, on } = await scene(1);
  const upload = { key, id: await all.time.finish(beginUpload(on(1), key)) };
  await all.time.finish(sendPart(on(1), upload, 1, filled("a")));
  await all.time.finish(sendPart(on(1), upload, 2, filled("2")));
  await all.store(1).healQueue.stop();
  const lost = (): Promise<unknown> => Promise.resolve(bad(new DriveError("Timeout", "lost on its way")));
  for (const drive of on(1).activeSets[0]?.drives.slice(2) ?? [])
    Object.assign(drive ?? {}, { commit: lost, fence: lost });
  const first = completeUpload(on(1), upload).catch((error: { code: string }) => error.code);
  expect(await all.time.finish(first)).toBe("OutcomeUnknown");
  expect(await all.time.finish(completeUpload(on(3), upload))).toBe(true);
  expect(await all.time.finish(content(on(4)))).toBe("a2");
});

test.each(["creation", "removal"])("a node that dies in the %s of an upload fails no listing", async (step) => {
  const all = await SimulatedCluster.start(codec, 1, { ...FOUR, nodes: 3, drivesEach: 2, parity: 3 });
  const { pools } = all.store(1);
  const id = await all.time.finish(beginUpload(pools, key));
  const upload = await all.time.finish(pools.openUpload("bucket", key, id));
  const never = (): Promise<never> => new Promise(() => undefined);
  const drives = pools.activeSets[0]?.drives ?? [];
  for (const drive of drives.slice(4)) Object.assign(drive ?? {}, { commit: never, removeUpload: never });
  for (const drive of drives) Object.assign(drive ?? {}, { fence: never, settle: never });
  for (const drive of drives) Object.assign(drive?.node ?? {}, { settle: never });
  (step === "creation" ? beginUpload(pools, "other") : pools.abortUpload(upload?.ref as UploadRef)).catch(String);
  await all.time.pass(50);
  all.node(1).kill();
  const listed = await all.time.finish(Array.fromAsync(all.store(2).pools.listUploads("bucket", "")));
  expect(listed.map(({ ref }) => ref.key)).toContain(key);
});
