/** Progress: a bar on a terminal, a line now and then elsewhere, and nothing left behind. */
import { expect, test } from "bun:test";
import { durationText, Progress, progressText } from "#base/observe/progress.ts";
import { realClock } from "#base/sys/clock.ts";
import { terminalOf } from "#base/sys/terminal.ts";

function shown(columns: number | null): { progress: Progress; written: string[]; pass: (ms: number) => void } {
  let nowMs = 0;
  const written: string[] = [];
  const clock = { ...realClock(), elapsedMs: () => nowMs };
  const progress = new Progress({ clock, columns, write: (text) => written.push(text) });
  return { progress, written, pass: (ms) => void (nowMs += ms) };
}

test("a terminal has one line with a bar, rate and time left, which other output does not cut", () => {
  const { progress, written, pass } = shown(80);
  progress.show({ done: 1, total: 200, unit: "objects" }); // too soon
  pass(10_000);
  progress.show({ done: 50, total: 200, unit: "objects" });
  const line = "[######------------------] 50 of 200 objects (25 %), 5.0/s, 30 s left";
  expect(written).toEqual([`\r${line}\u001b[K`]);
  progress.aside(() => written.push("a line of the log\n"));
  progress.end();
  progress.end();
  expect(written.slice(1)).toEqual(["\r\u001b[K", "a line of the log\n", line, "\r\u001b[K"]);
});

test("a narrow terminal gets a shorter line", () => {
  const { progress, written, pass } = shown(20);
  pass(1_000);
  progress.show({ done: 5, total: 20, unit: "objects" });
  expect(written).toEqual(["\r[######------------\u001b[K"]);
});

test("without a terminal there is a plain line each ten seconds", () => {
  const { progress, written, pass } = shown(null);
  for (let second = 0; second < 25; second++) {
    pass(1_000);
    progress.show({ done: second, total: null, unit: "objects" });
  }
  progress.end();
  expect(written).toEqual(["9 objects, 0.9/s\n", "19 objects, 0.9/s\n"]);
});

test("a total that was too small is left out", () => {
  expect(progressText({ done: 12_300, total: 12_000, unit: "objects" }, 1_000)).toBe("12,300 objects, 12,300/s");
  expect([12.1, 61, 3 * 3600 + 1].map(durationText)).toEqual(["13 s", "2 min", "3 h 1 min"]);
});

test("NO_COLOR and a dumb terminal are respected", () => {
  const out = { stdout: { isTTY: true }, stderr: { isTTY: true, columns: 100 } };
  expect(terminalOf({ ...out, env: { TERM: "xterm" } })).toEqual({ columns: 100, hasColours: true });
  expect(terminalOf({ ...out, env: { TERM: "xterm", NO_COLOR: "1" } })).toEqual({ columns: 100, hasColours: false });
  expect(terminalOf({ ...out, env: { TERM: "dumb" } })).toEqual({ columns: null, hasColours: false });
  expect(terminalOf({ stdout: {}, stderr: {}, env: { TERM: "xterm" } })).toEqual({ columns: null, hasColours: false });
});
