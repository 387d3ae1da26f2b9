/**
 * A write that rests on what was read goes to one pool, and another node may write the key to another one. So the key
 * is fenced in the other pools first, at the stamp of the write (docs/protocol.md §3.6). Of two such writes one finds
 * the other's change, or is refused because of the other's fence.
 */
import { QuorumError } from "../../core/quorum-error.ts";
import { type FenceAnswer, nameOf, type Stamp } from "../../storage/drive/drive.ts";
import type { LocatedKey, PoolReading } from "../read/locate.ts";
import type { BackgroundWork } from "../set/background-work.ts";
import type { ErasureSet } from "../set/erasure-set.ts";
import { tellDrives } from "../set/tell-drives.ts";
import { Contest } from "./contest.ts";

/** Writes that overtook each other pause by chance for up to so many ms. */
const PAUSE_MS = 32;

/** What was read in the pools beside that of `set`. Undefined: nothing was, or no other node writes. */
export function otherPools(located: LocatedKey | null, set: ErasureSet): readonly PoolReading[] | undefined {
  if (located === null || located.pools.length === 1 || !set.isShared) return undefined;
  return located.pools.filter((pool) => pool.set !== set);
}

/**
 * Fences the key on enough drives to meet every write. False: it is not as it was read, and must be read again. Throws
 * QuorumError if too few drives answer.
 */
export async function keepUnchanged(pool: PoolReading, stamp: Stamp, background: BackgroundWork): Promise<boolean> {
  const { set, reading } = pool;
  const { key, states, rolledBack } = reading;
  const needed = set.size - Math.floor(set.size / 2);
  const positions = set.present().filter((position) => states[position] !== undefined);
  const answers = await tellDrives(set, { positions, needed, tell: (drive) => drive.fence(key, stamp) });
  const isKept = ({ promised, state }: FenceAnswer, position: number): boolean =>
    promised && state.promised === stamp && state.stamp === states[position]?.stamp && !rolledBack.has(state.stamp);
  if (answers.filter((answer, i) => answer.ok && isKept(answer.value, positions[i] as number)).length >= needed)
    return true;
  if (answers.filter(({ ok }) => ok).length < needed)
    throw new QuorumError("WriteQuorum", `too few drives of pool ${set.poolIndex + 1} answer for ${nameOf(key)}`);
  await new Contest(set, key).clear(background); // if that fails, the next reading says why
  await set.clock.sleep(set.resources.rng.next() * PAUSE_MS);
  return false;
}
