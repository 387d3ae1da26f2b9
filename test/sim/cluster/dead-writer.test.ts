/** Kinds of change that the search does not play, because they need files, an upload or a format of MinIO. */
import { describe, expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { type Rewrite, rewriteVersion } from "#store/erasure/move/rewrite-version.ts";
import { addParity } from "#store/erasure/pools/add-parity.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { StoredVersion } from "#store/erasure/store.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { TRANSITION_STATUS_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { type AnyVersion, decodeVersion, type ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { setVersion } from "../../support/set-version.ts";
import { expireVersions, getBytes, putBytes } from "../simulated-store.ts";
import { beginUpload, completeUpload, sendPart } from "../upload-steps.ts";
import { DELAYED, key, PATH, Race, REFUSED } from "./race.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

/** Too large for xl.meta. */
const IN_FILES = 60_000;
const WRITER = { node: 1, key };
const RESTORED = 'ongoing-request="false", expiry-date="Fri, 01 Jan 2100 00:00:00 GMT"';

function poolsOf(at: Race, node: number): Pools {
  return at.all.store(node).pools;
}

function head(at: Race, node: number): Promise<StoredVersion | null> {
  return at.all.time.finish(poolsOf(at, node).readVersion("bucket", key));
}

async function withFiles(nodes = 4, parity = 2): Promise<Race> {
  const at = await Race.start({ nodes, parity, isEmpty: true });
  await at.run(at.clients.put(WRITER, IN_FILES));
  return at;
}

/** Node 1 dies when all drives but `missed` have taken its commit. */
async function dieIn(at: Race, missed: readonly number[], work: () => Promise<unknown>): Promise<void> {
  const { drives } = at.set(1);
  const all = drives.map((_, i) => i + 1);
  at.disturb(1, "commit", missed, DELAYED);
  for (const call of ["settle", "fence", "rollBack", "removeUpload"] as const) at.disturb(1, call, all, DELAYED);
  for (const drive of drives) Object.assign(drive?.node ?? {}, { settle: () => Promise.withResolvers().promise });

  work().catch(String);
  await at.all.time.pass(80);
  at.all.node(1).kill();
  await at.all.time.pass(3000);
}

async function versionOn(at: Race, drive: Drive): Promise<ObjectVersion> {
  const state = await at.all.time.finish(drive.read(PATH));
  const meta = XlMeta.decode((state.ok ? state.value.meta : null) as Uint8Array);
  return decodeVersion(meta.find("null")?.body as Uint8Array) as ObjectVersion;
}

async function editOnDrives(at: Race, edit: (old: ObjectVersion) => AnyVersion): Promise<void> {
  const terms = { stamp: at.set(1).resources.stamps.above(0n), prior: null, settles: [] };
  for (const drive of at.set(1).drives as Drive[]) {
    const meta = XlMeta.empty();
    setVersion(meta, edit(await versionOn(at, drive)));
    await at.all.time.finish(drive.commit(PATH, { kind: "replace", meta: meta.encode(), op: "", dataDirs: [] }, terms));
  }
}

function toLegacy(at: Race, entries: Readonly<Record<string, string>> = {}): Promise<void> {
  return editOnDrives(at, (old) => ({
    ...old,
    type: 3,
    formatVersion: "1.0.1",
    format: "xl",
    statName: "",
    statDir: false,
    statMode: 0,
    erasureAlgorithm: "klauspost/reedsolomon/vandermonde",
    checksums: [],
    release: "",
    meta: new Map([...old.metaUsr, ...Object.entries(entries)]),
    parts: [],
  }));
}

/** Sends the version to a tier, or restores it from there with `data`. */
function rewrite(at: Race, data: Rewrite["data"] = null): Promise<boolean> {
  const edit: Rewrite["edit"] = (_, metaUsr, metaSys) => {
    metaSys.set(TRANSITION_STATUS_KEY, Buffer.from("complete"));
    if (data !== null) metaUsr.set("x-amz-restore", RESTORED);
    return true;
  };
  return rewriteVersion(poolsOf(at, 1), { bucket: "bucket", key, versionId: "null", data, edit });
}

function restore(at: Race): Promise<boolean> {
  return rewrite(at, { stream: (sink, _, length) => sink.write(Buffer.alloc(length, "r")) });
}

type Step = (at: Race) => Promise<unknown>;
const asItIs: Step = () => Promise.resolve();
const inTier: Step = (at) => at.run(rewrite(at));
const tag: Step = (at) => at.clients.tag(WRITER, 1);

/** What prepares the version, and what changes it. */
const CHANGES: [string, Step, Step][] = [
  ["an empty object", asItIs, (at) => at.clients.put(WRITER, 0)],
  ["a tombstone", asItIs, (at) => at.clients.purge(WRITER, "null")],
  ["a transition", asItIs, rewrite],
  ["a restore", inTier, restore],
  ["the tag of a tiered version", inTier, tag],
  ["the removal of a tiered version", inTier, (at) => at.clients.remove(WRITER)],
  ["the tag of a legacy version", toLegacy, tag],
  ["the removal of a legacy version", toLegacy, (at) => at.clients.remove(WRITER)],
];

describe.each([[[]], [[4]], [[3, 4]]])("a node dies in a commit that drives %j have missed", (missed) => {
  test.each(CHANGES)("%s holds if it had its quorum [slow]", async (_, prepare, change) => {
    const at = await withFiles();
    await prepare(at);
    const before = await head(at, 2);
    await dieIn(at, missed, () => change(at));

    expect(Bun.deepEquals(await head(at, 2), before)).toBe(missed.length === 2);
  });

  test("a Complete holds, or can be repeated at once", async () => {
    const at = await Race.start();
    const { time } = at.all;
    const content = Buffer.alloc(IN_FILES, "c");
    const upload = { key, id: await time.finish(beginUpload(poolsOf(at, 1), key)) };
    await time.finish(sendPart(poolsOf(at, 1), upload, 1, content));
    await time.finish(sendPart(poolsOf(at, 1), upload, 2, content));

    await dieIn(at, missed, () => completeUpload(poolsOf(at, 1), upload));
    if (missed.length === 2) await time.finish(completeUpload(poolsOf(at, 2), upload));

    expect(await time.finish(getBytes(poolsOf(at, 3), key))).toEqual(Buffer.concat([content, content]));
  });
});

test("readers do not keep each other from rebuilding the shard of a large object", async () => {
  const shape = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, shape));
  await at.put(1);
  await dieIn(at, [4], () => at.clients.put(WRITER, IN_FILES));

  const reads: Promise<unknown>[] = [];
  for (const node of [2, 3, 4]) {
    at.disturb(node, "stageWhole", [4], (deliver) => at.all.node(node).clock.sleep(3000).then(deliver));
    const read = poolsOf(at, node).readVersion("bucket", key);
    reads.push(read.then((found) => found?.sizeBytes, String));
    await at.all.time.pass(500);
  }

  expect(await at.all.time.finish(Promise.all(reads))).toEqual([IN_FILES, IN_FILES, IN_FILES]);
});

