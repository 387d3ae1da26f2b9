/**
 * TokenReader is the parser's position in the tokens. It limits the depth and size of expressions. Throws SelectError.
 */
import { SelectError, type SelectErrorCode } from "../values/errors.ts";
import type { Token } from "./lexer.ts";

/** Deepest nesting of expressions. Parsing and evaluation are recursive. */
const DEPTH_MAX = 100;
/** Most parts of an expression. It limits the work for one record and the depth of chained operators. */
export const NODES_MAX = 10_000;

export class TokenReader {
  private at = 0;
  private depth = 0;
  private nodes = 0;

  constructor(private readonly tokens: readonly Token[]) {}

  get token(): Token {
    return this.tokens[this.at] as Token;
  }

  peek(ahead: number): Token {
    return this.tokens[Math.min(this.at + ahead, this.tokens.length - 1)] as Token;
  }

  next(): Token {
    const token = this.token;
    if (token.kind !== "end") this.at++;
    return token;
  }

  isSymbol(text: string): boolean {
    return this.token.kind === "symbol" && this.token.text === text;
  }

  takeSymbol(text: string): boolean {
    if (!this.isSymbol(text)) return false;
    this.at++;
    return true;
  }

  expectSymbol(text: string, code: SelectErrorCode = "ParseExpectedTokenType"): void {
    if (!this.takeSymbol(text)) throw this.unexpected(code, `expected "${text}"`);
  }

  isWord(word: string): boolean {
    return this.token.word === word;
  }

  takeWord(word: string): boolean {
    if (!this.isWord(word)) return false;
    this.at++;
    return true;
  }

  expectWord(word: string): void {
    if (!this.takeWord(word)) throw this.unexpected("ParseExpectedKeyword", `expected ${word.toUpperCase()}`);
  }

  /** Runs a rule one level deeper. Throws if that is too deep. */
  nested<T>(rule: () => T): T {
    this.depth++;
    if (this.depth > DEPTH_MAX) throw new SelectError("UnsupportedSyntax", "The SQL expression is nested too deeply.");

    const result = rule();
    this.depth--;
    return result;
  }

  /** Counts a part of the expression. Throws if there are too many. */
  count(): void {
    this.nodes++;
    if (this.nodes > NODES_MAX) {
      throw new SelectError("ExpressionTooLong", `The SQL expression has more than ${NODES_MAX} parts.`);
    }
  }

  unexpected(code: SelectErrorCode, what: string): SelectError {
    const { kind, at } = this.token;
    const where = kind === "end" ? "at its end" : `at position ${at + 1}`;
    return new SelectError(code, `The SQL expression is not valid ${where}: ${what}.`);
  }
}
