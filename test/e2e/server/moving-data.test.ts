/** A short case of each feature that moves a whole store. The `.slow.ts` file of each feature has the other cases. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-moving-"));
let first: S3Server;
let second: S3Server;

beforeAll(async () => {
  first = await startServer({}, undefined, "./data");
  second = await startServer({}, undefined, "./data");
});

afterAll(async () => {
  await first.stop();
  await second.stop();
  rmSync(root, { recursive: true });
});

async function runCommand(words: readonly string[], env: Readonly<Record<string, string>>): Promise<void> {
  const { exitCode, stdout, stderr } = await Bun.$`${PROGRAM} ${words}`.env(env).quiet().nothrow();
  expect(exitCode, `${stdout}${stderr}`).toBe(0);
}

test("sherd import copies a bucket from another server", async () => {
  await first.call("PUT", "/imported");
  await first.call("PUT", "/imported/key", { body: "content" });

  const aliasOf = ({ host, port }: S3Server): string => `http://${KEYS.user}:${KEYS.secret}@${host}:${port}`;
  await runCommand(["import", "old", "new"], { MC_HOST_old: aliasOf(first), MC_HOST_new: aliasOf(second) });

  expect((await second.call("GET", "/imported/key")).text).toBe("content");
  await second.call("DELETE", "/imported", { headers: { "x-minio-force-delete": "true" } });
});

test("two sites replicate a new bucket and its objects", async () => {
  const sites = Object.entries({ first, second }).map(([name, { host, port }]) => ({
    name,
    endpoints: `http://${host}:${port}`,
    accessKey: KEYS.user,
    secretKey: KEYS.secret,
  }));
  const joined = await new AdminClient(first).call("PUT", "site-replication/add", { sealed: sites });
  expect(joined.json).toMatchObject({ success: true });

  await first.call("PUT", "/replicated");
  await first.call("PUT", "/replicated/key", { body: "content" });

  const ownDataOnly = { headers: { "x-minio-source-proxy-request": "false" } };
  await waitFor(
    "the replica",
    async () => (await second.call("GET", "/replicated/key", ownDataOnly)).text === "content",
  );
});

test("after a pool is drained, the server has the pool's objects without the pool", async () => {
  const oldPool = "old{1...2}";
  const newPool = "new{1...2}";

  await using before = await ServerProcess.start({ cwd: root, endpoints: [oldPool] });
  await before.client.put("/bucket", "");
  await before.client.put("/bucket/key", "content");
  await before.stop();

  await using both = await ServerProcess.start({ cwd: root, endpoints: [oldPool, newPool] });
  await runCommand(["pool", "drain", both.url, "1"], { SHERD_ROOT_USER: USER, SHERD_ROOT_PASSWORD: SECRET });
  await both.stop();

  await using after = await ServerProcess.start({ cwd: root, endpoints: [newPool] });
  expect((await after.client.get("/bucket/key")).text).toBe("content");
});
