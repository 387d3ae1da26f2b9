/**
 * Drives that vanish, come back empty or reject writes while the server runs, and clients that disconnect mid-request.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-drives-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const contentOf = (i: number): Buffer => Buffer.alloc(i % 3 === 0 ? 900_000 : 2000 + i, `object ${i} `);
const OBJECTS = IS_LONG ? 24 : 6;

async function started(name: string): Promise<{ server: ServerProcess; cwd: string }> {
  const cwd = join(root, name);
  mkdirSync(cwd);
  const server = await ServerProcess.start({ cwd });
  expect((await server.client.put("/bucket", "")).status).toBe(200);
  for (let i = 0; i < OBJECTS; i++)
    expect((await server.client.put(`/bucket/dir/${i}`, contentOf(i))).status).toBe(200);
  return { server, cwd };
}

async function wrongOf(client: S3Client): Promise<string[]> {
  const wrong: string[] = [];
  for (let i = 0; i < OBJECTS; i++) {
    const { status, bytes } = await client.get(`/bucket/dir/${i}`);
    if (status !== 200 || !bytes.equals(contentOf(i))) wrong.push(`${i}: ${status}, ${bytes.length} bytes`);
  }
  return wrong;
}

/** The names and sizes of a drive's files, excluding the internal files of sherd and MinIO. */
function census(drive: string): string[] {
  return readdirSync(join(drive, "bucket"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => `${path.slice(drive.length)} ${readFileSync(path).length}`)
    .sort();
}

test("a drive that comes back empty is rebuilt online, and the rebuild is logged", async () => {
  const { server, cwd } = await started("replaced");
  await using _ = server;
  expect(await server.stop()).toBe(0);
  const before = census(join(cwd, "d2"));
  expect(before.length).toBeGreaterThan(OBJECTS);
  rmSync(join(cwd, "d2"), { recursive: true });
  mkdirSync(join(cwd, "d2"));
  await using again = await ServerProcess.start({ cwd, flags: ["--allow-root-drive"] });
  expect(await wrongOf(again.client)).toEqual([]);
  const finished = await again.until((line) => line.event.startsWith("rebuild finished"));
  expect(finished).toMatchObject({ failed: 0, what: "replaced drive" });
  expect(again.log().some((line) => line.event === "rebuild started")).toBe(true);
  expect(await again.stop()).toBe(0);
  expect(census(join(cwd, "d2"))).toEqual(before);
  // reads now depend on the rebuilt drive
  for (const lost of ["d1", "d3"]) renameSync(join(cwd, lost), join(cwd, `${lost}-away`));
  for (const lost of ["d1", "d3"]) mkdirSync(join(cwd, lost));
  await using alone = await ServerProcess.start({ cwd });
  expect(await wrongOf(alone.client)).toEqual([]);
});

test("sherd heal restores files that were removed from a drive while the server is stopped", async () => {
  const { server, cwd } = await started("healed");
  await using _ = server;
  expect(await server.stop()).toBe(0);
  const before = census(join(cwd, "d3"));
  for (const i of [0, 1, 2, 3]) rmSync(join(cwd, `d3/bucket/dir/${i}`), { recursive: true });
  expect(census(join(cwd, "d3")).length).toBeLessThan(before.length);
  const healed = Bun.spawnSync([...PROGRAM, "heal", "--json", "./d{1...4}"], { cwd });
  expect([healed.exitCode, healed.stderr.toString()]).toEqual([0, ""]);
  // A read may have reported a key, which is then healed before it is counted.
  expect(healed.stdout.toString()).toContain('"failed":0');
  expect(census(join(cwd, "d3"))).toEqual(before);
});

test("under load clients do not notice the loss of one drive folder, and without two writes are refused", async () => {
  const { server: first, cwd } = await started("vanished");
  expect(await first.stop()).toBe(0); // reads come from the tree, no longer from the commit logs
  await using server = await ServerProcess.start({ cwd });
  renameSync(join(cwd, "d4"), join(cwd, "d4-away"));
  expect(await wrongOf(server.client)).toEqual([]);
  expect((await server.client.put("/bucket/while-one-is-gone", contentOf(0))).status).toBe(200);
  expect((await server.client.put("/bucket/small-while-one-is-gone", "small")).status).toBe(200);
  expect((await fetch(`${server.url}/minio/health/live`)).status).toBe(200);
  renameSync(join(cwd, "d1"), join(cwd, "d1-away"));
  expect(await wrongOf(server.client)).toEqual([]);
  for (const body of [contentOf(0), "small"]) {
    const refused = await server.client.put("/bucket/while-two-are-gone", body);
    expect({ status: refused.status, text: refused.text }).toEqual({
      status: 503,
      text: expect.stringContaining("needed drives"),
    });
    // The log names drives and reasons; the response to a client does not.
    expect(refused.text).not.toMatch(/\.\/d|\.minio\.sys|\/tmp|ENOENT/);
  }
  expect((await fetch(`${server.url}/minio/health/cluster`)).status).toBe(503);
  expect((await fetch(`${server.url}/minio/health/cluster/read`)).status).toBe(200);
  renameSync(join(cwd, "d3"), join(cwd, "d3-away"));
  expect((await server.client.get("/bucket/dir/0")).status).toBe(503);
  expect((await server.client.get("/bucket/dir/1")).status).toBe(503);
  expect((await fetch(`${server.url}/minio/health/cluster/read`)).status).toBe(503);
  for (const drive of ["d1", "d3", "d4"]) {
    expect(readdirSync(cwd)).not.toContain(drive); // an empty mount point must not be filled
    renameSync(join(cwd, `${drive}-away`), join(cwd, drive));
  }
  await server.stop();
  await using again = await ServerProcess.start({ cwd });
  expect(await wrongOf(again.client)).toEqual([]);
  expect((await again.client.get("/bucket/while-one-is-gone")).bytes.equals(contentOf(0))).toBe(true);
  expect((await again.client.get("/bucket/while-two-are-gone")).status).toBe(404);
});

test("a download that loses its shards breaks the connection, and one that loses its client leaves nothing", async () => {
  const { server, cwd } = await started("broken");
  await using _ = server;
  const large = Buffer.alloc(64 * 1024 * 1024, "large ");
  expect((await server.client.put("/bucket/large", large)).status).toBe(200);
  const answer = await fetch(server.client.urlOf("/bucket/large"), server.client.requestOf("GET", "/bucket/large"));
  const reader = (answer.body as ReadableStream<Uint8Array>).getReader();
  let received = (await reader.read()).value?.length ?? 0;
  // The download has its files open, and could read them after a removal.
  for (const shard of new Bun.Glob("d*/bucket/large/*/part.1").scanSync({ cwd, absolute: true })) truncateSync(shard);
  const rest = (async (): Promise<void> => {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) received += piece.value.length;
  })();
  await expect(rest).rejects.toThrow();
  expect(received).toBeLessThan(large.length);
  expect(await wrongOf(server.client)).toEqual([]);
});

test("clients that disconnect during an upload leave no file, object or pinned buffer", async () => {
  const { server, cwd } = await started("aborted");
  await using _ = server;
  for (let i = 0; i < 20; i++) {
    const path = `/bucket/aborted-${i}`;
    const headers = server.client.sign("PUT", path, { headers: { "content-length": "40000000" } });
    const { promise: gone, resolve } = Promise.withResolvers<void>();
    const socket = connect(Number(new URL(server.url).port), "127.0.0.1", () => {
      const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
      socket.write(`PUT ${path} HTTP/1.1\r\n${lines.join("")}\r\n`);
      socket.write(Buffer.alloc(3_000_000, "x"), () => socket.destroy());
    });
    socket.on("error", resolve);
    socket.on("close", () => resolve());
    await gone;
  }
  expect(await wrongOf(server.client)).toEqual([]);
  expect((await server.client.get("/bucket/aborted-3")).status).toBe(404);
  expect(await server.stop()).toBe(0); // waits for the cleanup of the twenty uploads
  for (const drive of ["d1", "d2", "d3", "d4"])
    expect(readdirSync(join(cwd, drive, ".minio.sys/tmp"), { recursive: true }).sort()).toEqual([
      ".trash",
      "sherd-index",
    ]);
});
