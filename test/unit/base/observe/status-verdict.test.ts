/** The state, headline, advice, screen and exit code of `sherd status` for each kind of trouble. */
import { expect, test } from "bun:test";
import { exitCodeOf, statusText } from "#app/cli/remote/status.ts";
import type { StatusFacts, StatusSummary } from "#base/observe/status/status-summary.ts";
import { evaluateStatus, problemKinds } from "#base/observe/status/status-verdict.ts";

const SET = { pool: 0, set: 0, drives: 8, parity: 4, online: 8, rebuilding: 0, writeTolerance: 3, readTolerance: 4 };
const DRIVE: StatusFacts["drives"][number] = {
  ...{ endpoint: "http://b:9000/d2", node: "b:9000", path: "/d2", pool: 0, set: 1, position: 1 },
  state: "offline",
  reason: "it is not responding",
  progress: null,
};
const DAMAGED: typeof DRIVE = { ...DRIVE, state: "damaged-log" };
const NOT_COMPARED = { state: "unknown", endedMs: null, differences: 0 } as const;
const TARGET = {
  isBacklogComplete: true,
  comparison: NOT_COMPARED,
  host: "far:9000",
  buckets: 2,
  isOnline: true,
  failed: 0,
};
const STUCK = { kind: "events", target: "t:webhook", length: 24, oldestSeconds: 300, failure: "status 500" };
const BACKLOG = { pending: 3, pendingBytes: 2048, lagSeconds: 70, secondsLeft: 5 };

const DISK = { device: "/dev/sdb", model: "", serial: "ZL2K9" };
const SPACE = { objectBytes: 0, parityBytes: 0, otherBytes: 2 * 2 ** 30, freeBytes: 6 * 2 ** 30 };
const NODE_OFFLINE: Partial<StatusFacts> = {
  nodes: { online: 3, all: 4, offline: ["b:9000"] },
  drives: [
    { ...DRIVE, state: "unreachable" },
    { ...DRIVE, state: "failing" },
  ],
};

const RESIZE = { from: ["/a"], to: ["/b"], isTurnedBack: false, progress: null, delays: ["no room"] };
const LOOP = { name: "layout", nodes: ["a:9000", "b:9000"], seconds: 300, failure: "broken" };

const TAKEOVER: Partial<StatusFacts> = {
  belowFullRedundancy: null,
  routineWork: "takeover",
  indexing: [12_300, 20_000].map((keys) => ({ endpoint: `/d${keys}`, keys, keysPerSecond: 310 })),
};

function onOneDisk(count: number, loses: "all data" | "redundancy"): Partial<StatusFacts> {
  return { sharedDisks: [{ drives: Array.from({ length: count }, (_, i) => `/d${i + 1}`), loses }] };
}

function summaryOf(facts: Partial<StatusFacts>): StatusSummary {
  const all: StatusFacts = {
    ...{ sets: [SET], drives: [], nodes: { online: 4, all: 4, offline: [] }, moves: [], replication: [] },
    ...{ belowFullRedundancy: 0, secondsLeft: 0, lostVersions: 0, usedBytes: 2 ** 30, usableBytes: 2 ** 32 },
    ...{ builds: [], incompatible: [], sharedDisks: [], findings: [], indexing: [], level: 1 },
    stuckQueues: [],
    stuckLoops: [],
    ...facts,
  };
  const summary = { ...all, ...evaluateStatus(all) };

  // In every case of this file, an alert is due exactly if `sherd status` fails.
  const isAlerted = summary.state !== "safe" || problemKinds(all, summary.state).length > 0;
  expect(isAlerted).toBe(exitCodeOf(summary) !== 0);
  return summary;
}

/** A second set that lacks `count` drives. */
function without(count: number): Partial<StatusFacts> {
  const short = { ...SET, set: 1, online: 8 - count, writeTolerance: 3 - count, readTolerance: 4 - count };
  return { sets: [SET, short], drives: Array.from({ length: count }, () => DRIVE), belowFullRedundancy: 10 };
}

