/** The ranges of the key index that belong to a stretch of a walk. */
import { expect, test } from "bun:test";
import { compareKeys } from "#base/core/key-order.ts";
import { rangesOfStretch } from "#store/heal/walk-order.ts";

const CHARACTERS = [" ", ".", "/", "0", "😀"];

function wordsOf(length: number): string[] {
  if (length === 0) return [""];
  return ["", ...wordsOf(length - 1).flatMap((rest) => CHARACTERS.map((first) => first + rest))];
}

/** Folder by folder, as `walkSet` goes. */
function compareWalked(a: string, b: string): number {
  const [left, right] = [a.split("/"), b.split("/")];
  const at = left.findIndex((name, i) => name !== right[i]);
  if (at < 0) return left.length - right.length;
  return right[at] === undefined ? 1 : compareKeys(left[at] as string, right[at]);
}

test.each([1, 2, 7, 31])("the ranges of each stretch of %i paths hold exactly the keys of those paths", (length) => {
  const paths = wordsOf(3)
    .map((word) => `a${word}`)
    .sort(compareWalked);

  for (let at = 0; at < paths.length; at += length) {
    const stretch = paths.slice(at, at + length);
    const to = at + length < paths.length ? (stretch.at(-1) as string) : null;
    const held = rangesOfStretch(paths[at - 1] ?? "", to).flatMap(({ after, last }) =>
      paths.filter((key) => compareKeys(key, after) > 0 && (last === null || compareKeys(key, last) <= 0)),
    );
    expect(held.sort(compareWalked)).toEqual(stretch);
  }
});

test("a stretch within a flat folder is one range", () => {
  expect(rangesOfStretch("00ab", "00ff")).toEqual([{ after: "00ab", last: "00ff" }]);
});
