/**
 * KeyMemory holds the stamps that a drive remembers for each key besides the xl.meta (docs/internals/protocol.md, D7).
 * Long-unused keys are evicted and summarized by one stamp, the floor: an evicted key may have promised, fenced and
 * accepted any stamp up to the floor. After a restart, the commit log restores the keys, and the checkpoint file
 * restores the floor.
 *
 * An evicted key must show a strictly higher promise than before. Race:
 * 1. A writer reads the key's stamp and promise.
 * 2. A resolver rolls a change forward, which does not raise the promise.
 * 3. The drive evicts the key, and forgets the change's stamp.
 * Without the higher floor, the writer's precondition would hold again although the key has changed.
 */
import { Generations } from "#base/core/generations.ts";
import type { Past, Stamp } from "./drive.ts";

const REMEMBERED_MAX = 2 * 16_384;
/** Half of this limit must exceed the writes in flight, or the floor would refuse them. */
const REMEMBERED_MIN = 4096;
const ACCEPTED_MAX = 16;

/** What a drive remembers of one key. */
export interface Memory {
  /** The stamp of the key's current state. */
  stamp: Stamp;
  /** The drive refuses every COMMIT up to this stamp. */
  promised: Stamp;
  /** The newest fence. */
  fenced: Stamp;
  /** The highest stamp that was ever accepted, even if it was rolled back. */
  last: Stamp;
  /** Stamps that were accepted before `stamp`, the oldest first; null = none. */
  earlier: Stamp[] | null;
  /** Stamps that were accepted, and rolled back under a fence; null = none. */
  undone: Stamp[] | null;
  /** Stamps up to this one may have been accepted although they are in neither list. */
  forgotten: Stamp;
  /** The highest stamp that was accepted from a resolver, and not from its writer. */
  forwarded: Stamp;
}

/** The greater of two stamps. */
export function later(a: Stamp, b: Stamp): Stamp {
  return a > b ? a : b;
}

/** True if the key accepted the stamp and did not roll it back. */
export function hasAccepted({ stamp, earlier }: Memory, accepted: Stamp): boolean {
  return stamp === accepted || earlier?.includes(accepted) === true;
}

export class KeyMemory {
  private readonly keys: Generations<Memory>;
  /** The highest stamp that any key promised or accepted since the start. */
  private highest: Stamp = 0n;

  constructor(
    private floor: Stamp,
    keysMax = REMEMBERED_MAX,
  ) {
    const capacity = Math.min(Math.max(keysMax, REMEMBERED_MIN), REMEMBERED_MAX);
    this.keys = new Generations<Memory>(capacity, (evicted) => this.raiseFloorAbove([...evicted.values()]));
  }

  /** Evicts one key. */
  forget(name: string): void {
    this.raiseFloorAbove([this.of(name)]);
    this.keys.delete(name);
  }

  private raiseFloorAbove(forgotten: readonly Memory[]): void {
    for (const { promised, last } of forgotten) this.floor = later(this.floor, later(promised, last));
    if (forgotten.length > 0) this.floor += 1n;
  }

  /** The floor for a checkpoint, which lets a restart forget all keys. It stays 0 on a drive that was never written. */
  get floorAfterRestart(): Stamp {
    const shown = later(this.floor, this.highest);
    return shown === 0n ? 0n : shown + 1n;
  }

  get(name: string): Memory | undefined {
    return this.keys.peek(name);
  }

  /** True if the key has accepted the stamp from its writer. */
  hasCommitted(name: string, stamp: Stamp): boolean {
    const memory = this.keys.peek(name);
    return memory !== undefined && hasAccepted(memory, stamp) && stamp > memory.forwarded;
  }

  promised(name: string): Stamp {
    return later(this.keys.peek(name)?.promised ?? 0n, this.floor);
  }

  /** The remembered stamps of a key, created if absent. The caller may change it. */
  of(name: string): Memory {
    const known = this.keys.get(name);
    if (known !== undefined) return known;

    const fresh: Memory = {
      stamp: 0n,
      promised: this.floor,
      fenced: this.floor,
      last: this.floor,
      earlier: null,
      undone: null,
      forgotten: this.floor,
      forwarded: 0n,
    };
    this.keys.set(name, fresh);
    return fresh;
  }

  /** Records an accepted operation. `isForwarded` means that a resolver sent it, and not its writer. */
  accept(name: string, stamp: Stamp, isForwarded = false): void {
    const memory = this.of(name);
    if (isForwarded) memory.forwarded = later(memory.forwarded, stamp);
    if (memory.stamp !== 0n) {
      memory.earlier ??= [];
      memory.earlier.push(memory.stamp);
      if (memory.earlier.length >= ACCEPTED_MAX) {
        memory.forgotten = later(memory.forgotten, memory.earlier.shift() as Stamp);
      }
    }

    memory.stamp = stamp;
    memory.last = later(memory.last, stamp);
    this.promise(name, stamp);
  }

  /** Raises the key's promise to at least `stamp`. */
  promise(name: string, stamp: Stamp): void {
    const memory = this.of(name);
    memory.promised = later(memory.promised, stamp);
    this.highest = later(this.highest, stamp);
  }

  /** Records a fence, which is also a promise. */
  fence(name: string, stamp: Stamp): void {
    const memory = this.of(name);
    memory.fenced = later(memory.fenced, stamp);
    this.promise(name, stamp);
  }

  /** Records that the operation `expect` was rolled back, and that the key is at `stamp` again. */
  rollBack(name: string, expect: Stamp, stamp: Stamp, past: Past = "never"): void {
    const memory = this.of(name);
    if (past === "unknown") memory.forgotten = later(memory.forgotten, expect);
    if (past === "undone") {
      memory.undone ??= [];
      memory.undone.push(expect);
      if (memory.undone.length > ACCEPTED_MAX)
        memory.forgotten = later(memory.forgotten, memory.undone.shift() as Stamp);
    }

    memory.earlier = memory.earlier?.filter((s) => s !== expect) ?? null;
    memory.stamp = stamp;
    this.promise(name, expect);
  }
}
