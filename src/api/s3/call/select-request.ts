/**
 * Parses and checks the SelectObjectContentRequest document. Throws WireError. Source: docs/reference/s3.md §4.20.
 */

import type { Packing } from "#domain/object/archive/unpack-stream.ts";
import { compileStatement } from "#domain/select/compile.ts";
import type { OutputFormat } from "#domain/select/formats/output-format.ts";
import type { SelectObjectRequest } from "#domain/select/select-object.ts";
import type { InputFormat } from "#domain/select/select-run.ts";
import { parseSelect } from "#domain/select/syntax/parser.ts";
import { NODES_MAX } from "#domain/select/syntax/token-reader.ts";
import { ANY_COLUMNS } from "#domain/select/values/row.ts";
import type { SelectStatement } from "#domain/select/values/statement.ts";
import { WireError } from "../wire/wire-error.ts";
import { child, type XmlElement } from "../wire/xml.ts";
import type { Call } from "./call.ts";
import { readDocument, xmlOf } from "./request-body.ts";

export type ParsedSelect = Pick<SelectObjectRequest, "statement" | "input" | "packing" | "output" | "scanRange"> & {
  readonly withProgress: boolean;
};

/** Enough for the longest expression, 256 KiB, with every character escaped. */
const DOCUMENT_BYTES_MAX = 2 * 1024 * 1024;
const DELIMITER_CHARACTERS_MAX = 16;
/** Memory of one part of an expression, parsed and compiled. */
const NODE_BYTES = 256;

/**
 * Reads a SelectObjectContent request. Throws a WireError for an invalid document, and a SelectError for invalid SQL.
 */
export async function readSelectRequest(call: Call): Promise<ParsedSelect> {
  const document = await readDocument(call, DOCUMENT_BYTES_MAX);
  if (document.length === 0) throw new WireError("EmptyRequestBody", "The request body cannot be empty.");

  const root = await xmlOf(call, document, "SelectObjectContentRequest");
  const statement = await statementOf(root, call);

  const inputElement = required(root, "InputSerialization");
  const packing = packingOf(inputElement);
  const input = inputOf(inputElement);
  if (input.kind === "parquet" && packing !== null) {
    throw new WireError("InvalidRequestParameter", "The CompressionType must be NONE for Parquet.");
  }
  if (input.kind !== "json" && statement.from.length > 0 && !isWholeTable(statement)) {
    throw new WireError("InvalidDataSource", "A path after S3Object is possible for JSON only.");
  }

  const output = outputOf(required(root, "OutputSerialization"));
  const progress = child(root, "RequestProgress");
  return {
    statement,
    input,
    packing,
    output,
    scanRange: scanRangeOf(root),
    withProgress: progress !== undefined && flagOf(progress, "Enabled"),
  };
}

function isWholeTable({ from }: SelectStatement): boolean {
  return from.length === 1 && from[0]?.kind === "elements";
}

/**
 * Parses and checks the SQL expression. Parsing and compiling cannot pause, so each of them waits for its share of a
 * turn.
 */
async function statementOf(root: XmlElement, { objects, signal }: Call): Promise<SelectStatement> {
  const expression = required(root, "Expression").text;
  if (expression.trim() === "") throw missing("Expression");

  const type = required(root, "ExpressionType").text.trim();
  if (type.toUpperCase() !== "SQL") {
    throw new WireError(
      "InvalidExpressionType",
      "The ExpressionType is not valid: only SQL expressions are supported.",
    );
  }

  await objects.clock.yieldNow();
  signal.throwIfAborted();
  const statement = parseSelect(expression);
  signal.holdsMore?.(Math.min(expression.length, NODES_MAX) * NODE_BYTES);
  await objects.clock.yieldNow();
  compileStatement(statement, ANY_COLUMNS, 0); // finds errors that do not depend on data before data is read
  return statement;
}

const PACKINGS: Readonly<Record<string, Packing | null>> = {
  "": null,
  NONE: null,
  GZIP: "gzip",
  BZIP2: "bzip2",
  ZSTD: "zstd",
  LZ4: "lz4",
  S2: "s2",
  SNAPPY: "s2",
};

/** Returns the compression of the input. MinIO supports more formats than AWS, which has GZIP and BZIP2. */
function packingOf(input: XmlElement): Packing | null {
  const packing = PACKINGS[textOf(input, "CompressionType").trim().toUpperCase()];
  if (packing === undefined) {
    throw new WireError("InvalidCompressionFormat", "The compression format is not supported.");
  }
  return packing;
}

function inputOf(element: XmlElement): InputFormat {
  const csv = child(element, "CSV");
  const json = child(element, "JSON");
  const parquet = child(element, "Parquet");
  const given = [csv, json, parquet].filter((format) => format !== undefined);
  if (given.length > 1) throw conflict("CSV, JSON or Parquet");

  if (parquet !== undefined) return { kind: "parquet" };
  if (csv !== undefined) return csvInputOf(csv);
  if (json === undefined) throw missing("InputSerialization");

  const type = textOf(json, "Type").trim().toUpperCase();
  if (type !== "LINES" && type !== "DOCUMENT") {
    throw new WireError("InvalidJsonType", "The JsonType is not valid: only DOCUMENT and LINES are supported.");
  }
  return { kind: "json", type };
}

