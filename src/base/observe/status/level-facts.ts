/** The level of a store and the builds of its nodes, as `sherd upgrade` and `sherd status` show them. Pure. */
import { z } from "zod";

/** What a process reports of itself. */
export const LEVEL_REPORT = z.object({
  release: z.string(),
  commit: z.string(),
  /** The levels that its build runs. */
  levels: z.object({ lowest: z.int(), highest: z.int() }),
  /** It keeps out every build that cannot run this level. Above the level of the store, a finish is incomplete. */
  floor: z.int(),
  /** Its open drives that do not have the note of that level yet. */
  drivesBehind: z.int(),
});
export type LevelReport = z.infer<typeof LEVEL_REPORT>;

/** `report` is null if a process of the node has not responded. */
const NODE_LEVEL = z.object({ name: z.string(), report: LEVEL_REPORT.nullable() });
export type NodeLevel = z.infer<typeof NODE_LEVEL>;

/** The response of the admin calls `sherd/upgrade` and `sherd/upgrade/finish`. */
export const LEVEL_FACTS = z.object({
  level: z.int(),
  /** The level that `finish` would raise the store to. Equal to `level` if no node runs a higher one. */
  next: z.int(),
  /** Why `finish` would be refused, each with the names of the nodes. */
  obstacles: z.array(z.string()),
  nodes: z.array(NODE_LEVEL),
});
export type LevelFacts = z.infer<typeof LEVEL_FACTS>;

/** One line: the level, and what to do about an upgrade that is not finished. */
export function levelLine({ level, next, obstacles, nodes }: LevelFacts): string {
  if (next === level) return String(level);
  if (obstacles.length > 0) return `${level}; level ${next} waits for ${obstacles.join("; ")}`;

  const hasBegun = nodes.some(({ report }) => report !== null && report.floor > level);
  if (hasBegun) return `${level}; the change to level ${next} was interrupted: run sherd upgrade finish again`;
  return `${level}; every node can run level ${next}: run sherd upgrade finish, after which you cannot downgrade`;
}
