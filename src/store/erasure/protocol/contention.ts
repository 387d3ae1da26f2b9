/**
 * Contention: how a write proceeds when it conflicts with writes of other nodes (docs/internals/special-cases.md §5). A
 * drive accepts one write of a key at a time, so if several nodes write at once, none may reach its quorum. Each then
 * rolls back, queues for the key's lock, backs off with jitter, and retries.
 */
import {
  type DriveOutcome,
  isInDoubt,
  type KeyState,
  nameOf,
  type ObjectPath,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { majorityOf } from "../set/quorum.ts";
import { callDrives, isSkipped } from "../set/write-to-drives.ts";
import { decideDoubt } from "./settle-write.ts";

/** Retries of a resolver while drives are offline, which may be what keeps it from deciding. */
const DEGRADED_TRIES = 5;
/** How long a request retries against writes of other nodes, in ms. */
const CONTENTION_MS = 20_000;
/**
 * Another node's write that stays in doubt for longer than this (ms) is resolved by the writer that it blocks. Each
 * failed attempt adds the same again, so that slow nodes do not undo each other's writes forever.
 */
const TIMEOUT_MS = 100;
/** Maximum backoff between polls of the drives, and between attempts, in ms. */
const PAUSE_MS_MAX = 64;
const BACK_OFF_MS_MAX = 1_024;

/** The retry state of one request on one key. A caller of `queue` must call `leave` when the request ends. */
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

  /** Waits for the key's cluster lock, if the key is contended. `leave` releases it. */
  async queue(): Promise<void> {
    const { contended } = this.set;
    const name = nameOf(this.key);
    if (contended?.wantsLock(name) === true) this.lock = await contended.lock(name);
  }

  /** Releases the cluster lock, if `queue` acquired it. */
  leave(): void {
    this.lock?.[Symbol.dispose]();
  }

  /** Backs off so that other writers can finish, and returns true. Returns false once CONTENTION_MS have passed. */
  async mayTryAgain(): Promise<boolean> {
    this.tries++;
    if (this.isOver) return false;

    await this.pause(BACK_OFF_MS_MAX);
    return true;
  }

  private get isOver(): boolean {
    return this.set.clock.elapsedMs() - this.sinceMs > CONTENTION_MS;
  }

  /** Sleeps for a random time, whose upper bound doubles with each retry up to `limitMs`. */
  async pause(limitMs = PAUSE_MS_MAX): Promise<void> {
    const { clock, rng } = this.set.resources;
    await clock.sleep(rng.next() * Math.min(2 ** this.tries, limitMs));
  }

  /**
   * Waits until an earlier in-doubt write no longer blocks the key. Another node's write may still be in flight, so
   * that write gets some time before this node resolves it. Returns false if the write cannot be resolved at present.
   */
  async clear(background: BackgroundWork): Promise<boolean> {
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

      // If no drive has failed, only another node's fence or a slow drive can block resolution. With a majority online
      // that is still the likely cause, so a few retries are made.
      const online = states.filter((state) => state.ok || isSkipped(state)).length;
      if (online < this.set.size) {
        failures++;
        if (online < majorityOf(this.set.size) || failures > DEGRADED_TRIES) return false;
      }
      if (!(await this.mayTryAgain())) return false;
    }
  }
}

/** The stamp of the newest operation in doubt on any drive; null = there is none. */
function newestDoubt(states: readonly DriveOutcome<KeyState>[]): Stamp | null {
  let newest: Stamp | null = null;
  for (const state of states) {
    if (state.ok && isInDoubt(state.value) && state.value.stamp > (newest ?? 0n)) newest = state.value.stamp;
  }
  return newest;
}
