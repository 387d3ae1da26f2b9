/**
 * Unpacks a zip archive that is in memory, within limits. It does not use fflate, which inflates all of a member even
 * if that is far more than its recorded size.
 */
import { inflateRawSync } from "node:zlib";
import {
  DirectoryParser,
  findDirectory,
  findDirectory64,
  localHeaderBytes,
  TAIL_BYTES_MAX,
  type ZipDirectoryEntry,
  ZipError,
} from "./zip-directory.ts";

const STORED = 0;

export class ZipTooLarge extends ZipError {}

/** For all members together. */
export interface UnzipLimits {
  readonly bytesMax: number;
  readonly filesMax: number;
}

/**
 * Returns the contents by name. Members that are not wanted are neither unpacked nor counted. Throws ZipTooLarge above
 * a limit, and ZipError for a damaged archive.
 */
export function unzip(
  archive: Uint8Array,
  { bytesMax, filesMax }: UnzipLimits,
  isWanted: (name: string) => boolean = () => true,
): ReadonlyMap<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  let bytes = 0;
  let count = 0;

  visitMembers(archive, (member) => {
    const name = Buffer.from(member.name).toString();
    if (!isWanted(name)) return;

    // Members can share their data, so the archive's size does not limit their stored sizes.
    bytes += Math.max(member.sizeBytes, member.storedBytes);
    count++;
    if (bytes > bytesMax || count > filesMax) throw new ZipTooLarge("it unpacks to too much");

    files.set(name, contentOf(archive, member));
  });
  return files;
}

function visitMembers(archive: Uint8Array, visit: (member: ZipDirectoryEntry) => void): void {
  const end = findDirectory(archive.subarray(-TAIL_BYTES_MAX), archive.length);
  const directory = end.kind === "place" ? end.place : findDirectory64(archive.subarray(end.at), end.at);

  const parser = new DirectoryParser(directory, visit);
  parser.push(archive.subarray(directory.offset, directory.offset + directory.sizeBytes));
  parser.end();
}

function contentOf(archive: Uint8Array, { offset, method, storedBytes, sizeBytes }: ZipDirectoryEntry): Uint8Array {
  const start = offset + localHeaderBytes(archive.subarray(offset));
  const stored = archive.subarray(start, start + storedBytes);

  const content = method === STORED ? stored : inflated(stored, sizeBytes);
  if (content.length !== sizeBytes) throw new ZipError("a member does not have its recorded size");
  return content;
}

function inflated(stored: Uint8Array, sizeBytes: number): Uint8Array {
  try {
    return inflateRawSync(stored, { maxOutputLength: sizeBytes + 1 });
  } catch (cause) {
    throw new ZipError("a member is damaged", { cause });
  }
}
