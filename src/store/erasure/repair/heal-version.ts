/**
 * healKey: gives each drive of a set what it lacks of one key. Missing shards are rebuilt from k good ones and staged,
 * and committed on the drive under the key's lock if the key has not changed meanwhile. A version that only a minority
 * holds stays where it is, unless gone-versions.ts proves that it is deleted. Source:
 * docs/internals/special-cases.md §10.
 */
import { framedFileBytes, HASH_BYTES, shardBytesOf } from "#base/codec/bitrot.ts";
import { assert, present } from "#base/core/assert.ts";
import type { Lease, Locks } from "#base/core/locks.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  DriveError,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import { later } from "#store/storage/drive/key-memory.ts";
import { isUploadKey } from "#store/storage/drive/paths.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { hasLocalData } from "#store/storage/xl-meta/version-state.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { isReadable, readMeta, XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { isSameHeader, type XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import { hasFramedShards } from "#store/storage/xl-meta/xl-meta-legacy.ts";
import { type AnyVersion, decodeVersion, encodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { Contention } from "../protocol/contention.ts";
import { isOutdated } from "../protocol/evidence-age.ts";
import { type MergedVersion, versionName } from "../protocol/merge-versions.ts";
import { readKeyUnreported } from "../protocol/read-version.ts";
import { InDoubt, type KeyReading, sameVersions, UnstableKey } from "../protocol/reconcile-key.ts";
import { hasWriteInDoubt, resolveDoubt } from "../protocol/resolve-doubt.ts";
import { shardSources, storedParts, versionOn } from "../protocol/shard-sources.ts";
import { whenDecided } from "../protocol/when-decided.ts";
import type { HealOutcome, LostVersion } from "../set/damage.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { ReadPin } from "../set/read-pin.ts";
import { callDrives } from "../set/write-to-drives.ts";
import { rebuildFiles, rebuildInline, withoutShards } from "../shards/rebuild-shards.ts";
import { goneVersions } from "./gone-versions.ts";
import { healUpload } from "./heal-upload.ts";

export interface HealOptions {
  /** True: every shard is read and verified. False: only its presence and size are checked. */
  readonly deep: boolean;
  /** Called before bytes are read for verification, for throttling. */
  readonly pace?: (bytes: number) => Promise<void>;
  /** Positions of the drives whose data are checked even for versions whose metadata they have. Default: all. */
  readonly suspects?: readonly number[];
  /** The caller is a rebuild, which does not end unless this heal succeeds. */
  readonly isRebuild?: boolean;
}

/**
 * Heals an object, a system document, or an open upload with its parts. Throws QuorumError if too few drives respond or
 * a write in doubt cannot be resolved yet, and DriveError if a drive fails while it is being healed.
 */
export function healKey(set: ErasureSet, key: ObjectPath, locks: Locks, how: HealOptions): Promise<HealOutcome> {
  const healMeta = (): Promise<HealOutcome> => healVersions(set, key, locks, how);
  return isUploadKey(key) ? healUpload(set, key, healMeta) : healMeta();
}

async function healVersions(set: ErasureSet, key: ObjectPath, locks: Locks, how: HealOptions): Promise<HealOutcome> {
  if (await hasWriteInDoubt(set, key)) await resolveFirst(set, key, locks, how);

  using _pin = new ReadPin([set], key);
  // Reporting now would make the heal queue do the same work concurrently.
  const deciding = { locks, background: set.resources.background, activeSets: [set], setsOf: () => [set] };
  const reading = await whenDecided(deciding, null, () => readKeyUnreported(set, key));
  const heal: Heal = { set, reading, locks, healed: [], lost: new Map(), bytes: 0 };
  const outcome = await healRead(heal, how).finally(() => reportUnhealed(heal));
  if (!mayProveMoreGone(heal)) return outcome;

  const next = await healVersions(set, key, locks, how);
  return { ...next, healed: [...new Set([...outcome.healed, ...next.healed])].sort((a, b) => a - b) };
}

/**
 * Resolves a write in doubt before its key is healed. The fence of another node's writer or resolver may overtake the
 * heal's. That is no failure, so it is retried.
 */
async function resolveFirst(set: ErasureSet, key: ObjectPath, locks: Locks, how: HealOptions): Promise<void> {
  using _ = await locks.acquire(nameOf(key));
  if ((await resolveDoubt(set, key, how)) !== "waiting") return;

  // The basis of the doubt cannot be checked while another pool has one.
  for (const other of set.otherPoolsOf(key)) await resolveDoubt(other, key);
  if (set.isShared && (await new Contention(set, key).clear(set.resources.background))) return;

  throw new QuorumError("ReadQuorum", `a write of ${nameOf(key)} is in doubt and cannot be resolved yet`);
}

/**
 * Whether another round of the heal may remove more leftovers. A drive that was cleared of a deleted key can complete
 * the proof for the leftover on another (gone-versions.ts).
 */
function mayProveMoreGone({ reading: { merged }, healed }: Heal): boolean {
  return merged.versions.length === 0 && healed.length > 0 && merged.differing.some((i) => !healed.includes(i));
}

/** Reports the key if a drive differs or cannot read its xl.meta, and was not healed. */
function reportUnhealed({ set, reading, healed }: Heal): void {
  const { key, states, metas, merged } = reading;
  const isWrong = (state: KeyState | undefined, i: number): boolean =>
    merged.differing.includes(i) || (state !== undefined && metas[i] === null && !isReadable(state.meta));
  const isUnhealed = states.some((state, i) => !healed.includes(i) && isWrong(state, i));
  if (isUnhealed && !set.unsettled.has(nameOf(key))) {
    set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "differs" });
  }
}

