/** Reads a table's file without a server, for `sherd plan`. */
import { constants, Database, SQLiteError } from "bun:sqlite";
import { pathToFileURL } from "node:url";

/**
 * Counts the secondary rows in the groups whose name ends with `suffix`, as of the last checkpoint. It takes no lock
 * and writes nothing. Returns 0 if the file is missing or unreadable.
 */
export function countSecondaryRows(path: string, suffix: string): number {
  try {
    using db = new Database(
      `${pathToFileURL(path).href}?immutable=1`,
      constants.SQLITE_OPEN_READONLY | constants.SQLITE_OPEN_URI,
    );
    const sql = "select total(count) as count from secondary_sums where substr(grp, -length(?1)) = ?1";
    return (db.query(sql).get(suffix) as { count: number }).count;
  } catch (error) {
    if (error instanceof SQLiteError) return 0;
    throw error;
  }
}
