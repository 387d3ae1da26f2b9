/**
 * CsvReader parses CSV records from pieces of text. Records without quotes are split by searching for delimiters, only
 * up to the last field that is needed. Records with quotes are parsed character by character. A quote opens a field
 * only at the field's start. Blank lines and comments are skipped. "\r" before "\n" belongs to the end of a line.
 * Throws SelectError.
 */
import { recordTooLong, SelectError, tooManyValues } from "../values/errors.ts";
import type { InputRow } from "../values/row.ts";
import { RECORD_CHARACTERS_MAX, RECORD_VALUES_MAX } from "../values/value.ts";

const CR = 13;
/** An incomplete record is parsed again when the text has grown by this factor, or small pieces cost quadratic time. */
const RETRY_GROWTH = 1.25;

export interface CsvInput {
  readonly recordDelimiter: string;
  readonly fieldDelimiter: string;
  /** "" turns quoting off. */
  readonly quote: string;
  /** The character before a quote, or before itself, in a quoted field. It can be the quote itself. */
  readonly escape: string;
  /** "" turns comments off. */
  readonly comment: string;
  readonly allowQuotedRecordDelimiter: boolean;
}

export class CsvReader {
  /** How many fields of each record are needed. The others are skipped. */
  fieldsNeeded = Number.POSITIVE_INFINITY;
  private text = "";
  private at = 0;
  private ended = false;
  /** The length of the record at `at` when it was found incomplete; 0 = it was not. */
  private incompleteLength = 0;
  /**
   * Next quote, field delimiter and record delimiter from an offset on. Infinity if there is none in the text. Each is
   * searched again when it was passed.
   */
  private nextQuote = -1;
  private nextField = -1;
  private nextRecord = -1;
  /** Matches the escape character and the one after it. */
  private readonly escaped: RegExp;

  constructor(private readonly format: CsvInput) {
    this.escaped = new RegExp(`${format.escape.replace(/\W/, "\\$&")}(.)`, "gs");
    if (format.quote === "") this.nextQuote = Number.POSITIVE_INFINITY;
  }

  get heldCharacters(): number {
    return this.text.length;
  }

  push(text: string): void {
    this.text = this.at >= this.text.length ? text : this.text.slice(this.at) + text;
    this.rewind(0);
  }

  /**
   * Moves back to an offset, and forgets the delimiters found so far. What was found from a later offset may not be the
   * next from this one.
   */
  private rewind(at: number): void {
    this.at = at;
    this.nextQuote = this.format.quote === "" ? Number.POSITIVE_INFINITY : -1;
    this.nextField = -1;
    this.nextRecord = -1;
  }

  end(): void {
    this.ended = true;
  }

  /**
   * Fills the row with the next record. Returns false if more text is needed or the input has ended. Throws SelectError
   * if a record is too long or has too many values.
   */
  next(row: InputRow): boolean {
    if (!this.ended && this.text.length - this.at < RETRY_GROWTH * this.incompleteLength) return false;
    this.incompleteLength = 0;

    const { comment } = this.format;
    while (this.at < this.text.length) {
      const start = this.at;
      const end = this.recordFrom(start);
      const isComment = comment !== "" && this.text.startsWith(comment, start);
      if (!isComment && this.quoteFrom(start) < end) return this.quoted(row) || this.more(start);

      if (end === Number.POSITIVE_INFINITY && !this.ended) return this.more(start);
      const stop = Math.min(end, this.text.length);
      if (stop - start > RECORD_CHARACTERS_MAX) throw recordTooLong();
      this.at = stop + this.format.recordDelimiter.length;

      const last = this.withoutReturn(start, stop);
      if (isComment || last === start) continue;
      this.plain(row, start, last);
      return true;
    }
    return false;
  }

  /** Keeps the incomplete record that begins at `start`. */
  private more(start: number): false {
    this.incompleteLength = this.text.length - start;
    if (this.incompleteLength > RECORD_CHARACTERS_MAX) throw recordTooLong();
    this.rewind(start);
    return false;
  }

