/** What the pages for users say is true of the sources: reference, messages, names of settings, commands and links. */
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseCommandLine } from "#app/cli/command-line.ts";
import { readArguments } from "#app/client/arguments.ts";
import { RETRIED_EVENTS } from "#base/observe/retry-log.ts";
import { commentsOf, type SourceFile } from "../tidy/source-text.ts";
import { logEventsOf } from "./log-events.ts";
import { ROOT, referencePages } from "./reference.ts";

const filesOf = (pattern: string): SourceFile[] =>
  [...new Bun.Glob(pattern).scanSync({ cwd: ROOT })]
    .sort()
    .map((path) => ({ path, text: readFileSync(join(ROOT, path), "utf8") }));

const sources = filesOf("src/**/*.ts");
const pages = [...filesOf("*.md"), ...filesOf("docs/**/*.md")];
/** Pages for those who run sherd, not for those who change it. */
const forUsers = pages.filter(({ path }) =>
  /^README|^docs\/(?!internals\/|reference\/(?:settings|commands))/.test(path),
);

test.each([...(await referencePages())])("%s is what `make reference` makes from the sources", (path, text) => {
  expect(readFileSync(join(ROOT, path), "utf8")).toBe(text);
});

describe("docs/operate/troubleshooting.md", () => {
  const page = readFileSync(join(ROOT, "docs/operate/troubleshooting.md"), "utf8");
  const [, afterStart = ""] = page.split("## Warnings and errors");
  const [needed = "", calm = ""] = afterStart.split("## Informational messages");
  const named = (part: string): string[] =>
    [...part.matchAll(/^- \*\*(`.*?`)\*\*/gm)]
      .flatMap(([, cell = ""]) => cell.split(/`(?:, `)?/).filter(Boolean))
      .sort();
  const events = [...logEventsOf(sources)];

  test("says what to do about every warning and every error of the log", () => {
    expect(named(needed)).toEqual(events.flatMap(([event, level]) => (level === "info" ? [] : [event])).sort());
  });
  test("has every warning that the log treats as retried", () => {
    expect([...RETRIED_EVENTS].filter((event) => !named(needed).includes(event))).toEqual([]);
  });
  test("explains no line that is gone", () => {
    const calmEvents = events.flatMap(([event, level]) => (level === "info" ? [event] : []));
    expect(named(calm).filter((event) => !calmEvents.includes(event))).toEqual([]);
  });
});

