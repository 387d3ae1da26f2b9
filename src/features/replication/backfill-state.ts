/** The progress of a bucket's backfills and resyncs, in a document beside its settings. MinIO ignores the file. */
import { z } from "zod";
import { documentType } from "#base/core/formats/document-type.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import type { Store } from "#store/erasure/store.ts";

const Scan = z.object({
  arn: z.string(),
  /** A backfill queues what the rules select and was never marked. A resync queues all of it again. */
  kind: z.enum(["backfill", "resync"]),
  /** For a backfill the time of its rules in ns; for a resync the client's id. */
  id: z.string(),
  /** Replicas that arrived before this time are queued too. In ms since 1970, like the other times. */
  replicasBeforeMs: z.number(),
  /** Only versions older than this are queued. */
  olderThanMs: z.number().nullable(),
  startedMs: z.number(),
  /** When the last pass reached the end of the bucket. Null during a pass. */
  endedMs: z.number().nullable(),
  /** The last key that was visited. */
  cursor: z.string(),
  /** When to start again from the first key. Null if no further pass is needed. */
  restartMs: z.number().nullable(),
  /** Keys in this pass that could not be read or marked. */
  skippedKeys: z.number(),
  passes: z.number(),
  queued: z.object({ count: z.number(), bytes: z.number() }),
});
export type Scan = z.infer<typeof Scan>;

const STORED = z.object({ created: z.string(), scans: z.array(Scan) });
/**
 * Losing it only repeats the backfill.
 * @storedFormat
 */
export const DOCUMENT = documentType({
  name: "buckets/<bucket>/.sherd-replication.json",
  version: 1,
  schema: STORED,
  ifDamaged: "empty",
});

/** The path of a bucket's backfill and resync progress, relative to `.minio.sys`. */
export function scansPath(bucket: string): string {
  return `buckets/${bucket}/.sherd-replication.json`;
}

export function newScan(fields: Pick<Scan, "arn" | "kind" | "id" | "startedMs"> & Partial<Scan>): Scan {
  const progress = { endedMs: null, cursor: "", skippedKeys: 0, passes: 0, queued: { count: 0, bytes: 0 } };
  return { replicasBeforeMs: 0, olderThanMs: null, restartMs: null, ...progress, ...fields };
}

export async function readScans(store: Store, bucket: Bucket): Promise<readonly Scan[]> {
  return scansIn(await DOCUMENT.at(store, scansPath(bucket.name)).read(), bucket);
}

/**
 * Applies `change` atomically; it may be called several times. Returns the scans as they are afterwards. Throws
 * QuorumError if too few drives respond.
 */
export async function changeScans(
  store: Store,
  bucket: Bucket,
  change: (scans: readonly Scan[]) => readonly Scan[],
): Promise<readonly Scan[]> {
  let result: readonly Scan[] = [];
  await DOCUMENT.at(store, scansPath(bucket.name)).change((stored) => {
    const before = scansIn(stored, bucket);
    result = change(before);

    if (result.length === 0) return "remove";
    if (Bun.deepEquals(before, result)) return "keep";
    return { created: `${bucket.createdNs}`, scans: [...result] };
  });

  return result;
}

/** Returns the stored scans. The document of an earlier bucket with this name counts as empty. */
function scansIn(stored: z.infer<typeof STORED> | null, bucket: Bucket): readonly Scan[] {
  return stored?.created === `${bucket.createdNs}` ? stored.scans : [];
}
