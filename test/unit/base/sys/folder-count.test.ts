/** How `sherd plan` counts the escaped keys of a drive, up to a bound. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { countFolders } from "#base/sys/folder-count.ts";
import { ESCAPED_KEYS, encodeKey, storedAs } from "#store/storage/drive/key-path.ts";

test("escaped keys of all buckets are counted, long ones once, and no more than asked for", () => {
  const drive = mkdtempSync(join(tmpdir(), "sherd-count-"));
  const buckets = `${drive}/.minio.sys/buckets`;
  try {
    expect(countFolders(buckets, { ...ESCAPED_KEYS, most: 10 })).toBe(0);
    for (const bucket of ["one", "two"])
      for (const key of ["a/b", "a//b", "/a", "x".repeat(300), `${"x".repeat(300)}y`]) {
        const place = storedAs({ bucket, path: encodeKey(key) });
        mkdirSync(`${drive}/${place.bucket}/${place.path}`, { recursive: true });
      }
    mkdirSync(`${buckets}/one/.metadata.bin`);
    expect(countFolders(buckets, { ...ESCAPED_KEYS, most: 10 })).toBe(8);
    expect(countFolders(buckets, { ...ESCAPED_KEYS, most: 3 })).toBe(3);
  } finally {
    rmSync(drive, { recursive: true });
  }
});
