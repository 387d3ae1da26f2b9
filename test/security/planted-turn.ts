/**
 * Loaded into a server before its own files: JSON that asks for it holds the thread for so many milliseconds, and works
 * as long, because a thread that waits for a processor holds nobody up by its own fault.
 */
import { threadCpuMs } from "../../src/sys/machine.ts";

const parse = JSON.parse;
JSON.parse = (text: string, reviver?: (this: unknown, key: string, value: unknown) => unknown): unknown => {
  const ms = /"hold (\d+) ms"/.exec(text)?.[1];
  const end = ms === undefined ? 0 : threadCpuMs() + Number(ms);
  while (ms !== undefined && threadCpuMs() < end);
  return parse(text, reviver);
};