async function healRead(heal: Heal, how: HealOptions): Promise<HealOutcome> {
  const { set, reading, healed } = heal;
  const isUndecided = reading.merged.undecided.length > 0 && set.drives.some((_, i) => isUnresponsive(set, reading, i));
  const toHeal = await targetsOf(set, reading, how);
  // If healed without an undecided version, a drive whose xl.meta is unreadable would vote against that version.
  const targets = toHeal.filter(({ position }) => !isUndecided || isReadable(reading.states[position]?.meta ?? null));

  const failures: DriveError[] = [];
  const groups = groupsOf(targets);
  for (const group of groups) {
    try {
      if ((await healDrives(heal, group)) === "changed") break;
    } catch (error) {
      if (!(error instanceof DriveError)) throw error;
      // A drive that fails does not keep the others from being healed.
      if (group.length === 1) failures.push(error);
      else for (const target of group) if (!healed.includes(target.position)) groups.push([target]);
    }
  }
  if (failures[0] !== undefined) throw failures[0];

  const unhealed = toHeal
    .filter((target) => !healed.includes(target.position) && canImprove(heal, target))
    .map(({ position }) => position);
  const silent = [...set.drives.keys()].filter((i) => reading.states[i] === undefined && !healed.includes(i));
  // A replaced drive is no target if a write has reached it since the reading. It still lacks the older versions.
  const isPassedOver = (i: number): boolean =>
    silent.includes(i) && set.rebuilding.has(i) && reading.merged.versions.length > 0;
  const lacking = [...set.drives.keys()].filter(
    (i) => unhealed.includes(i) || isPassedOver(i) || isRemovalDeferred(set, reading, i),
  );
  const outcome = { healed: healed.sort((a, b) => a - b), lacking, isUndecided, silent, bytes: heal.bytes };
  return heal.lost.size === 0 ? outcome : { ...outcome, lost: await stillLost(heal) };
}

/**
 * Rereads the key, and returns the lost versions that still exist. The shards of a version are missing too if another
 * node has replaced or removed it during the heal.
 */
async function stillLost({ set, reading, lost }: Heal): Promise<readonly LostVersion[]> {
  const { merged } = await readKeyUnreported(set, reading.key);
  const existing = new Set(merged.versions.map(({ header }) => versionName(header)));
  return [...lost]
    .filter(([{ header }]) => existing.has(versionName(header)))
    .map(([{ header }, reason]) => ({ versionId: header.versionId, modTimeNs: header.modTime, reason }));
}

