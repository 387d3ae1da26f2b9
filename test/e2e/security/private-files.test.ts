/** Only the server's user can access the files on the drives. */
import { expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { startServer } from "../../support/server.ts";

test("folders and files of the drives are closed to other users", async () => {
  const s3 = await startServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/a/b", { body: Buffer.alloc(1024 * 1024) });
  const paths = readdirSync(s3.root, { recursive: true, encoding: "utf8" });
  const open = paths.filter((path) => {
    const found = statSync(join(s3.root, path), { throwIfNoEntry: false }); // staged files disappear meanwhile
    return found !== undefined && !found.isSocket() && (found.mode & 0o077) !== 0;
  });
  await s3.stop();
  expect([paths.length > 20, open]).toEqual([true, []]);
});
