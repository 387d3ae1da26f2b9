/** nextStep: what a writer does after an attempt that did not commit (docs/internals/special-cases.md §1, §5). Pure. */
import type { CommitRefusal } from "#store/storage/commit/commit-rules.ts";

/** What the writer knows after an attempt that did not commit. */
export interface FailedAttempt {
  /** Whether the attempt can still take effect. An aborted attempt never can. */
  readonly writeOutcome: "aborted" | "unknown";
  /** Why drives refused the attempt. */
  readonly reasons: ReadonlySet<CommitRefusal>;
  /** The earlier write that drives had in doubt has since been resolved. */
  readonly isCleared: boolean;
  /** No drive failed, but one was skipped because it responded to the read too late. */
  readonly hasUnreadDrive: boolean;
  /** The writer has abandoned some drives, and does not need them. */
  readonly hasNewPlan: boolean;
}

/**
 * What the writer does next.
 *
 * - "retry": send the same change with a higher stamp.
 * - "reread": read the key, and plan the change again.
 * - "fail": return an error. Nothing has changed.
 * - "unknown": return an error. The change may still take effect.
 */
export type NextStep = "retry" | "reread" | "fail" | "unknown";

/** Chooses the writer's next step. */
export function nextStep({ writeOutcome, reasons, isCleared, hasUnreadDrive, hasNewPlan }: FailedAttempt): NextStep {
  if (writeOutcome === "unknown") return "unknown"; // a second attempt could make the write happen twice
  if (hasNewPlan || reasons.has("precondition-failed")) return "reread";
  if (reasons.has("doubt") ? isCleared : reasons.has("stale")) return "retry";
  return hasUnreadDrive ? "reread" : "fail";
}
