/**
 * Parses one JSON value. Unlike JSON.parse, it keeps integers of 64 bits, distinguishes 1.0 from 1, and keeps the order
 * of members. Objects become Maps, so that no name has a special meaning. Throws JSONParsingError for anything that
 * RFC 8259 does not allow, and OverMaxRecordSize.
 */
import { SelectError, tooManyValues } from "../values/errors.ts";
import { Float, integer, RECORD_VALUES_MAX, type Value } from "../values/value.ts";

export const JSON_DEPTH_MAX = 128;
const NUMBER = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y;

// The character codes of JSON's punctuation.
export const QUOTE = 34;
export const COMMA = 44;
export const COLON = 58;
export const LEFT_BRACKET = 91;
export const BACKSLASH = 92;
export const RIGHT_BRACKET = 93;
export const LEFT_BRACE = 123;
export const RIGHT_BRACE = 125;

export function jsonError(): SelectError {
  return new SelectError(
    "JSONParsingError",
    "Encountered an error parsing the JSON file. Check the file and try again.",
  );
}

export function parseJson(text: string): Value {
  const parser = new JsonText(text);
  const value = parser.value(0);
  parser.requireEnd();
  return value;
}

/** Decodes a string literal with its quotes. */
export function parseJsonString(literal: string): string {
  if (!literal.includes("\\")) return literal.slice(1, -1);
  try {
    return String(JSON.parse(literal));
  } catch (cause) {
    throw new SelectError("JSONParsingError", "A JSON string contains an invalid escape.", {}, { cause });
  }
}

export function isBlank(code: number): boolean {
  return code === 32 || code === 10 || code === 13 || code === 9;
}

class JsonText {
  private at = 0;
  private values = 0;

  constructor(private readonly text: string) {}

  requireEnd(): void {
    this.skipBlanks();
    if (this.at < this.text.length) throw jsonError();
  }

  value(depth: number): Value {
    if (depth > JSON_DEPTH_MAX) throw jsonError();
    this.values++;
    if (this.values > RECORD_VALUES_MAX) throw tooManyValues();

    this.skipBlanks();
    switch (this.text.charCodeAt(this.at)) {
      case QUOTE:
        return this.string();
      case LEFT_BRACE:
        return this.object(depth);
      case LEFT_BRACKET:
        return this.array(depth);
      case 116: // t
        return this.word("true", true);
      case 102: // f
        return this.word("false", false);
      case 110: // n
        return this.word("null", null);
      default:
        return this.number();
    }
  }

  private skipBlanks(): void {
    while (isBlank(this.text.charCodeAt(this.at))) this.at++;
  }

  private word(word: string, value: Value): Value {
    if (!this.text.startsWith(word, this.at)) throw jsonError();
    this.at += word.length;
    return value;
  }

  private string(): string {
    const from = this.at;
    for (let at = from + 1; at < this.text.length; at++) {
      const code = this.text.charCodeAt(at);
      if (code === BACKSLASH) {
        at++;
      } else if (code === QUOTE) {
        this.at = at + 1;
        return parseJsonString(this.text.slice(from, at + 1));
      }
    }
    throw jsonError();
  }

  private number(): Value {
    NUMBER.lastIndex = this.at;
    const match = NUMBER.exec(this.text);
    if (match === null) throw jsonError();

    const [literal, fraction, exponent] = match;
    this.at += literal.length;
    if (fraction !== undefined || exponent !== undefined) return new Float(Number(literal));
    if (literal.length < 16) return Number(literal);
    return (literal.length < 24 ? integer(BigInt(literal)) : null) ?? new Float(Number(literal));
  }

  private object(depth: number): Value {
    const members = new Map<string, Value>();
    this.at++;
    this.skipBlanks();
    if (this.take(RIGHT_BRACE)) return members;

    do {
      this.skipBlanks();
      if (this.text.charCodeAt(this.at) !== QUOTE) throw jsonError();
      const name = this.string();
      this.skipBlanks();
      if (!this.take(COLON)) throw jsonError();
      members.set(name, this.value(depth + 1));
      this.skipBlanks();
    } while (this.take(COMMA));
    if (!this.take(RIGHT_BRACE)) throw jsonError();
    return members;
  }

  private array(depth: number): Value {
    const members: Value[] = [];
    this.at++;
    this.skipBlanks();
    if (this.take(RIGHT_BRACKET)) return members;

    do {
      members.push(this.value(depth + 1));
      this.skipBlanks();
    } while (this.take(COMMA));
    if (!this.take(RIGHT_BRACKET)) throw jsonError();
    return members;
  }

  private take(code: number): boolean {
    if (this.text.charCodeAt(this.at) !== code) return false;
    this.at++;
    return true;
  }
}
