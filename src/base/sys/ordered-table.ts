/**
 * OrderedTable: a file with rows of text in groups, ordered by the UTF-8 bytes of their keys, with sums per group. It
 * is meant for caches: a crash of the machine can lose the last batches, but tears none. Reads run on the
 * JavaScript thread and must be short. Writes are transactions and run elsewhere. `sqlite-tables.ts` implements it
 * with SQLite, the simulator in memory.
 *
 * Damage to the files never changes the result of a read. Either the table is as it was after some batch, or `open` or
 * the read reports the damage. The caller must check that this batch is recent enough.
 */
import { OperatingError } from "#base/core/errors.ts";

/** Damaged: the file is corrupt. Io: the file cannot be read or written now. */
export class TableError extends OperatingError<"Damaged" | "Io"> {}

export interface TableRow {
  readonly key: string;
  readonly value: string;
  /** Null if there is none, or if it was not requested. */
  readonly extra: string | null;
}

export interface TableChange {
  readonly group: string;
  readonly key: string;
  /** The new value. Null deletes the row. */
  readonly value: string | null;
  /** Stored with the row, but not returned by `range`. */
  readonly own: string;
  readonly extra: string | null;
  /** The row's contribution to the sums of its group: pairs of a sum's number and an amount, in one list. */
  readonly counts: readonly number[];
  /** Replaces the row's secondary rows, in the same transaction. */
  readonly secondary?: readonly SecondaryRow[] | undefined;
}

/** A row of a secondary index. It lives as long as the primary row lists it, and only one primary row may. */
export interface SecondaryRow {
  /** Must start with the group of the primary row and a slash. */
  readonly group: string;
  readonly key: string;
  readonly amount: number;
}

export interface SecondaryGroup {
  readonly group: string;
  readonly rows: number;
  /** The sum over its rows. */
  readonly amount: number;
  readonly firstKey: string;
}

export interface TableBatch {
  /** Groups that are deleted before the changes are applied. */
  readonly dropped: readonly string[];
  /** Sorted by group and key, which makes the write faster. */
  readonly changes: readonly TableChange[];
  /** Texts by name, stored with the changes. */
  readonly notes: Readonly<Record<string, string>>;
  /** After this many milliseconds, the rest of the batch is left out. Default: all of it is written. */
  readonly forMs?: number;
}

/** How much of a batch was written: first the drops, then the changes in order, and with the last of them the notes. */
export interface Written {
  /** False: the dropped groups still have rows, and nothing else was written. */
  readonly hasDropped: boolean;
  readonly changes: number;
}

export interface TableRange {
  readonly group: string;
  readonly from: string;
  readonly inclusive: boolean;
  /** The first key that is not returned. Null means the end of the group. */
  readonly before: string | null;
  readonly limit: number;
  readonly withExtra: boolean;
}

export interface OrderedTable {
  /**
   * Runs several reads on one snapshot. `work` must be synchronous and free of side effects: it is repeated until all
   * pages that it needs are in memory. Reads outside `read` block the thread until the drive responds.
   */
  read<T>(work: () => T): Promise<T>;
  /** Returns rows in the order of their keys. Throws TableError. */
  range(range: TableRange): readonly TableRow[];
  own(group: string, key: string): string | null;
  /** Returns number → amount for the sums that are not zero, added over the groups. */
  sums(...groups: readonly string[]): ReadonlyMap<number, number>;
  /** Returns the non-empty secondary groups after `after` that start with `prefix`, in order. */
  secondaryGroups(prefix: string, after: string, limit: number): readonly SecondaryGroup[];
  /** Returns the rows of a secondary group after the key `after`, in order. */
  secondaryRange(group: string, after: string, limit: number): readonly Omit<SecondaryRow, "group">[];
  notes(): ReadonlyMap<string, string>;
  /** Applies a batch, or at least a beginning of it. Batches take effect in the order of the calls. */
  write(batch: TableBatch): Promise<Written>;
  /** Resolves when all earlier batches are durable. */
  sync(): Promise<void>;
  /**
   * Checks the integrity of the table's file. Returns false if the file is damaged. A file that is too large to be read
   * in a few seconds is not checked.
   */
  check(): Promise<boolean>;
  close(): Promise<void>;
}

export interface Tables {
  /** Opens an existing table. Throws TableError if the file cannot be opened, or has another version. */
  open(path: string): Promise<OrderedTable | "absent" | "damaged">;
  /**
   * Makes an empty table and replaces an existing one. The directory must exist. Throws TableError if the file cannot
   * be created.
   */
  create(path: string): Promise<OrderedTable>;
  close(): Promise<void>;
}
