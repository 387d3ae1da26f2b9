/**
 * SpaceReserve: keeps a full drive able to start and to delete (ADR 0062). Both need space before they free any: a
 * delete is a record in the commit log, and removing one version writes a new xl.meta.
 *
 * When free space runs low, the reserve preallocates log segments and a ballast file. On the first ENOSPC the ballast
 * is deleted so that the log can be applied. The drive then refuses new data until the ballast fits again. Smaller
 * ballast files cover the large xl.meta files of deletes and the files created at startup. Sizes are in bytes.
 */
import { processLocks } from "../../core/process-locks.ts";
import type { Clock } from "../../sys/clock.ts";
import { type Disk, Ignore, step } from "../../sys/disk.ts";
import { type Change, DriveError, type DriveSpace, type ObjectPath } from "../drive/drive.ts";
import { SYSTEM_BUCKET } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { LogSegments, LogSize } from "../log/log-segments.ts";
import { XlMeta } from "../xl-meta/xl-meta.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** With more free space than this, nothing is allocated. */
const LOW_BYTES = 1024 * MIB;
const CHECK_MS = 1_000;
const SEGMENTS_KEPT = 4;
const SEGMENT_BYTES_MIN = MIB;
/** On a small drive a segment and the ballast take at most these shares, so that several can share a file system. */
const SEGMENT_SHARE = 1 / 256;
const BALLAST_SHARE = 1 / 64;
const BALLAST_MIB = { min: 4, max: 64 };
/** On a nearly full drive, writes wait while applying the log would take more than this share of the ballast. */
const BACKLOG_SHARE = 1 / 3;
/** The images of deletes may take this share of the ballast's size, in a file of their own. */
const IMAGES_SHARE = 1 / 4;
/** The space that a small key takes in the directory tree: a block for its directory, and one for its xl.meta. */
const KEY_BYTES = 8 * KIB;
const FREE_INODES_MIN = 64;
/** Several files, because a start needs inodes too. */
const START_FILES = 8;
const START_FILE_BYTES = 32 * KIB;
/** The space needed to apply a record whose image is in the log itself. */
const HEADROOM_BYTES = 256 * KIB;
const SETTLE_RETRIES = 100;
const SETTLE_RETRY_MS = 20;

/**
 * While the directory tree is full, delete markers, patches and documents may take this fraction of the log. They stay
 * there, so the rest is kept for removals. It exceeds two of the four segments, because acknowledged writes can be
 * stuck in two when another program takes the space of the ballast.
 */
export const BACKLOG_MAX = 0.6;

/** False for what users need in order to delete: removals, delete markers, patches of locks, and documents. */
export function addsData(key: ObjectPath, change: Change): boolean {
  if (change.kind === "replace") return XlMeta.shared(change.meta).versions.length > 0;
  if (change.kind !== "put" || change.data.kind === "none") return false;
  return key.bucket !== SYSTEM_BUCKET || key.path.startsWith("multipart/");
}

function directoryOf(root: string): string {
  return `${root}/${SYSTEM_BUCKET}/sherd/reserve`;
}
function startFiles(root: string): string[] {
  return Array.from({ length: START_FILES }, (_, i) => `${directoryOf(root)}/start-${i}`);
}

/** Frees the space needed to open the drive. `SpaceReserve.open` reserves what is left again. */
export async function releaseStartSpace(disk: Disk, root: string): Promise<void> {
  await Promise.all(startFiles(root).map((path) => disk.run([step.unlink(path, Ignore.any)])));
}

/** The size of the commit log on a drive of `driveBytes`: as configured, unless the drive is too small for that. */
export function logSizeFor(wanted: LogSize, driveBytes: number): LogSize {
  const fitting = Math.max(1, Math.floor((driveBytes * SEGMENT_SHARE) / SEGMENT_BYTES_MIN)) * SEGMENT_BYTES_MIN;
  // Some file systems in user space report no size.
  if (driveBytes <= 0 || fitting >= wanted.segmentBytes) return wanted;
  return { segmentBytes: fitting, totalBytes: SEGMENTS_KEPT * fitting };
}

