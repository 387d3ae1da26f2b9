/**
 * While all nodes are up, contention on a key costs time but never fails a write (docs/internals/special-cases.md §5).
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { listRequest } from "../simulated-store.ts";
import { KeyClients } from "./key-clients.ts";
import { DELAYED, key, PATH, Race, REFUSED, UNANSWERED } from "./race.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const VERSIONED = { isVersioned: true };

/** Runs the work of a node while one drive accepts none of its commits. */
async function missing(at: Race, node: number, drive: number, work: () => Promise<unknown>): Promise<void> {
  const end = at.disturb(node, "commit", [drive], REFUSED);
  await at.run(work());
  await end();
}
/** Another node fences the key on these drives, above all that they know. */
async function rivalFence(at: Race, drives: readonly number[], by: bigint): Promise<void> {
  const stamp = at.set(4).resources.stamps.above(0n) + by * 10_000_000_000n;
  await Promise.all(drives.map((number) => (at.set(4).drives[number - 1] as Drive).fence(PATH, stamp)));
}
/** The next `times` fences of node 1 are each preceded by a competing fence. */
function overtakeFences(at: Race, times: number): void {
  let fences = 0;
  at.disturb(1, "fence", [1, 2, 3, 4], async (deliver) => {
    const round = Math.floor(fences++ / 4);
    if (round < times) await rivalFence(at, [1, 2, 3, 4], BigInt(round + 2));
    return await deliver();
  });
}

test("a version is read although each of its holders has missed another write", async () => {
  const at = await Race.start({ isEmpty: true });
  await missing(at, 2, 4, () => at.put(2, VERSIONED));
  for (const drive of [1, 2, 3]) await missing(at, 1, drive, () => at.put(1, VERSIONED));
  await at.get(1, [], at.clients.idsOf(key)[0]);
  at.expect("ok ok ok ok 1");
});

test("a removed version is gone although drives without it have missed other writes", async () => {
  const at = await Race.start({ isEmpty: true });
  await at.put(1, VERSIONED);
  const [id] = at.clients.idsOf(key);
  for (const drive of [1, 2]) await missing(at, 1, drive, () => at.put(1, VERSIONED));
  await missing(at, 1, 4, () => at.clients.remove({ node: 1, key }, id));
  await at.get(1, [], id);
  at.expect("ok ok ok ok 0");
});

test("a removal is retried if one drive lacks the version and others have promised more", async () => {
  const at = await Race.start({ isEmpty: true });
  await missing(at, 2, 4, () => at.put(2));
  const commit = at.disturb(1, "commit", [1, 2, 3, 4], DELAYED);
  await at.run(at.clients.remove({ node: 1, key }));
  await at.run(rivalFence(at, [1, 2], 1n));
  await commit();
  at.expect("ok ok");
});

test("a metadata change rereads if it needs a drive that was too slow for its first read", async () => {
  const at = await Race.start({ isEmpty: true });
  await missing(at, 2, 4, () => at.put(2));
  const read = at.disturb(1, "read", [3], DELAYED);
  const tagging = at.clients.tag({ node: 1, key }, 7);
  await at.run(tagging);
  await read();
  await at.all.time.finish(tagging);
  at.expect("ok ok");
});

test("a write resolves a blocking write in doubt although a competitor supersedes its fences", async () => {
  const at = await Race.start();
  at.disturb(2, "commit", [3, 4], DELAYED);
  await at.put(2);
  overtakeFences(at, 2);
  await at.all.time.finish(at.clients.put({ node: 1, key }, 900));
  at.expect("ok unknown ok");
});

test("a write determines its outcome although a competitor supersedes its fences", async () => {
  const at = await Race.start();
  const commit = at.disturb(1, "commit", [3, 4], DELAYED);
  const writing = at.clients.put({ node: 1, key }, 900);
  await at.run(writing);
  await at.run(rivalFence(at, [1, 2, 3, 4], 1n));
  overtakeFences(at, 6);
  await commit();
  await at.all.time.finish(writing);
  at.expect("ok ok");
});

