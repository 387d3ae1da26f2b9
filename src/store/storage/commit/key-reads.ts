/**
 * KeyReads: a drive's view of a key: the xl.meta in its commit log, or else the one in its directory tree. Each read
 * has a synchronous fast path from memory (including the page cache) and a slow path that waits for the disk. Both
 * build their result with `stateShown`.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { Generations } from "#base/core/generations.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { Errno, step } from "#base/sys/disk.ts";
import {
  DriveError,
  type DriveOutcome,
  type KeyState,
  type NewDirectory,
  NOT_IN_MEMORY,
  nameOf,
  type ObjectPath,
  type Stamp,
  withDoubtTerms,
} from "../drive/drive.ts";
import { errnoText } from "../drive/errno-text.ts";
import { type KeyMemory, later } from "../drive/key-memory.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { LogImages } from "../log/log-images.ts";
import type { Overlay, OverlayEntry } from "../log/overlay.ts";
import { stampOf } from "../xl-meta/xl-meta.ts";

/** How many keys keep their `isRestored` flag (R3). Flagging half as many keys takes far longer than any read. */
const RESTORED_MAX = 8192;
const RECENT_MAX = 64;
const RECENT_BYTES_MAX = 16 * 1024;

export interface KeyReadsParts {
  readonly files: DriveFiles;
  readonly overlay: Overlay;
  readonly images: LogImages;
  readonly memory: KeyMemory;
}

/**
 * Builds the state that a drive reports. `entry`: the key's entry in the commit log; without one the directory tree is
 * authoritative. `meta`: the xl.meta found. `before`: the xl.meta that an in-doubt operation replaced. `known`,
 * `promised`: the stamps that the drive remembers.
 */
export function stateShown(
  entry: Pick<OverlayEntry, "stamp" | "doubt"> | undefined,
  meta: Uint8Array | null,
  before: Uint8Array | null,
  known: Stamp,
  promised: Stamp,
): KeyState {
  if (entry === undefined) return { meta, stamp: later(known, stampOf(meta)), prev: null, promised };

  const { stamp, doubt } = entry;
  if (doubt === null) return { meta, stamp, prev: null, promised };
  const state = { meta, stamp, prev: { meta: before, stamp: doubt.prev.stamp }, promised };
  return withDoubtTerms(state, doubt.fastQuorum, doubt.basis);
}

export class KeyReads {
  /** Per-key locks, held while a key is changed. */
  protected readonly locks = processLocks();
  private readonly recent = new RecentReads();
  /** Keys that have gone back to an older state. They stay after a later change, which may be a heal or a late one. */
  protected readonly restored = new Generations<true>(RESTORED_MAX);

  private lastDenied: { readonly key: ObjectPath; readonly errno: number } | null = null;

  constructor(protected readonly parts: KeyReadsParts) {}

  /** The last key whose xl.meta this process had no permission to read, unless it is known to be readable now. */
  get unreadable(): KeyReads["lastDenied"] {
    const { lastDenied } = this;
    return lastDenied !== null && this.parts.files.readMetaNow(lastDenied.key) === undefined ? lastDenied : null;
  }

  /** Implements Drive.read. */
  read(key: ObjectPath): Promise<DriveOutcome<KeyState>> {
    const state = this.readNow(key);
    return state === null ? this.wait(key, "read") : Promise.resolve(good(state));
  }

  /** Waits for a change in progress on the key, and blocks further ones until disposed. */
  lock(key: ObjectPath): Promise<Disposable> {
    return this.locks.acquire(nameOf(key));
  }

  /** Implements LocalAccess.readNow. */
  readNow(key: ObjectPath): KeyState | null {
    const name = nameOf(key);
    const entry = this.parts.overlay.get(name);
    const state = this.stateNow(key, name, entry);
    if (state !== null && entry !== undefined && entry.doubt === null) this.recent.keep(entry, state.meta);
    return state;
  }

