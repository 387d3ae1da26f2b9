/**
 * Zip archives for exports and imports. They are written without compression, and the unpacked size is limited when
 * they are read. Throws AdminError.
 */
import { zipSync } from "fflate";
import { unzip, ZipTooLarge } from "#base/core/formats/unzip.ts";
import { AdminError } from "./errors.ts";

const LIMITS = { bytesMax: 64 * 1024 * 1024, filesMax: 20_000 };
export const ARCHIVE_BYTES_MAX = 16 * 1024 * 1024;

export function zipped(files: ReadonlyMap<string, Uint8Array | string>): Uint8Array {
  const encoder = new TextEncoder();
  const entries = [...files].map(([name, content]) => [
    name,
    typeof content === "string" ? encoder.encode(content) : content,
  ]);
  return zipSync(Object.fromEntries(entries) as Record<string, Uint8Array>, { level: 0 });
}

/** Returns the files of a zip archive by name. Throws InvalidRequest if the archive is damaged or too large. */
export function unzipped(archive: Uint8Array): ReadonlyMap<string, Uint8Array> {
  try {
    return unzip(archive, LIMITS);
  } catch (cause) {
    if (cause instanceof ZipTooLarge) {
      throw new AdminError("InvalidRequest", "The archive unpacks to more than an import may hold.");
    }
    throw new AdminError("InvalidRequest", "The body is not a zip archive that can be read.", {}, { cause });
  }
}
