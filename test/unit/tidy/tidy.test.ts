/**
 * The source tree keeps the house rules of `tidy/rules.ts`, and each rule finds a sample violation. A failure reads
 * "file:line: [rule] what is wrong and what to do instead".
 */
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { dirname, posix, resolve } from "node:path";
import { checkCitations, libraryOf } from "./citations.ts";
import { checkForms } from "./console-forms.ts";
import { checkDocstrings } from "./docstrings.ts";
import { declaredTypes, listedTypes } from "./document-types.ts";
import { importCycles, includeCycles } from "./import-cycles.ts";
import { FOLDER_FILES_MAX, LAYERS } from "./layers.ts";
import { checkWidth, LINE_COLUMNS_MAX } from "./line-width.ts";
import { checkRealTime } from "./real-time.ts";
import { evaluate, folderOf, formatViolation, GROUPS, IMPORT_TABLE, targetOf } from "./rules.ts";
import { maskSource, type SourceFile } from "./source-text.ts";

const ROOT = resolve(import.meta.dir, "../../..");

function filesOf(pattern: string): SourceFile[] {
  const paths = [...new Bun.Glob(pattern).scanSync({ cwd: ROOT })].sort();
  return paths.map((path) => ({ path, text: readFileSync(resolve(ROOT, path), "utf8") }));
}

/** The findings in a sample file, as "rule" or "rule@line" texts. A header is put before `code`, on line 1. */
function findingsIn(path: string, code: string): string[] {
  return evaluate({ path, text: `/** Sample. */\n${code}` }).map((v) => `${v.rule}@${v.line}`);
}

test("the source tree keeps every house rule", () => {
  const files = filesOf("src/**/*.{ts,tsx,c,h,inc}");
  expect(files.length).toBeGreaterThan(10);
  expect(files.flatMap(evaluate).map(formatViolation)).toEqual([]);
});

test("jobs and the admin API reach objects only with a verdict", () => {
  const imports = ["write-version", "patch-version", "replica/put-replica"].map(
    (name) => `import { any as other } from "#domain/object/${name}.ts";`,
  );
  for (const code of [...imports, "ctx.store.list(r);", "pools.commit(r);", "renamed.openKey(bucket, key);"]) {
    expect(findingsIn("src/features/batch/a.ts", code)).toEqual(["object without a verdict@2"]);
    expect(findingsIn("src/features/batch/owner.ts", code)).toEqual([]);
  }
});

describe("docstrings of functions", () => {
  const refusedLines = (text: string): number[] => checkDocstrings({ path: "src/a.ts", text }).map(({ line }) => line);

  test("start with a summary", () => {
    expect(filesOf("src/**/*.{ts,tsx}").flatMap(checkDocstrings).map(formatViolation)).toEqual([]);
  });

  test.each([
    "Throws QuorumError.",
    "Never rejects.",
    "Null: there is none.",
    "False if the drive has failed.",
    "True: it was new.",
    "Returns null if there is none.",
    "`root`: an absolute path.",
    "`root` is an absolute path.",
    "Call it once.",
    "See Store.commit.",
  ])("may have this note only after the summary: %s", (note) => {
    expect(refusedLines(`/** ${note} */\nfunction read() {}`)).toEqual([1]);
    expect(refusedLines(`/** Reads a key. ${note} */\nfunction read() {}`)).toEqual([]);
  });

  test.each([
    "export async function* read() {}",
    "private async read<T>(key: T) {}",
    "get size(): number {}",
    "constructor(root: string) {}",
    "read?(key: string): void;",
    "[Symbol.dispose](): void {}",
    "const read = async (key: string) => {};",
  ])("are checked on %s", (declaration) => {
    expect(refusedLines(`\n  /**\n   * Throws QuorumError.\n   */\n  ${declaration}`)).toEqual([2]);
  });

  test.each([
    "/** True if the drive is online. */\nfunction isOnline() {}",
    "/** The size in bytes, or null. */\nfunction size() {}",
    "/** Null: there is no limit. */\nreadonly limit: Map<string, number> | null;",
    "/** See ADR 0001. */\nconst LIMIT = (1 + 2) * 3;",
    "// Throws QuorumError.\nread();",
    "const text = `/** Throws QuorumError. */\nfunction read() {}`;",
  ])("have no finding in %j", (text) => {
    expect(refusedLines(text)).toEqual([]);
  });
});