  /** Implements LocalAccess.copyNow. */
  copyNow(key: ObjectPath, into: Uint8Array): number {
    const { overlay, images, files } = this.parts;
    const name = nameOf(key);
    if (this.isRestored(name)) return -1;

    const entry = overlay.get(name);
    if (entry === undefined) return files.copyMetaNow(key, into);
    if (entry.image === null || entry.doubt !== null || entry.arriving !== null) return -1;
    return images.copyNow(entry.image, into);
  }

  /** Implements LocalAccess.copy. */
  async copy(key: ObjectPath, into: Uint8Array): Promise<DriveOutcome<number>> {
    const known = this.copyNow(key, into);
    if (known !== NOT_IN_MEMORY) return good(known);

    const { overlay, images, files } = this.parts;
    const name = nameOf(key);
    const entry = overlay.get(name);
    const { drops } = overlay;
    const image = entry?.image;
    const copied = await (image?.kind === "segment" ? images.copy(image, into) : files.copyMeta(key, into));

    // Discard the copy if the entry has changed. `wait` describes the two races.
    const isSame = overlay.get(name) === entry && (entry !== undefined || overlay.drops === drops);
    return isSame ? copied : good(-1);
  }

  /** Like `readNow`, for a write. Reuses an xl.meta that was just read. */
  protected readToChange(key: ObjectPath, name: string): KeyState | null {
    const entry = this.parts.overlay.get(name);
    const meta = entry === undefined || entry.doubt !== null ? undefined : this.recent.take(entry);
    return meta === undefined ? this.stateNow(key, name, entry) : this.shown(name, entry, meta, null);
  }

  /**
   * The state of a key with an empty `meta`, if the log has the key settled with only this version, inline. Removing
   * the version needs no read then. Else null.
   */
  protected stateOfInline(name: string, versionId: string): KeyState | null {
    const entry = this.parts.overlay.get(name);
    if (entry?.image?.kind !== "segment" || entry.doubt !== null || entry.arriving !== null) return null;
    return entry.image.inlineVersion === versionId ? this.shown(name, entry, UNREAD, null) : null;
  }

  private stateNow(key: ObjectPath, name: string, entry: OverlayEntry | undefined): KeyState | null {
    const { images, files } = this.parts;
    if (entry !== undefined && entry.arriving !== null) return null;

    const meta = entry === undefined ? files.readMetaNow(key) : images.readNow(entry.image);
    const before = entry === undefined || entry.doubt === null ? null : images.readNow(entry.doubt.prev.image);
    return meta === undefined || before === undefined ? null : this.shown(name, entry, meta, before);
  }

  /**
   * Reads a key, waiting for the disk and for data that is being moved into place. A rollback does not wait for the
   * data of the operation that it undoes.
   */
  protected async wait(key: ObjectPath, purpose: "read" | "commit" | "rollBack"): Promise<DriveOutcome<KeyState>> {
    const { overlay, images, files } = this.parts;
    const name = nameOf(key);
    for (;;) {
      const entry = overlay.get(name);
      if (entry !== undefined) {
        const missing = purpose === "rollBack" || entry.arriving === null ? null : await this.awaitData(entry);
        if (missing !== null) return bad(missing);

        const meta = await images.read(entry.image);
        const before = entry.doubt === null || !meta.ok ? NOTHING : await images.read(entry.doubt.prev.image);

        // Retry if the key's record has changed. Race: (1) the read waits for the disk; (2) the key is applied or
        // changed; (3) a checkpoint frees the record, so the segment is reused or the image file is removed. Without
        // the retry, the read could return wrong bytes, or report a healthy log as damaged.
        const now = overlay.get(name);
        if (now !== entry && now?.location !== entry.location) continue;

        if (!meta.ok) return meta;
        if (!before.ok) return before;
        return good(this.shown(name, entry, meta.value, before.value));
      }

      const { drops } = overlay;
      const meta = await files.waitForMeta(key);
      // Retry if the key may have been applied. Race: (1) the read finds no overlay entry; (2) the key is committed;
      // (3) a pass writes the xl.meta during the read. Without the retry, the read could return a partial file.
      if (overlay.get(name) !== undefined || overlay.drops !== drops) continue;

      const errno = meta.ok ? 0 : meta.error.detail["errno"];
      if (errno === Errno.EACCES || errno === Errno.EPERM) this.lastDenied = { key, errno };
      else if (this.lastDenied !== null && nameOf(this.lastDenied.key) === name) this.lastDenied = null;

      // There is a directory named xl.meta, because MinIO stored a key of that name below this one. So this key does
      // not exist, and cannot be written.
      const isFolder = purpose === "read" && errno === Errno.EISDIR;
      if (!meta.ok && !isFolder) return meta;
      return good(this.shown(name, undefined, meta.ok ? meta.value : null, null));
    }
  }

