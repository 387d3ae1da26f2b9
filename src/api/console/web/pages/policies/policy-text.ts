/** Checks the text of a policy with the server's own parser, and locates statements and mistakes in it. */
import { editDistance } from "#base/core/formats/nearest-name.ts";
import { type PolicyKind, parsePolicy } from "#domain/iam/policy/policy.ts";
import { PolicyError } from "#domain/iam/policy/policy-error.ts";
import { ACTION_NAMES, lintPolicy } from "#domain/iam/policy/policy-lint.ts";

export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface Mistake extends Span {
  readonly message: string;
  /** The text that was probably meant. */
  readonly fix?: string;
}

/** Returns a document as the editor shows it. A list with one string stays on one line. */
export function policyText(document: unknown): string {
  return JSON.stringify(document, null, 2).replace(/\[\n +(".*")\n +\]/g, "[$1]");
}

/** Returns the line of an offset, from 1. */
export function lineAt(text: string, offset: number): number {
  return text.slice(0, offset).split("\n").length;
}

/** Returns where each statement is in valid JSON. */
export function statementSpans(text: string): Span[] {
  const spans: Span[] = [];
  let depth = 0;
  let from = 0;
  let isInStatements = false;

  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"\s*:?|[{}]/g)) {
    if (depth === 1 && token.endsWith(":")) isInStatements = token.startsWith('"Statement"');
    if (depth === 1 && token === "{") from = index;
    if (depth === 2 && token === "}" && isInStatements) spans.push({ from, to: index + 1 });

    if (token === "{") depth++;
    if (token === "}") depth--;
  }

  return spans;
}

function problemOf(json: string, kind: PolicyKind): string | null {
  try {
    lintPolicy(parsePolicy(json, kind));
    return null;
  } catch (error) {
    return error instanceof PolicyError ? error.message : null; // whatever else fails here, the server checks
  }
}

/** Returns the reasons for which the server would refuse the policy: the first one of each statement. */
export function mistakesIn(text: string, kind: PolicyKind = "identity"): Mistake[] {
  try {
    JSON.parse(text);
  } catch (error) {
    return [syntaxMistake(text, error as SyntaxError)];
  }

  const ofWhole = problemOf(text, kind);
  if (ofWhole === null) return [];

  const found = statementSpans(text).flatMap((span) => mistakeOfStatement(text, span, kind) ?? []);
  return found.length > 0 ? found : [{ from: 0, to: 1, message: ofWhole }];
}

function syntaxMistake(text: string, { message }: SyntaxError): Mistake {
  const from = Math.min(text.length, Number(/position (\d+)/.exec(message)?.[1] ?? 0));
  const to = Math.min(text.length, from + 1);
  return { from, to, message: `This is not valid JSON: ${message.replace(/ in JSON at.*/s, "")}` };
}

/**
 * Validates one statement, and returns its mistake or null. The mistake is located at the word that the server's
 * message quotes, or else at the statement's brace.
 */
function mistakeOfStatement(text: string, span: Span, kind: PolicyKind): Mistake | null {
  const statement = text.slice(span.from, span.to);
  const message = problemOf(`{"Version":"2012-10-17","Statement":[${statement}]}`, kind);
  if (message === null) return null;

  const [quoted = "{", word = ""] = /"(.*)"/.exec(message) ?? [];
  const from = span.from + Math.max(0, statement.toLowerCase().indexOf(quoted.toLowerCase()));
  const to = from + quoted.length;

  if (word === "" || !message.includes("invalid action")) return { from, to, message };
  return { from, to, message: `There is no action ${word}.`, fix: JSON.stringify(nearestAction(word)) };
}

/** Returns the shortest action that begins with `word`, or else the one with the least edit distance. */
function nearestAction(word: string): string {
  const typed = word.toLowerCase();
  const cost = (name: string): number => (name.startsWith(typed) ? name.length - 1000 : editDistance(typed, name));
  return ACTION_NAMES.reduce((best, name) => (cost(name.toLowerCase()) < cost(best.toLowerCase()) ? name : best));
}
