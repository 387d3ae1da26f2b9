/** Reports about background work name no key that the caller may not list. */
import { expect, test } from "bun:test";
import { AdminCall, type AdminReply, HIDDEN_KEY } from "../../../src/admin/call.ts";
import { realtimeMetrics } from "../../../src/admin/diagnostics/realtime-metrics.ts";
import { lifecycleStatus } from "../../../src/admin/lifecycle-operations.ts";
import { poolMoves, rebalanceStatus } from "../../../src/admin/pool-operations.ts";
import { realClock } from "../../../src/sys/clock.ts";

const PLACE = { bucket: "bucket", key: "canary" };
const MOVE = { ...PLACE, outcome: "running", startedMs: 0, uploadKeys: ["bucket/canary"], failures: [PLACE] };
const TIMED = { count: 0, ms: 0 };
const SCANNER = {
  totals: {},
  lastMinute: { objects: TIMED, versions: TIMED },
  sets: [{ round: 1, startedMs: 0, endedMs: [], position: "bucket/canary" }],
};

const BUCKET = { name: "bucket", createdNs: 1n, lifecycle: [{ isEnabled: false }] };
const METADATA = { documents: { lifecycle: new Uint8Array(0) }, updatedAt: {}, own: new Map() };
const PASS = { revision: "1,", isDryRun: false, startedMs: 0, after: "canary", failure: "canary: it has failed" };

const CONTEXT = {
  objects: {
    time: realClock(),
    buckets: { list: () => [{ settings: { ...BUCKET, metadata: METADATA } }] },
    store: { readDocument: async () => Buffer.from(JSON.stringify({ last: PASS })) },
  },
  tiers: { work: { failures: { ofAllNodes: async () => new Map() } } },
  clock: realClock(),
  server: { endpoint: "node" },
  pools: { allSets: [], layout: { current: { rebalance: { id: "", stoppedMs: null } } } },
  moves: { status: async () => [{ drain: MOVE, rebalance: MOVE }] },
  samples: { collect: async () => new Map([["node", { scanner: SCANNER }]]) },
};

async function reportOf(operation: (call: AdminCall) => Promise<AdminReply>, mayList: boolean): Promise<string> {
  const query = Object.entries({ n: "1", types: "1" });
  const call = new AdminCall(CONTEXT as never, { query } as never, []);
  Object.assign(call, { may: () => true, mayList: async () => mayList });

  const { body } = await operation(call);
  return typeof body === "string" ? body : (await Array.fromAsync(body as AsyncIterable<string>)).join("");
}

test.each(Object.entries({ poolMoves, rebalanceStatus, realtimeMetrics, lifecycleStatus }))(
  "%s",
  async (_, operation) => {
    expect(await reportOf(operation, true)).toContain("canary");

    const hidden = await reportOf(operation, false);
    expect([hidden.includes(HIDDEN_KEY), hidden.includes("canary")]).toEqual([true, false]);
  },
);
