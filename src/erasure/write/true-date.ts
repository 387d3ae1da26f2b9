/**
 * A version's time is usually its stamp. Stamps never go back and do not follow a jump of years, so they can be far
 * from the clock. A new version is then given the clock's time, as a replica is given its source's (ADR 0064).
 */
import { later } from "../../storage/drive/key-memory.ts";
import { SYSTEM_BUCKET } from "../../storage/drive/paths.ts";
import type { SetResources } from "../set/erasure-set.ts";
import type { CommitRequest } from "../store.ts";

const NS_PER_MS = 1_000_000n;
/** Stamps within this many milliseconds of the clock serve as times. */
const TOLERANCE_MS = 60_000;

/** Returns the request itself, unless its stamp would misdate a new version. */
export function withTrueDate(request: CommitRequest, { stamps, time }: SetResources): CommitRequest {
  const { clockMs } = stamps;
  const isAhead = stamps.highestMs > clockMs + TOLERANCE_MS;
  const mayBeBehind = time !== undefined && time.nowMs() < clockMs - TOLERANCE_MS;
  const isDated = (isAhead || mayBeBehind) && request.bucket !== SYSTEM_BUCKET && request.isPlainRemoval !== true;
  return isDated ? dated(request, stamps) : request;
}

/** The time alone orders the versions of a key. So the key is read, and a new version is never dated before another. */
function dated(request: CommitRequest, stamps: SetResources["stamps"]): CommitRequest {
  const isBlind = request.reads === "none";

  const decide: CommitRequest["decide"] = (current, versionOf) => {
    const change = request.decide(isBlind ? null : current, versionOf);
    if (change?.kind !== "put" && change?.kind !== "delete-marker") return change;
    if (change.modTimeNs !== undefined) return change;

    const newestNs = versionOf.all().reduce((newest, { modTimeNs }) => later(newest, modTimeNs), 0n);
    return { ...change, modTimeNs: later(BigInt(Math.floor(stamps.clockMs)) * NS_PER_MS, newestNs + NS_PER_MS) };
  };
  return { ...request, reads: isBlind ? "latest" : request.reads, decide };
}
