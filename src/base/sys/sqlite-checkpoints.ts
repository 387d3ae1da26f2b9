/**
 * Checkpoints of a SQLite database, which also record whether the database file and its write-ahead log (WAL) belong
 * together. SQLite itself lays any WAL over any database. If one of the two files is an older copy, or if the WAL has
 * lost its end, the result mixes pages of different ages, and each of these pages has a correct checksum.
 *
 * So each transaction has a random id, and the two files refer to each other:
 * - The database file has a *label*. The label names the last transaction that a checkpoint has copied into the file,
 *   and says whether that checkpoint is complete. The label is written directly, and never passes through the WAL.
 * - Each transaction stores its own id and the current label in a row.
 *
 * Comparing the label with the row takes two page reads, however large the database is.
 */
import type { Database } from "bun:sqlite";
import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from "node:fs";
import { present } from "#base/core/assert.ts";
import { TRANSACTION_NOTE } from "./sqlite-messages.ts";

/** These three constants must match `codec/native/sqlite-cached.c`. */
export const PAGE_BYTES = 4096;
export const CHECKSUM_BYTES = 8;
const CONTROL_ALLOW_WRITES = 0x73686572;

/** The root page of the table `label`. That table stays empty, so SQLite never writes the page again. */
const LABEL_PAGE_OFFSET = PAGE_BYTES;
const LABEL_BYTES = 64;
/** The label shares a sector with the page's checksum, so that a power cut cannot separate them. */
const LABEL_AT = PAGE_BYTES - CHECKSUM_BYTES - LABEL_BYTES;
/** A WAL with this many pages is due for a checkpoint. This is also SQLite's default. */
const WAL_PAGES_MAX = 1_000;

/** Stores the checksum in a page. `offset` is the position of the page in its file, in bytes. */
export function setPageChecksum(page: Buffer, offset: number): void {
  page.writeBigUInt64BE(checksumOf(page, offset), PAGE_BYTES - CHECKSUM_BYTES);
}

function checksumOf(page: Buffer, offset: number): bigint {
  return Bun.hash.xxHash64(page.subarray(0, PAGE_BYTES - CHECKSUM_BYTES)) ^ BigInt(offset);
}

/**
 * Lets SQLite write the database file during `work`. The VFS refuses such writes at other times, because a checkpoint
 * that SQLite starts by itself, for example on close, would not update the label.
 */
export function withFileWrites<T>(db: Database, work: () => T): T {
  db.fileControl(CONTROL_ALLOW_WRITES, 1);
  try {
    return work();
  } finally {
    db.fileControl(CONTROL_ALLOW_WRITES, 0);
  }
}

/** The methods throw the errors of SQLite and of the file system. */
export class Checkpoints {
  private readonly descriptor: number;
  /** Opened by `load`, and kept open because the path leads elsewhere once the drive has been moved or unmounted. */
  private walDescriptor: number | null = null;
  private readonly labelPage = Buffer.alloc(PAGE_BYTES);

  constructor(
    private readonly db: Database,
    private readonly path: string,
  ) {
    this.descriptor = openSync(path, "r+");
  }

  /** Labels and syncs a new database file, whose WAL is still empty. */
  initialize(): void {
    this.readLabelPage();
    this.writeLabel(this.lastTransaction().id, "complete");
  }

  /** Reads the label of an existing database. Returns false if the file and the WAL do not belong together. */
  load(): boolean {
    this.readLabelPage();
    const checksum = this.labelPage.readBigUInt64BE(PAGE_BYTES - CHECKSUM_BYTES);
    if (checksum !== checksumOf(this.labelPage, LABEL_PAGE_OFFSET)) return false;

    // Only the WAL can complete an interrupted checkpoint.
    const [copiedId, state] = this.label.split(" ");
    if (state !== "complete" && this.walPages() === 0) return false;

    const last = this.lastTransaction();
    const endsAtCheckpoint = last.id === copiedId;
    const followsCheckpoint = last.label === this.label;
    if (!endsAtCheckpoint && !followsCheckpoint) return false;

    this.walDescriptor = openSync(`${this.path}-wal`, "r+");
    return true;
  }

  /** Stores a new transaction id and the current label in the database. Call this in every transaction. */
  recordTransaction(): void {
    const value = JSON.stringify({ id: crypto.randomUUID(), label: this.label });
    this.db.query("insert or replace into notes values (?1, ?2)").run(TRANSACTION_NOTE, value);
  }

  runIfDue(): void {
    if (this.walPages() >= WAL_PAGES_MAX) this.run();
  }

  /** Makes all transactions durable. Also empties the WAL, unless a reader is using it. */
  sync(): void {
    const isCopied = this.walPages() === 0 || this.run();
    if (isCopied) this.db.run("pragma wal_checkpoint(truncate)");
  }

  /**
   * Closes the file descriptors. Call this after the database is closed: closing any descriptor of a file releases
   * SQLite's locks on the file.
   */
  close(): void {
    closeSync(this.descriptor);
    if (this.walDescriptor !== null) closeSync(this.walDescriptor);
  }

  /** Copies the WAL into the database file. Returns false if a reader's snapshot has held back some pages. */
  private run(): boolean {
    const { id } = this.lastTransaction();

    // If the label named a transaction that a power cut can lose, the power cut would cause a needless rebuild.
    fdatasyncSync(present(this.walDescriptor, "the WAL of a loaded database"));
    this.writeLabel(id, "partial");

    const { busy, log, checkpointed } = withFileWrites(this.db, () => this.checkpoint("passive"));
    if (busy !== 0 || checkpointed < log) return false;

    this.writeLabel(id, "complete");
    return true;
  }

  private walPages(): number {
    return this.checkpoint("noop").log;
  }

  /**
   * Runs SQLite's `wal_checkpoint` and returns its counters. `log` counts the pages in the WAL, and `checkpointed` the
   * pages that have been copied.
   */
  private checkpoint(mode: "passive" | "noop"): Record<"busy" | "log" | "checkpointed", number> {
    return this.db.query(`pragma wal_checkpoint(${mode})`).get() as Record<"busy" | "log" | "checkpointed", number>;
  }

  private lastTransaction(): { readonly id: string; readonly label: string } {
    const row = this.db.query("select value from notes where name = ?1").get(TRANSACTION_NOTE);
    return JSON.parse((row as { value: string }).value);
  }

  private get label(): string {
    return this.labelPage.toString("latin1", LABEL_AT, LABEL_AT + LABEL_BYTES).trimEnd();
  }

  private readLabelPage(): void {
    readSync(this.descriptor, this.labelPage, 0, PAGE_BYTES, LABEL_PAGE_OFFSET);
  }

  private writeLabel(id: string, state: "partial" | "complete"): void {
    this.labelPage.write(`${id} ${state}`.padEnd(LABEL_BYTES), LABEL_AT, "latin1");
    setPageChecksum(this.labelPage, LABEL_PAGE_OFFSET);

    writeSync(this.descriptor, this.labelPage, 0, PAGE_BYTES, LABEL_PAGE_OFFSET);
    fdatasyncSync(this.descriptor);
  }
}
