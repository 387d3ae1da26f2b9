/** The sweep of what an earlier server left in `tmp`. After a takeover that includes MinIO's trash, of any size. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, linkSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Errno, step } from "#base/sys/disk.ts";
import { realRng } from "#base/sys/rng.ts";
import { LocalDrive, SWEPT_AT_ONCE } from "#store/storage/local/local-drive.ts";
import { must, native, SMALL_LOG, stillClock } from "./drive-makers.ts";

const base = mkdtempSync(join(tmpdir(), "sherd-sweep-"));
afterAll(() => rmSync(base, { recursive: true, force: true }));

/** Uses hard links, which are much cheaper than new files. */
function makeFiles(folder: string, count: number): void {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "0"), "");
  for (let n = 1; n < count; n++) linkSync(join(folder, "0"), join(folder, String(n)));
}

/** Includes the folder itself. */
function countEntries(folder: string): number {
  return existsSync(folder) ? 1 + readdirSync(folder, { recursive: true }).length : 0;
}

test.each([1, 2, 5, 11, 12])("a tree is removed in steps of %d entries, whatever their depth", async (limit) => {
  const tree = join(base, `tree-${limit}`);
  for (const folder of ["a", "a/b/c", "d"]) makeFiles(join(tree, folder), 2);

  for (let left = countEntries(tree); left > 0; left -= limit) {
    const { error } = await native.run([step.removeTree(tree, 0, limit)]);
    expect([error, countEntries(tree)]).toEqual(left > limit ? [Errno.E2BIG, left - limit] : [0, 0]);
  }
});

test("a shutdown interrupts the sweep of a large trash, and the next start finishes it", async () => {
  const root = join(base, "drive");
  const leftovers = join(root, ".minio.sys/tmp-old");
  const options = { id: "id", root, endpoint: root, disk: native, rng: realRng(), log: SMALL_LOG, clock: stillClock() };
  const open = async (): Promise<LocalDrive> => must(await LocalDrive.open({ ...options, warn: () => undefined }));
  makeFiles(join(root, ".minio.sys/tmp/.trash/bucket"), 2 * SWEPT_AT_ONCE + 1);

  const first = await open();
  const before = countEntries(leftovers);
  const closing = new AbortController();
  const sweeping = first.sweep(closing.signal);
  closing.abort();
  must(await sweeping);
  await first.close();
  expect(countEntries(leftovers)).toBe(before - SWEPT_AT_ONCE);

  const second = await open();
  must(await second.sweep());
  await second.close();
  expect(countEntries(leftovers)).toBe(0);
});