function csvInputOf(csv: XmlElement): InputFormat {
  const header = textOf(csv, "FileHeaderInfo").trim().toUpperCase() || "NONE";
  if (header !== "USE" && header !== "IGNORE" && header !== "NONE") {
    throw new WireError(
      "InvalidFileHeaderInfo",
      "The FileHeaderInfo is not valid: only NONE, USE, and IGNORE are supported.",
    );
  }

  const quote = quoteOf(csv);
  const recordDelimiter = delimiterOf(csv, "RecordDelimiter", "\n");
  const fieldDelimiter = delimiterOf(csv, "FieldDelimiter", ",");
  if (recordDelimiter === fieldDelimiter || quote === recordDelimiter || quote === fieldDelimiter) {
    throw new WireError("InvalidRequestParameter", "The delimiters and the quote of CSV must differ.");
  }

  return {
    kind: "csv",
    header,
    csv: {
      recordDelimiter,
      fieldDelimiter,
      quote,
      escape: oneCharacter(csv, "QuoteEscapeCharacter") || quote,
      comment: oneCharacter(csv, "Comments"),
      allowQuotedRecordDelimiter: flagOf(csv, "AllowQuotedRecordDelimiter"),
    },
  };
}

function outputOf(element: XmlElement): OutputFormat {
  const csv = child(element, "CSV");
  const json = child(element, "JSON");
  if (csv !== undefined && json !== undefined) throw conflict("CSV or JSON");
  if (json !== undefined) return { kind: "json", recordDelimiter: delimiterOf(json, "RecordDelimiter", "\n") };
  if (csv === undefined) throw missing("OutputSerialization");

  const quoteFields = textOf(csv, "QuoteFields").trim().toUpperCase() || "ASNEEDED";
  if (quoteFields !== "ALWAYS" && quoteFields !== "ASNEEDED") {
    throw new WireError("InvalidQuoteFields", "The QuoteFields is not valid: only ALWAYS and ASNEEDED are supported.");
  }

  const quote = quoteOf(csv);
  return {
    kind: "csv",
    recordDelimiter: delimiterOf(csv, "RecordDelimiter", "\n"),
    fieldDelimiter: delimiterOf(csv, "FieldDelimiter", ","),
    quote,
    escape: oneCharacter(csv, "QuoteEscapeCharacter") || quote,
    quoteAlways: quoteFields === "ALWAYS",
  };
}

function scanRangeOf(root: XmlElement): ParsedSelect["scanRange"] {
  const element = child(root, "ScanRange");
  if (element === undefined) return null;

  const offset = (name: string): number | null => {
    const text = textOf(element, name).trim();
    if (text === "") return null;
    if (!/^\d{1,15}$/.test(text)) throw new WireError("InvalidScanRange", "The scan range is not valid.");
    return Number(text);
  };

  const first = offset("Start");
  const last = offset("End");
  const isEmpty = first === null && last === null;
  const isReversed = first !== null && last !== null && first > last;
  if (isEmpty || isReversed) throw new WireError("InvalidScanRange", "The scan range is not valid.");
  return { first, last };
}

// ---- XML elements. Delimiters can be spaces, so text is not trimmed.

function required(parent: XmlElement, name: string): XmlElement {
  const element = child(parent, name);
  if (element === undefined) throw missing(name);
  return element;
}

function textOf(parent: XmlElement, name: string): string {
  return child(parent, name)?.text ?? "";
}

function flagOf(parent: XmlElement, name: string): boolean {
  const text = textOf(parent, name).trim().toLowerCase();
  if (text !== "" && text !== "true" && text !== "false") {
    throw new WireError("InvalidRequestParameter", `${name} must be TRUE or FALSE.`);
  }
  return text === "true";
}

function delimiterOf(parent: XmlElement, name: string, fallback: string): string {
  const text = textOf(parent, name) || fallback;
  if (text.length > DELIMITER_CHARACTERS_MAX) {
    throw new WireError("InvalidRequestParameter", `${name} has at most ${DELIMITER_CHARACTERS_MAX} characters.`);
  }
  return text;
}

function oneCharacter(parent: XmlElement, name: string): string {
  const text = textOf(parent, name);
  if (text.length > 1) throw new WireError("InvalidRequestParameter", `${name} must be one character.`);
  return text;
}

/** Returns the quote character. If the element is absent it is `"`; if the element is empty there is none. */
function quoteOf(parent: XmlElement): string {
  return child(parent, "QuoteCharacter") === undefined ? '"' : oneCharacter(parent, "QuoteCharacter");
}

function missing(name: string): WireError {
  return new WireError(
    "MissingRequiredParameter",
    `The SelectRequest entity is missing a required parameter: ${name}. Check the service documentation and try again.`,
  );
}

function conflict(formats: string): WireError {
  return new WireError("ObjectSerializationConflict", `The request must have one of ${formats}, not several.`);
}
