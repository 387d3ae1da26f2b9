/** A read-modify-write of a key, which is repeated when another node has changed the key in between. */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ObjectPath } from "#store/storage/drive/drive.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { Contention } from "./contention.ts";

/**
 * An optimistic-concurrency conflict: the key changed since it was read, or was read on too few drives. The write had
 * no effect.
 */
export class WriteConflict extends QuorumError {
  constructor(
    readonly key: ObjectPath,
    { code, message, detail }: QuorumError,
  ) {
    super(code, message, detail);
  }
}

/** Retries without backoff after a conflict. Later retries back off. */
const IMMEDIATE_RETRIES_MAX = 50;

/** How the attempts of one read-modify-write wait for other nodes' writes of the key `name`. */
export class Rereads {
  private tries = 0;
  private lock: Disposable | null = null;
  private contention: Contention | null = null;

  constructor(
    private readonly sets: readonly ErasureSet[],
    private readonly name: string,
  ) {}

  /** True if the key is contended in one of the sets, so that `queue` must precede the next attempt. */
  mustQueue(): boolean {
    if (this.lock !== null) return false;

    for (const { contended } of this.sets) if (contended?.wantsLock(this.name) === true) return true;
    return false;
  }

  /** Waits for the key's cluster lock. `leave` releases it. */
  async queue(): Promise<void> {
    for (const { contended } of this.sets) {
      if (contended?.wantsLock(this.name) === true) this.lock ??= await contended.lock(this.name);
    }
  }

  /** Releases the cluster lock, if `queue` acquired it. */
  leave(): void {
    this.lock?.[Symbol.dispose]();
    this.lock = null;
  }

  /** Whether to read the key and decide again. Backs off first if that has failed often. */
  async mayRetry({ key }: WriteConflict): Promise<boolean> {
    const [first] = this.sets;
    this.tries++;

    // Writers to different pools invalidate each other's fences, and queue only if they request the same lock.
    if (this.sets.length > 1 && this.tries > 1) first?.contended?.note(this.name);
    if (this.tries < IMMEDIATE_RETRIES_MAX) return true;
    if (first === undefined) return false;

    this.contention ??= new Contention(first, key);
    return await this.contention.mayTryAgain();
  }
}

/**
 * Runs a read-modify-write of a key, and retries after each WriteConflict. This function is for background work;
 * requests use pools/commit-attempts.ts.
 *
 * Throws the last WriteConflict if the key stays contended, and any other error of `work` at once.
 */
export async function writeOnRead<T>(sets: readonly ErasureSet[], name: string, work: () => Promise<T>): Promise<T> {
  const rereads = new Rereads(sets, name);
  try {
    for (;;) {
      await rereads.queue();
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof WriteConflict) || !(await rereads.mayRetry(error))) throw error;
      }
    }
  } finally {
    rereads.leave();
  }
}
