/** A read-modify-write of a key, which is repeated when another node has changed the key in between. */
import { QuorumError } from "../../core/quorum-error.ts";
import type { ObjectPath } from "../../storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { Contention } from "./contention.ts";

/**
 * An optimistic-concurrency conflict: the key changed since it was read, or was read on too few drives. The write had
 * no effect.
 */
export class Superseded extends QuorumError {
  constructor(
    readonly key: ObjectPath,
    { code, message, detail }: QuorumError,
  ) {
    super(code, message, detail);
  }
}

/** Retries without backoff after a conflict. Later retries back off. */
const SUPERSEDED_MAX = 50;

/**
 * Runs a read-modify-write of a key, retrying if another node changed the key in between. If the key `name` is
 * contended in one of `sets`, its cluster lock is taken first.
 */
export async function writeOnRead<T>(sets: readonly ErasureSet[], name: string, work: () => Promise<T>): Promise<T> {
  let lock: Disposable | null = null;
  let contention: Contention | null = null;

  try {
    for (let tries = 1; ; tries++) {
      for (const { contended } of sets) {
        if (contended?.wantsLock(name) === true) lock ??= await contended.lock(name);
      }

      try {
        return await work();
      } catch (error) {
        if (!(error instanceof Superseded)) throw error;

        // Writers to different pools invalidate each other's fences, and queue only if they request the same lock.
        if (sets.length > 1 && tries > 1) sets[0]?.contended?.note(name);
        if (tries < SUPERSEDED_MAX) continue;
        if (sets[0] === undefined) throw error;
        contention ??= new Contention(sets[0], error.key);
        if (!(await contention.mayTryAgain())) throw error;
      }
    }
  } finally {
    lock?.[Symbol.dispose]();
  }
}
