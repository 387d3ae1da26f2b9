/**
 * A removal has reached only its quorum, and then a node dies. The copies that are left look like a committed version
 * whose other holders are on that node (ADR 0050). Four nodes with two drives each.
 */
import { expect, spyOn, test } from "bun:test";
import type { Maintenance } from "#app/node/assembly/maintenance.ts";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { resolveDoubt } from "#store/erasure/protocol/resolve-doubt.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { RemovalReplay } from "#store/heal/hints/removal-replay.ts";
import { type CommitTerms, type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { rejectionOf } from "../rejection-of.ts";
import { getBytes, listRequest, putBytes } from "../simulated-store.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };
const [OBJECT, MARKER] = ["11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"];
const BODY = Buffer.from("undeleted");

function commitOn(all: SimulatedCluster, node: number, change: VersionChange): Promise<unknown> {
  const { signal } = new AbortController();
  return all.store(node).pools.commit({ bucket: "bucket", key: "k", reads: "latest", signal, decide: () => change });
}

/** Node 1 removes a delete marker, and three drives of nodes 2 and 3 miss that. Node 4 dies before any heal. */
async function missedRemoval(shape = {}): Promise<SimulatedCluster> {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, ...shape });
  const { time } = all;
  await time.pass(2_000);
  for (const node of all.nodes) {
    const maintenance = node.process?.maintenance as Maintenance;
    await time.finish(maintenance.jobs.stop());
    await time.finish(all.store(node.number).healQueue.stop());
  }
  const { pools } = all.store(1);
  const commit = (change: VersionChange) => time.finish(commitOn(all, 1, change));
  await time.finish(putBytes(pools, "k", BODY, OBJECT));
  await commit({ kind: "delete-marker", versionId: MARKER });
  await time.pass(100);
  const { versions } = await time.finish(pools.locate({ bucket: "bucket", path: "k" }));
  const set = versions[0]?.set as ErasureSet;
  const missing = set.drives.slice(2, 5) as Drive[];
  const commits = missing.map((drive) => drive.commit.bind(drive));
  const fail = () => Promise.resolve(bad(new DriveError("Timeout", "missed")));
  for (const drive of missing) Object.assign(drive, { commit: fail });
  await commit({ kind: "delete-version", versionId: MARKER });
  await time.pass(100);
  all.node(4).kill();
  await time.pass(100);
  for (const [i, drive] of missing.entries()) Object.assign(drive, { commit: commits[i] });
  return all;
}

test.each([1, 2, 3])("node %d lists the key without the removed version", async (node) => {
  const all = await missedRemoval();
  const { entries } = await all.time.finish(all.store(node).pools.list(listRequest({ allVersions: true })));
  expect(entries).toMatchObject([{ key: "k", versions: [{ versionId: OBJECT }] }]);
});

test.each([
  ["key indexes", { hasIndex: true }],
  ["two sets", { drivesEach: 4, sets: 2 }],
  ["two pools", { drivesEach: 4, pools: 2 }],
])("with %s, one replay makes the listing succeed", async (_, shape) => {
  const all = await missedRemoval(shape);
  const { pools } = all.store(2);
  const replay = spyOn(pools, "replayRemovals");
  const { entries } = await all.time.finish(pools.list(listRequest({ allVersions: true })));
  expect(entries).toMatchObject([{ key: "k", versions: [{ versionId: OBJECT }] }]);
  expect(replay).toHaveBeenCalledTimes(1);
});

test.each([1, 2, 3])("node %d serves the version below it", async (node) => {
  const all = await missedRemoval();
  expect(await all.time.finish(getBytes(all.store(node).pools, "k"))).toEqual(BODY);
});

test("without the hint, the read fails instead of guessing", async () => {
  const all = await missedRemoval();
  const { hints } = all.store(1).pools.activeSets[0] as ErasureSet;
  Object.assign(hints as object, { removed: () => null });
  for (const node of [1, 2])
    expect(await rejectionOf(all.time.finish(getBytes(all.store(node).pools, "k")))).toMatchObject({
      code: "ReadQuorum",
    });
});

/** A replay of node 1 after a missed removal. `heals` has one call for each key that it takes on. */
async function withReplay() {
  const all = await missedRemoval();
  const { pools } = all.store(1);
  const set = pools.activeSets[0] as ErasureSet;
  const removals = new RemovalReplay(pools, NO_PEERS, set.clock);
  const replay = (...paths: string[]) =>
    all.time.finish(Promise.all(paths.map((path) => removals.replay({ bucket: "bucket", path }))));
  return { set, removals, replay, heals: spyOn(pools, "setsOf") };
}

test("readers of one key share a replay, and at most 64 keys are replayed at once", async () => {
  const { replay, heals } = await withReplay();

  await replay("k", "k");
  expect(heals).toHaveBeenCalledTimes(1);

  heals.mockClear();
  await replay(...Array.from({ length: 70 }, (_, i) => `key-${i}`));
  expect(heals).toHaveBeenCalledTimes(64);
});

