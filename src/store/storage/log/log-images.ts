/**
 * LogImages: stores and reads the commit log's xl.meta images (redo and undo copies). A small image is embedded in its
 * record. A larger one is an fsynced file beside the segments, which the record names. The file is removed when no
 * record after the checkpoint names it. The name of the file ends with its checksum.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { type Disk, Errno, Ignore, step } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import { DriveError, type DriveOutcome, type SingleVersion } from "../drive/drive.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { RecordLocation } from "./commit-log.ts";
import type { CommitRecord, StoredImage } from "./log-record.ts";
import type { Image, OverlayEntry, SegmentImage } from "./overlay.ts";

const PREFIX = "image-";
/** In place of a sequence: keeps a file until the record that names it is written. */
const UNRECORDED = Number.MAX_SAFE_INTEGER;
const REMOVE_AT_ONCE = 32;
/** Smaller images are as cheap to copy from the page cache. */
const CACHED_IMAGE_BYTES_MIN = 4 * 1024;
const CACHED_BYTES_MAX = 2 * 1024 * 1024;

export class LogImages {
  /** File name -> sequence of the last record that names the file. */
  private readonly files = new Map<string, number>();
  /** File name -> its size, for the files that this session wrote. */
  private readonly sizes = new Map<string, number>();
  /** The sum of those sizes. */
  fileBytes = 0;
  /** See `cache`. The oldest first. */
  private readonly cached = new Map<Image, Uint8Array>();
  private cachedBytes = 0;

  constructor(
    private readonly parts: {
      readonly disk: Disk;
      readonly rng: Rng;
      readonly drive: DriveFiles;
      readonly directory: string;
      /** Larger images become files. */
      readonly inRecordBytesMax: number;
      /** For the cache of large images. Default: CACHED_BYTES_MAX. */
      readonly cachedBytesMax?: number | undefined;
    },
  ) {}

  isTooLargeForRecord(bytes: number): boolean {
    return bytes > this.parts.inRecordBytesMax;
  }

  /** The size of the files that durable records name, and that none of these entries needs. */
  fileBytesWithout(entries: Iterable<OverlayEntry>): number {
    const images = [...entries].flatMap(({ image, doubt }) => [image, doubt?.prev.image]);
    const needed = new Set(images.flatMap((image) => (image?.kind === "file" ? [image.name] : [])));

    let bytes = 0;
    for (const [name, sequence] of this.files) {
      if (sequence !== UNRECORDED && !needed.has(name)) bytes += this.sizes.get(name) ?? 0;
    }
    return bytes;
  }

  /** Returns `meta` in the form that a record embeds. Returns undefined if `meta` is too large, and needs `store`. */
  storeNow(meta: Uint8Array | SingleVersion | null): StoredImage | null | undefined {
    if (meta === null) return null;
    if (this.isTooLargeForRecord(meta.length)) return undefined;
    return meta instanceof Uint8Array ? { kind: "bytes", bytes: meta } : { kind: "made", bytes: meta };
  }

  /**
   * Stores an xl.meta of any size. If a file is needed, the file is durable on return. `known` is an image with the
   * same bytes, whose file is reused. Fails with the drive's error if the file cannot be written or synced.
   */
  async store(meta: Uint8Array | null, known: Image | null): Promise<DriveOutcome<StoredImage | null>> {
    const stored = this.storeNow(meta);
    if (meta === null || stored !== undefined) return good(stored ?? null);
    return await this.storeInFile(meta, known);
  }

  /** Like `store`, but makes a file even of a small xl.meta. */
  async storeInFile(meta: Uint8Array, known: Image | null): Promise<DriveOutcome<StoredImage>> {
    const { disk, rng, directory, drive } = this.parts;
    const name = known?.kind === "file" ? known.name : `${PREFIX}${rng.uuid()}${checksumSuffix(meta)}`;
    this.files.set(name, UNRECORDED);
    if (known?.kind === "file") return good({ kind: "file", name });

    this.sizes.set(name, meta.length);
    this.fileBytes += meta.length;
    const written = await disk.run([step.writeFile(`${directory}/${name}`, meta, { exclusive: true, sync: true })]);
    const error = written.error || (await drive.syncDirectories([directory]));

    if (error === 0) return good({ kind: "file", name });
    await this.abandon({ kind: "file", name });
    return bad(drive.error("write an image of xl.meta", error));
  }

