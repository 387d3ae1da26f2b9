/**
 * Finds, lists and reads the members of a zip archive that is stored as an object. It reads only the needed ranges.
 * Memory does not depend on the archive's size: it holds the archive's end, one directory record, a page of names and
 * one block of content. Locations of members are cached (zip-members.ts). Permissions, versions, encryption and
 * conditions are those of the archive. Throws ObjectError. Source: docs/reference/s3.md §4.21.
 */
import { DIGEST, Digest } from "#base/codec/checksum.ts";
import {
  type DirectoryExtent,
  DirectoryParser,
  findDirectory,
  findDirectory64,
  LOCAL_HEADER_BYTES,
  localHeaderBytes,
  TAIL_BYTES_MAX,
  ZIP64_END_BYTES,
  type ZipDirectoryEntry,
  ZipError,
} from "#base/core/formats/zip-directory.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { ByteSource } from "#base/core/streams/byte-stream.ts";
import { pipeContent } from "#base/core/streams/pipe-content.ts";
import { type DecoderBudget, decoded, type Format } from "../coding/decoders.ts";
import type { ObjectContext } from "../context/context.ts";
import { ObjectError } from "../context/errors.ts";
import type { OpenedObject } from "../context/types.ts";
import { type KnownMembers, type MemberExtent, memberName } from "../context/zip-members.ts";

const STORED = 0;
const DEFLATED = 8;
const ZSTD = 93;
const METHODS: ReadonlySet<number> = new Set([STORED, DEFLATED, ZSTD]);
/** Deflate's limit of the ratio of sizes. A member that claims more is damaged. */
const DEFLATE_GROWTH_MAX = 1032;
/** Length of the directory that is parsed between two pauses. It has some hundreds of members. */
const DIRECTORY_STEP_BYTES = 32 * 1024;

const ARCHIVE = ".zip/";

/** Splits a key like `a.zip/b` into `a.zip` and `b`. Returns null if it contains no archive. */
export function splitArchiveKey(key: string): { readonly archive: string; readonly inner: string } | null {
  const at = key.indexOf(ARCHIVE);
  if (at < 0) return null;
  return { archive: key.slice(0, at + ARCHIVE.length - 1), inner: key.slice(at + ARCHIVE.length) };
}

export type Archive = Pick<OpenedObject, "info" | "stream">;

/** Called between the steps of reading a directory. It yields to other requests, and throws to cancel the work. */
export type DirectoryPause = () => Promise<void>;

/**
 * Returns the first file of this name, or null. `known` is the cache of locations. Throws ObjectError if the archive is
 * damaged.
 */
export async function findMember(
  archive: Archive,
  name: string,
  pause: DirectoryPause,
  known: KnownMembers | null = null,
): Promise<MemberExtent | null> {
  const wanted = Buffer.from(name, "utf8");
  const members = known?.get(archive.info) ?? null;
  if (members !== null) return members.get(memberName(wanted)) ?? null;

  using collector = known?.collect(archive.info) ?? null;
  let found: MemberExtent | null = null;
  await readDirectory(
    archive,
    (member) => {
      if (!isShown(member)) return;
      if (found === null && wanted.equals(member.name)) found = { ...member };
      collector?.add(member);
    },
    pause,
  );
  collector?.finish();
  return found;
}

export interface ListedMember {
  /** Path in the archive: a member's name or a common prefix. */
  readonly name: string;
  /** null for a common prefix. */
  readonly sizeBytes: number | null;
}

export interface ListMembersRequest {
  readonly prefix: string;
  readonly delimiter: string;
  /** The page begins after this name. If it is a common prefix, the names below it are skipped, too. */
  readonly after: string;
  readonly limit: number;
}

/** Returns the next names in order. Throws ObjectError if the archive is damaged. */
export async function listMembers(
  archive: Archive,
  request: ListMembersRequest,
  pause: DirectoryPause,
): Promise<{ readonly members: readonly ListedMember[]; readonly isTruncated: boolean }> {
  const { prefix, delimiter, after, limit } = request;
  const page: ListedMember[] = [];
  const afterPrefix = delimiter !== "" && after.endsWith(delimiter) ? after : null;

  await readDirectory(
    archive,
    (member) => {
      if (!isShown(member)) return;
      const whole = Buffer.from(member.name).toString("utf8");
      if (!whole.startsWith(prefix)) return;

      const cut = delimiter === "" ? -1 : whole.indexOf(delimiter, prefix.length);
      const name = cut < 0 ? whole : whole.slice(0, cut + delimiter.length);
      if (compareKeys(name, after) <= 0 || (afterPrefix !== null && name.startsWith(afterPrefix))) return;
      insert(page, { name, sizeBytes: cut < 0 ? member.sizeBytes : null }, limit + 1);
    },
    pause,
  );
  return { members: page.slice(0, limit), isTruncated: limit > 0 && page.length > limit };
}

/** Inserts a name into the sorted page if it is among the first `max`. Among equal names, the first wins. */
function insert(page: ListedMember[], member: ListedMember, max: number): void {
  let low = 0;
  let high = page.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareKeys((page[middle] as ListedMember).name, member.name) < 0) low = middle + 1;
    else high = middle;
  }

  if (low >= max || page[low]?.name === member.name) return;
  page.splice(low, 0, member);
  if (page.length > max) page.pop();
}

/** Whether a member is visible. As in MinIO, these are files with a supported compression method. */
function isShown({ isFile, method }: ZipDirectoryEntry): boolean {
  return isFile && METHODS.has(method);
}

