/** Which lagging drives make a store `degraded`, and which do not. */
import { expect, test } from "bun:test";
import type { Peer } from "#base/core/peers.ts";
import { createLog } from "#base/observe/log.ts";
import { HealQueue } from "#store/heal/heal-queue.ts";
import type { DriveReport, NodeReport } from "#store/heal/heal-report.ts";
import { routineWorkOf } from "#store/heal/heal-status.ts";
import { NO_WORK } from "#store/heal/heal-work.ts";
import { SimulatedClock } from "../../../support/seeded.ts";

const NODE: NodeReport = { isReady: true, recovery: "none", drives: [], damaged: 0, showsFault: false, scanned: 0 };
const SLOW: DriveReport = {
  ...{ set: 0, position: 0, isOffline: false, hintCount: 2, oldestHintMs: 3_000, offlineAgoMs: null },
  ...{ needsComparison: false, isTakenOver: false, needsRebuild: false, isBusy: false, work: NO_WORK },
};
const OF_MINIO = { ...SLOW, hintCount: 0, oldestHintMs: 0, needsComparison: true, isTakenOver: true };

function workOf(drives: DriveReport[], report: NodeReport | null = NODE) {
  return routineWorkOf({ beganMs: 0, own: NODE, others: [{ peer: {} as Peer, report }], drives }, drives);
}

test("writes that a slow drive has just missed, and the comparison after a takeover, are routine", () => {
  expect([[], [SLOW], [OF_MINIO], [SLOW, OF_MINIO]].map((drives) => workOf(drives))).toEqual([
    undefined,
    "recent-writes",
    "takeover",
    "takeover",
  ]);
});

test.each([
  ["has lagged for long", { oldestHintMs: 31_000 }],
  ["was offline", { offlineAgoMs: 1_000 }],
  ["must be compared after a crash", { needsComparison: true }],
  ["must be rebuilt", { needsRebuild: true }],
])("nothing is routine beside a drive that %s", (_, fault) => {
  for (const other of [SLOW, OF_MINIO]) expect(workOf([other, { ...SLOW, ...fault }])).toBeUndefined();
});

test("a key that a read has found in the middle of a write is routine, and a bad shard is not", () => {
  const clock = new SimulatedClock();
  const queue = new HealQueue(clock, createLog({ json: true, quiet: true, clock, write: () => undefined }));
  const workAfter = (why: "differs" | "shard") => {
    queue.report({ bucket: "b", path: "k", why });
    return workOf([], { ...NODE, damaged: queue.length, showsFault: queue.showsFault });
  };
  expect([workAfter("differs"), workAfter("shard")]).toEqual(["recent-writes", undefined]);
});

test("nothing is routine while another node knows of damage, or does not report", () => {
  for (const report of [{ ...NODE, damaged: 1, showsFault: true }, null])
    expect(workOf([OF_MINIO], report)).toBeUndefined();
});
