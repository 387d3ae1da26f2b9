/** Locks between nodes: who gets them, when they end, and what takes them (ADR 0044). */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { LEASE_MS, type LockClaim, STANDING_LEASE_MS } from "#base/core/locks.ts";
import { PEER_TOPIC, type Peer } from "#base/core/peers.ts";
import { encodeMessage } from "#base/core/rpc-topic.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { Trouble } from "./faults.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false };
const NODES = [1, 2, 3, 4];
/** The worst-case latency of a few messages in the simulated network. */
const WAYS_MS = 40;
const key = "k";

function claim(all: SimulatedCluster, node: number): LockClaim {
  return all.store(node).nodeLocks.claim({ name: `bucket/${key}`, purpose: "test", voters: [0, 1, 2, 3] });
}
function cutOff(all: SimulatedCluster): void {
  for (const other of [2, 3, 4]) all.network.cut(1, other);
}
const ENDS: readonly [string, (all: SimulatedCluster) => void][] = [
  ["killed", (all) => all.node(1).kill()],
  ["frozen", (all) => all.node(1).freeze()],
  ["cut off", cutOff],
];

test.each(seedsToRun(4))("one node holds a lock at a time, whatever network and clocks do: seed %i", async (seed) => {
  const all = await SimulatedCluster.start(codec, seed, FOUR);
  const trouble = new Trouble(all, ["reset", "cut", "deaf", "alone", "clock"], 2);
  const troubled = trouble.run(1_500);
  const held: LockClaim[] = [];
  const take = async (node: number): Promise<void> => {
    for (let i = 0; i < 8; i++) {
      using lock = claim(all, node);
      expect(await lock.granted).toBe(true);
      expect(held.filter(({ lost }) => !lost.aborted).length).toBe(0);
      held.push(lock);
      await all.node(node).clock.sleep(all.rng.next() < 0.2 ? 3_000 : 1);
    }
  };
  await all.time.finish(Promise.all(NODES.map(take)), 600_000);
  await all.time.finish(Promise.all([trouble.stop(), troubled]));
  await all.time.pass(25_000);
  expect(NODES.map((node) => all.store(node).nodeLocks.size)).toEqual([0, 0, 0, 0]);
});

test("neither half of a partitioned cluster gets a lock", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  for (const one of [1, 2]) for (const other of [3, 4]) all.network.cut(one, other);
  const either = Promise.race([claim(all, 1).granted, claim(all, 3).granted]);
  await all.time.pass(5_000);
  expect(Bun.peek.status(either)).toBe("pending");
});

test("nodes that ask at once are granted the lock in turn, and none waits for a timer", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const take = async (node: number): Promise<void> => {
    using lock = claim(all, node);
    await lock.granted;
  };
  for (let i = 0; i < 20; i++) await all.time.finish(Promise.all(NODES.map(take)), 4 * WAYS_MS);
});

test.each(ENDS)("a holder that is %s blocks nobody for longer than its lease", async (_, end) => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  await all.time.finish(claim(all, 1).granted);
  const next = claim(all, 2);
  await all.time.pass(5_020);
  expect(await all.time.finish(all.store(3).nodeLocks.list())).toMatchObject([{ node: 0, grantedBy: [0, 1, 2, 3] }]);
  end(all);
  expect(await all.time.finish(next.granted, LEASE_MS + WAYS_MS)).toBe(true);
});

test("a partitioned holder is notified before the lock passes on", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const first = claim(all, 1);
  await all.time.finish(first.granted);
  cutOff(all);
  expect(await all.time.run(() => first.lost.aborted, LEASE_MS - 300)).toBe(true);
});

test("a standing lock is renewed every two seconds, and its partitioned holder is notified first", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const spec = { name: "standing", purpose: "", voters: [0, 1, 2, 3], isStanding: true };
  const first = all.store(1).nodeLocks.claim(spec);
  await all.time.pass(2_100);

  const requests = spyOn(all.store(1).peers.others[0] as Peer, "request");
  await all.time.pass(20_000);
  expect([first.lost.aborted, requests.mock.calls.length]).toEqual([false, 10]);

  const next = all.store(2).nodeLocks.claim(spec);
  cutOff(all);
  await all.time.finish(next.granted, STANDING_LEASE_MS + WAYS_MS);
  expect(first.lost.aborted).toBe(true);
});

