/**
 * ListObjects and ListObjectVersions. Source: docs/reference/s3.md §4.3.
 */

import { compareKeys } from "#base/core/key-order.ts";
import { Pace } from "#base/core/pace.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { expiryOf, hasExpiration } from "#domain/bucket/lifecycle.ts";
import type { ListedKey, ListPage, ListRequest } from "#store/erasure/store.ts";
import { withShownEtags } from "./coding/listed-etags.ts";
import { bucketOf, type ObjectContext } from "./context/context.ts";
import { isPrefix } from "./context/names.ts";
import type {
  ListedObject,
  ListObjectsRequest,
  ListObjectsResult,
  ListVersionsRequest,
  ListVersionsResult,
} from "./context/types.ts";
import { hasObjectLock } from "./object-lock.ts";

/** Keys times lifecycle rules that a listing evaluates without a pause. */
const RULE_CHECKS_A_SLICE = 4000;

/**
 * Returns the name after which a page starts. If the marker is inside a common prefix, the previous page has already
 * shown that prefix, so this page starts after all of it. The ListObjectsV2 parameter `start-after` is not such a
 * marker.
 */
export function behindMarker(
  marker: string,
  { prefix, delimiter }: { readonly prefix: string; readonly delimiter: string },
): string {
  if (delimiter === "" || marker.length <= prefix.length || !marker.startsWith(prefix)) return marker;

  const at = marker.indexOf(delimiter, prefix.length);
  return at < 0 ? marker : marker.slice(0, at + delimiter.length);
}

/**
 * Lists one page. A full page takes milliseconds to collect and as long again to serialize, so listings yield to other
 * work first.
 */
async function pageOf({ clock, store }: ObjectContext, request: ListRequest): Promise<ListPage> {
  await clock.yieldNow();
  request.signal.throwIfAborted();

  const page = await store.list(request);
  if (page.entries.length > 100) await clock.yieldNow();
  return page;
}

/**
 * Returns one page of current objects and common prefixes, in UTF-8 key order. Throws ObjectError if the bucket does
 * not exist, and QuorumError if too few drives respond.
 */
export async function listObjects(ctx: ObjectContext, request: ListObjectsRequest): Promise<ListObjectsResult> {
  const bucket = await bucketOf(ctx, request.bucket);
  if (!isPrefix(request.prefix)) return { objects: [], commonPrefixes: [], isTruncated: false, nextAfter: "" };

  const page = await pageOf(ctx, { ...request, inclusive: false, limit: request.maxKeys, allVersions: false });
  const entries = await alive(ctx, bucket, page.entries);
  const objects = entries.flatMap(({ key, versions }) => versions.map((version) => ({ key, isLatest: true, version })));

  return {
    objects: await withShownEtags(ctx, request.bucket, objects),
    commonPrefixes: page.commonPrefixes,
    isTruncated: page.isTruncated,
    nextAfter: page.next,
  };
}

/**
 * Leaves out expired objects, so that a page can have fewer than `maxKeys`. Common prefixes are shown
 * until their objects are removed. So are objects in buckets with object lock, and replicated keys, because listings
 * do not know which versions are held.
 */
async function alive(ctx: ObjectContext, bucket: Bucket, entries: readonly ListedKey[]): Promise<readonly ListedKey[]> {
  if (!hasExpiration(bucket.lifecycle) || hasObjectLock(bucket)) return entries;

  const now = ctx.time.nowMs();
  const isAlive = ({ key, versions }: ListedKey): boolean => {
    const latest = versions[0];
    if (latest === undefined || latest.isPlaceholder === true) return true;

    const tags = latest.tagging === "" ? null : new Map(new URLSearchParams(latest.tagging));
    const subject = { key, sizeBytes: latest.sizeBytes, tags, modTimeMs: latest.modTimeMs };
    const due = expiryOf(bucket.lifecycle, subject);
    return due === null || due.atMs > now || ctx.hooks.rewritesRemovals(bucket, key);
  };

  const pace = new Pace(ctx.clock);
  const keysASlice = Math.ceil(RULE_CHECKS_A_SLICE / bucket.lifecycle.length);
  const kept: ListedKey[] = [];
  for (let at = 0; at < entries.length; at += keysASlice) {
    if (at > 0) await pace.pause();
    kept.push(...entries.slice(at, at + keysASlice).filter(isAlive));
  }
  return kept;
}

/**
 * Returns one page of versions and delete markers, in key order and newest first within a key. Throws ObjectError if
 * the bucket does not exist, and QuorumError if too few drives respond.
 */
export async function listVersions(ctx: ObjectContext, request: ListVersionsRequest): Promise<ListVersionsResult> {
  const page = await versionsPage(ctx, request);
  return { ...page, versions: await withShownEtags(ctx, request.bucket, page.versions) };
}

async function versionsPage(ctx: ObjectContext, request: ListVersionsRequest): Promise<ListVersionsResult> {
  await bucketOf(ctx, request.bucket);
  const { maxKeys } = request;
  const keyMarker = behindMarker(request.keyMarker, request);
  const versionIdMarker = keyMarker === request.keyMarker ? request.versionIdMarker : "";
  if (!isPrefix(request.prefix)) {
    return { versions: [], commonPrefixes: [], isTruncated: false, nextKeyMarker: "", nextVersionIdMarker: "" };
  }

  const limit = Math.max(maxKeys, 0);
  const inclusive = versionIdMarker !== "";
  const page = await pageOf(ctx, {
    ...request,
    after: keyMarker,
    inclusive,
    limit: inclusive && limit > 0 ? limit + 1 : limit, // the marker's key may have no more versions
    allVersions: true,
  });

  const versions: ListedObject[] = [];
  const prefixes = [...page.commonPrefixes];
  const commonPrefixes: string[] = [];

  const isFull = (): boolean => versions.length + commonPrefixes.length >= limit;

  for (const { key, versions: all } of page.entries) {
    // Keys and common prefixes are merged in order, which determines what fits the page.
    while (prefixes.length > 0 && compareKeys(prefixes[0] as string, key) < 0 && !isFull()) {
      commonPrefixes.push(prefixes.shift() as string);
    }

    const resumeAt = key === keyMarker && inclusive ? all.findIndex((v) => v.versionId === versionIdMarker) + 1 : 0;
    for (const [i, version] of all.entries()) {
      if (i < resumeAt) continue;
      if (isFull()) return cut(versions, commonPrefixes);
      versions.push({ key, isLatest: i === 0, version });
    }
  }

  while (prefixes.length > 0) {
    if (isFull()) return cut(versions, commonPrefixes);
    commonPrefixes.push(prefixes.shift() as string);
  }

  if (page.isTruncated) return cut(versions, commonPrefixes, page.next);
  return { versions, commonPrefixes, isTruncated: false, nextKeyMarker: "", nextVersionIdMarker: "" };
}

function cut(versions: readonly ListedObject[], commonPrefixes: readonly string[], next = ""): ListVersionsResult {
  const last = versions.at(-1);
  const prefix = commonPrefixes.at(-1) ?? "";
  const page = { versions, commonPrefixes, isTruncated: true };

  if (last === undefined || compareKeys(prefix, last.key) > 0) {
    return { ...page, nextKeyMarker: prefix === "" ? next : prefix, nextVersionIdMarker: "" };
  }
  return { ...page, nextKeyMarker: last.key, nextVersionIdMarker: last.version.versionId };
}
