/**
 * SpaceReserve: keeps a full drive able to delete (ADR 0062). A write claims its space before it takes it, and gets it
 * only if that leaves what space-rule.ts says. So sherd's own writes never fill the file system, however many are in
 * flight. Against other writers, a drive that is low on space holds a ballast. Sizes are in bytes.
 */
import { bad, good } from "#base/core/fan-out.ts";
import { processLocks } from "#base/core/process-locks.ts";
import type { Clock } from "#base/sys/clock.ts";
import { DriveError, type DriveOutcome, type ObjectPath } from "../drive/drive.ts";
import { type DriveSpace, FREE_INODES_MIN } from "../drive/drive-space.ts";
import { driveOf } from "../drive/paths.ts";
import type { DriveFiles } from "../files/drive-files.ts";
import type { LedgerDrive, SpaceAmount, SpaceLedger } from "../files/space-ledger.ts";
import { BUSY_AFTER_MS } from "../log/commit-log.ts";
import type { LogImages } from "../log/log-images.ts";
import type { LogSegments } from "../log/log-segments.ts";
import type { Overlay } from "../log/overlay.ts";
import { Ballast } from "./ballast.ts";
import { OversizedKeys } from "./oversized-keys.ts";
import {
  backlogBytes,
  ballastBytesFor,
  bytesToLeave,
  isOversized,
  MIB,
  type Purpose,
  type SpaceNeed,
} from "./space-rule.ts";

/** With more free space and inodes than this, there is no ballast, and small commits make no claims. */
const LOW_BYTES = 1024 * MIB;
const LOW_INODES = 50_000;
/** Leased bytes count twice once they are written. This limit keeps a drive that is not low from seeming full. */
const LEASED_BYTES_MAX = LOW_BYTES / 2;
const MEASURE_MS = 1_000;
/** A full drive accepts data again when it has room for this much. */
const RESUME_BYTES = MIB;
/** The backlog of the log may take these shares of the ballast, and of the space above LOW_BYTES. */
const BACKLOG_BALLAST_SHARE = 1 / 2;
const BACKLOG_SURPLUS_SHARE = 1 / 4;
/** Metadata may grow this much beyond the rule, so that a drive that never got its ballast takes a delete marker. */
const OVERDRAFT_BYTES = 256 * 1024;
/** A drive needs this many ballasts of free space to set up its log and its whole reserve, and to take data. */
const SET_UP_BALLASTS = 3;
/** While the reserve is lent, each drive keeps this share of it, without a ballast. */
const KEPT_SHARE = 1 / 6;
/** How often a change of a large key looks whether others have freed their space. */
const BUSY_POLL_MS = 10;

export interface SpaceReserveDeps {
  readonly files: DriveFiles;
  readonly ledger: SpaceLedger;
  readonly segments: LogSegments;
  readonly overlay: Overlay;
  readonly images: LogImages;
  readonly clock: Clock;
  readonly warn: (message: string) => void;
  /** Called when a measurement finds the drive tight. */
  readonly onTight: () => void;
  /** True while the log cannot be applied for lack of space. */
  readonly isStuck: () => boolean;
  /** Applies the log. */
  readonly drain: () => Promise<unknown>;
}

export class SpaceReserve implements LedgerDrive {
  /** True while a change of a large key waits for the images of earlier ones to be freed. */
  isWaitingForImages = false;

  private isFull = false;
  private isOpen = false;
  /** The size that the ballast should have. */
  private ballastBytes = ballastBytesFor(0);
  private overdraftBytes = 0;
  private measuredMs = 0;
  private largeClaimMs = 0;
  private polling: Promise<void> | null = null;
  private nextMeasurement: Promise<void> | null = null;
  private draining: Promise<unknown> | null = null;

  private readonly ledger: SpaceLedger;
  private readonly ballast: Ballast;
  private readonly oversized: OversizedKeys;
  private readonly noBytes: DriveError;
  private readonly noInodes: DriveError;
  /** Held to measure and to change the ballast. A piece must not count both as held and as free. */
  private readonly ballastLock = processLocks();
  private readonly largeQueue = processLocks();

  constructor(private readonly deps: SpaceReserveDeps) {
    const { endpoint } = deps.files;
    const explanation = `${endpoint}: the drive is full, and rejects new data until there is space. Deletes and reads continue`;
    this.noBytes = new DriveError("NoSpace", explanation, { endpoint });
    this.noInodes = new DriveError("NoSpace", `${explanation}. It has run out of inodes: see df -i`, { endpoint });
    this.ledger = deps.ledger;
    this.ballast = new Ballast(deps.files);
    this.oversized = new OversizedKeys(deps.files);
  }

