/**
 * HeldKeys: reference counts for the keys that are being read on a drive. Data that is replaced or deleted meanwhile
 * stays until the last hold is released. In memory only: the scanner collects what a crash leaves behind.
 */
import type { DriveOutcome } from "../drive/drive.ts";

/** Removes data of a key that nothing refers to any more. */
type Removal = () => Promise<DriveOutcome<unknown>>;

interface HeldKey {
  holds: number;
  readonly later: Removal[];
}

/** One hold on a key. */
export class Hold {
  private isOver = false;

  constructor(
    private readonly keys: HeldKeys,
    private readonly name: string,
  ) {}

  /** Resolves when the data that only this hold kept alive has been removed. */
  release(): Promise<void> {
    if (this.isOver) return NOTHING;
    this.isOver = true;
    return this.keys.release(this.name);
  }
}

const NOTHING = Promise.resolve();

export class HeldKeys {
  private readonly held = new Map<string, HeldKey>();
  /** By key: resolves when the removals that have begun are over. */
  private readonly removing = new Map<string, Promise<unknown>>();

  hold(name: string): Hold {
    const key = this.held.get(name);
    if (key === undefined) this.held.set(name, { holds: 1, later: [] });
    else key.holds++;
    return new Hold(this, name);
  }

  /** Called by Hold. */
  release(name: string): Promise<void> {
    const key = this.held.get(name);
    if (key === undefined) return NOTHING;
    key.holds--;
    if (key.holds > 0) return NOTHING;

    this.held.delete(name);
    return key.later.length === 0 ? NOTHING : this.track(name, removeAll(key.later));
  }

  /** Registers a removal of the key's data that has begun, and that a later hold cannot stop any more. */
  track<T>(name: string, removal: Promise<T>): Promise<T> {
    const all = Promise.allSettled([this.removing.get(name), removal]).then(() => {
      if (this.removing.get(name) === all) this.removing.delete(name);
    });
    this.removing.set(name, all);
    return removal;
  }

  /**
   * Returns a promise for the end of the key's running removals, or undefined if no removal is running. Data that a
   * holder finds afterwards stay until the holder releases the key.
   */
  removalsOver(name: string): Promise<unknown> | undefined {
    return this.removing.get(name);
  }

  has(name: string): boolean {
    return this.held.has(name);
  }

  /** Defers a removal until the key is released. Returns false if the key is not held. */
  postpone(name: string, removal: Removal): boolean {
    const key = this.held.get(name);
    key?.later.push(removal);
    return key !== undefined;
  }

  /** Runs a bucket's deferred removals now, cutting off its readers. */
  async leave(bucket: string): Promise<void> {
    const due: Removal[] = [];
    for (const [name, { later }] of this.held) {
      if (name.startsWith(`${bucket}/`)) due.push(...later.splice(0));
    }
    await removeAll(due);
  }
}

/** Runs the removals in order. Errors are ignored, because the scanner collects leftover data. */
async function removeAll(removals: readonly Removal[]): Promise<void> {
  for (const removal of removals) await removal();
}