/** Text of the sources with what is put together at run time as gaps. */
const spoken = sources
  .map(({ text }) => text)
  .join("\n")
  .replace(/`? \+\s*[`"]/g, "")
  .replace(/" \+\s*\n\s*"/g, "");

test("messages that tables of the pages explain are in the sources", () => {
  const missing: string[] = [];
  for (const { path, text } of forUsers)
    for (const [table] of text.matchAll(/^\| (?:log message|error message) \|.*\n(?:\|.*\n)+/gim))
      for (const [, cell = ""] of table.matchAll(/^\| (`.*?) \| /gm))
        for (const [, message = ""] of cell.matchAll(/`([^`]+)`/g))
          for (const part of message.split("…").map((word) => word.trim()))
            if (part.length > 3 && !spoken.includes(part)) missing.push(`${path}: ${part}`);
  expect(missing).toEqual([]);
});

test("the startup errors in docs/operate/troubleshooting.md are in the sources", () => {
  const page = readFileSync(join(ROOT, "docs/operate/troubleshooting.md"), "utf8");
  const section = page.slice(page.indexOf("## The server does not start"), page.indexOf("## Warnings and errors"));
  const parts = [...section.matchAll(/^- \*\*`(.*?)`\*\*/gm)].flatMap(([, names = ""]) => names.split(/`, `|…/));

  expect(parts.length).toBeGreaterThan(10);
  expect(parts.filter((part) => !spoken.includes(part.trim()))).toEqual([]);
});

test("commands and settings that the pages name exist", () => {
  const wrong: string[] = [];
  const settings = filesOf("docs/reference/{settings,commands}.md")
    .map(({ text }) => text.replace(/\s+/g, " "))
    .join();
  for (const { path, text } of forUsers) {
    for (const [name] of text.matchAll(/\bSHERD_[A-Z0-9_]*[A-Z0-9]\b/g))
      if (!settings.includes(name) && !/_FILE$/.test(name)) wrong.push(`${path}: ${name}`);
    const blocks = [...text.matchAll(/^```(?:sh|bash|console)\n(.*?)^```/gms)].map(([, block]) => block).join("");
    for (const [, typed = ""] of blocks.matchAll(/^(?:\$ )?(?:sudo )?(?:\.\/|dist\/)?sherd ([^#|>&\n]*)/gm)) {
      const words = [...typed.replace(/;.*/, "").matchAll(/'([^']*)'|(\S+)/g)].map(
        ([, quoted, plain]) => quoted ?? plain ?? "",
      );
      if (words[0] === "client") continue;

      const command = parseCommandLine(words, { MC_HOST_prod: "http://prod:9000" });
      if (command.name === "error") wrong.push(`${path}: sherd ${typed}: ${command.message}`);
    }
  }
  expect(wrong).toEqual([]);
});

/** They say what the server answers to MinIO's client. */
const ABOUT_MINIOS_CLIENT = ["docs/reference/admin.md", "docs/migrate/differences.md"];

/** Returns why the client refuses the commands of a page. Only those in a block must have all their operands. */
function clientRefusalsIn(page: string): string[] {
  const parts = page.replaceAll("\\\n", " ").split(/^ *```.*$/m);

  return parts.flatMap((part, index) => {
    const isBlock = index % 2 === 1;
    const lines = isBlock ? part.split("\n") : (part.match(/`[^`]*`/g) ?? []);

    return lines.flatMap((line) => {
      const plain = line.replace(/ #.*/, "").replace(/'[^']*'|"(?:\$\([^)]*\))?[^"(]*"/g, "TEXT");
      const calls = [...plain.matchAll(/(?<![\w.-]|minio\/)(?:mc|sherd client)\s+([a-z-][^|;&<>()`]*)/g)];

      return calls.flatMap(([, typed = ""]) => {
        try {
          readArguments([...(isBlock ? [] : ["--help"]), ...typed.trim().split(/\s+/)]);
          return [];
        } catch (error) {
          return [`mc ${typed.trim()}: ${(error as Error).message}`];
        }
      });
    });
  });
}

test("the client has every command and flag of `mc` that a guide uses", () => {
  const guides = pages.filter(
    ({ path }) => /^README|^docs\/(?!internals)/.test(path) && !ABOUT_MINIOS_CLIENT.includes(path),
  );
  const refusals = guides.flatMap(({ path, text }) => clientRefusalsIn(text).map((why) => `${path}: ${why}`));
  expect(refusals).toEqual([]);
});

test.each([
  "Run `mc admin\nheal one`.",
  "`sherd client mirror --active-active`",
  "```bash\nid=$(mc batch start one job.yaml \\\n  --nothing | cat)\n```",
  "```sh\nmc mb one/a && mc rb\n```",
])("that check finds the fault in %j", (page) => {
  expect(clientRefusalsIn(page)).toHaveLength(1);
});

/** Returns why the client refuses the commands that a source file names outside of its comments. */
function clientRefusalsInMessages(file: SourceFile): string[] {
  if (!/\b(?:mc|sherd client)\s/.test(file.text)) return [];

  const comments = commentsOf(file);
  const code = file.text.replace(/\S/g, (character, at: number) => (comments[at] === character ? " " : character));
  const joined = code.replace(/["`] \+\s*["`]/g, "").replace(/\$\{[^{}]*\}/g, "VALUE");

  // Prose that follows a command counts as its operands.
  const commands = joined.match(/(?<![\w./-])(?:mc|sherd client) [a-z][\w /=-]*/g) ?? [];
  return commands.flatMap((command) => clientRefusalsIn(`\`${command}\``));
}

test("the client has every command and flag of `mc` that a message recommends", () => {
  const files = [...sources, ...filesOf("src/**/*.tsx")];
  expect(files.flatMap((file) => clientRefusalsInMessages(file).map((why) => `${file.path}: ${why}`))).toEqual([]);
});

test.each([
  'fail("Run mc admin heal first."); // unlike mc nothing',
  'fail("Run `mc ls " +\n  "--nothing`.");',
  "const hint = <code>mc rm --nothing</code>;",
])("that check finds the fault in the source %j", (text) => {
  expect(clientRefusalsInMessages({ path: "a.tsx", text })).toHaveLength(1);
});

test("links lead to pages that are there", () => {
  const broken = [...pages, ...filesOf("{bench,test}/**/*.md")].flatMap(({ path, text }) =>
    [...text.matchAll(/\]\((?!https?:)([^)#\s]+)(?:#[^)\s]*)?\)/g)]
      .map(([, to = ""]) => to)
      .filter((to) => !existsSync(join(ROOT, dirname(path), to)))
      .map((to) => `${path}: ${to}`),
  );
  expect(broken).toEqual([]);
});

test("the index links to every page", () => {
  const index = readFileSync(join(ROOT, "docs/README.md"), "utf8");
  const names = filesOf("docs/**/*.md").map(({ path }) => path.slice("docs/".length));
  const unlisted = names.filter((name) => !/^README|\badr\/\d/.test(name) && !index.includes(`](${name})`));
  expect(unlisted).toEqual([]);
});
