/**
 * Recognizes requests for members of a zip archive. They have the header `x-minio-extract: true` and a key or prefix
 * below an archive. Source: docs/reference/s3.md §4.21.
 */
import { splitArchiveKey } from "#domain/object/archive/zip-archive.ts";
import type { Call } from "./call.ts";

export interface RequestedArchive {
  /** Key of the archive. */
  readonly archive: string;
  /** Path inside the archive. */
  readonly inner: string;
}

/** Splits a key or prefix into archive and member. Returns null if the request is not for a member. */
export function requestedArchive({ request }: Pick<Call, "request">, path: string): RequestedArchive | null {
  return request.headers.get("x-minio-extract") === "true" ? splitArchiveKey(path) : null;
}
