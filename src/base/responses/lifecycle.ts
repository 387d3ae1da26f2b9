/** The responses of the admin API about lifecycle rules. Source: docs/features/lifecycle.md. */
import { z } from "zod";

const count = z.number().default(0);

/** What a pass has done, or a dry run would do. */
export const COUNTS = z.object({
  /** Versions with data that were removed, and their size as clients see it. */
  versions: count,
  bytes: count,
  markersAdded: count,
  markersRemoved: count,
  uploads: count,
  /** Versions that are due for a tier. A queue moves them, so they may not be there yet. */
  transitions: count,
  /** Versions that are due, but locked or not replicated yet. */
  held: count,
});
export type LifecycleCounts = z.infer<typeof COUNTS>;

/** A pass is stored in this form, too (`features/lifecycle/bucket-state.ts`). */
export const PASS = COUNTS.extend({
  /** Identifies the rules for which the pass has run. */
  revision: z.string(),
  isDryRun: z.boolean(),
  startedMs: z.number(),
  endedMs: z.number().nullable().default(null),
  /** Every key up to this one is done. */
  after: z.string().default(""),
  keys: z.number().default(0),
  /** Keys and uploads that are due and could not be changed, and the last reason. */
  failed: z.number().default(0),
  failure: z.string().default(""),
});
export type PassState = z.infer<typeof PASS>;

export const FAILING_TRANSITIONS = z.object({
  /** A lower bound. */
  keys: z.number(),
  /** For how long the oldest of their versions has been due. */
  ageMs: z.number(),
  /** The tier, and the last reason. */
  failure: z.string(),
});
export type FailingTransitions = z.infer<typeof FAILING_TRANSITIONS>;

const BUCKET_STATUS = z.object({
  bucket: z.string(),
  /** The number of enabled rules. */
  rules: z.number(),
  hasStarted: z.boolean(),
  /** When the next pass is due, or when the rules start; ms since 1970. Null while a pass is due or running. */
  nextMs: z.number().nullable(),
  /** A pass has been due for more than a day, and has not begun. */
  isOverdue: z.boolean(),
  running: PASS.nullable(),
  last: PASS.nullable(),
  failingTransitions: FAILING_TRANSITIONS.nullable(),
});
export type BucketStatus = z.infer<typeof BUCKET_STATUS>;

/** A bucket whose settings cannot be read has only an `error`. */
export const STATUS_ROW = z.union([BUCKET_STATUS, z.object({ bucket: z.string(), error: z.string() })]);
export type StatusRow = z.infer<typeof STATUS_ROW>;

const RULE_PREVIEW = COUNTS.extend({ id: z.string(), isEnabled: z.boolean(), examples: z.array(z.string()) });

/** One line of the response. Only the last one has `rules`. `keys` counts the keys searched so far. */
export const PREVIEW = z.object({ keys: z.number(), atMs: z.number(), rules: z.array(RULE_PREVIEW).optional() });
export type Preview = z.infer<typeof PREVIEW>;
