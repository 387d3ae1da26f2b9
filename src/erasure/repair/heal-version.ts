/**
 * healKey: gives each drive of a set what it lacks of one key. Missing shards are rebuilt from k good ones and staged,
 * and committed on the drive under the key's lock if the key has not changed meanwhile. A version that only a minority
 * holds stays where it is, unless gone-versions.ts proves that it is deleted. Source: docs/protocol.md §4.
 */
import { framedFileBytes, HASH_BYTES, shardBytesOf } from "../../codec/bitrot.ts";
import { present } from "../../core/assert.ts";
import type { Locks } from "../../core/locks.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import {
  type Drive,
  DriveError,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "../../storage/drive/drive.ts";
import { later } from "../../storage/drive/key-memory.ts";
import { isReadable, XlMeta } from "../../storage/xl-meta/xl-meta.ts";
import { decodeVersion, encodeVersion, type ObjectVersion } from "../../storage/xl-meta/xl-meta-version.ts";
import type { KeyReading } from "../read/judge-key.ts";
import { readKeyPatiently } from "../read/read-version.ts";
import { shardSources } from "../read/stored-version.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import type { MergedVersion } from "../set/quorum.ts";
import { rebuildFiles, rebuildInline, withoutShard } from "../write/rebuild-shards.ts";
import { isInDoubt, resolveDoubt } from "../write/resolve-doubt.ts";
import { goneVersions } from "./gone-versions.ts";

export interface HealOutcome {
  /** Positions of the drives that were given something. */
  readonly healed: readonly number[];
  /**
   * Positions of the drives that still lack something: the key changed, its lock was lost, or their xl.meta cannot be
   * read and a silent drive may know more.
   */
  readonly lacking: readonly number[];
  /** A version may be committed, and only a drive that is silent can tell. What the others lack of it is not known. */
  readonly isUndecided: boolean;
  /** Positions of the drives that did not answer. */
  readonly silent: readonly number[];
  readonly bytes: number;
}

export interface HealHow {
  /** True: every shard is read and verified. False: only its presence and size are checked. */
  readonly deep: boolean;
  /** Called before bytes are read for verification, to limit the pace. */
  readonly pace?: (bytes: number) => Promise<void>;
}

export async function healKey(set: ErasureSet, key: ObjectPath, locks: Locks, how: HealHow): Promise<HealOutcome> {
  if (await isInDoubt(set, key)) {
    using _ = await locks.acquire(nameOf(key));
    if ((await resolveDoubt(set, key)) === "waiting")
      throw new QuorumError("ReadQuorum", `a write of ${key.bucket}/${key.path} is in doubt and cannot be decided yet`);
  }
  using _pin = set.pin(key);
  const reading = await readKeyPatiently(set, key);
  const isUndecided = reading.merged.undecided.length > 0 && set.drives.some((_, i) => isSilent(set, reading, i));
  const healed: number[] = [];
  const stillLacking: number[] = [];
  let bytes = 0;
  const failures: DriveError[] = [];
  for (const [position, drive] of set.drives.entries()) {
    if (drive === null) continue;
    const stamp = reading.states[position]?.stamp ?? (await stampOfReplaced(set, key, position));
    if (stamp === null) continue;
    const lacking = await lackingVersions(set, reading, position, how);
    const removed = set.debt?.removed(position, key) ?? null;
    const gone = goneVersions(reading, position, { removed, rebuilding: set.rebuilding });
    if (lacking.length + gone.length === 0) continue;
    if (isUndecided && !isReadable(reading.states[position]?.meta ?? null)) {
      stillLacking.push(position); // healed without the undecided version, it would count as a witness against it
      continue;
    }
    try {
      const written = await healDrive(set, reading, { drive, position, stamp, lacking, gone, locks });
      if (written === null) {
        stillLacking.push(position);
        continue;
      }
      bytes += written;
      healed.push(position);
    } catch (error) {
      if (!(error instanceof DriveError)) throw error;
      failures.push(error); // the other drives are healed all the same
    }
  }
  if (failures[0] !== undefined) throw failures[0];
  const silent = [...set.drives.keys()].filter((i) => reading.states[i] === undefined && !healed.includes(i));
  return { healed, lacking: stillLacking, isUndecided, silent, bytes };
}

