/**
 * Several processes want the same drives. A second server waits, commands that change drives are refused, commands that
 * read them work, and nothing is lost.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IS_LONG } from "../../support/long-form.ts";
import { PROGRAM } from "../../support/program.ts";
import { ServerProcess } from "../../support/server-process.ts";

/** Servers are stopped and killed in turn. */
const GENERATIONS = IS_LONG ? 4 : 2;
const PATIENT = ["--drive-wait", "1h"];

const root = mkdtempSync(join(tmpdir(), "sherd-owner-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function sherd(cwd: string, ...args: string[]): Promise<{ code: number; out: string; error: string }> {
  const program = [...PROGRAM, ...args];
  const child = Bun.spawn(program, { cwd, stdout: "pipe", stderr: "pipe" });
  const [out, error] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  return { code: await child.exited, out, error };
}

test("servers that replace each other under load wait for their drives and lose no acknowledged write", async () => {
  const cwd = mkdtempSync(join(root, "update-"));
  const acknowledged = new Map<string, string>();
  let serving = await ServerProcess.start({ cwd });
  await serving.client.put("/update", "");
  for (let generation = 0; generation < GENERATIONS; generation++) {
    const next = ServerProcess.spawn({ cwd, flags: PATIENT });
    const logged = await next.until((line) => line.event === "drives in use");
    expect(String(logged?.["message"])).toContain(`process ${serving.pid} on `);
    const { client } = serving;
    let written = 0;
    const enough = Promise.withResolvers<void>();
    const writers = Array.from({ length: 8 }, async (_, writer) => {
      for (let i = 0; ; i++) {
        const [path, body] = [
          `/update/${generation}-${writer}-${i % 7}`,
          `${generation} ${writer} ${i}`.padEnd(i * 50),
        ];
        const { status } = await client.put(path, body);
        if (status === 200) acknowledged.set(path, body);
        else acknowledged.delete(path); // it may have happened, or not
        if (++written === 200) enough.resolve();
        if (status !== 200) return;
      }
    });
    await enough.promise;
    expect(next.url).toBe(""); // it does not listen while another process holds the drives
    if (generation % 2 === 0) expect(await serving.stop()).toBe(0);
    else await serving.kill();
    await Promise.all(writers);
    expect(await next.until((line) => line.event === "listening")).not.toBeNull();
    serving = next;
  }
  expect(acknowledged.size).toBeGreaterThan(25 * GENERATIONS);
  for (const [path, body] of acknowledged)
    expect({ path, text: (await serving.client.get(path)).text }).toEqual({ path, text: body });
  expect(await serving.stop()).toBe(0);
});

test("while a server is running, only commands that do not change the drives work", async () => {
  const cwd = mkdtempSync(join(root, "commands-"));
  await using server = await ServerProcess.start({ cwd });
  const drives = "./d{1...4}";
  const refusals = [
    ["heal", drives],
    ["drive", "flush", drives],
    ["quarantine", "--drop", "0", drives],
    ["server", "--drive-wait", "1ms", "--address", "127.0.0.1:0", drives],
  ];
  for (const args of refusals) {
    const { code, out, error } = await sherd(cwd, ...args);
    expect([args[0], code, `${out}${error}`.includes(`in use by sherd server, process ${server.pid} on `)]).toEqual([
      args[0] as string,
      3,
      true,
    ]);
  }
  const waiting = ServerProcess.spawn({ cwd, flags: PATIENT });
  expect(await waiting.until((line) => line.event === "drives in use")).not.toBeNull();
  expect(await waiting.stop()).toBe(0); // at once, without its drives
  const twice = await sherd(cwd, "server", "./d1", "./d2", "./d3", "./d3/../d2");
  expect([twice.code, twice.error.includes("name each drive once")]).toEqual([2, true]);
  for (const args of [
    ["quarantine", drives],
    ["plan", drives],
    ["drive", "repair", drives], // the logs are intact
  ])
    expect((await sherd(cwd, ...args)).code).toBe(0);
  expect((await server.client.put("/after", "")).status).toBe(200);
  expect(await server.stop()).toBe(0);
  expect(readdirSync(join(cwd, "d1/.minio.sys/sherd"))).not.toContain("owner");
});