  /** Opens the reserve and measures the drive. Call it once the log is writable. */
  async open(): Promise<void> {
    await this.ballast.open();
    await this.oversized.open();
    this.isOpen = true;
    this.ledger.drives.add(this);
    await this.lendToResize();
    await this.measure();
  }

  /**
   * Releases the ballast if a resize cannot begin without that space. On a full drive, the second pool of a resize has
   * no room for a reserve of its own. But the mover frees what it has moved, so it needs room only to begin. The
   * reserve is lent to it until there is room for two.
   */
  private async lendToResize(): Promise<void> {
    const { ledger } = this;
    const slots = [...ledger.drives].filter(({ folder }) => folder === this.folder);
    if (slots.length < 2) return;

    await this.updateLedger();
    if (this.hasRoomToSetUp) return;

    ledger.isLent = true;
    await Promise.all(slots.map((slot) => slot.releaseBallast()));
  }

  async releaseBallast(): Promise<void> {
    using _ = await this.ballastLock.acquire("");
    while (this.ballast.heldBytes > 0) await this.ballast.release();
  }

  async close(): Promise<void> {
    this.isOpen = false;
    this.ledger.drives.delete(this);
    if (this.ledger.drives.size < 2) this.ledger.isLent = false;
    using _ = await this.ballastLock.acquire("");
  }

  // ---- state

  get folder(): string {
    return driveOf(this.deps.files.root);
  }

  private get noSpace(): DriveError {
    return this.ledger.freeInodes < FREE_INODES_MIN ? this.noInodes : this.noBytes;
  }

  private get hasRoomToSetUp(): boolean {
    return this.ledger.freeBytes >= this.drives * SET_UP_BALLASTS * this.ballastBytes;
  }

  get backlog(): SpaceAmount {
    const { overlay, images } = this.deps;
    return { bytes: backlogBytes(overlay, images.fileBytes), inodes: overlay.directories + overlay.size };
  }

  /** The drives on this file system. Each is taken to need the same reserve. */
  private get drives(): number {
    return Math.max(1, this.ledger.drives.size);
  }

  /** Whether space is so low that every commit must claim its space. */
  get isLow(): boolean {
    return this.roomFor("data") < LOW_BYTES || this.ledger.freeInodes < LOW_INODES;
  }

  /** Whether the log must be applied without delay, because deletes free their space only then. */
  get isTight(): boolean {
    return this.isFull || this.roomFor("data") < 4 * this.ballastBytes;
  }

  /** Whether another program has taken more of the space for applying the log than the ballast makes up for. */
  get isOverdrawn(): boolean {
    return this.roomFor("removal") < 0;
  }

  /** The backlog of the log as a fraction of what the ballast would cover if another program filled the drive. */
  get backlogFraction(): number {
    const { overlay, images } = this.deps;
    const surplusBytes = Math.max(0, this.ledger.freeBytes - LOW_BYTES) / this.drives;
    const allowedBytes = BACKLOG_BALLAST_SHARE * this.ballastBytes + BACKLOG_SURPLUS_SHARE * surplusBytes;
    return backlogBytes(overlay, images.fileBytes) / allowedBytes;
  }

  /** The drive's space as its users see it. Once the drive is low, the reserve counts as used. */
  async space(): Promise<DriveOutcome<DriveSpace>> {
    if (this.isFull) await this.measure();
    const space = await this.deps.files.space();
    if (!space.ok || !this.isLow) return space;

    const reservedBytes = Math.max(0, this.reservedFrom("data"));
    const freeBytes = this.isFull ? 0 : Math.max(0, space.value.freeBytes - reservedBytes);
    return good({ ...space.value, freeBytes, usedBytes: space.value.totalBytes - freeBytes });
  }

  /** Whether there is room for a writer that cannot tell how much it will take. */
  async hasRoomFor(purpose: Purpose): Promise<boolean> {
    if (this.isLow) await this.measure();
    else this.poll(this.deps.clock.elapsedMs());
    return this.roomFor(purpose) >= RESUME_BYTES;
  }

  /** The part of the free space that `purpose` may not take. Negative if it may take ballast too. */
  private reservedFrom(purpose: Purpose): number {
    const { largestBytes } = this.oversized;
    if (this.ledger.isLent) return this.drives * bytesToLeave(purpose, KEPT_SHARE * this.ballastBytes, largestBytes);

    const leftBytes = bytesToLeave(purpose, this.ballastBytes, largestBytes);
    const segmentBytes = purpose === "data" ? this.deps.segments.missingBytes() : 0;
    return this.drives * (leftBytes + segmentBytes - this.ballast.heldBytes);
  }

