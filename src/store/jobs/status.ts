/**
 * JobStatus: the one record of a job on a set: cursor, counters and failed keys. It is saved on every drive of the set
 * (docs/internals/format.md §10). If the drives differ, the highest round counts, and within it the latest save. Times
 * are in ms since 1970.
 */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { readQuorum } from "#store/erasure/set/quorum.ts";

const count = z.number().default(0);
const time = z.number().nullable().default(null);

const FAILED_KEY = z.object({
  bucket: z.string(),
  path: z.string(),
  attempts: z.number(),
  retryMs: z.number(),
  message: z.string(),
});

const STATUS = z.object({
  /** The number of the pass; 0 = there has been none. */
  round: z.number(),
  /** What `Job.due` returned for it. */
  id: z.string().default(""),
  saves: count,
  startedMs: count,
  /** Null while the pass is unfinished. */
  endedMs: time,
  /** The cursor: every entry up to this one is done or in `failed`. An empty bucket is the beginning. */
  bucket: z.string().default(""),
  path: z.string().default(""),
  /** Objects visited, operations and bytes paced, and problems found in this pass. */
  keys: count,
  operations: count,
  bytes: count,
  found: count,
  /** Of the previous pass. */
  lastKeys: count,
  lastOperations: count,
  lastEndedMs: time,
  /** Keys that wait for a retry. They outlast the pass. */
  failed: z.array(FAILED_KEY).default(() => []),
  /** Failures of this pass that did not fit into `failed`, and unlisted directories. Only another pass finds them. */
  dropped: count,
  /** For jobs with a grace period: an id, and when the job first saw it. It outlasts the pass. */
  firstSeen: z.array(z.tuple([z.string(), z.number()])).default(() => []),
  /** A record of the job's own, which it validates itself. It outlasts the pass. */
  own: z.unknown().optional(),
});

export type FailedKey = z.infer<typeof FAILED_KEY>;
export type JobStatus = z.infer<typeof STATUS>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "sherd/<job>/position.json",
  version: 1,
  schema: STATUS,
  ifDamaged: "empty",
});

/** The state file that holds the status of the job with this folder. */
export function noteOf(folder: string): string {
  return `${folder}/position.json`;
}

export function emptyStatus(): JobStatus {
  return STATUS.parse({ round: 0 });
}

/** The status of a new pass. Failed keys, `firstSeen` and the previous pass's totals carry over. */
export function nextPass(last: JobStatus, id: string, nowMs: number): JobStatus {
  const { round, keys, operations, endedMs, failed, firstSeen, own } = last;
  const previous = { lastKeys: keys, lastOperations: operations, lastEndedMs: endedMs };
  return { ...emptyStatus(), ...previous, round: round + 1, id, startedMs: nowMs, failed, firstSeen, own };
}

/** Whether `ms` have passed since a saved time. A time far in the future came from a wrong clock and delays nothing. */
export function hasPassed(ms: number, sinceMs: number, nowMs: number): boolean {
  return Math.abs(nowMs - sinceMs) >= ms;
}

/** Estimates the end of the pass from the size of the previous one. Null if there is none. */
export function estimatedEndMs(status: JobStatus, nowMs: number): number | null {
  if (status.endedMs !== null) return status.endedMs;
  if (status.keys === 0 || status.lastKeys === 0) return null;

  const share = Math.min(1, status.keys / status.lastKeys);
  return Math.round(status.startedMs + (nowMs - status.startedMs) / share);
}

/**
 * Loads the latest status. Throws QuorumError if fewer than half of the drives respond, because a fresh record would
 * overwrite theirs. For the same reason it throws NewerDocumentError if any drive has a newer version.
 */
export async function loadStatus(set: ErasureSet, note: string): Promise<JobStatus> {
  const outcomes = await set.each((drive) => drive.maintenance.readNote(note));
  const responses = outcomes.flatMap((outcome) => (outcome.ok ? [outcome.value] : []));
  if (responses.length < readQuorum(set.size)) {
    throw new QuorumError("ReadQuorum", `${responses.length} of ${set.size} drives of the set responded`);
  }
  let best = emptyStatus();
  for (const bytes of responses) {
    const read = DOCUMENT.decode(bytes, `sherd/${note}`);
    if (read !== null && (read.round > best.round || (read.round === best.round && read.saves > best.saves))) {
      best = read;
    }
  }
  return best;
}

/** Writes the status to every drive of the set, best effort: drives that fail are ignored. */
export async function saveStatus(set: ErasureSet, note: string, status: JobStatus): Promise<void> {
  status.saves++;
  const bytes = DOCUMENT.encode(status);
  await set.each((drive) => drive.maintenance.writeNote(note, bytes, false));
}
