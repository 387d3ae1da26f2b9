/**
 * ProcessLocks are locks within this process. They are never lost. Memory grows with the number of holders and waiters
 * only.
 */
import type { Cancellation } from "./cancellation.ts";
import type { Lease, Locks } from "./locks.ts";

export interface ProcessLocks extends Locks {
  /** Acquires the name if it is free, or returns null. */
  take(name: string): Lease | null;
  isHeld(name: string): boolean;
  /** Resolves when the current holders of all names have released them. */
  released(): Promise<void>;
  /** Number of held names. */
  readonly size: number;
}

/** Returns a new, empty table of in-process locks. */
export function processLocks(): ProcessLocks {
  return new KeyLock();
}

class KeyLock implements ProcessLocks {
  /** Held name → the callers that wait for it, or null if there are none. */
  private readonly held = new Map<string, ((lease: Lease) => void)[] | null>();

  take(name: string): Lease | null {
    if (this.held.has(name)) return null;
    this.held.set(name, null);
    return new Holder(this, name);
  }

  isHeld(name: string): boolean {
    return this.held.has(name);
  }

  acquire(name: string, signal?: Cancellation): Promise<Lease> {
    if (signal !== undefined) return this.acquireUnless(signal, name);
    const taken = this.take(name);
    return taken === null ? this.wait(name) : Promise.resolve(taken);
  }

  /**
   * Checks the signal only when the lock is granted. Locks of this process are held for a short time, so the wait is
   * short as well.
   */
  private async acquireUnless(signal: Cancellation, name: string): Promise<Lease> {
    const lease = this.take(name) ?? (await this.wait(name));
    try {
      signal.throwIfAborted();
      return lease;
    } catch (error) {
      lease[Symbol.dispose]();
      throw error;
    }
  }

  private wait(name: string): Promise<Lease> {
    const { promise, resolve } = Promise.withResolvers<Lease>();
    const waiting = this.held.get(name) ?? null;
    if (waiting === null) this.held.set(name, [resolve]);
    else waiting.push(resolve);
    return promise;
  }

  async released(): Promise<void> {
    const turns = [...this.held.keys()].map(async (name) => {
      const lease = await this.wait(name);
      lease[Symbol.dispose]();
    });
    await Promise.all(turns);
  }

  get size(): number {
    return this.held.size;
  }

  /** Passes the name to the next waiter. */
  release(name: string): void {
    const next = this.held.get(name)?.shift();
    if (next === undefined) this.held.delete(name);
    else next(new Holder(this, name));
  }
}

class Holder implements Lease {
  private isOver = false;

  constructor(
    private readonly locks: KeyLock,
    private readonly name: string,
  ) {}

  get lost(): AbortSignal {
    return new AbortController().signal; // never aborted; made only when it is read, which small requests do not do
  }

  [Symbol.dispose](): void {
    if (this.isOver) return;
    this.isOver = true;
    this.locks.release(this.name);
  }
}
