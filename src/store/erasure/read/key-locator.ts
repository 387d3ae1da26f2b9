/**
 * KeyLocator reads a key in a store with several pools. A pool that shows the key's mark is authoritative
 * (docs/internals/special-cases.md §9), so the locator tries the likely pool first. It finds that pool in a small
 * cache, or by probing one drive of each pool. Neither is trusted: only a quorum's reading of the mark counts.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import { type Drive, type KeyState, nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { eraIn, markedVersion, mayHaveMark } from "../protocol/pool-mark.ts";
import { readKey } from "../protocol/read-version.ts";
import { InDoubt, UnstableKey } from "../protocol/reconcile-key.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { setHealth } from "../set/health.ts";
import { combine, type LocatedKey, readPools, readUntilStable } from "./locate.ts";
import { type QuickVersion, quickRead } from "./quick-read.ts";

/** 1 MiB in all. An entry has 24 bits of the key's hash, and a pool's index plus one or UNMARKED in its lowest byte. */
const CACHE_SLOTS = 1 << 18;
const UNMARKED = 0xff;

/** The set that seems to have the mark. "absent": no probed drive has the key. "unknown": all pools must be read. */
export type Guess = ErasureSet | "absent" | "unknown";

export class KeyLocator {
  /** Allocated at the first use, which a store with one pool never makes. */
  private cache: Uint32Array | null = null;

  /**
   * Creates a locator with an empty cache. `markEra` returns the era from which on marks count; null = none does now.
   */
  constructor(private readonly markEra: () => number | null) {}

  /** Tries `quickRead` in the pool that probably has the key. Returns null unless the version has the mark. */
  quickRead(
    sets: readonly ErasureSet[],
    key: ObjectPath,
    versionId: string | undefined,
    withContent: boolean,
  ): QuickVersion | null | Promise<QuickVersion | null> {
    const readIn = (guess: Guess): QuickVersion | null | Promise<QuickVersion | null> => {
      if (typeof guess === "string") return null;
      const reading = quickRead([guess], key, versionId, withContent);
      return reading instanceof Promise ? reading.then((quick) => this.ifMarked(quick)) : this.ifMarked(reading);
    };

    // On a single node a quick read that finds nothing costs no more than a probe.
    if (sets[0]?.isShared === false && this.cached(sets, key) === null) {
      for (const set of sets) {
        const quick = readIn(set);
        if (quick === null) continue;
        this.remember(key, set);
        return quick;
      }
    }

    const guess = this.guess(sets, key);
    return guess instanceof Promise ? guess.then(readIn) : readIn(guess);
  }

  private ifMarked(quick: QuickVersion | null): QuickVersion | null {
    const era = this.markEra();
    return quick !== null && era !== null && eraIn(quick.version.metaSys) >= era ? quick : null;
  }

  /**
   * Reads the state that a key had at one instant, as a reader needs it. The result has only the marked pool, if there
   * is one. Throws QuorumError if too few drives respond, a write is in doubt, or the key changes faster than it can be
   * read.
   */
  async locate(sets: readonly ErasureSet[], key: ObjectPath): Promise<LocatedKey> {
    const first = await this.read(sets, key, false);
    return first.pools.length === 1 ? first : await readUntilStable(sets, key, first);
  }

  /**
   * Reads a key like `readPools`, but returns only the marked pool if there is one. The others may then be offline.
   * Throws QuorumError if a pool that is needed cannot be read.
   */
  async read(sets: readonly ErasureSet[], key: ObjectPath, all: boolean): Promise<LocatedKey> {
    const era = this.markEra();
    if (era === null) return await readPools(sets, key, all);

    const guessing = this.guess(sets, key);
    const guess = guessing instanceof Promise ? await guessing : guessing;
    if (typeof guess !== "string") {
      const reading = await readKey(guess, key, all).catch(nullIfUnreachable);
      if (reading !== null && markedVersion(reading, era) !== undefined) return combine([guess], [reading]);
    }

    const outcomes = await Promise.allSettled(sets.map((set) => readKey(set, key, all)));
    for (const [i, outcome] of outcomes.entries()) {
      if (outcome.status === "rejected" || markedVersion(outcome.value, era) === undefined) continue;
      this.remember(key, sets[i] as ErasureSet);
      return combine([sets[i] as ErasureSet], [outcome.value]);
    }

    this.remember(key, null);
    const readings = outcomes.map((outcome, i) => {
      if (outcome.status === "rejected") throw inPool(outcome.reason, sets[i] as ErasureSet);
      return outcome.value;
    });
    return combine(sets, readings);
  }

