/** The runner, on test files that pass, fail, skip and crash. A runner that lost a failure would hide every other. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OutputFilter, progressLine, slowestFiles } from "./report.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-runner-"));
afterAll(() => rmSync(root, { recursive: true }));

const PASSING = 'test("a quiet one", () => {}); describe("group", () => test.skip("other (needs a moon)", () => {}));';

function run(...sources: readonly string[]): { lines: string[]; exitCode: number } {
  const cwd = mkdtempSync(join(root, "run-"));
  for (const [index, source] of sources.entries()) writeFileSync(join(cwd, `${index}.test.ts`), source);

  const files = sources.map((_, index) => `${index}.test.ts`);
  const ran = Bun.spawnSync([process.execPath, join(import.meta.dir, "run-files.ts"), ...files], { cwd });
  return { lines: ran.stdout.toString().trimEnd().split("\n"), exitCode: ran.exitCode };
}

test("skipped tests are named, and passed ones are only counted", () => {
  const { lines, exitCode } = run(PASSING);

  expect(lines.slice(-2)).toEqual(["(skip) 0.test.ts: group > other (needs a moon)", "1 passed, 0 failed, 1 skipped"]);
  expect(lines.join("\n")).not.toContain("a quiet one");
  expect(exitCode).toBe(0);
});

test("a failure is shown with its cause, and named again at the end", () => {
  const { lines, exitCode } = run(PASSING, 'test("wrong", () => expect(1).toBe(2));');

  expect(lines).toContain("Received: 1");
  expect(lines.slice(-2)).toEqual(["FAIL 1.test.ts: wrong", "1 passed, 1 failed, 1 skipped"]);
  expect(exitCode).toBe(1);
});

test.each([
  ["an error outside a test", 'throw new Error("early");'],
  ["a test that ends its process", 'test("ends", () => process.exit(0));'],
])("%s is a failure", (_, source) => {
  const { lines, exitCode } = run(source);

  expect(lines.at(-1)).toBe("0 passed, 1 failed, 0 skipped");
  expect(exitCode).toBe(1);
});

test("the progress line counts the files that are left, and each result once", () => {
  const filter = new OutputFilter(["a.test.ts", "b.test.ts", "c.test.ts"]);

  filter.take("a.test.ts:\n(pass) x [1.00ms]\nb.test.ts:\n(fail) y\na.test.ts:\n(pass) z\n");
  expect(progressLine(filter, 4)).toBe("3 tests in 4 s, 1 failed; 1 of 3 files left");

  filter.take("c.test.ts:\n(pass) x\n\n1 tests failed:\n(fail) y\n");
  expect(progressLine(filter, 5)).toBe("4 tests in 5 s, 1 failed; the last files are running");
});

test("a passed test's name of several lines is hidden, but the output after a test without a duration is not", () => {
  const filter = new OutputFilter([]);

  expect(filter.take("(pass) {\n  a: 1,\n} is refused [1.00ms]\n")).toEqual([]);
  expect(filter.take("(pass) x\nerror: why\n(fail) y [1.00ms]\n")).toEqual(["error: why", "(fail) y [1.00ms]"]);
  expect([...filter.take("(pass) z\npanic"), ...filter.finish()]).toEqual(["panic"]);
});

test("the ten slowest files are listed, the slowest first", () => {
  const files = Array.from({ length: 12 }, (_, index) => `file-${index}`);
  const lines = slowestFiles(files, Object.fromEntries(files.map((file, index) => [file, index * 1000])));

  expect(lines).toHaveLength(11);
  expect(lines[1]).toBe("   11.0 s  file-11");
});
