/**
 * JavaScript that counts its steps: one for each call of a function and each round of a loop. Works on what Bun's
 * transpiler prints, whose form is always the same.
 */
import { maskSource } from "../../unit/tidy/source-text.ts";

interface Insert {
  readonly at: number;
  readonly text: string;
}

const LOOP = /\b(?:for|while)\s*(?:await\s*)?$/;
/** What a parenthesis with a block after it belongs to, if not to a function. */
const CONTROL = /\b(?:(?:if|for|while|switch|catch|with)\s*(?:await\s*)?|extends\s+[\w.$]+)$/;

/** `$step()` counts one and is true; `$each(items)` gives the items and counts each. */
export function countSteps(code: string): string {
  const masked = maskSource(code);
  const inserts: Insert[] = [];
  const opens: number[] = [];
  for (let i = 0; i < masked.length; i++) {
    const c = masked[i];
    if (c === "(") opens.push(i);
    if (c === ")") atParenthesis(masked, opens.pop() ?? 0, i, inserts);
    if (c === "=" && masked[i + 1] === ">") atArrow(masked, i + 2, inserts);
  }
  inserts.sort((a, b) => a.at - b.at);
  let out = "const { $step, $each } = globalThis.$counting;";
  let last = 0;
  for (const { at, text } of inserts) {
    out += code.slice(last, at) + text;
    last = at;
  }
  return out + code.slice(last);
}

/** The head of a loop, or the parameters of a function. */
function atParenthesis(masked: string, open: number, close: number, inserts: Insert[]): void {
  const before = masked.slice(Math.max(0, open - 40), open);
  const isBlock = /^\s*\{/.test(masked.slice(close + 1, close + 80));
  if (!CONTROL.test(before)) {
    if (isBlock) inserts.push({ at: masked.indexOf("{", close) + 1, text: "$step();" });
    return;
  }
  if (!LOOP.test(before)) return;
  const ends = semicolonsIn(masked, open, close);
  const isWhile = /while\s*$/.test(before);
  if (isWhile || ends.length === 2) {
    const [from, to] = isWhile ? [open + 1, close] : [(ends[0] as number) + 1, ends[1] as number];
    const isEmpty = masked.slice(from, to).trim() === "";
    inserts.push({ at: from, text: isEmpty ? "$step()" : "$step() && (" });
    if (!isEmpty) inserts.push({ at: to, text: ")" });
    return;
  }
  const of = / of /.exec(masked.slice(open, close));
  if (of === null || /await\s*$/.test(before)) return;
  inserts.push({ at: open + of.index + 4, text: "$each(" }, { at: close, text: ")" });
}

function semicolonsIn(masked: string, open: number, close: number): number[] {
  const found: number[] = [];
  let depth = 0;
  for (let i = open + 1; i < close; i++) {
    if ("([{".includes(masked[i] as string)) depth++;
    else if (")]}".includes(masked[i] as string)) depth--;
    else if (masked[i] === ";" && depth === 0) found.push(i);
  }
  return found;
}

/** The body of an arrow function, which is a block or an expression. */
function atArrow(masked: string, from: number, inserts: Insert[]): void {
  let start = from;
  while (/\s/.test(masked[start] as string)) start++;
  if (masked[start] === "{") {
    inserts.push({ at: start + 1, text: "$step();" });
    return;
  }
  let [depth, conditions, end] = [0, 0, start];
  for (; end < masked.length; end++) {
    const c = masked[end] as string;
    if ("([{".includes(c)) depth++;
    else if (")]}".includes(c) && --depth < 0) break;
    else if (depth > 0) continue;
    else if (c === "," || c === ";") break;
    else if (c === "?" && masked[end + 1] !== "." && masked[end + 1] !== "?" && masked[end - 1] !== "?") conditions++;
    else if (c === ":" && --conditions < 0) break;
  }
  inserts.push({ at: start, text: "($step(), " }, { at: end, text: ")" });
}
