/**
 * Runs a read, resolving other nodes' writes that block it. A write may be in doubt because its node has died. If the
 * responding drives cannot determine whether it committed, it is resolved and the read is retried. A key that changes
 * during every attempt is reread under its locks, on which its writers queue. A key with an undecided version is reread
 * once, after all nodes have replayed the removals that its drives missed.
 */
import type { Locks } from "#base/core/locks.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { Contention } from "./contention.ts";
import { InDoubt, UndecidedVersion, UnstableKey } from "./reconcile-key.ts";

/** How long a read is retried, in ms. One listing page may meet many such writes. */
const DECIDING_MS = 20_000;

/** The parts of the store that a read needs in order to resolve writes. */
export interface Deciding {
  readonly locks: Locks;
  readonly background: BackgroundWork;
  readonly activeSets: readonly ErasureSet[];
  setsOf(key: ObjectPath): readonly ErasureSet[];
  /** Has all nodes replay the removals of the key that drives missed. It needs the key's lock. Never throws. */
  replayRemovals?(key: ObjectPath): Promise<void>;
}

/**
 * Runs `read`, resolving the writes that block it and retrying for up to DECIDING_MS. `locked` is the name of the key
 * whose lock the caller holds, or null.
 *
 * Rethrows InDoubt, UnstableKey or UndecidedVersion if retrying does not help, and any other error at once.
 */
export async function whenDecided<T>(by: Deciding, locked: string | null, read: () => Promise<T>): Promise<T> {
  const { clock } = by.activeSets[0] as ErasureSet;
  const untilMs = clock.elapsedMs() + DECIDING_MS;
  let unstable: ObjectPath | null = null;
  let replayed: Set<string> | null = null;

  for (;;) {
    try {
      return await (unstable === null ? read() : readLocked(by, unstable, locked, read));
    } catch (error) {
      const mayPass = error instanceof InDoubt || error instanceof UnstableKey || error instanceof UndecidedVersion;
      if (!mayPass || clock.elapsedMs() > untilMs) throw error;

      const { key } = error;
      unstable = error instanceof UnstableKey ? key : null;
      if (unstable !== null) continue;

      const name = nameOf(key);
      if (error instanceof UndecidedVersion) {
        replayed ??= new Set();
        if (name === locked || replayed.has(name)) throw error;
        replayed.add(name);
        await by.replayRemovals?.(key);
        continue;
      }

      // A write of this node holds the lock until it is decided.
      using _ = name === locked ? null : await by.locks.acquire(name);
      if (!(await clearDoubts(by, key))) throw error;
    }
  }
}

/**
 * Resolves the key in every pool, and returns whether that succeeded. One pool's write may have to be resolved before
 * another pool's write, so pools that fail get a second attempt.
 */
async function clearDoubts(by: Deciding, key: ObjectPath): Promise<boolean> {
  const sets = by.setsOf(key);
  const blocked: ErasureSet[] = [];
  for (const set of sets) {
    if (!(await new Contention(set, key).clear(by.background))) blocked.push(set);
  }
  if (blocked.length === sets.length) return false;

  for (const set of blocked) {
    if (!(await new Contention(set, key).clear(by.background))) return false;
  }
  return true;
}

/** Runs `read` under the key's locks, and passes its errors on. Writers on other nodes wait only briefly. */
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
  using _clusterLock = contended?.wantsLock(name) === true ? await contended.lock(name) : null;
  return await read();
}
