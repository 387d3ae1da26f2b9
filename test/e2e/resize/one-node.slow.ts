/** Resizes of a single real server: more drives and fewer, kills, turning back, dead drives, and a real MinIO. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MINIO, startMinio } from "../../support/minio.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess, type StartOptions, USER } from "../../support/server-process.ts";
import { Traffic } from "../../support/traffic.ts";
import { waitFor } from "../../support/wait-for.ts";
import {
  admin,
  expectFilled,
  expectPlain,
  fill,
  HELD,
  logged,
  makeDrives,
  noted,
  refusedStart,
  release,
  run,
} from "./stores.ts";

const FOUR = "d{1...4}";
const FIVE = "d{1...5}";
const INNER = ".sherd-resize/new";
const FREED = [".sherd-resize", ".sherd-resize/freed"];

const root = mkdtempSync(join(tmpdir(), "sherd-resize-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function start(cwd: string, to: string, from = "", env: StartOptions["env"] = {}): Promise<ServerProcess> {
  const flags = ["--allow-root-drive"];
  return ServerProcess.start({ cwd, endpoints: to.split(" "), flags, env: { SHERD_RESIZE_FROM: from, ...env } });
}

function emptyDrives(): string {
  const cwd = mkdtempSync(join(root, "store-"));
  makeDrives(cwd, ...drivesOf(".", 8));
  return cwd;
}

async function filled(argument: string, env: StartOptions["env"] = {}): Promise<string> {
  const cwd = emptyDrives();
  await using server = await start(cwd, argument, "", env);
  await fill(server.client);
  expect(await server.stop()).toBe(0);
  return cwd;
}

/** Runs a resize to its end, and stops. */
async function resize(cwd: string, to: string, from: string, env: StartOptions["env"] = {}): Promise<void> {
  await using server = await start(cwd, to, from, env);
  await logged("a pool is drained", server);
  await expectFilled(server.client);
  expect(await server.stopForWarnings()).toEqual([]);
}

async function expectServed(cwd: string, to: string, from = "", env: StartOptions["env"] = {}): Promise<void> {
  await using server = await start(cwd, to, from, env);
  await expectFilled(server.client);
  expect(await server.stopForWarnings()).toEqual([]);
}

