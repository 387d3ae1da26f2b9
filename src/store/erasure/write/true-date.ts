/**
 * A version's time is usually its stamp. Stamps never go back and do not follow a jump of years, so they can be far
 * from the clock. A new version is then given the clock's time, as a replica is given its source's (ADR 0064).
 */
import { later } from "#store/storage/drive/key-memory.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import type { SetResources } from "../set/erasure-set.ts";
import type { CommitRequest } from "../store.ts";

const NS_PER_MS = 1_000_000n;
/** Stamps within this many milliseconds of the clock serve as times. */
const TOLERANCE_MS = 60_000;

/** Returns the request itself, unless its stamp would misdate a new version. */
export function withTrueDate(request: CommitRequest, { stamps, time }: SetResources): CommitRequest {
  const { clockMs } = stamps;
  const isAhead = stamps.highestMs > clockMs + TOLERANCE_MS;
  const mayBeBehind = time !== undefined && time.nowMs() + (time.marginMs ?? 0) < clockMs - TOLERANCE_MS;
  const earliestMs = time?.earliestDateMs ?? 0;
  if (!isAhead && !mayBeBehind && earliestMs === 0) return request;

  const hasDate = request.bucket !== SYSTEM_BUCKET && request.isPlainRemoval !== true;
  return hasDate ? dated(request, stamps, earliestMs) : request;
}

/**
 * Wraps a request so that its new version is dated by the clock instead of by its stamp. The time alone orders the
 * versions of a key. So the key is read, and a new version is never dated before another.
 */
function dated(request: CommitRequest, stamps: SetResources["stamps"], earliestMs: number): CommitRequest {
  const isBlind = request.reads === "none";

  const decide: CommitRequest["decide"] = (current, versionOf) => {
    const change = request.decide(isBlind ? null : current, versionOf);
    if (change?.kind !== "put" && change?.kind !== "delete-marker") return change;
    if (change.modTimeNs !== undefined) return change;

    const newestNs = versionOf.all().reduce((newest, { modTimeNs }) => later(newest, modTimeNs), 0n);
    const dateNs = BigInt(Math.floor(Math.max(stamps.clockMs, earliestMs))) * NS_PER_MS;
    return { ...change, modTimeNs: later(dateNs, newestNs + NS_PER_MS) };
  };
  return { ...request, reads: isBlind ? "latest" : request.reads, decide };
}
