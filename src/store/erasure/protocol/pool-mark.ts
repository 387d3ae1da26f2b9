/**
 * The mark: an entry in the MetaSys of one version, which proves that no other pool holds anything of the key
 * (docs/internals/special-cases.md §9). It is set under a fence in all other pools, and removed by a commit of its own
 * before anything goes there. Its value is the era of the layout in which it was set.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { nameOf } from "#store/storage/drive/drive.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { quorumsOf } from "../set/quorum.ts";
import type { CommitPlan } from "./commit-plan.ts";
import type { MergedVersion } from "./merge-versions.ts";
import { patchChanges } from "./patch-changes.ts";
import type { PoolReading } from "./read-version.ts";
import type { KeyReading } from "./reconcile-key.ts";

export const MARK_KEY = "x-minio-internal-sherd-home";
const MARK_BYTES = Buffer.from(MARK_KEY);
const NO_MARK = -1;

/** Encodes the value of a mark for this era. */
export function markEntry(era: number): Uint8Array {
  return Buffer.from(String(era));
}

/** Returns the era of the mark in this MetaSys, or -1 if there is no mark. An invalid mark is from era 0. */
export function eraIn(metaSys: ReadonlyMap<string, Uint8Array>): number {
  const entry = metaSys.get(MARK_KEY);
  if (entry === undefined) return NO_MARK;

  const text = Buffer.from(entry.buffer, entry.byteOffset, entry.length).toString("latin1");
  return Math.max(0, Number.parseInt(text, 10) || 0);
}

/** Searches an encoded xl.meta or version for a mark, without decoding it. Only the result false is certain. */
export function mayHaveMark(bytes: Uint8Array): boolean {
  return Buffer.prototype.includes.call(bytes, MARK_BYTES);
}

function eraOf(version: XlVersion | undefined): number {
  if (version === undefined || !mayHaveMark(version.body)) return NO_MARK;
  const body = decodedVersion(version);
  return body.type === VERSION_TYPE.legacy ? NO_MARK : eraIn(body.metaSys);
}

/** Finds a committed version with a mark of this era or a later era, ignoring the version whose id is `except`. */
export function markedVersion({ merged, metas }: KeyReading, era: number, except = ""): MergedVersion | undefined {
  return merged.versions.find(({ header, holders }, i) => {
    const meta = metas[holders[0] ?? -1];
    const likely = meta?.versions[i]; // a search for each of thousands of versions would be quadratic
    const version = likely?.header.versionId === header.versionId ? likely : meta?.find(header.versionId);
    return header.versionId !== except && eraOf(version) >= era;
  });
}

/** True if the pool has no version of the key, committed or undecided. */
export function holdsNothing({ reading: { merged } }: PoolReading): boolean {
  return merged.versions.length + merged.undecided.length === 0;
}

/** Plans the commit that sets the mark of `version` to `entry`, or that removes the mark if `entry` is null. */
export function markPlan({ set, reading }: PoolReading, version: MergedVersion, entry: Uint8Array | null): CommitPlan {
  const patch = { kind: "patch", versionId: version.header.versionId, metaSys: new Map([[MARK_KEY, entry]]) } as const;
  const changesAt = patchChanges(patch, version, reading);
  return { key: reading.key, quorums: quorumsOf({ kind: "patch" }, set), changesAt, reading };
}

/**
 * Plans the removal of the key's mark, which must precede any change in another pool. Returns null if this pool has no
 * mark. Marks of all eras are removed, because other nodes may not know the current era yet.
 *
 * Throws QuorumError ("WriteQuorum") if a marked version is undecided. That version may turn out to be committed, and
 * would then hide the other pool.
 */
export function unmarkPlan(pool: PoolReading): CommitPlan | null {
  const { key, merged, metas } = pool.reading;
  const marked = markedVersion(pool.reading, 0);
  if (marked !== undefined) return markPlan(pool, marked, null);

  if (!merged.undecided.some(({ versionId }) => metas.some((meta) => eraOf(meta?.find(versionId)) >= 0))) return null;
  throw new QuorumError(
    "WriteQuorum",
    `too few drives of pool ${pool.set.poolIndex + 1} can confirm the state of ${nameOf(key)}`,
  );
}
