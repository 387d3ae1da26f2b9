/**
 * DRIVE_CALLS and UPKEEP_CALLS: every call that a drive answers, with the rule for how long it is waited for.
 * `forwarding` makes a class from such a table that passes each call on. GuardedDrive is such a class, so a new call
 * needs no code in it.
 */
import type { DriveCalls, DriveOutcome } from "./drive.ts";
import type { DriveUpkeep } from "./drive-upkeep.ts";

export type CallPolicy =
  /** Given up at the deadline. The call may still take effect. */
  | "timed"
  /**
   * Uses buffers of the caller. It is given up at the deadline too, and `DriveError.letsGo` resolves when the buffers
   * are free.
   */
  | "held"
  /** Answers with a ShardWriter, whose calls are "held" too. */
  | "opens"
  /** Takes as long as the work needs, and is never given up. After three deadlines the drive is taken out of use. */
  | "unhurried"
  /** Takes as long as the work needs, in a thread of its own. Its duration says nothing about the drive. */
  | "aside";

export const DRIVE_CALLS = {
  space: "timed",
  makeBucket: "timed",
  removeBucket: "unhurried", // walks the bucket
  listBuckets: "timed",
  statBucket: "timed",

  stage: "opens",
  stageWhole: "held",
  unstage: "timed",
  readFrames: "held",
  shardSize: "timed",

  read: "timed",
  commit: "timed",
  settle: "timed",
  fence: "timed",
  restore: "timed",
  hold: "timed",
  release: "timed",
  help: "timed",
  precommit: "timed",
  doubts: "timed",

  list: "timed",
  usage: "timed",
  usageSum: "timed",
  readDirectory: "timed",
  look: "timed",
  removals: "timed",

  readParts: "timed",
  putPart: "timed",
  removeUpload: "timed",
} as const satisfies Readonly<Record<keyof DriveCalls, CallPolicy>>;

export const UPKEEP_CALLS = {
  readNote: "timed",
  writeNote: "timed",
  noteNames: "timed",

  indexRange: "timed",
  verifyIndex: "unhurried",
  indexMissing: "unhurried",
  recheckRow: "timed",
  checkIndex: "aside",

  dataDirectory: "timed",
  discardData: "unhurried",
  leftovers: "unhurried",
  sweepStaging: "unhurried",

  quarantine: "unhurried",
  quarantined: "unhurried",
  quarantinedIds: "timed",
  stageQuarantined: "unhurried",
  dropQuarantined: "unhurried",
} as const satisfies Readonly<Record<keyof DriveUpkeep, CallPolicy>>;

export type CallName = keyof DriveCalls | keyof DriveUpkeep;
/** No call has more than four arguments. */
type AnyCall = (a: unknown, b: unknown, c: unknown, d: unknown) => Promise<DriveOutcome<unknown>>;
/** The calls of a drive, or of its upkeep, by name, for code that passes them on. */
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
  for (const [name, policy] of Object.entries<CallPolicy>(table))
    Object.defineProperty(Forwarding.prototype, name, {
      writable: true, // methods of a class are writable too
      value(this: CallForwarder, a: unknown, b: unknown, c: unknown, d: unknown) {
        return this.forward(name as CallName, policy, a, b, c, d);
      },
    });
  return Forwarding as abstract new () => T & CallForwarder;
}
