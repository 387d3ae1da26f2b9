/** A check of the status that the console needs too. It imports no schema, because zod cannot run there. Pure. */
import type { StatusFacts } from "./status-summary.ts";

/** Whether a drive has run out of inodes. Its free bytes then count as other files, so neither should be shown. */
export function isShortOfInodes({ drives }: Pick<StatusFacts, "drives">): boolean {
  return drives.some(({ lacksInodes }) => lacksInodes === true);
}
