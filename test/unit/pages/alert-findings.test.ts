/**
 * Whatever a supplied Prometheus rule reports, `sherd status` reports too, and the built-in alerts send. Each rule has
 * cases here in which the status must fail, and the nearest harmless cases, in which it must not.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { exitCodeOf, statusText } from "#app/cli/remote/status.ts";
import { certificateFindings } from "#app/node/facilities/certificate-findings.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { resizeFacts } from "#base/observe/status/resize-facts.ts";
import type { StatusFacts } from "#base/observe/status/status-summary.ts";
import { evaluateStatus, problemKinds } from "#base/observe/status/status-verdict.ts";
import { KmsWatch } from "#domain/kms/kms-watch.ts";
import { Damper, NOTHING_ANNOUNCED } from "#features/alerts/damper.ts";
import { type LifecycleHealth, lifecycleFindings } from "#features/lifecycle/findings.ts";
import { type SetScrub, scrubFindings } from "#store/heal/scrub-findings.ts";
import { SimulatedClock } from "../../support/seeded.ts";
import { ROOT } from "./reference.ts";

type Facts = Partial<StatusFacts>;

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const clock = new SimulatedClock();
const nowMs = clock.nowMs();

const SET = { pool: 0, set: 0, drives: 16, parity: 4, online: 16, rebuilding: 0, writeTolerance: 4, readTolerance: 4 };
const DRIVE = { endpoint: "/d1", node: "a", path: "/d1", pool: 0, set: 0, position: 0, reason: "", progress: null };
const HEALTHY: StatusFacts = {
  ...{ sets: [SET], drives: [], nodes: { online: 4, all: 4, offline: [] }, moves: [], replication: [], indexing: [] },
  ...{ belowFullRedundancy: 0, secondsLeft: 0, lostVersions: 0, usedBytes: 1, usableBytes: 100, level: 1 },
  ...{ builds: [], incompatible: [], sharedDisks: [], findings: [], stuckQueues: [], stuckLoops: [] },
};

function target(facts: Partial<StatusFacts["replication"][number]>): Facts {
  const backlog = { pending: 1, pendingBytes: 1, lagSeconds: 1, secondsLeft: null, isBacklogComplete: true };
  const comparison = { state: "unknown", endedMs: null, differences: 0 } as const;
  return { replication: [{ host: "far", buckets: 1, isOnline: true, failed: 0, comparison, ...backlog, ...facts }] };
}

function resize(needsOperator: boolean, waitedMs: number): Facts {
  const pool = { index: 0, argument: "/a", state: "open", changedMs: 0, totalBytes: 1, freeBytes: 1 };
  const sources = [{ ...pool, drain: null, rebalance: null }];
  const change = { from: ["/a"], to: ["/b"], isTurnedBack: false };
  return { resize: resizeFacts(change, sources, { reason: "b: offline", needsOperator }, waitedMs) };
}

function lifecycle(bucket: Partial<LifecycleHealth["buckets"][number]>, health: Partial<LifecycleHealth> = {}): Facts {
  const buckets = [{ failedPasses: 0, running: null, last: null, ...bucket }];
  return { findings: lifecycleFindings({ buckets, failedAttempts: 0, nowMs, uptimeMs: DAY_MS, ...health }) };
}
const endedAgo = (days: number) => ({ last: { revision: "1", endedMs: nowMs - days * DAY_MS } });

function scrub(status: SetScrub["status"], damagedAgoMs?: number): Facts {
  const damagedMs = new Map(damagedAgoMs === undefined ? [] : [["/d1", clock.elapsedMs() - damagedAgoMs]]);
  const job = { set: { poolIndex: 0, setIndex: 0, clock }, periodMs: 30 * DAY_MS, damagedMs };
  return { findings: scrubFindings({ job, status }) };
}
const begunAgo = (days: number) => ({ round: 1, startedMs: nowMs - days * DAY_MS, endedMs: null });

async function kms(...online: boolean[]): Promise<Facts> {
  const endpoints = online.map((one, i) => ({ endpoint: `https://kes${i}`, online: one, reason: "refused" }));
  const time = new SimulatedClock();
  const loops = new Loops(time, createLog({ json: true, quiet: true, clock: time, write: () => undefined }));
  const watch = new KmsWatch({ status: () => Promise.resolve({ kind: "kes", endpoints }) }, "a", loops);

  watch.loop.start();
  await time.advance(1);
  const findings = watch.findings();
  await watch.loop.stop();
  return { findings };
}

function certificate(lifeDays: number, leftDays: number): Facts {
  const inDays = (days: number): string => new Date(nowMs + days * DAY_MS).toUTCString();
  const leaf = { validFrom: inDays(leftDays - lifeDays), validTo: inDays(leftDays) };
  return { findings: certificateFindings([{ folder: "/certs", leaf }], "a", nowMs) };
}

/** For each rule: words of the status with the facts that lead to them, and harmless facts. */
const CASES: Readonly<Record<string, { readonly reported: Record<string, Facts>; readonly quiet?: Facts[] }>> = {
  SherdUnavailable: {
    reported: {
      "Node b is offline": { nodes: { online: 3, all: 4, offline: ["b"] } },
      "Writes fail": { sets: [{ ...SET, writeTolerance: -1 }] },
    },
  },
  SherdDriveOffline: { reported: { "1 drive is offline": { drives: [{ ...DRIVE, state: "offline" }] } } },
  SherdObjectsAtRisk: {
    reported: { "5 objects below full redundancy": { belowFullRedundancy: 5 } },
    quiet: [{ belowFullRedundancy: 5, routineWork: "recent-writes" }],
  },
  SherdObjectsLost: { reported: { "cannot be read": { lostVersions: 1 } } },
  SherdFull: { reported: { "are free": { usedBytes: 91 } }, quiet: [{ usedBytes: 89 }] },
  SherdReplicationLagging: {
    reported: { "far is 16 min behind": target({ lagSeconds: 901 }) },
    quiet: [target({ lagSeconds: 899 })],
  },
  SherdReplicationFailed: { reported: { "has refused": target({ failed: 1 }) } },
  SherdReplicationDiffers: {
    reported: { "differs in": target({ comparison: { state: "differs", endedMs: 1, differences: 1 } }) },
  },
  SherdQueueStuck: {
    reported: {
      "is stuck": { stuckQueues: [{ kind: "events", target: "t", length: 1, oldestSeconds: 99, failure: null }] },
    },
  },
  SherdHintsStuck: { reported: { "1 drive is catching up": { drives: [{ ...DRIVE, state: "catching-up" }] } } },
  SherdLoopStuck: {
    reported: { "has hung": { stuckLoops: [{ name: "scrub", nodes: ["a"], seconds: 999, failure: null }] } },
  },
  SherdResizeStuck: {
    reported: { "The resize is stuck": resize(true, 0), "waits: b: offline": resize(false, 2 * HOUR_MS) },
    quiet: [resize(false, HOUR_MS / 2)],
  },
  SherdLifecycleFailing: {
    reported: { "keep failing": lifecycle({ failedPasses: 5 }), "of a bucket": lifecycle({}, { failedAttempts: 9 }) },
    quiet: [lifecycle({ failedPasses: 1 }, { failedAttempts: 1 })],
  },
  SherdLifecycleOverdue: {
    reported: { "for two days": lifecycle(endedAgo(3)) },
    quiet: [
      lifecycle({}),
      lifecycle(endedAgo(1.5)),
      lifecycle(endedAgo(30), { uptimeMs: 60_000 }),
      lifecycle({ ...endedAgo(30), running: { revision: "2", startedMs: nowMs } }),
    ],
  },
  SherdScrubOverdue: {
    reported: { "The scrub of pool 1, set 1 is overdue": scrub(begunAgo(38)) },
    quiet: [
      scrub(null),
      scrub({ round: 0, startedMs: 0, endedMs: null }),
      scrub(begunAgo(37)),
      scrub({ ...begunAgo(90), endedMs: nowMs - 80 * DAY_MS }),
    ],
  },
  SherdScrubFoundDamage: {
    reported: { "damaged shards on drive /d1": scrub(null, HOUR_MS) },
    quiet: [scrub(null, 25 * HOUR_MS)],
  },
  SherdKmsOffline: {
    reported: { "cannot use the KMS": await kms(false, false), "https://kes1: refused": await kms(true, false) },
    quiet: [await kms(true, true)],
  },
  SherdCertificateExpiring: {
    reported: { "on a expires": certificate(365, 13), "in /certs": certificate(1, 0.2), expired: certificate(90, -1) },
    quiet: [certificate(365, 15), certificate(90, 30), certificate(6, 2), certificate(1, 1 / 3)],
  },
};

