/**
 * What is acknowledged has spare shards, whenever in a request a node pauses or dies (ADR 0057). Four nodes with two
 * drives each and 6 + 2: without one node, no shard is spare.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { Errno } from "#base/sys/disk.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { peekDocument } from "#store/erasure/read/peek-document.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { StoredVersion, UploadState } from "#store/erasure/store.ts";
import { type Drive, DriveError, type ObjectPath } from "#store/storage/drive/drive.ts";
import { rejectionOf } from "../rejection-of.ts";
import { deleteKey, getBytes, listRequest, putBytes, putLinks } from "../simulated-store.ts";
import { beginUpload, completeUpload, putOfUpload, sendPart } from "../upload-steps.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, tellsSilence: true };
const [SMALL, LARGE] = [Buffer.alloc(900, "small"), Buffer.alloc(60_000, "large")];
const key = "k";
const KEY = { bucket: "bucket", path: key };

/** No heal runs, so that the drives keep what the request left. */
async function start(shape = {}): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, ...shape });
  await all.time.finish(Promise.all(all.nodes.map((node) => node.rest())));
  return all;
}

type Request = () => Promise<unknown>;
/** Each prepares a request, and returns it with the content that it writes. */
const WRITES: Record<string, (pools: Pools) => Promise<readonly [Request, Buffer]>> = {
  "a small PUT": (pools) => Promise.resolve([() => putBytes(pools, key, SMALL), SMALL]),
  "a large PUT": (pools) => Promise.resolve([() => putBytes(pools, key, LARGE), LARGE]),
  "a copy onto itself": async (pools) => {
    await putBytes(pools, key, LARGE);
    const copy = async () => (await putLinks(pools, key)) || (await putBytes(pools, key, LARGE));
    return [copy, LARGE];
  },
  "the rest of an upload": async (pools) => {
    const upload = { key, id: await beginUpload(pools, key) };
    await sendPart(pools, upload, 1, LARGE);
    const rest = () => sendPart(pools, upload, 2, SMALL).then(() => completeUpload(pools, upload));
    return [rest, Buffer.concat([LARGE, SMALL])];
  },
  "a Complete": async (pools) => {
    const upload = { key, id: await beginUpload(pools, key) };
    for (const number of [1, 2]) await sendPart(pools, upload, number, LARGE);
    return [() => completeUpload(pools, upload), Buffer.concat([LARGE, LARGE])];
  },
};
const MOMENTS_MS = [0, 1, 2, 4, 6, 8, 10];

/** Runs a write through node 1, with a fault that begins `atMs` into it. Returns its content and its duration in ms. */
async function writeUnder(all: SimulatedCluster, name: string, atMs: number, fault: () => void) {
  const [request, content] = await all.time.finish((WRITES[name] as (typeof WRITES)[string])(all.store(1).pools));
  await all.time.pass(100);
  const beganMs = all.time.now;
  let isOver = false;
  all.time.after(atMs, () => isOver || fault());
  await all.time.finish(request());
  isOver = true;
  const tookMs = all.time.now - beganMs;
  // Node 4 comes back with what it had at the acknowledgement, and without what was still on its way to it.
  if (all.node(4).process !== null) all.node(4).kill();
  await all.time.finish(all.node(4).start());
  await all.time.pass(2_000);
  return { content, tookMs };
}

async function expectReadable(all: SimulatedCluster, content: Buffer, atMs: number): Promise<void> {
  const read = await all.time.finish(getBytes(all.store(1).pools, key)).catch(String);
  expect([atMs, Buffer.isBuffer(read) ? read.equals(content) : read]).toEqual([atMs, true]);
}

test.each(Object.keys(WRITES))("%s during which a node dies survives the loss of one more drive", async (name) => {
  for (const atMs of MOMENTS_MS) {
    const all = await start();
    const { content } = await writeUnder(all, name, atMs, () => all.node(4).kill());
    all.node(2).disk.fail({ prefix: "/n2d1", effect: Errno.EIO });
    await expectReadable(all, content, atMs);
  }
});

test.each(Object.keys(WRITES))("%s during which a node pauses survives the loss of another node", async (name) => {
  for (const atMs of [0, 2, 4, 8]) {
    const all = await start();
    const { content } = await writeUnder(all, name, atMs, () => {
      all.node(4).freeze();
      all.time.after(600, () => all.node(4).thaw());
    });
    all.node(2).kill();
    await expectReadable(all, content, atMs);
    expect((await all.time.finish(all.store(1).pools.readVersion("bucket", key)))?.parityShards).toBe(2);
  }
});

