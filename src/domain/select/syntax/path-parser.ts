/**
 * Parses the steps of a path: .name, ."name", ['name'] and [n]. FROM can also have the wildcards [*] and .*. Throws
 * SelectError.
 */

import { SelectError } from "../values/errors.ts";
import type { PathStep } from "../values/statement.ts";
import type { Token } from "./lexer.ts";
import type { TokenReader } from "./token-reader.ts";

const STEPS_MAX = 64;

export function parseSteps(reader: TokenReader, wildcards: boolean): PathStep[] {
  const steps: PathStep[] = [];
  for (;;) {
    if (steps.length > STEPS_MAX) throw new SelectError("InvalidKeyPath", "A path has too many steps.");
    if (reader.takeSymbol(".")) steps.push(afterDot(reader, wildcards));
    else if (reader.takeSymbol("[")) steps.push(inBrackets(reader, wildcards));
    else return steps;
  }
}

function afterDot(reader: TokenReader, wildcards: boolean): PathStep {
  const token = reader.token;
  if (token.kind === "name" || token.kind === "quoted") {
    reader.next();
    return { kind: "name", name: token.text, quoted: token.kind === "quoted" };
  }

  if (!reader.isSymbol("*")) throw reader.unexpected("ParseInvalidPathComponent", "expected a name");
  if (!wildcards) {
    throw new SelectError("ParseInvalidContextForWildcardInSelectList", "A wildcard is not allowed in this path.");
  }
  reader.next();
  return { kind: "members" };
}

function inBrackets(reader: TokenReader, wildcards: boolean): PathStep {
  const step = stepOf(reader.next(), wildcards);
  reader.expectSymbol("]");
  return step;
}

function stepOf({ kind, text }: Token, wildcards: boolean): PathStep {
  if (kind === "string") return { kind: "name", name: text, quoted: true };
  if (kind === "number" && /^\d{1,9}$/.test(text)) return { kind: "index", index: Number(text) };

  if (kind !== "symbol" || text !== "*") {
    throw new SelectError("ParseInvalidPathComponent", "A path's brackets hold a number, a 'name' or *.");
  }
  if (!wildcards) {
    throw new SelectError("ParseCannotMixSqbAndWildcardInSelectList", "A wildcard is not allowed in this path.");
  }
  return { kind: "elements" };
}