  private roomFor(purpose: Purpose): number {
    if (purpose === "data" && this.ledger.freeInodes < FREE_INODES_MIN) return -1;
    return this.ledger.freeBytes - this.reservedFrom(purpose);
  }

  // ---- claims

  /** Runs `write`, which takes up to `bytes`, if the rule allows that. Otherwise fails with "NoSpace". */
  async within<T>(
    purpose: "data" | "bookkeeping",
    bytes: number,
    write: () => Promise<DriveOutcome<T>>,
  ): Promise<DriveOutcome<T>> {
    using claim = this.tryClaim(purpose, bytes) ?? (await this.claim(purpose, bytes));
    return claim === null ? bad(this.noSpace) : await write();
  }

  /** Claims space for data that links write. Null unless there is plenty: near the limit each write is claimed. */
  tryLease(bytes: number): Disposable | null {
    const { ledger } = this;
    const claim = this.isLow || ledger.leasedBytes + bytes > LEASED_BYTES_MAX ? null : this.tryClaim("data", bytes);
    if (claim === null) return null;

    ledger.leasedBytes += bytes;
    return {
      [Symbol.dispose]() {
        ledger.leasedBytes -= bytes;
        claim[Symbol.dispose]();
      },
    };
  }

  /**
   * Claims the space of a commit, until its record is in the overlay. Fails with "NoSpace". "busy": commits in doubt
   * hold the space, and this one must be tried again.
   */
  async claimCommit(need: SpaceNeed): Promise<DriveOutcome<Disposable> | "busy"> {
    const { purpose, growthBytes, peakBytes, isLarge } = need;

    if (purpose === "data") {
      if (this.deps.isStuck() || (this.isLow && this.backlogFraction > 1)) await this.drain();
      const claim = this.tryClaim(purpose, peakBytes) ?? (await this.claim(purpose, peakBytes));
      return claim === null ? bad(this.noSpace) : good(claim);
    }

    if (purpose === "metadata" && !(await this.mayGrow(growthBytes))) return bad(this.noSpace);

    // A small record goes into a segment that exists. If applying it lacks a block, it calls `spend`.
    return isLarge && this.isLow ? await this.claimLarge(peakBytes) : good(this.ledger.claim(peakBytes));
  }

  /** Keeps space for a removal from this key, whose xl.meta now has `metaBytes`. */
  noteLargeKey(key: ObjectPath, metaBytes: number): Promise<void> {
    return this.oversized.set(key, isOversized(metaBytes, this.ballastBytes) ? metaBytes : 0);
  }

  private tryClaim(purpose: Purpose, bytes: number): Disposable | null {
    this.poll(this.deps.clock.elapsedMs());
    if (purpose === "data" && this.isFull) return null;
    return this.roomFor(purpose) >= bytes ? this.ledger.claim(bytes) : null;
  }

  /**
   * Claims space, or returns null if the drive has too little. The ledger assumes the worst. So before a refusal the
   * drive is measured, and then the logs are applied.
   */
  private async claim(purpose: Purpose, bytes: number): Promise<Disposable | null> {
    await this.measure();
    let claim = this.tryClaim(purpose, bytes);

    // The space may be held by the log of another drive on the file system, such as that of a pool being drained.
    const drives = claim === null ? [...new Set([this, ...this.ledger.drives])] : [];
    const applying = drives.flatMap((drive) => drive.applyNow() ?? []);
    if (applying.length > 0) {
      await Promise.all(applying);
      await this.measure();
      claim = this.tryClaim(purpose, bytes);
    }

    if (claim === null && this.roomFor("data") < RESUME_BYTES) this.setFull(true);
    return claim;
  }

  private async mayGrow(bytes: number): Promise<boolean> {
    using claim = this.tryClaim("metadata", bytes) ?? (await this.claim("metadata", bytes));
    if (claim !== null) return true;
    if (this.overdraftBytes + bytes > OVERDRAFT_BYTES) return false;

    this.overdraftBytes += bytes;
    return true;
  }

