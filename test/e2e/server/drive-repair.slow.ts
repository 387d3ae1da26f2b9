/**
 * `sherd drive repair` on a real drive, end to end: kill -9, a flipped bit in the log, the error message, the repair,
 * the restart, the rebuild.
 */

import { afterAll, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import { ONE_PROCESS } from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { admin } from "../resize/stores.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-repair-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));
const SHERD = join(cwd, "d3/.minio.sys/sherd");
/** A command prints these if the machine is slow. */
const PROGRESS_LINE = /^[\d,]+ of [\d,]+ records .*\n/gm;

async function sherd(...args: string[]): Promise<{ code: number; out: string; error: string }> {
  const program = [...PROGRAM, ...args];
  const child = Bun.spawn(program, { cwd, stdout: "pipe", stderr: "pipe" });
  const [out, error] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  return { code: await child.exited, out, error: error.replace(PROGRESS_LINE, "") };
}

/** In the middle of the second record of a segment that was written. */
function flipABit(sherd = SHERD): void {
  const path = join(sherd, "log/segment-0");
  const bytes = readFileSync(path);
  const first = Math.ceil(bytes.readUInt32LE(0) / 8) * 8;
  const at = first + 200;
  bytes[at] = (bytes[at] as number) ^ 16;
  writeFileSync(path, bytes);
}

test("the log names the command that repairs a damaged drive, which is then rebuilt from the others", async () => {
  const bodies = new Map<string, Buffer>();
  {
    await using server = await ServerProcess.start({ cwd });
    await server.client.put("/repair", "");
    for (let i = 0; i < 40; i++) {
      const body = Buffer.alloc(i % 10 === 0 ? 300_000 : 500 + i, `object ${i} `);
      expect((await server.client.put(`/repair/k${i}`, body)).status).toBe(200);
      bodies.set(`k${i}`, body);
    }
    await server.kill();
  }
  flipABit();
  await using server = await ServerProcess.start({ cwd });
  const logged = await server.until((line) => String(line["message"]).includes("sherd drive repair"));
  expect(String(logged?.["message"])).toContain("./d3: the commit log is damaged");
  expect((await server.client.put("/repair/meanwhile", "x")).status).toBe(200); // three of four drives accept it
  expect(JSON.parse((await admin(server.client, "GET", "lost-versions")).text)).toMatchObject({ readable: true });
  expect(JSON.parse((await admin(server.client, "GET", "sherd/summary")).text)).toMatchObject({
    headline: "All data is readable. 1 drive is waiting for a commit log repair.",
    sets: [{ rebuilding: 0, writeTolerance: 0 }],
    drives: [{ state: "damaged-log", progress: null }],
  });

  const before = readFileSync(join(SHERD, "log/segment-0"));
  const dry = await sherd("drive", "repair", "--dry-run", "./d3");
  expect({ code: dry.code, error: dry.error }).toEqual({ code: 1, error: "" });
  expect(dry.out).toContain("nothing was changed");
  expect(readFileSync(join(SHERD, "log/segment-0")).equals(before)).toBe(true);

  // The server keeps running, and brings the drive back online.
  const done = await sherd("drive", "repair", "./d3");
  expect({ code: done.code, error: done.error }).toEqual({ code: 0, error: "" });
  const aside = readdirSync(SHERD).find((name) => name.startsWith("damaged-log-")) ?? "";
  expect(done.out).toContain(aside);
  expect(readFileSync(join(SHERD, aside, "segment-0")).equals(before)).toBe(true);
  const finished = await server.until((line) => line.event === "rebuild finished");
  expect(finished).toMatchObject({ failed: 0 });
  const well = await sherd("drive", "repair", "./d3");
  expect([well.code, well.out]).toEqual([0, `${join(cwd, "d3")}: the commit log is intact, nothing to repair\n`]);
  expect(await server.stop()).toBe(0);
  expect(existsSync(join(SHERD, "rebuild"))).toBe(false);
  const again = await sherd("drive", "repair", "./d{1...4}");
  expect([again.code, again.out.match(/the commit log is intact/g)?.length]).toEqual([0, 4]);
  // The repaired drive and one other are enough for every object, also for what was written while it rejected writes.
  for (const drive of ["d1", "d2"]) rmSync(join(cwd, drive), { recursive: true });
  await using half = await ServerProcess.start({ cwd });
  bodies.set("meanwhile", Buffer.from("x"));
  for (const [key, body] of bodies)
    expect([key, (await half.client.get(`/repair/${key}`)).bytes.equals(body)]).toEqual([key, true]);
});

async function stateOf({ client }: ServerProcess): Promise<string> {
  return JSON.parse((await admin(client, "GET", "sherd/summary")).text).state;
}

/**
 * Writes 40 keys to a single drive and kills the server. Returns the segment, and the offset of the key `k20` in it.
 */
async function killedSingle(drive: string): Promise<{ segment: string; middle: number }> {
  await using server = await ServerProcess.start({ cwd, endpoints: [drive] });
  await server.client.put("/repair", "");
  for (let i = 0; i < 40; i++) await server.client.put(`/repair/k${i}`, `object ${i}.`);
  await server.kill();

  const segment = join(cwd, drive, ".minio.sys/sherd/log/segment-0");
  return { segment, middle: readFileSync(segment).indexOf("object 20.") };
}

test("a single drive with a truncated log serves the rest, and reports the loss until it is acknowledged", async () => {
  const options = { cwd, endpoints: ["./short"] };
  const { segment, middle } = await killedSingle("./short");
  truncateSync(segment, middle);

  await using first = await ServerProcess.start(options);
  expect((await first.client.get("/repair/k19")).text).toBe("object 19.");
  expect((await first.client.put("/repair/after", "x")).status).toBe(200);
  expect(await stateOf(first)).toBe("data-lost");
  await first.stop();

  await using second = await ServerProcess.start(options);
  expect(await stateOf(second)).toBe("data-lost");
  expect((await sherd("drive", "repair", "--acknowledge", "./short")).code).toBe(0);
  await waitFor("the status to be safe", async () => (await stateOf(second)) === "safe");
});

test("a set whose logs were all repaired needs no --accept-loss, even after the loss was acknowledged", async () => {
  const drives = [1, 2, 3, 4].map((number) => `./all${number}`);
  const options = { cwd, endpoints: drives, env: ONE_PROCESS };
  await using first = await ServerProcess.start(options);
  await first.client.put("/repair", "");
  for (let i = 0; i < 10; i++) await first.client.put(`/repair/key-${i}`, `object ${i}.`);
  await first.kill();

  for (const drive of drives) {
    const segment = join(cwd, drive, ".minio.sys/sherd/log/segment-0");
    const bytes = readFileSync(segment);
    const middle = bytes.indexOf("key-5");
    writeFileSync(segment, bytes.fill(0, middle, middle + 1));

    await sherd("drive", "repair", drive);
    expect((await sherd("drive", "repair", "--acknowledge", drive)).code).toBe(0);
  }

  await using second = await ServerProcess.start(options);
  expect((await second.client.get("/repair/key-1")).text).toBe("object 1.");
});

test("a single drive with a hole in its log serves no stale object before the repair", async () => {
  const { segment, middle } = await killedSingle("./hole");
  writeFileSync(segment, readFileSync(segment).fill(0, middle, middle + 1));

  const planned = await sherd("plan", "./hole");
  expect([planned.code, planned.out]).toEqual([1, expect.stringContaining("is damaged. Run: sherd drive repair")]);

  const checked = await sherd("heal", "--dry-run", "./hole");
  expect(checked.code).toBe(1);
  expect(checked.out).toMatch(/sherd drive repair.*damagedLogs\W+1.*not checked/s);

  await using server = await ServerProcess.start({ cwd, endpoints: ["./hole"] });
  const { client } = server;
  const reads = [client.get("/repair/k0"), client.get("/repair/k30"), client.get("/repair", "list-type=2")];
  expect((await Promise.all(reads)).map(({ status }) => status)).toEqual([503, 503, 503]);
  expect((await client.get("/minio/health/cluster")).status).toBe(503);
  expect(JSON.parse((await admin(client, "GET", "lost-versions")).text)).toMatchObject({ readable: false });
  expect(JSON.parse((await admin(client, "GET", "sherd/summary")).text)).toMatchObject({
    headline: "Reads fail on pool 1, set 1: a commit log is damaged. Run sherd drive repair.",
    problems: expect.arrayContaining([
      expect.objectContaining({ action: expect.stringContaining(`sherd drive repair ${join(cwd, "hole")}`) }),
    ]),
  });

  expect((await sherd("drive", "repair", "./hole")).code).toBe(0);
  await waitFor("the drive to serve", async () => (await client.get("/repair/k30")).status === 200);
  await waitFor("the report of the loss", async () => (await stateOf(server)) === "data-lost");
});

test("a single drive whose log and index are from an earlier run lists what the drive has", async () => {
  const options = { cwd, endpoints: ["./earlier"] };
  const folder = join(cwd, "earlier/.minio.sys/sherd");
  await using first = await ServerProcess.start(options);
  await first.client.put("/repair", "");
  await first.stop();

  await using second = await ServerProcess.start(options);
  await second.client.put("/repair/old", "x");
  await second.kill();
  cpSync(folder, join(cwd, "earlier-copy"), { recursive: true });

  await using third = await ServerProcess.start(options);
  await third.client.put("/repair/new", "x");
  await admin(third.client, "POST", "sherd/flush");
  await third.kill();
  rmSync(folder, { recursive: true });
  cpSync(join(cwd, "earlier-copy"), folder, { recursive: true });

  await using last = await ServerProcess.start(options);
  const listing = await last.client.get("/repair", "list-type=2");
  expect(listing.text.match(/(?<=<Key>)\w+/g)).toEqual(["new", "old"]);
});

if (IS_LONG)
  test("a set whose drives were all repaired serves every key that survived", async () => {
    const endpoints = ["./all{1...4}"];
    {
      await using server = await ServerProcess.start({ cwd, endpoints });
      await server.client.put("/repair", "");
      for (const key of ["a", "b"]) expect((await server.client.put(`/repair/${key}`, key)).status).toBe(200);
      await server.kill();
    }
    for (const n of [1, 2, 3, 4]) flipABit(join(cwd, `all${n}/.minio.sys/sherd`));
    {
      await using server = await ServerProcess.start({ cwd, endpoints });
      expect((await server.client.get("/repair/never")).status).toBe(503); // the state cannot be determined
      await server.kill();
    }
    expect((await sherd("drive", "repair", ...endpoints)).code).toBe(0);
    await using server = await ServerProcess.start({ cwd, endpoints });
    const statuses = ["a", "b", "never"].map(async (key) => (await server.client.get(`/repair/${key}`)).status);
    expect(await Promise.all(statuses)).toEqual([200, 200, 404]);
    expect((await server.client.put("/repair/after", "x")).status).toBe(200);
  });

test("a repair waits for a server that is examining the drive", async () => {
  mkdirSync(join(cwd, "busy"));
  const holder = Bun.spawn(["flock", "./busy", "cat"], { cwd, stdin: "pipe", stdout: "pipe" });
  await holder.stdin.write("held");
  await holder.stdin.flush();
  await holder.stdout.getReader().read();
  const program = [...PROGRAM, "drive", "repair", "--drive-wait", "1h", "./busy"];
  const child = Bun.spawn(program, { cwd, stdout: "pipe" });
  let out = "";
  for await (const bytes of child.stdout) {
    out += Buffer.from(bytes).toString();
    if (out.includes("waiting up to 3600 s")) await holder.stdin.end();
  }
  // The drive was read in the end.
  expect({ exited: await child.exited, out }).toEqual({
    exited: 1,
    out: expect.stringContaining("not a formatted drive"),
  });
});

test("a directory that is not a drive is refused, and so is a call without a drive", async () => {
  const refused = await sherd("drive", "repair", "./nothing-here");
  expect([refused.code, refused.out.includes("not a formatted drive")]).toEqual([1, true]);
  expect(existsSync(join(cwd, "nothing-here"))).toBe(false);
  const none = await sherd("drive", "repair");
  expect([none.code, none.error.includes("needs the damaged drives")]).toEqual([2, true]);
});
