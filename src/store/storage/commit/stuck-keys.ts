/**
 * StuckKeys: the keys that cannot be applied although the drive works, for example because another user owns a parent
 * folder. The records of stuck keys stay in the commit log and are retried. Clients can read and delete the keys as
 * usual.
 *
 * A commit normally does not test the key's path, because the test would slow down small writes. Paths are tested only
 * below top-level folders that already have a stuck key, so that no more keys get stuck there.
 */

import { good } from "#base/core/fan-out.ts";
import type { Clock } from "#base/sys/clock.ts";
import { Errno, Ignore, step } from "#base/sys/disk.ts";
import { type Change, DriveError, nameOf, type ObjectPath, type Stamp } from "../drive/drive.ts";
import { dataDirectoryName } from "../drive/key-path.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { CommitLog } from "../log/commit-log.ts";
import type { LogImages } from "../log/log-images.ts";
import type { CommitRecord } from "../log/log-record.ts";
import type { Overlay, OverlayEntry } from "../log/overlay.ts";

export const STUCK_RETRY_MS = 30_000;
/** A bucket with this many stuck keys rejects further keys, because `probe` misses obstacles like immutable files. */
const KEYS_PER_BUCKET_MAX = 10_000;
const PROBE_ATTEMPTS = 4;
const NO_OPERATION = { prev: null, prevStamp: 0n, fastQuorum: 0, basis: 0, newDirs: [], oldDirs: [] };

export interface StuckKey {
  readonly key: ObjectPath;
  readonly errno: number;
}

interface Failure extends StuckKey {
  readonly stamp: Stamp;
  /** In the clock's elapsed milliseconds. */
  failedMs: number;
}

export class StuckKeys {
  size = 0;
  /** The path components of all stuck keys. They account for at most this many of the overlay's directories. */
  components = 0;
  /** By bucket, and then by the key's name. No bucket's map is empty. */
  private readonly buckets = new Map<string, Map<string, Failure>>();
  /** The top folders in which keys have got stuck, by bucket. */
  private readonly folders = new Map<string, Set<string>>();

  constructor(
    private readonly parts: {
      readonly files: DriveFiles;
      readonly overlay: Overlay;
      readonly images: LogImages;
      readonly clock: Clock;
    },
  ) {}

  /** The key that has been stuck longest in the first such bucket; undefined = there is none. */
  get first(): StuckKey | undefined {
    return this.buckets.values().next().value?.values().next().value;
  }

  hasAnyIn(bucket: string): boolean {
    return this.size > 0 && this.buckets.has(bucket);
  }

  has({ key, name }: OverlayEntry): boolean {
    return this.size > 0 && this.buckets.get(key.bucket)?.has(name) === true;
  }

  /** True if this state of the key has failed too recently to be tried again. */
  isAwaitingRetry({ key, name, stamp }: OverlayEntry): boolean {
    const failure = this.size === 0 ? undefined : this.buckets.get(key.bucket)?.get(name);
    return failure?.stamp === stamp && this.parts.clock.elapsedMs() - failure.failedMs < STUCK_RETRY_MS;
  }

  /** Lets every key be tried again at once. */
  allowRetries(): void {
    for (const ofBucket of this.buckets.values()) {
      for (const failure of ofBucket.values()) failure.failedMs = Number.NEGATIVE_INFINITY;
    }
  }

  add({ key, name, stamp }: OverlayEntry, errno: number): void {
    const ofBucket = this.buckets.get(key.bucket) ?? new Map<string, Failure>();
    this.buckets.set(key.bucket, ofBucket);
    this.folders.set(key.bucket, (this.folders.get(key.bucket) ?? new Set<string>()).add(topFolderOf(key)));

    if (!ofBucket.has(name)) {
      this.size++;
      this.components += key.path.split("/").length;
    }
    ofBucket.set(name, { key, errno, stamp, failedMs: this.parts.clock.elapsedMs() });
  }

