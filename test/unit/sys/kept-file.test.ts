import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { loadCodec } from "../../../src/codec/native.ts";
import { NativePool } from "../../../src/codec/pool.ts";
import { Errno, step } from "../../../src/sys/disk.ts";
import { KeptFile } from "../../../src/sys/kept-file.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-kept-file-"));
afterAll(() => rmSync(root, { recursive: true }));
const pool = new NativePool(loadCodec(), { threads: 1, threadsMax: 1, keptFilesMax: 1 });

/** The files of this test that are open when all tasks have ended. */
async function openFiles(): Promise<string[]> {
  await pool.run([step.stat(root)]);
  const links = readdirSync("/proc/self/fd").map((name) => `/proc/self/fd/${name}`);
  const paths = links.filter((link) => existsSync(link)).map((link) => readlinkSync(link));
  return paths.filter((path) => path.includes(basename(root))).map((path) => basename(path));
}

test("a file stays open until another one is read, a read fails, or the download ends", async () => {
  for (const name of ["a", "b"]) writeFileSync(join(root, name), name);
  const [kept, into] = [new KeptFile(), Buffer.alloc(2048)];
  const read = (name: string, how = step.pread(into, 0)): Promise<number> => kept.run(pool, join(root, name), how);
  for (const name of ["a", "a", "b"])
    expect([await read(name), into.toString("latin1", 0, 1), await openFiles()]).toEqual([0, name, [name]]);
  expect([await read("b", step.readFrame(into, into, 0)), await openFiles()]).toEqual([Errno.EBADMSG, []]);
  const underWay = read("a");
  kept.close();
  expect([await underWay, await openFiles()]).toEqual([0, []]);
});

test("a file beyond the limit is read without being kept, until another one makes room", async () => {
  for (const name of ["c", "d"]) writeFileSync(join(root, name), name);
  const [first, second, into] = [new KeptFile(), new KeptFile(), Buffer.alloc(2048)];
  const read = (kept: KeptFile, name: string): Promise<number> => kept.run(pool, join(root, name), step.pread(into, 0));
  expect([await read(first, "c"), await read(second, "d"), await openFiles()]).toEqual([0, 0, ["c"]]);
  expect(into.toString("latin1", 0, 1)).toBe("d");
  first.close();
  expect([await read(second, "d"), await openFiles()]).toEqual([0, ["d"]]);
  second.close();
});
