/** Moves a script to a set of another size. A rule that was mended on four drives may still fail on six. */
import type { Rng } from "#base/sys/rng.ts";
import { type Script, type Shape, sizeOf, type Turn, type TurnKind } from "./script.ts";

const OF_ONE_DRIVE: readonly TurnKind[] = ["evict", "forget", "crash"];

/** Each drive of `coding` plays the part of one drive of the script. The pools and marks stay. */
export function stretch({ shape: from, turns }: Script, coding: Shape, rng: Rng): Script {
  const shape = { ...coding, pools: from.pools, marks: from.marks };
  const inSet = rolesOf(sizeOf(from), sizeOf(shape), rng);
  const byPool = Array.from({ length: from.pools }, (_, pool) => inSet.map((role) => pool * sizeOf(from) + role));

  return { shape, turns: turns.flatMap((turn) => recast(turn, byPool.flat())) };
}

/** For each of `to` positions, one of `from`. Random ones are doubled or left out. */
function rolesOf(from: number, to: number, rng: Rng): number[] {
  const roles = Array.from({ length: from }, (_, position) => position);
  while (roles.length > to) roles.splice(Math.floor(rng.next() * roles.length), 1);
  while (roles.length < to) roles.push(Math.floor(rng.next() * from));
  return roles;
}

function recast(turn: Turn, roles: readonly number[]): Turn[] {
  const drives = [...roles.keys()].filter((drive) => roles[drive] === turn.drive);
  if (OF_ONE_DRIVE.includes(turn.kind)) return drives.map((drive) => ({ ...turn, drive }));

  const fates: Record<string, string> = {};
  for (const [round, pattern] of Object.entries(turn.fates)) {
    fates[round] = roles.map((role) => pattern[role] ?? ".").join("");
  }
  return [{ ...turn, drive: drives[0] ?? 0, fates }];
}
