/** `sherd drive flush` after kill -9 brings acknowledged writes into MinIO's layout, which then needs no log. */

import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32c } from "#store/storage/log/log-record.ts";
import { PROGRAM } from "../../support/program.ts";
import { ServerProcess } from "../../support/server-process.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-flush-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));
const DRIVES = ["d1", "d2", "d3", "d4"];

/** Every file below a folder, with the hash of its content. */
function treeOf(folder: string): string[] {
  const names = [...new Bun.Glob("**").scanSync({ cwd: folder, dot: true })].sort();
  return names.map((name) => `${name} ${Bun.hash(readFileSync(join(folder, name)))}`);
}

/** Gives the checkpoint of one drive the next version for the time of a flush. */
async function expectLaterLogRefused(drive: string): Promise<void> {
  const path = join(cwd, drive, ".minio.sys/sherd/log/checkpoint");
  const known = readFileSync(path);
  const later = Buffer.from(known);
  later.writeUInt16LE(3, 34);
  later.writeUInt32LE(crc32c(later.subarray(8, 64)), 4);
  writeFileSync(path, later);
  const before = treeOf(join(cwd, drive));

  const flush = Bun.spawn([...PROGRAM, "drive", "flush", "./d{1...4}"], { cwd, stdout: "ignore", stderr: "ignore" });
  expect(await flush.exited).toBe(1);
  expect(treeOf(join(cwd, drive))).toEqual(before);
  writeFileSync(path, known);
}

test("after kill -9, drive flush brings every acknowledged object into the tree, and no deleted one [slow]", async () => {
  const bodies = new Map<string, Buffer>();
  {
    await using server = await ServerProcess.start({ cwd });
    await server.client.put("/flush", "");
    for (let i = 0; i < 60; i++) {
      const body = Buffer.alloc(i % 10 === 0 ? 300_000 : 500 + i, `object ${i} `);
      expect((await server.client.put(`/flush/dir/k${i}`, body)).status).toBe(200);
      bodies.set(`k${i}`, body);
    }
    for (let i = 0; i < 60; i += 7) {
      expect((await server.client.delete(`/flush/dir/k${i}`)).status).toBe(204);
      bodies.delete(`k${i}`);
    }
    await server.kill();
  }
  await expectLaterLogRefused("d4");

  const flush = Bun.spawn([...PROGRAM, "drive", "flush", "./d{1...4}"], {
    cwd,
    stdout: "pipe",
    stderr: "pipe",
  });
  expect([await flush.exited, await new Response(flush.stderr).text()]).toEqual([0, ""]);
  for (const drive of DRIVES) {
    const keys = readdirSync(join(cwd, drive, "flush/dir")).sort();
    expect(keys).toEqual([...bodies.keys()].sort());
    for (const key of keys) expect(existsSync(join(cwd, drive, "flush/dir", key, "xl.meta"))).toBe(true);
    rmSync(join(cwd, drive, ".minio.sys/sherd"), { recursive: true }); // as MinIO sees it: the tree alone
  }
  await using again = await ServerProcess.start({ cwd });
  for (const [key, body] of bodies) expect((await again.client.get(`/flush/dir/${key}`)).bytes.equals(body)).toBe(true);
  expect(await again.stop()).toBe(0);
});

test("a stop and drive flush both name an offline drive, whose log could bring back what MinIO deletes", async () => {
  const folder = mkdtempSync(join(cwd, "offline-"));
  await using server = await ServerProcess.start({ cwd: folder });
  await server.client.put("/flush", "");
  await server.client.put("/flush/key", "secret");
  renameSync(join(folder, "d4"), join(folder, "away"));
  writeFileSync(join(folder, "d4"), "");
  await server.stop();
  expect(server.lines.filter((line) => line.includes("not flushed"))).toEqual([expect.stringContaining("d4")]);

  const flush = Bun.spawn([...PROGRAM, "drive", "flush", "./d{1...4}"], {
    cwd: folder,
    stdout: "ignore",
    stderr: "ignore",
  });
  expect(await flush.exited).toBe(1);
});
