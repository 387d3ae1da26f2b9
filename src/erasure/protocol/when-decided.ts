/**
 * whenDecided: reads, and decides writes of other nodes that are in the way. A write may be in doubt because its node
 * has died. If the drives that answer cannot tell whether it counts, it is decided, and the reading begins again.
 * A key that changes during each look is read again under its locks, at which its writers queue.
 */
import type { Locks } from "../../core/locks.ts";
import { nameOf, type ObjectPath } from "../../storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { Contention } from "./contention.ts";
import { InDoubt, Restless } from "./judge-key.ts";

/** How long a reading is begun again: a page of a listing may meet many such writes. In ms. */
const DECIDING_MS = 20_000;

export interface Deciding {
  readonly locks: Locks;
  readonly background: BackgroundWork;
  readonly allSets: readonly ErasureSet[];
  setsOf(key: ObjectPath): readonly ErasureSet[];
  /** Whether other nodes write to these sets. */
  readonly isShared: boolean;
  /** Readings of several pools are compared, so a write of this node can spoil them too. */
  readonly hasSeveralPools: boolean;
}

/** `locked`: the name of the key whose lock the caller has; null = none. */
export function whenDecided<T>(by: Deciding, locked: string | null, read: () => Promise<T>): Promise<T> {
  return by.isShared || by.hasSeveralPools ? readAgain(by, locked, read) : read();
}

async function readAgain<T>(by: Deciding, locked: string | null, read: () => Promise<T>): Promise<T> {
  const { clock } = by.allSets[0] as ErasureSet;
  const untilMs = clock.elapsedMs() + DECIDING_MS;
  let restless: ObjectPath | null = null;
  for (;;)
    try {
      return await (restless === null ? read() : readLocked(by, restless, locked, read));
    } catch (error) {
      if (!(error instanceof InDoubt || error instanceof Restless) || clock.elapsedMs() > untilMs) throw error;
      const { key } = error;
      restless = error instanceof Restless ? key : null;
      if (restless !== null) continue;
      const name = nameOf(key);
      // A write of this node has the lock until it is decided.
      using _ = name === locked ? null : await by.locks.acquire(name);
      for (const set of by.setsOf(key)) if (!(await new Contention(set, key).clear(by.background))) throw error;
    }
}

/** Reads while writers of the key queue. Those of other nodes do not queue for long. */
export async function readLocked<T>(
  by: Deciding,
  key: ObjectPath,
  locked: string | null,
  read: () => Promise<T>,
): Promise<T> {
  const name = nameOf(key);
  using _ = name === locked ? null : await by.locks.acquire(name);
  const { contended } = by.setsOf(key)[0] as ErasureSet;
  contended?.note(name);
  using _turn = contended?.wantsLock(name) === true ? await contended.lock(name) : null;
  return await read();
}
