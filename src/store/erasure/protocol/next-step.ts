/** nextStep: what a writer does after an attempt that did not commit (docs/internals/special-cases.md §1, §5). Pure. */
import type { CommitRefusal } from "#store/storage/commit/commit-rules.ts";

export interface FailedAttempt {
  /** "gone": the attempt has no effect, and never will have one. */
  readonly writeOutcome: "aborted" | "unknown";
  /** Why drives refused it. */
  readonly reasons: ReadonlySet<CommitRefusal>;
  /** The earlier write that drives had in doubt has since been resolved. */
  readonly isCleared: boolean;
  /** No drive failed, but one was skipped because it responded to the read too late. */
  readonly hasUnreadDrive: boolean;
  /** The writer has abandoned some drives, and does not need them. */
  readonly hasNewPlan: boolean;
}

/**
 * "retry": the same change with a higher stamp. "reread": read the key and decide again. "fail": return an error;
 * nothing has changed. "unknown": return an error; the change may still take effect.
 */
export type NextStep = "retry" | "reread" | "fail" | "unknown";

export function nextStep({ writeOutcome, reasons, isCleared, hasUnreadDrive, hasNewPlan }: FailedAttempt): NextStep {
  if (writeOutcome === "unknown") return "unknown"; // a second attempt could make the write happen twice
  if (hasNewPlan || reasons.has("precondition-failed")) return "reread";
  if (reasons.has("doubt") ? isCleared : reasons.has("stale")) return "retry";
  return hasUnreadDrive ? "reread" : "fail";
}