  delete({ key, name }: OverlayEntry): void {
    const ofBucket = this.size === 0 ? undefined : this.buckets.get(key.bucket);
    if (ofBucket?.delete(name) !== true) return;

    this.size--;
    this.components -= key.path.split("/").length;
    if (ofBucket.size > 0) return;

    this.buckets.delete(key.bucket);
    this.folders.delete(key.bucket);
  }

  /**
   * Appends a copy of a settled entry's record. The key must be locked. The image moves to a file, because many stuck
   * keys would otherwise fill the log. Returns null, "NoSpace" if the log has no room, or the drive's error.
   */
  async relocate(entry: OverlayEntry, log: CommitLog): Promise<DriveError | null> {
    const { overlay, images, files } = this.parts;
    const { key, name, stamp } = entry;

    const meta = await images.read(entry.image);
    if (!meta.ok) return meta.error;
    const stored = meta.value === null ? good(null) : await images.storeInFile(meta.value, entry.image);
    if (!stored.ok) return stored.error;

    // `heals` makes the record valid without a settle.
    const image = stored.value;
    const record: CommitRecord = { ...NO_OPERATION, type: "commit", heals: true, key, stamp, image };

    // Waiting for room would deadlock, because the pass that frees segments is waiting for this relocation.
    if (!log.hasRoomFor(record)) {
      images.disown(record, log.durableSequence);
      return files.error("relocate a record", Errno.ENOSPC);
    }

    return await log.appendUrgent(image === null ? { type: "remove", key } : record, (location) => {
      overlay.set({ ...(overlay.get(name) ?? entry), image: images.of(image, location, 0), location }, true);
    });
  }

  /** Checks a change to a bucket with stuck keys. Returns "Denied" if the change would get stuck too, or else null. */
  async refusal(key: ObjectPath, change: Change): Promise<DriveError | null> {
    const { files, overlay } = this.parts;
    const hasData = change.kind === "replace" || (change.kind === "put" && change.data.kind !== "none");
    if (!hasData && overlay.get(nameOf(key)) !== undefined) return null;

    const ofBucket = this.buckets.get(key.bucket);
    const isCrowded = ofBucket !== undefined && ofBucket.size >= KEYS_PER_BUCKET_MAX;
    if (!isCrowded && this.folders.get(key.bucket)?.has(topFolderOf(key)) !== true) return null;

    const errno = isCrowded ? (ofBucket.values().next().value as Failure).errno : await this.probe(key);
    if (errno === 0) return null;

    const { message, detail, code } = files.error(`write ${nameOf(key)}`, errno);
    const mayMakeSpace = code === "NoSpace" && !hasData && !isCrowded;
    return mayMakeSpace ? null : new DriveError("Denied", message, detail);
  }

  /** Moves an empty folder into the key's directory, and removes both again. Returns the errno, or 0. */
  private async probe(key: ObjectPath): Promise<number> {
    const { files } = this.parts;
    const directory = files.objectDirectory(key);
    const base = files.baseDirectory(key);
    const tmp = files.newTmpPath();
    const target = `${directory}/${dataDirectoryName(tmp.slice(tmp.lastIndexOf("/") + 1))}`;

    const write = [step.mkdir(tmp), step.mkdirPath(directory, base), step.rename(tmp, target)];
    const undo = [step.rmdir(tmp, Ignore.any), step.rmdir(target, Ignore.any), step.rmdirUp(directory, base)];

    for (let attempt = 1; ; attempt++) {
      const { error } = await files.disk.run(write);
      await files.disk.run(undo);
      // Retry after ENOENT. Race: (1) the probe creates the key's directory; (2) the removal of another key deletes the
      // empty directory; (3) the rename fails. Without the retry, a valid write would be denied.
      if (error !== Errno.ENOENT || attempt === PROBE_ATTEMPTS) return error;
    }
  }
}

/** Returns the first component of the key's path with the slash, or "" if the path has only one component. */
function topFolderOf({ path }: ObjectPath): string {
  return path.slice(0, path.indexOf("/") + 1);
}
