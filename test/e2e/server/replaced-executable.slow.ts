/** An upgrade replaces the executable while the server runs. `mc admin service restart` must then run the new file. */
import { afterAll, expect, test } from "bun:test";
import { copyFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROGRAM } from "../../support/program.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-replaced-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test.each([
  ["deleted", (file: string) => rmSync(file)],
  ["renamed", (file: string) => renameSync(file, `${file}.old`)],
])("a restart runs the new executable after the old executable was %s", async (name, remove) => {
  const cwd = mkdtempSync(join(root, name));
  const file = join(cwd, "sherd");
  const [original = "", ...args] = PROGRAM;
  copyFileSync(original, file);
  await using server = await ServerProcess.start({ cwd, program: [file, ...args], endpoints: ["data"] });

  remove(file);
  writeFileSync(file, "#!/bin/sh\nexit 42\n", { mode: 0o755 });

  const env = { HOME: cwd, MC_HOST_one: server.url.replace("//", `//${USER}:${SECRET}@`) };
  await Bun.$`${[...PROGRAM]} client admin service restart one`.env(env).quiet();

  expect(await server.exited()).toBe(42);
});