/** One run of `healKey`, with what it has done so far. */
interface Heal {
  readonly set: ErasureSet;
  readonly reading: KeyReading;
  readonly locks: Locks;
  readonly healed: number[];
  /** Versions whose shards cannot be rebuilt any more, each with the reason. */
  readonly lost: Map<MergedVersion, string>;
  bytes: number;
}

/** A drive that is to be healed. */
interface Target {
  readonly drive: Drive;
  readonly position: number;
  /** The stamp of what the drive holds now. */
  readonly stamp: Stamp;
  readonly lacking: readonly MergedVersion[];
  /** Those of `lacking` that need only their metadata. */
  readonly withData: ReadonlySet<MergedVersion>;
  /** Ids of the versions to remove (gone-versions.ts). */
  readonly gone: readonly string[];
}

/** Whether a heal can do anything for a drive. False if the drive lacks nothing but shards that are lost. */
function canImprove({ lost }: Heal, { position, lacking, gone }: Target): boolean {
  return gone.length > 0 || lacking.some((version) => !lost.has(version) || !version.holders.includes(position));
}

/**
 * Finds the drives that need a repair. A deep check reads every shard, so it goes one drive at a time to respect its
 * throttle.
 */
async function targetsOf(set: ErasureSet, reading: KeyReading, how: HealOptions): Promise<readonly Target[]> {
  const found: (Target | null)[] = [];
  if (how.deep) for (const i of set.drives.keys()) found.push(await targetAt(set, reading, i, how));
  else found.push(...(await Promise.all(set.drives.map((_, i) => targetAt(set, reading, i, how)))));
  return found.filter((target) => target !== null);
}

/** The repair that the drive at this position needs. Null: none, or the drive does not respond. */
async function targetAt(
  set: ErasureSet,
  reading: KeyReading,
  position: number,
  how: HealOptions,
): Promise<Target | null> {
  const drive = set.drives[position] ?? null;
  const stamp = reading.states[position]?.stamp ?? (await stampOfReplaced(set, reading.key, position));
  if (drive === null || stamp === null) return null;

  const lacking = await lackingVersions(set, reading, { position, how }, dataState);
  const removed = set.hints?.removed(position, reading.key) ?? null;
  const gone = goneVersions(reading, position, { removed, rebuilding: set.rebuilding });

  const withData = new Set<MergedVersion>();
  for (const version of lacking) {
    if (await lacksOnlyMetadata(set, reading, version, { position, how })) withData.add(version);
  }

  return lacking.length + gone.length === 0 ? null : { drive, position, stamp, lacking, withData, gone };
}

/**
 * True if the drive has missed a change of the version's metadata, and its data are intact. Rebuilding its shard would
 * cost as much as the object is large, and fail while just k drives are online.
 */
async function lacksOnlyMetadata(
  set: ErasureSet,
  reading: KeyReading,
  version: MergedVersion,
  { position, how }: { position: number; how: HealOptions },
): Promise<boolean> {
  const { header, holders, copies } = version;
  if (holders.includes(position) || !copies.includes(position)) return false;

  const copy = versionOn(reading, version, position);
  const own = decodedVersion(copy);
  const body = bodyOn(reading, version, holders[0] as number);
  if (own.type !== VERSION_TYPE.object || body.type !== VERSION_TYPE.object || own.dataDir !== body.dataDir)
    return false;

  const hasSameData =
    copy.header.flags === header.flags && hasLocalData(copy.header, own) && hasLocalData(header, body);
  if (!hasSameData || own.erasureIndex !== body.distribution[position]) return false;
  return (await dataState(set, reading, version, { position, how })) === "ok";
}

/**
 * Splits the drives into the groups that are healed together. Drives that have no data of what they lack, or all of it,
 * are healed together, so that the others are read once for a whole node. A drive with a damaged copy is healed alone
 * and first: its good blocks may be needed for the rest.
 */
function groupsOf(targets: readonly Target[]): (readonly Target[])[] {
  const hasCopy = ({ lacking, withData, position }: Target): boolean =>
    lacking.some(
      (version) =>
        version.header.type !== VERSION_TYPE.deleteMarker &&
        version.copies.includes(position) &&
        !withData.has(version),
    );
  const groups = [...targets.filter(hasCopy).map((target) => [target]), targets.filter((target) => !hasCopy(target))];
  return groups.filter((group) => group.length > 0);
}

