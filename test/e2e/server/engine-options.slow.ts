/** The server sets options of the JavaScript engine in its own process, unless the user has set them. */
import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ENGINE_OPTIONS, withEngineOptions } from "#base/sys/process-life.ts";
import { FROM_SOURCES, PROGRAM } from "../../support/program.ts";
import { ServerProcess } from "../../support/server-process.ts";

const UNSET = Object.fromEntries(Object.keys(ENGINE_OPTIONS).map((name) => [name, undefined]));

/** Returns the options that the running program was started with. */
async function chosen(env: Readonly<Record<string, string | undefined>>, program = PROGRAM): Promise<object> {
  const cwd = mkdtempSync(join(tmpdir(), "sherd-engine-"));
  try {
    await using server = await ServerProcess.start({ cwd, env, program });
    const given = readFileSync(`/proc/${server.pid}/environ`, "utf8").split("\0");
    expect(await server.stop()).toBe(0);
    return Object.fromEntries(given.map((pair) => pair.split("=")).filter(([name = ""]) => name in ENGINE_OPTIONS));
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

test("the server runs with the options of the engine", async () => {
  expect(await chosen(UNSET)).toEqual(ENGINE_OPTIONS);
  expect(await chosen(UNSET, FROM_SOURCES)).toEqual(ENGINE_OPTIONS);
});

test("an option that the user has set is kept, and the others are added", async () => {
  const own = { MIMALLOC_PURGE_DELAY: "0" };
  expect(await chosen({ ...UNSET, ...own })).toEqual({ ...ENGINE_OPTIONS, ...own });
});

test("under an emulator, where the kernel cannot execute the program again, it goes on without them", () => {
  using execve = spyOn(process as Required<typeof process>, "execve").mockImplementation(() => {
    throw Object.assign(new Error("Exec format error"), { code: "ENOEXEC" });
  });

  withEngineOptions({ argv: [], execArgv: [], env: {} }, Number.POSITIVE_INFINITY);
  expect(execve).toHaveBeenCalledTimes(1);
});

test.each([
  [256, "0"],
  [384, undefined],
])("with a limit of %d MiB, the option for the optimizing compilers is %p", (limitMib, option) => {
  using execve = spyOn(process as Required<typeof process>, "execve").mockImplementation(() => undefined as never);

  withEngineOptions({ argv: [], execArgv: [], env: {} }, limitMib * 1024 * 1024);
  expect(execve.mock.calls.map(([, , env]) => env?.["BUN_JSC_useDFGJIT"])).toEqual([option]);
});