export interface SpaceReserveDeps {
  readonly files: DriveFiles;
  readonly segments: LogSegments;
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  /** Called when `isTight` becomes true. */
  readonly onTight: () => void;
  /** The number of keys that only the log has. */
  readonly backlog: () => number;
  /** The size of the images that are files beside the log. */
  readonly imageBytes: () => number;
  /** Applies the log. */
  readonly drain: () => Promise<unknown>;
}

export class SpaceReserve {
  /** Why the drive refuses new data; null = it accepts it. */
  refusal: DriveError | null = null;
  /** The drive is nearly full. The log must be applied without delay, so that its backlog fits into the ballast. */
  isTight = false;
  private hasBallast = false;
  private ballastBytes = 0;
  private draining: Promise<unknown> | null = null;
  private checkedMs = 0;
  private checking: Promise<void> | null = null;
  private isOpen = false;
  private holders = 0;
  private readonly imageLock = processLocks();
  /** The largest image that a delete has stored since the log was last empty. */
  private largestImageBytes = 0;

  constructor(private readonly deps: SpaceReserveDeps) {}

  private get ballast(): string {
    return `${directoryOf(this.deps.files.root)}/ballast`;
  }

  private get imageBallast(): string {
    return `${directoryOf(this.deps.files.root)}/ballast-images`;
  }

  /**
   * Called once the log is writable. Failures are left to the next check or start: the drive works without a reserve.
   */
  async open(): Promise<void> {
    const { disk, root } = this.deps.files;
    const zeros = new Uint8Array(new ArrayBuffer(START_FILE_BYTES));
    await disk.run([step.mkdir(directoryOf(root), Ignore.eexist)]);
    await Promise.all(startFiles(root).map((path) => disk.run([step.writeFile(path, zeros)])));
    this.hasBallast = (await disk.run([step.stat(this.ballast)], true)).error === 0;
    this.isOpen = true;
    await this.check();
  }

  async close(): Promise<void> {
    this.isOpen = false;
    await this.checking;
  }

  /** Called for every write. Checks free space in the background, at most once a second. */
  poll(nowMs: number): void {
    if (nowMs - this.checkedMs >= CHECK_MS) this.checking ??= this.measure();
  }

  /** True if new data must pass `admit` first. */
  get needsAdmission(): boolean {
    return this.refusal !== null || this.isBehind;
  }
  private get isBehind(): boolean {
    return this.isTight && this.hasBallast && this.backlogBytes > BACKLOG_SHARE * this.ballastBytes;
  }
  /** The space that applying the log takes. Inline data count too: a few keys can fill the ballast with them. */
  private get backlogBytes(): number {
    return this.deps.backlog() * KEY_BYTES + this.deps.segments.usedBytes + this.deps.imageBytes();
  }

  /** Rechecks free space and returns why the drive refuses new data, or null. Waits for a large backlog to drain. */
  async admit(): Promise<DriveError | null> {
    if (this.isBehind) await this.drain();
    if (this.refusal !== null) await this.check();
    return this.refusal;
  }

  /** Called after ENOSPC. True: space was freed, and the step is worth a retry. */
  async spend(): Promise<boolean> {
    await this.checking;
    if (!this.isOpen) return false;
    const hadBallast = this.hasBallast;
    this.hasBallast = false;
    this.refuse();
    if (hadBallast) await this.deps.files.disk.run([step.unlink(this.ballast, Ignore.any)]);
    return hadBallast;
  }

  /**
   * Frees space for the images of a delete, `imageBytes` each, and calls `isStored` until it returns true.
   *
   * Applying a record writes a copy of its image, and only then are the images freed. If deletes took the last blocks
   * for their images, nothing could be applied and nothing freed. So they store one at a time, and leave headroom.
   */
  async storeWithHeadroom(imageBytes: number, isStored: () => Promise<boolean>): Promise<void> {
    const { files, clock } = this.deps;
    using _held = this.hold();
    using _turn = await this.imageLock.acquire("");
    if (this.deps.backlog() === 0) this.largestImageBytes = 0;
    this.largestImageBytes = Math.max(this.largestImageBytes, imageBytes);
    const attempt = async (): Promise<boolean> => {
      const space = await files.space();
      const neededBytes = 2 * imageBytes + this.largestImageBytes + HEADROOM_BYTES;
      return (!space.ok || space.value.freeBytes >= neededBytes) && (await isStored());
    };
    if ((await attempt()) || ((await this.spend()) && (await attempt()))) return;
    // The images of concurrent deletes can be freed as soon as those are settled.
    for (let retries = 0; ; retries++) {
      await this.drain();
      if (await attempt()) return;
      if (this.deps.backlog() === 0 || retries === SETTLE_RETRIES) break;
      await clock.sleep(SETTLE_RETRY_MS);
    }
    // The last resort is a ballast file of its own. It covers the backlog too: if another program took the space of the
    // ballast, acknowledged writes are stuck in the log, and no later image is freed until they are applied.
    await files.disk.run([step.unlink(this.imageBallast, Ignore.any)]);
    await this.drain();
    await attempt();
  }