function drivesOf(cwd: string, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${cwd}/d${i + 1}`);
}

test.each(["1", "2", "6"])(
  "four drives become five under load and a kill, then eight, in %s processes",
  async (count) => {
    const env = { SHERD_PROCESSES: count };
    const cwd = await filled(FOUR);

    await using first = await start(cwd, FIVE, FOUR, { ...env, SHERD_MOVE_BANDWIDTH: "1MiB" });
    await using traffic = new Traffic({ through: [first.client], below: "/traffic/a", clients: 2 });
    await logged("resize started", first);
    await waitFor("an object to move", () => existsSync(`${cwd}/d5/kept/folder`));
    await traffic.stop();
    await first.kill();

    // The note remembers the flag.
    await using second = await start(cwd, FIVE, "", env);
    await release(second.client);
    await noted(`${cwd}/d5`);
    expect(await traffic.audit([second.client])).toEqual([]);
    await second.kill();

    await resize(cwd, "d{1...8}", FIVE, env);
    expectPlain(8, ...drivesOf(cwd, 8));
    await expectServed(cwd, "d{1...8}", FIVE, env);
  },
);

test("six drives become five, the operator's files stay, and the freed drive is taken again", async () => {
  const cwd = await filled("d{1...6}");
  makeDrives(cwd, "d1/lost+found", "d1/backup");
  writeFileSync(`${cwd}/d1/backup/notes.txt`, "mine");

  // The new folder could be a bucket, so the next start warns that it rebuilds the index.
  await using first = await start(cwd, "d{1...6}");
  expect(await first.stop()).toBe(0);

  await resize(cwd, FIVE, "d{1...6}");
  expect(readdirSync(`${cwd}/d6`, { recursive: true })).toEqual(FREED);
  expect(readFileSync(`${cwd}/d1/backup/notes.txt`, "utf8")).toBe("mine");
  for (const name of ["lost+found", "backup"]) rmSync(`${cwd}/d1/${name}`, { recursive: true });
  expectPlain(5, ...drivesOf(cwd, 5));

  await using killed = await start(cwd, "d{1...6}", FIVE);
  await logged("a pool is drained", killed);
  await killed.kill();
  expect((await run(cwd, "drive", "flush", "d{1...6}")).code).toBe(0);
  expectPlain(6, ...drivesOf(cwd, 6));
});

test("a resize is turned back, forth and back, and contrary orders and arguments are refused", async () => {
  const cwd = await filled(FOUR);
  const back = "sherd server 'd{1...4}' --resize-from 'd{1...5}'";
  {
    await using forth = await start(cwd, FIVE, FOUR, HELD);
    await logged("resize started", forth);
    expect((await forth.client.put("/traffic/new", "in the new pool")).status).toBe(200);

    const cancel = await admin(forth.client, "POST", "pools/cancel", "by-id=true&pool=0");
    const drain = await admin(forth.client, "POST", "pools/decommission", "by-id=true&pool=1");
    const rebalance = await admin(forth.client, "POST", "rebalance/start");
    for (const { text } of [cancel, drain, rebalance]) expect(text).toContain(back);
    await forth.stop();
  }

  expect(await refusedStart(cwd, FOUR)).toEqual({ code: 2, text: expect.stringContaining(back) });
  expect(await run(cwd, "drive", "flush", FIVE)).toEqual({ code: 1, text: expect.stringContaining("has ended") });
  for (const command of [["heal"], ["drive", "repair"], ["quarantine"]]) {
    expect([command, (await run(cwd, ...command, FIVE)).code]).toEqual([command, 0]);
  }

  for (const [to, from] of [
    [FOUR, FIVE],
    [FIVE, FOUR],
  ] as const) {
    await using turned = await start(cwd, to, from, HELD);
    await logged("resize started", turned);
    await turned.kill();
  }

  await resize(cwd, FOUR, FIVE);
  expectPlain(4, ...drivesOf(cwd, 4));
  expect(readdirSync(`${cwd}/d5`, { recursive: true })).toEqual(FREED);
  await using plain = await start(cwd, FOUR);
  expect((await plain.client.get("/traffic/new")).text).toBe("in the new pool");
});

test("a drive that is replaced has both slots rebuilt, and one that misses the end is made plain later", async () => {
  const cwd = await filled(FOUR);
  const empty = (name: string): void => {
    renameSync(`${cwd}/${name}`, mkdtempSync(join(root, "broken-")));
    makeDrives(cwd, name);
  };
  const rebuilt = (slot: string): Promise<boolean> =>
    waitFor(`the rebuild of ${slot}`, () => {
      const system = `${cwd}/${slot}/.minio.sys`;
      return existsSync(`${system}/sherd/resize`) && !existsSync(`${system}/sherd/rebuild`);
    });

  {
    await using running = await start(cwd, FIVE, FOUR, HELD);
    await logged("resize started", running);
    empty("d1");
    await Promise.all(["d1", `d1/${INNER}`].map(rebuilt));
    await running.stop();
  }

  empty("d2");
  {
    await using restarted = await start(cwd, FIVE, "", HELD);
    await Promise.all(["d2", `d2/${INNER}`].map(rebuilt));

    renameSync(`${cwd}/d3`, `${cwd}/away`);
    await release(restarted.client);
    await noted(`${cwd}/d5`);

    empty("d4");
    await rebuilt(`d4/${INNER}`);
    expect(existsSync(`${cwd}/d4/.minio.sys`)).toBe(false);
    await restarted.stop();
  }

  await using plain = await ServerProcess.start({ cwd, endpoints: [FIVE] });
  renameSync(`${cwd}/away`, `${cwd}/d3`);
  await logged("drive online", plain);
  await expectFilled(plain.client);
  await plain.stop();
  expectPlain(5, ...drivesOf(cwd, 5));
});

test("one of two pools is resized, to another set size", async () => {
  const cwd = await filled("d{1...2} d{3...6}", { SHERD_ERASURE_SET_DRIVE_COUNT: "2" });
  const wrong = await refusedStart(cwd, "d{7...8}", "d{1...2}", "--resize-from", "d{1...2} d{3...6}");
  expect(wrong).toEqual({ code: 2, text: expect.stringContaining("name it last: d{1...2} d{7...8}") });

  await resize(cwd, "d{1...2} d{3...7}", "d{1...2} d{3...6}");
  await expectServed(cwd, "d{1...2} d{3...7}");
  expectPlain(5, `${cwd}/d3`, `${cwd}/d7`);
});

test("a mistyped old pool is not created, and a flag whose drives are gone is harmless", async () => {
  const cwd = await filled("d1");
  const mistyped = await refusedStart(cwd, "d{5...8}", "--resize-from", "d2");
  expect(mistyped.code).not.toBe(0);
  expect(drivesOf(cwd, 8).flatMap((drive) => readdirSync(drive).slice(0, 1)).length).toBe(1);

  await resize(cwd, "d{5...8}", "d1");
  expect(await refusedStart(cwd, "d1")).toEqual({ code: 1, text: expect.stringContaining("to other drives") });
  rmSync(`${cwd}/d1`, { recursive: true });
  await expectServed(cwd, "d{5...8}", "d1");

  // As if MinIO had rebuilt each of them.
  for (const drive of drivesOf(cwd, 8).slice(4)) rmSync(`${drive}/.minio.sys/sherd/resize`);
  await using server = await start(cwd, "d{5...8}", "d1");
  await expectFilled(server.client);
  expect(existsSync(`${cwd}/d1`)).toBe(false);
});

test.skipIf(MINIO === null)("MinIO's drives are resized, and it takes them back (needs minio)", async () => {
  const cwd = emptyDrives();
  const withMinio = async (argument: string, work: (client: S3Client) => Promise<void>): Promise<void> => {
    const keys = { user: USER, secret: SECRET, region: "us-east-1" };
    await using minio = await startMinio({ drives: `${cwd}/${argument}`, keys });
    await work(minio.client);
  };

  await withMinio(FOUR, fill);
  await resize(cwd, `${cwd}/${FIVE}`, `${cwd}/${FOUR}`);
  await withMinio(FIVE, async (client) => {
    await expectFilled(client);
    expect((await client.put("/traffic/later", "by MinIO")).status).toBe(200);
  });

  {
    await using again = await start(cwd, `${cwd}/${FIVE}`, `${cwd}/${FOUR}`);
    expect((await again.client.get("/traffic", "list-type=2")).text).toContain("<Key>later</Key>");
    expect((await again.client.get("/traffic/later")).text).toBe("by MinIO");
    await again.stop();
  }

  await resize(cwd, `${cwd}/${FOUR}`, `${cwd}/${FIVE}`);
  await withMinio(FOUR, expectFilled);
});
