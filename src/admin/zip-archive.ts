/**
 * Zip archives for exports and imports. They are written without compression, and the unpacked size is limited when
 * they are read. Throws AdminError.
 */
import { inflateRawSync } from "node:zlib";
import { zipSync } from "fflate";
import {
  DirectoryParser,
  findDirectory,
  findDirectory64,
  localHeaderBytes,
  TAIL_BYTES_MAX,
  type ZipMember,
} from "../object/context/zip-directory.ts";
import { AdminError } from "./errors.ts";

const UNPACKED_BYTES_MAX = 64 * 1024 * 1024;
const FILES_MAX = 20_000;
const STORED = 0;
export const ARCHIVE_BYTES_MAX = 16 * 1024 * 1024;

export function zipped(files: ReadonlyMap<string, Uint8Array | string>): Uint8Array {
  const encoder = new TextEncoder();
  const entries = [...files].map(([name, content]) => [
    name,
    typeof content === "string" ? encoder.encode(content) : content,
  ]);
  return zipSync(Object.fromEntries(entries) as Record<string, Uint8Array>, { level: 0 });
}

/** Does not use fflate, which inflates all of a member even if that is far more than its recorded size. */
export function unzipped(archive: Uint8Array): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  let bytes = 0;
  let count = 0;

  const add = (member: ZipMember): void => {
    // Members can share their data, so the archive's size does not limit their stored sizes.
    bytes += Math.max(member.sizeBytes, member.storedBytes);
    if (bytes > UNPACKED_BYTES_MAX || ++count > FILES_MAX)
      throw new AdminError("InvalidRequest", "The archive unpacks to more than an import may hold.");

    files.set(Buffer.from(member.name).toString(), contentOf(archive, member));
  };

  try {
    visitMembers(archive, add);
    return files;
  } catch (cause) {
    if (cause instanceof AdminError) throw cause;
    throw new AdminError("InvalidRequest", "The body is not a zip archive that can be read.", {}, { cause });
  }
}

function visitMembers(archive: Uint8Array, visit: (member: ZipMember) => void): void {
  const { place, moreAt } = findDirectory(archive.subarray(-TAIL_BYTES_MAX), archive.length);
  const directory = place ?? (moreAt === null ? null : findDirectory64(archive.subarray(moreAt), moreAt));
  if (directory === null) return;

  const parser = new DirectoryParser(directory, visit);
  parser.push(archive.subarray(directory.offset, directory.offset + directory.sizeBytes));
  parser.end();
}

function contentOf(archive: Uint8Array, { offset, method, storedBytes, sizeBytes }: ZipMember): Uint8Array {
  const start = offset + localHeaderBytes(archive.subarray(offset));
  const stored = archive.subarray(start, start + storedBytes);

  const content = method === STORED ? stored : inflateRawSync(stored, { maxOutputLength: sizeBytes + 1 });
  if (content.length !== sizeBytes) throw new RangeError("a member does not have its recorded size");
  return content;
}
