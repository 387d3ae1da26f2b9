/**
 * Uploads: multipart uploads in MinIO's layout (docs/internals/format.md §6). `.minio.sys/multipart/<sha256 of
 * bucket/key>/<uploadDir>` holds an xl.meta with the shape of the final version, and a data directory with the parts
 * and their records. Drives keep every attempt of a part, and the newest acknowledged one counts. A Complete moves the
 * data directory into the object, and can be retried if it fails.
 *
 * Uploads that sherd creates also carry their bucket and key in MetaSys, so that they can be listed by prefix. Those
 * that MinIO created are found by their exact key only.
 */

import { assert, present } from "#base/core/assert.ts";
import { Generations } from "#base/core/generations.ts";
import { compareKeys } from "#base/core/key-order.ts";
import { nullIfUnavailable, QuorumError } from "#base/core/quorum-error.ts";
import { type DriveOutcome, nameOf, type ObjectPath, type PartNumbers } from "#store/storage/drive/drive.ts";
import { dataDirectoryName } from "#store/storage/drive/key-path.ts";
import {
  decodeUploadId,
  encodeUploadId,
  SYSTEM_BUCKET,
  uploadDirName,
  uploadInitiatedNs,
  uploadParent,
  uploadPath,
} from "#store/storage/drive/paths.ts";
import { encodePartMeta } from "#store/storage/xl-meta/part-meta.ts";
import { VERSION_TYPE } from "#store/storage/xl-meta/version-type.ts";
import { INLINE_DATA_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { decodeVersion, type ObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import type { PoolsOptions, UploadHost } from "../layout/pool-layout.ts";
import { commitChange } from "../protocol/commit-version.ts";
import { Contention } from "../protocol/contention.ts";
import { inPool } from "../read/key-locator.ts";
import { type PlacedVersion, placeOf, storedVersion } from "../read/locate.ts";
import { isCorruptMetaError, isUnrecoverable } from "../repair/clear-damage.ts";
import { UPLOAD_ENDED } from "../repair/heal-upload.ts";
import {
  agreedParts,
  type DriveParts,
  layoutOf,
  type UploadLocation,
  verifyUnchanged,
} from "../repair/upload-parts.ts";
import { namesInTime, namesOnQuorum } from "../set/directory-names.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { takeUntil } from "../set/overdue-calls.ts";
import { pollDrives } from "../set/query-drives.ts";
import { countAvailable, isOnline, majorityOf, parityFor, quorumsOf, writeQuorum } from "../set/quorum.ts";
import { writeToQuorum } from "../set/write-to-drives.ts";
import type {
  Committed,
  CompleteRequest,
  Staged,
  Store,
  StoredVersion,
  UploadPart,
  UploadRef,
  UploadState,
} from "../store.ts";
import { putChanges, requireSpareCopy } from "../write/change-version.ts";
import { isCodingOf, type StagedShards } from "../write/staged-shards.ts";
import { findListedUpload, findUpload } from "./find-upload.ts";
import { stageUpload } from "./stage-upload.ts";

const BUCKET_KEY = "x-minio-internal-sherd-upload-bucket";
const KEY_KEY = "x-minio-internal-sherd-upload-key";
const TEXT = new TextEncoder();
const ENDED_MAX = 8192;
const NAMES_MAX = 32_768;
const READS_AT_ONCE = 16;
/** Length of a UUID as text. The name of an upload's directory begins with its UUID. */
const UUID_LENGTH = 36;
/** Names the sweep in BackgroundWork. No bucket has this name. */
const SWEEP = "/uploads";
const SWEEP_WAIT_MS = 2000;

export interface Named {
  readonly bucket: string;
  readonly key: string;
}

/** `multipart/<parent>` on a set: it holds the uploads of one key. */
interface Folder extends Named {
  readonly set: ErasureSet;
  readonly parent: string;
}

export class Uploads {
  /** Paths of recently ended uploads. A slow or offline drive may still show them. */
  private readonly ended = new Generations<true>(ENDED_MAX);
  /** Bucket -> tests for the uploads that the next sweep aborts. */
  private pendingAborts = new Map<string, readonly ((upload: UploadState) => boolean)[]>();
  private isSweeping = false;
  /** Folder -> bucket and key. A folder is named by their hash, so an entry is never stale. */
  private readonly names = new Generations<Named>(NAMES_MAX);

  constructor(
    private readonly pools: UploadHost,
    private readonly options: PoolsOptions,
  ) {}

  /** Creates an upload. Throws QuorumError if too few drives can store it. */
  async create(request: Parameters<Store["createUpload"]>[0]): Promise<UploadState> {
    const object = await placeOf(this.pools, request.bucket, request.key);
    const set = await this.pools.placeNew(object);
    const { stamps, rng } = set.resources;
    const initiatedNs = stamps.above(0n);
    const uuid = rng.uuid();
    const uploadDir = uploadDirName(uuid, initiatedNs);

    const m = parityFor(set, set.classParity(request.bucket, request.storageClass));
    const place: UploadLocation = {
      set,
      path: uploadPath(request.bucket, request.key, uploadDir),
      dataDir: dataDirectoryName(uuid),
      k: set.size - m,
      parity: m,
      dist: set.distribution(object),
    };

    const metaSys = new Map([
      ...request.metaSys,
      [BUCKET_KEY, TEXT.encode(request.bucket)] as const,
      [KEY_KEY, TEXT.encode(request.key)] as const,
    ]);
    const version = {
      versionId: request.versionId,
      dataDir: place.dataDir,
      k: place.k,
      m,
      dist: place.dist,
      sizeBytes: 0,
      parts: [],
      metaUsr: request.metaUsr,
      metaSys,
    };
    const changesAt = putChanges(version, () => ({ kind: "inline", bytes: new Uint8Array(0) }));

    const quorums = quorumsOf({ kind: "shardless", k: place.k, available: countAvailable(set) }, set);
    const missedBy = requireSpareCopy(set, quorums);
    const plan = { key: systemKey(place.path), quorums, changesAt, reading: null, wantsAll: true, missedBy };
    await commitChange(set, plan, this.pools.background);

    const uploadId = encodeUploadId(this.options.deploymentId, uploadDir);
    return {
      ref: { bucket: request.bucket, key: request.key, uploadId, handle: place },
      initiatedNs,
      versionId: request.versionId,
      metaUsr: request.metaUsr,
      metaSys: request.metaSys,
    };
  }

  /** Finds an open upload, or returns null. Throws QuorumError if a pool that may have the upload cannot be read. */
  async open(bucket: string, key: string, uploadId: string): Promise<UploadState | null> {
    const uploadDir = decodeUploadId(uploadId);
    if (uploadDir === null) return null;

    const path = uploadPath(bucket, key, uploadDir);
    const sets = this.pools.setsOf(await placeOf(this.pools, bucket, key));

    let failure: unknown = null;
    for (const set of sets) {
      try {
        const found = this.ended.peek(path) ? undefined : await findUpload(this.pools, set, systemKey(path));
        if (found !== undefined) return stateOf(found, { bucket, key, uploadId, path });
      } catch (error) {
        if (!(error instanceof QuorumError) || sets.length === 1) throw error;
        failure = inPool(error, set); // an upload lies in one pool, which may be a later one
      }
    }

    if (failure !== null) throw failure;
    return null;
  }

  /**
   * The version that an upload has become; null = there is none. It has the upload's data directory. Throws QuorumError
   * if too few drives respond.
   */
  async completed(bucket: string, key: string, uploadId: string): Promise<StoredVersion | null> {
    const uploadDir = decodeUploadId(uploadId);
    if (uploadDir === null) return null;

    const dataDir = dataDirectoryName(uploadDir.slice(0, UUID_LENGTH));
    const object = await placeOf(this.pools, bucket, key);
    const { versions } = await this.pools.locate(object);
    for (const [i, { reading, merged }] of versions.entries()) {
      const version = storedVersion(reading, merged, { isLatest: i === 0, versionCount: versions.length });
      if (isCodingOf(version.dataDir, dataDir)) return version;
    }
    return null;
  }

  /** Yields the uploads with a prefix, as Store.listUploads describes. Throws QuorumError if too few drives respond. */
  async *list(
    bucket: string,
    prefix: string,
    pause: () => Promise<void>,
    skips: (key: string) => boolean,
  ): AsyncGenerator<UploadState> {
    const isWanted = (found: Named): boolean => found.bucket === bucket && found.key.startsWith(prefix);
    const folders = await this.folders(isWanted, { bucket, key: prefix }, pause);
    for (const folder of folders.sort((a, b) => compareKeys(a.key, b.key))) {
      if (!skips(folder.key)) yield* this.uploadsIn(folder, pause);
    }
  }

  /**
   * The folders of the wanted keys. `guess`: a name to try for MinIO's uploads, which do not record theirs. The sweep
   * has none, and skips folders that cannot be read.
   */
  private async folders(
    isWanted: (found: Named) => boolean,
    guess: Named | null,
    pause: () => Promise<void>,
  ): Promise<Folder[]> {
    const exact = guess === null ? null : uploadParent(guess.bucket, guess.key);
    const folders: Folder[] = [];
    for (const set of this.pools.activeSets) {
      const add = (parent: string, named: Named | null): void => {
        if (named !== null && isWanted(named)) folders.push({ ...named, set, parent });
      };

      const unknown: string[] = [];
      for await (const parent of namesInTime(set, SYSTEM_BUCKET, "multipart")) {
        const named = parent === exact ? guess : (this.names.get(parent) ?? null);
        if (named === null) unknown.push(parent);
        else add(parent, named);
      }

      for (let at = 0; at < unknown.length; at += READS_AT_ONCE) {
        await pause();
        const some = unknown.slice(at, at + READS_AT_ONCE);
        const learning = some.map(async (parent) => add(parent, await this.learnName(set, parent)));
        await Promise.all(guess === null ? learning.map((one) => one.catch(nullIfUnavailable)) : learning);
      }
    }
    return folders;
  }

  /** Reads the name of a folder from one of its uploads. */
  private async learnName(set: ErasureSet, parent: string): Promise<Named | null> {
    for await (const uploadDir of namesInTime(set, SYSTEM_BUCKET, `multipart/${parent}`)) {
      const path = `multipart/${parent}/${uploadDir}`;
      const named = await this.nameOf(set, path);
      if (named === null) continue;
      this.names.set(parent, named);
      return named;
    }
    return null;
  }

  private async *uploadsIn(folder: Folder, pause: () => Promise<void>): AsyncGenerator<UploadState> {
    const { set, bucket, key, parent } = folder;
    for await (const uploadDir of namesInTime(set, SYSTEM_BUCKET, `multipart/${parent}`)) {
      await pause();

      const uploadId = encodeUploadId(this.options.deploymentId, uploadDir);
      const path = `multipart/${parent}/${uploadDir}`;
      const found = this.ended.peek(path) ? undefined : await findListedUpload(set, systemKey(path));
      const state = found === undefined ? null : stateOf(found, { bucket, key, uploadId, path });
      if (state !== null) yield state;
    }
  }

  /** Yields the MetaSys of every open upload, including MinIO's uploads, which `list` misses. Throws QuorumError. */
  async *metadata(): AsyncGenerator<StoredVersion["metaSys"]> {
    for (const set of this.pools.activeSets) {
      for await (const parent of namesOnQuorum(set, SYSTEM_BUCKET, "multipart")) yield* this.metadataIn(set, parent);
    }
  }

  private async *metadataIn(set: ErasureSet, parent: string): AsyncGenerator<StoredVersion["metaSys"]> {
    for await (const uploadDir of namesOnQuorum(set, SYSTEM_BUCKET, `multipart/${parent}`)) {
      const path = `multipart/${parent}/${uploadDir}`;
      const found = this.ended.peek(path) ? undefined : await findListedUpload(set, systemKey(path));
      if (found === undefined) continue;

      yield storedVersion(found.reading, found.merged, { isLatest: true, versionCount: 1 }).metaSys;
    }
  }

  /**
   * Reads the bucket and key of the upload at a path. Returns null if there is no such upload, or it does not record
   * its name. Throws QuorumError if too few drives respond.
   */
  async nameOf(set: ErasureSet, path: string): Promise<Named | null> {
    if (this.ended.peek(path)) return null;
    const found = await findListedUpload(set, systemKey(path));
    if (found === undefined) return null;

    const { metaSys } = storedVersion(found.reading, found.merged, { isLatest: true, versionCount: 1 });
    const bucket = metaSys.get(BUCKET_KEY);
    const key = metaSys.get(KEY_KEY);
    if (bucket === undefined || key === undefined) return null;
    return { bucket: Buffer.from(bucket).toString(), key: Buffer.from(key).toString() };
  }

  /**
   * Aborts the chosen uploads of a bucket, as Store.abortUploads describes. Requests that come during a scan share the
   * next one.
   */
  async abortAll(bucket: string, shouldAbort: (upload: UploadState) => boolean): Promise<void> {
    const { background, activeSets } = this.pools;
    this.pendingAborts.set(bucket, [...(this.pendingAborts.get(bucket) ?? []), shouldAbort]);
    if (!this.isSweeping) background.track(this.sweep(), SWEEP);
    await background.finished(SWEEP, SWEEP_WAIT_MS, (activeSets[0] as ErasureSet).clock);
  }

  private async sweep(): Promise<void> {
    const { clock } = this.pools.activeSets[0] as ErasureSet;
    this.isSweeping = true;
    try {
      while (this.pendingAborts.size > 0) {
        const batch = this.pendingAborts;
        this.pendingAborts = new Map();

        const isWanted = ({ bucket }: Named): boolean => batch.has(bucket);
        const pause = (): Promise<void> => clock.yieldNow();
        const abortIn = async (folder: Folder): Promise<void> => {
          for await (const upload of this.uploadsIn(folder, pause)) {
            if (batch.get(folder.bucket)?.some((shouldAbort) => shouldAbort(upload))) await this.abort(upload.ref);
          }
        };

        // An upload without a quorum is removed later, as stale.
        for (const folder of await this.folders(isWanted, null, pause)) await abortIn(folder).catch(nullIfUnavailable);
      }
    } finally {
      this.isSweeping = false;
    }
  }

  /** Stores staged data as a part. Throws QuorumError if too few drives store the part, or the upload has ended. */
  async putPart(ref: UploadRef, staged: Staged, part: Omit<UploadPart, "modTimeNs">): Promise<UploadPart> {
    const place = ref.handle as UploadLocation;
    const shards = staged as StagedShards;
    using _ = await this.pools.locks.acquire(`${SYSTEM_BUCKET}/${place.path}`);
    this.requireOpen(place);

    for (;;) {
      const { fastQuorum: wanted } = await shards.makeRedundant();
      const { record, holders } = await sendPart(place, shards, part, wanted);
      assert(!this.ended.peek(place.path), "an upload does not end on this node while it stores a part");
      noteMissed(place, holders, []);
      if (holders.length >= wanted) return record;

      // Drives dropped out after the part was staged. It is re-encoded with more parity, if that gains a spare shard.
      shards.exclude([...place.set.positions].filter((position) => !holders.includes(position)));
      const left = shards.drivesWanted();
      if (left !== null) {
        if (holders.length >= left) return record;
        throw new QuorumError("WriteQuorum", `part ${part.number}: ${holders.length} of ${left} needed drives`);
      }

      // A node may have died between the responses of two of its drives. Every source must respond again to `verify`.
      const sources = holders.filter((position) => isOnline(place.set.drives[position] ?? null));
      const verify = (): Promise<void> => verifyUnchanged(place, [record], () => sources);
      shards.movedTo({ layoutOf: () => layoutOf(place, record, sources), verify });
    }
  }

  /**
   * The parts of an upload: for each number, the newest attempt on which enough drives agree. Throws QuorumError if
   * unresponsive drives, or those with a damaged record, may have other parts.
   */
  async listParts(ref: UploadRef, only?: PartNumbers): Promise<readonly UploadPart[]> {
    const first = await this.readParts(ref, only);
    if (first.isPlain) return first.parts;

    // Drives with an in-doubt Complete show no parts. They get them back if it is rolled back.
    const { set } = ref.handle as UploadLocation;
    const object = await placeOf(this.pools, ref.bucket, ref.key);
    using _ = await this.pools.locks.acquire(nameOf(object));
    const isResolved = await new Contention(set, object).clear(this.pools.background);
    if (!isResolved) {
      throw new QuorumError("ReadQuorum", `a write of ${nameOf(object)} is in doubt and cannot be resolved yet`);
    }

    return (await this.readParts(ref, only)).parts;
  }

  /**
   * Reads the parts on which the drives agree. `isPlain`: no drive reports more parts than the agreed ones, or none of
   * them.
   */
  private async readParts(
    ref: UploadRef,
    only?: PartNumbers,
  ): Promise<{ readonly parts: readonly UploadPart[]; readonly isPlain: boolean }> {
    const place = ref.handle as UploadLocation;
    const { set, path, dataDir } = place;
    const responses: DriveParts[] = [];
    const take = (_: number, outcome: DriveOutcome<DriveParts>): void => {
      if (outcome.ok) responses.push(outcome.value);
    };

    const slow = await pollDrives(set, (drive) => drive.readParts(path, dataDir, only), take);
    let agreed = agreedParts(place, responses);
    if (!agreed.isCertain) {
      await takeUntil(slow, take, () => agreedParts(place, responses).isCertain);
      agreed = agreedParts(place, responses);
    }

    const { parts, isCertain } = agreed;
    if (!isCertain) {
      throw new QuorumError("ReadQuorum", `too few drives can confirm the parts of ${ref.bucket}/${ref.key}`);
    }

    const isOdd = ({ size }: DriveParts): boolean => size > parts.length || (size === 0 && parts.length > 0);
    return { parts, isPlain: !responses.some(isOdd) };
  }

  /**
   * Makes the object and removes the upload. The upload is gone for every client before this resolves, because a part
   * that came later would be acknowledged and lost. Throws like `Store.commit`, and QuorumError if the upload has
   * ended.
   */
  async complete(request: CompleteRequest): Promise<Committed> {
    const place = request.ref.handle as UploadLocation;
    using _ = await this.pools.locks.acquire(`${SYSTEM_BUCKET}/${place.path}`);
    this.requireOpen(place);

    const committed = await this.commitParts(request, place);
    this.ended.set(place.path, true);
    try {
      await this.remove(place);
    } catch (error) {
      if (!(error instanceof QuorumError)) throw error;
      this.pools.background.track(this.remove(place)); // the object is committed already
    }

    if (committed === null) throw new QuorumError("WriteQuorum", "the upload has ended");
    return committed;
  }

  /** Checks that the upload has not ended, and throws QuorumError otherwise. The caller holds the upload's lock. */
  private requireOpen({ path }: UploadLocation): void {
    if (this.ended.peek(path)) throw new QuorumError("WriteQuorum", "the upload has ended");
  }

  /**
   * Commits a put whose data are the upload's parts. Returns null if the upload is completed already. The caller holds
   * the upload's lock.
   */
  private async commitParts(request: CompleteRequest, place: UploadLocation): Promise<Committed | null> {
    if (request.reads !== "none") return await this.commitReading(request, place, request.reads);

    try {
      return await this.commitReading(request, place, "latest");
    } catch (error) {
      if (!isCorruptMetaError(error)) throw error;

      const object = await placeOf(this.pools, request.ref.bucket, request.ref.key);
      if (!(await isUnrecoverable(this.pools.setsOf(object), object))) throw error;

      // The read only looks for an earlier Complete, whose version would be lost too. Without the read, the upload
      // replaces the damaged xl.meta as a PUT does, so that a large object can be restored from a backup (ADR 0018).
      return await this.commitReading(request, place, "none");
    }
  }

  /** Makes one attempt of `commitParts`, which reads the key as `reads` specifies. */
  private async commitReading(
    request: CompleteRequest,
    place: UploadLocation,
    reads: CompleteRequest["reads"],
  ): Promise<Committed | null> {
    const { ref, versionId, isVersioned = false, signal } = request;
    await using staged = await stageUpload(place, request.parts);

    return await this.pools.commit({
      bucket: ref.bucket,
      key: ref.key,
      reads,
      isVersioned,
      signal,
      decide(current, versionOf) {
        // Re-encoded parts stay in the upload, so the drives would not stop a second Complete on another node.
        if (isCodingOf(versionOf(versionId)?.dataDir ?? "", place.dataDir)) return null;
        return request.decide(request.reads === "none" ? null : current, versionOf, staged);
      },
    });
  }

  /** Removes an upload and its parts. Throws QuorumError if too few drives remove it. */
  async abort(ref: UploadRef): Promise<void> {
    const place = ref.handle as UploadLocation;
    using _ = await this.pools.locks.acquire(`${SYSTEM_BUCKET}/${place.path}`);
    await this.remove(place);
    this.ended.set(place.path, true);
  }

  private async remove(place: UploadLocation): Promise<void> {
    const { set, path } = place;
    const done = await writeToQuorum(set, "remove the upload", {
      positions: set.present(),
      needed: majorityOf(set.size),
      call: (drive) => drive.removeUpload(path),
    });
    noteMissed(place, done, [UPLOAD_ENDED]);
  }
}

/** Decodes the state of an upload. Returns null if the xl.meta does not belong to an upload. */
function stateOf(found: PlacedVersion, upload: Named & { uploadId: string; path: string }): UploadState | null {
  const { set } = found;
  const version = storedVersion(found.reading, found.merged, { isLatest: true, versionCount: 1 });
  const holder = present(found.merged.holders[0], "a holder");
  const stored = present(found.reading.metas[holder]?.find(version.versionId), "the upload's version");
  const body = decodeVersion(stored.body);
  if (body.type !== VERSION_TYPE.object) return null;

  const metaSys = new Map(
    [...version.metaSys].filter(([name]) => name !== BUCKET_KEY && name !== KEY_KEY && name !== INLINE_DATA_KEY),
  );
  const place: UploadLocation = {
    set,
    path: upload.path,
    dataDir: body.dataDir,
    k: body.dataShards,
    parity: body.parityShards,
    dist: (body as ObjectVersion).distribution,
  };

  const uploadDir = upload.path.slice(upload.path.lastIndexOf("/") + 1);
  return {
    ref: { bucket: upload.bucket, key: upload.key, uploadId: upload.uploadId, handle: place },
    initiatedNs: uploadInitiatedNs(uploadDir) ?? version.modTimeNs,
    versionId: version.versionId,
    metaUsr: version.metaUsr,
    metaSys,
  };
}

/**
 * Moves a staged part into its upload. `holders`: the drives that stored it. Throws QuorumError below the write quorum.
 */
async function sendPart(
  { set, path, dataDir, parity }: UploadLocation,
  { shards, k }: StagedShards,
  part: Omit<UploadPart, "modTimeNs">,
  wanted: number,
): Promise<{ readonly record: UploadPart; readonly holders: readonly number[] }> {
  const modTime = set.resources.stamps.above(0n);
  const coding = shards.parity === parity ? {} : { parity: shards.parity };
  const { etag, number, sizeBytes, actualBytes, checksums } = part;
  const meta = encodePartMeta({ etag, number, sizeBytes, actualBytes, modTime, index: null, checksums, ...coding });

  const holders = await writeToQuorum(set, `part ${number}`, {
    positions: [...shards.holders],
    needed: writeQuorum(k, shards.parity),
    wanted,
    call: (drive) => drive.putPart({ op: shards.op, uploadPath: path, dataDir, part: number, meta }),
  });
  return { record: { ...part, modTimeNs: modTime, ...coding }, holders };
}

/** The time when an upload began, in ns since 1970; null = the id is not valid. */
export function initiatedNsOf(uploadId: string): bigint | null {
  const uploadDir = decodeUploadId(uploadId);
  return uploadDir === null ? null : uploadInitiatedNs(uploadDir);
}

function systemKey(path: string): ObjectPath {
  return { bucket: SYSTEM_BUCKET, path };
}

/**
 * Records a hint for every drive that is not in `done`, so that `healKey` brings it up to date. The stamp is taken now:
 * a heal that is already running clears the hints up to the stamp that it saw, and may not have seen this change.
 */
function noteMissed({ set, path }: UploadLocation, done: readonly number[], removed: readonly string[]): void {
  const missed = [...set.positions].filter((position) => !done.includes(position));
  if (missed.length > 0) {
    set.hints?.addHint({ key: systemKey(path), stamp: set.resources.stamps.above(0n), removed }, missed);
  }
}

/** Whether the text has the form of an upload ID, whether or not that upload exists. */
export function isUploadId(text: string): boolean {
  return decodeUploadId(text) !== null;
}