describe("stored JSON", () => {
  test("has the types that the page of the format lists", () => {
    const declared = filesOf("src/**/*.ts").flatMap(declaredTypes);
    expect(declared.length).toBeGreaterThan(10);
    expect(filesOf("docs/**/format.md").flatMap(listedTypes).sort()).toEqual(declared.sort());
  });

  test.each([
    "JSON.parse(text(await store.readDocument(path)));",
    "documents.write(path, Buffer.from(JSON.stringify(state)));",
    "drive.writeNote(name, encoder.encode(JSON.stringify(state)), false);",
  ])("is refused without a type: %s", (code) => {
    expect(findingsIn("src/store/heal/a.ts", code)).toEqual(["private document@2"]);
  });

  test("is not seen in a file that stores nothing", () => {
    expect(findingsIn("src/store/heal/a.ts", "JSON.parse(body);")).toEqual([]);
  });
});

test("no imports form a cycle, not even imports of types", () => {
  expect(importCycles(filesOf("src/**/*.{ts,tsx}"))).toEqual([]);
  const sample = [
    { path: "src/a.ts", text: 'import type { B } from "./b.ts";' },
    { path: "src/b.ts", text: 'import { a } from "./a.ts";' },
  ];
  expect(importCycles(sample)).toEqual(["src/a.ts → src/b.ts → src/a.ts"]);
});

test("no includes of the C code form a cycle, between modules or between folders", () => {
  expect(includeCycles(filesOf("src/base/codec/native/**/*.{c,h,inc}"), "src/base/codec/native")).toEqual([]);

  const modules = [
    { path: "c/x/a.c", text: '#include "a.h"\n#include "b.h"' },
    { path: "c/x/b.c", text: '#include "a.h"' },
  ];
  expect(includeCycles(modules, "c")).toEqual(["x/a → x/b → x/a"]);

  const folders = [
    { path: "c/x/a.c", text: '#include "../y/b.h"' },
    { path: "c/y/c.c", text: '#include "../x/d.h"' },
  ];
  expect(includeCycles(folders, "c")).toEqual(["x/ → y/ → x/"]);
});

describe("the console's forms", () => {
  test("are each submitted by a browser test, with good and with bad input", () => {
    const violations = checkForms(filesOf("src/api/console/web/**/*.tsx"), filesOf("test/e2e/console/*.ts"));
    expect(violations.map(formatViolation)).toEqual([]);
  });

  test.each([
    ['<FormDialog\n  name="b" />', ['no browser test calls refuses(page, "b", …)']],
    ['<Form name="a" /><SettingCard name="a" />', ["another form has the name a"]],
    ["<form />", ["use Form of ui/dialog.tsx"]],
    ['<Form name="a" />', []],
  ])("in %j have the findings %j", (text, findings) => {
    const browserTest = { path: "a.slow.ts", text: 'accepts(page, "a"); refuses(page, "a"); accepts(page, "b");' };
    expect(checkForms([{ path: "a.tsx", text }], [browserTest]).map(({ message }) => message)).toEqual(findings);
  });
});

test("ARCHITECTURE.md can be read in one sitting", () => {
  const words = readFileSync(resolve(ROOT, "ARCHITECTURE.md"), "utf8").trim().split(/\s+/);
  expect(words.length).toBeLessThanOrEqual(2000);
});

test("every ADR is in the index", () => {
  const index = readFileSync(resolve(ROOT, "docs/internals/adr/README.md"), "utf8");
  const names = filesOf("docs/internals/adr/0*.md").map(({ path }) => posix.basename(path));
  expect(names.filter((name) => !index.includes(name))).toEqual([]);
});

