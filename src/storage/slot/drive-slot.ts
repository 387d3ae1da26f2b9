/**
 * DriveSlot: a drive's slot in a running server, occupied or empty. `poll` checks that the open drive is still the one
 * at its path. If the slot is empty, `poll` tries to open the drive, with the same checks as at startup.
 *
 * A detached drive is abandoned as if the process had been killed, and an attached one goes through crash recovery. The
 * erasure set is notified before the drive serves requests, so that it can replay the writes that the drive missed.
 */
import type { Clock } from "../../sys/clock.ts";
import type { Drive, DriveState } from "../drive/drive.ts";
import { GuardedDrive } from "../drive/guarded-drive.ts";
import { boxed, type GroupSyncs } from "../files/group-syncs.ts";
import { SILENT_MS, whileResponsive } from "../files/while-responsive.ts";
import type { LocalDrive } from "../local/local-drive.ts";
import { closeDrives, type OpenedDrive } from "./close-drives.ts";
import { inUse } from "./drive-owners.ts";
import { inspectRoot } from "./drive-root.ts";
import { classifyDrive, type DriveFormat, formatAt } from "./format.ts";
import type { OpenedPlace } from "./open-pool.ts";
import { type DriveDeps, type Used, useDrive } from "./use-drive.ts";

/** Exponential backoff after a formatted drive failed to open. An attempt may read the whole commit log. */
const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 8_000;
/**
 * Minimum uptime before a drive that rejects writes is reopened. Doubles after each attempt, because the next write may
 * fail again.
 */
const REOPEN_MS_MIN = 2_000;
const REOPEN_MS_MAX = 600_000;

export interface DriveSlotOptions {
  readonly place: OpenedPlace;
  /** The position in its pool, whose drives have these endpoints and this format. */
  readonly position: number;
  readonly endpoints: readonly string[];
  readonly format: DriveFormat;
  readonly isReplaced: boolean;
  readonly deps: DriveDeps;
  readonly onState: (endpoint: string, state: DriveState) => void;
  readonly set: SetOfSlot;
}

/** The slot's view of its erasure set. */
export interface SetOfSlot {
  /** True if the set has enough intact drives to rebuild an empty drive in this slot. */
  canRebuild(slot: DriveSlot): boolean;
  /** Called when a drive is attached. The drive serves requests once this resolves. */
  arrives(slot: DriveSlot, arrival: Arrival): Promise<void>;
  /** Called once the drive serves requests. */
  arrived(slot: DriveSlot, arrival: Arrival): Promise<void>;
}

export interface Arrival {
  readonly drive: LocalDrive;
  /** The drive was empty and must be rebuilt. */
  readonly isReplaced: boolean;
}

export class DriveSlot implements OpenedDrive {
  /** The drive as its set sees it, even while the slot is empty. */
  readonly guard: GuardedDrive;
  /** Set for a remote drive, which its own node manages; null = a local drive. */
  readonly remote: Drive | null;
  drive: LocalDrive | null;
  device: number;
  /** The drive was empty and its rebuild has not finished. */
  isReplaced: boolean;
  private polling: Promise<void> | null;
  private polledMs = 0;
  private why: string | null;
  private isDetaching = false;
  private isClosed = false;
  private triedMs = 0;
  private backoffMs = 0;
  private attachedMs: number;
  private reopenMs = REOPEN_MS_MIN;
  /** True if the last poll found an empty drive. */
  private wasEmpty = false;

  constructor(private readonly options: DriveSlotOptions) {
    const { place, deps, format, position, onState } = options;
    const { clock, deadlineMs } = deps;
    this.drive = place.drive;
    this.device = place.device;
    this.isReplaced = options.isReplaced;
    this.why = place.why;
    this.attachedMs = clock.elapsedMs();
    const { driveId } = formatAt(format, position);
    this.remote = place.remote?.drive(driveId) ?? null;
    this.guard = new GuardedDrive(place.drive, {
      clock,
      onState,
      spans: this.remote === null ? deps.spans : undefined,
      isIncomplete: () => this.isIncomplete,
      ...(deadlineMs === undefined ? {} : { deadlineMs }),
      place: { id: driveId, endpoint: place.endpoint },
    });
    this.polling =
      place.opening?.finally(() => {
        this.polling = null;
      }) ?? null;
  }

  /** True if the absence of a key proves nothing: the drive is being rebuilt, or its commit log has lost records. */
  get isIncomplete(): boolean {
    return this.isReplaced || this.drive?.hasGap === true;
  }
  /** Why the drive is not in use, or null. */
  get fault(): string | null {
    return this.why ?? this.drive?.writeFailure?.message ?? null;
  }
  get endpoint(): string {
    return this.options.place.endpoint;
  }
  get path(): string {
    return this.options.place.path;
  }
  get disk(): OpenedPlace["disk"] {
    return this.options.place.disk;
  }

  /** Polls the drive, unless the previous poll is still running, so that calls do not pile up on a hung drive. */
  poll(): Promise<void> {
    if (this.polling !== null || this.isClosed || this.remote !== null) return Promise.resolve();
    this.polledMs = this.options.deps.clock.elapsedMs();
    this.polling = this.pollOnce().finally(() => {
      this.polling = null;
    });
    return this.polling;
  }

