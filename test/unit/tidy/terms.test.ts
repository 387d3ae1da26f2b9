/**
 * Messages and user pages use the field's standard terms. Only terms that are wrong in every context are listed here.
 * Words such as "level", "seal" and "document" also have correct uses, so a reviewer must judge them.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { codeOf, lineAt, type SourceFile } from "./source-text.ts";

const ROOT = resolve(import.meta.dir, "../../..");

/** Maps the pattern of each unwanted term to the standard term. A space also matches a line break. */
const STANDARD_TERMS = {
  "mend(?:s|ed)?": "fix or repair",
  "believ(?:e[sd]?|ing)": "trust",
  rights: "permissions",
  "made again": "re-created",
  "turn(?:s|ed|ing)? (?:it )?back(?! on| off)": "revert",
  "in turns": "round-robin",
  "for good": "permanently",
  "commands? of the client": "client command",
  "for a trial": "for evaluation",
  "store level|level of (?:the|a) store": "feature level",
  "sealed (?:by|documents?)": "encrypted",
  "a doubt": "an in-doubt write",
};

/** Has one capture group for each term. Parts of paths and of hyphenated names do not match. */
const ALTERNATIVES = Object.keys(STANDARD_TERMS).map((term) => `(${term.replaceAll(" ", "\\s+")})`);
const UNWANTED = new RegExp(`(?<![/#-])\\b(?:${ALTERNATIVES.join("|")})\\b(?![/-]|\\.\\w)`, "gi");

/** Returns a function that tells whether an offset is in a literal or in JSX text, rather than in code or a comment. */
function literalsOf(file: SourceFile): (offset: number) => boolean {
  const comments: [start: number, end: number][] = [];
  const code = codeOf(file, (start, end) => comments.push([start, end]));

  return (offset) => code[offset] === " " && !comments.some(([start, end]) => start <= offset && offset < end);
}

function unwantedTermsIn(file: SourceFile): string[] {
  const { path, text } = file;

  // A single word in quotes is a name, such as a CSS class.
  const matches = [...text.matchAll(UNWANTED)].filter(({ index }) => !/^"[a-z]+"/.test(text.slice(index - 1)));
  if (matches.length === 0) return [];

  const isVisible = /\.tsx?$/.test(path) ? literalsOf(file) : () => true;
  return matches
    .filter(({ index }) => isVisible(index))
    .map((match) => {
      const standard = Object.values(STANDARD_TERMS)[match.slice(1).findIndex(Boolean)];
      return `${path}:${lineAt(text, match.index)}: replace "${match[0]}" with: ${standard}`;
    });
}

test.each([
  ["messages", ["src/**/*.{ts,tsx}"]],
  ["user pages", ["{README,SECURITY,CHANGELOG}.md", "docs/**/*.{md,yaml,json}"]],
])("%s use the standard terms", (_, patterns) => {
  const files = patterns
    .flatMap((pattern) => [...new Bun.Glob(pattern).scanSync({ cwd: ROOT })])
    .filter((path) => !path.startsWith("docs/internals/"))
    .map((path) => ({ path, text: readFileSync(resolve(ROOT, path), "utf8") }));

  expect(files.length).toBeGreaterThan(10);
  expect(files.flatMap(unwantedTermsIn)).toEqual([]);
});

test.each([
  ["a.ts", 'fail("Mend the cause.");', 1],
  ["a.tsx", "const hint = <p>The user loses all rights.</p>;", 1],
  ["a.md", "The resize was turned\nback.", 1],
  ["a.ts", 'import { rights } from "./rights.ts"; // the rights of a user', 0],
  ["a.tsx", 'const hint = <p className="mend">We recommend this.</p>;', 0],
  ["a.md", "To get alerts again, turn it back on.", 0],
])("in %s, the text %j has %d findings", (path, text, count) => {
  expect(unwantedTermsIn({ path, text })).toHaveLength(count);
});