test("every file of src is used by another one", () => {
  const files = filesOf("src/**/*.{ts,tsx}").filter(({ path }) => !path.endsWith(".d.ts"));
  const named = new Set(
    files.flatMap(({ path, text }) =>
      [...text.matchAll(/"([.#][^"]*\.tsx?)"/g)].map(([, to = ""]) => targetOf(path, to)),
    ),
  );
  const unused = files.map(({ path }) => path).filter((path) => !named.has(path));
  expect(unused).toEqual(["src/api/console/web/main.ts", "src/start.ts"]);
});

test("every folder of src has a row in the import table, and rows name folders that have rows", () => {
  const folders = new Set(filesOf("src/*/**/*.ts").map((file) => folderOf(file.path)));
  expect([...folders].filter((folder) => IMPORT_TABLE[folder] === undefined)).toEqual([]);
  expect(
    Object.values(IMPORT_TABLE)
      .flat()
      .filter((to) => to !== "any" && IMPORT_TABLE[to] === undefined),
  ).toEqual([]);
});

test("src has six groups, and the import table lets none import a higher one", () => {
  const paths = filesOf("src/*/**/*.ts").map(({ path }) => path);
  const heights = new Map(paths.map((path) => [folderOf(path), GROUPS.indexOf(path.split("/")[1] as string)]));
  expect([...heights].filter(([, height]) => height < 0)).toEqual([]);

  for (const [folder, height] of heights) {
    const higher = IMPORT_TABLE[folder]?.filter((to) => (heights.get(to) ?? GROUPS.length - 1) > height);
    expect([folder, higher]).toEqual([folder, []]);
  }
});

test("a folder with layers has no others, and none of them is crowded", () => {
  const counts = new Map<string, number>();
  for (const { path } of filesOf("src/**/*.ts")) counts.set(dirname(path), (counts.get(dirname(path)) ?? 0) + 1);
  for (const [folder, layers] of Object.entries(LAYERS)) {
    const below = [...counts.keys()].filter((path) => path.startsWith(`${folder}/`));
    const found = new Set(below.map((path) => path.slice(folder.length + 1).split("/")[0] as string));
    if (counts.has(folder)) found.add(".");
    expect([folder, ...[...found].sort()]).toEqual([folder, ...[...layers].sort()]);
    const crowded = [folder, ...below].filter((path) => (counts.get(path) ?? 0) > FOLDER_FILES_MAX);
    expect(crowded).toEqual([]);
  }
});

