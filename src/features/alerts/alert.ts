/** An alert, and what its receivers get: a webhook's JSON, or a mail. Pure. Source: docs/operate/alerts.md. */
import { z } from "zod";
import { STORE_STATES, type StatusSummary, type StoreState } from "#base/observe/status/status-summary.ts";

/** With these bounds, the alerts that wait fit into an RPC. */
const PROBLEMS_MAX = 10;
const TEXT_LENGTH_MAX = 500;

export const ALERT = z.object({
  /** Stays the same when the alert is sent again. */
  id: z.string(),
  type: z.enum(["change", "test"]),
  /** When the change was confirmed, by RFC 3339. */
  time: z.string(),
  state: z.enum(STORE_STATES),
  previousState: z.enum(STORE_STATES),
  headline: z.string(),
  problems: z.array(z.object({ text: z.string(), action: z.string() })),
  /** How many more problems there are. */
  omittedProblems: z.number(),
  /** The site's name, or "". */
  site: z.string(),
  deploymentId: z.string(),
  /** The node that has seen the state. */
  node: z.string(),
});
export type Alert = z.infer<typeof ALERT>;

export type HealthVerdict = Pick<StatusSummary, "state" | "headline" | "problems"> & {
  /** The drives that are not in order. */
  readonly drives: readonly Pick<StatusSummary["drives"][number], "endpoint" | "state">[];
  /** The result of `problemKinds`. Default: none. */
  readonly kinds?: readonly string[];
};

const LABELS: Readonly<Record<StoreState, string>> = {
  safe: "HEALTHY",
  degraded: "DEGRADED",
  "at-risk": "AT RISK",
  "data-lost": "DATA LOST",
  "no-write": "NO WRITES",
  "no-read": "NO READS",
};

/** Returns the fields of an alert that describe a verdict. */
export function describedVerdict({ state, headline, problems }: HealthVerdict) {
  const kept = problems.slice(0, PROBLEMS_MAX).map(({ text, action }) => ({
    text: text.slice(0, TEXT_LENGTH_MAX),
    action: action.slice(0, TEXT_LENGTH_MAX),
  }));
  return { state, headline, problems: kept, omittedProblems: problems.length - kept.length };
}

/** Returns the subject line of an alert, such as "[DEGRADED] sherd at paris: …". */
export function subjectOf({ type, state, site, node, headline, problems }: Alert): string {
  const [problem] = state === "safe" ? problems : [];
  const label = problem === undefined ? LABELS[state] : "ATTENTION";
  return `[${type === "test" ? "TEST" : label}] sherd at ${site || node}: ${problem?.text ?? headline}`;
}

/** Returns the whole alert as lines for people. */
export function textOf(alert: Alert): string {
  const { type, problems, omittedProblems, previousState, node, time } = alert;
  const lines = [subjectOf(alert)];

  for (const { text, action } of problems) lines.push(`- ${text} ${action}`);
  if (omittedProblems > 0) lines.push(`- ${omittedProblems} more: sherd status lists them.`);

  const change =
    previousState === alert.state
      ? "The list of problems has changed."
      : `The previous state was ${LABELS[previousState]}.`;
  const origin = type === "test" ? "This is only a test." : change;
  lines.push(`${origin} Seen by ${node} at ${time.slice(0, 19).replace("T", " ")} UTC.`);
  return lines.join("\n");
}

/** Formats an alert for a webhook. Chat services show `text`, and ignore the other fields. */
export function webhookBodyOf(alert: Alert): string {
  return JSON.stringify({ text: textOf(alert), ...alert });
}