  /**
   * The set with the key's newest version, as far as that is cheap to determine; undefined = the key seems to be new.
   * Throws like `read`.
   */
  async homeOf(sets: readonly ErasureSet[], key: ObjectPath): Promise<ErasureSet | undefined> {
    const cached = this.cached(sets, key);
    const known = cached === "unknown" ? null : cached;
    const near = this.probeMemory(known === null ? sets : [known], key);
    if (near !== null) return near;

    const guess = known ?? (await this.probe(sets, key, 0, true));
    if (guess === "absent") return undefined;
    if (guess !== "unknown" && guess !== known) return guess;

    // The key may have moved since it was cached, and a write to its old pool would move it back.
    if (guess !== "unknown" && (await this.probe([guess], key, 0, true)) === guess) return guess;
    return (await this.read(sets, key, false)).versions[0]?.set;
  }

  /** Records where the key's mark is; null = it has none. */
  remember(key: ObjectPath, set: ErasureSet | null): void {
    const { slot, tag } = placeInCache(key);
    this.cache ??= new Uint32Array(CACHE_SLOTS);
    this.cache[slot] = tag | (set === null ? UNMARKED : Math.min(UNMARKED, set.poolIndex + 1));
  }

  private guess(sets: readonly ErasureSet[], key: ObjectPath): Guess | Promise<Guess> {
    return this.cached(sets, key) ?? this.probeMemory(sets, key) ?? this.probe(sets, key, 0, true);
  }

  /**
   * The set whose drive on this node has a marked xl.meta in memory, or null. It decodes nothing, and does not wait for
   * a disk or a peer to confirm that the other pools lack the key.
   */
  private probeMemory(sets: readonly ErasureSet[], key: ObjectPath): ErasureSet | null {
    for (const set of sets) {
      const position = set.byNode[0] as number;
      if (set.readPenalty(position, set.hints?.behind(key) ?? null) > 0) continue;

      const scratch = set.resources.codec.metaComparer.slots[0] as Uint8Array;
      const bytes = set.drives[position]?.local?.copyNow(key, scratch) ?? 0;
      if (bytes <= 0 || !mayHaveMark(scratch.subarray(0, bytes))) continue;

      this.remember(key, set);
      return set;
    }
    return null;
  }

  private cached(sets: readonly ErasureSet[], key: ObjectPath): ErasureSet | "unknown" | null {
    const { slot, tag } = placeInCache(key);
    const entry = this.cache?.[slot] ?? 0;
    if (entry === 0 || (entry & ~UNMARKED) !== tag) return null;
    return sets.find(({ poolIndex }) => poolIndex + 1 === (entry & UNMARKED)) ?? "unknown";
  }

  /**
   * Probes one drive of each pool, one after the other, until one has the key. `isComplete`: all pools before `from`
   * have responded. The result is a promise only if a disk or another node must be waited for.
   */
  private probe(
    sets: readonly ErasureSet[],
    key: ObjectPath,
    from: number,
    isComplete: boolean,
  ): Guess | Promise<Guess> {
    const set = sets[from];
    if (set === undefined) {
      this.remember(key, null);
      return isComplete ? "absent" : "unknown";
    }

    const next = (state: KeyState | null): Guess | Promise<Guess> => {
      if (state?.meta == null) return this.probe(sets, key, from + 1, isComplete && state !== null);
      const isMarked = mayHaveMark(state.meta);
      this.remember(key, isMarked ? set : null);
      return isMarked ? set : "unknown";
    };

    const behind = set.hints?.behind(key) ?? null;
    const position = set.byNode.find((at) => set.readPenalty(at, behind) === 0);
    if (position === undefined) return next(null);

    const drive = set.drives[position] as Drive;
    const state = drive.local?.readNow(key) ?? null;
    if (state !== null) return next(state);
    return set.readTimeout
      .wait([position], [drive.read(key)])
      .then(([outcome]) => next(outcome?.ok ? outcome.value : null));
  }
}

function placeInCache(key: ObjectPath): { readonly slot: number; readonly tag: number } {
  const name = nameOf(key);
  return { slot: Bun.hash.xxHash32(name) % CACHE_SLOTS, tag: Bun.hash.xxHash32(name, 1) & ~UNMARKED };
}

/**
 * Turns the error of an unreachable pool into null, and rethrows any other error. The cache may name an offline pool
 * that the key has left, so that failure is not final.
 */
function nullIfUnreachable(error: unknown): null {
  if (!(error instanceof QuorumError) || error instanceof InDoubt || error instanceof UnstableKey) throw error;
  return null;
}

/** Adds the pool to the message of a QuorumError. Clients see it, so it has the pool's number and no host. */
export function inPool(error: unknown, { poolIndex }: ErasureSet): unknown {
  if (error instanceof QuorumError && !error.message.startsWith("waiting for pool")) {
    error.message = `waiting for pool ${poolIndex + 1}: ${error.message}`;
  }
  return error;
}

/** Passes on the outcome of work that needs all these sets. If it fails, the error names a pool that is offline. */
export async function namingOfflinePool<T>(sets: readonly ErasureSet[], work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const offline = sets.find((set) => !setHealth(set).readable);
    throw offline === undefined ? error : inPool(error, offline);
  }
}