test("docs/internals/layers.md shows the import table that is enforced", () => {
  const page = readFileSync(resolve(ROOT, "docs/internals/layers.md"), "utf8");
  for (const [folder, allowed] of Object.entries(IMPORT_TABLE)) {
    expect(page).toContain(`| \`${folder}\` | ${allowed.length === 0 ? "–" : `\`${allowed.join(" ")}\``} |`);
  }
});

describe("imports", () => {
  test.each([
    ["src/api/s3/a.ts", 'import { x } from "#store/erasure/x.ts";'],
    ["src/api/s3/a.ts", 'import type { X } from "#store/storage/x.ts";'],
    ["src/api/s3/deep/a.ts", 'import { type X } from "#store/cluster/x.ts";'],
    ["src/base/core/a.ts", 'import "#base/sys/clock.ts";'],
    ["src/store/erasure/a.ts", 'type X = import("#store/cluster/peers.ts").Peer;'],
    ["src/base/codec/a.ts", 'const x = await import("#base/sys/clock.ts");'],
    ["src/domain/object/a.ts", 'import {\n  options,\n} from "#app/config/options.ts";'],
    ["src/store/storage/a.ts", 'import { start } from "#app/node/server.ts";'],
    ["src/store/storage/a.ts", 'import { x } from "../../../test/x.ts";'],
    ["src/api/newborn/a.ts", 'import { x } from "#base/core/x.ts";'],
  ])("in %s is refused: %s", (path, code) => {
    expect(findingsIn(path, code).map((finding) => finding.split("@")[0] as string)).toEqual(["import table"]);
  });

  test.each([
    ["src/store/storage/xl-meta/a.ts", 'import type { X } from "../drive/x.ts";'],
    ["src/domain/object/coding/a.ts", 'import { x } from "../x.ts";'],
    ["src/domain/object/context/a.ts", 'import { x } from "../archive/x.ts";'],
    ["src/domain/select/values/a.ts", 'import { x } from "../x.ts";'],
  ])("of a later layer in %s is refused: %s", (path, code) => {
    expect(findingsIn(path, code)).toEqual(["layer@2"]);
  });

  test.each([
    ["src/store/storage/slot/a.ts", 'import { x } from "../drive/x.ts";'],
    ["src/domain/select/a.ts", 'import { x } from "./values/x.ts";'],
    ["src/api/s3/a.ts", 'import { x } from "#domain/object/x.ts";'],
    ["src/api/s3/a.ts", 'import { x } from "./b.ts";'],
    ["src/main.ts", 'import { x } from "#app/node/server.ts";'],
    ["src/app/node/server.ts", 'import { x } from "#app/config/options.ts";'],
    ["src/api/s3/a.ts", '// import { x } from "#store/erasure/x.ts";'],
    ["src/api/s3/a.ts", "const text = 'import { x } from \"#store/erasure/x.ts\"';"],
  ])("in %s is accepted: %s", (path, code) => {
    expect(findingsIn(path, code)).toEqual([]);
  });

  test("that leave their folder begin with the group", () => {
    expect(findingsIn("src/base/sys/a.ts", 'import { x } from "../core/x.ts";')).toEqual(["import form@2"]);
  });

  test("a failure names file, line and the allowed alternative", () => {
    const [violation] = evaluate({
      path: "src/api/s3/a.ts",
      text: '/** A. */\n\nimport { x } from "#store/erasure/x.ts";\n',
    });
    expect(violation && formatViolation(violation)).toBe(
      "src/api/s3/a.ts:3: [import table] s3 must not import erasure (src/store/erasure/x.ts); s3 may import core, sys, http, observe, codec, bucket, object, select, iam, replication, events, features",
    );
  });

  test.each([
    ["src/store/storage/a.ts", 'import { dlopen } from "bun:ffi";'],
    ["src/base/codec/pool.ts", 'import type { Pointer } from "bun:ffi";'],
    ["src/store/storage/a.ts", 'import { open } from "node:fs/promises";'],
    ["src/store/storage/a.ts", 'import { readFileSync } from "fs";'],
    ["src/api/s3/a.ts", 'import { createServer } from "node:http";'],
    ["src/store/heal/a.ts", 'import { setTimeout } from "node:timers/promises";'],
    ["src/base/core/a.ts", 'import { file } from "bun";'],
  ])("of a banned module in %s is refused: %s", (path, code) => {
    expect(findingsIn(path, code)).toEqual(["banned module@2"]);
  });

  test("of native code are accepted in the one file that owns them", () => {
    expect(findingsIn("src/base/codec/native.ts", 'import { dlopen } from "bun:ffi";')).toEqual([]);
    expect(
      findingsIn(
        "src/base/codec/native.ts",
        'import path from "../../../build/libsherd-codec.so" with { type: "file" };',
      ),
    ).toEqual([]);
  });
});

describe("calls", () => {
  test.each([
    ["time", "const t = Date.now();"],
    ["time", "const t = new Date();"],
    ["time", "const t = Date();"],
    ["time", "const t = performance.now();"],
    ["time", "setTimeout(work, 10);"],
    ["time", "await Bun.sleep(10);"],
    ["time", "const s = AbortSignal.timeout(10);"],
    ["chance", "const x = Math.random();"],
    ["chance", "const id = crypto.randomUUID();"],
    ["chance", "const b = randomBytes(16);"],
    ["outside world", "const r = await fetch(url);"],
    ["outside world", "const f = Bun.file(path);"],
    ["outside world", "Bun.serve(options);"],
    ["outside world", "await Bun.write(path, data);"],
    ["outside world", "const w = new Worker(path);"],
    ["environment", 'const v = process.env["HOME"];'],
    ["environment", "const v = process.argv;"],
    ["environment", "const v = Bun.env;"],
    ["process", "process.exit(1);"],
    ["version change", "await ctx.store.commit(request);"],
    ["version change", "await store.completeUpload(request);"],
    ["own verdict", "evaluate(policies, { action, resource, principalNames: [], values });"],
    ["job of the first set", "const isDue = pools.activeSets[0] === set;"],
    ["job of the first set", "if (this.set !== deps.pools.activeSets[0]) return;"],
    ["tuple in place of statements", "[this.backoffMs, this.failure] = [0, null];"],
    ["tuple in place of statements", "const [a, b] = [f(), g()];"],
    ["spread of a literal", "const deps = { ...{ clock, log }, rng };"],
    ["mutable module state", "let counter = 0;"],
    ["mutable module state", "export let counter = 0;"],
    ["default export", "export default function f(): void {}"],
    ["default export", "export { f as default };"],
    ["barrel", 'export * from "./b.ts";'],
    ["barrel", 'export type { B } from "./b.ts";'],
    ["empty catch", "try { f(); } catch {}"],
    ["empty catch", "try { f(); } catch (error) {\n  // nothing to do\n}"],
    ["swallowed rejection", "await f().catch(() => {});"],
    ["swallowed rejection", "await f().catch((e) => undefined);"],
    ["void promise", "void f();"],
    ["void promise", "const g = (): void => void f();"],
  ])("%s: %s", (rule, code) => {
    expect(findingsIn("src/store/storage/a.ts", code)).toEqual([`${rule}@2`]);
  });

  test.each([
    "const text = new Date(timeMs).toISOString();",
    "const ms = Date.UTC(2020, 1, 1);",
    'const text = "Date.now() and Math.random()";',
    "const text = `process.env and ${x}`;",
    "// Date.now() is not called here",
    "const found = /Math.random/.test(text);",
    "await clock.setTimeout(work, 10);",
    "const done: Promise<void> = work.fetch(key);",
    "const f: () => void = work;",
    "try { f(); } catch (error) { throw wrap(error); }",
  ])("are accepted: %s", (code) => {
    expect(findingsIn("src/store/storage/a.ts", code)).toEqual([]);
  });

  test("inside the code of a template literal are seen", () => {
    expect(findingsIn("src/store/storage/a.ts", "const text = `${`${Date.now()}`} Date.now()`;")).toEqual(["time@2"]);
  });

  test("of the outside world are accepted in src/base/sys, and the environment in main.ts", () => {
    expect(findingsIn("src/base/sys/clock.ts", "export const now = (): number => Date.now();")).toEqual([]);
    expect(findingsIn("src/main.ts", "const env = process.env;")).toEqual([]);
    expect(findingsIn("src/base/sys/clock.ts", "const env = process.env;")).toEqual(["environment@2"]);
  });
});

describe("the console", () => {
  const PAGE = "src/api/console/web/a.tsx";

  test.each([
    ["tuple in place of statements", "const [a, b] = [f(), g()];"],
    ["spread of a literal", "const a = <A {...{ b, c }} />;"],
    ["import table", 'import { x } from "#store/erasure/x.ts";'],
    ["environment", "const a = <p>It's {process.env.A} <b>b</b></p>;"],
    ["environment", "const a = <A<string> b={<i>//</i>} c={process.env.A} />;"],
    ["function size", `function A() { return <p>It's {\n${"a +\n".repeat(70)}b}</p>; }`],
  ])("keeps the rule %s in JSX", (rule, code) => {
    expect(findingsIn(PAGE, code)).toEqual([`${rule}@2`]);
  });

  test("has no code in the text between its tags", () => {
    expect(findingsIn(PAGE, "const a = b < c && <p>Set process.env.A, <>or Bun.env</></p>;")).toEqual([]);
  });
});