  /** Removes a file that `store` has just made, and that no record will name. */
  async abandon(stored: StoredImage | null): Promise<void> {
    if (stored?.kind !== "file") return;
    this.files.delete(stored.name);
    await this.remove([stored.name]);
  }

  /**
   * Schedules the removal of a refused record's image files. The files stay until a checkpoint reaches `sequence`,
   * because earlier records may refer to the same files.
   */
  disown({ image, prev }: CommitRecord, sequence: number): void {
    for (const stored of [image, prev]) {
      if (stored?.kind === "file") this.files.set(stored.name, sequence);
    }
  }

  /** Returns the image of a durable record, and pins the image's file, if any. `at` is the offset in the record. */
  of(stored: StoredImage | null, location: RecordLocation, at: number): Image | null {
    if (stored === null) return null;
    if (stored.kind === "file") {
      this.files.set(stored.name, location.sequence);
      return { kind: "file", name: stored.name };
    }

    const { segment, offset, sequence } = location;
    const inlineVersion = stored.kind === "made" ? stored.bytes.inlineVersion : null;
    return {
      kind: "segment",
      segment,
      offset: offset + at,
      sizeBytes: stored.bytes.length,
      recordOffset: offset,
      sequence,
      inlineVersion,
    };
  }

  /**
   * Returns the image that a commit replaced, which a rollback would restore.
   *
   * The record either contains that image or refers to the key's previous overlay entry, `known`. In the second case,
   * `needed` is the location of the older record, which must stay in the log. If there is no such entry, the image is
   * in the directory tree, because the log releases only applied records.
   */
  ofPrev(
    { key, prev }: CommitRecord,
    location: RecordLocation,
    at: number,
    known: OverlayEntry | undefined,
  ): { readonly image: Image | null; readonly needed: RecordLocation | undefined } {
    if (prev?.kind !== "before") return { image: this.of(prev, location, at), needed: undefined };
    return { image: known?.image ?? { kind: "tree", key }, needed: known?.location };
  }

  /**
   * Keeps the image of a key with many versions in memory, in place of the one that it replaces. Such a key is likely
   * to be read and changed again, and readers of the same buffer share its decoding.
   */
  cache(image: Image, meta: Uint8Array, replaced: Image | null): void {
    if (replaced !== null) this.evict(replaced);

    const { cachedBytesMax = CACHED_BYTES_MAX } = this.parts;
    if (meta.length < CACHED_IMAGE_BYTES_MIN || meta.length > cachedBytesMax) return;

    this.cachedBytes += meta.length;
    for (const oldest of this.cached.keys()) {
      if (this.cachedBytes <= cachedBytesMax) break;
      this.evict(oldest);
    }
    this.cached.set(image, meta);
  }

  private evict(image: Image): void {
    this.cachedBytes -= this.cached.get(image)?.length ?? 0;
    this.cached.delete(image);
  }

  /** Returns the image's bytes from memory or from the page cache, or undefined if the disk must be read. */
  readNow(image: Image | null): Uint8Array | null | undefined {
    if (image === null) return null;
    const cached = this.cached.get(image);
    if (cached !== undefined || image.kind === "file") return cached;

    const { disk, drive } = this.parts;
    if (image.kind === "tree") return drive.readMetaNow(image.key);
    if (disk.preadCached === undefined) return undefined;

    const bytes = imageBuffer(image);
    const { segment, offset } = image;
    return disk.preadCached(segment.descriptor, bytes, offset, bytes.length) === bytes.length ? bytes : undefined;
  }

  /**
   * Copies the bytes into the caller's memory if that needs no disk read. Returns the same values as
   * LocalAccess.copyNow.
   */
  copyNow(image: Image, into: Uint8Array): number {
    if (image.kind === "file") return -1;
    const { disk, drive } = this.parts;
    if (image.kind === "tree") return drive.copyMetaNow(image.key, into);

    const { segment, offset, sizeBytes } = image;
    if (sizeBytes > into.length) return -1;
    return disk.preadCached?.(segment.descriptor, into, offset, sizeBytes) ?? -1;
  }

