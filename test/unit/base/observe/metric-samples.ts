/** A server's parts as the metrics see them, with a value for every metric, and a clock that is moved by hand. */

import { BUILD } from "#app/config/version.ts";
import { addCertificateMetrics } from "#app/node/facilities/certificate-metrics.ts";
import { EventLoopLag } from "#base/observe/event-loop-lag.ts";
import { addFeedMetrics } from "#base/observe/live/metrics.ts";
import { createLog } from "#base/observe/log.ts";
import { LongTurns } from "#base/observe/long-turns.ts";
import { addLoopMetrics } from "#base/observe/metrics/loop-metrics.ts";
import { Metrics } from "#base/observe/metrics/metrics.ts";
import { addProcessMetrics } from "#base/observe/metrics/process-metrics.ts";
import type { ProcessUsage } from "#base/observe/metrics/process-usage.ts";
import { addQueueMetrics, Queues } from "#base/observe/status/queues.ts";
import { resizeFacts } from "#base/observe/status/resize-facts.ts";
import { addLogTargetMetrics } from "#base/observe/targets/metrics.ts";
import type { Clock } from "#base/sys/clock.ts";
import { addIdentityMetrics } from "#domain/iam/metrics.ts";
import type { KmsStatus } from "#domain/kms/kms.ts";
import { addKmsMetrics } from "#domain/kms/metrics.ts";
import { addAlertMetrics } from "#features/alerts/metrics.ts";
import { addEventMetrics } from "#features/events/metrics.ts";
import { addLifecycleMetrics } from "#features/lifecycle/metrics.ts";
import { addReplicationMetrics, type ReplicationFacts } from "#features/replication/metrics.ts";
import { addSiteMetrics } from "#features/sites/metrics.ts";
import { addPeerMetrics } from "#store/cluster/metrics.ts";
import { addLevelMetrics } from "#store/erasure/level/metrics.ts";
import { addUsageMetrics } from "#store/erasure/list/metrics.ts";
import { addSetMetrics } from "#store/erasure/set/metrics.ts";
import type { HealFacts } from "#store/heal/metrics.ts";
import { addHealMetrics } from "#store/heal/metrics.ts";
import { addJobMetrics } from "#store/jobs/metrics.ts";
import { addMoveMetrics } from "#store/move/metrics.ts";
import { addDriveCallMetrics } from "#store/storage/drive/metrics.ts";
import { addFileMetrics } from "#store/storage/files/metrics.ts";
import { addCommitLogMetrics } from "#store/storage/log/metrics.ts";

const ROUND = { pool: 0, set: 0, round: 2, keys: 10, startedMs: 900_000, endedMs: 998_000, doneMs: 1_100_000 };
const UPKEEP: HealFacts = {
  lost: 0,
  hints: [{ endpoint: "/d2", bytes: 100, keys: 2, oldestMs: 990_000, isIncomplete: false, lateBytes: 0 }],
  secondsLeft: 30,
  belowFull: 2,
  replay: { settled: 1, failed: 0, comparisons: 1 },
  scan: {
    ...{ objects: 20, directories: 4, versions: 25, damaged: 0, orphans: 1, uploads: 0, staged: 0, quarantined: 0 },
    ...{ indexRows: 0, rounds: 1, buckets: 7, sets: [ROUND] },
  },
  scrub: { periodDays: 30, objects: 20, bytes: 1e6, damaged: 1, rounds: 1, sets: [ROUND] },
  quarantined: 0,
};
export const USAGE: ProcessUsage = {
  cpuSeconds: 12.5,
  residentBytes: 5e7,
  residentPeakBytes: 6e7,
  virtualBytes: 9e7,
  threads: 9,
  openFiles: 33,
  openFilesMax: 1024,
  io: new Map(["rchar", "wchar", "read_bytes", "write_bytes", "syscr", "syscw"].map((name) => [name, 7])),
  memory: new Map([
    ["MemTotal", 1000],
    ["MemAvailable", 250],
    ...["MemFree", "Buffers", "Cached", "Shmem"].map((name) => [name, 50] as const),
  ]),
  load: [0.5, 0.25, 0.125],
};
const space = { totalBytes: 1000, freeBytes: 400, usedBytes: 600, freeInodes: 77 };
const drive = { endpoint: "/d1", poolIndex: 0, setIndex: 0, driveIndex: 0, online: true, space };
const set = {
  poolIndex: 0,
  setIndex: 0,
  drives: 4,
  online: 3,
  healing: 0,
  writeQuorum: 3,
  readQuorum: 2,
  writable: true,
};

