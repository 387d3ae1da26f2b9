/**
 * JsonReader finds the records of JSON input that arrives in pieces. It follows the path in FROM while it scans the
 * text, and holds one record at a time. Values may follow each other with or without line ends, so that LINES and
 * DOCUMENT are read in the same way. If the path does not exist in a value, there is one record that is MISSING. If the
 * path ends with the name of an array, each element is a record, as in MinIO. Throws SelectError.
 */
import { recordTooLong, SelectError } from "../values/errors.ts";
import type { InputRow } from "../values/row.ts";
import type { PathStep } from "../values/statement.ts";
import { RECORD_CHARACTERS_MAX } from "../values/value.ts";
import {
  BACKSLASH,
  COLON,
  COMMA,
  isBlank,
  JSON_DEPTH_MAX,
  jsonError,
  LEFT_BRACE,
  LEFT_BRACKET,
  parseJson,
  parseJsonString,
  QUOTE,
  RIGHT_BRACE,
  RIGHT_BRACKET,
} from "./json-value.ts";

/** The kinds of tokens that can follow. */
type Expect = "value" | "first-value" | "first-name" | "name" | "colon" | "separator";

interface Frame {
  readonly isObject: boolean;
  /** How many steps of the path lead to this container. SKIP if it is not on the path. */
  readonly step: number;
  /** Index of the current member. */
  index: number;
  /** Whether the current member is the one that the path names. */
  isMatch: boolean;
  matches: number;
}

const SKIP = -1;

/** The token has completed a record that is MISSING. */
const MISSING = Symbol("MISSING");
/** The token has completed no record. */
const GO_ON = Symbol("GO_ON");
/** The token is incomplete, or there is none. */
const NEEDS_TEXT = Symbol("NEEDS_TEXT");

/** The result of reading a token. A string is the text of the record that it has completed. */
type Outcome = string | typeof MISSING | typeof GO_ON | typeof NEEDS_TEXT;

/** Returns the records that the path `from` selects. It is the path in the statement's FROM. */
export class JsonReader {
  private text = "";
  private at = 0;
  private ended = false;
  private expect: Expect = "value";
  private readonly stack: Frame[] = [];
  /** Start of the current record, or -1 outside records. */
  private recordFrom = -1;
  private recordDepth = 0;
  private inString = false;
  /** Start of the current member name, or -1 outside names. */
  private nameFrom = -1;
  private readonly steps: readonly PathStep[];

  constructor(from: readonly PathStep[]) {
    this.steps = from[0]?.kind === "elements" ? from.slice(1) : from;
  }

  get heldCharacters(): number {
    return this.text.length;
  }

  /** Appends input text. Throws SelectError if the unfinished record is too long. */
  push(text: string): void {
    const kept = [this.at, this.recordFrom, this.nameFrom].filter((place) => place >= 0);
    const from = Math.min(...kept);

    this.text = this.text.slice(from) + text;
    this.at -= from;
    if (this.recordFrom >= 0) this.recordFrom -= from;
    if (this.nameFrom >= 0) this.nameFrom -= from;

    if (Math.max(this.text.length - text.length, 0) > RECORD_CHARACTERS_MAX) throw recordTooLong();
  }

  end(): void {
    this.ended = true;
  }

  /**
   * Fills the row with the next record. Returns false if more text is needed or the input has ended. Throws SelectError
   * for invalid or truncated JSON.
   */
  next(row: InputRow): boolean {
    for (;;) {
      const found = this.step();
      if (found === NEEDS_TEXT) return false;
      if (found === GO_ON) continue;

      row.value = found === MISSING ? undefined : parseJson(found);
      return true;
    }
  }

  /** Reads one token. */
  private step(): Outcome {
    if (this.inString) return this.goOnInString();

    const { text } = this;
    let code = text.charCodeAt(this.at);
    while (isBlank(code)) {
      this.at++;
      code = text.charCodeAt(this.at);
    }

    if (this.at >= text.length) {
      if (this.ended && this.stack.length > 0) {
        throw new SelectError("TruncatedInput", "Object decompression or parsing failed: the JSON ends too early.");
      }
      return NEEDS_TEXT;
    }

    switch (this.expect) {
      case "value":
      case "first-value":
        return code === RIGHT_BRACKET && this.expect === "first-value" ? this.close(code) : this.value(code);
      case "first-name":
      case "name":
        if (code === RIGHT_BRACE && this.expect === "first-name") return this.close(code);
        if (code !== QUOTE) throw jsonError();
        this.nameFrom = this.at;
        this.at++;
        this.inString = true;
        return GO_ON;
      case "colon":
        if (code !== COLON) throw jsonError();
        this.at++;
        this.expect = "value";
        return GO_ON;
      case "separator":
        return this.separator(code);
    }
  }

  private separator(code: number): Outcome {
    if (code !== COMMA) return this.close(code);

    const frame = this.stack.at(-1) as Frame;
    this.at++;
    frame.index++;
    this.expect = frame.isObject ? "name" : "value";
    return GO_ON;
  }

