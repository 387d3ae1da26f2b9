/**
 * ObjectTree shows the S3 API as a tree of files: buckets are the directories of the root, and slashes in keys separate
 * the directories below. Throws SftpError and RemoteError.
 */
import { posix } from "node:path";
import { allChildren, firstChild, textOf } from "#base/core/formats/xml.ts";
import { encodeS3 } from "#base/core/sigv4.ts";
import type { RemoteClient } from "#base/remote/client.ts";
import { encryptionHeadersOf } from "#base/remote/encryption-headers.ts";
import { isRefusal } from "#base/remote/errors.ts";
import type { RemoteListRequest } from "#base/remote/list-page.ts";
import { RemoteBucket } from "#base/remote/remote-bucket.ts";
import { SftpError } from "./errors.ts";

/** An empty bucket is the root, and an empty key the bucket itself. */
export interface Path {
  readonly bucket: string;
  readonly key: string;
}

export interface TreeEntry {
  readonly name: string;
  readonly isDirectory: boolean;
  readonly sizeBytes: number;
  readonly modTimeMs: number;
}

export interface File extends TreeEntry {
  readonly etag: string;
  /** The request headers that encrypt a copy in the same way. */
  readonly encryption: Readonly<Record<string, string>>;
}

/** Resolves a client's path. Relative ones begin at the root. */
export function pathOf(text: string): Path {
  const [bucket = "", ...rest] = posix.resolve("/", text).slice(1).split("/");
  return { bucket, key: rest.join("/") };
}

export class ObjectTree {
  constructor(private readonly client: RemoteClient) {}

  /** Describes the object at a path, or returns null if there is no such object. */
  async file(path: Path): Promise<File | null> {
    if (path.key === "") return null;

    const headers = await this.bucketOf(path).head(path.key);
    if (headers === null) return null;

    const sizeBytes = Number(headers.get("content-length"));
    const modTimeMs = Date.parse(headers.get("last-modified") ?? "");
    const etag = headers.get("etag") ?? "";
    return { name: path.key, isDirectory: false, sizeBytes, modTimeMs, etag, encryption: encryptionHeadersOf(headers) };
  }

  /**
   * Describes the file or directory at a path, and throws if neither is found. An object hides a directory of the same
   * name.
   */
  async stat(path: Path): Promise<TreeEntry> {
    let denial: unknown = null;
    const unlessDenied = (error: unknown): null => {
      if (!isRefusal(error, 403)) throw error;
      denial = error;
      return null;
    };

    const file = await this.file(path).catch(unlessDenied);
    if (file !== null) return file;
    if (path.bucket === "") return this.directory("/");

    // A user who may read the key learns that it is missing, even if the listing is denied.
    const isFileDenied = denial !== null;
    const listing = this.bucketOf(path).list({ ...listingOf(path), keysMax: 1 });
    const page = await listing.catch(unlessDenied);
    // A user who may only write, or only use a prefix, must still be able to enter the bucket.
    if (path.key === "" || (page !== null && page.entries.length > 0)) return this.directory(path.key);
    throw page === null && isFileDenied ? denial : new SftpError("noSuchFile", "No such file or directory.");
  }

  /** Yields the entries of a directory, a page at a time. */
  async *list(path: Path): AsyncGenerator<TreeEntry[]> {
    if (path.bucket === "") {
      const { xml } = await this.client.callXml({ method: "GET", path: "/" }, "ListAllMyBucketsResult");
      const buckets = allChildren(firstChild(xml, "Buckets") ?? xml, "Bucket");
      yield buckets.map((one) =>
        this.directory(textOf(one, "Name") ?? "", Date.parse(textOf(one, "CreationDate") ?? "")),
      );
      return;
    }

    const { length } = prefixOf(path);
    for await (const page of this.bucketOf(path).pages({ ...listingOf(path), delimiter: "/" })) {
      const directories = page.folders.map((folder) => this.directory(folder.slice(length, -1)));
      const files = page.entries.map(({ key, size, modTimeMs }): TreeEntry => {
        return { name: key.slice(length), isDirectory: false, sizeBytes: size, modTimeMs };
      });

      // No path leads to keys with such segments, and ".." would lead a recursive download out of its directory.
      yield [...directories, ...files].filter(({ name }) => !["", ".", ".."].includes(name));
    }
  }

  /** Reads a range of the object that `file` describes. Fails if it has been replaced since. */
  async read(path: Path, { etag }: File, offset: number, length: number): Promise<Buffer> {
    const headers = { range: `bytes=${offset}-${offset + length - 1}`, "if-match": etag };
    const { body } = await this.client.call({ method: "GET", ...path, headers });
    if (body.length !== length) throw new SftpError("failure", "The object could not be read.");
    return body;
  }

  async remove(path: Path): Promise<void> {
    await this.requireFile(path);
    await this.bucketOf(path).delete(path.key);
  }

  /**
   * Renames an object by copying and then deleting it. A crash in between leaves both names, and an object that was
   * replaced meanwhile stays.
   */
  async rename(from: Path, to: Path): Promise<void> {
    const { etag, encryption } = await this.requireFile(from);
    if (to.key === "") throw new SftpError("failure", "A file must be inside a bucket.");
    if (from.bucket === to.bucket && from.key === to.key) return;

    const headers = {
      "x-amz-copy-source": encodeS3(`${from.bucket}/${from.key}`, true),
      "x-amz-copy-source-if-match": etag,
      ...encryption,
    };
    await this.client.callXml({ method: "PUT", ...to, headers }, "CopyObjectResult");
    await this.bucketOf(from).delete(from.key, { headers: { "if-match": etag } });
  }

  /** Creates a bucket, or an empty object whose key ends with a slash. */
  async makeDirectory(path: Path): Promise<void> {
    await this.client.call({ method: "PUT", ...directoryAt(path), body: new Uint8Array(0) });
  }

  /** Removes an empty directory or bucket. */
  async removeDirectory(path: Path): Promise<void> {
    const resource = directoryAt(path);
    if (path.key !== "") {
      const page = await this.bucketOf(path).list({ ...listingOf(path), keysMax: 1, after: prefixOf(path) });
      if (page.entries.length > 0) throw new SftpError("failure", "The directory is not empty.");
    }

    await this.client.call({ method: "DELETE", ...resource });
  }

  /** Describes the object at a path. Throws SftpError if the path is a directory or does not exist. */
  async requireFile(path: Path): Promise<File> {
    const file = await this.file(path);
    if (file !== null) return file;

    // It throws unless the path is a directory.
    await this.stat(path);
    throw new SftpError("unsupported", "It is a directory.");
  }

  private bucketOf({ bucket }: Path): RemoteBucket {
    return new RemoteBucket(this.client, bucket);
  }

  private directory(name: string, modTimeMs = this.client.clock.nowMs()): TreeEntry {
    return { name, isDirectory: true, sizeBytes: 0, modTimeMs };
  }
}

function prefixOf({ key }: Path): string {
  return key === "" ? "" : `${key}/`;
}

function listingOf(path: Path): RemoteListRequest {
  return { scope: "current", prefix: prefixOf(path), encodesKeys: true };
}

function directoryAt(path: Path): { readonly bucket: string; readonly key?: string } {
  if (path.bucket === "") throw new SftpError("permissionDenied", "The root cannot be changed.");
  return path.key === "" ? { bucket: path.bucket } : { bucket: path.bucket, key: prefixOf(path) };
}
