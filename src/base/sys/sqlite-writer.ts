/**
 * The worker that writes a table of `sqlite-tables.ts`, so that the JavaScript thread does not wait for transactions.
 * It is an entry point of its own and imports only the messages and the checkpoints.
 *
 * Writes and cold reads of the table wait for whatever runs here. So no request may take longer as the table grows.
 */
import { constants, type Database, type Statement } from "bun:sqlite";
import { closeSync, existsSync, openSync, readSync, rmSync } from "node:fs";
import type { SecondaryRow, TableBatch, TableChange, Written } from "./ordered-table.ts";
import { CHECKSUM_BYTES, Checkpoints, PAGE_BYTES, withFileWrites } from "./sqlite-checkpoints.ts";
import {
  isCorruption,
  LAYOUT,
  LAYOUT_VERSION,
  type MissedRead,
  openDatabase,
  type Reply,
  type WriterCommand,
  type WriterRequest,
} from "./sqlite-messages.ts";

/** Rows of a dropped group that one statement deletes. */
const DROPPED_AT_ONCE = 64;
/** A hard disk reads this many scattered pages in a few seconds. */
const CHECKED_PAGES_MAX = 512;
/** A byte offset in the header of a database (sqlite.org/fileformat.html). */
const USER_VERSION_AT = 60;

type RowValues = [string, string, string, string, string, string | null, string | null];

/** Keeps the secondary rows and their sums in step with the primary rows. */
class SecondaryIndex {
  private readonly sums = new Map<string, { count: number; amount: number }>();

  constructor(private readonly db: Database) {}

  /**
   * Replaces the secondary rows in `before` by the rows in `after`. Both lists are JSON; null means none. Rows in both
   * are not touched.
   */
  replace(before: string | null, after: string | null): void {
    if (before === after) return;
    const old = byIdentity(before);
    const fresh = byIdentity(after);

    for (const [identity, row] of old) {
      if (fresh.delete(identity)) continue;
      const remove = this.db.query("delete from secondary_rows where grp = ?1 and key = ?2");
      this.count(row, -remove.run(row.group, row.key).changes);
    }

    for (const row of fresh.values()) {
      const insert = this.db.query("insert into secondary_rows values (?1, ?2, ?3) on conflict do nothing");
      this.count(row, insert.run(row.group, row.key, row.amount).changes);
    }
  }

  writeSums(): void {
    const add = `insert into secondary_sums values (?1, ?2, ?3)
      on conflict (grp) do update set count = count + ?2, amount = amount + ?3`;
    for (const [group, { count, amount }] of this.sums) {
      this.db.query(add).run(group, count, amount);
      this.db.query("delete from secondary_sums where grp = ?1 and count = 0").run(group);
    }
  }

  private count({ group, amount }: SecondaryRow, rows: number): void {
    const sum = this.sums.get(group) ?? { count: 0, amount: 0 };
    this.sums.set(group, { count: sum.count + rows, amount: sum.amount + rows * amount });
  }
}

function byIdentity(json: string | null): Map<string, SecondaryRow> {
  const rows = json === null ? [] : (JSON.parse(json) as SecondaryRow[]);
  return new Map(rows.map((row) => [`${row.amount} ${row.group}\0${row.key}`, row]));
}

class Writer {
  private readonly counts: Statement<{ counts: string; secondary: string | null }, [string, string]>;
  private readonly insert: Statement<unknown, RowValues>;
  private readonly replace: Statement<unknown, RowValues>;
  private readonly remove: Statement<unknown, [string, string]>;
  private readonly add: Statement<unknown, [string, number, number]>;
  private readonly note: Statement<unknown, [string, string]>;

  constructor(
    readonly db: Database,
    readonly checkpoints: Checkpoints,
  ) {
    this.counts = db.prepare("select counts, secondary from rows where grp = ?1 and key = ?2");
    this.insert = db.prepare("insert into rows values (?1, ?2, ?3, ?4, ?5, ?6, ?7) on conflict do nothing");
    this.replace = db.prepare(
      "update rows set value = ?3, own = ?4, counts = ?5, extra = ?6, secondary = ?7 where grp = ?1 and key = ?2",
    );
    this.remove = db.prepare("delete from rows where grp = ?1 and key = ?2");
    this.add = db.prepare(
      "insert into sums values (?1, ?2, ?3) on conflict (grp, id) do update set amount = amount + ?3",
    );
    this.note = db.prepare("insert into notes values (?1, ?2) on conflict (name) do update set value = ?2");
  }