/** True if the drive did not answer. A replaced drive is not silent: it has nothing to tell. */
function isSilent(set: ErasureSet, reading: KeyReading, position: number): boolean {
  return reading.states[position] === undefined && !set.rebuilding.has(position);
}

/**
 * The stamp of a replaced drive, whose answers do not count as a witness but which is to be given everything. Null: the
 * drive does not answer, or was not replaced.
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
  position: number,
  how: HealHow,
): Promise<MergedVersion[]> {
  const lacking: MergedVersion[] = [];
  for (const version of reading.merged.versions) {
    if (!version.holders.includes(position)) lacking.push(version);
    else if (version.header.type === 1 && (await dataState(set, reading, version, { position, how })) !== "ok")
      lacking.push(version);
  }
  return lacking;
}

/** The state of the data of a version, on a drive that has its metadata. */
export async function dataState(
  set: ErasureSet,
  reading: KeyReading,
  version: MergedVersion,
  at: { position: number; how: HealHow },
): Promise<"ok" | "missing" | "corrupt"> {
  const body = bodyOn(reading, version, at.position);
  if (body.type !== 1 || body.sizeBytes === 0) return "ok";
  const inline = reading.metas[at.position]?.inlineData(version.header.versionId);
  const file = { ...reading.key, dataDir: body.dataDir };
  const { blockSizeBytes, dataShards } = body;
  if (inline !== undefined && inline.length > 0)
    return inline.length === framedFileBytes(body.sizeBytes, blockSizeBytes, dataShards) &&
      framesAreGood(set, inline, body)
      ? "ok"
      : "corrupt";
  const drive = present(set.drives[at.position], "a drive");
  for (const [i, part] of body.partNumbers.entries()) {
    const partBytes = body.partSizes[i] ?? 0;
    const size = await drive.shardSize({ ...file, part });
    if (!size.ok || size.value === null) return "missing";
    if (size.value !== framedFileBytes(partBytes, blockSizeBytes, dataShards)) return "corrupt";
    const shape = { partBytes, blockBytes: blockSizeBytes, k: dataShards, pace: at.how.pace };
    if (at.how.deep && !(await verifyPart(set, drive, { ...file, part }, shape))) return "corrupt";
  }
  return "ok";
}

function framesAreGood(set: ErasureSet, stream: Uint8Array, body: ObjectVersion): boolean {
  const full = shardBytesOf(body.blockSizeBytes, body.dataShards);
  for (let at = 0; at < stream.length; at += 32 + full) {
    const frame = stream.subarray(at, at + 32 + full);
    if (!set.resources.codec.verify(frame.subarray(0, HASH_BYTES), frame.subarray(HASH_BYTES))) return false;
  }
  return true;
}

async function verifyPart(
  set: ErasureSet,
  drive: Drive,
  file: Parameters<Drive["readFrames"]>[0],
  part: { partBytes: number; blockBytes: number; k: number; pace: HealHow["pace"] },
): Promise<boolean> {
  const full = shardBytesOf(part.blockBytes, part.k);
  using block = await set.resources.blocks.acquire(32 + full);
  for (let b = 0; b * part.blockBytes < part.partBytes; b++) {
    const length = shardBytesOf(Math.min(part.blockBytes, part.partBytes - b * part.blockBytes), part.k);
    await part.pace?.(length);
    const outcome = await drive.readFrames(file, [
      { slot: block.bytes.subarray(0, 32 + length), offset: b * (32 + full) },
    ]);
    if (!outcome.ok) {
      await outcome.error.letsGo; // the drive may write into the block until then
      return false;
    }
  }
  return true;
}

function bodyOn(reading: KeyReading, version: MergedVersion, position: number): ReturnType<typeof decodeVersion> {
  return decodeVersion(present(reading.metas[position]?.find(version.header.versionId), "a holder's version").body);
}

interface Target {
  readonly drive: Drive;
  readonly position: number;
  /** The stamp of what the drive holds now. */
  readonly stamp: Stamp;
  readonly lacking: readonly MergedVersion[];
  /** Ids of the versions to remove (gone-versions.ts). */
  readonly gone: readonly string[];
  readonly locks: Locks;
}

