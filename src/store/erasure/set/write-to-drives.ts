/**
 * One step of a write on a set's drives, which must succeed on enough of them. A hung drive is waited for only if the
 * others are too few. Otherwise it is skipped, and catches up later.
 */
import { bad, isFulfilled } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { withTimeout } from "#base/core/timeout.ts";
import {
  type Drive,
  DriveError,
  type DriveErrorCode,
  type DriveOutcome,
  whenBuffersFreed,
} from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { reasonsOf } from "./drive-reasons.ts";
import type { PendingCall } from "./drive-timeouts.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { takeArrived, takeUntil } from "./overdue-calls.ts";
import { majorityOf } from "./quorum.ts";

type Call<T> = PendingCall<DriveOutcome<T>>;

export interface WriteStep<T> {
  /** Positions of the drives to call. Each must have a drive. */
  readonly positions: readonly number[];
  /** The number of drives on which the step must succeed. */
  readonly needed: number;
  /**
   * While fewer drives have succeeded, a node that is missing heartbeats is waited for until it is offline. Default:
   * `needed`.
   */
  readonly wanted?: number;
  readonly call: (drive: Drive, position: number) => Promise<DriveOutcome<T>>;
  /** Errors that count as success, because the drive is already in the wanted state. */
  readonly fine?: readonly DriveErrorCode[];
}

/**
 * Runs the step and returns the outcomes in the order of the positions. A skipped drive fails with "Timeout"; that
 * error's `buffersFreed` resolves when the drive no longer uses its buffers.
 */
export async function writeToDrives<T>(set: ErasureSet, step: WriteStep<T>): Promise<DriveOutcome<T>[]> {
  const { positions, needed, wanted = needed, call, fine = [] } = step;
  const outcomes: DriveOutcome<T>[] = [];
  let succeeded = 0;
  const take = (position: number, outcome: DriveOutcome<T>): void => {
    outcomes[position] = outcome;
    if (hasSucceeded(outcome, fine)) succeeded++;
  };

  const calls = positions.map((position) => ({ position, response: call(set.drives[position] as Drive, position) }));
  // A request that has waited for a drive in its commit must not wait for it again in its next step.
  const known = knownToHang(set, calls);
  const hanging = known.length <= set.standardParity ? known : [];
  const overdue = await set.writeTimeout.collect(
    calls.filter((one) => !hanging.includes(one)),
    take,
  );

  const slow = [...overdue, ...hanging];
  if (slow.length > 0) {
    const isUnresponsive = ({ position }: Call<T>): boolean => set.drives[position]?.isUnresponsive === true;
    // Noted before the first wait: once a node resumes, its drives are no longer flagged, and respond one by one.
    const silent = slow.filter(isUnresponsive);
    const isSilent = (one: Call<T>): boolean => silent.includes(one) || isUnresponsive(one);
    await awaitOrSkip(set, slow, take, (pending) => {
      return succeeded >= needed && (succeeded >= wanted || !pending.some(isSilent));
    });
  }

  return positions.map((position) => outcomes[position] as DriveOutcome<T>);
}

/**
 * One round of the commit protocol on all drives of a set. It ends when all have responded, or when a majority has and
 * the rest are hung. A skipped drive fails with "Timeout". `call` may return an outcome without calling its drive.
 */
export async function callDrives<T>(
  set: ErasureSet,
  call: (drive: Drive, position: number) => Promise<DriveOutcome<T>> | DriveOutcome<T>,
): Promise<DriveOutcome<T>[]> {
  const outcomes: DriveOutcome<T>[] = [];
  const take = (position: number, outcome: DriveOutcome<T>): void => {
    outcomes[position] = outcome;
  };

  const calls: Call<T>[] = [];
  for (const [position, drive] of set.drives.entries()) {
    const response = drive === null ? bad(set.noDrive(position)) : call(drive, position);
    if (response instanceof Promise) calls.push({ position, response });
    else outcomes[position] = response;
  }

  const hanging = knownToHang(set, calls);
  const overdue = await set.stepTimeout.collect(
    calls.filter((one) => !hanging.includes(one)),
    take,
  );

  const slow = [...overdue, ...hanging];
  const hasMajority = (): boolean => outcomes.filter(({ ok }) => ok).length >= majorityOf(set.size);
  if (slow.length > 0) await awaitOrSkip(set, slow, take, hasMajority);
  return outcomes;
}

/** Waits for overdue calls until `isEnough`. `take` gets an outcome for each: its response, or that it was skipped. */
async function awaitOrSkip<T>(
  set: ErasureSet,
  slow: readonly Call<T>[],
  take: (position: number, outcome: DriveOutcome<T>) => void,
  isEnough: (pending: readonly Call<T>[]) => boolean,
): Promise<void> {
  let pending = takeArrived(slow, take);
  if (!isEnough(pending)) {
    pending = await takeUntil(pending, take, isEnough);
    if (pending.length > 0) await gracePeriod(set, pending);
  }

  for (const { position, response } of takeArrived(pending, take)) {
    take(position, leftOut(set.drives[position] as Drive, response));
  }
}

/** Resolves when the calls have ended, or after `WAIT_MS.overdueGrace`. */
async function gracePeriod<T>({ clock }: ErasureSet, calls: readonly Call<T>[]): Promise<void> {
  await withTimeout(clock, WAIT_MS.overdueGrace, Promise.all(calls.map(({ response }) => response)));
}

function knownToHang<T>(set: ErasureSet, calls: readonly PendingCall<T>[]): readonly PendingCall<T>[] {
  return calls.filter(({ position, response }) => !isFulfilled(response) && set.isHanging(position));
}

/** True if the drive has not failed, but was merely not waited for. */
export function isSkipped(outcome: DriveOutcome<unknown>): boolean {
  return !outcome.ok && outcome.error.detail.isSkipped === true;
}

export function hasSucceeded(outcome: DriveOutcome<unknown>, fine: readonly DriveErrorCode[]): boolean {
  return outcome.ok || fine.includes(outcome.error.code);
}

/**
 * Calls writeToDrives and returns the positions of the drives that succeeded. Throws QuorumError if they are too few.
 * `what` begins the message.
 */
export async function writeToQuorum<T>(set: ErasureSet, what: string, step: WriteStep<T>): Promise<readonly number[]> {
  const { needed, fine = [] } = step;
  const outcomes = await writeToDrives(set, step);
  const succeeded = step.positions.filter((_, i) => hasSucceeded(outcomes[i] as DriveOutcome<T>, fine));
  const done = succeeded.length;
  if (done >= needed) return succeeded;

  const reasons = reasonsOf(outcomes.flatMap((outcome) => (outcome.ok ? [] : [outcome.error])));
  const explanation = `${what}: ${done} of ${needed} needed drives${reasons.explanation}`;
  throw new QuorumError("WriteQuorum", explanation, { done, needed, ...reasons.detail });
}

function leftOut({ endpoint }: Drive, response: Promise<DriveOutcome<unknown>>): DriveOutcome<never> {
  const error = new DriveError("Timeout", `${endpoint} timed out after the other drives had succeeded`, {
    endpoint,
    isSkipped: true,
  });
  error.buffersFreed = response.then(whenBuffersFreed);
  return bad(error);
}
