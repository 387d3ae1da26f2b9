/** Wildcards: what they match, against the definition, and in how many steps. */
import { expect, test } from "bun:test";
import { Glob, GlobBuilder } from "#base/core/formats/glob.ts";
import { stepsOf } from "../../../e2e/security/counted-text.ts";

/** The definition, in exponential time. */
function matches(pattern: string, text: string): boolean {
  if (pattern === "") return text === "";
  const [first, rest] = [pattern[0], pattern.slice(1)];
  if (first === "*") return matches(rest, text) || (text !== "" && matches(pattern, text.slice(1)));
  return text !== "" && (first === "?" || first === text[0]) && matches(rest, text.slice(1));
}

/** All texts of these characters up to a length. */
function all(characters: string, length: number): string[] {
  let last = [""];
  const found = [""];
  for (let i = 0; i < length; i++) {
    last = last.flatMap((text) => [...characters].map((c) => text + c));
    found.push(...last);
  }
  return found;
}

test("every short pattern matches what its definition says", () => {
  const texts = all("ab", 5);
  for (const pattern of all("ab*?", 5)) {
    const glob = Glob.of(pattern);
    const wrong = texts.filter((text) => glob.matches(text) !== matches(pattern, text));
    if (wrong.length > 0) expect({ pattern, wrong }).toEqual({ pattern, wrong: [] });
  }
});

test("a run of more than 32 characters with wildcards in it is found", () => {
  const run = `x${"a?".repeat(40)}y`;
  const found = `x${"ab".repeat(40)}y`;
  for (const [text, isFound] of [
    [`xx${found}`, true],
    [`x${found.slice(1)}`, true],
    [found.replace("y", "z"), false],
    [`${found.slice(0, -1)}ab${found}`, true],
  ] as const)
    expect(Glob.of(`*${run}*`).matches(`<${text}>`)).toBe(isFound);
});

test("wildcards in a value that is put into a pattern are literal", () => {
  const glob = new GlobBuilder().pattern("a*/").literal("*?").pattern("/?").build();
  expect(["ab/*?/c", "ab/xy/c", "ab/*?/"].map((text) => glob.matches(text))).toEqual([true, false, false]);
});

test.each(["*a*a*a*a*a*a*a*a*ab", "*a?a?a?a*b*", `*${"a".repeat(500)}b*`, `*${"a?".repeat(15)}b*c`, "a*a*a"])(
  "twice the text is twice the steps for %s",
  (pattern) => {
    const steps = (length: number): number => stepsOf("a".repeat(length), (text) => Glob.of(pattern).matches(text));
    expect(steps(20_000)).toBeLessThan(2 * steps(10_000) + 2000);
    expect(steps(20_000)).toBeLessThan(3 * 20_000);
  },
);