test("a large PUT that begins while a node pauses waits for it, and gets no extra parity", async () => {
  const all = await start();
  const { pools } = all.store(1);
  const isMissed = (): boolean => pools.activeSets.some((set) => set.drives.some((drive) => drive?.isUnresponsive));

  all.node(4).freeze();
  while (!isMissed()) await all.time.pass(10);
  all.time.after(300, () => all.node(4).thaw());
  await all.time.finish(putBytes(pools, key, LARGE));

  expect((await all.time.finish(pools.readVersion("bucket", key)))?.parityShards).toBe(2);
});

test.each(Object.keys(WRITES))("%s that hits a hung drive takes under 3 s, and survives a node", async (name) => {
  for (const atMs of [0, 2, 4, 8]) {
    const all = await start();
    const hang = (): void => void all.node(4).disk.fail({ prefix: "/n4d1", effect: "hang" });
    const { content, tookMs } = await writeUnder(all, name, atMs, hang);
    expect(tookMs).toBeLessThan(3_000);
    all.node(2).kill();
    await expectReadable(all, content, atMs);
  }
});

test.each(Object.keys(WRITES))("%s that needs a slow drive does not wait for a hung one", async (name) => {
  const all = await start({ drivesEach: 1 });
  const [request, content] = await all.time.finish((WRITES[name] as (typeof WRITES)[string])(all.store(1).pools));
  all.node(2).disk.fail({ prefix: "/n2d1", effect: "hang" });
  all.time.after(5_000, all.node(3).disk.fail({ prefix: "/n3d1", effect: "hang" }));

  const beganMs = all.time.now;
  await all.time.finish(request());
  expect(all.time.now - beganMs).toBeWithin(5_000, 8_000);
  await expectReadable(all, content, 0);
});

/** Kills node 4 during the next commit of node 1. The writer learns of the failure only after `meanwhile` has run. */
function killDuringCommit<T>(all: SimulatedCluster, meanwhile: () => Promise<T>): Promise<T> {
  const sent = Promise.withResolvers<void>();
  const done = sent.promise.then(async () => {
    all.node(4).kill();
    await all.node(2).clock.sleep(50);
    return await meanwhile();
  });

  const [{ drives }] = all.store(1).pools.activeSets as [ErasureSet];
  for (const drive of drives.slice(6) as Drive[]) {
    const commit = drive.commit.bind(drive);
    drive.commit = async (...args) => {
      if (args[0].bucket !== KEY.bucket) return await commit(...args);
      sent.resolve();
      await done;
      return bad(new DriveError("Faulty", "offline"));
    };
  }

  // The reader's node would re-encode the version too, and could be faster than the writer.
  const [{ underreplicated }] = all.store(2).pools.activeSets as [ErasureSet];
  underreplicated.emit = () => undefined;
  return done;
}

test.each(Object.keys(WRITES))("%s that is re-encoded keeps the time that a reader has seen", async (name) => {
  const all = await start();
  const [request, content] = await all.time.finish((WRITES[name] as (typeof WRITES)[string])(all.store(1).pools));
  await all.time.pass(100);
  const read = () => all.store(2).pools.readVersion("bucket", key);

  const [seen] = await all.time.finish(Promise.all([killDuringCommit(all, read), request()]));

  expect(seen?.parityShards).toBe(2);
  expect(await all.time.finish(read())).toMatchObject({ modTimeNs: seen?.modTimeNs, parityShards: 3 });
  await expectReadable(all, content, 0);
});

test("a version that is re-encoded is not acknowledged after a later version", async () => {
  const all = await start();
  const older = "11111111-1111-4111-8111-111111111111";
  const newer = "22222222-2222-4222-8222-222222222222";
  const { pools } = all.store(2);

  const overtaking = killDuringCommit(all, () => putBytes(pools, key, SMALL, newer));
  const both = Promise.all([overtaking, putBytes(all.store(1).pools, key, LARGE, older)]);

  expect(await rejectionOf(all.time.finish(both))).toMatchObject({ code: "OutcomeUnknown" });
  await expectReadable(all, SMALL, 0);
});

