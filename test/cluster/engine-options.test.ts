/** The server sets options of the JavaScript engine in its own process, unless the user has set them. */
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ENGINE_OPTIONS } from "../../src/sys/process-life.ts";
import { FROM_SOURCES, PROGRAM } from "./program.ts";
import { ServerProcess } from "./server-process.ts";

const THRESHOLD = "BUN_JSC_thresholdForFTLOptimizeAfterWarmUp";
const GROWTH = "BUN_JSC_heapGrowthMaxIncrease";
const TIMER = "BUN_GC_TIMER_INTERVAL";
const UNSET = Object.fromEntries(Object.keys(ENGINE_OPTIONS).map((name) => [name, undefined]));

/** Returns the options that the running program was started with. */
async function chosen(env: Readonly<Record<string, string | undefined>>, program = PROGRAM): Promise<string[]> {
  const cwd = mkdtempSync(join(tmpdir(), "sherd-engine-"));
  try {
    await using server = await ServerProcess.start({ cwd, env, program });
    const given = readFileSync(`/proc/${server.pid}/environ`, "utf8").split("\0");
    expect(await server.stop()).toBe(0);
    return given.filter((pair) => [THRESHOLD, GROWTH, TIMER].some((name) => pair.startsWith(`${name}=`))).sort();
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}

test("the server delays the last compiler, bounds the growth of the heap, and seldom collects when idle", async () => {
  const expected = [`${TIMER}=30000`, `${GROWTH}=0.75`, `${THRESHOLD}=1000000`];
  expect(await chosen(UNSET)).toEqual(expected);
  expect(await chosen(UNSET, FROM_SOURCES)).toEqual(expected);
});

test("options set by the user stay", async () => {
  expect(await chosen({ ...UNSET, [THRESHOLD]: "300000" })).toEqual([`${THRESHOLD}=300000`]);
});
