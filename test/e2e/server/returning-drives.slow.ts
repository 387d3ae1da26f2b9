/**
 * What can happen to drives before a server starts and while it runs. Each fault is reported with its cause. Once it is
 * fixed, the drive is used again within seconds and without a restart.
 */
import { afterAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ServerProcess } from "../../support/server-process.ts";

const cwd = mkdtempSync(join(tmpdir(), "sherd-returning-"));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

const at = (path: string): string => join(cwd, path);
const move = (from: string, to: string): void => renameSync(at(from), at(to));
const large = (text: string): Buffer => Buffer.alloc(600_000, text);

/** Waits until the log has this many drive lines with this text. */
async function says(server: ServerProcess, words: string, times = 1): Promise<void> {
  const count = (): number => server.log().filter((line) => `${line.event} ${line["message"]}`.includes(words)).length;
  const found = await server.until(() => count() >= times);
  expect({ words, log: found === null ? server.lines : [] }).toEqual({ words, log: [] });
}

test("absent, damaged, misplaced, replaced and returning drives are used again without a restart", async () => {
  const options = { cwd, flags: ["--allow-root-drive"] };
  {
    await using first = await ServerProcess.start(options);
    await first.client.put("/bucket", "");
    expect((await first.client.put("/bucket/old", large("old"))).status).toBe(200);
    expect(await first.stop()).toBe(0);
  }
  const format = at("d3/.minio.sys/format.json");
  const bytes = readFileSync(format);
  writeFileSync(format, "{");
  // The hints may heal everything first, and a comparison that finds nothing is logged only for debugging.
  await using server = await ServerProcess.start({ ...options, env: { SHERD_DEBUG: "on" } });
  await says(server, "./d3 is not used: format.json: not JSON: restore its format.json");
  expect((await server.client.put("/bucket/without-d3", "x")).status).toBe(200);
  writeFileSync(format, bytes);
  await says(server, "./d3 is back online");
  await says(server, "missed writes replayed");

  // Two drives are swapped.
  for (const [from, to] of [
    ["d1", "d0"],
    ["d2", "d1"],
    ["d0", "d2"],
  ] as const)
    move(from, to);
  await says(server, "./d1 is not used: it is in the position of another drive, ./d2");
  await says(server, "./d2 is not used: it is in the position of another drive, ./d1");
  expect((await server.client.put("/bucket/refused", "x")).status).toBe(503);
  expect((await server.client.get("/bucket/old")).bytes.equals(large("old"))).toBe(true);
  for (const [from, to] of [
    ["d1", "d0"],
    ["d2", "d1"],
    ["d0", "d2"],
  ] as const)
    move(from, to);
  await says(server, "./d1 is back online");
  await says(server, "./d2 is back online");

  // An empty drive instead of the fourth; the old one misses a delete that the new one accepts, and comes back.
  move("d4", "d4-old");
  await says(server, "./d4 is not used: the directory");
  mkdirSync(at("d4"));
  await says(server, "./d4 is online and is being rebuilt from the other drives");
  await says(server, "rebuild finished");
  expect((await server.client.delete("/bucket/old")).status).toBe(204);
  expect((await server.client.put("/bucket/new", large("new"))).status).toBe(200);
  move("d4", "d4-new");
  move("d4-old", "d4");
  await says(server, "./d4 is back online");
  // 503 if one of the other three is slow.
  expect([404, 503]).toContain((await server.client.get("/bucket/old")).status);
  await says(server, "drive comparison finished");
  // This drive and one other are enough for everything.
  for (const drive of ["d1", "d2"]) move(drive, `${drive}-away`);
  await says(server, "./d1 is not used: the directory");
  expect((await server.client.get("/bucket/new")).bytes.equals(large("new"))).toBe(true);
  expect((await server.client.get("/bucket/without-d3")).text).toBe("x");
  expect([404, 503]).toContain((await server.client.get("/bucket/old")).status);
});

test("existing folders on the root file system are neither formatted nor written, at any start", async () => {
  const names = ["m1", "m2", "m3", "m4"];
  const start = async (...flags: string[]): Promise<{ code: number; words: string }> => {
    await using server = ServerProcess.spawn({ cwd, endpoints: ["./m{1...4}"], flags });
    const listening = await server.until((line) => line.event === "listening");
    return { code: listening === null ? await server.exited() : await server.stop(), words: server.errorText.value };
  };
  for (const name of names.slice(0, 3)) mkdirSync(at(name)); // and one that would be made
  for (let i = 0; i < 2; i++) {
    const { code, words } = await start();
    expect({ code, words }).toEqual({
      code: 1,
      words: expect.stringContaining("not formatted: ./m1, ./m2, ./m3. Are these drives mounted?"),
    });
    expect(words).toContain("--allow-root-drive");
  }
  expect(names.map((name) => Bun.spawnSync(["ls", "-A", at(name)]).stdout.toString())).toEqual(["", "", "", ""]);
  expect(Bun.spawnSync(["ls", at("m4")]).exitCode).not.toBe(0);
  expect((await start("--allow-root-drive")).code).toBe(0);
  expect((await start()).code).toBe(0); // they are formatted now
});

