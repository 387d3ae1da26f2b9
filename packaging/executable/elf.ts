/** Reads and extends 64-bit little-endian ELF executables. Names and offsets are those of elf(5). */
import assert from "node:assert/strict";

export const PT_LOAD = 1;
export const PT_DYNAMIC = 2;
export const PT_INTERP = 3;
export const PT_NOTE = 4;

/** The largest page size of Linux on arm64. Addresses and offsets with this alignment work with every page size. */
export const PAGE_BYTES_MAX = 65_536;

const ET_EXEC = 2;
const FILE_HEADER = { type: 16, entry: 24, phoff: 32, shoff: 40, phnum: 56, shnum: 60, shstrndx: 62, size: 64 };
const PROGRAM_HEADER = { type: 0, offset: 8, vaddr: 16, filesz: 32, memsz: 40, size: 56 };

export interface Segment {
  readonly type: number;
  readonly offset: number;
  readonly address: number;
  readonly fileBytes: number;
  readonly memoryBytes: number;
  /** The program header from which the other fields were read. */
  readonly header: Buffer;
}

export interface Executable {
  readonly bytes: Buffer;
  /** The file header and the program headers, which are the start of `bytes`. */
  readonly headers: Buffer;
  readonly entry: number;
  readonly segments: readonly Segment[];
}

/** Parses an executable. Throws if the executable is position-independent, because the startup code needs addresses. */
export function parseExecutable(bytes: Buffer): Executable {
  assert.equal(bytes.readUInt16LE(FILE_HEADER.type), ET_EXEC, "the executable must have fixed addresses");
  assert.equal(readWord(bytes, FILE_HEADER.phoff), FILE_HEADER.size, "the program headers must follow the file header");

  const end = FILE_HEADER.size + bytes.readUInt16LE(FILE_HEADER.phnum) * PROGRAM_HEADER.size;
  const segments: Segment[] = [];
  for (let at = FILE_HEADER.size; at < end; at += PROGRAM_HEADER.size) {
    segments.push(parseSegment(bytes.subarray(at, at + PROGRAM_HEADER.size)));
  }
  return { bytes, headers: bytes.subarray(0, end), entry: readWord(bytes, FILE_HEADER.entry), segments };
}

/** Returns the first page-aligned address above all segments. */
export function firstFreeAddress({ segments }: Executable): number {
  return alignToPage(Math.max(...segments.map(({ address, memoryBytes }) => address + memoryBytes)));
}

/**
 * Returns an executable that maps both `program` and `startup`, and that starts at the entry point of `startup`.
 * The table of program headers cannot grow, so the new segments replace the segments with the `replacedTypes`.
 */
export function withStartupCode(program: Executable, startup: Executable, replacedTypes: readonly number[]): Buffer {
  const kept = program.segments.filter(({ type }) => !replacedTypes.includes(type));
  const added = startup.segments.filter(({ type, memoryBytes }) => type === PT_LOAD && memoryBytes > 0);
  assert.equal(kept.length + added.length, program.segments.length, "each new segment must replace one segment");

  // Older kernels reliably zero-fill only the last segment, and the program's last segment is no longer the last.
  for (const { type, fileBytes, memoryBytes } of kept) {
    assert(type !== PT_LOAD || fileBytes === memoryBytes, "the program's segments must be complete in the file");
  }

  const startupOffset = alignToPage(program.bytes.length);
  const result = Buffer.alloc(startupOffset + startup.bytes.length);
  result.set(program.bytes);
  result.set(startup.bytes, startupOffset);

  const headers = [...kept.map(({ header }) => header), ...added.map((segment) => movedHeader(segment, startupOffset))];
  result.set(Buffer.concat(headers), FILE_HEADER.size);
  result.writeBigUInt64LE(BigInt(startup.entry), FILE_HEADER.entry);

  // `strip` would discard the new segments, which no section describes. It does not change a file without sections.
  result.writeBigUInt64LE(0n, FILE_HEADER.shoff);
  result.writeUInt16LE(0, FILE_HEADER.shnum);
  result.writeUInt16LE(0, FILE_HEADER.shstrndx);
  return result;
}

function parseSegment(header: Buffer): Segment {
  return {
    type: header.readUInt32LE(PROGRAM_HEADER.type),
    offset: readWord(header, PROGRAM_HEADER.offset),
    address: readWord(header, PROGRAM_HEADER.vaddr),
    fileBytes: readWord(header, PROGRAM_HEADER.filesz),
    memoryBytes: readWord(header, PROGRAM_HEADER.memsz),
    header,
  };
}

function movedHeader(segment: Segment, distanceBytes: number): Buffer {
  const header = Buffer.from(segment.header);
  header.writeBigUInt64LE(BigInt(segment.offset + distanceBytes), PROGRAM_HEADER.offset);
  return header;
}

function readWord(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function alignToPage(value: number): number {
  return Math.ceil(value / PAGE_BYTES_MAX) * PAGE_BYTES_MAX;
}
