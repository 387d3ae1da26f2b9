/**
 * DriveWatch polls every drive slot once a second. A drive that disappears is closed. A drive that appears is opened
 * and serves within seconds; before that, ManagedSet records what it may have missed. Its in-doubt operations are then
 * resolved, and an empty drive is rebuilt. The records of what the drives are on are kept up to date.
 */
import type { Locks } from "#base/core/locks.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import { resolveDoubtsOf } from "#store/erasure/protocol/resolve-doubt.ts";
import type { BackgroundWork } from "#store/erasure/set/background-work.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { Arrival } from "#store/storage/slot/drive-slot.ts";
import type { ManagedSet } from "./managed-set.ts";

const POLL_MS = 1_000;

export interface WatchOptions {
  readonly sets: readonly ManagedSet[];
  readonly locks: Locks;
  readonly background: BackgroundWork;
  readonly log: Log;
  readonly loops: Loops;
  /** Called when a drive has to be rebuilt. */
  readonly rebuild: () => void;
  /** The empty slots of such a set stay empty. Default: no set is drained. */
  readonly isDrained?: (set: ErasureSet) => boolean;
}

export class DriveWatch {
  private readonly loop: Loop;

  constructor(private readonly options: WatchOptions) {
    for (const { set, arrivals } of options.sets) arrivals.listen((arrival) => this.arrived(set, arrival));
    this.loop = options.loops.add({
      name: "drive-watch",
      everyMs: POLL_MS,
      isAligned: true,
      round: () => {
        this.poll();
        this.saveRecords();
      },
    });
  }

  start(): void {
    this.saveRecords();
    this.loop.start(POLL_MS);
  }

  stop(): void {
    this.loop.cancel();
  }

  /** Checks all slots at once, so that a hung drive delays no other. */
  poll(): void {
    for (const { set, slots, hintStore } of this.options.sets) {
      this.options.background.track(hintStore.meetLateDrives());

      for (const slot of slots) {
        if (slot.drive === null && slot.remote === null && this.options.isDrained?.(set) === true) continue;
        slot.poll().then(undefined, (error: unknown) => {
          this.options.log.warn("drive", { message: `${slot.endpoint} cannot be checked: ${messageOf(error)}` });
        });
      }
    }
  }

  private saveRecords(): void {
    for (const { records } of this.options.sets) records.save();
  }

  private arrived(set: ErasureSet, { drive, isReplaced }: Arrival): void {
    const { background, locks, rebuild } = this.options;
    background.track(drive.sweep().then(() => undefined));
    background.track(resolveDoubtsOf(set, drive, locks));
    if (isReplaced) rebuild();
  }
}