/** True if the drive has a hint for a removal and a newer write in doubt. Nothing is removed from it then. */
function isRemovalDeferred(set: ErasureSet, { key, states }: KeyReading, position: number): boolean {
  const state = states[position];
  return state !== undefined && isInDoubt(state) && (set.hints?.removed(position, key)?.size ?? 0) > 0;
}

/** True if the drive did not respond. A replaced drive does not count: it has nothing to report. */
function isUnresponsive(set: ErasureSet, reading: KeyReading, position: number): boolean {
  return reading.states[position] === undefined && !set.rebuilding.has(position);
}

/**
 * The stamp of a replaced drive, which does not vote but must receive everything. Null: the drive does not respond, or
 * was not replaced.
 */
async function stampOfReplaced(set: ErasureSet, key: ObjectPath, position: number): Promise<Stamp | null> {
  if (!set.rebuilding.has(position)) return null;
  const state = await set.drives[position]?.read(key);
  return state?.ok === true && state.value.meta === null ? state.value.stamp : null;
}

/** The agreed versions whose metadata or data this drive lacks. */
export async function lackingVersions(
  set: ErasureSet,
  reading: KeyReading,
  { position, how }: { position: number; how: HealOptions },
  checkData: typeof dataState,
): Promise<MergedVersion[]> {
  const lacking: MergedVersion[] = [];
  const isSuspect = how.suspects?.includes(position) ?? true;
  for (const version of reading.merged.versions) {
    if (!version.holders.includes(position)) {
      lacking.push(version);
    } else if (isSuspect && !version.header.isDeleteMarker) {
      const state = await checkData(set, reading, version, { position, how });
      if (state !== "ok") lacking.push(version);
    }
  }
  return lacking;
}

/** The state of the data of a version, on a drive that has its metadata. */
export async function dataState(
  set: ErasureSet,
  reading: Pick<KeyReading, "key" | "metas">,
  version: Pick<MergedVersion, "header">,
  at: { position: number; how: HealOptions },
): Promise<"ok" | "missing" | "corrupt"> {
  const body = layoutOn(reading, version, at.position);
  if (body.type === VERSION_TYPE.deleteMarker || body.sizeBytes === 0 || !hasShards(version.header, body)) return "ok";

  const inline = reading.metas[at.position]?.inlineData(version.header.versionId);
  const file = { ...reading.key, dataDir: body.dataDir };
  const { blockSizeBytes, dataShards } = body;
  if (inline !== undefined && inline.length > 0) {
    const isComplete = inline.length === framedFileBytes(body.sizeBytes, blockSizeBytes, dataShards);
    return isComplete && framesAreGood(set, inline, body) ? "ok" : "corrupt";
  }

  const drive = present(set.drives[at.position], "a drive");
  for (const { number: part, sizeBytes: partBytes } of storedParts(body)) {
    const size = await drive.shardSize({ ...file, part });
    if (!size.ok || size.value === null) return "missing";
    if (size.value !== framedFileBytes(partBytes, blockSizeBytes, dataShards)) return "corrupt";
    const shape = { partBytes, blockBytes: blockSizeBytes, k: dataShards, pace: at.how.pace };
    if (at.how.deep && !(await verifyPart(set, drive, { ...file, part }, shape))) return "corrupt";
  }
  return "ok";
}

/** True if the drives should have shards that can be checked and rebuilt. */
function hasShards(header: XlHeader, body: StoredBody): boolean {
  return body.type === VERSION_TYPE.legacy ? hasFramedShards(body) : hasLocalData(header, body);
}

/** The body as the drive is to have it. With another drive's shard number, readers would join the wrong shards. */
function bodyFor({ position, meta }: Staging, body: StoredBody): Uint8Array {
  const erasureIndex = body.distribution[position] ?? 1;
  const copy = body.type === VERSION_TYPE.legacy ? meta.find(body.versionId) : undefined;
  const own = copy === undefined ? null : decodeVersion(copy.body);
  // In the oldest format, each drive has the hashes of its own files.
  const hashes = own?.type === VERSION_TYPE.legacy && own.modTime === body.modTime ? { checksums: own.checksums } : {};
  return encodeVersion({ ...body, ...hashes, erasureIndex });
}

