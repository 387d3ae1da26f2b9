/**
 * Decodes text in headers: UTF-8 that arrived as bytes, and tags in the form of URL query parameters (`x-amz-tagging`).
 */

import { headerText } from "#base/core/formats/rfc2047.ts";
import { isTagText } from "#domain/bucket/tagging.ts";
import { parseQuery } from "./query.ts";
import { WireError } from "./wire-error.ts";

/**
 * Parses tags. Characters that are not percent-encoded are decoded as UTF-8. Throws InvalidArgument for invalid or
 * repeated tags.
 */
export function tagsOfHeader(value: string): [string, string][] {
  try {
    const isRawUtf8 = /[^\0-\u007f]/.test(value) && !/[^\0-\u00ff]/.test(value);
    const tags = decodeTags(isRawUtf8 ? headerText(value) : value);
    const isGood = tags.every(([key, text]) => key !== "" && isTagText(key) && isTagText(text));
    if (isGood && new Set(tags.map(([key]) => key)).size === tags.length) return tags;
  } catch (cause) {
    throw badTagging(value, cause);
  }
  throw badTagging(value);
}

function badTagging(value: string, cause?: unknown): WireError {
  return new WireError(
    "InvalidArgument",
    "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.",
    { argumentName: "x-amz-tagging", argumentValue: value.slice(0, 128) },
    { cause },
  );
}

export function decodeTags(tagging: string): [string, string][] {
  return parseQuery(tagging);
}