  private drain(): Promise<unknown> {
    this.draining ??= this.deps.drain().finally(() => {
      this.draining = null;
    });
    return this.draining;
  }

  /** Until disposed, prevents a check from reserving the freed space again. */
  hold(): Disposable {
    this.holders++;
    return {
      [Symbol.dispose]: () => {
        this.holders--;
      },
    };
  }

  private check(): Promise<void> {
    this.checking ??= this.measure();
    return this.checking;
  }

  private async measure(): Promise<void> {
    this.checkedMs = this.deps.clock.elapsedMs();
    const space = await this.deps.files.space();
    if (space.ok && space.value.totalBytes > 0 && this.isOpen) await this.adapt(space.value);
    this.checking = null;
  }

  private async adapt({ totalBytes, freeBytes, totalInodes, freeInodes }: DriveSpace): Promise<void> {
    const { segments } = this.deps;
    const mib = Math.min(Math.max(Math.floor((totalBytes * BALLAST_SHARE) / MIB), BALLAST_MIB.min), BALLAST_MIB.max);
    this.ballastBytes = mib * MIB;
    const hasInodes = totalInodes === 0 || freeInodes >= FREE_INODES_MIN;
    if (!this.hasBallast && (freeBytes < LOW_BYTES || !hasInodes)) {
      if (this.holders > 0 && this.refusal !== null) return;
      const imageMib = Math.ceil(mib * (IMAGES_SHARE + BACKLOG_SHARE));
      const missing = Math.max(0, SEGMENTS_KEPT - segments.all.length) * segments.segmentBytes;
      const fits = hasInodes && freeBytes >= missing + (mib + imageMib + 1) * MIB;
      this.hasBallast =
        fits &&
        (await segments.allocate(SEGMENTS_KEPT)) === 0 &&
        (await this.writeBallast(this.imageBallast, imageMib)) &&
        (await this.writeBallast(this.ballast, mib));
      if (!this.hasBallast) return this.refuse();
    }
    this.tighten(this.hasBallast && freeBytes < 4 * this.ballastBytes + 2 * this.backlogBytes);
    if (this.refusal === null) return;
    this.refusal = null;
    segments.isCapped = false;
    this.deps.warn(`${this.deps.files.endpoint}: accepting new data again`);
  }

  private async writeBallast(path: string, mib: number): Promise<boolean> {
    const { disk, root } = this.deps.files;
    const zeros = new Uint8Array(new ArrayBuffer(MIB));
    const partial = `${path}.new`;
    let { error } = await disk.run([step.mkdir(directoryOf(root), Ignore.eexist)]);
    for (let at = 0; at < mib && error === 0; at++)
      ({ error } = await disk.run([step.openAppend(partial), step.pwrite(zeros, at * MIB)]));
    if (error === 0) ({ error } = await disk.run([step.rename(partial, path)]));
    if (error !== 0) await disk.run([step.unlink(partial, Ignore.any)]);
    return error === 0;
  }

  private refuse(): void {
    const { files, segments, warn } = this.deps;
    const { endpoint } = files;
    segments.isCapped = true;
    this.tighten(true);
    if (this.refusal !== null) return;
    const explanation = `${endpoint}: the drive is full, and rejects new data until there is space. Deletes and reads continue`;
    this.refusal = new DriveError("NoSpace", explanation, { endpoint });
    warn(explanation);
  }

  private tighten(isTight: boolean): void {
    const isNew = isTight && !this.isTight;
    this.isTight = isTight;
    if (isNew) this.deps.onTight();
  }
}