function framesAreGood(set: ErasureSet, stream: Uint8Array, body: StoredBody): boolean {
  const full = shardBytesOf(body.blockSizeBytes, body.dataShards);
  for (let at = 0; at < stream.length; at += HASH_BYTES + full) {
    const frame = stream.subarray(at, at + HASH_BYTES + full);
    if (!set.resources.codec.verify(frame.subarray(0, HASH_BYTES), frame.subarray(HASH_BYTES))) return false;
  }
  return true;
}

async function verifyPart(
  set: ErasureSet,
  drive: Drive,
  file: Parameters<Drive["readFrames"]>[0],
  part: { partBytes: number; blockBytes: number; k: number; pace: HealOptions["pace"] },
): Promise<boolean> {
  const full = shardBytesOf(part.blockBytes, part.k);
  using block = await set.resources.blocks.acquire(HASH_BYTES + full);

  for (let b = 0; b * part.blockBytes < part.partBytes; b++) {
    const length = shardBytesOf(Math.min(part.blockBytes, part.partBytes - b * part.blockBytes), part.k);
    await part.pace?.(length);

    const frame = { slot: block.bytes.subarray(0, HASH_BYTES + length), offset: b * (HASH_BYTES + full) };
    const outcome = await drive.readFrames(file, [frame]);
    if (!outcome.ok) {
      if (outcome.error.buffersFreed !== null) block.holdUntil(outcome.error.buffersFreed);
      return false;
    }
  }
  return true;
}

function bodyOn(
  reading: Pick<KeyReading, "metas">,
  version: Pick<MergedVersion, "header">,
  position: number,
): AnyVersion {
  return decodeVersion(present(reading.metas[position]?.find(version.header.versionId), "a holder's version").body);
}

/** Like `bodyOn`, but drives with equal headers share one decoded body, so its shard number may be another drive's. */
function layoutOn(
  reading: Pick<KeyReading, "metas">,
  { header }: Pick<MergedVersion, "header">,
  position: number,
): AnyVersion {
  const own = present(reading.metas[position]?.find(header.versionId), "a holder's version");
  const first = reading.metas.find((meta) => meta != null)?.find(header.versionId);
  // The oldest format has no signatures.
  const isShared = first !== undefined && own.header.signature !== 0 && isSameHeader(first.header, own.header);
  return decodedVersion(isShared ? first : own);
}

type StoredBody = Exclude<AnyVersion, { type: typeof VERSION_TYPE.deleteMarker }>;

/** The data staged for a drive. */
interface Staging extends Target {
  readonly op: string;
  readonly meta: XlMeta;
  readonly dataDirs: string[];
  bytes: number;
}

/** Stages and commits what these drives lack. If the key has changed or its lock is lost, nothing is committed. */
async function healDrives(heal: Heal, targets: readonly Target[]): Promise<"done" | "changed"> {
  const { set, reading } = heal;
  const { key } = reading;
  const op = set.resources.rng.uuid();
  const stagings = targets.map((target): Staging => {
    const own = reading.metas[target.position];
    const meta = own == null ? XlMeta.empty() : XlMeta.decode(own.encode()); // a copy, because others use `own`
    return { ...target, op, meta, dataDirs: [], bytes: 0 };
  });

  try {
    for (const [version, those] of byVersion(stagings)) {
      const withoutData = those.filter(({ withData }) => !withData.has(version));
      for (const staging of those) if (staging.withData.has(version)) stageMetadata(heal, version, staging);
      if (withoutData.length > 0) await stageOrMarkLost(heal, version, withoutData);
    }
    for (const staging of stagings) removeGone(reading, staging);

    const improvable = stagings.filter((staging) => canImprove(heal, staging));
    if (improvable.length === 0) return "done";

    using _ = withTimeLimit(set, await heal.locks.acquire(nameOf(key)));
    const states = await unchanged(set, reading, improvable);
    if (states === null) {
      set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "differs" }); // to be healed again later
      return "changed";
    }

    // The commit's conditions protect it, with or without the lock.
    const commits = improvable.map(async (staging, i) => {
      if (!(await commitHealed(set, key, staging, states[i] as KeyState))) return;
      heal.healed.push(staging.position);
      heal.bytes += staging.bytes;
    });
    for (const commit of await Promise.allSettled(commits)) if (commit.status === "rejected") throw commit.reason;
    return "done";
  } finally {
    await Promise.all(targets.map(({ drive }) => drive.unstage(op)));
  }
}