  private recordFrom(at: number): number {
    if (this.nextRecord < at) this.nextRecord = found(this.text.indexOf(this.format.recordDelimiter, at));
    return this.nextRecord;
  }

  private fieldFrom(at: number): number {
    if (this.nextField < at) this.nextField = found(this.text.indexOf(this.format.fieldDelimiter, at));
    return this.nextField;
  }

  private quoteFrom(at: number): number {
    if (this.nextQuote < at) this.nextQuote = found(this.text.indexOf(this.format.quote, at));
    return this.nextQuote;
  }

  private withoutReturn(start: number, stop: number): number {
    const endsWithReturn =
      this.format.recordDelimiter === "\n" && stop > start && this.text.charCodeAt(stop - 1) === CR;
    return endsWithReturn ? stop - 1 : stop;
  }

  private plain(row: InputRow, start: number, stop: number): void {
    const { fields } = row;
    const width = this.format.fieldDelimiter.length;
    const needed = this.fieldsNeeded;

    let count = 0;
    let at = start;
    while (count < needed) {
      if (count === RECORD_VALUES_MAX) throw tooManyValues();
      const end = this.fieldFrom(at);
      fields[count] = this.text.slice(at, Math.min(end, stop));
      count++;
      if (end >= stop) break;
      at = end + width;
    }
    fields.length = count;
  }

  /** Parses a record with quotes. Returns false if it is incomplete. */
  private quoted(row: InputRow): boolean {
    const { text, format } = this;
    const { fields } = row;
    let at = this.at;
    let count = 0;

    for (;;) {
      let value = "";
      if (text.startsWith(format.quote, at)) {
        const inner = this.insideQuotes(at + format.quote.length);
        if (inner === null) return false;
        value = inner.value;
        at = inner.next;
      }

      const field = this.fieldFrom(at);
      const record = this.recordFrom(at);
      if (record === Number.POSITIVE_INFINITY && field === record && !this.ended) return false;

      const isLast = record <= field;
      const end = Math.min(field, record, text.length);
      value += text.slice(at, isLast ? this.withoutReturn(at, end) : end);
      if (count < this.fieldsNeeded) {
        if (count === RECORD_VALUES_MAX) throw tooManyValues();
        fields[count] = value;
        count++;
      }

      at = end + (isLast ? format.recordDelimiter : format.fieldDelimiter).length;
      if (!isLast) continue;

      fields.length = count;
      if (at - this.at > RECORD_CHARACTERS_MAX) throw recordTooLong();
      this.at = at;
      return true;
    }
  }

  /**
   * Parses the content of a quoted field. `from` is the offset after the opening quote, `next` the one after the
   * closing quote. Returns null if it is incomplete.
   */
  private insideQuotes(from: number): { value: string; next: number } | null {
    const { text, format } = this;
    const { quote, escape: escapeCharacter } = format;
    let hasEscapes = false;

    for (let at = from; at < text.length; at++) {
      const c = text[at] as string;
      if (c === escapeCharacter && escapeCharacter !== quote) {
        hasEscapes = true;
        at++;
      } else if (c === quote) {
        if (at + 1 >= text.length && !this.ended) return null; // another quote may follow
        if (escapeCharacter !== quote || text[at + 1] !== quote) {
          const inner = text.slice(from, at);
          const value = hasEscapes ? inner.replace(this.escaped, "$1") : inner;
          this.requireOneLine(value);
          return { value, next: at + 1 };
        }
        hasEscapes = true;
        at++;
      }
    }

    if (this.ended) throw new SelectError("CSVParsingError", "A quoted field of the CSV file does not end.");
    return null;
  }

  private requireOneLine(value: string): void {
    if (this.format.allowQuotedRecordDelimiter || !value.includes(this.format.recordDelimiter)) return;
    throw new SelectError(
      "CSVEscapingRecordDelimiter",
      "A quoted record delimiter was found in the file. To allow it, set AllowQuotedRecordDelimiter to TRUE.",
    );
  }
}

function found(index: number): number {
  return index < 0 ? Number.POSITIVE_INFINITY : index;
}
