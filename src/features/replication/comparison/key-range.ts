/**
 * The call by which a source compares a range of keys with a sherd target (ADR 0080). The source sends its hash of the
 * range, and gets the target's versions only if the target's hash differs. Both read nothing but their key indexes.
 */

import { z } from "zod";
import type { Cancellation } from "#base/core/cancellation.ts";
import { validated } from "#base/core/formats/validated.ts";
import { compareKeys } from "#base/core/key-order.ts";
import type { RemoteClient } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { isDisplacedId } from "#domain/object/context/null-versions.ts";
import { isPlaceholder, type ListedKey, type ListedVersion, type ListPage } from "#store/erasure/store.ts";

/** The sub-resource of a bucket that selects the call. */
export const RANGE_QUERY = "x-sherd-range";
/** A call costs the target one page of a listing, however wide its range is. */
const RANGE_KEYS = 500;
/** A range ends early with the key that passes this number. It keeps a response at a few MiB. */
const RANGE_VERSIONS = 20_000;
const TIMEOUT_MS = 30_000;

export interface RangeRequest {
  readonly prefix: string;
  /** The range is the keys above `after`, up to and including `last`. If both are "", nothing is listed. */
  readonly after: string;
  readonly last: string;
  /** See `hashOf`. */
  readonly hash: string;
  readonly wantsLifecycle: boolean;
}

const ROW = z.object({
  /** See `identityOf`. */
  id: z.string(),
  modTimeMs: z.number(),
  isDeleteMarker: z.boolean(),
  sizeBytes: z.number(),
  /** See `tagsDigest`. */
  tags: z.string(),
});
export type RangeRow = z.infer<typeof ROW>;

const RESPONSE = z.object({
  /** The target's time, and when its responding process started. In ms since 1970, by the target's clock. */
  nowMs: z.number(),
  startedMs: z.number(),
  /** The response covers the range up to this key. It is below the requested one if the target has more keys. */
  last: z.string(),
  /** Versions are newest first. Null if the hashes are equal. */
  keys: z.array(z.object({ key: z.string(), rows: z.array(ROW) })).nullable(),
  /** The bucket's lifecycle document, if it was asked for and the hashes differ. "" if there is none. */
  lifecycle: z.string().nullable(),
});
export type RangeResponse = z.infer<typeof RESPONSE>;

/** Lists the keys of the next range with all their versions. Throws QuorumError. */
export async function listRange(
  { store }: ObjectContext,
  from: { readonly bucket: string; readonly prefix: string; readonly after: string; readonly signal: Cancellation },
): Promise<Pick<ListPage, "entries" | "isTruncated" | "next">> {
  const page = await store.list({ ...from, delimiter: "", inclusive: false, allVersions: true, limit: RANGE_KEYS });

  let versions = 0;
  for (const [at, entry] of page.entries.entries()) {
    versions += entry.versions.length;
    if (versions > RANGE_VERSIONS) {
      return { entries: page.entries.slice(0, at + 1), isTruncated: true, next: entry.key };
    }
  }

  return page;
}

/** Names a version alike on all sites. A null version has another id on a site that has displaced it (ADR 0078). */
export function identityOf({ versionId, modTimeMs }: ListedVersion): string {
  return versionId === "null" || isDisplacedId(versionId) ? `null@${modTimeMs}` : versionId;
}

/** Hashes tags, so that their order and encoding do not matter. */
export function tagsDigest(tagging: string): string {
  if (tagging === "") return "";

  const tags = new URLSearchParams(tagging);
  tags.sort();
  return Bun.hash.xxHash64(tags.toString()).toString(36);
}

/**
 * Hashes the keys, version ids and tags of a range. ETags and storage classes are left out, because encryption and
 * tiers differ by site.
 */
export function hashOf(entries: readonly ListedKey[]): string {
  const lines = entries.map(({ key, versions }) => [
    key,
    versions.map((version) => `${identityOf(version)} ${tagsDigest(version.tagging)}`),
  ]);
  return Bun.hash.xxHash3(JSON.stringify(lines)).toString(36);
}

/**
 * Answers a source's request to compare a range of keys. `uptimeMs` is the uptime of this process. Throws QuorumError
 * if the range cannot be listed.
 */
export async function describeRange(
  objects: ObjectContext,
  bucket: Bucket,
  request: RangeRequest & { readonly uptimeMs: number; readonly signal: Cancellation },
): Promise<RangeResponse> {
  const { prefix, after, signal } = request;
  const nowMs = objects.clock.nowMs();
  const equal = { nowMs, startedMs: nowMs - request.uptimeMs, last: request.last, keys: null, lifecycle: null };
  if (compareKeys(request.last, after) <= 0) return equal;

  const page = await listRange(objects, { bucket: bucket.name, prefix, after, signal });
  const last = page.isTruncated && compareKeys(page.next, request.last) < 0 ? page.next : request.last;
  const entries = page.entries.filter((entry) => compareKeys(entry.key, last) <= 0 && !isPlaceholder(entry));
  if (last === request.last && hashOf(entries) === request.hash) return equal;

  const keys = entries.map(({ key, versions }) => ({ key, rows: versions.map(rowOf) }));
  const lifecycle = request.wantsLifecycle ? Buffer.from(bucket.metadata.documents.lifecycle).toString() : null;
  return { ...equal, last, keys, lifecycle };
}

function rowOf(version: ListedVersion): RangeRow {
  const { modTimeMs, isDeleteMarker, sizeBytes, tagging } = version;
  return { id: identityOf(version), modTimeMs, isDeleteMarker, sizeBytes, tags: tagsDigest(tagging) };
}

/**
 * Asks the target to compare a range of keys. Throws RemoteError, with the code BadResponse if the server does not know
 * the call.
 */
export async function requestRange(
  client: RemoteClient,
  bucket: string,
  request: RangeRequest & { readonly signal: AbortSignal; readonly timeoutMs?: number },
): Promise<RangeResponse> {
  const { prefix, after, last, hash, signal, timeoutMs = TIMEOUT_MS } = request;
  // Other servers take the request for a listing, which `max-keys` keeps short.
  const query = { [RANGE_QUERY]: "", prefix, after, last, hash, rules: `${request.wantsLifecycle}`, "max-keys": "1" };
  const { body } = await client.call({ method: "GET", bucket, query, signal, timeoutMs });

  const response = responseIn(body);
  if (response === null) throw new RemoteError("BadResponse", `${client.host} is not sherd`);

  const advances = compareKeys(response.last, after) > 0 && compareKeys(response.last, last) < 0;
  if (response.last !== last && !advances) throw new RemoteError("BadResponse", `${client.host} sent another range`);
  return response;
}

function responseIn(body: Buffer): RangeResponse | null {
  try {
    return validated(RESPONSE, JSON.parse(body.toString()));
  } catch {
    return null;
  }
}
