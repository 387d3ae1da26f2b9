/**
 * Parses the multipart/form-data body of a POST upload while it arrives. It reads the fields before the file into
 * memory, within limits, and passes the file on as a stream. Everything after the file is read and ignored. Field names
 * are converted to lower case, and values are UTF-8. Throws WireError. Source: docs/reference/s3.md §2.9, RFC 7578.
 */
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { invalidArgument, WireError } from "./wire-error.ts";

const FIELDS_MAX = 1000;
/** AWS accepts 20 KB before the file. */
const ALL_FIELDS_BYTES_MAX = 64 * 1024;
const FIELD_BYTES_MAX = ALL_FIELDS_BYTES_MAX;
/** All that comes before the file: the fields with their headers and boundaries. */
export const BEFORE_FILE_BYTES_MAX = 2 * ALL_FIELDS_BYTES_MAX;
const PART_HEADER_BYTES_MAX = 8 * 1024;
const PREAMBLE_BYTES_MAX = 8 * 1024;
const ROOM_BYTES_MIN = 16 * 1024;
const FORM_TYPE = /^multipart\/form-data\s*;(?:[^"]*;)?\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))/i;
const CR = 13;
const EMPTY = Buffer.alloc(0);

export interface Form {
  readonly fields: ReadonlyMap<string, string>;
  /** The client's name for the file, without folders. "" if it has none. */
  readonly fileName: string;
  /** The file's content. Before it ends, the rest of the body is read. */
  readonly file: ByteSource;
  /** Bytes of the body before the first one of the file. */
  readonly bytesBefore: number;
  /** Least number of bytes after the file. */
  readonly bytesAfterMin: number;
}

/** Returns the boundary in a Content-Type header, or null if it is not a form. */
export function formBoundary(contentType: string | undefined): string | null {
  const match = FORM_TYPE.exec(contentType ?? "");
  return match === null ? null : (match[1] ?? (match[2] as string));
}

/** Reads the form up to the file. Throws InvalidArgument if there is no file. */
export async function openForm(body: ByteSource, boundary: string): Promise<Form> {
  const reader = new FormReader(body, boundary);
  await reader.skipPreamble();

  const fields = new Map<string, string>();
  let bytes = 0;
  while (await reader.hasNextPart()) {
    const { name, fileName } = await reader.partHeader();
    if (name === "file") {
      return {
        fields,
        fileName,
        file: reader.content(),
        bytesBefore: reader.consumed,
        bytesAfterMin: reader.delimiterBytes + 2,
      };
    }

    const value = await reader.value();
    bytes += name.length + value.length;
    if (fields.size >= FIELDS_MAX || bytes > ALL_FIELDS_BYTES_MAX || reader.consumed > BEFORE_FILE_BYTES_MAX) {
      throw new WireError("EntityTooLarge", "The form has too many fields, or too long ones.");
    }
    if (fields.has(name)) throw invalidArgument(`The form has more than one field ${name}.`, name);
    fields.set(name, value);
  }
  throw invalidArgument("POST requires exactly one file upload per request.", "file", "0");
}

class FormReader {
  private scratch: Buffer = EMPTY;
  /** The bytes that are received but not consumed, as a part of `scratch`. */
  private held: Buffer = EMPTY;
  private readonly delimiter: Buffer;
  private taken = 0;

  constructor(
    private readonly source: ByteSource,
    private readonly boundary: string,
  ) {
    this.delimiter = Buffer.from(`\r\n--${boundary}`, "latin1");
  }

  get consumed(): number {
    return this.taken;
  }

  get delimiterBytes(): number {
    return this.delimiter.length;
  }

  async skipPreamble(): Promise<void> {
    await this.atLeast(this.delimiter.length);
    if (this.held.subarray(0, this.delimiter.length - 2).toString("latin1") === `--${this.boundary}`) {
      this.take(this.delimiter.length - 2);
      return;
    }
    await this.until(this.delimiter, PREAMBLE_BYTES_MAX, "The form does not begin with its boundary.");
  }

  /** Reads the end of a boundary line. Returns false if it was the last boundary. */
  async hasNextPart(): Promise<boolean> {
    await this.atLeast(2);
    const two = this.take(2).toString("latin1");
    if (two === "\r\n") return true;
    if (two === "--") return false;
    throw malformedForm("A boundary of the form does not end its line.");
  }

  async partHeader(): Promise<{ readonly name: string; readonly fileName: string }> {
    const lines = await this.until(
      Buffer.from("\r\n\r\n"),
      PART_HEADER_BYTES_MAX,
      "The header of a part of the form is too long.",
    );

    const disposition = lines
      .toString("utf8")
      .split("\r\n")
      .find((line) => /^content-disposition\s*:/i.test(line));
    if (disposition === undefined || !/^[^:]*:\s*form-data\s*(;|$)/i.test(disposition)) {
      throw malformedForm("A part of the form has no Content-Disposition of form-data.");
    }

    const parameters = parametersOf(disposition);
    const name = parameters.get("name") ?? "";
    if (name === "") throw malformedForm("A part of the form has no name.");

    const path = parameters.get("filename") ?? "";
    const lastSeparator = Math.max(path.lastIndexOf("/"), path.lastIndexOf("\\"));
    return { name: name.toLowerCase(), fileName: path.slice(lastSeparator + 1) };
  }

  async value(): Promise<string> {
    const bytes = await this.until(this.delimiter, FIELD_BYTES_MAX, "A field of the form is too long.");
    try {
      return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    } catch (cause) {
      throw new WireError("InvalidArgument", "A field of the form is not UTF-8.", {}, { cause });
    }
  }

  /** Returns the bytes up to the next boundary as a stream. At its end it reads the rest of the body. */
  content(): ByteSource {
    let isOver = false;
    let bytes = this.held;
    let isFirst = true;
    return {
      next: async () => {
        while (!isOver) {
          if (!isFirst) bytes = await this.bufferedAndNext();
          isFirst = false;

          const end = bytes.indexOf(this.delimiter);
          if (end >= 0) {
            isOver = true;
            this.held = EMPTY;
            const last = Buffer.from(bytes.subarray(0, end)); // a copy, because the source reuses the chunk
            await this.drain(bytes.subarray(end + this.delimiter.length));
            if (last.length > 0) return last;
            break;
          }

          const safeLength = bytes.length - this.openTail(bytes);
          this.held = Buffer.from(bytes.subarray(safeLength));
          if (safeLength > 0) return bytes.subarray(0, safeLength);
        }
        return null;
      },
    };
  }

  /** Returns how many bytes at the end could be the beginning of a delimiter. */
  private openTail(bytes: Buffer): number {
    const from = Math.max(0, bytes.length - this.delimiter.length + 1);
    for (let at = bytes.indexOf(CR, from); at >= 0; at = bytes.indexOf(CR, at + 1)) {
      const tail = bytes.subarray(at);
      if (tail.equals(this.delimiter.subarray(0, tail.length))) return tail.length;
    }
    return 0;
  }

  private async drain(after: Uint8Array): Promise<void> {
    let first = Buffer.from(after.subarray(0, 2));
    for (let chunk = await this.source.next(); chunk !== null; chunk = await this.source.next()) {
      if (first.length < 2) first = Buffer.concat([first, chunk.subarray(0, 2 - first.length)]);
    }

    const end = first.toString("latin1");
    if (end !== "--" && end !== "\r\n") throw malformedForm("The boundary after the file does not end its line.");
  }

  private async bufferedAndNext(): Promise<Buffer> {
    const chunk = await this.source.next();
    if (chunk === null) throw incompleteForm();

    const more = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    if (this.held.length === 0) return more;
    const { held } = this;
    this.held = EMPTY;
    return Buffer.concat([held, more]);
  }

  /** Returns the bytes before `mark` and consumes both. */
  private async until(mark: Buffer, bytesMax: number, tooLong: string): Promise<Buffer> {
    let from = 0;
    for (;;) {
      const at = this.held.indexOf(mark, from);
      if (at > bytesMax) throw new WireError("EntityTooLarge", tooLong);
      if (at >= 0) {
        const found = this.take(at);
        this.take(mark.length);
        return found;
      }

      if (this.held.length > bytesMax + mark.length) throw new WireError("EntityTooLarge", tooLong);
      from = Math.max(0, this.held.length - mark.length + 1);
      await this.more();
    }
  }

  private async atLeast(bytes: number): Promise<void> {
    while (this.held.length < bytes) await this.more();
  }

  private async more(): Promise<void> {
    const chunk = await this.source.next();
    if (chunk === null) throw incompleteForm();

    // The buffer grows by doubling. Otherwise a body in many small pieces would be copied for each of them.
    const bytes = this.held.length + chunk.length;
    const start = this.held.byteOffset - this.scratch.byteOffset;
    if (this.held.length === 0 || start + bytes > this.scratch.length) {
      this.scratch = Buffer.allocUnsafeSlow(Math.max(2 * bytes, ROOM_BYTES_MIN));
      this.held.copy(this.scratch);
      this.held = this.scratch.subarray(0, this.held.length);
    }

    const from = this.held.byteOffset - this.scratch.byteOffset;
    this.scratch.set(chunk, from + this.held.length);
    this.held = this.scratch.subarray(from, from + bytes);
  }

  private take(bytes: number): Buffer {
    const taken = this.held.subarray(0, bytes);
    this.held = this.held.subarray(bytes);
    this.taken += bytes;
    return taken;
  }
}

/**
 * Parses the parameters of a Content-Disposition header, by lower-case name. Among repeated names, the first wins. It
 * takes linear time.
 */
function parametersOf(disposition: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (let at = disposition.indexOf(";"); at >= 0; at = disposition.indexOf(";", at)) {
    at++;
    let end = at;
    while (end < disposition.length && disposition[end] !== "=" && disposition[end] !== ";") end++;
    if (disposition[end] !== "=") continue;

    const name = disposition.slice(at, end).trim().toLowerCase();
    at = end + 1;
    while (disposition[at] === " " || disposition[at] === "\t") at++;

    const isQuoted = disposition[at] === '"';
    end = isQuoted ? closingQuote(disposition, at + 1) : endOfToken(disposition, at);
    if (end < 0) break;
    const value = isQuoted ? disposition.slice(at + 1, end).replaceAll('\\"', '"') : disposition.slice(at, end);
    if ((isQuoted || value !== "") && !found.has(name)) found.set(name, value);
    at = end;
  }
  return found;
}

/** Returns the offset of the closing quote, or -1. */
function closingQuote(text: string, from: number): number {
  for (let at = from; at < text.length; at++) {
    if (text[at] === '"') return at;
    if (text[at] === "\\") at++;
  }
  return -1;
}

function endOfToken(text: string, from: number): number {
  let end = from;
  while (end < text.length && !/[;"\s]/.test(text[end] as string)) end++;
  return end;
}

function malformedForm(message: string): WireError {
  return new WireError("MalformedPOSTRequest", message);
}

/** The error for a body that ends before the last boundary of its form. */
export function incompleteForm(): WireError {
  return new WireError("IncompleteBody", "The body of your POST request ends before the form does.");
}