test.each([
  [{}, "safe", 0, "All data is safe."],
  [{ ...without(1), drives: [DAMAGED] }, "degraded", 1, "1 drive is waiting for a commit log repair."],
  [{ ...without(4), drives: [DAMAGED, DRIVE] }, "no-write", 4, "drives are offline, and a commit log is damaged"],
  [{ ...without(5), drives: [{ ...DAMAGED, set: 0 }, DRIVE] }, "no-read", 4, "set 2: too few drives are online"],
  [{ replication: [{ ...TARGET, ...BACKLOG }] }, "safe", 0, "3 versions (2.0 KiB) pending, 2 min behind, 5 s left"],
  [{ replication: [{ ...TARGET, ...BACKLOG, isOnline: false }] }, "safe", 1, "target far:9000 is offline"],
  [{ replication: [{ ...TARGET, ...BACKLOG, pending: 0 }] }, "safe", 0, "nothing pending; not compared"],
  [
    { replication: [{ ...TARGET, ...BACKLOG, comparison: { state: "differs", endedMs: 1, differences: 2 } }] },
    "safe",
    1,
    "target far:9000 differs in 2 versions",
  ],
  [
    { stuckQueues: [STUCK] },
    "safe",
    1,
    "t:webhook is stuck with 24 events, the oldest for 5 min. Last error: status 500",
  ],
  [{ stuckLoops: [LOOP] }, "safe", 1, "loop layout on a:9000 and b:9000 has failed for 5 min. Last error: broken"],
  [{ stuckLoops: [{ ...LOOP, nodes: ["a:9000"], failure: null }] }, "safe", 1, "layout on a:9000 has hung for 5 min."],
  [{ resize: { ...RESIZE, state: "waiting" } }, "safe", 0, "Resize       from /a to /b"],
  [{ resize: { ...RESIZE, state: "stuck" } }, "safe", 1, "waits: no room\n"],
  [{ resize: { ...RESIZE, state: "stuck" } }, "safe", 1, "\n\n* The resize is stuck."],
  [{ usedBytes: 0.95 * 2 ** 32 }, "safe", 1, "of 4.0 GiB are free"],
  [{ belowFullRedundancy: 1 }, "degraded", 1, "1 object below full redundancy"],
  [{ belowFullRedundancy: null }, "degraded", 1, "may still need healing"],
  [{ belowFullRedundancy: 3, routineWork: "recent-writes" }, "safe", 0, "The latest writes are being completed."],
  [TAKEOVER, "safe", 0, "All drives are online. The data from MinIO is still being checked."],
  [TAKEOVER, "safe", 0, "Indexing     2 drives, at least 12,300 keys on each so far, 310 keys/s"],
  [{ ...TAKEOVER, lostVersions: 1 }, "data-lost", 4, "1 object version cannot be read"],
  [{ ...TAKEOVER, ...without(1) }, "degraded", 1, "1 drive is offline."],
  [without(1), "degraded", 1, "Drive /d2 on b:9000 (pool 1, set 2) is offline: it is not responding."],
  [
    without(3),
    "at-risk",
    1,
    "All data is readable. 3 drives are offline.\nThe next failure stops writes on pool 1, set 2.",
  ],
  [
    { ...without(2), ...NODE_OFFLINE },
    "degraded",
    1,
    "All data is readable. 1 node is offline and 1 drive is failing.",
  ],
  [
    { ...without(1), drives: [{ ...DRIVE, disk: DISK }] },
    "degraded",
    1,
    "(pool 1, set 2, serial number ZL2K9) is offline",
  ],
  [
    onOneDisk(8, "all data"),
    "safe",
    0,
    "All drives are healthy.\nThese 8 drives are one disk: if it fails, all data is lost.",
  ],
  [
    onOneDisk(2, "redundancy"),
    "safe",
    0,
    "All data is safe.\nThe drives /d1 and /d2 are one disk: they fail together.",
  ],
  [{ space: SPACE }, "safe", 0, "objects 0 B, parity 0 B, other files 2.0 GiB, free 6.0 GiB"],
  [without(4), "no-write", 4, "writes need 1 more drive, 0 drives for reads"],
  [without(6), "no-read", 4, "reads need 2 more drives"],
  [{ lostVersions: 2 }, "data-lost", 4, "sherd lost lists the versions"],
] as [Partial<StatusFacts>, StatusSummary["state"], number, string][])("case %#", (facts, state, code, words) => {
  const summary = summaryOf(facts);
  expect([summary.state, exitCodeOf(summary)]).toEqual([state, code]);
  expect(statusText(summary)).toContain(words);
});