const POOL = { index: 0, argument: "/d{1...4}", changedMs: 0, totalBytes: 1000, freeBytes: 400, rebalance: null };
const DRAIN = {
  outcome: "running",
  ...{ startedMs: 0, endedMs: null, versions: 3, bytes: 300, versionsLeft: 1, bytesLeft: 100 },
  ...{ versionsPerSecond: 1, bytesPerSecond: 100, secondsLeft: 1, bucket: "b", key: "k", uploads: 0, uploadKeys: [] },
  ...{ failedKeys: 0, failures: [], isStuck: false, obstacle: "" },
} as const;

const QUEUE = { length: 2, ageMs: 90_000, failure: "status 500", stalledMs: 0 };

const VALIDITY = { validFrom: "Jan  1 00:00:00 2030 GMT", validTo: "Apr  1 00:00:00 2030 GMT" };

const FLOW_COUNTS = { downloadBytes: 3_000, uploadBytes: 2_000, linkWriteBytes: 1_000, faults: 1, refusals: 2 };

const BUCKET_USAGE = {
  bucket: "b",
  objects: 2,
  versions: 4,
  deleteMarkers: 1,
  bytes: 4096,
  sizes: new Map([["LESS_THAN_1024_B", 4]]),
  versionCounts: new Map([["UNVERSIONED", 1]]),
};

const COMMIT_LOG = {
  endpoint: "/d1",
  usedBytes: 7e6,
  totalBytes: 67_108_864,
  records: 640,
  syncs: 40,
  applied: 500,
  stuck: 0,
  waiting: 140,
  checkpointAgeSeconds: 2.5,
  failures: 1,
  isWritable: false,
};

function replicationFacts(): ReplicationFacts {
  const some = { count: 2, bytes: 2048 };
  const target = {
    ...{ bucket: "b", arn: "arn:minio:replication::1:b", host: "second-site:9000" },
    ...{ pending: some, failed: some, sent: some, errors: { lastMinute: some, lastHour: some, totals: some } },
    comparison: { state: "differs", endedMs: 1_700_000_000_000, differences: 3 } as const,
    ...{ ageMs: 1500, isScanning: false, bytesPerSecond: 10, active: 1, isOnline: true, downtimeMs: 0 },
    ...{
      latencyMs: { last: 2, average: 3, max: 9 },
      outageMs: 0,
      lastError: "",
      peakBytesPerSecond: 20,
      uploads: [{ count: 2, ms: 9 }],
    },
  };
  const [range, reads] = [
    { average: 1, max: 2 },
    { total: 3, failed: 1 },
  ];
  return {
    ...{ targets: [target], isComplete: true, tombstones: 1, uptimeMs: 1000, received: [{ bucket: "b", ...some }] },
    history: { active: range, count: range, bytes: range },
    proxied: [{ bucket: "b", GET: reads, HEAD: reads, tagging: reads }],
  };
}

function addStoreSamples(metrics: Metrics, clock: Clock): void {
  addSetMetrics(metrics, {
    drives: () => Promise.resolve([drive, { ...drive, endpoint: "/d2", driveIndex: 1, online: false, space: null }]),
    health: () => ({ ...set, readable: true, sets: [{ ...set, readable: true }] }),
    parity: () => ({ standardParity: 2, reducedParity: 1 }),
    blocks: {
      writes: { lentBytes: 65536, strayBytes: 0, capacityBytes: 1e8 },
      reads: { lentBytes: 0, strayBytes: 4096, capacityBytes: 1e8 },
    },
  });
  addUsageMetrics(metrics, {
    buckets: () => Promise.resolve([BUCKET_USAGE]),
    contents: () => Promise.resolve({ buckets: 1, usage: BUCKET_USAGE }),
  });
  addPeerMetrics(metrics, {
    otherNodes: () => [
      { name: "n2:9000", isConnected: true, clockAheadMs: -700, isUnlike: true },
      { name: "n3:9000", isConnected: false, clockAheadMs: null, isUnlike: false },
    ],
    refusedConnections: () => 0,
    traffic: { sentBytes: 10, receivedBytes: 20 },
  });

  addDriveCallMetrics(metrics, () => [
    { endpoint: "/d1", waiting: 3, refused: 0, timeouts: 1, ioErrors: 2, meanMs: new Map([["commit", 1.5]]) },
  ]);
  addCommitLogMetrics(metrics, () => [COMMIT_LOG]);
  addFileMetrics(metrics, () => ({
    nativePool: { threads: 4, idle: 1, waiting: 6, completed: 900 },
    groupSyncs: [{ syncs: 8, served: 80 }],
    flowThreads: { counts: FLOW_COUNTS, running: 3, max: 64 },
    dialledLinks: 4,
    servedLinks: 5,
  }));

  addJobMetrics(metrics, () => [{ job: "scrub", pool: 0, set: 0, isRunning: true, isSuspended: false, failedKeys: 0 }]);
  addHealMetrics(metrics, {
    facts: () => Promise.resolve(UPKEEP),
    rebuilt: () => ({ keys: 0, healed: 0, bytes: 0 }),
    queue: { length: 2, healed: 10, failed: 1, dropped: 3, healedMs: 999_000 },
    clock,
  });
  addLevelMetrics(metrics, () => 1);
  addMoveMetrics(metrics, {
    marking: () => [{ pool: 0, set: 0, keys: 20, spreadKeys: 1, isDone: true }],
    pools: () => Promise.resolve([{ ...POOL, state: "draining", drain: DRAIN }]),
    resize: (pools) => resizeFacts({ from: ["/a"], to: ["/b"], isTurnedBack: false }, pools, null),
  });
}

