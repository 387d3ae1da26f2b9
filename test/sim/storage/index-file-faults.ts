/** Seeded faults of the files of a key index: flipped bits, truncation, removal, and older copies. */
import type { Rng } from "#base/sys/rng.ts";

export const PAGE_BYTES = 4096;

/** The content of each file. Null means that the file is missing. */
export type IndexFiles = Readonly<Record<"db" | "wal" | "shm" | "note", Buffer | null>>;

export interface Faulted {
  readonly files: IndexFiles;
  /** A description for the message of a failed test. */
  readonly fault: string;
}

/** Applies one fault. `earlier` has the files of earlier moments, the oldest first. */
export type Fault = (rng: Rng, files: IndexFiles, earlier: readonly IndexFiles[]) => Faulted;

/** The first byte of a B-tree page that has child pointers (sqlite.org/fileformat.html). */
const INTERIOR_PAGE = 2;

export function below(rng: Rng, bound: number): number {
  return Math.floor(rng.next() * bound);
}

export function pick<T>(rng: Rng, choices: readonly T[]): T {
  return choices[below(rng, choices.length)] as T;
}

function pickFile(rng: Rng): keyof IndexFiles {
  return pick(rng, ["db", "db", "db", "wal", "wal", "wal", "shm", "note"] as const);
}

/** Any byte can be chosen. Most bytes belong to rows or are unused, so the structure of the trees is preferred. */
function pickDatabaseByte(rng: Rng, db: Buffer): number {
  const pages = Array.from({ length: Math.ceil(db.length / PAGE_BYTES) }, (_, i) => i * PAGE_BYTES);
  const interior = pages.filter((start) => db[start] === INTERIOR_PAGE);
  // The first pages are the roots of the tables, and hold the usage sums and the position.
  const page = pick(rng, pick(rng, [pages, pages.slice(0, 8), [0, ...interior]]));

  const inHeader = below(rng, page === 0 ? 112 : 12);
  const inCellPointers = 8 + below(rng, 32);
  const inLastCells = PAGE_BYTES - 1 - below(rng, 128);
  return (page + pick(rng, [inHeader, inCellPointers, inLastCells, below(rng, PAGE_BYTES)])) % db.length;
}

const flipBit: Fault = (rng, files) => {
  const name = rng.next() < 0.5 ? "db" : pickFile(rng);
  const found = files[name];
  // sherd makes no -shm file, but another program that has opened the database may have left one.
  const bytes = found === null || found.length === 0 ? Buffer.alloc(PAGE_BYTES) : Buffer.from(found);

  const at = name === "db" ? pickDatabaseByte(rng, bytes) : below(rng, bytes.length);
  const bit = below(rng, 8);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at);
  return { files: { ...files, [name]: bytes }, fault: `bit ${bit} of byte ${at} of ${name} flipped` };
};

const truncate: Fault = (rng, files) => {
  const name = pickFile(rng);
  const bytes = files[name] ?? Buffer.alloc(0);

  const anywhere = below(rng, bytes.length);
  const nearEnd = Math.max(0, bytes.length - 1 - below(rng, PAGE_BYTES));
  const length = pick(rng, [0, anywhere, anywhere - (anywhere % PAGE_BYTES), nearEnd]);
  return { files: { ...files, [name]: bytes.subarray(0, length) }, fault: `${name} truncated to ${length} bytes` };
};

const remove: Fault = (rng, files) => {
  const name = pickFile(rng);
  return { files: { ...files, [name]: null }, fault: `${name} removed` };
};

const restoreOlder: Fault = (rng, files, earlier) => {
  const names = pick<(keyof IndexFiles)[]>(rng, [["db"], ["wal"], ["note"], ["db", "wal"], ["db", "wal", "note"]]);
  const age = 1 + below(rng, pick(rng, [Math.min(4, earlier.length), earlier.length]));
  const old = earlier.at(-age) ?? files;

  const copies = Object.fromEntries(names.map((name) => [name, old[name]]));
  return { files: { ...files, ...copies }, fault: `${names.join(" and ")} from ${age} moments earlier` };
};

const twoFaults: Fault = (rng, files, earlier) => {
  const kinds = [flipBit, truncate, remove, restoreOlder];
  const first = pick(rng, kinds)(rng, files, earlier);
  const second = pick(rng, kinds)(rng, first.files, earlier);
  return { files: second.files, fault: `${first.fault}, and ${second.fault}` };
};

export const FAULTS: Readonly<Record<string, Fault>> = {
  "a flipped bit": flipBit,
  "a truncated file": truncate,
  "a missing file": remove,
  "an older copy": restoreOlder,
  "two faults": twoFaults,
};
