/**
 * Formats records of the output as CSV or JSON. Their length is limited like that of input records.
 */
import { resultTooLong } from "../values/errors.ts";
import { csvText, jsonObject, RECORD_CHARACTERS_MAX, type Value } from "../values/value.ts";

interface CsvOutput {
  readonly kind: "csv";
  readonly recordDelimiter: string;
  readonly fieldDelimiter: string;
  /** "" turns quoting off. */
  readonly quote: string;
  readonly escape: string;
  readonly quoteAlways: boolean;
}

interface JsonOutput {
  readonly kind: "json";
  readonly recordDelimiter: string;
}

export type OutputFormat = CsvOutput | JsonOutput;
export type OutputRecord = readonly (readonly [name: string, value: Value])[];

/** Returns a function that formats a record and ends it with the record delimiter. It throws OverMaxRecordSize. */
export function recordWriter(format: OutputFormat): (members: OutputRecord) => string {
  const write = format.kind === "csv" ? csvWriter(format) : jsonWriter(format);
  return (members) => {
    const text = write(members);
    if (text.length > RECORD_CHARACTERS_MAX) throw resultTooLong();
    return text;
  };
}

function csvWriter(format: CsvOutput): (members: OutputRecord) => string {
  const { fieldDelimiter, recordDelimiter, quote, escape: escapedBy } = format;
  const parts = [quote, fieldDelimiter, recordDelimiter, "\n", "\r"].filter((text) => text !== "");
  const special = new RegExp(parts.map((text) => text.replace(/[^\w]/g, "\\$&")).join("|"));

  const quoted = (text: string): string => {
    const inner = escapedBy === quote ? text : text.replaceAll(escapedBy, () => escapedBy + escapedBy);
    return quote + inner.replaceAll(quote, () => escapedBy + quote) + quote;
  };

  const field = (value: Value): string => {
    const text = csvText(value);
    if (quote === "") return text;
    return format.quoteAlways || special.test(text) ? quoted(text) : text;
  };

  return (members) => {
    let text = "";
    for (let i = 0; i < members.length; i++) {
      if (i > 0) text += fieldDelimiter;
      text += field((members[i] as OutputRecord[number])[1]);
      if (text.length > RECORD_CHARACTERS_MAX) throw resultTooLong();
    }

    // An empty field alone is quoted, because readers would skip the blank line.
    return (text === "" && members.length === 1 ? quote + quote : text) + recordDelimiter;
  };
}

function jsonWriter({ recordDelimiter }: JsonOutput): (members: OutputRecord) => string {
  return (members) => jsonObject(members) + recordDelimiter;
}
