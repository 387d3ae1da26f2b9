/**
 * Limits the total size of a request's headers, for S3, STS and the admin API. Code that parses headers relies on it
 * for its own bounds.
 */
import { WireError } from "./wire-error.ts";

const HEADER_BYTES_MAX = 8 * 1024;

/**
 * Enforces the size limit of the request headers. Throws MetadataTooLarge if names and values are too long together.
 * Call before anything else reads the headers.
 */
export function requireShortHeaders(headers: ReadonlyMap<string, string>): void {
  let bytes = 0;
  for (const name of headers.keys()) bytes += name.length + (headers.get(name) as string).length;
  if (bytes > HEADER_BYTES_MAX) {
    throw new WireError("MetadataTooLarge", "Your metadata headers exceed the maximum allowed metadata size.");
  }
}
