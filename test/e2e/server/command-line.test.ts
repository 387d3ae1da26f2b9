/**
 * The command line from a user's view: `plan` writes nothing, and bad arguments and a port in use give clear errors.
 */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROGRAM } from "../../support/program.ts";
import { SECRET, ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-cli-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function run(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): { code: number; out: string; error: string } {
  const ran = Bun.spawnSync([...PROGRAM, ...args], {
    cwd: root,
    env: { ...process.env, CI: "", ...env },
  });
  return { code: ran.exitCode, out: ran.stdout.toString(), error: ran.stderr.toString() };
}

test("plan shows usable bytes and tolerated failures for absent and existing drives, and writes nothing; a healthy server logs no warning", async () => {
  const before = run(["plan", "./d{1...4}"]);
  expect(before.code).toBe(0);
  expect(before.out).toMatch(/[\d.]+ [KMGTP]iB usable of [\d.]+ [KMGTP]iB, [\d.]+ [KMGTP]iB of it free/);
  expect(before.out).toContain("./d1 (not there)");
  expect(readdirSync(root)).toEqual([]);
  await using server = await ServerProcess.start({ cwd: root });
  expect(await server.stopForWarnings()).toEqual([]);
  expect(server.exitCode).toBe(0);
  const state = (): string[] => readdirSync(root, { recursive: true }).map(String).sort();
  const formatted = state();
  expect(run(["plan", "./d{1...4}"]).out).toContain("./d1 (formatted)");
  expect(state()).toEqual(formatted);
});

test("an unknown flag, command or SHERD_ variable is an error that suggests the closest name", () => {
  for (const [args, env, words] of [
    [["server", "--adress", ":1", "./d"], {}, "unknown flag --adress; the closest match is --address"],
    [["sever", "./d"], {}, 'unknown command "sever"; the closest match is "server"'],
    [["server", "./d"], { SHERD_ROOT_PASWORD: "x" }, "SHERD_ROOT_PASWORD; the closest match is SHERD_ROOT_PASSWORD"],
  ] as const) {
    const { code, error } = run(args, env);
    expect({ code, error }).toEqual({ code: 2, error: expect.stringContaining(words) });
    expect(error.trim().split("\n").length).toBe(1);
  }
});

test("a command does not create a deployment at a mistyped path", () => {
  for (const command of [["heal"], ["drive", "flush"], ["quarantine", "--drop", "x"]]) {
    const { code, error } = run([...command, "./mistyped{1...4}"]);
    expect({ code, error }).toEqual({
      code: 1,
      error: expect.stringContaining("there is no deployment in ./mistyped"),
    });
  }
  expect(readdirSync(root).filter((name) => name.startsWith("mistyped"))).toEqual([]);
});

test("exit code 2 says that the arguments are wrong [slow]", () => {
  const badKey = run(["server", "./key{1...4}"], { MINIO_KMS_SECRET_KEY: "abc" });
  expect([badKey.code, badKey.error]).toEqual([2, expect.stringContaining("must be NAME:KEY")]);
  for (const [args, words] of [
    [["./data{1...4}"], "name a command before the drives: sherd server ./data{1...4}"],
    [["frobnicate"], "see sherd --help"],
    [["help", "frobnicate"], "unknown command"],
    [["plan", "./d{1...4}", "./e"], "would be a pool of one drive"],
  ] as const) {
    const { code, error } = run(args);
    expect({ code, error }).toEqual({ code: 2, error: expect.stringContaining(words) });
  }
});

test("a port in use gives one line of text and exit code 1, and nothing is formatted [slow]", async () => {
  await using server = await ServerProcess.start({ cwd: root });
  const { code, error } = run(["server", "--address", new URL(server.url).host, "./e{1...4}"]);
  expect([code, error.trim().split("\n").length]).toEqual([1, 1]);
  expect(error).toContain("cannot listen on");
  expect(error).toContain("choose another port");
  expect(existsSync(join(root, "e1"))).toBe(false);
});

test("a plan counts buckets without settings, also those that were just made [slow]", async () => {
  await using server = await ServerProcess.start({ cwd: root, endpoints: ["./counted{1...4}"] });
  expect(run(["plan", "./counted{1...4}"]).out).toContain("\n0 buckets\n");
  expect((await server.client.put("/young", "")).status).toBe(200);
  expect(run(["plan", "./counted{1...4}"]).out).toContain("\n1 bucket\n");
});

test("no log line or error contains a secret", async () => {
  await using server = await ServerProcess.start({ cwd: root });
  await server.client.put("/secrets", "");
  await fetch(`${server.url}/secrets/x?X-Amz-Signature=${SECRET}`, { headers: { authorization: SECRET } });

  // Renamed, because a removal would race with the files that the server creates and renames meanwhile.
  for (const drive of ["d2", "d3", "d4"]) renameSync(join(root, drive), join(root, `${drive}-gone`));
  await waitFor("a write that fails", async () => (await server.client.put("/secrets/y", "y")).status === 503);
  await server.stop();

  expect(server.log().some((line) => typeof line["requestId"] === "string")).toBe(true);
  expect(`${server.lines.join("\n")}${server.errorText.value}`).not.toContain(SECRET);
});
