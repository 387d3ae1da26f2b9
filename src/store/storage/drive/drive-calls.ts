/**
 * Every call of a drive, with its timeout policy. `forwarding` builds a proxy class from such a table. GuardedDrive is
 * one, so a new call needs no code there.
 */
import type { DriveCalls, DriveMaintenance, DriveOutcome } from "./drive.ts";

export type CallPolicy =
  /** Times out at the deadline. The call may still take effect. */
  | "timed"
  /**
   * Uses the caller's buffers. Times out at the deadline too, and `DriveError.buffersFreed` resolves when the buffers
   * are free.
   */
  | "held"
  /** Returns a ShardWriter, whose calls are "held" too. */
  | "opens"
  /** Never times out. While it lasts, a timed call checks now and then that the drive still responds. */
  | "untimed"
  /** Runs in its own thread without a timeout. Its duration says nothing about the drive's health. */
  | "aside";

export const DRIVE_CALLS = {
  space: "timed",
  makeBucket: "timed",
  removeBucket: "untimed", // walks the bucket
  listBuckets: "timed",
  statBucket: "timed",

  stage: "opens",
  stageWhole: "held",
  stageLink: "timed",
  leaseSpace: "timed",
  unstage: "timed",
  readFrames: "held",
  shardSize: "timed",

  read: "timed",
  commit: "timed",
  settle: "timed",
  fence: "timed",
  rollBack: "timed",
  hold: "timed",
  release: "timed",
  rollForward: "timed",
  precommit: "timed",
  doubts: "timed",

  list: "timed",
  usage: "timed",
  usageSum: "timed",
  readDirectory: "timed",
  readNames: "timed",
  readWithChildren: "timed",
  removals: "timed",

  readParts: "timed",
  putPart: "timed",
  removeUpload: "timed",
} as const satisfies Readonly<Record<keyof DriveCalls, CallPolicy>>;

export const MAINTENANCE_CALLS = {
  readNote: "timed",
  writeNote: "timed",
  noteNames: "timed",

  isIndexing: "timed",
  indexRange: "timed",
  verifyIndex: "untimed",
  indexMissing: "untimed",
  recheckRow: "timed",
  vanishedFile: "timed",
  checkIndex: "aside",
  queues: "timed",
  queueEntries: "timed",

  dataDirectory: "timed",
  discardData: "untimed",
  leftovers: "untimed",
  sweepStaging: "untimed",
  seal: "timed",

  quarantine: "untimed",
  stageQuarantined: "untimed",
  dropQuarantined: "untimed",
} as const satisfies Readonly<Record<keyof DriveMaintenance, CallPolicy>>;

export type CallName = keyof DriveCalls | keyof DriveMaintenance;
/** No call has more than four arguments. */
type AnyCall = (a: unknown, b: unknown, c: unknown, d: unknown) => Promise<DriveOutcome<unknown>>;
/** A drive's calls, or its maintenance calls, by name, for code that forwards them. */
export type AnyCalls = Readonly<Record<CallName, AnyCall>>;

export interface CallForwarder {
  forward(
    name: CallName,
    policy: CallPolicy,
    ...args: [a: unknown, b: unknown, c: unknown, d: unknown]
  ): Promise<DriveOutcome<unknown>>;
}

/**
 * Makes a class with a method for each call of the table. Each method passes its arguments to `forward`, which the
 * subclass implements.
 */
export function forwarding<T>(table: Readonly<Record<keyof T, CallPolicy>>): abstract new () => T & CallForwarder {
  abstract class Forwarding {}
  for (const [name, policy] of Object.entries<CallPolicy>(table)) {
    Object.defineProperty(Forwarding.prototype, name, {
      writable: true, // methods of a class are writable too
      value(this: CallForwarder, a: unknown, b: unknown, c: unknown, d: unknown) {
        return this.forward(name as CallName, policy, a, b, c, d);
      },
    });
  }
  return Forwarding as abstract new () => T & CallForwarder;
}
