/** `sherd heal` on running stores: its output, its exit code, and which operands it takes for a server. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { NodeProcesses } from "../../support/node-processes.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { shardFiles } from "../api/drive-files.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-heal-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const LARGE = Buffer.alloc(1_000_000, "large");
/** Nothing else may heal what a test damages. */
const NO_SCRUB = { SHERD_SCRUB_DAYS: "0" };

/** Runs `sherd heal` in `cwd`, where the alias `prod` stands for `url`. */
async function heal(url: string, cwd: string, ...words: string[]): Promise<[code: number, output: string]> {
  const env = { ...process.env, HOME: root, MC_HOST_prod: url };
  const child = Bun.spawn([...PROGRAM, "heal", ...words], { cwd, env, stdout: "pipe", stderr: "pipe" });
  return [await child.exited, (await child.stdout.text()) + (await child.stderr.text())];
}

function urlOf({ host, port }: S3Server, user = KEYS.user, secret = KEYS.secret): string {
  return `http://${user}:${secret}@${host}:${port}`;
}

function flipBits(path: string): void {
  writeFileSync(path, readFileSync(path).fill(0, 999, 1_003));
}

test("two processes heal a corrupt shard, report a lost object, and change nothing in a dry run", async () => {
  await using stack = new AsyncDisposableStack();
  const s3 = stack.adopt(await startServer({ ...NO_SCRUB, SHERD_PROCESSES: "2" }), (server) => server.stop());
  const run = (...words: string[]) => heal(urlOf(s3), root, ...words);
  await s3.call("PUT", "/photos");
  for (const key of ["a/rotten", "a/sound", "b/lost"]) await s3.call("PUT", `/photos/${key}`, { body: LARGE });

  const [shard = ""] = await shardFiles(s3.root, "photos/a/rotten");
  const sound = readFileSync(shard);
  flipBits(shard);
  const found = /^damaged "photos\/a\/rotten": corrupt on .*d1\n3 objects .* 1 to heal, 0 failed/;
  expect(await run("--dry-run", "prod")).toEqual([1, expect.stringMatching(found)]);
  expect(readFileSync(shard).equals(sound)).toBe(false);

  const healed = "2 objects (2 versions) checked: 1 healed, 0 still damaged, 0 failed.";
  expect(await run("prod/photos/a/")).toEqual([0, expect.stringContaining(healed)]);
  expect(readFileSync(shard).equals(sound)).toBe(true);

  for (const path of (await shardFiles(s3.root, "photos/b/lost")).slice(1)) flipBits(path);
  const [code, output] = await run("--json", "prod/photos");
  const lines = output.trim().split("\n");
  expect([code, ...lines.map((line) => JSON.parse(line))]).toMatchObject([
    1,
    { outcome: "failed", key: "b/lost" },
    { type: "summary", objects: 3, failed: 1, failure: null },
  ]);
});

test("a wrong path, a missing permission and a heal that is running are explained", async () => {
  await using stack = new AsyncDisposableStack();
  const s3 = stack.adopt(await startServer(), (server) => server.stop());
  const run = (...words: string[]) => heal(urlOf(s3), root, ...words);
  const admin = new AdminClient(s3);
  await s3.call("PUT", "/photos");

  expect(await run("prod/photos")).toEqual([0, expect.stringContaining("0 objects")]);
  expect(await run("prod/fotos")).toEqual([1, expect.stringContaining("the bucket fotos does not exist")]);
  expect(await run("prod/photos/typo")).toEqual([1, expect.stringContaining('no object in photos begins with "typo"')]);
  expect(await run("prod/photos/../x")).toEqual([2, expect.stringContaining("must not contain")]);

  await admin.call("PUT", "add-user", {
    query: "accessKey=anna",
    sealed: { secretKey: "secret-of-anna", status: "enabled" },
  });
  const refused = await heal(urlOf(s3, "anna", "secret-of-anna"), root, "prod");
  expect(refused).toEqual([1, expect.stringContaining("MC_HOST_prod needs the permission admin:Heal")]);

  // A heal pauses once it has half a MiB of results that nobody fetches.
  const keys = Array.from({ length: 600 }, (_, i) => `${`${"k".repeat(200)}/`.repeat(4)}${i}`);
  for (const some of Map.groupBy(keys, (_, i) => Math.floor(i / 50)).values()) {
    await Promise.all(some.map((key) => s3.call("PUT", `/photos/${key}`, { body: "" })));
  }
  await admin.call("POST", "heal/photos", { plain: { recursive: true, scanMode: 2 } });
  expect(await run("prod/photos")).toEqual([1, expect.stringContaining("replace it with --force")]);
  expect(await run("prod")).toEqual([1, expect.stringContaining("overlaps")]);
  expect(await run("--force", "prod/photos")).toEqual([0, expect.stringContaining("600 objects")]);
});