function brokenArchive(what: string, cause?: unknown): ObjectError {
  return new ObjectError("InvalidRequest", `The zip archive cannot be read: ${what}.`, {}, { cause });
}

function throwAsObjectError(error: unknown): never {
  throw error instanceof ZipError ? brokenArchive(error.message, error) : error;
}

function readDirectory(
  archive: Archive,
  visit: (member: ZipDirectoryEntry) => void,
  pause: DirectoryPause,
): Promise<void> {
  return parseDirectory(archive, visit, pause).catch(throwAsObjectError);
}

async function parseDirectory(
  archive: Archive,
  visit: (member: ZipDirectoryEntry) => void,
  pause: DirectoryPause,
): Promise<void> {
  const place = await directoryOf(archive);
  if (place.sizeBytes === 0) return;

  const parser = new DirectoryParser(place, visit);
  await using bytes = pipeContent(archive, place.offset, place.sizeBytes);
  for (let chunk = await bytes.next(); chunk !== null; chunk = await bytes.next()) {
    for (let at = 0; at < chunk.length; at += DIRECTORY_STEP_BYTES) {
      parser.push(chunk.subarray(at, at + DIRECTORY_STEP_BYTES));
      await pause();
    }
  }
  parser.end();
}

async function directoryOf(archive: Archive): Promise<DirectoryExtent> {
  const { sizeBytes } = archive.info;
  const tailBytes = Math.min(sizeBytes, TAIL_BYTES_MAX);
  const tail = await bytesOf(archive, sizeBytes - tailBytes, tailBytes);

  const end = findDirectory(tail, sizeBytes);
  if (end.kind === "place") return end.place;
  return findDirectory64(await bytesOf(archive, end.at, ZIP64_END_BYTES), end.at);
}

async function bytesOf(archive: Archive, offset: number, length: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(length);
  let at = 0;
  await using source = pipeContent(archive, offset, length);
  for (let chunk = await source.next(); chunk !== null; chunk = await source.next()) {
    bytes.set(chunk, at);
    at += chunk.length;
  }
  return bytes;
}

/**
 * Opens the content of a member, which has exactly `sizeBytes`. The last piece is returned only after the CRC-32 was
 * verified, so that a client that receives everything has the right content. Throws ObjectError if the member is
 * encrypted or damaged.
 */
export async function openMember(
  ctx: ObjectContext,
  archive: Archive,
  member: MemberExtent,
  budget?: DecoderBudget,
): Promise<ByteSource & AsyncDisposable> {
  requireReadable(member);
  const header = bytesOf(archive, member.offset, LOCAL_HEADER_BYTES);
  const start = member.offset + (await header.then(localHeaderBytes).catch(throwAsObjectError));
  if (start + member.storedBytes > archive.info.sizeBytes) throw brokenArchive("a member ends after the archive");

  const stored = pipeContent(archive, start, member.storedBytes);
  const broken = (cause: unknown): Error => brokenArchive("a member is damaged", cause);
  const format = formatOf(member.method);
  const content = format === null ? stored : await decoded(format, stored, broken, budget);

  const checked = new CheckedContent(new Digest(ctx.codec, DIGEST.crc32), content, member);
  return {
    next: () => checked.next(),
    async [Symbol.asyncDispose]() {
      if (format !== null) await content[Symbol.asyncDispose]();
      await stored[Symbol.asyncDispose]();
    },
  };
}

/** Returns the compression format of a zip method, or null for a member that is stored uncompressed. */
function formatOf(method: number): Format | null {
  if (method === DEFLATED) return "deflate";
  return method === ZSTD ? "zstd" : null;
}

function requireReadable({ isEncrypted, method, storedBytes, sizeBytes }: MemberExtent): void {
  if (isEncrypted) throw new ObjectError("InvalidRequest", "The member of the zip archive is encrypted.");
  if (method === STORED && storedBytes !== sizeBytes) throw brokenArchive("a member's two sizes differ");
  if (method === DEFLATED && sizeBytes > storedBytes * DEFLATE_GROWTH_MAX) {
    throw brokenArchive("a member's size is larger than its compressed data allow");
  }
}

class CheckedContent implements ByteSource {
  private left: number;
  private ready: Uint8Array | null = null;

  constructor(
    private readonly digest: Digest,
    private readonly content: ByteSource,
    private readonly member: MemberExtent,
  ) {
    this.left = member.sizeBytes;
  }

  /** Returns the piece before the one that it reads, so that the last piece waits for the verification. */
  async next(): Promise<Uint8Array | null> {
    for (;;) {
      const given = this.ready;
      const chunk = await this.content.next();
      if (chunk !== null) {
        if (chunk.length > this.left) throw brokenArchive("a member is longer than it says");
        this.left -= chunk.length;
        this.digest.update(chunk);
        this.ready = chunk.length === 0 ? given : new Uint8Array(chunk);
        if (given !== null && chunk.length > 0) return given;
        continue;
      }

      this.ready = null;
      if (given !== null || this.left > 0) this.verify();
      return given;
    }
  }

  private verify(): void {
    if (this.left > 0) throw brokenArchive("a member is shorter than it says");
    const { crc32 } = this.digest.final();
    if (new DataView(crc32.buffer, crc32.byteOffset, 4).getUint32(0) !== this.member.crc32) {
      throw brokenArchive("a member's checksum does not match");
    }
  }
}
