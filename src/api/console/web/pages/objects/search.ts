/** The search below a folder: words in the name, `*.mp4`, `>1GiB`, `<10KiB`, `older than 30d`, `newer than 2h`. */

import { Glob } from "#base/core/formats/glob.ts";
import type { Entry } from "../../api/objects.ts";
import { DAY_MS } from "../../ui/format.ts";

type Test = (entry: Pick<Entry, "key" | "size" | "modifiedMs">) => boolean;

const TERM = /(older|newer) than (\d+) ?([hdy])\w*|([<>]) ?([\d.]+) ?([kmgt]?)i?b?(?!\S)|\S+/gi;
const UNIT_MS: Readonly<Record<string, number>> = { h: 3_600_000, d: DAY_MS, y: 365 * DAY_MS };

/** Returns a test that passes for entries that match all terms. Names are matched below `prefix`, in any case. */
export function searchTest(text: string, prefix: string, nowMs: number): Test {
  const tests = [...text.toLowerCase().matchAll(TERM)].map((term) => testOfTerm(term, prefix, nowMs));
  return (entry) => tests.every((test) => test(entry));
}

function testOfTerm(
  [word, age, count, span = "", sign, amount, unit]: RegExpExecArray,
  prefix: string,
  nowMs: number,
): Test {
  if (age !== undefined) {
    const limitMs = nowMs - Number(count) * (UNIT_MS[span] ?? 0);
    return ({ modifiedMs }) => (age === "older" ? modifiedMs < limitMs : modifiedMs > limitMs);
  }

  if (sign !== undefined) {
    const bytes = Number(amount) * 1024 ** (unit ? "kmgt".indexOf(unit) + 1 : 0);
    return ({ size }) => (sign === ">" ? size > bytes : size < bytes);
  }

  const glob = Glob.of(/[*?]/.test(word) ? word : `*${word}*`);
  return ({ key }) => glob.matches(key.slice(prefix.length).toLowerCase());
}
