/**
 * ListMultipartUploads. The drives keep uploads by a hash of their names, so each page lists the folders of all
 * keys, and reads the uploads of its own keys only. Source: docs/reference/s3.md §4.5.
 */
import { compareKeys } from "#base/core/key-order.ts";
import type { UploadState } from "#store/erasure/store.ts";
import { initiatedNsOf } from "#store/erasure/uploads/uploads.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { ObjectError } from "./context/errors.ts";
import type { ListUploadsRequest, ListUploadsResult, UploadInfo } from "./context/types.ts";
import { belongsTo } from "./context/upload-owner.ts";
import { uploadChecksum } from "./multipart.ts";

/** The position of an upload or a common prefix in a listing. A common prefix has the id "". */
interface UploadCursor {
  readonly key: string;
  readonly uploadId: string;
  readonly initiatedNs: bigint;
}

interface Entry extends UploadCursor {
  /** Null for a common prefix. */
  readonly upload: UploadInfo | null;
}

/**
 * Returns a page of a bucket's multipart uploads. Throws ObjectError if the bucket does not exist or the two markers do
 * not fit together. `pause` yields to other requests, and throws if the client has disconnected.
 */
export async function listUploads(
  ctx: ObjectContext,
  request: ListUploadsRequest,
  pause: () => Promise<void>,
): Promise<ListUploadsResult> {
  const { bucket, prefix, keyMarker, uploadIdMarker, maxUploads } = request;
  const owner = await bucketOf(ctx, bucket);
  if (maxUploads === 0) return pageOf([], false);

  const marker = await markerOf(ctx, request);
  let kept: Entry[] = [];

  // Keys come in order, so later ones cannot get into a page that is full. One upload proves a common prefix.
  const skips = (key: string): boolean => {
    if (kept.length > maxUploads) kept = firstOf(kept, maxUploads + 1);
    const last = kept.at(-1);
    if (kept.length > maxUploads && last?.key !== key) return true;
    if (last?.upload === null && key.startsWith(last.key)) return true;

    if (marker?.isOpen === false) return false; // the id may be that of an earlier key, which is refused below
    const group = groupOf(key, request);
    const isBefore = compareKeys(key, keyMarker) < (marker === null ? 1 : 0);
    return isBefore || (group !== null && keyMarker.startsWith(group));
  };

  for await (const state of ctx.store.listUploads(bucket, prefix, pause, skips)) {
    if (!belongsTo(owner, state)) continue;
    const { key, uploadId } = state.ref;
    if (marker !== null && uploadId === uploadIdMarker && key !== keyMarker) throw invalidMarker(uploadIdMarker);

    const entry = entryOf(state, request);
    const isBehind =
      marker === null || entry.upload === null ? compareKeys(key, keyMarker) > 0 : compare(entry, marker) > 0;
    if (!isBehind || (entry.upload === null && keyMarker.startsWith(entry.key))) continue;

    kept.push(entry);
    if (kept.length > 2 * maxUploads + 2) kept = firstOf(kept, maxUploads + 1);
  }

  kept = firstOf(kept, maxUploads + 1);
  return pageOf(kept.slice(0, maxUploads), kept.length > maxUploads);
}

/**
 * The upload that the markers name; null = they name none. It may have ended since the previous page. Its id contains
 * the time when it began, by which the other uploads of the key are ordered.
 */
async function markerOf(
  ctx: ObjectContext,
  request: ListUploadsRequest,
): Promise<(UploadCursor & { readonly isOpen: boolean }) | null> {
  const { bucket, keyMarker: key, uploadIdMarker: uploadId } = request;
  if (key === "" || uploadId === "") return null;

  const open = await ctx.store.openUpload(bucket, key, uploadId);
  const initiatedNs = open?.initiatedNs ?? initiatedNsOf(uploadId);
  if (initiatedNs === null) throw invalidMarker(uploadId);
  return { key, uploadId, initiatedNs, isOpen: open !== null };
}

function invalidMarker(argumentValue: string): ObjectError {
  return new ObjectError("InvalidArgument", "Invalid uploadId marker", {
    argumentName: "upload-id-marker",
    argumentValue,
  });
}

function groupOf(key: string, { prefix, delimiter }: ListUploadsRequest): string | null {
  const cut = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
  return cut < 0 ? null : key.slice(0, cut + delimiter.length);
}

function entryOf(state: UploadState, request: ListUploadsRequest): Entry {
  const { key, uploadId } = state.ref;
  const group = groupOf(key, request);
  if (group === null) return { key, uploadId, initiatedNs: state.initiatedNs, upload: uploadInfo(state) };
  return { key: group, uploadId: "", initiatedNs: 0n, upload: null };
}

/** Orders by key. Uploads of one key are ordered by their beginning, and by their ids if they began together. */
function compare(a: UploadCursor, b: UploadCursor): number {
  if (a.key !== b.key) return compareKeys(a.key, b.key);
  if (a.initiatedNs !== b.initiatedNs) return a.initiatedNs < b.initiatedNs ? -1 : 1;
  if (a.uploadId !== b.uploadId) return a.uploadId < b.uploadId ? -1 : 1;
  return 0;
}

/** The first `count` entries in order, each of them once. */
function firstOf(entries: Entry[], count: number): Entry[] {
  const isNew = (entry: Entry, i: number): boolean => i === 0 || compare(entries[i - 1] as Entry, entry) !== 0;
  return entries.sort(compare).filter(isNew).slice(0, count);
}

function pageOf(entries: readonly Entry[], isTruncated: boolean): ListUploadsResult {
  const { key, uploadId } = entries.at(-1) ?? { key: "", uploadId: "" };
  return {
    uploads: entries.flatMap(({ upload }) => upload ?? []),
    commonPrefixes: entries.flatMap((entry) => (entry.upload === null ? entry.key : [])),
    isTruncated,
    nextKeyMarker: isTruncated || uploadId !== "" ? key : "", // the last page also names its last upload
    nextUploadIdMarker: uploadId,
  };
}

function uploadInfo(state: UploadState): UploadInfo {
  const declared = uploadChecksum(state);
  return {
    key: state.ref.key,
    uploadId: state.ref.uploadId,
    initiatedNs: state.initiatedNs,
    internal: state.metaSys,
    storageClass: state.metaUsr.get("x-amz-storage-class") ?? "STANDARD",
    checksumAlgorithm: declared?.algorithm ?? null,
    checksumType: declared?.type ?? null,
  };
}
