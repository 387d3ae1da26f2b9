/**
 * RoundPosition: the place of a scanner's or scrub's round over one set. It is saved on the drives of the set, so
 * that the round continues after a restart. If the drives have different positions, the highest round counts, and
 * within it the latest save. Times are in ms since 1970.
 */
import type { ErasureSet } from "../erasure/set/erasure-set.ts";

export interface RoundPosition {
  readonly round: number;
  /** How often the position was saved in this round. */
  readonly saves: number;
  readonly startedMs: number;
  /** The bucket of the directory that was visited last, or "" at the beginning. */
  readonly bucket: string;
  /** The path of the directory that was visited last. */
  readonly path: string;
  /** Objects visited and bytes read in this round. */
  readonly keys: number;
  readonly bytes: number;
  /** Problems found in this round. */
  readonly found: number;
  /** Null while the round is under way. */
  readonly endedMs: number | null;
  /** Objects in the previous round, from which the end of this one is estimated. */
  readonly lastKeys: number;
  readonly lastEndedMs: number | null;
  /** Dangling versions: id, and the time at which each was first seen so. */
  readonly doubtful: readonly (readonly [id: string, sinceMs: number])[];
}

export function firstRound(nowMs: number): RoundPosition {
  const counts = { keys: 0, bytes: 0, found: 0, lastKeys: 0 };
  return {
    ...counts,
    round: 1,
    saves: 0,
    startedMs: nowMs,
    bucket: "",
    path: "",
    endedMs: null,
    lastEndedMs: null,
    doubtful: [],
  };
}

export function nextRound(last: RoundPosition, nowMs: number): RoundPosition {
  const { round, keys, endedMs, doubtful } = last;
  return { ...firstRound(nowMs), round: round + 1, lastKeys: keys, lastEndedMs: endedMs, doubtful };
}

/** Estimates the end of the round from the size of the previous one. Returns null if there is none. */
export function doneMs(at: RoundPosition, nowMs: number): number | null {
  if (at.endedMs !== null) return at.endedMs;
  if (at.keys === 0 || at.lastKeys === 0) return null;
  const share = Math.min(1, at.keys / at.lastKeys);
  return Math.round(at.startedMs + (nowMs - at.startedMs) / share);
}

export async function loadRound(set: ErasureSet, name: string): Promise<RoundPosition | null> {
  const outcomes = await set.each((drive) => drive.upkeep.readNote(name));
  let best: RoundPosition | null = null;
  for (const outcome of outcomes) {
    const read = outcome.ok && outcome.value !== null ? parse(outcome.value) : null;
    if (
      read !== null &&
      (best === null || read.round > best.round || (read.round === best.round && read.saves > best.saves))
    )
      best = read;
  }
  return best;
}

export async function saveRound(set: ErasureSet, name: string, at: RoundPosition): Promise<void> {
  const bytes = new TextEncoder().encode(`${JSON.stringify(at)}\n`);
  await set.each((drive) => drive.upkeep.writeNote(name, bytes, false));
}

/** Returns null if the bytes are not a valid position. The round then starts again, which only costs time. */
function parse(bytes: Uint8Array): RoundPosition | null {
  try {
    const read = JSON.parse(Buffer.from(bytes).toString("utf8")) as Partial<RoundPosition> | null;
    const isNumber = (value: unknown): value is number => typeof value === "number" && Number.isFinite(value);
    if (read === null || !isNumber(read.round) || !isNumber(read.saves) || !isNumber(read.startedMs)) return null;
    if (typeof read.bucket !== "string" || typeof read.path !== "string" || !Array.isArray(read.doubtful)) return null;
    return { ...firstRound(read.startedMs), ...read };
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}
