/** Lists what is at a place, page by page. A listing that ends without an error is complete. */
import { allChildren, textOf } from "#base/core/formats/xml.ts";
import { bucketElements } from "#base/remote/copy/server.ts";
import {
  keyReaderOf,
  type ListEntry,
  type ListPosition,
  type ListScope,
  type RemoteListRequest,
  type RemotePage,
} from "#base/remote/list-page.ts";
import { type FileEntry, type FolderLinks, filesBelow, statOf } from "#base/sys/user-files.ts";
import { ClientError } from "./call.ts";
import type { Connection } from "./connection.ts";
import { folderPrefix, type PathOperand, type RemotePath } from "./places.ts";

/** A file, an object, a version, or with a slash at its end a folder. */
export type Entry = Pick<ListEntry, "key" | "size" | "modTimeMs"> & Partial<ListEntry> & Pick<FileEntry, "problem">;

/** Lists a server's buckets, as entries whose keys have no slash. */
export async function bucketsOf(server: Connection): Promise<Entry[]> {
  const buckets = await bucketElements(server.name, (request, root) => server.callXml(request, root));
  return buckets.map((bucket) => ({
    key: textOf(bucket, "Name") ?? "",
    size: 0,
    modTimeMs: Date.parse(textOf(bucket, "CreationDate") ?? ""),
  }));
}

/** The place itself, or each bucket if it is a whole server. */
export async function eachBucket(place: RemotePath): Promise<RemotePath[]> {
  if (place.bucket !== "") return [place];
  return (await bucketsOf(place.server)).map(({ key }) => ({ ...place, bucket: key }));
}

/**
 * Yields the pages of a listing, as of `place.atMs` if that is set. Throws RemoteError if a request fails, and
 * ClientError if the listing is incomplete.
 */
export function pagesOf(place: RemotePath, request: RemoteListRequest): AsyncGenerator<RemotePage> {
  return place.atMs === undefined ? presentPages(place, request) : pastPages(place, request, place.atMs);
}

/**
 * Yields a listing as it was at `atMs`. A key's versions come newest first, so the first that is old enough was the
 * current one.
 */
async function* pastPages(place: RemotePath, request: RemoteListRequest, atMs: number): AsyncGenerator<RemotePage> {
  let decidedKey: string | undefined;

  for await (const page of presentPages(place, { ...request, scope: "versions", keysMax: undefined })) {
    const entries: ListEntry[] = [];
    for (const entry of page.entries) {
      if (Number.isNaN(entry.modTimeMs)) throw new ClientError("the server does not report the age of a version");
      if (entry.modTimeMs > atMs) continue;

      if (request.scope === "versions" || (entry.key !== decidedKey && !entry.isMarker)) entries.push(entry);
      decidedKey = entry.key;
    }
    yield { ...page, entries };
  }
}

/** Returns the object with the version that it had at the place's time, or null if it had none. */
export async function pastObject(place: RemotePath): Promise<RemotePath | null> {
  if (place.atMs === undefined) return place;

  // The key itself comes before all others that begin with it.
  for await (const { entries } of pagesOf(place, { scope: "current", prefix: place.key, delimiter: "/" })) {
    const [first] = entries;
    if (first !== undefined) return first.key === place.key ? { ...place, versionId: first.versionId } : null;
  }
  return null;
}

async function* presentPages({ server, bucket }: RemotePath, request: RemoteListRequest): AsyncGenerator<RemotePage> {
  const { signal } = server.shell;
  let position: ListPosition | undefined;

  do {
    const next = { ...request, encodesKeys: true, position };
    const page = await server.retry(() => server.bucket(bucket).list(next, { signal }));
    if (page.isTruncated && (page.next === undefined || Bun.deepEquals(page.next, position))) {
      throw new ClientError(`the listing of ${bucket} is truncated`);
    }

    yield page;
    position = page.isTruncated ? page.next : undefined;
  } while (position !== undefined);
}

/**
 * Returns whether any key begins with the prefix. MinIO and sherd treat a listing with a `keysMax` of 1 as a lookup,
 * which also finds the object `a/` for the prefix `/a/`.
 */
export async function hasKeys(place: RemotePath, prefix: string, scope: ListScope, keysMax = 1): Promise<boolean> {
  for await (const { entries } of pagesOf(place, { scope, prefix, keysMax })) {
    if (entries.length > 0) return true;
  }
  return false;
}

/** Returns whether a place is a folder that `walk` can list. A server and a bucket count without being asked. */
export async function isFolder(place: PathOperand): Promise<boolean> {
  if (place.kind === "local") return (await statOf(place.path))?.isDirectory() === true;
  if (place.key === "") return true;

  // Ask for two keys, to avoid a lookup. A full listing of `/a/` finds nothing, so the folder would seem to be empty.
  return await hasKeys(place, folderPrefix(place.key), "current", 2);
}

/** Yields the files or objects below a folder, with keys relative to it. Keys that end with a slash are left out. */
export async function* walk(
  folder: PathOperand,
  links: FolderLinks,
  scope: ListScope = "current",
): AsyncGenerator<Entry> {
  if (folder.kind === "local") return yield* filesBelow(folder.path, links);

  const prefix = folderPrefix(folder.key);
  for (const place of await eachBucket(folder)) {
    const above = folder.bucket === "" ? `${place.bucket}/` : "";

    for await (const { entries } of pagesOf(place, { scope, prefix })) {
      for (const entry of entries) {
        if (!entry.key.endsWith("/")) yield { ...entry, key: above + entry.key.slice(prefix.length) };
      }
    }
  }
}

/** An unfinished multipart upload. Its time is when it began, and its size is 0 because listings do not tell it. */
export interface UploadEntry extends Entry {
  /** Empty for a folder. */
  readonly uploadId: string;
}

/**
 * Yields the unfinished uploads whose keys begin with the place's key. With a delimiter it also yields folders. Throws
 * RemoteError if a request fails, and ClientError if the listing does not advance.
 */
export async function* uploadsAt(
  { server, bucket, key: prefix }: RemotePath,
  delimiter?: string,
): AsyncGenerator<UploadEntry> {
  let position: ListPosition = {};

  for (;;) {
    const query = { uploads: "", prefix, delimiter, "encoding-type": "url", ...position };
    const xml = await server.xml({ method: "GET", bucket, query }, "ListMultipartUploadsResult");
    const keyIn = keyReaderOf(xml);

    for (const upload of allChildren(xml, "Upload")) {
      const modTimeMs = Date.parse(textOf(upload, "Initiated") ?? "");
      yield { key: keyIn(upload, "Key"), size: 0, modTimeMs, uploadId: textOf(upload, "UploadId") ?? "" };
    }
    for (const folder of allChildren(xml, "CommonPrefixes")) {
      yield { key: keyIn(folder, "Prefix"), size: 0, modTimeMs: server.shell.clock.nowMs(), uploadId: "" };
    }
    if (textOf(xml, "IsTruncated") !== "true") return;

    const next = { "key-marker": keyIn(xml, "NextKeyMarker"), "upload-id-marker": textOf(xml, "NextUploadIdMarker") };
    if (Bun.deepEquals(next, position)) throw new ClientError(`the listing of ${bucket} is truncated`);
    position = next;
  }
}

export function plainEtag(etag: string | undefined): string {
  return etag?.replaceAll('"', "") ?? "";
}
