/** mergeVersions: which versions of a key count, from what its drives hold (docs/internals/protocol.md, R2). Pure. */
import type { Stamp } from "#store/storage/drive/drive.ts";
import { changedAt } from "#store/storage/xl-meta/version-stamp.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import type { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { compareHeaders, isSameHeader, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { readQuorum, versionReadQuorum, versionWriteQuorum } from "../set/quorum.ts";

/** One drive's state of a key. A drive that was not queried, failed or timed out has no view. */
export interface View {
  readonly drive: number;
  /** No removal above this stamp explains what the drive lacks. */
  readonly stamp: Stamp;
  /** The drive missed a write of the key. What it holds may be out of date, and counts only if another drive agrees. */
  readonly isBehind?: boolean;
  /** The drive is behind, but has lost nothing: a version that it lacks never reached it, or was removed. */
  readonly isIntact?: boolean;
  /** The drive has replaced another one. What it lacks proves nothing. */
  readonly isRebuilding?: boolean;
  /** The removals that the drive missed: version id -> stamp. */
  readonly removed?: ReadonlyMap<string, Stamp> | null;
  readonly meta: XlMeta | null;
}

interface Vote {
  readonly version: XlVersion;
  readonly drive: number;
  readonly isBehind: boolean;
}

/** Identifies one write of a version across drives, regardless of later metadata changes. */
export function versionName(header: XlHeader): string {
  return `${header.versionId} ${header.type} ${header.writeStamp}`;
}

/** Whether this write of a version is among the removals that a drive missed. */
export function isRemoved(header: XlHeader, removed: View["removed"]): boolean {
  // The header decodes both fields on first use. Few drives have missed a removal, so the fields are rarely needed.
  const removedAt = removed?.get(header.versionId);
  return removedAt !== undefined && header.writeStamp <= removedAt;
}

/** What the drives are known to have lost. */
export interface Losses {
  /** How many of the drives without a view came back empty. */
  readonly replaced: number;
  /** For each drive whose xl.meta is gone or damaged, what it held. The drive counts as a holder without a shard. */
  readonly files: readonly XlMeta[];
}
const NO_LOSSES: Losses = { replaced: 0, files: [] };

/** A committed version, and the positions of the drives that have it. */
export interface MergedVersion {
  readonly header: XlHeader;
  /** Drives that hold this version with this signature. */
  readonly holders: readonly number[];
  /** Drives that hold the data of this version, including those that missed a change of its metadata. */
  readonly copies: readonly number[];
}

/** The versions of a key, according to all drives that responded. */
export interface Merged {
  /** Newest first, free versions included. */
  readonly versions: readonly MergedVersion[];
  /** Versions for which too few drives responded to determine whether they are committed. */
  readonly undecided: readonly XlHeader[];
  /** Drives whose own versions differ from the outcome. */
  readonly differing: readonly number[];
  /**
   * A version lacks shards, or some drive has an uncounted version that is newer than every counted one with its id.
   * That indicates a loss, a failed write, or a write concurrent with the read.
   */
  readonly hasRemnants: boolean;
}

/**
 * R2: returns the versions that a read quorum holds. `drives` is the size of the set, and `defaultData` stands for k
 * where a header does not record k.
 *
 * No committed removal can have missed a read quorum. So such a version exists even if fewer than k drives have it: the
 * version is listed, and reading its data fails. Copies with the same id, type and write stamp count together even if
 * some drives missed a metadata change. The latest metadata wins.
 *
 * A drive that is behind corroborates other drives, but proves nothing alone. A version that the drive holds may never
 * have been committed. A version that the drive lacks may be committed, unless the drive is known to be intact.
 */
export function mergeVersions(
  views: readonly View[],
  drives: number,
  defaultData: number,
  { replaced, files }: Losses = NO_LOSSES,
): Merged {
  const vanished = Map.groupBy(
    files.flatMap(({ versions }) => versions),
    ({ header }) => versionName(header),
  );
  const unresponsive = drives - views.length;
  // If only replaced drives are missing, no further response can corroborate the drives that are behind. Distrusting
  // those drives would let the rebuild end without their version.
  const isOnlyReplacedMissing = replaced > 0 && unresponsive === replaced;

  const accepted = new Map<string, MergedVersion>();
  const undecided: XlHeader[] = [];
  const dropped: XlHeader[] = [];
  for (const [name, votes] of votesByName(views)) {
    const had = votes.length + (vanished.get(name)?.length ?? 0);
    const { header, holders } = lastChanged(votes);
    const needed = versionReadQuorum(header, drives, defaultData);
    const hasTooFewCopies = had < Math.min(needed, readQuorum(drives));
    const isDistrusted = votes.every((vote) => vote.isBehind) && (hasTooFewCopies || !isOnlyReplacedMissing);
    const isUnproven =
      isDistrusted || (hasTooFewCopies && !isLeftByLoss(votes, views, { needed, replaced, drives, had }));

    if (isUnproven) {
      dropped.push(header);
      const inconclusive = unresponsive + views.filter((view) => mayHaveLost(view) && !holds(votes, view.drive)).length;
      if (had + inconclusive >= versionWriteQuorum(header, drives, defaultData)) undecided.push(header);
      continue;
    }

    const other = accepted.get(header.versionId);
    if (other === undefined || other.header.writeStamp < header.writeStamp) {
      accepted.set(header.versionId, { header, holders, copies: votes.map((vote) => vote.drive) });
    }
  }

  const versions = [...accepted.values()].sort((a, b) => compareHeaders(a.header, b.header));
  const differing = views.filter((view) => !holdsExactly(view, versions)).map((view) => view.drive);
  const hasRemnants =
    dropped.some((header) => (accepted.get(header.versionId)?.header.writeStamp ?? -1n) < header.writeStamp) ||
    // Drives that responded before a write reached them must not make its version appear lost.
    versions.some(({ header, copies }) => copies.length < versionReadQuorum(header, drives, defaultData));
  return { versions, undecided, differing, hasRemnants };
}

