/** What the screens show of a resize, from its first wait to its end. */
import { expect, test } from "bun:test";
import type { MoveFacts, PoolMoveFacts } from "#base/observe/status/pool-facts.ts";
import { type ResizeWait, resizeFacts, resizeLines } from "#base/observe/status/resize-facts.ts";

const MIB = 2 ** 20;
const CHANGE = { from: ["/a", "/b"], to: ["/d{1...4}"], isTurnedBack: false };
const DRAIN: MoveFacts = {
  ...{ outcome: "running", startedMs: 0, endedMs: null, versions: 10, versionsLeft: 30, versionsPerSecond: 1 },
  ...{ bytes: MIB, bytesLeft: 3 * MIB, bytesPerSecond: MIB, secondsLeft: 30, bucket: "", key: "" },
  ...{ uploads: 0, uploadKeys: [], failedKeys: 0, failures: [], isStuck: false, obstacle: "" },
};
const ENDED = {
  outcome: "complete",
  versionsLeft: null,
  bytesLeft: null,
  bytesPerSecond: 0,
  secondsLeft: null,
} as const;

function source(state: string, drain: Partial<MoveFacts> | null): PoolMoveFacts {
  const pool = { index: 0, argument: "/a", changedMs: 0, totalBytes: 0, freeBytes: 0, rebalance: null };
  return { ...pool, state, drain: drain && { ...DRAIN, ...drain } };
}

/** Its state, and its lines after the first. */
function shown(sources: readonly PoolMoveFacts[], wait: ResizeWait | null = null): string[] {
  const facts = resizeFacts(CHANGE, sources, wait);
  return [facts.state, ...resizeLines(facts).slice(1)];
}

test("before the drain it says what it waits for, and is stuck only if that needs an operator", () => {
  const open = [source("open", null)];

  expect(shown(open)).toEqual(["waiting", "nothing moves yet"]);
  expect(shown(open, { reason: "b:9000: offline", needsOperator: false })).toEqual([
    "waiting",
    "nothing moves yet",
    "waits: b:9000: offline",
  ]);
  expect(shown(open, { reason: "no room", needsOperator: true })[0]).toBe("stuck");
});

test("a drain that was canceled earlier is no progress", () => {
  expect(shown([source("open", { outcome: "canceled" })])).toEqual(["waiting", "nothing moves yet"]);
});

test("the progress is that of all sources, and stays below 100 % until they are drained", () => {
  expect(shown([source("draining", {}), source("drained", ENDED)])).toEqual([
    "moving",
    "40 %, 20 of 50 versions, 2.0 MiB of 5.0 MiB, 1.0 MiB/s, 30 s left",
  ]);
  expect(shown([source("sealed", { versionsLeft: 0, bytesLeft: 0 })])[1]).toStartWith("99 %");
  expect(shown([source("draining", { versionsLeft: null, bytesLeft: null })])[1]).toStartWith("10 versions");
});

test("what holds it up is shown without the names of keys", () => {
  const obstacle = '2 versions are in quarantine, such as "b/secret", "b/other". Drop them';
  const held = { uploads: 1, uploadKeys: ["b/secret"], failedKeys: 2, isStuck: true, obstacle };

  expect(shown([source("draining", held)]).toSpliced(1, 1)).toEqual([
    "stuck",
    "waits: 1 open upload must end first",
    "waits: 2 keys could not be moved yet",
    "waits: 2 versions are in quarantine, such as …. Drop them",
  ]);
});

test("a wait for uploads says when it ends, and which setting shortens it", () => {
  const lines = shown([source("draining", { uploads: 1, uploadsExpireMs: Date.parse("2030-01-02T03:04Z") })]);
  expect(lines.at(-1)).toMatch(/2030-01-02 03:04 UTC.*SHERD_API_STALE_UPLOADS_EXPIRY/);
});

test("it is done when its sources are drained, also one that was given up before it joined", () => {
  const facts = resizeFacts({ ...CHANGE, isTurnedBack: true }, [source("drained", null)], null);

  expect(resizeLines(facts)).toEqual([
    "reverted, from /a /b to /d{1...4}",
    "done; the old layout is removed at the next stop or start",
  ]);
});
