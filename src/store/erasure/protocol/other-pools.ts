/**
 * Orders changes of one key that go to different pools (docs/internals/special-cases.md §6). Before a writer commits in
 * one pool, it fences the key in the other pools at the change's stamp. Of two concurrent changes, one therefore sees
 * the other change, or is refused because of the other's fence.
 */
import { QuorumError } from "#base/core/quorum-error.ts";
import {
  type Drive,
  type DriveError,
  type DriveOutcome,
  type FenceResponse,
  nameOf,
  type Stamp,
} from "#store/storage/drive/drive.ts";
import type { XlHeader } from "#store/storage/xl-meta/xl-meta-header.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import { reasonsOf } from "../set/drive-reasons.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { spareMajorityOf } from "../set/quorum.ts";
import { Contention } from "./contention.ts";
import { mayHaveMark } from "./pool-mark.ts";
import type { PoolReading } from "./read-version.ts";
import type { KeyReading } from "./reconcile-key.ts";

/** Maximum random backoff after a conflict, in ms. */
const PAUSE_MS = 32;

/** Returns the readings of all pools except that of `set`, or undefined if there is one pool or nothing was read. */
export function otherPools(
  located: { readonly pools: readonly PoolReading[] } | null,
  set: ErasureSet,
): readonly PoolReading[] | undefined {
  if (located === null || located.pools.length === 1) return undefined;
  return located.pools.filter((pool) => pool.set !== set);
}

/** The committed versions of these pools, shadowed ones included. */
export function headersIn(pools: readonly PoolReading[]): readonly XlHeader[] {
  return pools.flatMap(({ reading }) => reading.merged.versions.map(({ header }) => header));
}

/**
 * Fences the key, so that no change below `stamp` can take effect in this pool any more.
 *
 * Returns "must-reread", after a backoff, if the key has changed or the read missed a drive that the fence needs.
 * Throws QuorumError ("WriteQuorum") if too few drives can confirm the key's state.
 */
export async function fenceOtherPool(
  pool: PoolReading,
  stamp: Stamp,
  background: BackgroundWork,
): Promise<"unchanged" | "must-reread"> {
  const { set, reading } = pool;
  const { key } = reading;
  const { unchanged, errors, hasChanged } = await fence(pool, stamp);
  if (isGuarded(pool, unchanged)) return "unchanged";

  if (!hasChanged && (errors.size > 0 || !hasUnread(pool))) {
    const { explanation, detail } = reasonsOf([...errors]);
    const where = `too few drives of pool ${set.poolIndex + 1} can confirm the state of ${nameOf(key)}`;
    // If enough drives have promised, too few of them have some version. A heal fixes that.
    const lacksVersion = unchanged.size >= spareMajorityOf(set.size);
    throw new QuorumError("WriteQuorum", `${where}${explanation}`, { ...detail, lacksVersion });
  }

  await new Contention(set, key).clear(background); // if that fails, the next read reports why
  await set.clock.sleep(set.resources.rng.next() * PAUSE_MS);
  return "must-reread";
}

/** True if an online drive did not respond to the read in time. The next read may include it. */
function hasUnread({ set, reading }: PoolReading): boolean {
  return set.present().some((at) => reading.states[at] === undefined && set.readPenalty(at) === 0);
}

interface Fenced {
  /** Positions of the drives that promised, and still show what was read. */
  readonly unchanged: Set<number>;
  readonly errors: Set<DriveError>;
  /** A drive responded and is not among `unchanged`. */
  hasChanged: boolean;
}

/** Sends the fence. Returns as soon as the outcome is known, so that a hung drive delays no write to another pool. */
function fence(pool: PoolReading, stamp: Stamp): Promise<Fenced> {
  const { set, reading } = pool;
  const fenced: Fenced = { unchanged: new Set(), errors: new Set(), hasChanged: false };
  const pending = new Set(set.present().filter((position) => reading.states[position] !== undefined));

  return new Promise((resolve, reject) => {
    const take = (position: number, response: DriveOutcome<FenceResponse>): void => {
      pending.delete(position);
      if (!response.ok) fenced.errors.add(response.error);
      else if (isUnchanged(reading, position, response.value, stamp)) fenced.unchanged.add(position);
      else fenced.hasChanged = true;

      const isLost = fenced.hasChanged && !isGuarded(pool, fenced.unchanged.union(pending));
      if (pending.size === 0 || isLost || isGuarded(pool, fenced.unchanged)) resolve(fenced);
    };

    if (pending.size === 0) resolve(fenced);
    for (const position of pending) {
      const response = (set.drives[position] as Drive).fence(reading.key, stamp);
      response.then((outcome) => take(position, outcome)).catch(reject);
    }
  });
}

function isUnchanged(
  { states, rolledBack }: KeyReading,
  position: number,
  response: FenceResponse,
  stamp: Stamp,
): boolean {
  const { promised, state } = response;
  const before = states[position];
  if (before === undefined || !promised || state.promised !== stamp) return false;
  if (state.stamp !== before.stamp || rolledBack.has(state.stamp)) return false;

  // Do not count a drive on which a rollback could restore the key's mark. Race:
  // 1. The removal of the mark is chosen, but is still in doubt.
  // 2. A put commits in another pool, which breaks the removal's basis.
  // 3. A machine is lost, and a resolver rolls the removal back because of the broken basis.
  // Without this check, the restored mark would hide the acknowledged put.
  if (state.prev?.meta != null && mayHaveMark(state.prev.meta)) return false;

  // Drives forget the stamps of patches and removals, so an equal stamp does not prove an equal file.
  return state.meta === null || before.meta === null
    ? state.meta === before.meta
    : Buffer.compare(state.meta, before.meta) === 0;
}

/**
 * True if the fenced drives stop every older change in this pool.
 *
 * Half of the drives would stop a writer, but not a resolver, which can complete a change that the other half has. Each
 * version must also be on enough fenced drives, because a drive that lacks a version counts for its removal.
 */
function isGuarded({ set, reading }: PoolReading, unchanged: ReadonlySet<number>): boolean {
  const needed = spareMajorityOf(set.size);
  if (unchanged.size < needed) return false;
  return reading.merged.versions.every(({ copies }) => copies.filter((at) => unchanged.has(at)).length >= needed);
}