/**
 * Releases the key's lock after `WAIT_MS.commit` at the latest, so that a drive that hangs during a heal blocks no
 * client. A commit still in flight stays safe: the drive refuses it if a write of the key arrives first.
 */
function withTimeLimit(set: ErasureSet, lease: Lease): Disposable {
  let isReleased = false;
  const release = (): void => {
    if (!isReleased) lease[Symbol.dispose]();
    isReleased = true;
  };
  const cancel = set.clock.after(WAIT_MS.commit, release);
  return {
    [Symbol.dispose]() {
      cancel();
      release();
    },
  };
}

/** Groups the drives by the versions that they lack. */
function byVersion(stagings: readonly Staging[]): ReadonlyMap<MergedVersion, readonly Staging[]> {
  const found = new Map<MergedVersion, readonly Staging[]>();
  for (const staging of stagings) {
    for (const version of staging.lacking) found.set(version, [...(found.get(version) ?? []), staging]);
  }
  return found;
}

function removeGone({ merged }: KeyReading, { meta, gone }: Staging): void {
  const ids = new Set(gone);
  assert(!merged.versions.some(({ header }) => ids.has(header.versionId)), "a heal removes no committed version");
  for (const id of gone) meta.removeVersion(id);
}

/** Gives a drive the current metadata of a version whose data it has. */
function stageMetadata({ reading }: Heal, version: MergedVersion, to: Staging): void {
  const { header, holders } = version;
  const body = bodyOn(reading, version, holders[0] as number) as StoredBody;
  to.meta.putBody(bodyFor(to, body), to.meta.inlineData(header.versionId), header);
}

/**
 * Stages a version for the drives that lack it, or records it as lost if too few shards are left. A lost version must
 * neither stop the heal of the key's other versions, nor turn into an absent one when more of its drives are replaced.
 * So the drives get its metadata without shards.
 */
async function stageOrMarkLost(heal: Heal, version: MergedVersion, to: readonly Staging[]): Promise<void> {
  try {
    if (!heal.lost.has(version)) return await stageVersion(heal, version, to);
  } catch (error) {
    if (!(error instanceof QuorumError) || error.code !== "ShardsLost") throw error;
    heal.lost.set(version, error.message);
  }

  const body = bodyOn(heal.reading, version, version.holders[0] as number);
  if (body.type === VERSION_TYPE.deleteMarker) return;
  for (const staging of to) {
    const { meta, position } = staging;
    const own = version.copies.includes(position) ? meta.inlineData(version.header.versionId) : undefined;
    meta.putBody(bodyFor(staging, body), own, version.header);
  }
}

async function stageVersion({ set, reading }: Heal, version: MergedVersion, to: readonly Staging[]): Promise<void> {
  const [{ position, op }] = to as readonly [Staging];
  const body = bodyOn(reading, version, version.holders.find((holder) => holder !== position) ?? position);
  if (body.type === VERSION_TYPE.deleteMarker) {
    for (const { meta } of to) meta.putBody(encodeVersion(body), undefined, version.header);
    return;
  }

  const { dataDir } = body;
  const shardOf = (staging: Staging): number => (body.distribution[staging.position] ?? 1) - 1;
  if (!hasShards(version.header, body)) {
    for (const staging of to) staging.meta.putBody(bodyFor(staging, body), undefined, version.header);
    return;
  }

  const sources = withoutShards(shardSources(reading, version), to.map(shardOf));
  const isEmpty = sources.sizeBytes === 0;
  const inline = !isEmpty && sources.inline.some((s) => s !== undefined) ? rebuildInline(set, sources) : null;
  const receivers = to.map((staging) => ({ drive: staging.drive, shard: shardOf(staging) }));
  const hasFiles = !isEmpty && inline === null;
  const fileBytes = hasFiles ? await rebuildFiles(set, sources, { op, dataDir, receivers }) : 0;

  for (const staging of to) {
    const withoutInline = hasFiles ? undefined : new Uint8Array(0);
    const data = inline === null ? withoutInline : present(inline[shardOf(staging)], "a shard");
    staging.meta.putBody(bodyFor(staging, body), data, version.header);
    staging.bytes += data?.length ?? fileBytes;
    if (hasFiles) staging.dataDirs.push(dataDir);
  }
}