  close(): void {
    try {
      this.checkpoints.sync();
    } catch (error) {
      // A damaged table is closed in order to replace it, and an error here would delay the rebuild.
      if (!isCorruption(error)) throw error;
    } finally {
      this.abandon();
    }
  }

  /** Closes the database. Statements that are not finalized would keep the file open. */
  abandon(): void {
    const statements = [this.counts, this.insert, this.replace, this.remove, this.add, this.note];
    for (const statement of statements) statement.finalize();
    this.db.close();
    this.checkpoints.close();
  }

  write(batch: TableBatch): Written {
    this.checkpoints.recordTransaction();

    const untilMs = performance.now() + (batch.forMs ?? Number.POSITIVE_INFINITY);
    for (const group of batch.dropped) {
      while (this.dropSome(group)) {
        if (performance.now() >= untilMs) return { hasDropped: false, changes: 0 };
      }
    }

    const index = new SecondaryIndex(this.db);
    const sums = new Map<string, Map<number, number>>();
    let changes = 0;
    for (const change of batch.changes) {
      const sum = sums.get(change.group) ?? new Map<number, number>();
      sums.set(change.group, sum);
      this.apply(change, sum, index);

      changes++;
      if (performance.now() >= untilMs) break;
    }

    index.writeSums();
    for (const [group, sum] of sums) {
      for (const [id, amount] of sum) if (amount !== 0) this.add.run(group, id, amount);
    }

    if (changes === batch.changes.length) {
      for (const [name, value] of Object.entries(batch.notes)) this.note.run(name, value);
    }
    return { hasDropped: true, changes };
  }

  /** Deletes a few rows of a group, or its sums if no row is left. Returns whether there is more to delete. */
  private dropSome(group: string): boolean {
    const below = "grp >= ?1 || '/' and grp < ?1 || '0'";
    for (const [table, where] of [
      ["rows", "grp = ?1"],
      ["secondary_rows", below],
    ]) {
      const some = `select grp, key from ${table} where ${where} limit ${DROPPED_AT_ONCE}`;
      if (this.db.query(`delete from ${table} where (grp, key) in (${some})`).run(group).changes > 0) return true;
    }

    this.db.run("delete from sums where grp = ?1", [group]);
    this.db.run(`delete from secondary_sums where ${below}`, [group]);
    return false;
  }

  /** Writes one row, and adds the change of its counts to `sum`. */
  private apply(change: TableChange, sum: Map<number, number>, index: SecondaryIndex): void {
    const { group, key, value, own, extra, counts, secondary } = change;
    const listed = secondary === undefined ? null : JSON.stringify(secondary);
    const row: RowValues | null =
      value === null ? null : [group, key, value, own, JSON.stringify(counts), extra, listed];

    // Insert first: for a new key, that is the only statement.
    const isNew = row !== null && this.insert.run(...row).changes === 1;
    const old = isNew ? null : this.counts.get(group, key);
    if (row !== null) tally(sum, counts, 1);
    index.replace(old?.secondary ?? null, listed);
    if (old === null) return;

    tally(sum, JSON.parse(old.counts) as number[], -1);
    if (row === null) this.remove.run(group, key);
    else this.replace.run(...row);
  }
}

function tally(sum: Map<number, number>, counts: readonly number[], sign: number): void {
  for (let i = 0; i + 1 < counts.length; i += 2) {
    const id = counts[i] as number;
    sum.set(id, (sum.get(id) ?? 0) + sign * (counts[i + 1] as number));
  }
}