/** Groups the drives' versions by `versionName`. */
function votesByName(views: readonly View[]): ReadonlyMap<string, readonly Vote[]> {
  const groups = new Map<string, Vote[]>();
  // Most versions are equal on all drives, and making their names is most of the cost of a key with many versions.
  const byTime = new Map<bigint, { readonly header: XlHeader; readonly group: Vote[] }>();

  for (const { meta, drive, removed, isBehind = false } of views) {
    for (const version of meta?.versions ?? []) {
      const { header } = version;
      // R4: a drive does not vote for a version whose removal the drive is known to have missed. Race:
      // 1. Drive 1 of four misses a removal.
      // 2. Drive 4 is restored from a snapshot that still has the version.
      // Without this check, the two drives would form a read quorum, and the deleted version would reappear.
      if (isRemoved(header, removed)) continue;

      let known = byTime.get(header.modTime);
      if (known === undefined || !isSameHeader(known.header, header)) {
        const name = versionName(header);
        known = { header, group: groups.get(name) ?? [] };
        groups.set(name, known.group);
        byTime.set(header.modTime, known);
      }
      known.group.push({ version, drive, isBehind });
    }
  }

  return groups;
}

/**
 * True if an object that few drives hold has survived the loss of the other drives, as opposed to being a leftover on
 * drives that missed its removal. Every drive must respond or be replaced, holders and replaced drives together must be
 * enough for an acknowledged write, and no drive may have taken a later change, such as a removal. A drive that is
 * known to have missed writes of the key is exempt: it may have missed this version and received a later one.
 */
function isLeftByLoss(
  votes: readonly Vote[],
  views: readonly View[],
  { needed, replaced, drives, had }: Readonly<Record<"needed" | "replaced" | "drives" | "had", number>>,
): boolean {
  const [{ version }] = votes as readonly [Vote];
  if (views.length + replaced < drives || had + replaced <= needed || !hasShards(version)) return false;

  return views.every(
    ({ drive, stamp, isBehind }) => holds(votes, drive) || isBehind === true || stamp <= version.header.writeStamp,
  );
}

/** True if the version has shards. Other versions are readable from one copy, so a leftover must not count as lost. */
function hasShards(version: XlVersion): boolean {
  const body = decodedVersion(version);
  return body.type === VERSION_TYPE.object && body.sizeBytes > 0;
}

function mayHaveLost({ isBehind, isIntact, isRebuilding }: View): boolean {
  return isRebuilding === true || (isBehind === true && isIntact !== true);
}

function holds(votes: readonly Vote[], drive: number): boolean {
  return votes.some((vote) => vote.drive === drive);
}

interface MetaVariant {
  readonly header: XlHeader;
  readonly holders: number[];
  readonly changedNs: bigint;
  isBehind: boolean;
}

/**
 * Picks the metadata of a version whose drives differ in it: the most recently changed. If there is no change time,
 * because another server made the change, the metadata that most drives hold.
 */
function lastChanged(votes: readonly Vote[]): Pick<MetaVariant, "header" | "holders"> {
  const [first] = votes as readonly [Vote];
  if (votes.every(({ version }) => version.header.signature === first.version.header.signature)) {
    return { header: first.version.header, holders: votes.map(({ drive }) => drive) };
  }

  const bySignature = new Map<number, MetaVariant>();
  for (const { version, drive, isBehind } of votes) {
    const { header } = version;
    const entry = bySignature.get(header.signature);
    if (entry === undefined) {
      bySignature.set(header.signature, { header, holders: [drive], changedNs: changedAt(version), isBehind });
    } else {
      entry.holders.push(drive);
      entry.isBehind &&= isBehind;
    }
  }

  return [...bySignature.values()].reduce((best, one) => (outranks(one, best) ? one : best));
}

function outranks(a: MetaVariant, b: MetaVariant): boolean {
  if (a.changedNs !== b.changedNs) return a.changedNs > b.changedNs;
  if (a.isBehind !== b.isBehind) return b.isBehind;
  if (a.holders.length !== b.holders.length) return a.holders.length > b.holders.length;
  return a.header.signature > b.header.signature;
}

function holdsExactly(view: View, versions: readonly MergedVersion[]): boolean {
  const own = view.meta?.versions ?? [];
  return own.length === versions.length && versions.every((version) => version.holders.includes(view.drive));
}