/** Commits on the condition that the drive still has `now`, and settles. False: the drive refused. */
async function commitHealed(set: ErasureSet, key: ObjectPath, staging: Staging, now: KeyState): Promise<boolean> {
  const { drive, op, dataDirs, gone } = staging;
  const { stamps } = set.resources;
  const stamp = stamps.above(later(now.promised, now.stamp));
  const terms = { stamp, prior: now.stamp, promised: now.promised, settles: [], isBehind: gone.length > 0 };
  const change = { kind: "replace", op, dataDirs, meta: staging.meta.encode() } as const;

  let response = await drive.commit(key, change, terms);
  if (!response.ok && response.error.code === "NotFound") {
    // The drive was replaced, or missed the creation of the bucket.
    const made = await drive.makeBucket(key.bucket);
    if (made.ok || made.error.code === "Exists") response = await drive.commit(key, change, terms);
  }

  if (!response.ok) throw response.error;
  if (!response.value.accepted) return false;
  const settled = await drive.settle(key, stamp);
  if (!settled.ok) throw settled.error;
  return true;
}

/** Each target's state, if the key is unchanged. Null: the key has changed, or is about to. */
async function unchanged(set: ErasureSet, before: KeyReading, targets: readonly Target[]): Promise<KeyState[] | null> {
  const { key } = before;
  const sinceMs = set.clock.elapsedMs();

  for (let attempt = 0; attempt < 2; attempt++) {
    const now: KeyState[] = [];
    for (const response of await Promise.all(targets.map(({ drive }) => drive.read(key)))) {
      if (!response.ok) throw response.error;
      now.push(response.value);
    }

    // Nothing may be written while an operation is in doubt: the newer stamp would imply that it is resolved.
    if (await hasWriteInDoubt(set, key)) return null;
    const after = await readKeyUnreported(set, key).catch(nullIfChanging);
    if (after === null) return null;
    const areAsRead = targets.every((target, i) => isAsRead(before, target, now[i] as KeyState));
    if (!areAsRead || idsOf(after) !== idsOf(before)) return null;

    // Another node's removal leaves only a promise where it finds nothing. Other drives may be about to accept it.
    const promised = now.reduce((most, state) => later(most, state.promised), 0n);
    const isBalanced = after.states.every((state) => state === undefined || state.promised >= promised);
    // A target is read as empty, a removal leaves its promise there, and the drive is exchanged: it is empty again.
    if (isBalanced) return isOutdated(set, sinceMs) ? null : now;

    const fence = set.resources.stamps.above(later(after.highest, promised));
    await callDrives(set, (one) => one.fence(key, fence));
  }
  return null;
}

/**
 * Whether a drive still has the stamp and the versions that the heal has read. The stamp alone would not do. The
 * reading disregards a put that the drive has in doubt, and the heal stages the state before it. Then the put is rolled
 * forward and settled. The stamp is still the put's, and the heal would erase it.
 */
function isAsRead({ metas }: KeyReading, { position, stamp }: Target, now: KeyState): boolean {
  const found = readMeta(now.meta);
  return now.stamp === stamp && sameVersions(typeof found === "string" ? null : found, metas[position] ?? null);
}

function nullIfChanging(error: unknown): null {
  if (error instanceof InDoubt || error instanceof UnstableKey) return null;
  throw error;
}

function idsOf({ merged }: KeyReading): string {
  return merged.versions.map((v) => `${v.header.versionId}:${v.header.modTime}:${v.header.signature}`).join();
}