function addFeatureSamples(metrics: Metrics, clock: Clock): void {
  const status = () => Promise.resolve({ endpoints: [{ online: true }] } as unknown as KmsStatus);
  addKmsMetrics(metrics, { status, succeeded: 5, refused: 1, failed: 2 }, clock);
  addCertificateMetrics(metrics, () => [{ folder: "/certs", leaf: VALIDITY }]);
  addIdentityMetrics(metrics, { successes: 1, failures: 0, last: { startedMs: -7, endedMs: -4 } }, clock);

  addFeedMetrics(metrics, () => [{ name: "trace", subscribers: 1, dropped: 0 }]);
  addLogTargetMetrics(metrics, () => [
    {
      stream: "audit",
      id: "siem",
      isKafka: false,
      endpoint: "http://siem",
      isOnline: true,
      queued: 1,
      offered: 5,
      dropped: 0,
      failures: 2,
      state: QUEUE,
    },
  ]);
  addEventMetrics(metrics, () => [
    {
      id: "hook",
      type: "webhook",
      sent: 3,
      errors: 1,
      dropped: 0,
      sending: 0,
      queued: 2,
      ageMs: 1500,
      failure: null,
      state: QUEUE,
    },
  ]);
  addAlertMetrics(metrics, () => [{ name: "alert_mail", pending: 1, sent: 2, failures: 3 }]);

  addLifecycleMetrics(metrics, () => ({
    actions: new Map(),
    versionsScanned: 9,
    bytes: 100,
    uploads: 1,
    failures: 0,
    queued: 0,
    buckets: [{ bucket: "b", endedMs: 998_000, isDryRun: false, held: 1, failed: 0 }],
  }));
  addReplicationMetrics(metrics, { facts: () => Promise.resolve(replicationFacts()), hasOtherSites: () => true });
  addSiteMetrics(metrics, () => [{ name: "paris", isOnline: true, sinceEqualMs: 4000, failures: 0 }]);

  addLoopMetrics(metrics, () => [{ name: "scanner", rounds: 3, errors: 1, runningMs: 2000, stuck: [] }]);
  const queues = new Queues();
  queues.add(() => [{ kind: "events", target: "hook:webhook", ...QUEUE }]);
  addQueueMetrics(metrics, queues);
}

/** A clock that moves only when told; timers run from `advance`. */
function handClock(): Clock & { advance(ms: number, late: number): void } {
  let now = 0;
  const timers = new Map<() => void, number>();
  return {
    nowMs: () => 1_000_000 + now,
    nowNs: () => BigInt(now) * 1_000_000n,
    elapsedMs: () => now,
    yieldNow: () => Promise.resolve(),
    sleep: () => Promise.resolve(),
    after(ms, run) {
      timers.set(run, now + ms);
      return () => timers.delete(run);
    },
    advance(ms, late) {
      now += ms + late;
      for (const [run, due] of [...timers]) {
        if (due > now) continue;
        timers.delete(run);
        run();
      }
    },
  };
}

export function setUp(usage = USAGE) {
  const clock = handClock();
  const lag = new EventLoopLag(clock);
  const log = createLog({ json: true, quiet: false, clock, write: () => undefined });
  const turns = new LongTurns(clock, log, () => clock.elapsedMs());

  const metrics = new Metrics({ server: "127.0.0.1:9000" });
  addProcessMetrics(metrics, { usage: () => Promise.resolve(usage), clock, lag, turns, build: BUILD });
  addStoreSamples(metrics, clock);
  addFeatureSamples(metrics, clock);
  return { clock, lag, metrics };
}
