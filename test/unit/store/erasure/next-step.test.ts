/** The truth table of what a writer does after an attempt that did not commit. */
import { expect, test } from "bun:test";
import { type NextStep, nextStep } from "#store/erasure/protocol/next-step.ts";
import type { CommitRefusal } from "#store/storage/commit/commit-rules.ts";

type Row = readonly [
  writeOutcome: "aborted" | "unknown",
  reasons: readonly CommitRefusal[],
  isCleared: boolean,
  hasUnreadDrive: boolean,
];

test.each<readonly [...Row, NextStep]>([
  ["unknown", ["stale"], false, false, "unknown"],
  ["unknown", ["precondition-failed", "doubt"], true, true, "unknown"],
  ["aborted", ["precondition-failed"], false, false, "reread"],
  ["aborted", ["precondition-failed", "doubt"], true, false, "reread"],
  ["aborted", ["stale"], false, true, "retry"],
  ["aborted", ["doubt"], true, false, "retry"],
  ["aborted", ["doubt", "stale"], false, false, "fail"],
  ["aborted", ["doubt"], false, true, "reread"],
  ["aborted", ["missing"], false, false, "fail"],
  ["aborted", [], false, true, "reread"],
  ["aborted", [], false, false, "fail"],
])("%s, refused for %j, cleared %p, unread drive %p: %s", (writeOutcome, reasons, isCleared, hasUnreadDrive, step) => {
  expect(nextStep({ writeOutcome, reasons: new Set(reasons), isCleared, hasUnreadDrive, hasNewPlan: false })).toBe(
    step,
  );
  const replanned = nextStep({ writeOutcome, reasons: new Set(reasons), isCleared, hasUnreadDrive, hasNewPlan: true });
  expect(replanned).toBe(writeOutcome === "aborted" ? "reread" : "unknown");
});