test("a removal that turns out to be committed leaves a hint for the drive that missed it", async () => {
  const at = await Race.start();
  at.disturb(1, "commit", [4], REFUSED);
  const timeout = at.disturb(1, "commit", [3], UNANSWERED);
  await at.run(at.clients.remove({ node: 1, key }));
  await timeout();
  at.expect("ok ok");
  expect(at.set(1).hints?.removed(3, PATH)?.has("null")).toBe(true);
});

test("the hint for a removal stays if the drive accepts another write during the heal", async () => {
  const at = await Race.start();
  await missing(at, 1, 4, () => at.clients.remove({ node: 1, key }));
  const read = at.disturb(1, "read", [1, 2, 3, 4], DELAYED);
  const healing = healKey(at.set(1), PATH, at.all.store(1).pools.locks, { deep: false });
  await at.run(healing);
  at.disturb(2, "commit", [1, 2, 3], DELAYED);
  await at.put(2, VERSIONED);
  await read();
  expect(await healing).toMatchObject({ healed: [], lacking: [3] });
});

test("a read succeeds although the key changes during each of its attempts", async () => {
  const at = await Race.start();
  await missing(at, 2, 4, () => at.clients.remove({ node: 2, key }));
  let writes = 0;
  at.disturb(1, "read", [4], async (deliver) => {
    if (writes++ < 20) await at.clients.put({ node: 2, key }, 900, VERSIONED);
    return await deliver();
  });
  await at.all.time.finish(at.clients.remove({ node: 1, key }));
  expect(at.clients.histories.get(key)?.[2]?.outcome).toBe("refused");
});

test.each([1, 5])("versions are put and removed through all nodes at once, %i ms apart [slow]", async (delayMs) => {
  const shape = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };
  const all = await SimulatedCluster.start(loadCodec(), delayMs, shape);
  all.network.delayMs = delayMs;
  const clients = new KeyClients(all);
  const listed = async (node: number): Promise<readonly string[]> => {
    const { entries } = await all.store(node).pools.list(listRequest({ allVersions: true }));
    return entries.flatMap(({ versions }) => versions.map(({ versionId }) => versionId));
  };
  const client = async (node: number): Promise<void> => {
    for (let round = 0; round < 3; round++) {
      await Promise.all([1, 2].map(() => clients.put({ node, key }, 900, VERSIONED)));
      for (const id of await listed(node)) await clients.remove({ node, key }, id);
    }
  };
  await all.time.finish(Promise.all([1, 2, 3, 4].map(client)), 600_000);
  const failed = clients.histories.get(key)?.filter(({ outcome }) => outcome === "failed" || outcome === "unknown");
  expect([failed, await all.time.finish(listed(1))]).toEqual([[], []]);
});

test("a download restarts if only a drive that got the version after the metadata read still has its data", async () => {
  const at = await Race.start({ isEmpty: true });
  const first = [1, 2].map((shard) => 1 + at.set(1).distribution(PATH).indexOf(shard));
  const drive = first.find((number) => number !== 1) as number;
  await missing(at, 2, drive, () => at.clients.put({ node: 2, key }, 60_000));
  const hold = at.disturb(1, "hold", [2, 3, 4], DELAYED);
  await at.run(at.clients.get({ node: 1, key }));
  await at.run(healKey(at.set(2), PATH, at.all.store(2).pools.locks, { deep: false }));
  await missing(at, 3, drive, () => at.put(3));
  await hold();
  at.expect("ok 2 ok");
});

test("a bucket is removed at once although most drives have missed the removal of some version", async () => {
  const shape = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, shape));
  const { time } = at.all;
  for (const _ of [1, 2]) await at.put(1, VERSIONED);
  for (const [i, id] of at.clients.idsOf(key).entries())
    await missing(at, 2 + i, 1 + i, () => at.clients.remove({ node: 2 + i, key }, id));
  const { catalog } = at.all.node(1).process as NodeProcess;
  expect(await time.finish(catalog.remove("bucket"), 1_000)).toBe("gone");
});
