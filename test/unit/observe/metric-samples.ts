/** A server's parts as the metrics see them, with a value for every metric, and a clock that is moved by hand. */
import { EventLoopLag } from "../../../src/observe/event-loop-lag.ts";
import { createLog } from "../../../src/observe/log.ts";
import { LongTurns } from "../../../src/observe/long-turns.ts";
import type { MaintenanceFacts } from "../../../src/observe/maintenance-families.ts";
import { type MetricSources, Metrics } from "../../../src/observe/metrics/metrics.ts";
import type { ProcessUsage } from "../../../src/observe/metrics/process-usage.ts";
import type { Clock } from "../../../src/sys/clock.ts";

const ROUND = { pool: 0, set: 0, round: 2, keys: 10, startedMs: 900_000, endedMs: 998_000, doneMs: 1_100_000 };
const UPKEEP: MaintenanceFacts = {
  lost: 0,
  jobs: [{ job: "scrub", pool: 0, set: 0, isRunning: true, isSuspended: false, failedKeys: 0 }],
  hints: [{ endpoint: "/d2", bytes: 100, keys: 2, oldestMs: 990_000, isIncomplete: false, lateBytes: 0 }],
  secondsLeft: 30,
  belowFull: 2,
  replay: { settled: 1, failed: 0, comparisons: 1 },
  scan: {
    ...{ objects: 20, directories: 4, versions: 25, damaged: 0, orphans: 1, uploads: 0, staged: 0, quarantined: 0 },
    ...{ indexRows: 0, rounds: 1, buckets: 7, sets: [ROUND] },
  },
  marking: [{ pool: 0, set: 0, keys: 20, spreadKeys: 1, isDone: true }],
  scrub: { objects: 20, bytes: 1e6, damaged: 1, rounds: 1, sets: [ROUND] },
  quarantined: 0,
};
const USAGE: ProcessUsage = {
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

const FLOW_COUNTS = { downloadBytes: 3_000, uploadBytes: 2_000, linkWriteBytes: 1_000, faults: 1, refusals: 2 };
const FLOWS = { threads: { counts: FLOW_COUNTS, running: 3, max: 64 }, dialledLinks: 4, servedLinks: 5 };

export const SOURCES: MetricSources = {
  drives: () => Promise.resolve([drive, { ...drive, endpoint: "/d2", driveIndex: 1, online: false, space: null }]),
  health: () => ({ writable: true, writeQuorum: 3, sets: [set] }),
  process: () => Promise.resolve(USAGE),
  flows: () => FLOWS,
  contents: async () => ({ buckets: 1, usage: (await SOURCES.bucketUsage())[0] ?? null }),
  store: () => ({
    ...{ standardParity: 2, reducedParity: 1, traffic: { sentBytes: 10, receivedBytes: 20 } },
    identities: { successes: 1, failures: 0, lastDurationMs: 3, sinceLastMs: 4 },
  }),
  observers: {
    facts: () => ({
      feeds: [{ name: "trace", subscribers: 1, dropped: 0 }],
      targets: [
        {
          stream: "audit",
          ...{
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
        },
      ],
    }),
  },
  notifier: {
    facts: () => [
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
    ],
  },
  alerts: { facts: () => [{ name: "alert_mail", pending: 1, sent: 2, failures: 3 }] },
  queues: () => [{ kind: "events", target: "hook:webhook", ...QUEUE }],
  loops: { facts: () => [{ name: "scanner", rounds: 3, errors: 1, runningMs: 2000, stuck: [] }] },
  sites: () => [{ name: "paris", isOnline: true, sinceEqualMs: 4000, failures: 0 }],
  replication: () => {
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
    return Promise.resolve({
      ...{ targets: [target], isComplete: true, tombstones: 1, uptimeMs: 1000, received: [{ bucket: "b", ...some }] },
      history: { active: range, count: range, bytes: range },
      proxied: [{ bucket: "b", GET: reads, HEAD: reads, tagging: reads }],
    });
  },
  bucketUsage: () =>
    Promise.resolve([
      {
        bucket: "b",
        objects: 2,
        versions: 4,
        deleteMarkers: 1,
        bytes: 4096,
        sizes: new Map([["LESS_THAN_1024_B", 4]]),
        versionCounts: new Map([["UNVERSIONED", 1]]),
      },
    ]),
  heal: () => ({ waiting: 2, healed: 10, failed: 1, dropped: 3 }),
  pools: () => Promise.resolve([{ ...POOL, state: "draining", drain: DRAIN }]),
  healedMs: () => 999_000,
  kms: () => Promise.resolve({ online: true, succeeded: 5, refused: 1, failed: 2 }),
  driveCalls: () => [
    { endpoint: "/d1", waiting: 3, refused: 0, timeouts: 1, ioErrors: 2, meanMs: new Map([["commit", 1.5]]) },
  ],
  maintenance: () => Promise.resolve(UPKEEP),
  nativePool: () => ({ threads: 4, idle: 1, waiting: 6, completed: 900 }),
  blocks: () => ({
    writes: { lentBytes: 65536, strayBytes: 0, capacityBytes: 1e8 },
    reads: { lentBytes: 0, strayBytes: 4096, capacityBytes: 1e8 },
  }),
  commitLogs: () => [
    {
      endpoint: "/d1",
      usedBytes: 7e6,
      totalBytes: 67_108_864,
      records: 640,
      syncs: 40,
      applied: 500,
      waiting: 140,
      checkpointAgeSeconds: 2.5,
      failures: 1,
      isWritable: false,
    },
  ],
  refusedNodeConnections: () => 0,
  otherNodes: () => [
    { name: "n2:9000", isConnected: true, clockAheadMs: -700, isUnlike: true },
    { name: "n3:9000", isConnected: false, clockAheadMs: null, isUnlike: false },
  ],
  groupSyncs: () => ({ syncs: 8, served: 80 }),
};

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

export function setUp(sources = SOURCES) {
  const clock = handClock();
  const lag = new EventLoopLag(clock);
  const log = createLog({ json: true, quiet: false, clock, write: () => undefined });
  const turns = new LongTurns(clock, log, () => clock.elapsedMs());
  return {
    clock,
    lag,
    metrics: new Metrics({ sources, clock, lag, turns, server: "127.0.0.1:9000", version: "0.1.0" }),
  };
}
