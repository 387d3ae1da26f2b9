/** The fuzzer itself: it finds injected bugs, repeats itself, and stays within its bounds. */
import { expect, test } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { threadCpuMs } from "#base/sys/machine.ts";
import { attempt, Chance, samplesOf, type Target } from "./fuzz.ts";

const ROUNDS = 5_000;

/** Reads [length][bytes]; `fault` is what a careless decoder does with a length that is too large. */
function lengthPrefixed(fault: (bytes: Uint8Array) => unknown): Target {
  return {
    samples: samplesOf("\x05hello", "\x00"),
    errors: [FormatError],
    run(bytes) {
      const length = bytes[0] ?? 0;
      if (bytes.length === 0) throw new FormatError("nothing");
      if (length > bytes.length - 1) fault(bytes);
    },
  };
}

test("an unexpected error is a finding that names its input", async () => {
  const careless = lengthPrefixed(() => {
    throw new RangeError("out of bounds");
  });
  const found = await attempt(careless, new Chance(1), ROUNDS);
  expect(found?.message).toMatch(/wrong answer at round \d+ .*RangeError: out of bounds\ninput \(base64\): /);
});

test("an expected error is no finding", async () => {
  const careful = lengthPrefixed(() => {
    throw new FormatError("too short");
  });
  expect(await attempt(careful, new Chance(1), ROUNDS)).toBeNull();
});

test("a seed always finds the same input, and another seed finds another", async () => {
  const careless = lengthPrefixed((bytes) => {
    throw new RangeError(String(bytes.length));
  });
  const [first, again, other] = await Promise.all([1, 1, 2].map((seed) => attempt(careless, new Chance(seed), ROUNDS)));
  expect(first?.message).toBe(again?.message as string);
  expect(first?.message).not.toBe(other?.message as string);
});

test("time and memory that do not fit the size of the input are findings, unless they do not repeat", async () => {
  const findingOf = async (run: Target["run"]): Promise<string> => {
    const target = { samples: samplesOf("a"), errors: [], baseCost: { cpuMs: 5, bytes: 1024 * 1024 }, run };
    return (await attempt(target, new Chance(1), 0))?.message ?? "";
  };
  const spin = (): void => {
    for (const until = threadCpuMs() + 6; threadCpuMs() < until; );
  };
  const kept: Uint8Array[] = [];
  const grow = (): void => {
    for (const until = process.memoryUsage.rss() + 8 * 1024 * 1024; process.memoryUsage.rss() < until; )
      kept.push(new Uint8Array(1024 * 1024).fill(1));
  };
  let runs = 0;

  expect(await findingOf(spin)).toContain("too costly");
  expect(await findingOf(grow)).toContain("too costly");
  expect(await findingOf(() => runs++ === 0 && spin())).toBe("");
});
