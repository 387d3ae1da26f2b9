/** The truth table of what a writer does after an attempt that did not commit. */
import { expect, test } from "bun:test";
import { type NextStep, nextStep } from "#store/erasure/protocol/next-step.ts";
import type { CommitRefusal } from "#store/storage/commit/commit-rules.ts";

type Row = readonly [
  writeOutcome: "gone" | "unknown",
  reasons: readonly CommitRefusal[],
  isCleared: boolean,
  hasUnreadDrive: boolean,
];

test.each<readonly [...Row, NextStep]>([
  ["unknown", ["stale"], false, false, "unknown"],
  ["unknown", ["prior", "doubt"], true, true, "unknown"],
  ["gone", ["prior"], false, false, "reread"],
  ["gone", ["prior", "doubt"], true, false, "reread"],
  ["gone", ["stale"], false, true, "retry"],
  ["gone", ["doubt"], true, false, "retry"],
  ["gone", ["doubt", "stale"], false, false, "fail"],
  ["gone", ["doubt"], false, true, "reread"],
  ["gone", ["missing"], false, false, "fail"],
  ["gone", [], false, true, "reread"],
  ["gone", [], false, false, "fail"],
])("%s, refused for %j, cleared %p, unread drive %p: %s", (writeOutcome, reasons, isCleared, hasUnreadDrive, step) => {
  expect(nextStep({ writeOutcome, reasons: new Set(reasons), isCleared, hasUnreadDrive, hasNewPlan: false })).toBe(
    step,
  );
  const replanned = nextStep({ writeOutcome, reasons: new Set(reasons), isCleared, hasUnreadDrive, hasNewPlan: true });
  expect(replanned).toBe(writeOutcome === "gone" ? "reread" : "unknown");
});
