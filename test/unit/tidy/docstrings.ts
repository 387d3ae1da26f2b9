/**
 * The docstring of a function or method starts with a summary: what the function does, or what it returns. Notes on
 * errors, special results and parameters follow the summary.
 *
 * The rule knows only the usual openings of such notes. It cannot tell a reason from a summary.
 */
import type { Violation } from "./rules.ts";
import { codeOf, lineAt, type SourceFile } from "./source-text.ts";

const FOOTNOTE_OPENINGS: readonly RegExp[] = [
  // Errors.
  /^(?:Throws|Rejects with|Fails with|Never (?:throws|rejects)|May throw)\b/,
  // Special results. "True if" is allowed, because it summarizes a predicate.
  /^(?:Null|Undefined|False|Empty)(?::| (?:if|for|when|while|until|unless)\b)/,
  /^True:/,
  /^Returns (?:null|undefined|false) (?:if|for|when|while|until|unless)\b/,
  // Parameters.
  /^`\w+`(?::| (?:is|are|has)\b)/,
  // Instructions to the caller, references and reasons.
  /^(?:Call (?:it|this)|Must|See|Also|Because|Otherwise)\b/,
];

/** The beginnings of a function, of a method or its signature, and of a constant that is an arrow function. */
const DECLARATIONS: readonly RegExp[] = [
  /^(?:export )?(?:async )?function\b/,
  /^(?:(?:private|protected|static|override|abstract|async|get|set) )*\*?(?:#?\w+|\[[\w.]+\])\??[<(]/,
  /^(?:export )?const \w+ = (?:async )?(?:<.*>)?\((?:.*=>|\n)/,
];

/** Returns the text of a docstring on one line, without the comment's delimiters. */
function proseOf(docstring: string): string {
  const inner = docstring.slice("/**".length, -"*/".length);
  return inner.replace(/\n\s*\* ?/g, " ").trim();
}

/** Finds the functions and methods of a TypeScript file whose docstrings start with a footnote. */
export function checkDocstrings(file: SourceFile): Violation[] {
  const { path, text } = file;
  const violations: Violation[] = [];

  codeOf(file, (start, end) => {
    if (!text.startsWith("/**", start)) return;

    const prose = proseOf(text.slice(start, end));
    if (!FOOTNOTE_OPENINGS.some((opening) => opening.test(prose))) return;

    const documented = text.slice(end).trimStart();
    if (!DECLARATIONS.some((declaration) => declaration.test(documented))) return;

    const message = "start with a sentence that says what the function does or returns";
    violations.push({ rule: "docstring summary", path, line: lineAt(text, start), message });
  });

  return violations;
}