/** Returns the bytes written. Null: the key changed or its lock was lost, and the drive was given nothing. */
async function healDrive(set: ErasureSet, reading: KeyReading, target: Target): Promise<number | null> {
  const op = set.resources.rng.uuid();
  const own = reading.metas[target.position];
  // A copy, because others use `own`.
  const meta = own === undefined || own === null ? XlMeta.empty() : XlMeta.decode(own.encode());
  const dataDirs: string[] = [];
  let bytes = 0;
  try {
    for (const version of target.lacking) {
      const from = version.holders.find((h) => h !== target.position) ?? target.position;
      const body = bodyOn(reading, version, from);
      if (body.type !== 1) {
        meta.putBody(encodeVersion(body), undefined, version.header);
        continue;
      }
      const shard = (body.distribution[target.position] ?? 1) - 1;
      const sources = withoutShard(shardSources(reading, version), shard);
      const fresh: ObjectVersion = { ...body, erasureIndex: shard + 1 };
      if (sources.sizeBytes === 0) meta.putBody(encodeVersion(fresh), new Uint8Array(0), version.header);
      else if (sources.inline.some((s) => s !== undefined)) {
        const stream = rebuildInline(set, sources, shard);
        bytes += stream.length;
        meta.putBody(encodeVersion(fresh), stream, version.header);
      } else {
        bytes += await rebuildFiles(set, sources, { shard, op, dataDir: body.dataDir, drive: target.drive });
        dataDirs.push(body.dataDir);
        meta.putBody(encodeVersion(fresh), undefined, version.header);
      }
    }
    for (const id of target.gone) meta.removeVersion(id);
    const taken = await commitHealed(set, reading, target, { op, dataDirs, meta: meta.encode() });
    return taken ? bytes : null;
  } finally {
    await target.drive.unstage(op);
  }
}

async function commitHealed(
  set: ErasureSet,
  before: KeyReading,
  target: Target,
  fresh: { op: string; dataDirs: readonly string[]; meta: Uint8Array },
): Promise<boolean> {
  const { key } = before;
  using lease = await target.locks.acquire(nameOf(key));
  const now = await unchanged(set, before, target);
  if (now === null || lease.lost.aborted) {
    set.resources.damage.report({ bucket: key.bucket, path: key.path, why: "differs" }); // to be healed again later
    return false;
  }
  const { stamps } = set.resources;
  const stamp = stamps.above(later(now.promised, now.stamp));
  const terms = { stamp, prior: now.stamp, promised: stamps.isShared ? now.promised : null, settles: [] };
  const take = (): ReturnType<Drive["commit"]> => target.drive.commit(key, { kind: "replace", ...fresh }, terms);
  let answer = await take();
  if (!answer.ok && answer.error.code === "NotFound") {
    // The drive came empty, or missed the creation of the bucket.
    const made = await target.drive.makeBucket(key.bucket);
    if (made.ok || made.error.code === "Exists") answer = await take();
  }
  if (!answer.ok) throw answer.error;
  if (!answer.value.accepted) return false;
  const settled = await target.drive.settle(key, stamp);
  if (!settled.ok) throw settled.error;
  return true;
}

/** What the drive has, if the key is as it was before. Null: it has changed, or is about to. */
async function unchanged(set: ErasureSet, before: KeyReading, { drive, stamp }: Target): Promise<KeyState | null> {
  const { key } = before;
  for (let look = 0; look < 2; look++) {
    const now = await drive.read(key);
    if (!now.ok) throw now.error;
    // Nothing newer may be written while an operation is in doubt: the newer stamp would say that it is decided.
    if ((await isInDoubt(set, key)) || now.value.stamp !== stamp) return null;
    const after = await readKeyPatiently(set, key);
    if (idsOf(after) !== idsOf(before)) return null;
    // A removal by another node leaves only a promise where it finds nothing. Others may be about to take it.
    const { promised } = now.value;
    const isLevel = after.states.every((state) => state === undefined || state.promised >= promised);
    if (isLevel || !set.resources.stamps.isShared) return now.value;
    const fence = set.resources.stamps.above(later(after.highest, promised));
    await set.each((one) => one.fence(key, fence));
  }
  return null;
}

function idsOf({ merged }: KeyReading): string {
  return merged.versions.map((v) => `${v.header.versionId}:${v.header.modTime}:${v.header.signature}`).join();
}
