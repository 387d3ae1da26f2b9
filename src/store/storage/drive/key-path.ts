/**
 * The mapping between keys and their paths on a drive. It is one to one for every key. MinIO's layout holds most keys
 * as directories of the same name. A key that cannot be a path is escaped: its path begins with ESCAPED, a name that no
 * directory can have, and it is stored below the bucket's folder in `.minio.sys/buckets`. Pure text. Source:
 * docs/internals/format.md §1.5, ADR 0003.
 */
import type { ObjectPath } from "./drive.ts";
import { SYSTEM_BUCKET, SYSTEM_PATHS } from "./paths.ts";

/** The first part of an escaped key's path. Alone it is the folder of all escaped keys of a bucket. */
export const ESCAPED = ".";
/** The folder of escaped keys, below the bucket's folder in `.minio.sys/buckets`. */
export const ESCAPED_FOLDER = ".sherd-keys";

const DIRECTORY_SUFFIX = "__XLDIR__";
const META_PART = "/xl.meta";
/** The longest file name that file systems allow. */
const NAME_BYTES_MAX = 255;
/** Characters of an escaped key in one directory name: up to four bytes each, and a mark at the end. */
const CHARACTERS_A_FOLDER = 63;
/** The last character of a directory name: WHOLE for a key's own directory, MORE for one with longer keys in it. */
const WHOLE = "=";
const MORE = "+";

/** The middle of the UUIDs that name data directories. UUIDs of version 8 are for applications to define. */
const OWN_UUID = "-8dda-b";
const DATA_DIRECTORY = /\/[0-9a-f]{8}-[0-9a-f]{4}-8dda-b[0-9a-f]{3}-[0-9a-f]{12}(?:\/|$)/;

/** Matches a key of plain characters in which no part begins with a dot. Such a key needs no further checks. */
const PLAIN = /^[A-Za-z0-9_][\w.=+@-]*(?:\/[A-Za-z0-9_][\w.=+@-]*)*$/;

/** True if MinIO's layout can hold the key, whatever other keys exist. */
function isHeldByTree(key: string): boolean {
  if (key.includes(OWN_UUID) && DATA_DIRECTORY.test(key)) return false;
  const isPlain = key.length <= NAME_BYTES_MAX && PLAIN.test(key);
  if (isPlain && !key.includes(META_PART) && !key.endsWith(DIRECTORY_SUFFIX)) return true;
  return !hasMetaPart(key) && isTakenByMinio(key);
}

/** True if a part of the key after the first is `xl.meta`. Its directory would collide with another key's file. */
function hasMetaPart(key: string): boolean {
  return key.includes(META_PART) && (key.endsWith(META_PART) || key.includes(`${META_PART}/`));
}

/**
 * The path at which MinIO may have stored a key with a component `xl.meta`. MinIO accepts `a/xl.meta` while there is no
 * key `a`; sherd escapes it. Readers check that path if the key is not at its regular one. Null = there is no such
 * path.
 */
export function formerPath(key: string): string | null {
  return hasMetaPart(key) && isTakenByMinio(key) ? withSuffix(key) : null;
}

function isTakenByMinio(key: string): boolean {
  if (key.startsWith("/") || key.includes("//") || key.endsWith(DIRECTORY_SUFFIX) || key.includes("\0")) return false;
  for (const part of withSuffix(key).split("/")) if (Buffer.byteLength(part) > NAME_BYTES_MAX) return false;
  return !key.includes(".") || !key.split(/[/\\]/).some(isDots);
}

/** True for "." and "..", also with white space around them, which MinIO ignores. */
function isDots(part: string): boolean {
  const bare = part.replace(/^[\t-\r ]+/, "");
  return bare.startsWith(".") && /^\.\.?[\t-\r ]*$/.test(bare);
}

/**
 * Makes the name of a new data directory from a random UUID. No part of a key in the directory tree can have such a
 * name.
 */
export function dataDirectoryName(uuid: string): string {
  return `${uuid.slice(0, 13)}${OWN_UUID}${uuid.slice(20)}`;
}

/**
 * The path of a key below its bucket: `a/b/` becomes `a/b__XLDIR__`, a key that the directory tree cannot hold becomes
 * `./<escaped>=`, and every other key is its own path.
 */
export function encodeKey(key: string): string {
  return isHeldByTree(key) ? withSuffix(key) : escaped(key);
}

function withSuffix(key: string): string {
  return key.endsWith("/") ? `${key.slice(0, -1)}${DIRECTORY_SUFFIX}` : key;
}

function escaped(key: string): string {
  const characters = [...key];
  let path = ESCAPED;
  for (let at = 0; at < characters.length; at += CHARACTERS_A_FOLDER) {
    const some = characters.slice(at, at + CHARACTERS_A_FOLDER).join("");
    const isLast = at + CHARACTERS_A_FOLDER >= characters.length;
    path += `/${some.replace(/[%/\\\0]/g, escapeOf)}${isLast ? WHOLE : MORE}`;
  }
  return path;
}

function escapeOf(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
}

/** The inverse of `encodeKey`. */
export function decodeKey(path: string): string {
  if (isEscaped(path)) return path.split("/").slice(1).map(unescaped).join("");
  return path.endsWith(DIRECTORY_SUFFIX) ? `${path.slice(0, -DIRECTORY_SUFFIX.length)}/` : path;
}

/** The part of an escaped key that a directory name stands for. */
export function unescaped(name: string): string {
  return name
    .slice(0, -1)
    .replace(/%(00|25|2F|5C)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
}

/** True for a key's own directory, false for one with longer keys in it. */
export function isWholeKey(name: string): boolean {
  return name.endsWith(WHOLE);
}

/** True if the path is ESCAPED, or below it. */
export function isEscaped(path: string): boolean {
  return path.charCodeAt(0) === 46 && (path.length === 1 || path.charCodeAt(1) === 47);
}

/**
 * Where a path is stored. An escaped key is a document of its bucket below `.minio.sys`; every other path is stored as
 * it is.
 */
export function storedAs(key: ObjectPath): ObjectPath {
  if (!isEscaped(key.path)) return key;
  return { bucket: SYSTEM_BUCKET, path: `${escapedFolder(key.bucket)}${key.path.slice(ESCAPED.length)}` };
}

/** The reverse of `storedAs`. */
export function fromStored(stored: ObjectPath): ObjectPath {
  if (stored.bucket !== SYSTEM_BUCKET) return stored;
  const [folder, bucket, escapes, ...rest] = stored.path.split("/");
  if (folder !== SYSTEM_PATHS.buckets || bucket === undefined || escapes !== ESCAPED_FOLDER) return stored;
  return { bucket, path: [ESCAPED, ...rest].join("/") };
}

/** Describes the directories of escaped keys to sys/folder-count.ts, which counts them below `.minio.sys/buckets`. */
export const ESCAPED_KEYS = { below: ESCAPED_FOLDER, ending: WHOLE } as const;

/** The folder of a bucket's escaped keys, relative to `.minio.sys`. */
export function escapedFolder(bucket: string): string {
  return `${SYSTEM_PATHS.buckets}/${bucket}/${ESCAPED_FOLDER}`;
}

/** The drive path of a client's key. */
export function pathOf(bucket: string, key: string): ObjectPath {
  const path = encodeKey(key);
  return { bucket, path, name: `${bucket}/${path}` };
}
