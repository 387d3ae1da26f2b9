/**
 * writeToDrives: one step of a write on the drives of a set, which enough of them must take. A drive that hangs is
 * waited for only if the others are not enough. Otherwise it is left out, and is given later what it misses.
 */
import { bad, isAnswered } from "../../core/fan-out.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, DriveError, type DriveErrorCode, type DriveOutcome, letGo } from "../../storage/drive/drive.ts";
import { reasonsOf } from "./drive-reasons.ts";
import type { PendingAnswer } from "./drive-timeouts.ts";
import type { ErasureSet } from "./erasure-set.ts";
import { deleteQuorum } from "./quorum.ts";

export interface WriteStep<T> {
  /** Positions of the drives to tell. Each must have a drive. */
  readonly positions: readonly number[];
  /** The number of drives that must take the step. */
  readonly needed: number;
  /** While fewer drives have taken the step, a silent node is waited for until it is offline. Default: `needed`. */
  readonly wanted?: number;
  readonly tell: (drive: Drive, position: number) => Promise<DriveOutcome<T>>;
  /** Errors that count as success, because the drive is already in the wanted state. */
  readonly fine?: readonly DriveErrorCode[];
}

/**
 * The outcomes, in the order of the positions. A drive that is left out answers "Timeout"; `letsGo` of that error
 * resolves when the drive no longer uses the buffers that it was given.
 */
export async function writeToDrives<T>(set: ErasureSet, step: WriteStep<T>): Promise<DriveOutcome<T>[]> {
  const { positions, needed, wanted = needed, tell, fine = [] } = step;
  const outcomes: DriveOutcome<T>[] = [];
  let taken = 0;
  const slow = await set.writeTimeout.hear(
    positions.map((position) => ({ position, answer: tell(set.drives[position] as Drive, position) })),
    (position, outcome: DriveOutcome<T>) => {
      outcomes[position] = outcome;
      if (hasTaken(outcome, fine)) taken++;
    },
  );
  const isEnough = taken >= needed;
  // Taken before the first wait: the drives of a node that wakes up are no longer silent, and answer one by one.
  const silent = taken < wanted ? slow.filter(({ position }) => set.drives[position]?.isSilent === true) : [];
  for (const call of slow) {
    const { position, answer } = call;
    outcomes[position] =
      isEnough && !silent.includes(call) ? leftOut(set.drives[position] as Drive, answer) : await answer;
  }
  return positions.map((position) => outcomes[position] as DriveOutcome<T>);
}

/**
 * One round of the commit protocol on all drives of a set. It ends when all have answered, or when a majority has and
 * the others hang. A drive that is left out answers "Timeout". `call` may give an outcome without asking its drive.
 */
export async function callDrives<T>(
  set: ErasureSet,
  call: (drive: Drive, position: number) => Promise<DriveOutcome<T>> | DriveOutcome<T>,
): Promise<DriveOutcome<T>[]> {
  const outcomes: DriveOutcome<T>[] = [];
  const calls: PendingAnswer<DriveOutcome<T>>[] = [];
  for (const [position, drive] of set.drives.entries()) {
    const answer = drive === null ? bad(set.noDrive(position)) : call(drive, position);
    if (answer instanceof Promise) calls.push({ position, answer });
    else outcomes[position] = answer;
  }
  const hanging = calls.filter(({ position, answer }) => !isAnswered(answer) && set.isHanging(position));
  const slow = await set.stepTimeout.hear(
    calls.filter((one) => !hanging.includes(one)),
    (position, outcome) => {
      outcomes[position] = outcome;
    },
  );
  const isEnough = outcomes.filter(({ ok }) => ok).length >= deleteQuorum(set.size);
  for (const { position, answer } of [...slow, ...hanging])
    outcomes[position] =
      isEnough && !isAnswered(answer) ? leftOut(set.drives[position] as Drive, answer) : await answer;
  return outcomes;
}

/** True if the drive has not failed: it was only not waited for. */
export function isLeftOut(outcome: DriveOutcome<unknown>): boolean {
  return !outcome.ok && outcome.error.detail["isLeftOut"] === true;
}

export function hasTaken(outcome: DriveOutcome<unknown>, fine: readonly DriveErrorCode[]): boolean {
  return outcome.ok || fine.includes(outcome.error.code);
}

/**
 * Calls writeToDrives, and returns the positions of the drives that took the step. Throws QuorumError if they are too
 * few. `what` begins the message.
 */
export async function writeToQuorum<T>(set: ErasureSet, what: string, step: WriteStep<T>): Promise<readonly number[]> {
  const { needed, fine = [] } = step;
  const outcomes = await writeToDrives(set, step);
  const taken = step.positions.filter((_, i) => hasTaken(outcomes[i] as DriveOutcome<T>, fine));
  const done = taken.length;
  if (done >= needed) return taken;
  const reasons = reasonsOf(outcomes.flatMap((outcome) => (outcome.ok ? [] : [outcome.error])));
  const words = `${what}: ${done} of ${needed} needed drives${reasons.words}`;
  throw new QuorumError("WriteQuorum", words, { done, needed, ...reasons.detail });
}

function leftOut({ endpoint }: Drive, answer: Promise<DriveOutcome<unknown>>): DriveOutcome<never> {
  const error = new DriveError("Timeout", `${endpoint} is waited for no longer: others have taken it`, {
    endpoint,
    isLeftOut: true,
  });
  error.letsGo = answer.then(letGo);
  return bad(error);
}