  /**
   * Claims blocks that are free now, for the images of a large key. Together, concurrent deletes can need more than the
   * whole reserve, so they wait for each other. But not for long: two of them may each hold the space of half of the
   * drives, and then neither is settled until the other gives up.
   */
  private async claimLarge(bytes: number): Promise<DriveOutcome<Disposable> | "busy"> {
    const { clock, isStuck } = this.deps;
    const arrivedMs = clock.elapsedMs();
    using _turn = await this.largeQueue.acquire("");

    for (;;) {
      await this.reclaim(bytes);
      if (this.ledger.freeBytes >= bytes) {
        this.largeClaimMs = clock.elapsedMs();
        return good(this.ledger.claim(bytes));
      }

      const isHeldByOthers = this.ledger.hasPendingWrites && !isStuck();
      const waitedMs = clock.elapsedMs() - Math.max(arrivedMs, this.largeClaimMs);
      if (isHeldByOthers && waitedMs < BUSY_AFTER_MS) await clock.sleep(BUSY_POLL_MS);
      else if (!(await this.spend())) return isHeldByOthers ? "busy" : bad(this.noSpace);
    }
  }

  /** Measures, and applies the log if less than `bytes` are free. */
  private async reclaim(bytes: number): Promise<void> {
    await this.measure();
    if (this.ledger.freeBytes >= bytes) return;

    this.isWaitingForImages = true;
    await this.drain();
    this.isWaitingForImages = false;
    await this.measure();
  }

  applySoon(): void {
    if (this.deps.overlay.settledSize > 0) this.deps.onTight();
  }

  applyNow(): Promise<unknown> | null {
    return this.deps.overlay.settledSize > 0 ? this.drain() : null;
  }

  private drain(): Promise<unknown> {
    this.draining ??= this.deps.drain().finally(() => {
      this.draining = null;
    });
    return this.draining;
  }

  // ---- measurements and the ballast

  /** Releases a piece of the ballast, after ENOSPC. True: the step is worth a retry. */
  async spend(): Promise<boolean> {
    using _ = await this.ballastLock.acquire("");
    if (!this.isOpen) return false;

    this.setFull(true);
    const isReleased = await this.ballast.release();
    await this.updateLedger();
    return isReleased;
  }

  /** Measures the drive in the background, at most once a second. Every write calls this. */
  poll(nowMs: number): void {
    if (nowMs - this.measuredMs < MEASURE_MS) return;
    this.polling ??= this.measure().finally(() => {
      this.polling = null;
    });
  }

  /**
   * Measures the free space. Callers share the next measurement. One that has begun may have missed the space that they
   * have freed.
   */
  private measure(): Promise<void> {
    this.nextMeasurement ??= this.measureSerially();
    return this.nextMeasurement;
  }

  private async measureSerially(): Promise<void> {
    using _ = await this.ballastLock.acquire("");
    this.nextMeasurement = null;
    this.measuredMs = this.deps.clock.elapsedMs();
    if (!this.isOpen) return;

    await this.updateLedger();
    if (this.hasRoomToSetUp) this.ledger.isLent = false;
    if (this.isLow && !this.largeQueue.isHeld("")) await this.replenish();

    const roomBytes = this.roomFor("data");
    this.setFull(roomBytes < (this.isFull ? RESUME_BYTES : 0));
  }

  private async updateLedger(): Promise<void> {
    const totalBytes = await this.ledger.measure(() => this.deps.files.space());
    if (totalBytes > 0) this.ballastBytes = ballastBytesFor(totalBytes);
  }

  /** Allocates the missing segments and ballast, as far as that leaves what a removal needs. */
  private async replenish(): Promise<void> {
    const { segments } = this.deps;
    const { ledger, ballast } = this;
    const leftFor = (purpose: Purpose): number => bytesToLeave(purpose, this.ballastBytes, this.oversized.largestBytes);

    // What was lent to a resize stays with it.
    const leftBytes = ledger.isLent ? leftFor("data") : this.drives * leftFor("metadata");
    const fits = (bytes: number): boolean =>
      bytes > 0 && ledger.freeBytes - bytes >= leftBytes && ledger.freeInodes >= FREE_INODES_MIN;

    if (fits(segments.missingBytes())) {
      using _ = ledger.claim(segments.missingBytes());
      await segments.allocate();
    }

    while (!ledger.isLent) {
      const pieceBytes = ballast.nextPieceBytes(this.ballastBytes);
      if (!fits(pieceBytes)) return;

      using _ = ledger.claim(pieceBytes);
      if (!(await ballast.add(pieceBytes))) return;
    }
  }

  private setFull(isFull: boolean): void {
    const { files, segments, warn, onTight } = this.deps;
    if (isFull !== this.isFull) warn(isFull ? this.noSpace.message : `${files.endpoint}: accepting new data again`);
    this.isFull = isFull;
    if (!isFull) this.overdraftBytes = 0;

    // New segments are made without a claim.
    segments.isCapped = this.isTight;
    if (!this.isTight) return;

    onTight();
    for (const drive of this.ledger.drives) if (drive !== this) drive.applySoon();
  }
}
