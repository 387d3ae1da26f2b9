/**
 * Preloaded into a server: a marked JSON document blocks the event loop for a given number of milliseconds. It spins on
 * the CPU, because time in which the thread is descheduled is not attributed to an operation.
 */
import { threadCpuMs } from "#base/sys/machine.ts";

const parse = JSON.parse;
JSON.parse = (text: string, reviver?: (this: unknown, key: string, value: unknown) => unknown): unknown => {
  const ms = /"hold (\d+) ms"/.exec(text)?.[1];
  const end = ms === undefined ? 0 : threadCpuMs() + Number(ms);
  while (ms !== undefined && threadCpuMs() < end);
  return parse(text, reviver);
};
