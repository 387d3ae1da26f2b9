/**
 * A drive is removed from a running server and comes back. The writes and deletes that it missed are replayed, and it
 * then counts towards quorums.
 */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type LogLine, ServerProcess } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-missed-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const OBJECTS = 20;
const contentOf = (i: number, round: string): Buffer =>
  Buffer.alloc(i % 4 === 0 ? 700_000 : 1500 + i, `${round} ${i} `);

/** Overwrites, deletes and a new object, while a drive is offline. */
async function change({ client }: ServerProcess): Promise<void> {
  for (let i = 0; i < OBJECTS; i++) {
    if (i % 5 === 1) expect((await client.delete(`/bucket/${i}`)).status).toBe(204);
    else if (i % 5 < 4) expect((await client.put(`/bucket/${i}`, contentOf(i, "two"))).status).toBe(200);
  }
  expect((await client.put("/bucket/new", contentOf(8, "new"))).status).toBe(200);
}

async function started(cwd: string): Promise<ServerProcess> {
  mkdirSync(cwd);
  const server = await ServerProcess.start({ cwd });
  expect((await server.client.put("/bucket", "")).status).toBe(200);
  for (let i = 0; i < OBJECTS; i++)
    expect((await server.client.put(`/bucket/${i}`, contentOf(i, "one"))).status).toBe(200);
  return server;
}

/** Two of the drives that stayed online are lost, so reads depend on the one that was offline. */
async function evaluateWithoutOthers(cwd: string): Promise<void> {
  expect(existsSync(join(cwd, "d1/bucket/1"))).toBe(false);
  for (const lost of ["d2", "d3"]) renameSync(join(cwd, lost), join(cwd, `${lost}-away`));
  for (const lost of ["d2", "d3"]) mkdirSync(join(cwd, lost));
  await using again = await ServerProcess.start({ cwd, flags: ["--allow-root-drive"] });
  for (let i = 0; i < OBJECTS; i++) {
    const { status, bytes } = await again.client.get(`/bucket/${i}`);
    // Without two of four drives the server cannot prove that a key is absent: 404 or 503, and never the deleted
    // content.
    if (i % 5 === 1) expect([404, 503]).toContain(status);
    else
      expect({ status, isSame: bytes.equals(contentOf(i, i % 5 < 4 ? "two" : "one")) }).toEqual({
        status: 200,
        isSame: true,
      });
  }
  expect((await again.client.get("/bucket/new")).status).toBe(200);
}

const isGiven = (line: LogLine): boolean => line.event === "missed writes replayed" && line["left"] === 0;

test("a returning drive is healed without a read, a scan or a restart, and then the others may fail", async () => {
  const cwd = join(root, "returns");
  await using server = await started(cwd);
  renameSync(join(cwd, "d1"), join(cwd, "d1-away"));
  await change(server);
  renameSync(join(cwd, "d1-away"), join(cwd, "d1"));
  expect(await server.until(isGiven)).not.toBeNull();
  expect(await server.stop()).toBe(0);
  await evaluateWithoutOthers(cwd);
});

test("a drive that is absent at startup gets every missed write from a later process", async () => {
  const cwd = join(root, "notes");
  {
    await using server = await started(cwd);
    expect(await server.stop()).toBe(0);
  }
  renameSync(join(cwd, "d1"), join(cwd, "d1-away"));
  writeFileSync(join(cwd, "d1"), "no folder");
  {
    await using server = await ServerProcess.start({ cwd });
    await change(server);
    expect(await server.stop()).toBe(0);
  }
  expect(readdirSync(join(cwd, "d2/.minio.sys/sherd/hints/0")).length).toBeGreaterThan(0);
  rmSync(join(cwd, "d1"));
  renameSync(join(cwd, "d1-away"), join(cwd, "d1"));
  await using server = await ServerProcess.start({ cwd });
  expect(await server.until(isGiven)).not.toBeNull();
  // A key that is busy on the first attempt is replayed on the next.
  const given = server.log().filter((line) => line.event === "missed writes replayed");
  expect(given[0]).toMatchObject({ before: 17 });
  expect(given.reduce((sum, line) => sum + Number(line["settled"]), 0)).toBe(17);
  expect(await server.stop()).toBe(0);
  expect(readdirSync(join(cwd, "d2/.minio.sys/sherd/hints/0"))).toEqual([]);
  await evaluateWithoutOthers(cwd);
});
