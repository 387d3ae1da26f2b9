/**
 * Parses query strings into decoded names and values.
 */
import { WireError } from "./wire-error.ts";

/** Decodes percent escapes as UTF-8. Throws WireError if an escape is invalid or the result is not UTF-8. */
export function decodePercent(text: string): string {
  if (!text.includes("%")) return text;
  if (/%(?![0-9A-Fa-f]{2})/.test(text)) throw new WireError("InvalidURI", "Couldn't parse the specified URI.");

  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw new WireError("XMinioInvalidObjectName", "The path is not valid UTF-8.", {}, { cause });
  }
}

/** Parses a query string into decoded pairs, in order. Throws a WireError for an invalid escape or invalid UTF-8. */
export function parseQuery(rawQuery: string): [string, string][] {
  if (rawQuery === "") return [];
  return rawQuery
    .split("&")
    .filter((pair) => pair !== "")
    .map((pair) => {
      const equals = pair.indexOf("=");
      const name = equals < 0 ? pair : pair.slice(0, equals);
      const value = equals < 0 ? "" : pair.slice(equals + 1);
      return [decodePercent(name.replaceAll("+", " ")), decodePercent(value.replaceAll("+", " "))];
    });
}

const STANDARD_HEADER =
  /^(?:cache-control|content-(?:disposition|encoding|language|length|md5|type)|if-(?:(?:none-)?match|(?:un)?modified-since)|range)$/i;

/** Whether a query key names one of HTTP's own headers, which SDKs copy into presigned URLs even if they are empty. */
export function isStandardHeader(key: string): boolean {
  return STANDARD_HEADER.test(key);
}