  /**
   * Reads the bytes into memory that is large enough, and returns their number. Fails with "Corrupt" if their record is
   * damaged. The caller must check the entry afterwards, as for `read`.
   */
  async copy(image: SegmentImage, into: Uint8Array): Promise<DriveOutcome<number>> {
    const { drive, disk } = this.parts;
    const steps = [
      step.use(image.segment.descriptor),
      step.pread(into.subarray(0, image.sizeBytes), image.offset),
      step.verifyRecord(image.recordOffset, image.sequence),
    ];

    const { error } = await disk.run(steps, true);
    return error === 0 ? good(image.sizeBytes) : bad(drive.error("read the commit log", error));
  }

  /**
   * Reads and verifies an image. Fails with "Corrupt" if the image is damaged, or with the drive's read error.
   * Afterwards the caller must check that the image's entry is still in the overlay; `KeyReads.wait` explains why.
   */
  async read(image: Image | null): Promise<DriveOutcome<Uint8Array | null>> {
    if (image === null) return good(null);
    const { drive, directory } = this.parts;
    if (image.kind === "tree") return await drive.readMeta(image.key);
    if (image.kind === "file") {
      const found = await drive.readSmall(`${directory}/${image.name}`);
      if (found.ok && (found.value === null || !image.name.endsWith(checksumSuffix(found.value)))) {
        return bad(
          new DriveError("Corrupt", `${drive.endpoint}: ${image.name} of the commit log is damaged or missing`),
        );
      }
      return found;
    }

    const bytes = imageBuffer(image);
    const copied = await this.copy(image, bytes);
    return copied.ok ? good(bytes) : copied;
  }

  pathOf(name: string): string {
    return `${this.parts.directory}/${name}`;
  }

  /** Removes the files that only records up to `sequence` name. */
  async release(sequence: number): Promise<void> {
    const gone = [...this.files].filter(([, last]) => last <= sequence).map(([name]) => name);
    for (const name of gone) this.files.delete(name);
    await this.remove(gone);
  }

  /** Removes files that no record names. Called after the replay. */
  async sweep(): Promise<void> {
    const entries = await this.parts.drive.readDirectory(this.parts.directory);
    if (!entries.ok) return;
    await this.remove(entries.value.map((e) => e.name).filter((n) => n.startsWith(PREFIX) && !this.files.has(n)));
  }

  private async remove(names: readonly string[]): Promise<void> {
    for (const name of names) {
      this.fileBytes -= this.sizes.get(name) ?? 0;
      this.sizes.delete(name);
    }

    const steps = names.map((name) => step.unlink(this.pathOf(name), Ignore.any));
    for (let at = 0; at < steps.length; at += REMOVE_AT_ONCE) {
      await this.parts.disk.run(steps.slice(at, at + REMOVE_AT_ONCE), true);
    }
  }
}

/**
 * Checks an image file against the checksum in its name. Returns 0, EBADMSG if it is damaged or missing, or an errno.
 */
export async function verifyImageFile(disk: Disk, path: string): Promise<number> {
  const found = await disk.run([step.stat(path)], true);
  if (found.error !== 0) return found.error === Errno.ENOENT ? Errno.EBADMSG : found.error;

  const bytes = new Uint8Array(new ArrayBuffer((found.results[0] as number) + 1));
  const { error, results } = await disk.run([step.readFile(path, bytes)]);
  if (error !== 0) return error;
  return path.endsWith(checksumSuffix(bytes.subarray(0, results[0]))) ? 0 : Errno.EBADMSG;
}

function checksumSuffix(meta: Uint8Array): string {
  return `-${Bun.hash.crc32(meta).toString(16).padStart(8, "0")}`;
}

/** A buffer that native code can fill, because the runtime never moves it. */
function imageBuffer({ sizeBytes }: SegmentImage): Uint8Array {
  return new Uint8Array(new ArrayBuffer(Math.max(1024, sizeBytes)), 0, sizeBytes);
}