  private shown(
    name: string,
    entry: OverlayEntry | undefined,
    meta: Uint8Array | null,
    before: Uint8Array | null,
  ): KeyState {
    const { memory } = this.parts;
    const state = stateShown(entry, meta, before, memory.get(name)?.stamp ?? 0n, memory.promised(name));
    return this.isRestored(name) ? { ...state, isRestored: true } : state;
  }

  protected isRestored(name: string): boolean {
    return this.restored.size > 0 && this.restored.peek(name) === true;
  }

  /** Waits until an entry's data is in place. Returns the error if it is not, else null. */
  private async awaitData(entry: OverlayEntry): Promise<DriveError | null> {
    const failure = await entry.arriving;
    if (failure === null) return null;
    using lock = this.locks.take(entry.name);
    // The lock's holder is moving the data or rolling it back.
    const isPlaced = lock !== null && (await this.retryMove(entry)) === null;
    return isPlaced ? null : failure;
  }

  /** Moves any data that is still in staging; the rest must already be in place. Called under the key's lock. */
  protected async retryMove(entry: OverlayEntry): Promise<DriveError | null> {
    const { key, doubt } = entry;
    // The commit has been settled or rolled back.
    if (doubt === null || this.parts.overlay.get(entry.name) !== entry) return null;

    const { files } = this.parts;
    const left: NewDirectory[] = [];
    for (const dir of doubt.newDirs) {
      const staged = await files.disk.run([step.stat(`${files.root}/${dir.from}`)], true);
      if (staged.error === 0) {
        left.push(dir);
        continue;
      }
      if (staged.error !== Errno.ENOENT) return unplacedDataError(files, key, staged.error);

      const moved = await files.disk.run([step.stat(`${files.objectDirectory(key)}/${dir.name}`)], true);
      if (moved.error !== 0) return unplacedDataError(files, key, moved.error);
    }

    const error = left.length === 0 ? 0 : await files.moveDirectories(key, left, doubt.replaces);
    if (error !== 0) return unplacedDataError(files, key, error);
    entry.arriving = null;
    return null;
  }
}

const NOTHING = good(null);
const UNREAD = new Uint8Array(0);

/**
 * The error for a commit whose record is durable but whose data is not in place. It must not imply that nothing
 * changed.
 */
export function unplacedDataError(files: DriveFiles, key: ObjectPath, errno: number): DriveError {
  const { endpoint } = files;
  const what = `${endpoint}: the data of ${key.bucket}/${key.path} cannot be moved into place: ${errnoText(errno)}`;
  return new DriveError("Io", what, { endpoint, errno });
}

/**
 * Caches images just read from the log, for writes that read a key and then commit it. A settled overlay entry is
 * immutable.
 */
class RecentReads {
  /** The oldest first. */
  private readonly known = new Map<OverlayEntry, Uint8Array>();

  keep(entry: OverlayEntry, meta: Uint8Array | null): void {
    if (meta === null || meta.length > RECENT_BYTES_MAX || entry.image?.kind !== "segment") return;
    this.known.set(entry, meta);
    if (this.known.size > RECENT_MAX) this.known.delete(this.known.keys().next().value as OverlayEntry);
  }

  /** Returns and forgets the image, because its entry is about to be replaced. */
  take(entry: OverlayEntry): Uint8Array | undefined {
    const meta = this.known.get(entry);
    if (meta !== undefined) this.known.delete(entry);
    return meta;
  }
}