test("an empty drive in the place of the only one is not used, so that its keys are not reported as absent", async () => {
  await using server = await ServerProcess.start({ cwd, endpoints: ["./only"], flags: ["--allow-root-drive"] });
  await server.client.put("/bucket", "");
  expect((await server.client.put("/bucket/key", "x")).status).toBe(200);
  move("only", "only-away");
  await says(server, "./only is not used: the directory");
  mkdirSync(at("only"));
  await says(server, "./only is not used: it is empty, and too few drives");
  expect((await server.client.get("/bucket/key")).status).toBe(503);
  expect(readdirSync(at("only"))).toEqual([]);
  rmSync(at("only"), { recursive: true });
  move("only-away", "only");
  await says(server, "./only is back online");
  expect((await server.client.get("/bucket/key")).text).toBe("x");
});

test("an absent pool is neither formatted again nor left out, and a lost one can be abandoned", async () => {
  const [first, second] = ["./p{1...2}", "./q{1...2}"];
  const keys = Array.from({ length: 8 }, (_, i) => `/bucket/${i}`);
  const start = async (endpoints: readonly string[], ...flags: string[]): Promise<string> => {
    await using server = ServerProcess.spawn({ cwd, endpoints, flags });
    const listening = await server.until((line) => line.event === "listening");
    if (listening === null) return server.errorText.value;
    const found = await Promise.all(keys.map(async (key) => (await server.client.get(key)).status));
    await server.stop();
    return found.every((status) => status === 200) ? "all" : "some";
  };
  {
    await using server = await ServerProcess.start({ cwd, endpoints: [first, second] });
    await server.client.put("/bucket", "");
    for (const key of keys) expect((await server.client.put(key, "x")).status).toBe(200);
    await server.stop();
  }
  mkdirSync(at("away"));
  for (const name of ["p1", "p2"]) move(name, `away/${name}`);
  expect(await start([first, second])).toContain(`${first} is not formatted, but ${second}, which follows it, is`);
  expect(await start([second])).toContain(`also has objects in ${first}`);
  expect([existsSync(at("p1")), existsSync(at("p2"))]).toEqual([false, false]);
  for (const name of ["p1", "p2"]) move(`away/${name}`, name);
  for (const name of ["q1", "q2"]) move(name, `away/${name}`);
  expect(await start([first, second])).toContain(`also has objects in ${second}`);
  expect(await start([first])).toContain(`also has objects in ${second}`);
  expect(existsSync(at("q1"))).toBe(false);
  for (const name of ["q1", "q2"]) move(`away/${name}`, `r${name.slice(1)}`);
  expect(await start([first, "./r{1...2}"])).toBe("all"); // under another name
  expect(await start([first], "--accept-loss")).not.toContain("sherd:");
});

test("the comparison after a takeover logs its end, even if nothing needed healing", async () => {
  const options = { cwd, endpoints: ["./taken"] };
  await using before = await ServerProcess.start(options);
  await before.client.put("/bucket", "");
  await before.stop();

  // MinIO empties this folder when it starts.
  rmSync(at("taken/.minio.sys/tmp"), { recursive: true });
  await using server = await ServerProcess.start(options);
  await says(server, "drive comparison started");
  await says(server, "drive comparison finished");
});

test.each(["crash", "takeover"])("a single drive is not reported as degraded after a %s", async (cause) => {
  const options = { cwd, endpoints: [`./${cause}`] };
  await using before = await ServerProcess.start(options);
  await before.client.put("/bucket", "");
  await before.client.put("/bucket/key", "text");

  if (cause === "crash") {
    await before.kill();
  } else {
    await before.stop();
    rmSync(at("takeover/.minio.sys/tmp"), { recursive: true });
  }

  await using server = await ServerProcess.start(options);
  const { text } = await server.client.adminGet("sherd/summary");
  expect(JSON.parse(text)).toMatchObject({ state: "safe", belowFullRedundancy: 0 });
});