  /** Reads the start of a value and determines its place on the path. */
  private value(code: number): Outcome {
    const isContainer = code === LEFT_BRACE || code === LEFT_BRACKET;
    // A number or word is complete only if another character follows it.
    if (!isContainer && code !== QUOTE && !this.ended && this.scalarEnd() === this.text.length) return NEEDS_TEXT;

    const place = this.recordFrom >= 0 ? SKIP : this.placeOf();
    const { steps } = this;
    // If the path ends with the name of an array, its elements are the records.
    const isNamedArray = place === steps.length && code === LEFT_BRACKET && steps.at(-1)?.kind === "name";
    if (isNamedArray) return this.open(code, place);
    if (place >= steps.length) {
      this.recordFrom = this.at;
      this.recordDepth = this.stack.length;
      return isContainer ? this.open(code, SKIP) : this.scalar(code);
    }

    const step = place === SKIP ? undefined : steps[place];
    const fits =
      step !== undefined && (code === LEFT_BRACE ? isOfObject(step) : code === LEFT_BRACKET && !isOfObject(step));
    if (fits) return this.open(code, place);

    const after = isContainer ? this.open(code, SKIP) : this.scalar(code);
    return step === undefined ? after : MISSING;
  }

  /** Returns how many steps of the path lead to the value that begins here, or SKIP. */
  private placeOf(): number {
    const frame = this.stack.at(-1);
    if (frame === undefined) return 0;
    if (frame.step === SKIP) return SKIP;

    const step = this.steps[frame.step];
    const isMatch = frame.isObject ? frame.isMatch : step?.kind !== "index" || step.index === frame.index;
    if (!isMatch) return SKIP;

    frame.matches++;
    return frame.step + 1;
  }

  private open(code: number, step: number): Outcome {
    if (this.stack.length >= JSON_DEPTH_MAX) throw jsonError();

    const isObject = code === LEFT_BRACE;
    this.stack.push({ isObject, step, index: 0, isMatch: false, matches: 0 });
    this.expect = isObject ? "first-name" : "first-value";
    this.at++;
    return GO_ON;
  }

  private close(code: number): Outcome {
    const frame = this.stack.pop();
    if (frame === undefined || code !== (frame.isObject ? RIGHT_BRACE : RIGHT_BRACKET)) throw jsonError();

    this.at++;
    const record = this.valueEnded();
    if (frame.step !== SKIP && frame.step < this.steps.length && frame.matches === 0) return MISSING;
    return record;
  }

  private valueEnded(): Outcome {
    this.expect = this.stack.length === 0 ? "value" : "separator";
    if (this.recordFrom < 0 || this.stack.length > this.recordDepth) return GO_ON;

    const record = this.text.slice(this.recordFrom, this.at);
    this.recordFrom = -1;
    if (record.length > RECORD_CHARACTERS_MAX) throw recordTooLong();
    return record;
  }

  private scalar(code: number): Outcome {
    if (code === QUOTE) {
      this.inString = true;
      this.at++;
      return GO_ON;
    }
    this.at = this.scalarEnd();
    return this.valueEnded();
  }

  private scalarEnd(): number {
    let end = this.at;
    while (end < this.text.length && isOfScalar(this.text.charCodeAt(end))) end++;
    if (end === this.at) throw jsonError();
    return end;
  }

  private goOnInString(): Outcome {
    const { text } = this;
    let at = this.at;
    for (; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) return this.stringEnded(at + 1);
      if (code !== BACKSLASH) continue;
      if (at + 1 >= text.length) break;
      at++;
    }

    this.at = at;
    if (this.ended) throw jsonError();
    return NEEDS_TEXT;
  }

  private stringEnded(next: number): Outcome {
    const from = this.nameFrom;
    this.inString = false;
    this.nameFrom = -1;
    this.at = next;
    if (from < 0) return this.valueEnded();

    this.expect = "colon";
    const frame = this.stack.at(-1) as Frame;
    if (frame.step !== SKIP && this.recordFrom < 0) {
      frame.isMatch = isNamed(this.steps[frame.step], parseJsonString(this.text.slice(from, next)));
    }
    return GO_ON;
  }
}

function isOfObject(step: PathStep): boolean {
  return step.kind === "name" || step.kind === "members";
}

function isNamed(step: PathStep | undefined, name: string): boolean {
  if (step?.kind !== "name") return true;
  return name === step.name || (!step.quoted && name.toLowerCase() === step.name.toLowerCase());
}

/** Whether a character can belong to a number or word. parseJson checks the result. */
function isOfScalar(code: number): boolean {
  return (
    code > 32 &&
    code !== COMMA &&
    code !== RIGHT_BRACKET &&
    code !== RIGHT_BRACE &&
    code !== QUOTE &&
    code !== LEFT_BRACKET &&
    code !== LEFT_BRACE &&
    code !== COLON
  );
}
