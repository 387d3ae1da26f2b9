/** Adds up what takes the space of a folder or a bucket. It lists page by page. All functions throw ApiError. */
import { orElse } from "./errors.ts";
import { type Entry, listAll } from "./objects.ts";
import { s3Xml } from "./s3.ts";
import type { Query } from "./sign.ts";
import { childrenOf, textOf } from "./xml.ts";

export interface Amount {
  count: number;
  bytes: number;
}

export interface Size {
  readonly files: Amount;
  /** Those of deleted files too. Delete markers take no space, and are not counted. */
  readonly oldVersions: Amount;
}

/** Yields the running totals of the files among `entries`, and of everything in the folders among them. */
export async function* sizeOf(
  bucket: string,
  entries: readonly Pick<Entry, "key" | "kind" | "size">[],
  scope: "current" | "all versions",
  signal: AbortSignal,
): AsyncGenerator<Size> {
  const size: Size = { files: { count: 0, bytes: 0 }, oldVersions: { count: 0, bytes: 0 } };

  const add = (amount: Amount, bytes: number): void => {
    amount.count++;
    amount.bytes += bytes;
  };

  for (const entry of entries) {
    if (entry.kind === "object") add(size.files, entry.size);
  }

  yield structuredClone(size);

  for (const { key: prefix } of entries.filter(({ kind }) => kind === "folder")) {
    const listing = { prefix, isDeep: true, withVersions: scope === "all versions" };
    for await (const page of listAll(bucket, listing, signal)) {
      for (const entry of page) {
        const isFolder = entry.key.endsWith("/") && entry.size === 0;
        if (entry.kind === "object" && !isFolder) add(entry.isLatest ? size.files : size.oldVersions, entry.size);
      }
      yield structuredClone(size);
    }
  }
}

/** A multipart upload that was neither completed nor aborted. */
export interface OpenUpload {
  readonly key: string;
  readonly uploadId: string;
  readonly startedMs: number;
}

/** Yields the unfinished uploads of a bucket, in the order of their keys. */
export async function* openUploadsOf(bucket: string, signal: AbortSignal): AsyncGenerator<OpenUpload> {
  for (let from: Query = {}; ; ) {
    const root = await s3Xml("GET", bucket, { query: { uploads: "", "encoding-type": "url", ...from }, signal });
    for (const upload of childrenOf(root, "Upload")) {
      yield {
        key: decodeURIComponent(textOf(upload, "Key")),
        uploadId: textOf(upload, "UploadId"),
        startedMs: Date.parse(textOf(upload, "Initiated")),
      };
    }

    if (textOf(root, "IsTruncated") !== "true") return;

    from = {
      "key-marker": decodeURIComponent(textOf(root, "NextKeyMarker")),
      "upload-id-marker": textOf(root, "NextUploadIdMarker"),
    };
  }
}

/** Yields the `Part` elements of an upload. */
export async function* partsOf(
  bucket: string,
  { key, uploadId }: Pick<OpenUpload, "key" | "uploadId">,
  signal: AbortSignal,
): AsyncGenerator<Element> {
  for (let marker = "0"; marker !== ""; ) {
    const root = await s3Xml("GET", bucket, { key, query: { uploadId, "part-number-marker": marker }, signal });
    yield* childrenOf(root, "Part");
    marker = textOf(root, "IsTruncated") === "true" ? textOf(root, "NextPartNumberMarker") : "";
  }
}

/** Returns the bytes of an upload's parts, or null if the upload has ended. */
export function bytesOf(bucket: string, upload: OpenUpload, signal: AbortSignal): Promise<number | null> {
  const sum = async (): Promise<number> => {
    let bytes = 0;
    for await (const part of partsOf(bucket, upload, signal)) bytes += Number(textOf(part, "Size"));
    return bytes;
  };
  return orElse(sum(), null, "NoSuchUpload");
}