test.each(ENDS)("one node maintains a set, and another takes over within 6 s when it is %s", async (_, end) => {
  const all = await SimulatedCluster.start(codec, 1, { ...FOUR, hasMaintenance: true, logsDebug: true });
  const caring = (nodes: readonly number[]): number[] =>
    nodes.filter(
      (n) => all.node(n).process?.maintenance?.leases.of(all.store(n).pools.activeSets[0] as ErasureSet) != null,
    );
  const scanners = (): Set<string> =>
    new Set(all.log.splice(0).flatMap((line) => (line.includes("scan finished") ? [line.slice(0, 6)] : [])));
  await all.time.pass(2_000);
  expect([caring(NODES), scanners()]).toEqual([[1], new Set(["node 1"])]);
  end(all);
  await all.time.pass(6_000);
  expect(caring([2, 3, 4])).toEqual([2]);
  await all.time.pass(12_000);
  expect(scanners()).toEqual(new Set(["node 2"]));

  all.node(1).thaw();
  for (const other of [2, 3, 4]) all.network.mend(1, other);
  if (all.node(1).process === null) await all.time.finish(all.node(1).start());
  await all.time.pass(6_000); // a renewal that was held up may arrive now
  expect(caring(NODES)).toEqual([1]);
});

test.each(["put", "tag"])(
  "nodes that %s one key without a pause take turns; uncontended writes take no lock",
  async (kind) => {
    const all = await SimulatedCluster.start(codec, 1, FOUR);
    const clients = new KeyClients(all);
    await all.time.finish(clients.put({ node: 1, key }, 900));
    const write = async (node: number): Promise<void> => {
      for (let i = 1; i <= 30; i++)
        await (kind === "put" ? clients.put({ node, key }, 900) : clients.tag({ node, key }, i));
    };
    await all.time.finish(Promise.all(NODES.map(write)));
    expect(
      clients.histories.get(key)?.filter(({ outcome, start, end }) => outcome !== "ok" || end - start > 100),
    ).toEqual([]);

    await all.time.pass(10_000);
    const claims = spyOn(all.store(2).nodeLocks, "claim");
    await all.time.finish(clients.put({ node: 2, key }, 900));
    await all.time.finish(clients.get({ node: 2, key }));
    await all.time.finish(clients.remove({ node: 2, key }));
    expect(claims).not.toHaveBeenCalled();
  },
);

test("writes continue without a lock that its holder does not release, and only the first one waits", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const clients = new KeyClients(all);
  claim(all, 1);
  await all.time.pass(WAYS_MS);
  await all.time.finish(Promise.all(NODES.map(() => clients.put({ node: 2, key }, 900))), 400);
  expect(clients.histories.get(key)?.map(({ outcome }) => outcome)).toEqual(["ok", "ok", "ok", "ok"]);
});

test("malformed requests fail, and a flood of claims is bounded", async () => {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const peer = all.store(1).peers.others[0] as Peer;
  const claim = { name: "n", purpose: "", id: "", node: 0, quorum: 3 };
  const request = { ...claim, ticket: 1, round: 1, isHeld: false, isStanding: false };
  const odd = [null, [], { ...request, name: 1 }, { ...request, ticket: 1e300 }].map(encodeMessage);
  // Empty, truncated, an array that claims four billion entries, and a record extension.
  const malformed = ["", "81", "ddffffffff", "d4724090"].map((hex) => Buffer.from(hex, "hex"));
  for (const bytes of [...malformed, ...odd])
    expect((await all.time.finish(peer.request(PEER_TOPIC.requestLock, bytes))).ok).toBe(false);
  const flood = Array.from({ length: 4_200 }, (_, i) => encodeMessage({ ...request, name: `n${i}` }));
  await all.time.finish(Promise.all(flood.map((question) => peer.request(PEER_TOPIC.requestLock, question))));
  expect(all.store(2).nodeLocks.size).toBe(4_096);
});
