/** Reports about background work name no key that the caller may not list. */
import { expect, test } from "bun:test";
import { AdminCall, type AdminReply, HIDDEN_KEY } from "#api/admin/call.ts";
import { backgroundHealStatus } from "#api/admin/cluster-info.ts";
import { realtimeMetrics } from "#api/admin/diagnostics/realtime-metrics.ts";
import { statusSummary } from "#api/admin/diagnostics/status-operation.ts";
import { heal } from "#api/admin/heal-operations.ts";
import { lifecycleStatus } from "#api/admin/lifecycle-operations.ts";
import { poolMoves, rebalanceStatus } from "#api/admin/pool-operations.ts";
import { evaluateStatus } from "#base/observe/status/status-verdict.ts";
import { realClock } from "#base/sys/clock.ts";
import { NO_WORK } from "#store/heal/heal-work.ts";

const PLACE = { bucket: "bucket", key: "canary" };
const ERROR = "bucket/canary cannot be read";
const MOVE = {
  ...PLACE,
  outcome: "running",
  startedMs: 0,
  uploadKeys: ["bucket/canary"],
  failures: [{ ...PLACE, message: ERROR }],
  obstacle: `2 versions are in quarantine, such as "bucket/canary", ${JSON.stringify('bucket/a", canary\\')}. Drop them`,
};
const TIMED = { count: 0, ms: 0 };
const SCANNER = {
  totals: {},
  lastMinute: { objects: TIMED, versions: TIMED },
  sets: [{ round: 1, startedMs: 0, endedMs: [], position: "bucket/canary" }],
};

const BUCKET = { name: "bucket", createdNs: 1n, lifecycle: [{ isEnabled: false }] };
const METADATA = { documents: { lifecycle: new Uint8Array(0) }, updatedAt: {}, own: new Map() };
const PASS = { revision: "1,", isDryRun: false, startedMs: 0, after: "canary", failure: "canary: it has failed" };

const HEAL_ITEM = { ...PLACE, type: "object", detail: ERROR, sets: [], before: [], after: [] };
const HEAL = { path: "bucket/", summary: "stopped", detail: ERROR, startedMs: 0, delivered: 0, items: [HEAL_ITEM] };

const SET = {
  id: 0,
  poolIndex: 0,
  setIndex: 0,
  drives: [{ endpoint: "drive", state: "ok" }],
  rebuilding: new Set(),
  present: () => [],
  readTimeout: { collect: async () => [] },
};
const BEHIND = { set: 0, position: 0, hintCount: 1, work: { ...NO_WORK, ...PLACE, ms: 1 } };

const FACTS = {
  sets: [],
  drives: [],
  nodes: { online: 1, all: 1, offline: [] },
  belowFullRedundancy: 0,
  secondsLeft: null,
  lostVersions: 0,
  usedBytes: 0,
  usableBytes: 1,
  moves: [],
  replication: [],
  stuckQueues: [{ kind: "heal" as const, target: "", length: 1, oldestSeconds: 100, failure: ERROR }],
  builds: [],
  indexing: [],
  incompatible: [],
  sharedDisks: [],
  findings: [],
  level: 1,
  stuckLoops: [{ name: "scanner", nodes: ["node"], seconds: 100, failure: ERROR }],
};

const BUCKETS = [
  { name: "own", settings: null },
  { name: "bucket", settings: { ...BUCKET, metadata: METADATA } },
];

const CONTEXT = {
  node: {
    objects: {
      time: realClock(),
      buckets: { list: () => BUCKETS },
      store: { readDocument: async () => Buffer.from(JSON.stringify({ version: 1, last: PASS })) },
    },
    clock: realClock(),
    pools: {
      activeSets: [SET],
      stateOf: () => "open",
      layout: { current: { rebalance: { id: "", stoppedMs: null } } },
    },
  },
  status: {
    summary: async () => ({ ...FACTS, ...evaluateStatus(FACTS) }),
    samples: { collect: async () => new Map([["node", { scanner: SCANNER }]]) },
  },
  heals: { poll: async () => HEAL },
  healReports: { survey: async () => ({ drives: [BEHIND], others: [], own: {} }), countKeys: async () => 1 },
  tiers: { work: { failures: { ofAllNodes: async () => new Map() } } },
  server: { endpoint: "node" },
  nodes: null,
  moves: { status: async () => [{ drain: MOVE, rebalance: MOVE }] },
};

async function reportOf(operation: (call: AdminCall) => Promise<AdminReply>, mayList: boolean): Promise<string> {
  const query = Object.entries({ n: "1", types: "1", clientToken: "token" });
  const call = new AdminCall(CONTEXT as never, { query } as never, []);
  Object.assign(call, { may: () => true, mayList: async (bucket: string) => mayList || bucket === "own" });
  Object.defineProperty(call, "rights", { value: { mayEverything: false } });

  const { body } = await operation(call);
  return typeof body === "string" ? body : (await Array.fromAsync(body as AsyncIterable<string>)).join("");
}

const REPORTS = {
  poolMoves,
  rebalanceStatus,
  realtimeMetrics,
  lifecycleStatus,
  statusSummary,
  heal,
  backgroundHealStatus,
};

test.each(Object.entries(REPORTS))("%s", async (_, operation) => {
  const shown = await reportOf(operation, true);
  expect([shown.includes(HIDDEN_KEY), shown.includes("canary")]).toEqual([false, true]);

  const hidden = await reportOf(operation, false);
  expect([hidden.includes(HIDDEN_KEY), hidden.includes("canary")]).toEqual([true, false]);
});

test("the obstacle of a drain keeps its advice", async () => {
  const [{ drain }] = JSON.parse(await reportOf(poolMoves, false)).pools;
  expect(drain.obstacle).toBe('2 versions are in quarantine, such as "bucket/(hidden)", "bucket/(hidden)". Drop them');
});