  /** Stops polling and waits for the current poll. Returns false if the drive is unresponsive. */
  async stop(): Promise<boolean> {
    this.isClosed = true;
    if (this.polling === null) return true;
    // The poll has already timed out.
    if (this.options.deps.clock.elapsedMs() - this.polledMs > SILENT_MS) return false;
    return (await whileResponsive(this.disk, this.options.deps.clock, this.polling.then(boxed))) !== null;
  }

  private async pollOnce(): Promise<void> {
    if (this.drive === null) await this.tryToAttach();
    else if (this.isDetaching || (await this.mustDetach(this.drive))) await this.detach(this.drive);
  }

  // ---- detaching

  private async mustDetach(drive: LocalDrive): Promise<boolean> {
    // The server writes nothing to this drive, so `sherd drive repair` may take it.
    if (drive.hasGap) await this.options.deps.owners?.release(this.path);
    const missing = await drive.missing();
    if (missing !== null) {
      this.warn(`${missing.message} It will be brought online as soon as it is back`);
      return true;
    }
    if (!(await drive.wantsReopening())) return false;
    const servedMs = this.options.deps.clock.elapsedMs() - this.attachedMs;
    if (servedMs < this.reopenMs) return false;
    this.reopenMs = servedMs > REOPEN_MS_MAX ? REOPEN_MS_MIN : Math.min(REOPEN_MS_MAX, 2 * this.reopenMs);
    this.warn(`${this.endpoint} is rejecting writes and is being reopened`);
    return true;
  }

  /** Detaches the drive if no call is in flight. Otherwise the next poll retries. */
  private async detach(drive: LocalDrive): Promise<void> {
    if (!this.isDetaching) this.guard.takeOffline();
    this.isDetaching = true;
    if (!this.guard.isIdle) return;
    await drive.abandon();
    await this.options.deps.owners?.release(this.path);
    this.guard.leaveEmpty();
    this.drive = null;
    this.isDetaching = false;
    this.wasEmpty = false;
  }

  // ---- attaching

  private async tryToAttach(): Promise<void> {
    const { deps, place, format, position } = this.options;
    const { clock, owners } = deps;
    if (this.backoffMs > 0 && clock.elapsedMs() - this.triedMs < this.backoffMs) return;
    await owners?.release(place.path); // the lock may be on the directory underneath a newer mount
    const claim = (await owners?.take(place.path)) ?? "ours";
    if (typeof claim === "object") {
      this.refuse(inUse(["it"], claim.heldBy));
      return;
    }
    const root = await inspectRoot(place);
    const verdict = classifyDrive(root.reading, format, position);
    const wasEmpty = this.wasEmpty;
    this.wasEmpty = verdict.kind === "heal";
    if (this.wasEmpty && !wasEmpty) {
      await owners?.release(place.path);
      return; // wait one more poll, because a mount may be in progress
    }
    const used = await useDrive(deps, root, verdict, {
      endpoints: this.options.endpoints,
      isStarting: false,
      canRebuild: this.options.set.canRebuild(this),
    });
    this.triedMs = clock.elapsedMs();
    if (used.drive === null) {
      this.backoffMs =
        verdict.kind === "accepted" ? Math.min(BACKOFF_MS_MAX, Math.max(BACKOFF_MS_MIN, 2 * this.backoffMs)) : 0;
      await owners?.release(place.path);
      this.refuse(used.why);
      return;
    }
    await this.attach(used, used.drive);
  }

  private refuse(why: string | null): void {
    if (why !== this.why) this.warn(`${this.endpoint} is not used: ${why}`);
    this.why = why;
  }

  private async attach({ isReplaced, device }: Used, drive: LocalDrive): Promise<void> {
    if (this.isClosed) {
      await drive.close();
      return;
    }
    this.drive = drive;
    this.device = device;
    this.isReplaced = isReplaced;
    this.why = null;
    this.backoffMs = 0;
    this.attachedMs = this.options.deps.clock.elapsedMs();
    try {
      await this.options.set.arrives(this, { drive, isReplaced });
    } catch (error) {
      this.drive = null; // no reader or writer knows the drive yet
      await drive.abandon();
      throw error;
    }
    this.guard.attach(drive);
    this.warn(
      isReplaced
        ? `${this.endpoint} is online and is being rebuilt from the other drives`
        : `${this.endpoint} is back online`,
    );
    await this.options.set.arrived(this, { drive, isReplaced });
  }

  private warn(message: string): void {
    this.options.deps.warn(message);
  }
}

/** Stops attaching and detaching drives in all slots. Returns the slots whose drives are unresponsive. */
export async function stopSlots(slots: readonly DriveSlot[]): Promise<readonly DriveSlot[]> {
  const ended = await Promise.all(slots.map((slot) => slot.stop()));
  return slots.filter((_, i) => ended[i] === false);
}

/** Closes all drives. Returns the endpoints of the unresponsive ones. */
export async function closeSlots(
  slots: readonly DriveSlot[],
  unresponsive: readonly DriveSlot[],
  syncs: GroupSyncs,
  clock: Clock,
): Promise<readonly string[]> {
  const others = slots.filter((slot) => !unresponsive.includes(slot));
  return [...unresponsive, ...(await closeDrives(others, syncs, clock))].map(({ endpoint }) => endpoint);
}
