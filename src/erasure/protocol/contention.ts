/**
 * Contention: how a write goes on when writes of other nodes are in its way (docs/protocol.md §3.6). A drive takes one
 * write of a key at a time, so of several nodes that write at once none may reach its quorum. Each takes its write
 * back, queues for the lock of the key, waits for a moment that chance decides, and tries again.
 */
import { type DriveOutcome, type KeyState, nameOf, type ObjectPath, type Stamp } from "../../storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { deleteQuorum } from "../set/quorum.ts";
import { callDrives, isLeftOut } from "../set/write-to-drives.ts";
import { decideDoubt } from "./settle-write.ts";

/** Tries against what this node left itself. Another one would meet the same. */
const TRIES = 4;
/** Retries of a resolver while drives are offline, which may be what keeps it from deciding. */
const DEGRADED_TRIES = 5;
/** How long a request tries against writes of other nodes, in ms. */
const CONTENTION_MS = 20_000;
/**
 * A write of another node that is in doubt for longer than this is decided by whom it hinders, in ms. Each failed try
 * adds as much, so that slow nodes do not undo each other's writes for ever.
 */
const TIMEOUT_MS = 100;
/** The longest pause between two looks at the drives, and between two tries. In ms. */
const PAUSE_MS_MAX = 64;
const BACK_OFF_MS_MAX = 1_024;

export class Contention {
  private tries = 0;
  private lock: Disposable | null = null;
  private readonly sinceMs: number;

  constructor(
    private readonly set: ErasureSet,
    private readonly key: ObjectPath,
  ) {
    this.sinceMs = set.clock.elapsedMs();
  }

  /** Whether other nodes write to this set. */
  get isShared(): boolean {
    return this.set.isShared;
  }

  /** Waits for the key's lock between nodes, if the key is contended. `leave` releases it. */
  async queue(): Promise<void> {
    const { contended } = this.set;
    const name = nameOf(this.key);
    if (contended?.wantsLock(name) === true) this.lock = await contended.lock(name);
  }
  leave(): void {
    this.lock?.[Symbol.dispose]();
  }

  /** Whether another try makes sense. Returns after a moment, so that others can finish. */
  async mayTryAgain(): Promise<boolean> {
    this.tries++;
    if (!this.isShared) return this.tries < TRIES;
    if (this.isOver) return false;
    await this.pause(BACK_OFF_MS_MAX);
    return true;
  }

  private get isOver(): boolean {
    return this.set.clock.elapsedMs() - this.sinceMs > CONTENTION_MS;
  }

  async pause(limitMs = PAUSE_MS_MAX): Promise<void> {
    const { clock, rng } = this.set.resources;
    await clock.sleep(rng.next() * Math.min(2 ** this.tries, limitMs));
  }

  /**
   * Waits until no earlier write of the key is in doubt. One of another node may still be under way, so it gets some
   * time before it is decided here. False: it cannot be decided now.
   */
  async clear(background: BackgroundWork): Promise<boolean> {
    if (!this.isShared) return await decideDoubt(this.set, this.key, background);
    const { clock, stamps } = this.set.resources;
    let seen: Stamp = 0n;
    let seenMs = 0;
    let failures = 0;
    for (;;) {
      const states = await callDrives(this.set, (drive) => drive.read(this.key));
      const newest = newestDoubt(states);
      if (newest === null) return true;
      if (newest !== seen) {
        seen = newest;
        seenMs = clock.elapsedMs();
      }
      if (stamps.isForeign(newest) && clock.elapsedMs() - seenMs <= TIMEOUT_MS * (1 + this.tries)) {
        if (this.isOver) return false;
        await this.pause();
        continue;
      }
      if (await decideDoubt(this.set, this.key, background)) return true;
      // Where no drive has failed, only the fence of another node or a slow drive keeps a doubt from being decided.
      // With a majority online that is the likely cause too, so a few tries are made.
      const online = states.filter((state) => state.ok || isLeftOut(state)).length;
      const isHopeless =
        online < this.set.size && (online < deleteQuorum(this.set.size) || ++failures > DEGRADED_TRIES);
      if (isHopeless || !(await this.mayTryAgain())) return false;
    }
  }
}

/** The stamp of the newest operation in doubt on any drive; null = there is none. */
function newestDoubt(states: readonly DriveOutcome<KeyState>[]): Stamp | null {
  let newest: Stamp | null = null;
  for (const state of states)
    if (state.ok && state.value.prev !== null && state.value.stamp > (newest ?? 0n)) newest = state.value.stamp;
  return newest;
}
