/**
 * ObjectTree shows the S3 API as a tree of files: buckets are the directories of the root, and slashes in keys separate
 * the directories below. Throws SftpError and RemoteError.
 */
import { posix } from "node:path";
import { allChildren, firstChild, textOf, type XmlElement } from "../core/formats/xml.ts";
import { encodeS3 } from "../core/sigv4.ts";
import type { RemoteClient } from "../remote/client.ts";
import { isMissing, isRefusal } from "../remote/errors.ts";
import { SftpError } from "./errors.ts";

/** An empty bucket is the root, and an empty key the bucket itself. */
export interface Path {
  readonly bucket: string;
  readonly key: string;
}

export interface Entry {
  readonly name: string;
  readonly isDirectory: boolean;
  readonly sizeBytes: number;
  readonly modTimeMs: number;
}
export interface File extends Entry {
  readonly etag: string;
}

/** Resolves a client's path. Relative ones begin at the root. */
export function pathOf(text: string): Path {
  const [bucket = "", ...rest] = posix.resolve("/", text).slice(1).split("/");
  return { bucket, key: rest.join("/") };
}

export class ObjectTree {
  constructor(private readonly client: RemoteClient) {}

  /** Returns null if there is no object with this key. */
  async file(path: Path): Promise<File | null> {
    if (path.key === "") return null;
    try {
      const { headers } = await this.client.call({ method: "HEAD", ...path });
      const [sizeBytes, modTimeMs] = [
        Number(headers.get("content-length")),
        Date.parse(headers.get("last-modified") ?? ""),
      ];
      return { name: path.key, isDirectory: false, sizeBytes, modTimeMs, etag: headers.get("etag") ?? "" };
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }

  /** An object hides a directory of the same name. */
  async stat(path: Path): Promise<Entry> {
    let denial: unknown = null;
    const unlessDenied = (error: unknown): null => {
      if (!isRefusal(error, 403)) throw error;
      denial = error;
      return null;
    };
    const file = await this.file(path).catch(unlessDenied);
    if (file !== null) return file;
    if (path.bucket === "") return this.directory("/");
    const page = await this.page(path, { "max-keys": "1" }).catch(unlessDenied);
    // A user who may only write, or only use a prefix, must still be able to enter the bucket.
    if (path.key === "" || (page !== null && firstChild(page, "Contents") !== undefined))
      return this.directory(path.key);
    throw (page === null ? denial : null) ?? new SftpError("noSuchFile", "No such file or directory.");
  }

  /** Yields the entries of a directory, a page at a time. */
  async *list(path: Path): AsyncGenerator<Entry[]> {
    if (path.bucket === "") {
      const { xml } = await this.client.callXml({ method: "GET", path: "/" }, "ListAllMyBucketsResult");
      const buckets = allChildren(firstChild(xml, "Buckets") ?? xml, "Bucket");
      yield buckets.map((one) =>
        this.directory(textOf(one, "Name") ?? "", Date.parse(textOf(one, "CreationDate") ?? "")),
      );
      return;
    }
    const nameOf = (element: XmlElement, field: string): string =>
      decodeURIComponent((textOf(element, field) ?? "").replaceAll("+", " ")).slice(prefixOf(path).length);
    let token: string | undefined;
    do {
      const page = await this.page(path, { delimiter: "/", "continuation-token": token });
      const directories = allChildren(page, "CommonPrefixes").map((one) =>
        this.directory(nameOf(one, "Prefix").slice(0, -1)),
      );
      const files = allChildren(page, "Contents").map((one) => ({
        ...{ name: nameOf(one, "Key"), isDirectory: false, sizeBytes: Number(textOf(one, "Size")) },
        modTimeMs: Date.parse(textOf(one, "LastModified") ?? ""),
      }));
      // No path leads to keys with such segments, and ".." would lead a recursive download out of its directory.
      yield [...directories, ...files].filter(({ name }) => !["", ".", ".."].includes(name));
      token = textOf(page, "NextContinuationToken") || undefined;
    } while (token !== undefined);
  }

  /** Reads a range of the object that `file` describes. Fails if it has been replaced since. */
  async read(path: Path, { etag }: File, offset: number, length: number): Promise<Buffer> {
    const headers = { range: `bytes=${offset}-${offset + length - 1}`, "if-match": etag };
    const { body } = await this.client.call({ method: "GET", ...path, headers });
    if (body.length !== length) throw new SftpError("failure", "The object could not be read.");
    return body;
  }

  async remove(path: Path): Promise<void> {
    await this.demandFile(path);
    await this.client.call({ method: "DELETE", ...path });
  }

  /** Copies, then deletes. A crash in between leaves both names, and an object that was replaced meanwhile stays. */
  async rename(from: Path, to: Path): Promise<void> {
    const { etag } = await this.demandFile(from);
    if (to.key === "") throw new SftpError("failure", "A file must be inside a bucket.");
    if (from.bucket === to.bucket && from.key === to.key) return;
    const headers = {
      "x-amz-copy-source": encodeS3(`${from.bucket}/${from.key}`, true),
      "x-amz-copy-source-if-match": etag,
    };
    await this.client.callXml({ method: "PUT", ...to, headers }, "CopyObjectResult");
    await this.client.call({ method: "DELETE", ...from, headers: { "if-match": etag } });
  }

  /** Creates a bucket, or an empty object whose key ends with a slash. */
  async makeDirectory(path: Path): Promise<void> {
    await this.client.call({ method: "PUT", ...directoryAt(path), body: new Uint8Array(0) });
  }

  /** Removes an empty directory or bucket. */
  async removeDirectory(path: Path): Promise<void> {
    const resource = directoryAt(path);
    if (path.key !== "") {
      const page = await this.page(path, { "max-keys": "1", "start-after": prefixOf(path) });
      if (firstChild(page, "Contents") !== undefined) throw new SftpError("failure", "The directory is not empty.");
    }
    await this.client.call({ method: "DELETE", ...resource });
  }

  /** Throws unless the path is an object. */
  async demandFile(path: Path): Promise<File> {
    const file = await this.file(path);
    if (file !== null) return file;
    await this.stat(path);
    throw new SftpError("unsupported", "It is a directory.");
  }

  private async page(path: Path, more: Record<string, string | undefined>): Promise<XmlElement> {
    const query = { "list-type": "2", "encoding-type": "url", prefix: prefixOf(path), ...more };
    return (await this.client.callXml({ method: "GET", bucket: path.bucket, query }, "ListBucketResult")).xml;
  }

  private directory(name: string, modTimeMs = this.client.clock.nowMs()): Entry {
    return { name, isDirectory: true, sizeBytes: 0, modTimeMs };
  }
}

function prefixOf({ key }: Path): string {
  return key === "" ? "" : `${key}/`;
}

function directoryAt(path: Path): { readonly bucket: string; readonly key?: string } {
  if (path.bucket === "") throw new SftpError("permissionDenied", "The root cannot be changed.");
  return path.key === "" ? { bucket: path.bucket } : { bucket: path.bucket, key: prefixOf(path) };
}