describe("mechanisms", () => {
  test.each([
    ["private loop", "while (!this.stopping.signal.aborted) await work();"],
    ["private loop", "for (let ms = 1; !signal.aborted; ) await work();"],
    ["private loop", "  private poll(): void {\n    clock.after(MS, () => this.poll());\n  }"],
    [
      "private loop",
      "  start(): void {\n    work();\n\n    clock.after(MS, () => {\n      this.start();\n    });\n  }",
    ],
    ["private backoff", "const ms = FIRST_MS * 2 ** (failures - 1);"],
    ["private backoff", "this.pauseMs = Math.min(MAX_MS, 2 * this.pauseMs);"],
    ["private timeout", "clock.after(MS, late.resolve); // …\nawait Promise.race([work, late.promise]);"],
    ["private timeout", "await Promise.race([work, clock.sleep(MS)]);"],
    ["private log limit", "if (nowMs < this.nextLogMs) return;"],
    ["private log limit", "  private isLogged = false;"],
  ])("%s: %s", (rule, code) => {
    expect(findingsIn("src/store/heal/a.ts", code).map((found) => found.split("@")[0])).toEqual([rule]);
  });

  test.each([
    "while (!isFree() && !signal.aborted) await changed();",
    "  start(): void {\n    clock.after(MS, () => this.end());\n  }\n  end(): void {\n    this.start();\n  }",
    "const mask = 2 ** bits - 1;",
    "await Promise.race([work, stopped]);",
  ])("allowed: %s", (code) => {
    expect(findingsIn("src/store/heal/a.ts", code)).toEqual([]);
  });
});