function open(path: string, fresh: boolean, layer: string): Writer | "absent" | "damaged" {
  if (fresh) {
    for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
  } else {
    if (!existsSync(path)) return "absent";

    const found = layoutVersionOf(path);
    if (found === 0) return "damaged";
    if (found !== LAYOUT_VERSION)
      throw new Error(`it has version ${found} and is rebuilt in this release's version ${LAYOUT_VERSION}`);
  }

  const db = openDatabase(path, fresh ? "create" : "write", layer);
  let checkpoints: Checkpoints | null = null;
  let writer: Writer | null = null;
  try {
    checkpoints = new Checkpoints(db, path);
    if (fresh) createLayout(db, checkpoints);

    db.run("pragma synchronous = normal");
    db.run("pragma wal_autocheckpoint = 0");
    if (checkpoints.load()) writer = new Writer(db, checkpoints);
  } catch (error) {
    if (!isCorruption(error)) throw error;
  } finally {
    if (writer === null) {
      db.close();
      checkpoints?.close();
    }
  }
  return writer ?? "damaged";
}

/** Writes the layout directly into the file, because the page of the label must never be in the WAL. */
function createLayout(db: Database, checkpoints: Checkpoints): void {
  withFileWrites(db, () => {
    db.run(`pragma page_size = ${PAGE_BYTES}`);
    db.fileControl(constants.SQLITE_FCNTL_RESERVE_BYTES, CHECKSUM_BYTES);
    db.run("pragma journal_mode = off");
    db.run("pragma synchronous = off");

    db.run(LAYOUT);
    checkpoints.recordTransaction();
    db.run("pragma journal_mode = wal");
  });
  checkpoints.initialize();
}

/**
 * Returns the `user_version` in a database's header, or 0 if the file is no database. SQLite is not asked, because
 * another layout may have other page checksums.
 */
function layoutVersionOf(path: string): number {
  const header = Buffer.alloc(USER_VERSION_AT + 4);
  const descriptor = openSync(path, "r");
  try {
    readSync(descriptor, header, 0, header.length, 0);
  } finally {
    closeSync(descriptor);
  }
  return header.toString("latin1").startsWith("SQLite format 3") ? header.readUInt32BE(USER_VERSION_AT) : 0;
}

/** Unit of a read, aligned to its size. Pages next to a missed one are likely to be needed soon. */
const FETCHED_BYTES = 256 * 1024;
const fetched = new Uint8Array(2 * FETCHED_BYTES);

/** Reads a missed part of the file, so that the page cache has it. */
function fetchMissed({ descriptor, offset, bytes }: MissedRead): void {
  const from = offset - (offset % FETCHED_BYTES);
  const units = offset + bytes > from + FETCHED_BYTES ? 2 : 1;
  readSync(descriptor, fetched, 0, units * FETCHED_BYTES, from);
}

/** Returns a function that handles the requests for one table. */
function server(): (request: WriterCommand) => Reply["result"] {
  let writer: Writer | null = null;
  return (request) => {
    if (request.op === "open") {
      writer?.abandon();
      writer = null;
      const opened = open(request.path, request.fresh, request.layer);
      if (typeof opened === "string") return opened;
      writer = opened;
      return "opened";
    }

    if (request.op === "fetch") {
      fetchMissed(request.missed);
      return "done";
    }

    const table = writer;
    if (table === null) return "failed";
    const { db } = table;

    if (request.op === "check") {
      const { page_count: pages } = db.query("pragma page_count").get() as { page_count: number };
      if (pages > CHECKED_PAGES_MAX) return "fine";

      db.run("pragma shrink_memory"); // pages in SQLite's cache would not be verified
      const { quick_check: verdict } = db.query("pragma quick_check(1)").get() as { quick_check: string };
      return verdict === "ok" ? "fine" : "damaged";
    }

    if (request.op === "write") {
      const writeAtomically = db.transaction((batch: TableBatch) => table.write(batch));
      const written = writeAtomically(JSON.parse(request.batch));
      table.checkpoints.runIfDue();
      return written;
    }

    if (request.op === "sync") {
      table.checkpoints.sync();
    } else {
      writer = null;
      table.close();
    }
    return "done";
  };
}

declare const self: {
  onmessage: ((event: { readonly data: WriterRequest }) => void) | null;
  postMessage(reply: Reply): void;
};

const answer = server();
self.onmessage = ({ data: { id, request } }): void => {
  try {
    self.postMessage({ id, result: answer(request), message: "" });
  } catch (error) {
    const result = isCorruption(error) ? "damaged" : "failed";
    self.postMessage({ id, result, message: error instanceof Error ? error.message : String(error) });
  }
};
