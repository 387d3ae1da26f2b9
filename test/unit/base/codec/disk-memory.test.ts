/** Memory for direct I/O asks for huge pages, and leaves neither memory nor that advice behind (ADR 0002). */
import { dlopen } from "bun:ffi";
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { loadCodec } from "#base/codec/native.ts";
import { BlockPool } from "#base/core/memory/block-pool.ts";

const MIB = 1024 * 1024;
const SIZES = [2 * MIB, 2 * MIB + 1, 4 * MIB - 4096, 4 * MIB + 65_536, 17 * MIB];
const MADV_HUGEPAGE = 14;
const PROT_READ_WRITE = 0x3;
const MAP_PRIVATE_ANONYMOUS = 0x22;
const HAS_HUGE_PAGES = recordsAdvice();
const codec = loadCodec();

/** Asks the kernel without the codec. An emulator, or a kernel without huge pages, ignores the advice. */
function recordsAdvice(): boolean {
  const { mmap, madvise, munmap } = dlopen("libc.so.6", {
    mmap: { args: ["ptr", "u64", "i32", "i32", "i32", "i64"], returns: "ptr" },
    madvise: { args: ["ptr", "u64", "i32"], returns: "i32" },
    munmap: { args: ["ptr", "u64"], returns: "i32" },
  }).symbols;

  const address = mmap(null, 4 * MIB, PROT_READ_WRITE, MAP_PRIVATE_ANONYMOUS, -1, 0);
  madvise(address, 4 * MIB, MADV_HUGEPAGE);
  const isRecorded = isAdvised(Number(address));
  munmap(address, 4 * MIB);
  return isRecorded;
}

/** Whether the kernel has been advised to use a huge page at this address. */
function isAdvised(address: number): boolean {
  const mappings = readFileSync("/proc/self/smaps", "latin1").matchAll(/^([\da-f]+)-([\da-f]+) .*?^VmFlags:(.*?)$/gms);

  for (const [, start = "", end = "", flags = ""] of mappings) {
    if (address >= Number.parseInt(start, 16) && address < Number.parseInt(end, 16)) return flags.includes(" hg");
  }
  return false;
}

test.each(SIZES)("%d bytes begin at a huge page, are zeroed, and can be written", (size) => {
  const memory = codec.diskMemory(size);

  expect(codec.ptr(memory) % (2 * MIB)).toBe(0);
  expect(Buffer.alloc(size).equals(memory)).toBe(true);
  expect(memory.fill(7).at(-1)).toBe(7);
  expect(isAdvised(codec.ptr(memory))).toBe(HAS_HUGE_PAGES);
});

test.each(SIZES)("a pool that frees a block of %d bytes leaves no advice for huge pages", async (size) => {
  const pool = new BlockPool(64 * MIB, (bytes) => codec.diskMemory(bytes));
  const block = await pool.acquire(size);
  const address = codec.ptr(block.bytes.fill(1));
  block[Symbol.dispose]();

  pool.trim();
  expect(isAdvised(address)).toBe(HAS_HUGE_PAGES);

  pool.trim();
  expect(isAdvised(address)).toBe(false);
});

test("the garbage collector frees memory that is not in a pool, but not while a view of the memory is in use", () => {
  const view = codec.diskMemory(4 * MIB).subarray(MIB);
  const addresses = Array.from({ length: 20 }, () => codec.ptr(codec.diskMemory(4 * MIB)));
  Bun.gc(true);

  expect(view.fill(1).at(-1)).toBe(1);
  // The collector scans the stack conservatively, so a few buffers can survive.
  expect(addresses.filter(isAdvised).length).toBeLessThan(addresses.length / 2);
});

test("an allocation that the kernel refuses throws", () => {
  expect(() => codec.diskMemory(2 ** 52)).toThrow(RangeError);
});