describe("regular expressions", () => {
  test.each([
    ['text.replace(/\\/+$/, "")', 1],
    ['text.replace(/^[ \\t]+|[ \\t]+$/g, "")', 1],
    ["/\\s*$/.test(text)", 1],
    ["/^[a-z]+$/.test(text)", 0],
    ["/:\\d+$/.test(text)", 0],
    ["/(?<!0)0+$/.test(text)", 0],
  ])("%s: %i of quadratic time", (code, count) => {
    expect(findingsIn("src/api/s3/a.ts", code)).toEqual(new Array(count).fill("regular expression@2"));
  });
});

describe("shape", () => {
  const statements = (count: number): string => "  step();\n".repeat(count);

  test("a file over 600 lines is refused, one of 600 accepted", () => {
    expect(findingsIn("src/base/core/a.ts", statements(600))).toEqual([]);
    expect(findingsIn("src/base/core/a.ts", statements(601))).toEqual(["file size@601"]);
  });

  test("blank lines and comments count towards no limit", () => {
    const paragraphs = "  // Why.\n  step();\n\n".repeat(68);
    expect(findingsIn("src/base/core/a.ts", `function f(): void {\n${paragraphs}}\n`.repeat(8))).toEqual([]);
  });

  test.each([
    ["a function", (body: string) => `function f(): void {\n${body}}\n`],
    [
      "a method with a long head",
      (body: string) => `class A {\n  async f(\n    a: number,\n  ): Promise<void> {\n${body}}\n}\n`,
    ],
    ["an arrow function", (body: string) => `const f = async (a: number) => {\n${body}};\n`],
  ])("%s over 70 lines is refused, one of 70 accepted", (_, wrap) => {
    expect(findingsIn("src/base/core/a.ts", wrap(statements(68)))).toEqual([]);
    expect(
      findingsIn("src/base/core/a.ts", wrap(statements(69))).map((finding) => finding.split("@")[0] as string),
    ).toEqual(["function size"]);
  });

  test("a long table, class or loop is not a function", () => {
    expect(findingsIn("src/base/core/a.ts", `const TABLE = {\n${"  a: 1,\n".repeat(100)}};\n`)).toEqual([]);
    expect(findingsIn("src/base/core/a.ts", `class A {\n${"  a = 1;\n".repeat(100)}}\n`)).toEqual([]);
    expect(findingsIn("src/base/core/a.ts", `for (const x of list) {\n${statements(100)}}\n`)).toEqual([]);
  });

  test("a file without a header is refused, TypeScript and C", () => {
    const rules = (path: string, text: string): string[] => evaluate({ path, text }).map((v) => v.rule);
    expect(rules("src/base/core/a.ts", "export const a = 1;\n")).toEqual(["header"]);
    expect(rules("src/base/core/a.ts", "// Not a doc comment.\n")).toEqual(["header"]);
    expect(rules("src/base/codec/native/a.c", "#include <stdio.h>\n")).toEqual(["header"]);
    expect(rules("src/base/codec/native/a.c", "/* Owns a. */\n")).toEqual([]);
  });

  test("names that say nothing, and names that are not kebab-case, are refused", () => {
    expect(findingsIn("src/base/core/utils.ts", "")).toEqual(["file name@1"]);
    expect(findingsIn("src/base/core/string-helpers.ts", "")).toEqual(["file name@1"]);
    expect(findingsIn("src/base/core/blockPool.ts", "")).toEqual(["file name@1"]);
  });
});