test("a replay tries three times, and after a stop neither tries again nor takes on a key", async () => {
  const { set, removals, replay, heals } = await withReplay();
  // The drive refuses each heal, as if a client had changed the key meanwhile.
  const drive = set.drives[2] as Drive;
  const commit = drive.commit.bind(drive);
  const commits = spyOn(drive, "commit");
  commits.mockImplementation((key, change, terms) => commit(key, change, { ...terms, prior: 1n }));

  await replay("k");
  expect(commits).toHaveBeenCalledTimes(3);

  commits.mockClear();
  const running = replay("k");
  removals.stop();
  await running;
  expect(commits).toHaveBeenCalledTimes(1);

  heals.mockClear();
  await replay("k");
  expect(heals).not.toHaveBeenCalled();
});

test("a resolver's hint names the removed write, and no later one of the same id", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...SHAPE, hasMaintenance: false });
  const { time } = all;
  const { pools } = all.store(1);
  await time.finish(putBytes(pools, "k", BODY));
  await time.pass(100);
  const { writeStamp } = (await time.finish(pools.readVersion("bucket", "k"))) as StoredVersion;
  all.node(4).kill();
  await time.pass(3_000);
  const key = { bucket: "bucket", path: "k" };
  const set = pools.activeSets[0] as ErasureSet;
  const terms = { stamp: set.resources.stamps.above(writeStamp), prior: null, settles: [] };
  await time.finish(set.each((drive) => drive.commit(key, { kind: "delete-version", versionId: "null" }, terms)));
  await time.finish(resolveDoubt(set, key));
  expect(set.hints?.removed(7, key)).toEqual(new Map([["null", writeStamp]]));
});

const THREE = { ...SHAPE, nodes: 3, parity: 3, hasMaintenance: false };
const never = (): Promise<never> => new Promise(() => undefined);

/** Three nodes with an object. Returns the drives as node 1 sees them. */
async function threeNodes(parity = 3): Promise<readonly [SimulatedCluster, readonly Drive[]]> {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...THREE, parity });
  await all.time.finish(putBytes(all.store(1).pools, "k", BODY, OBJECT));
  await all.time.pass(100);
  return [all, (all.store(1).pools.activeSets[0] as ErasureSet).drives as Drive[]];
}

test("a node that has a removed delete marker in doubt does not bring it back (ADR 0057)", async () => {
  const [all, drives] = await threeNodes();
  const { time } = all;
  const lost = () => Promise.resolve(bad(new DriveError("Timeout", "lost")));
  for (const drive of drives.slice(4)) for (const to of [drive, drive.node]) Object.assign(to ?? {}, { settle: lost });
  // As if its writer had counted on four drives only. With five, the resolver would roll it back.
  const terms = (given: CommitTerms): CommitTerms => ({ ...given, fastQuorum: 0 });
  for (const drive of drives) {
    const commit = drive.commit.bind(drive);
    drive.commit = (key, change, given) => commit(key, change, terms(given));
  }
  await time.finish(commitOn(all, 1, { kind: "delete-marker", versionId: MARKER }));
  await time.pass(100);
  all.node(3).kill();
  await time.pass(3_000);
  await time.finish(commitOn(all, 2, { kind: "delete-version", versionId: MARKER }));
  await time.pass(100);
  await time.finish(all.node(1).stop()); // its drives forget the stamp of the removal
  await time.finish(all.node(1).start());
  await time.pass(2_000);
  all.node(2).kill();
  await time.finish(all.node(3).start());
  await time.pass(2_000);
  await time.finish(getBytes(all.store(3).pools, "k")).catch(String);
  await time.finish(all.node(2).start());
  await time.pass(2_000);
  expect(await time.finish(getBytes(all.store(1).pools, "k"))).toEqual(BODY);
});

test.each([0, 1, 2])(
  "a writer dies when %d other nodes have its delete marker: the key stays usable",
  async (nodes) => {
    const [all, drives] = await threeNodes();
    for (const drive of drives.slice(2 + 2 * nodes)) Object.assign(drive, { commit: never });
    for (const drive of drives) for (const to of [drive, drive.node]) Object.assign(to ?? {}, { settle: never });
    commitOn(all, 1, { kind: "delete-marker", versionId: MARKER }).catch(String);
    await all.time.pass(50);
    all.node(1).kill();
    expect(await all.time.finish(getBytes(all.store(2).pools, "k"))).toEqual(nodes === 2 ? null : BODY);
  },
);

test("a delete marker is acknowledged although all drives of a node fail it", async () => {
  const [all, drives] = await threeNodes();
  const failure = bad(new DriveError("Corrupt", "xl.meta cannot be read"));
  for (const drive of drives.slice(4)) Object.assign(drive, { commit: () => Promise.resolve(failure) });
  await all.time.finish(commitOn(all, 1, { kind: "delete-marker", versionId: MARKER }));
  expect(await all.time.finish(getBytes(all.store(2).pools, "k"))).toBeNull();
});

test("a writer dies when one other node has its delete marker, and parity covers no node: listings work", async () => {
  const [all, drives] = await threeNodes(1);
  for (const drive of drives.slice(4)) Object.assign(drive, { commit: never });
  for (const drive of drives) for (const to of [drive, drive.node]) Object.assign(to ?? {}, { settle: never });
  commitOn(all, 1, { kind: "delete-marker", versionId: MARKER }).catch(String);
  await all.time.pass(50);
  all.node(1).kill();
  expect((await all.time.finish(all.store(2).pools.list(listRequest()))).entries).toHaveLength(1);
});