test("a version that is re-encoded is readable without a server, although a drive has the first coding", async () => {
  const all = await start();
  const { pools } = all.store(2);
  const drives = (pools.activeSets[0] as ErasureSet).drives.slice(0, 6) as Drive[];
  const readMetas = async () => {
    await pools.readVersion("bucket", key);
    const states = await Promise.all(drives.map((drive) => drive.read(KEY)));
    return states.map((state) => (state.ok ? state.value.meta : null));
  };

  const writing = Promise.all([killDuringCommit(all, readMetas), putBytes(all.store(1).pools, key, SMALL)]);
  const [before] = await all.time.finish(writing);
  const after = await all.time.finish(readMetas());

  const folders = [...drives.keys()].map(String);
  for (const stale of drives.keys()) {
    const metas = after.with(stale, before[stale] ?? null);
    const files = { read: (path: string) => metas[Number.parseInt(path, 10)] ?? null, names: () => [] };
    expect(peekDocument(loadCodec(), files, folders)).toEqual(new Uint8Array(SMALL));
  }
});

const MARKER = { kind: "delete-marker", versionId: "null" } as const;
const { signal } = new AbortController();
const HALF_PARITY: Record<string, (pools: Pools) => Promise<unknown>> = {
  "a delete marker": (pools) => pools.commit({ bucket: "bucket", key, reads: "latest", signal, decide: () => MARKER }),
  "a document": (pools) => pools.writeDocument("config/document", SMALL),
};

test.each(Object.keys(HALF_PARITY))("%s is acknowledged on a read quorum and one node more", async (name) => {
  const all = await start();
  const { pools } = all.store(1);
  let waiting = 0;
  // Five drives respond at once, which is a write quorum.
  for (const [i, drive] of ((pools.activeSets[0] as ErasureSet).drives.slice(5) as Drive[]).entries()) {
    const commit = drive.commit.bind(drive);
    drive.commit = async (...args) => {
      waiting++;
      await all.node(1).clock.sleep(50 * (i + 1));
      return await commit(...args).finally(() => waiting--);
    };
  }
  expect(await all.time.finish((HALF_PARITY[name] as (typeof HALF_PARITY)[string])(pools).then(() => waiting))).toBe(2);
});

test("a part that is acknowledged while a node is dead survives the loss of one more drive", async () => {
  const all = await start();
  const { pools } = all.store(1);
  const upload = { key, id: await all.time.finish(beginUpload(pools, key)) };
  all.node(4).kill();
  for (const number of [1, 2]) await all.time.finish(sendPart(pools, upload, number, LARGE));
  await all.time.finish(all.node(4).start());
  await all.time.pass(2_000);
  all.node(2).disk.fail({ prefix: "/n2d1", effect: Errno.EIO });
  await all.time.finish(completeUpload(pools, upload));
  await expectReadable(all, Buffer.concat([LARGE, LARGE]), 0);
});

test("of two Completes with different parts while a node is dead, one makes the object", async () => {
  const all = await start();
  const upload = { key, id: await all.time.finish(beginUpload(all.store(1).pools, key)) };
  const bodies = [LARGE, SMALL, Buffer.alloc(700, "third")];
  for (const [i, body] of bodies.entries()) await all.time.finish(sendPart(all.store(1).pools, upload, i + 1, body));
  all.node(4).kill();
  await all.time.pass(3_000);
  const complete = async (node: number): Promise<Buffer> => {
    const { pools } = all.store(node);
    const { ref, ...state } = (await pools.openUpload("bucket", key, upload.id)) as UploadState;
    const parts = (await pools.listParts(ref)).filter(({ number }) => number === 1 || number === node + 1);
    await pools.completeUpload({ ...putOfUpload(state), ref, parts });
    return Buffer.concat([LARGE, bodies[node] as Buffer]);
  };
  const results = await all.time.finish(Promise.allSettled([1, 2].map(complete)));
  const acknowledged = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  expect(acknowledged).toHaveLength(1);
  await all.time.pass(1_000);
  await expectReadable(all, acknowledged[0] as Buffer, 0);
});

test("a drive that refuses every write of a key stops none of them", async () => {
  const all = await start();
  const [{ drives }] = all.store(1).pools.activeSets as [ErasureSet];
  const refusal = good({ accepted: false, reason: "stale", stamp: 1n });
  Object.assign(drives[7] as object, { commit: () => Promise.resolve(refusal) });
  await all.time.finish(putBytes(all.store(1).pools, key, LARGE));
  all.node(2).kill();
  await expectReadable(all, LARGE, 0);
});