describe("line width", () => {
  const widths = (path: string, text: string): number[] => checkWidth({ path, text }).map((v) => v.line);
  const wide = "x".repeat(LINE_COLUMNS_MAX + 1);

  test("is kept by C code and by the comments of TypeScript", () => {
    const files = filesOf("{src,test,bench}/**/*.{ts,tsx,c,h,inc}");
    expect(files.flatMap(checkWidth).map(formatViolation)).toEqual([]);
  });

  test.each([
    ["src/a.ts", `/** A. */\n// ${wide}\n`],
    ["src/a.ts", `/** A.\n * ${wide} */\n`],
    ["src/a.c", `/* A. */\nint ${wide};\n`],
  ])("in %s is refused beyond 120 columns: %j", (path, text) => {
    expect(widths(path, text)).toEqual([2]);
  });

  test.each([
    ["src/a.ts", `const text = "${wide}";\n`],
    ["src/a.ts", `// See https://example.org/${wide}\n`],
    ["src/a.c", `${"x".repeat(LINE_COLUMNS_MAX)}\n`],
  ])("in %s is accepted for a literal, an address and 120 columns: %j", (path, text) => {
    expect(widths(path, text)).toEqual([]);
  });
});

describe("real time", () => {
  const broken = (path: string, text: string): string[] => checkRealTime({ path, text }).map(({ rule }) => rule);

  test("is used by no test", () => {
    expect(filesOf("test/**/*.ts").flatMap(checkRealTime).map(formatViolation)).toEqual([]);
  });

  test.each([
    ["sleep", "await Bun.sleep(10);"],
    ["sleep", "await new Promise((resolve) => setTimeout(resolve, 5));"],
    ["sleep", 'import { setTimeout as pause } from "node:timers/promises";'],
    ["sleep", "await page.waitForTimeout(100);"],
    ["sleep", "await fetch(url, { signal: AbortSignal.timeout(100) });"],
    ["sleep", "await realClock().sleep(10);"],
    ["elapsed time", "const began = performance.now();"],
    ["elapsed time", "const began = realClock().elapsedMs();"],
    ["elapsed time", "expect(Date.now() - startedMs).toBeLessThan(100);"],
    ["elapsed time", "while (Date.now() < deadline) await probe();"],
    ["polling", "async function eventually(probe) {}"],
    ["polling", "const until = async (probe) => {};"],
  ])("is refused as %s: %s", (rule, code) => {
    expect(broken("test/e2e/api/a.test.ts", code)).toEqual([rule]);
  });

  test.each([
    "await clock.sleep(10);",
    "const yesterday = new Date(Date.now() - DAY_MS);",
    "const until = new Date(Date.now() + DAY_MS);",
    'await waitFor("the heal", isHealed); // not Bun.sleep(10)',
  ])("is not seen in: %s", (code) => {
    expect(broken("test/e2e/api/a.test.ts", code)).toEqual([]);
  });

  test("is allowed in cluster tests, but a second waitFor is not", () => {
    expect(broken("test/e2e/cluster/a.slow.ts", "async function until() { await Bun.sleep(1); }")).toEqual(["polling"]);
  });
});

test("masking keeps every offset and line", () => {
  const text = 'const a = `x ${b("}")} y`; // c\nconst r = a / b / /[/"]/.source;\n/* d\n */ const e = \'f\';';
  const masked = maskSource(text);
  expect(masked.length).toBe(text.length);
  expect(masked.split("\n").length).toBe(text.split("\n").length);
  expect(masked).toContain('b(" ")');
  expect(masked).not.toContain(" y`");
  expect(masked.split("\n")[3]).toBe("    const e = ' ';");
});

