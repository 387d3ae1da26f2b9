/**
 * Renews the page checksums of a key index that a test has filled with plain SQL. Close the database first.
 * As a program: `bun test/support/index-checksums.ts PATH`.
 */
import { closeSync, openSync, readSync, writeSync } from "node:fs";
import { PAGE_BYTES, setPageChecksum } from "#base/sys/sqlite-checkpoints.ts";

export function renewIndexChecksums(path: string): void {
  const descriptor = openSync(path, "r+");
  const page = Buffer.alloc(PAGE_BYTES);

  for (let offset = 0; readSync(descriptor, page, 0, PAGE_BYTES, offset) > 0; offset += PAGE_BYTES) {
    setPageChecksum(page, offset);
    writeSync(descriptor, page, 0, PAGE_BYTES, offset);
  }
  closeSync(descriptor);
}

if (import.meta.main) renewIndexChecksums(process.argv[2] as string);
