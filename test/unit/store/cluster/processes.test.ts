/** What changes when a node runs several processes: their number, stamps, failure domains and metrics. */
import { expect, test } from "bun:test";
import { memoryShare, processCount } from "#app/node/processes/process-count.ts";
import { bad } from "#base/core/fan-out.ts";
import { nodeOfPeer, type Peer, type Peers, peerNumber, processOfPeer, retiredPeers } from "#base/core/peers.ts";
import { MetricTotals, type RecordedFamily } from "#base/observe/metrics/metric-totals.ts";
import { realClock } from "#base/sys/clock.ts";
import { cgroupCpuLimit } from "#base/sys/memory-limit.ts";
import { realRng } from "#base/sys/rng.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import { QuorumLocks } from "#store/cluster/quorum-locks.ts";
import { RemoteHost, RemoteNode } from "#store/cluster/remote-node.ts";
import { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { spareOf } from "#store/erasure/set/quorum.ts";
import { Stamps } from "#store/erasure/set/stamps.ts";
import type { Drive } from "#store/storage/drive/drive.ts";

const GIB = 1024 ** 3;

test.each([
  ["two cores", 0, "/d{1...16}", 2, 64, 1],
  ["seven cores", 0, "/d{1...16}", 7, 64, 1],
  ["sixteen cores", 0, "/d{1...16}", 16, 64, 4],
  ["many cores", 0, "/d{1...16}", 128, 64, 8],
  ["little memory", 0, "/d{1...16}", 128, 2, 2],
  ["one drive", 0, "/d", 128, 64, 1],
  ["one drive and an explicit number", 4, "/d", 2, 1, 4],
  ["an explicit number", 12, "/d{1...16}", 2, 1, 12],
  ["few drives on each node", 8, "http://n{1...4}/d{1...2}", 128, 64, 8],
  ["more cores than drives", 0, "/d{1...4}", 128, 64, 8],
  ["a large cluster", 0, "http://n{1...32}/d{1...16}", 128, 64, 2],
])("the number of processes with %s", (_, processes, drives, cores, gib, expected) => {
  const options = { processes, setDriveCount: 0, address: { host: "", port: 9000 } };
  const machine = { cores, memoryBytes: gib * GIB };
  expect(processCount(options, [drives], machine)).toBe(expected);
  expect(processCount({ ...options, readOnly: true }, [drives], machine)).toBe(1);
});

test("the processes and their supervisor share the memory limit", () => {
  expect(memoryShare(GIB, 1)).toBe(GIB);
  expect(4 * memoryShare(4 * GIB, 4)).toBe(4 * GIB - 64 * 1024 ** 2);
  expect(memoryShare(Number.POSITIVE_INFINITY, 4)).toBe(Number.POSITIVE_INFINITY);
});

test("the CPU quota is the smallest of the cgroup and its parents", () => {
  const limitWith = (files: Record<string, string>): number => cgroupCpuLimit((path) => files[path] ?? "");
  const v2 = { "/proc/self/cgroup": "0::/a/b\n", "/sys/fs/cgroup/a/b/cpu.max": "max 100000\n" };
  expect(limitWith(v2)).toBe(Number.POSITIVE_INFINITY);
  expect(limitWith({ ...v2, "/sys/fs/cgroup/a/cpu.max": "250000 100000\n" })).toBe(2.5);
  const v1 = { "/proc/self/cgroup": "3:cpu,cpuacct:/a\n", "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n" };
  expect(limitWith({ ...v1, "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n" })).toBe(Number.POSITIVE_INFINITY);
  expect(limitWith({ ...v1, "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "400000\n" })).toBe(4);
});

test("nodes with different numbers of processes never issue the same stamp", () => {
  const clock = { nowNs: () => 1_800_000_000_000_000_000n, nowMs: () => 1_800_000_000_000 };
  const rng = { next: () => 0, uuid: () => "", fill: <T extends Uint8Array>(bytes: T): T => bytes };
  const all = [1, 3, 8].flatMap((processes, node) =>
    Array.from({ length: processes }, (_, process) => {
      const stamps = new Stamps(clock, rng);
      stamps.renumber(peerNumber(node, process), 3, processes);
      return stamps;
    }),
  );
  const ahead = clock.nowNs() + 1_000_000_000n;
  const issued = all.map((stamps) => Array.from({ length: 200 }, (_, i) => stamps.above(i % 2 === 0 ? 0n : ahead)));
  expect(new Set(issued.flat()).size).toBe(all.length * 200);
  for (const [i, stamps] of all.entries())
    expect(issued.map((some) => some.every((stamp) => stamps.isForeign(stamp)))).toEqual(all.map((_, j) => i !== j));
});

test("the first process of a node takes over from those that it no longer runs", () => {
  const others = [peerNumber(2, 1), 3, peerNumber(3, 2)].map((number) => ({ number }) as Peer);
  const of = (number: number): number[] =>
    retiredPeers({ place: { number, count: 4 }, others, handle: () => undefined });
  expect(of(2).slice(0, 2).map(processOfPeer)).toEqual([2, 3]);
  expect(new Set(of(2).map(nodeOfPeer))).toEqual(new Set([2]));
  expect(of(peerNumber(3, 1))).toEqual([]);
});

test("a write keeps enough spare shards for the loss of a node, however many processes it runs", () => {
  const drivesOf = (name: string, processes: number): Drive[] => {
    const host = new RemoteHost(name);
    const remotes = Array.from({ length: processes }, () => new RemoteNode({} as never, host));
    return [0, 1, 2, 3].map((i) => {
      const { node, host: domain } = (remotes[i % processes] as RemoteNode).drive(`${name}/${i}`, "");
      return { node, host: domain, state: "ok" } as Drive;
    });
  };
  const own = [{ state: "ok" } as Drive, ...drivesOf("", 3).slice(1)];
  const drives = [...own, ...drivesOf("b", 2), ...drivesOf("c", 4), ...drivesOf("d", 2)];
  const hooks = { contendedOf: () => null, hintsOf: () => null } as never;
  const set = new ErasureSet(0, 0, drives, 4, 1, { clock: realClock() } as never, hooks);
  expect(set.nodes.map(({ length }) => length)).toEqual([4, 4, 4, 4]);
  expect(spareOf(set, 4)).toBe(4);
});

test("only the first process of a node votes on a lock, and the others learn of the claim", async () => {
  const numbers = [0, peerNumber(0, 1), peerNumber(0, 2), 1, 2];
  const handlers = new Map(numbers.map((number) => [number, new PeerHandlers()]));
  const offline = new Set([1, 2]);
  const peerAt = (number: number): Peer => ({
    ...{ name: "", number, isConnected: true },
    request: (topic, request) =>
      offline.has(number)
        ? Promise.resolve(bad(new Error("offline")))
        : (handlers.get(number) as PeerHandlers).handle(topic, request, ""),
  });
  const clock = { ...realClock(), elapsedMs: () => 0, after: () => () => undefined };
  const [, claimant, sibling] = numbers.map((number) => {
    const others = numbers.filter((other) => other !== number).map(peerAt);
    const handle: Peers["handle"] = (topic, handler) => handlers.get(number)?.set(topic, handler);
    return new QuorumLocks({ place: { number, count: numbers.length }, others, handle }, clock, realRng());
  }) as [QuorumLocks, QuorumLocks, QuorumLocks];
  const spec = { purpose: "", voters: [0, 1, 2], isAnnounced: true };

  const alone = claimant.claim({ ...spec, name: "first" });
  await new Promise(setImmediate); // the responses need only microtasks
  expect(sibling.claimants("first")).toEqual([peerNumber(0, 1)]);
  alone[Symbol.dispose]();
  expect(await alone.granted).toBe(false);

  offline.delete(1);
  using second = claimant.claim({ ...spec, name: "second" });
  expect(await second.granted).toBe(true);
});

test("metrics add up over the processes, and counters do not fall when one ends", () => {
  const families = (value: number): RecordedFamily[] =>
    (
      [
        ["counter", "minio_s3_requests_total"],
        ["gauge", "minio_s3_requests_ttfb_seconds_distribution"],
        ["gauge", "minio_s3_requests_inflight_total"],
        ["gauge", "sherd_event_loop_lag_seconds"],
        ["gauge", "minio_node_process_starttime_seconds"],
      ] as const
    ).map(([type, name]) => ({ type, name, help: "", rows: [[{ api: "x" }, value]] }));
  const totals = new MetricTotals();
  const values = (): unknown[] => totals.of("node", []).map(({ rows }) => rows[0]?.[1]);
  totals.update("node", 100, families(5));
  totals.update("node", 101, families(3));
  expect(values()).toEqual([8, 8, 8, 5, 3]);
  totals.ended(100);
  totals.update("node", 102, families(1));
  expect(values()).toEqual([9, 9, 4, 3, 1]);
});

test("what an ended process has counted for a bucket goes with the bucket", () => {
  const rows: RecordedFamily["rows"] = [
    [{ bucket: "kept" }, 1],
    [{ bucket: "deleted" }, 2],
    [{}, 3],
  ];
  const totals = new MetricTotals();
  totals.update("bucket", 100, [{ type: "counter", name: "requests_total", help: "", rows }]);
  totals.ended(100);

  totals.keepBuckets(new Set(["kept"]));
  expect(totals.of("bucket", [])[0]?.rows.map(([, value]) => value)).toEqual([1, 3]);
});
