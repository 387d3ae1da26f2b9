/** Lists what is at a place, page by page. A listing that ends without an error is complete. */
import { textOf } from "../core/formats/xml.ts";
import { bucketElements } from "../remote/copy/server.ts";
import type { ListEntry, ListPosition, RemoteListRequest, RemotePage } from "../remote/list-page.ts";
import { type FileEntry, type FolderLinks, filesBelow, statOf } from "../sys/user-files.ts";
import { ClientError } from "./call.ts";
import type { Connection } from "./connection.ts";
import { folderPrefix, type Place, type RemotePlace } from "./places.ts";

/** A file, an object, a version, or with a slash at its end a folder. */
export type Entry = Pick<ListEntry, "key" | "size" | "modTimeMs"> & Partial<ListEntry> & Pick<FileEntry, "problem">;

/** Their keys have no slash. */
export async function bucketsOf(server: Connection): Promise<Entry[]> {
  const buckets = await bucketElements(server.name, (request, root) => server.callXml(request, root));
  return buckets.map((bucket) => ({
    key: textOf(bucket, "Name") ?? "",
    size: 0,
    modTimeMs: Date.parse(textOf(bucket, "CreationDate") ?? ""),
  }));
}

/** The place itself, or each bucket if it is a whole server. */
export async function eachBucket(place: RemotePlace): Promise<RemotePlace[]> {
  if (place.bucket !== "") return [place];
  return (await bucketsOf(place.server)).map(({ key }) => ({ ...place, bucket: key }));
}

export async function* pagesOf(
  { server, bucket }: RemotePlace,
  request: RemoteListRequest,
): AsyncGenerator<RemotePage> {
  const { signal } = server.shell;
  let position: ListPosition | undefined;

  do {
    const next = { ...request, encodesKeys: true, position };
    const page = await server.retry(() => server.bucket(bucket).list(next, { signal }));
    if (page.isTruncated && (page.next === undefined || Bun.deepEquals(page.next, position))) {
      throw new ClientError(`the listing of ${bucket} breaks off`);
    }

    yield page;
    position = page.isTruncated ? page.next : undefined;
  } while (position !== undefined);
}

/** Whether any key begins with the prefix. */
export async function hasKeys(place: RemotePlace, prefix: string, scope: RemoteListRequest["scope"]): Promise<boolean> {
  for await (const { entries } of pagesOf(place, { scope, prefix, keysMax: 1 })) {
    if (entries.length > 0) return true;
  }
  return false;
}

/** A server and a bucket count as folders without being asked. */
export async function isFolder(place: Place): Promise<boolean> {
  if (place.kind === "local") return (await statOf(place.path))?.isDirectory() === true;
  return place.key === "" || (await hasKeys(place, folderPrefix(place.key), "current"));
}

/** Yields the files or objects below a folder, with keys relative to it. Keys that end with a slash are left out. */
export async function* walk(folder: Place, links: FolderLinks): AsyncGenerator<Entry> {
  if (folder.kind === "local") return yield* filesBelow(folder.path, links);

  const prefix = folderPrefix(folder.key);
  for (const place of await eachBucket(folder)) {
    const above = folder.bucket === "" ? `${place.bucket}/` : "";

    for await (const { entries } of pagesOf(place, { scope: "current", prefix })) {
      for (const entry of entries) {
        if (!entry.key.endsWith("/")) yield { ...entry, key: above + entry.key.slice(prefix.length) };
      }
    }
  }
}

export function plainEtag(etag: string | undefined): string {
  return etag?.replaceAll('"', "") ?? "";
}
