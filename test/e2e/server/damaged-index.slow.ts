/** A server with one drive lists every object, although its key index is damaged or stale. */
import { afterEach, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { peekSums } from "#base/sys/sqlite-peek.ts";
import { indexPath } from "#store/storage/drive/paths.ts";
import { COMPLETE } from "#store/storage/index/drive-index.ts";
import { PROGRAM } from "../../support/program.ts";
import { KEYS, type S3Server, startServer, texts } from "../../support/server.ts";

const NAMES = Array.from({ length: 100 }, (_, i) => `folder/key-${String(i).padStart(3, "0")}`);
const PAGE_KEYS = 40;
const servers: S3Server[] = [];

afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
});

function newRoot(): string {
  return mkdtempSync(join(tmpdir(), "sherd-damaged-index-"));
}

async function start(root = newRoot()): Promise<S3Server> {
  const server = await startServer({}, root, "./data");
  servers.push(server);
  return server;
}

async function put(s3: S3Server, names: readonly string[]): Promise<void> {
  const answers = await Promise.all(names.map((name) => s3.call("PUT", `/bucket/${name}`, { body: name })));
  expect(answers.filter(({ status }) => status !== 200)).toEqual([]);
}

async function listed(s3: S3Server): Promise<string[]> {
  const names: string[] = [];
  for (;;) {
    const query = `marker=${encodeURIComponent(names.at(-1) ?? "")}&max-keys=${PAGE_KEYS}`;
    const { text } = await s3.call("GET", "/bucket", { query });
    names.push(...texts(text, "Key"));
    if (texts(text, "IsTruncated")[0] !== "true") return names;
  }
}

function sherd(s3: S3Server, ...words: string[]): Promise<number> {
  const env = { SHERD_ROOT_USER: KEYS.user, SHERD_ROOT_PASSWORD: KEYS.secret };
  return Bun.spawn([...PROGRAM, ...words], { cwd: s3.root, env, stdout: "ignore", stderr: "ignore" }).exited;
}

/** Flips a bit in the last name of the listing's first page, so that the name sorts after all other names. */
async function stoppedWithFlippedBit(): Promise<{ s3: S3Server; index: string; wrongName: string }> {
  const s3 = await start();
  await s3.call("PUT", "/bucket");
  await put(s3, NAMES);
  await s3.halt();

  const index = indexPath(join(s3.root, "data"));
  const name = NAMES[PAGE_KEYS - 1] as string;
  const wrongName = name.replace("f", "g");
  const stored = readFileSync(index, "latin1");
  expect(stored).toContain(name);
  writeFileSync(index, stored.replaceAll(name, wrongName), "latin1");
  return { s3, index, wrongName };
}

test("a flipped bit in the index hides no key", async () => {
  const { s3 } = await stoppedWithFlippedBit();
  await s3.restart();
  expect(await listed(s3)).toEqual(NAMES);
});

test("sherd heal has rebuilt a damaged index when it exits", async () => {
  const { s3, index, wrongName } = await stoppedWithFlippedBit();
  expect(await sherd(s3, "heal", "./data")).toBe(0);

  const stored = readFileSync(index, "latin1");
  expect([wrongName, ...NAMES].filter((name) => stored.includes(name))).toEqual(NAMES);
  expect(peekSums(index)?.notes.get(COMPLETE)).toBe("yes");
});

test("a store that was copied in two passes, without deleting, lists every object", async () => {
  const s3 = await start();
  const root = newRoot();
  const copy = (): void => cpSync(join(s3.root, "data"), join(root, "data"), { recursive: true });

  await s3.call("PUT", "/bucket");
  await put(s3, NAMES.slice(0, 60));
  expect(await sherd(s3, "flush", `http://${s3.host}:${s3.port}`)).toBe(0);
  copy();

  await put(s3, NAMES.slice(60));
  await s3.halt();
  copy();
  expect(statSync(`${indexPath(join(root, "data"))}-wal`).size).toBeGreaterThan(0);

  expect(await listed(await start(root))).toEqual(NAMES);
});