test("a set of five drives acknowledges nothing on three", async () => {
  const all = await start({ nodes: 5, drivesEach: 1 });
  for (const node of [4, 5]) all.node(node).kill();
  expect(await rejectionOf(all.time.finish(putBytes(all.store(1).pools, key, SMALL)))).toMatchObject({
    code: "WriteQuorum",
  });
});

const LAYOUTS = [
  { nodes: 4, drivesEach: 2, parity: 2 },
  { nodes: 4, drivesEach: 1, parity: 2 },
  { nodes: 3, drivesEach: 2, parity: 3 },
].map((layout) => ({ ...layout, storageClass: "STANDARD" }));
const REDUCED = { nodes: 4, drivesEach: 2, parity: 2, reducedParity: 1, storageClass: "REDUCED_REDUNDANCY" };
const DYING_WRITER = "$nodes x $drivesEach, $storageClass: a writer that dies in its commit leaves the key usable";

test.each([...LAYOUTS, REDUCED])(DYING_WRITER, async (layout) => {
  for (const body of [SMALL, LARGE])
    for (let reached = 0; reached < layout.nodes; reached++) {
      const all = await start(layout);
      await all.time.finish(putBytes(all.store(2).pools, key, Buffer.from("old")));
      await all.time.pass(100);
      // The COMMIT reaches only so many of the other nodes.
      const { drives } = all.store(1).pools.activeSets[0] as ErasureSet;
      for (const drive of drives.slice((1 + reached) * layout.drivesEach))
        Object.assign(drive as object, { commit: () => new Promise(() => undefined) });
      for (const drive of drives) Object.assign(drive as object, { settle: () => new Promise(() => undefined) });
      for (const drive of drives) Object.assign(drive?.node ?? {}, { settle: () => new Promise(() => undefined) });
      putBytes(all.store(1).pools, key, body, "null", layout.storageClass).catch(String);
      await all.time.pass(50);
      all.node(1).kill();
      const { pools } = all.store(2);
      expect((await all.time.finish(pools.list(listRequest()))).entries).toHaveLength(1);
      const read = await all.time.finish(getBytes(pools, key));
      expect(read?.equals(body) === true || read?.toString() === "old").toBe(true);
      await all.time.finish(putBytes(pools, key, Buffer.from("new")));
      expect(String(await all.time.finish(getBytes(all.store(3).pools, key)))).toBe("new");
    }
});

test("a write that was read without its fast quorum is not rolled back by a node that reaches other drives", async () => {
  const all = await start();
  const never = (): Promise<never> => new Promise(() => undefined);
  const drivesOf = (node: number) => (all.store(node).pools.activeSets[0] as ErasureSet).drives;
  await all.time.finish(putBytes(all.store(1).pools, key, Buffer.from("old")));
  await all.time.pass(100);
  // The write reaches nodes 1 to 3, and its writer gets no further. Only node 1 learns that it is settled.
  for (const drive of drivesOf(1).slice(6)) Object.assign(drive as object, { commit: never });
  for (const drive of drivesOf(1).slice(2)) Object.assign(drive as object, { read: never });
  for (const drive of drivesOf(2).slice(2)) Object.assign(drive as object, { settle: never });
  putBytes(all.store(1).pools, key, SMALL).catch(String);
  await all.time.pass(50);
  const offline = (): Promise<unknown> => Promise.resolve(bad(new DriveError("Faulty", "offline")));
  for (const drive of drivesOf(2).slice(6)) Object.assign(drive as object, { read: offline, fence: offline });
  expect(await all.time.finish(getBytes(all.store(2).pools, key))).toEqual(SMALL);
  all.node(1).kill();
  await all.time.pass(2_000);
  expect(String(await all.time.finish(getBytes(all.store(3).pools, key)).catch(String))).not.toBe("old");
});

