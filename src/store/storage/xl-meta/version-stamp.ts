/**
 * The stamp (logical timestamp) of a version's last change. A put gives its stamp as modTime. A change of metadata
 * keeps the modTime, so that its stamp is an entry in MetaSys, which MinIO keeps and ignores.
 */

import { metaSysOf } from "./version-metadata.ts";
import type { XlVersion } from "./xl-meta-container.ts";
import { decodeVersion } from "./xl-meta-version.ts";

export const STAMP_KEY = "x-minio-internal-sherd-stamp";

/** Encodes a stamp as a MetaSys value: its decimal digits. */
export function stampEntry(stamp: bigint): Uint8Array {
  return new TextEncoder().encode(stamp.toString());
}

/** The stamp of the last change of a version, in ns since 1970. Throws FormatError if the version is malformed. */
export function changedAt({ header, body }: XlVersion): bigint {
  const entry = metaSysOf(decodeVersion(body)).get(STAMP_KEY);
  const text = entry === undefined ? "" : new TextDecoder().decode(entry);
  const stamp = /^\d{1,19}$/.test(text) ? BigInt(text) : 0n;
  return stamp > header.writeStamp ? stamp : header.writeStamp;
}
