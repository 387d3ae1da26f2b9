/** Copies by file of a running server, folders that were put back, and the exports of users and buckets. */

import { afterEach, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { renewIndexChecksums } from "../../support/index-checksums.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const OLD = "old".repeat(100_000);
const NEW = "new".repeat(100_000);
const servers: S3Server[] = [];

afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
});

function newRoot(): string {
  return mkdtempSync(join(tmpdir(), "sherd-backup-"));
}

async function start(root = newRoot()): Promise<S3Server> {
  const server = await startServer({}, root, "./data");
  servers.push(server);
  return server;
}

async function flush({ host, port }: S3Server): Promise<void> {
  const env = { SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  expect(await Bun.spawn([...PROGRAM, "flush", `http://${host}:${port}`], { env, stdout: "ignore" }).exited).toBe(0);
}

async function listed(s3: S3Server): Promise<string[]> {
  return texts((await s3.call("GET", "/bucket")).text, "Key");
}

test.each([
  { first: "bucket", second: ".minio.sys", isApplied: false },
  { first: "bucket", second: ".minio.sys", isApplied: true },
  { first: ".minio.sys", second: "bucket", isApplied: true },
])("a copy of $first and then $second has all that came before it; applied between: $isApplied", async (order) => {
  const s3 = await start();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/small", { body: "small" });
  await s3.call("PUT", "/bucket/large", { body: OLD });

  // The order of rsync needs no command.
  if (order.first === "bucket") await flush(s3);

  const root = newRoot();
  const copy = (name: string): void =>
    cpSync(join(s3.root, "data", name), join(root, "data", name), { recursive: true });
  copy(order.first);
  await s3.call("PUT", "/bucket/large", { body: NEW });
  if (order.isApplied) await flush(s3);
  copy(order.second);

  const restored = await start(root);
  expect(await listed(restored)).toEqual(["large", "small"]);
  expect((await restored.call("GET", "/bucket/small")).text).toBe("small");
  expect([OLD, NEW].includes((await restored.call("GET", "/bucket/large")).text)).toBe(true);
});

test("the objects of a bucket's folder that was put back are listed at once", async () => {
  const s3 = await start();
  const [folder, backup] = [join(s3.root, "data/bucket"), join(s3.root, "backup")];
  await s3.call("PUT", "/bucket");
  for (const key of ["a", "b/c"]) await s3.call("PUT", `/bucket/${key}`, { body: key });
  await flush(s3);
  cpSync(folder, backup, { recursive: true });
  await s3.call("DELETE", "/bucket/b/c");

  await s3.halt();
  rmSync(folder, { recursive: true });
  cpSync(backup, folder, { recursive: true, preserveTimestamps: true });
  await s3.restart();
  expect(await listed(s3)).toEqual(["a", "b/c"]);
});

test("exports restore root's access keys and a website, and name the access settings that they leave out", async () => {
  const [from, to] = [new AdminClient(await start()), new AdminClient(await start())];
  const key = { accessKey: "key-of-root", secretKey: "secret-of-root" };
  await from.call("PUT", "add-service-account", { sealed: key });

  const website = "<WebsiteConfiguration><IndexDocument><Suffix>i.html</Suffix></IndexDocument></WebsiteConfiguration>";
  const block =
    "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>";
  for (const bucket of ["/site", "/blocked", "/plain"]) await from.s3("PUT", bucket);
  await from.s3("PUT", "/site", { query: "website", body: website });
  await from.s3("PUT", "/blocked", { query: "publicAccessBlock", body: block });

  await to.call("PUT", "import-iam", { body: (await from.call("GET", "export-iam")).body });
  const archive = (await from.call("GET", "export-bucket-metadata")).body;
  const { buckets } = (await to.call("PUT", "import-bucket-metadata", { body: archive })).json;
  expect([buckets.site.error, buckets.blocked.error]).toEqual([
    undefined,
    expect.stringContaining("public access block"),
  ]);
  expect((await to.s3("HEAD", "/plain")).status).toBe(200);

  const restored = new AdminClient(servers[1] as S3Server, key.accessKey, key.secretKey);
  expect((await restored.s3("GET", "/site", { query: "website" })).text).toContain("i.html");
});

test("the scanner corrects a name that has changed in the key index", async () => {
  const s3 = await start();
  await s3.call("PUT", "/bucket");
  for (const key of ["first", "flipped-b", "last"]) await s3.call("PUT", `/bucket/${key}`, { body: "x" });
  await s3.halt();

  const index = join(s3.root, "data/.minio.sys/sherd/index.db");
  const stored = readFileSync(index, "latin1");
  expect(stored).toContain("flipped-b");
  writeFileSync(index, stored.replaceAll("flipped-b", "flipped-c"), "latin1");
  renewIndexChecksums(index); // as if the name had changed in memory

  await s3.restart(undefined, { SHERD_SCANNER_SPEED: "fastest", SHERD_SCANNER_INTERVAL: "1s" });
  await waitFor("the true listing", async () => (await listed(s3)).join() === "first,flipped-b,last");
});