/** Returns what an operator learns about a store with these facts, within ten minutes. */
function outcomeOf(changes: Facts) {
  const facts = { ...HEALTHY, ...changes };
  const summary = { ...facts, ...evaluateStatus(facts) };
  const verdict = { ...summary, kinds: problemKinds(facts, summary.state) };

  const damper = new Damper(30_000);
  const samples = Array.from({ length: 120 }, () => ({ verdict, spanMs: 5_000, nowMs }));
  const isAlerted = samples.some((sample) => damper.observe(NOTHING_ANNOUNCED, sample) !== null);
  return { fails: exitCodeOf(summary) !== 0, isAlerted, text: statusText(summary) };
}

test("each supplied rule has a finding", () => {
  const rules = readFileSync(join(ROOT, "docs/operate/alerts.yaml"), "utf8");
  expect(Object.keys(CASES)).toEqual(Array.from(rules.matchAll(/- alert: (\w+)/g), ([, name = ""]) => name));
});

test.each(Object.entries(CASES))("the status and the alerts report what %s does", (_, { reported, quiet = [] }) => {
  expect(Object.keys(reported)).not.toEqual([]);
  for (const [words, facts] of Object.entries(reported)) {
    expect(outcomeOf(facts)).toEqual({ fails: true, isAlerted: true, text: expect.stringContaining(words) });
  }
  for (const facts of quiet) expect(outcomeOf(facts)).toMatchObject({ fails: false, isAlerted: false });
});

test("a certificate is news when it begins to expire and when it has expired, but not on the days between", () => {
  const [early, late, expired] = [13, 1, -1].map((days) =>
    problemKinds({ ...HEALTHY, ...certificate(90, days) }, "safe"),
  );
  expect(late).toEqual(early);
  expect(expired).not.toEqual(early);
});
