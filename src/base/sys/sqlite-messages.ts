/**
 * Messages between `sqlite-tables.ts` and its worker, and the layout of their database. Batches are sent as JSON text,
 * because a single string is copied fastest.
 */
import { constants, Database } from "bun:sqlite";
import { pathToFileURL } from "node:url";
import type { Written } from "./ordered-table.ts";

export type WriterCommand =
  | { readonly op: "open"; readonly path: string; readonly fresh: boolean; readonly layer: string }
  | { readonly op: "write"; readonly batch: string }
  | { readonly op: "fetch"; readonly missed: MissedRead }
  | { readonly op: "sync" | "check" | "close" };

/** A part of an open file that a read needs and the page cache does not have. Offset and size are in bytes. */
export interface MissedRead {
  readonly descriptor: number;
  readonly offset: number;
  readonly bytes: number;
}

export interface WriterRequest {
  readonly id: number;
  readonly request: WriterCommand;
}

export interface Reply {
  readonly id: number;
  /** Written for write; "opened" or "absent" for open; "fine" for check; "done" for the rest; or a failure. */
  readonly result: Written | "opened" | "absent" | "damaged" | "fine" | "done" | "failed";
  readonly message: string;
}

/**
 * Opens a database that only this process uses. SQLite then keeps its shared state in memory. Otherwise it would map a
 * file of the drive, and a hung drive would block the JavaScript thread in the middle of a read.
 */
export function openDatabase(path: string, mode: "read" | "write" | "create", layer: string): Database {
  const { SQLITE_OPEN_READONLY, SQLITE_OPEN_READWRITE, SQLITE_OPEN_CREATE, SQLITE_OPEN_URI } = constants;
  const access = mode === "read" ? SQLITE_OPEN_READONLY : SQLITE_OPEN_READWRITE;
  const flags = access | SQLITE_OPEN_URI | (mode === "create" ? SQLITE_OPEN_CREATE : 0);
  return new Database(`${pathToFileURL(path).href}?vfs=${layer}`, flags);
}

/** Version of LAYOUT. Change both together. */
export const LAYOUT_VERSION = 3;
/** The table `label` must come first: it reserves the second page for `sqlite-checkpoints.ts`. */
export const LAYOUT = `
create table label (unused);
create table rows (grp text not null, key text not null, value text not null, own text not null, counts text not null,
  extra text, secondary text, primary key (grp, key)) without rowid;
create table secondary_rows (grp text not null, key text not null, amount real not null,
  primary key (grp, key)) without rowid;
create table secondary_sums (grp text primary key, count integer not null, amount real not null) without rowid;
create table sums (grp text not null, id integer not null, amount real not null, primary key (grp, id)) without rowid;
create table notes (name text primary key, value text not null) without rowid;
pragma user_version = ${LAYOUT_VERSION};
`;

/** The row of `notes` that belongs to `sqlite-checkpoints.ts`. */
export const TRANSACTION_NOTE = ".transaction";

const DAMAGE = /SQLITE_(CORRUPT|NOTADB|MISMATCH|FORMAT|SCHEMA|ERROR)/;

/** Whether an error of SQLite means that the file is damaged. */
export function isCorruption(error: unknown): boolean {
  return error instanceof Error && DAMAGE.test(String((error as { code?: unknown }).code ?? ""));
}
