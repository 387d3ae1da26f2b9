/**
 * Reads a table's file without a server, as of its last checkpoint. It takes no lock and writes nothing. It does not
 * verify checksums, so use the results only as estimates.
 */
import { constants, Database, SQLiteError } from "bun:sqlite";
import { statSync } from "node:fs";
import { pathToFileURL } from "node:url";

/** Counts the secondary rows in the groups whose name ends with `suffix`; 0 if the file is missing or unreadable. */
export function countSecondaryRows(path: string, suffix: string): number {
  const sql = "select total(count) as count from secondary_sums where substr(grp, -length(?1)) = ?1";
  return peek(path, (db) => (db.query(sql).get(suffix) as { count: number }).count) ?? 0;
}

export interface PeekedSums {
  /** Number of the sum → its amount over all groups. */
  readonly sums: ReadonlyMap<number, number>;
  readonly notes: ReadonlyMap<string, string>;
  /** The table has changed since the checkpoint. */
  readonly isBehind: boolean;
}

/** Reads the sums and notes of a table's file. Returns null if the file is missing or unreadable. */
export function peekSums(path: string): PeekedSums | null {
  return peek(path, (db) => ({
    sums: new Map(db.query("select id, total(amount) from sums group by id").values() as [number, number][]),
    notes: new Map(db.query("select name, value from notes").values() as [string, string][]),
    isBehind: (statSync(`${path}-wal`, { throwIfNoEntry: false })?.size ?? 0) > 0,
  }));
}

function peek<T>(path: string, read: (db: Database) => T): T | null {
  try {
    using db = new Database(
      `${pathToFileURL(path).href}?immutable=1`,
      constants.SQLITE_OPEN_READONLY | constants.SQLITE_OPEN_URI,
    );
    return read(db);
  } catch (error) {
    if (error instanceof SQLiteError) return null;
    throw error;
  }
}
