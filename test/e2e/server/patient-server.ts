/**
 * The entry point of a server that never gives up on a call to a drive. A request that waits for a hung drive then
 * hangs too, so that a test needs no stopwatch to notice it.
 */
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";

const DAY_MS = 86_400_000;

Object.assign(WAIT_MS, { call: DAY_MS });

await import("../../../src/main.ts");