test("a read whose responses are from before and after a write does not treat the new version as lost", async () => {
  const all = await start();
  const [{ drives }] = all.store(2).pools.activeSets as [ErasureSet];
  const written = Promise.withResolvers<void>();
  // Node 4 and one drive of node 3 respond immediately. The others respond to their first read after the write.
  for (const drive of drives.slice(0, 5) as Drive[]) {
    const read = drive.read.bind(drive);
    Object.defineProperty(drive, "local", { value: null });
    Object.assign(drive, { read: (path: ObjectPath) => written.promise.then(() => read(path)) });
  }
  const reading = readKey(all.store(2).pools.activeSets[0] as ErasureSet, KEY, true);
  await all.time.pass(20);
  await all.time.finish(putBytes(all.store(1).pools, key, LARGE));
  await all.time.pass(20);
  written.resolve();
  expect((await all.time.finish(reading)).merged.versions[0]?.copies).toHaveLength(8);
});

test("a heal that hangs on a drive does not hold the key", async () => {
  const all = await start();
  const { pools } = all.store(1);
  await all.time.finish(all.node(4).stop());
  await all.time.finish(putBytes(pools, key, SMALL));
  await all.time.finish(all.node(4).start());
  await all.time.pass(2_000);
  const set = pools.activeSets[0] as ErasureSet;
  Object.assign(set.drives[7] as object, { commit: () => new Promise(() => undefined) });
  healKey(set, KEY, pools.locks, { deep: false }).catch(String);
  await all.time.pass(100);
  const beganMs = all.time.now;
  await all.time.finish(deleteKey(pools, key));
  expect(all.time.now - beganMs).toBeLessThan(3_000);
});

test("writers that refuse each other do not wait for a drive that hangs, and log each step", async () => {
  const all = await start({ logsDebug: true });
  all.node(4).disk.fail({ prefix: "/n4d1", effect: "hang" });
  const writer = async (node: number): Promise<number> => {
    let slowestMs = 0;
    for (let i = 0; i < 6; i++) {
      const beganMs = all.time.now;
      await putBytes(all.store(node).pools, key, SMALL);
      await getBytes(all.store(node).pools, key);
      slowestMs = Math.max(slowestMs, all.time.now - beganMs);
    }
    return slowestMs;
  };
  expect(Math.max(...(await all.time.finish(Promise.all([1, 2, 3].map(writer)))))).toBeLessThan(3_000);
  for (const event of ["write refused", "fence", "roll back"])
    expect(all.log.join()).toMatch(new RegExp(`"debug","event":"${event}","key":"bucket/k","stamp":"\\d{19}"`));
});

test.each([SMALL, LARGE])("once one node has waited for a drive that hangs, the others do not", async (body) => {
  const all = await start();
  all.node(4).disk.fail({ prefix: "/n4d1", effect: "hang" });
  await all.time.finish(putBytes(all.store(1).pools, key, SMALL));
  await all.time.pass(200);
  for (const node of [2, 3, 4]) {
    const beganMs = all.time.now;
    await all.time.finish(putBytes(all.store(node).pools, `other${node}`, body));
    expect(all.time.now - beganMs).toBeLessThan(300);
  }
});

test("when all drives are slow, the last ones to respond do not count as stalled", async () => {
  const all = await start();
  for (const { number, disk, clock } of all.nodes) {
    const resumed = clock.sleep(number === 4 ? 1_400 : 1_000);
    for (const drive of [1, 2]) disk.fail({ prefix: `/n${number}d${drive}`, effect: () => resumed });
  }
  await all.time.finish(putBytes(all.store(1).pools, key, SMALL));
  const { merged } = await all.time.finish(readKey(all.store(1).pools.activeSets[0] as ErasureSet, KEY, true));
  expect(merged.versions[0]).toMatchObject({ header: { ecN: 2 }, copies: { length: 8 } });
});

test.each([SMALL, LARGE])("a write that a resolver finishes gets spare shards without its node", async (body) => {
  const all = await start();
  const never = (): Promise<never> => new Promise(() => undefined);
  for (const drive of (all.store(4).pools.activeSets[0] as ErasureSet).drives)
    for (const callee of [drive, drive?.node]) Object.assign(callee ?? {}, { settle: never });
  await all.time.finish(putBytes(all.store(4).pools, key, body));
  const { modTimeNs } = (await all.time.finish(all.store(4).pools.readVersion("bucket", key))) as StoredVersion;
  all.node(4).kill();
  await all.time.finish(all.store(1).pools.list(listRequest()));
  await all.time.pass(2_000);
  all.node(2).disk.fail({ prefix: "/n2d1", effect: Errno.EIO });
  await expectReadable(all, body, 0);
  expect(await all.time.finish(all.store(3).pools.readVersion("bucket", key))).toMatchObject({ modTimeNs });
});