test("each failed drive and each offline node is a kind of its own, whatever the state", () => {
  const kindsOf = (facts: Partial<StatusFacts>): string[] => problemKinds(summaryOf(facts), summaryOf(facts).state);
  const states = ["offline", "failing", "damaged-log", "rebuilding", "catching-up", "unreachable"] as const;
  const drives = states.map((state, i) => ({ ...DRIVE, path: `/d${i}`, state }));

  expect(kindsOf({ ...without(1), drives })).toHaveLength(4);
  expect(kindsOf({ ...without(1), drives: [DRIVE, { ...DRIVE, node: "c:9000" }] })).toHaveLength(2);
  expect(kindsOf({ nodes: { online: 14, all: 16, offline: ["n1:9000", "n2:9000"] } })).toHaveLength(2);
  // Its replacement is no news.
  expect(kindsOf({ ...without(1), drives: [{ ...DRIVE, state: "rebuilding" }] })).toEqual(kindsOf(without(1)));
});

test("a replacement is advised only while the other drives can rebuild it", () => {
  expect(statusText(summaryOf(without(4)))).toContain("mount an empty drive at /d2");
  expect(statusText(summaryOf(without(5)))).not.toContain("empty drive");
  const nodes = { online: 3, all: 4, offline: ["b:9000"] };
  const { problems } = summaryOf({ ...without(1), nodes, drives: [{ ...DRIVE, state: "unreachable" }] });
  expect(problems).toEqual([
    { text: "Node b:9000 is offline, with 1 drive.", action: expect.stringContaining("Do not") },
  ]);
});

test("a thousand troubled drives fit on one screen", () => {
  const progress = { done: 1, total: 4, failed: 1, bytesPerSecond: 1, secondsLeft: 3 };
  const sets = Array.from({ length: 1000 }, (_, set) => ({ ...SET, set, rebuilding: 1, readTolerance: 3 }));
  const drives = sets.map(({ set }) => ({ ...DRIVE, set, state: "rebuilding" as const, progress }));
  expect(statusText(summaryOf({ sets, drives })).split("\n").length).toBeLessThan(40);
});

test("loops that fail for lack of a quorum are not listed beside the cause", () => {
  expect(summaryOf({ ...without(4), stuckLoops: [LOOP] }).problems).toEqual(summaryOf(without(4)).problems);
});

test("a drive with two slots counts once, and the weaker of its sets decides the advice", () => {
  const old = { ...SET, drives: 1, parity: 0, online: 0, writeTolerance: -1, readTolerance: -1 };
  const summary = summaryOf({
    sets: [old, { ...SET, pool: 1, online: 7 }],
    drives: [{ ...DRIVE, pool: 1, set: 0, alsoAt: { pool: 0, set: 0, position: 0 } }],
    driveCounts: { online: 7, all: 8 },
  });

  expect(statusText(summary)).toContain("7 of 8 online");
  expect(summary.problems.map(({ action }) => action)).toEqual([expect.stringContaining("Do not format it")]);
});

test("nodes that run different builds are listed by build, and one without a common wire version is no dead node", () => {
  const build = {
    version: "1.0.0",
    commit: "abc",
    wire: { lowest: 10, highest: 10 },
    levels: { lowest: 1, highest: 1 },
    driveFormat: 3,
  };
  const next = { ...build, version: "1.1.0", wire: { lowest: 10, highest: 11 } };
  const summary = summaryOf({
    nodes: { online: 3, all: 4, offline: ["b:9000"] },
    builds: [
      { ...build, nodes: ["a:9000", "c:9000"] },
      { ...next, nodes: ["d:9000"] },
    ],
    incompatible: [{ node: "b:9000", reason: "no common wire version" }],
  });

  const text = statusText(summary);
  expect(text).toContain("The nodes run 2 different builds");
  expect(text).toMatch(
    /1.0.0, commit abc, wire 10, feature level 1, drive format 3\n +on a:9000, c:9000\n +1.1.0, commit abc, wire 10-11/,
  );
  expect(text).toContain("Node b:9000 is refused: no common wire version.");
});

test("a drive without inodes is reported as such, and its free bytes are not shown as other files", () => {
  const drives = [{ ...DRIVE, set: 0, state: "full", lacksInodes: true } as const];
  const text = statusText(summaryOf({ drives, space: { ...SPACE, freeBytes: 0 }, usedBytes: 2 ** 32 }));

  expect(text).toMatch(/run out of inodes.*df -i/s);
  expect(text).not.toMatch(/other files|are free/);
});