test("an operand is a drive or an alias, whichever exists, and is refused if both do", async () => {
  const cwd = mkdtempSync(join(root, "cwd-"));
  const s3 = await startServer({}, cwd, "./data");
  await s3.halt();
  const run = (...words: string[]) => heal(urlOf(s3), cwd, ...words);

  expect(await run("data")).toEqual([0, expect.stringContaining("heal finished")]);
  expect(await run("--force", "data")).toEqual([2, expect.stringContaining("--force is only for a server")]);
  expect(await run("prdo/photos")).toEqual([2, expect.stringContaining('"prdo" is not an alias')]);

  mkdirSync(join(cwd, "prod"));
  expect(await run("prod")).toEqual([1, expect.stringContaining(`127.0.0.1:${s3.port}`)]);

  rmSync(join(cwd, "prod"), { recursive: true });
  renameSync(join(cwd, "data"), join(cwd, "prod"));
  expect(await run("prod")).toEqual([2, expect.stringContaining("both an alias and a drive")]);
  expect(await run("./prod")).toEqual([0, expect.stringContaining("heal finished")]);
});

test("the offline form completes the rebuild of a replaced drive, with its open uploads", async () => {
  const s3 = await startServer({}, mkdtempSync(join(root, "cwd-")));
  await s3.call("PUT", "/photos");
  await s3.call("PUT", "/photos/a", { body: LARGE });
  await s3.call("POST", "/photos/open", { query: "uploads=" });
  await s3.halt();
  const run = (...words: string[]) => heal(urlOf(s3), s3.root, ...words, "--allow-root-drive", "--json", "./d{1...4}");

  rmSync(join(s3.root, "d2"), { recursive: true });
  mkdirSync(join(s3.root, "d2"));
  expect((await run("--dry-run"))[0]).toBe(1);
  expect(await run()).toEqual([0, expect.stringMatching(/rebuild finished.*"drivesToRebuild":0/s)]);
  expect(["photos/a", ".minio.sys/multipart"].map((path) => existsSync(join(s3.root, "d2", path)))).toEqual([
    true,
    true,
  ]);
  expect((await run("--dry-run"))[0]).toBe(0);
});

test("four nodes with one down heal what they can, and do not claim the rest", async () => {
  const cwd = mkdtempSync(join(root, "cwd-"));
  await using nodes = await NodeProcesses.create(cwd, { options: () => ({ env: NO_SCRUB }) });
  await nodes.start(...nodes.numbers);
  const run = () => heal(nodes.urlOf(1).replace("//", `//${USER}:${SECRET}@`), root, "prod");
  await nodes.client(1).put("/photos", "");
  await nodes.client(1).put("/photos/a", LARGE);

  const [, shard = ""] = await shardFiles(cwd, "photos/a");
  await waitFor("a complete store", async () => (await run())[0] === 0);
  const sound = readFileSync(shard);
  await nodes.node(4).stop();
  flipBits(shard);

  expect(await run()).toEqual([
    1,
    expect.stringMatching(/1 healed, 0 still damaged, 0 failed.\nSome drives are offline/),
  ]);
  expect(readFileSync(shard).equals(sound)).toBe(true);
});