test("every file and folder that the documents name exists", () => {
  const documents = filesOf("{README,ARCHITECTURE}.md").concat(filesOf("docs/**/*.md"));
  const missing: string[] = [];
  for (const { path, text } of documents) {
    for (const [, named] of text.matchAll(/`((?:src|test|scripts|docs|bench|\.ci)\/[\w./-]+\.(?:ts|sh|md|c))`/g)) {
      if (!existsSync(resolve(ROOT, named as string))) missing.push(`${path}: ${named}`);
    }
    for (const [, linked] of text.matchAll(/\]\(([\w./-]+)\)/g)) {
      if (!existsSync(resolve(ROOT, dirname(path), linked as string))) missing.push(`${path}: ${linked}`);
    }
    // ARCHITECTURE.md names files of src by their group: `api/s3/pipeline.ts`.
    const folders = [...GROUPS, ...Object.keys(IMPORT_TABLE)].join("|");
    for (const [, named] of text.matchAll(new RegExp(`\`((?:${folders})/[\\w./-]+\\.ts|main\\.ts)\``, "g"))) {
      if (!existsSync(resolve(ROOT, "src", named as string))) missing.push(`${path}: src/${named}`);
    }
  }
  expect(missing).toEqual([]);
});

describe("citations", () => {
  const DOCUMENTS = filesOf("*.md").concat(filesOf("{docs,bench,test}/**/*.md"));

  test("in comments and documents name documents, sections, headings and decisions that exist", () => {
    const citing = filesOf("{src,test,bench,scripts}/**/*.{ts,tsx,c,h,inc,sh,py}").concat(
      filesOf("Makefile"),
      DOCUMENTS,
    );
    const library = libraryOf(DOCUMENTS);
    expect(citing.flatMap((file) => checkCitations(file, library)).map(formatViolation)).toEqual([]);
  });

  test("of decisions are clear: each has a number of its own", () => {
    const numbers = filesOf("docs/internals/adr/*.md").map(({ path }) => posix.basename(path).slice(0, 4));
    expect(numbers.filter((number, i) => numbers.indexOf(number) !== i)).toEqual([]);
  });

  const library = libraryOf([
    { path: "docs/a.md", text: "# A\n## 1 One\n### 1.2 Two `x`\n## Not numbered\n" },
    { path: "docs/internals/adr/0001-b.md", text: "# 0001 B\n" },
  ]);
  const findings = (path: string, text: string): string[] =>
    checkCitations({ path, text }, library).map((v) => `${v.line}: ${v.message}`);

  test.each([
    ["src/a.ts", "/** Source: none.md. */", "1: there is no document none.md; name it from the repository's root"],
    ["src/a.ts", "/** Source: a.md. */", "1: there is no document a.md; name it from the repository's root"],
    ["src/a.c", "/* docs/a.md\n   §3. */", "2: docs/a.md has no §3"],
    ["src/a.ts", "// docs/a.md §1, §1.3", "1: docs/a.md has no §1.3"],
    ["src/a.ts", "/**\n * Source: admin API §1.\n */", "2: §1 of what? Write docs/<name>.md §1"],
    ["src/a.ts", "// ADR 0001, 0002", "1: there is no ADR 0002"],
    ["docs/b.md", "[a](a.md#3-three)", "1: a.md has no heading #3-three"],
    ["docs/b.md", "See ADR 0001.", "1: a guide cites no ADR; say what the operator needs to know"],
    ["docs/a.md", "As §4 says.", "1: docs/a.md has no §4"],
  ])("in %s are refused: %s", (path, text, finding) => {
    expect(findings(path, text)).toEqual([finding]);
  });

  test.each([
    ["src/a.ts", "/** Source: docs/a.md §1,\n * §1.2 (ADR 0001); RFC 9110 §13.1.3. */"],
    ["src/a.ts", 'const text = "none.md §7";'],
    [
      "docs/internals/adr/0001-b.md",
      "[a.md §1.2](../../a.md#12-two-x), [more](../../a.md#not-numbered), https://example.org/none.md",
    ],
    ["docs/a.md", "As §1.2 says, and a.md §1."],
  ])("in %s are accepted: %s", (path, text) => {
    expect(findings(path, text)).toEqual([]);
  });
});
