/** A place is what an operand names: a path of this machine, or ALIAS[/BUCKET[/KEY]]. */
import { join, resolve } from "node:path";
import { keyAsOnMinio } from "#base/core/formats/leading-slashes.ts";
import { findAlias } from "./aliases.ts";
import { type Call, ClientError } from "./call.ts";
import { Connection } from "./connection.ts";

export interface LocalPath {
  readonly kind: "local";
  /** Absolute. */
  readonly path: string;
}

export interface RemotePath {
  readonly kind: "remote";
  readonly server: Connection;
  /** Empty for the whole server. */
  readonly bucket: string;
  readonly key: string;
  /** The version that is meant. Default: the current one. */
  readonly versionId?: string | undefined;
  /** Listings show the place as it was at this time. */
  readonly atMs?: number | undefined;
}

export type PathOperand = LocalPath | RemotePath;

export const ALIAS_NAME = /^[A-Za-z][\w-]*$/;

/**
 * Parses an operand, which is a local path unless it begins with an alias. Throws ClientError for a URL, an empty
 * operand or an empty bucket name.
 */
export function placeOf(call: Call, operand: string): PathOperand {
  if (/^https?:\/\//.test(operand)) throw new ClientError('a URL is no operand: give it a name with "alias set"');
  if (operand === "") throw new ClientError("an operand is empty");

  const [name = "", bucket = "", ...segments] = operand.split("/");
  const alias = ALIAS_NAME.test(name) ? findAlias(call, name) : undefined;
  if (alias === undefined) return { kind: "local", path: resolve(operand) };

  // `rm -r s/$UNSET/logs` must not mean the whole server.
  if (bucket === "" && segments.length > 0) throw new ClientError("the name of the bucket is empty");
  return { kind: "remote", server: new Connection(call, name, alias), bucket, key: segments.join("/") };
}

/**
 * Returns a place to read from, with the version that --version-id or --rewind asks for. Throws ClientError if --rewind
 * is combined with a local path or with --version-id.
 */
export function asAsked<P extends PathOperand>(call: Call, place: P): P {
  const version = { versionId: call.text("version-id"), atMs: call.rewindMs() };
  if (version.atMs !== undefined && (place.kind === "local" || version.versionId !== undefined)) {
    throw new ClientError("--rewind needs an alias, and excludes --version-id");
  }
  return place.kind === "local" ? place : { ...place, ...version };
}

/** Parses an operand that begins with an alias. Throws ClientError for any other operand. */
export function remotePlaceOf(call: Call, operand: string): RemotePath {
  const place = placeOf(call, operand);
  if (place.kind === "remote") return place;
  if (/^[^/]*:.*@/.test(operand))
    throw new ClientError("that is not an alias; an address with keys begins with http:// or https://");
  throw new ClientError(`there is no alias "${operand.split("/")[0]}": run "${call.program} alias set"`);
}

/** Parses an operand that names a bucket, or a key in a bucket. Throws ClientError for any other operand. */
export function placeInBucket(call: Call, operand: string): RemotePath {
  const place = remotePlaceOf(call, operand);
  if (place.bucket === "") throw new ClientError(`name a bucket, as in ${place.server.name}/photos`);
  return place;
}

/** Parses an operand that names a whole bucket. Throws ClientError for any other operand. */
export function bucketOf(call: Call, operand: string): RemotePath {
  const place = placeInBucket(call, operand);
  if (place.key !== "") throw new ClientError("this command is for a whole bucket, not for a key in it");
  return place;
}

export function nameOf(place: PathOperand): string {
  if (place.kind === "local") return place.path;
  return [place.server.name, place.bucket, place.key].filter((part) => part !== "").join("/");
}

/** Whether both aliases have the same URL. Different URLs may lead to one server nevertheless. */
export function isSameServer(a: RemotePath, b: RemotePath): boolean {
  return a.server.alias.url === b.server.alias.url;
}

/**
 * Whether `inner` is the folder `outer` or lies in it, also under another alias of the same URL. The folder `/a/b`
 * counts as part of `a`, because the server may drop leading slashes.
 */
export function isInside(inner: PathOperand, outer: PathOperand): boolean {
  if (inner.kind === "local" || outer.kind === "local") return false;

  const pathOf = ({ bucket, key }: RemotePath): string => folderPrefix(bucket) + folderPrefix(key);
  const innerPaths = [pathOf(inner), pathOf({ ...inner, key: keyAsOnMinio(inner.key) })];
  return isSameServer(inner, outer) && innerPaths.some((path) => path.startsWith(pathOf(outer)));
}

/** The prefix of the keys in the folder that this key names. */
export function folderPrefix(key: string): string {
  return key === "" || key.endsWith("/") ? key : `${key}/`;
}

/** Returns the place of `key` below a folder. Throws if a file of that name would lie somewhere else. */
export function below(folder: PathOperand, key: string): PathOperand {
  if (folder.kind === "remote" && folder.bucket !== "") return { ...folder, key: folderPrefix(folder.key) + key };

  const segments = key.split("/");
  if (folder.kind === "remote") return { ...folder, bucket: segments[0] ?? "", key: segments.slice(1).join("/") };

  if (segments.some((segment) => ["", ".", ".."].includes(segment) || segment.includes("\0"))) {
    throw new ClientError("this key cannot be the name of a file in the target folder");
  }
  return { kind: "local", path: join(folder.path, key) };
}
