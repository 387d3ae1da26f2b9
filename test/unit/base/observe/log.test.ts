/** Log lines: one for each event, whatever clients put into names and messages. */
import { expect, test } from "bun:test";
import { createLog } from "#base/observe/log.ts";
import { RetryLog } from "#base/observe/retry-log.ts";
import { realClock } from "#base/sys/clock.ts";

test.each([false, true])("no text of a client ends a log line or controls a terminal, as JSON: %p", (json) => {
  const lines: string[] = [];
  const log = createLog({ json, quiet: false, clock: realClock(), write: (line) => lines.push(line) });
  const forged = "no such key\r\n12:00:00 ERROR drive state \u001b[2J\u009b2J\u2028\u0085 end";
  log.error("request failed", { message: forged, key: forged, bucket: "plain" });
  expect(lines).toHaveLength(1);
  expect(lines[0]).toMatch(/^[^\p{Cc}\p{Zl}\p{Zp}]*\n$/u);
  expect(lines[0]).toContain("no such key");
});

test.each([false, true])("a log line has only the beginning of a long text, as JSON: %p", (json) => {
  const lines: string[] = [];
  const log = createLog({ json, quiet: false, clock: realClock(), write: (line) => lines.push(line) });
  log.error("request failed", { message: "m".repeat(100_000), key: "k".repeat(100_000) });
  expect(lines[0]?.length).toBeLessThan(10_000);
});

test("names without special characters have no quotes in messages", () => {
  const lines: string[] = [];
  const log = createLog({ json: false, quiet: false, clock: realClock(), write: (line) => lines.push(line) });
  log.warn("drive", { message: 'the drive "a" is away', state: "faulty", key: "a b" });
  expect(lines[0]?.slice(9)).toBe('WARN drive: the drive "a" is away (state=faulty key="a b")\n');
});

test("work that is retried warns once while it fails, and not while nodes start or stop", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const output = createLog({ json: false, quiet: true, clock: realClock(), write: (line) => lines.push(line) });
  const log = new RetryLog(output, { elapsedMs: () => nowMs });
  const failAfter = (minutes: number): number => {
    nowMs += minutes * 60_000;
    log.warn("background task failed", { message: "no quorum" });
    return lines.length;
  };

  let isSettling = true;
  log.quietWhile(() => isSettling);
  expect(failAfter(0)).toBe(0);
  log.warn("scrub found damage");
  expect(lines.splice(0)).toHaveLength(1);

  isSettling = false;
  expect([1, 10, 10, 60].map(failAfter)).toEqual([1, 1, 1, 2]);
});