test("added parity keeps MinIO's fields", async () => {
  const at = await withFiles(4, 1);
  await editOnDrives(at, (old) => ({ ...old, partEtags: ["e"], partIndices: [Buffer.from("index")] }));
  await inTier(at);
  await dieIn(at, [], () => restore(at));

  const stamp = (await head(at, 2))?.writeStamp ?? 0n;
  await at.run(addParity(poolsOf(at, 2), at.set(2), PATH, stamp));

  const body = await versionOn(at, at.set(2).drives[1] as Drive);
  expect([body.parityShards, body.partEtags, body.partIndices?.length]).toEqual([2, ["e"], 1]);
});

// Without stamps, the higher hash would win. So several values are tried.
test.each([1, 2, 3])("two patches of a legacy version hold, although each missed two drives (%d)", async (value) => {
  const at = await withFiles(6, 3);
  await toLegacy(at);

  at.disturb(1, "all", [5, 6], REFUSED);
  await at.run(at.clients.tag(WRITER, value));
  at.disturb(3, "commit", [1, 2], REFUSED);
  await at.run(at.clients.tag({ node: 3, key }, value, "note"));
  at.expect("ok ok ok");

  at.disturb(4, "all", [5, 6], REFUSED);
  const found = (await head(at, 4))?.metaUsr;
  expect([found?.get("X-Amz-Tagging"), found?.get("X-Amz-Meta-Note")]).toEqual([`${value}`, `${value}`]);
});

test("a legacy version shows its internal entries as MetaSys, and keeps them in a tier", async () => {
  const name = "X-Minio-Internal-Server-Side-Encryption-Iv";
  const at = await withFiles();
  await toLegacy(at, { [name]: "iv" });

  for (const step of [asItIs, inTier]) {
    await step(at);
    const found = await head(at, 2);
    expect([found?.metaUsr.has(name), Buffer.from(found?.metaSys.get(name) ?? []).toString()]).toEqual([false, "iv"]);
  }
});

test.each([
  ["tiered", inTier],
  ["legacy", toLegacy as Step],
])("a %s version expires while a node is dead", async (_, prepare) => {
  const at = await withFiles();
  const pools = poolsOf(at, 1);
  const newer = at.all.rng.uuid();
  await prepare(at);
  await at.run(putBytes(pools, key, Buffer.from("new"), newer));

  at.all.node(4).kill();
  await at.all.time.pass(5_000);
  await at.run(expireVersions(pools, key, ["null"]));
  expect(await at.all.time.finish(pools.readAllVersions("bucket", key))).toMatchObject([{ versionId: newer }]);
});
