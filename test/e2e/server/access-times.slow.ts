/** Reading an object or scanning a drive writes no inodes. The test cannot fail on a file system with `noatime`. */
import { expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync, statSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startServer } from "../../support/server.ts";

const BODIES = { small: "x", medium: "x".repeat(200_000), large: "x".repeat(3_000_000) };

test("listings without an index and downloads leave the access times of the objects' files unchanged", async () => {
  const s3 = await startServer({}, mkdtempSync(join(tmpdir(), "sherd-access-times-")), "./d1");
  await using _ = { [Symbol.asyncDispose]: () => s3.stop() };
  await s3.call("PUT", "/bucket");
  for (const [key, body] of Object.entries(BODIES)) await s3.call("PUT", `/bucket/folder/${key}`, { body });
  await s3.halt();

  const folder = join(s3.root, "d1/bucket/folder");
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" }).map((name) => join(folder, name));
  for (const path of paths) utimesSync(path, 0, statSync(path).mtime);
  rmSync(join(s3.root, "d1/.minio.sys/sherd/index.db"));

  await s3.restart();
  expect((await s3.call("GET", "/bucket")).text).toContain("<Key>folder/small</Key>");
  for (const [key, body] of Object.entries(BODIES)) {
    expect((await s3.call("GET", `/bucket/folder/${key}`)).text === body).toBe(true);
  }

  expect(paths.filter((path) => statSync(path).atimeMs !== 0)).toEqual([]);
});
