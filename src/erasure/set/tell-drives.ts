/**
 * tellDrives: one step of a write on the drives of a set, which enough of them must take. A drive that hangs is waited
 * for only if the others are not enough. Otherwise it is left out, and is given later what it misses.
 */
import { bad } from "../../core/fan-out.ts";
import { QuorumError } from "../../core/quorum-error.ts";
import { type Drive, DriveError, type DriveErrorCode, type DriveOutcome, letGo } from "../../storage/drive/drive.ts";
import { reasonsOf } from "./drive-reasons.ts";
import type { ErasureSet } from "./erasure-set.ts";

export interface Telling<T> {
  /** Positions of the drives to tell. Each must have a drive. */
  readonly positions: readonly number[];
  /** The number of drives that must take the step. */
  readonly needed: number;
  readonly tell: (drive: Drive, position: number) => Promise<DriveOutcome<T>>;
  /** Errors that count as success, because the drive is already in the wanted state. */
  readonly fine?: readonly DriveErrorCode[];
}

/**
 * The outcomes, in the order of the positions. A drive that is left out answers "Timeout"; `letsGo` of that error
 * resolves when the drive no longer uses the buffers that it was given.
 */
export async function tellDrives<T>(set: ErasureSet, telling: Telling<T>): Promise<DriveOutcome<T>[]> {
  const { positions, needed, tell, fine = [] } = telling;
  const outcomes: DriveOutcome<T>[] = [];
  let taken = 0;
  const slow = await set.writePatience.hear(
    positions.map((position) => ({ position, answer: tell(set.drives[position] as Drive, position) })),
    (position, outcome: DriveOutcome<T>) => {
      outcomes[position] = outcome;
      if (hasTaken(outcome, fine)) taken++;
    },
  );
  const isEnough = taken >= needed;
  for (const { position, answer } of slow)
    outcomes[position] = isEnough ? leftOut(set.drives[position] as Drive, answer) : await answer;
  return positions.map((position) => outcomes[position] as DriveOutcome<T>);
}

export function hasTaken(outcome: DriveOutcome<unknown>, fine: readonly DriveErrorCode[]): boolean {
  return outcome.ok || fine.includes(outcome.error.code);
}

/**
 * Calls tellDrives, and returns the positions of the drives that took the step. Throws QuorumError if they are too few.
 * `what` begins the message.
 */
export async function tellEnough<T>(set: ErasureSet, what: string, telling: Telling<T>): Promise<readonly number[]> {
  const { needed, fine = [] } = telling;
  const outcomes = await tellDrives(set, telling);
  const taken = telling.positions.filter((_, i) => hasTaken(outcomes[i] as DriveOutcome<T>, fine));
  const done = taken.length;
  if (done >= needed) return taken;
  const reasons = reasonsOf(outcomes.flatMap((outcome) => (outcome.ok ? [] : [outcome.error])));
  const words = `${what}: ${done} of ${needed} needed drives${reasons.words}`;
  throw new QuorumError("WriteQuorum", words, { done, needed, ...reasons.detail });
}

function leftOut({ endpoint }: Drive, answer: Promise<DriveOutcome<unknown>>): DriveOutcome<never> {
  const error = new DriveError("Timeout", `${endpoint} is waited for no longer: others have taken it`, { endpoint });
  error.letsGo = answer.then(letGo);
  return bad(error);
}
