/**
 * The sizes of the largest buckets, once a day for the last 30 days. Each day has one document in a ring, so the
 * history never grows and needs no cleanup. Whichever node first finds the day's document missing writes it.
 */
import { z } from "zod";
import { type DocumentStore, documentType } from "#base/core/formats/document-type.ts";
import { mapLimit } from "#base/core/map-limit.ts";

const DAY_MS = 86_400_000;
/** Today, and the 30 days before it. */
const DAYS = 31;
const BUCKETS_MAX = 1000;
const READS_AT_ONCE = 4;

const SNAPSHOT = z.object({ day: z.number(), timeMs: z.number(), sizes: z.array(z.tuple([z.string(), z.number()])) });
type Snapshot = z.output<typeof SNAPSHOT>;

/** @storedFormat */
export const DOCUMENT = documentType({
  name: "config/sherd-history/buckets/<number>.json",
  version: 1,
  schema: SNAPSHOT,
  ifDamaged: "empty",
});

export interface BucketSize {
  readonly bucket: string;
  readonly bytes: number;
}

/** Bucket → pairs of a time and the bucket's bytes at that time, oldest first. */
export type BucketSizes = Map<string, [timeMs: number, bytes: number][]>;

/** Returns a function that stores the sizes unless those of its day are stored already. It throws QuorumError. */
export function bucketSizeRecorder(documents: DocumentStore, measure: () => Promise<readonly BucketSize[]>) {
  let doneDay: number | null = null;

  return async (timeMs: number): Promise<void> => {
    const day = Math.floor(timeMs / DAY_MS);
    if (day === doneDay) return;

    if ((await snapshotOf(documents, day)) === null) {
      const largest = (await measure()).toSorted((a, b) => b.bytes - a.bytes).slice(0, BUCKETS_MAX);
      if (largest.length === 0) return; // there are no buckets yet, or the drives cannot list them

      const snapshot: Snapshot = { day, timeMs, sizes: largest.map(({ bucket, bytes }) => [bucket, bytes]) };
      await DOCUMENT.at(documents, pathOf(day)).change(() => snapshot);
    }
    doneDay = day;
  };
}

/** Returns what is recorded of the last 30 days. Throws QuorumError. */
export async function readBucketSizes(documents: DocumentStore, nowMs: number): Promise<BucketSizes> {
  const days = Array.from({ length: DAYS }, (_, i) => Math.floor(nowMs / DAY_MS) - (DAYS - 1) + i);

  const found: BucketSizes = new Map();
  for (const snapshot of await mapLimit(days, READS_AT_ONCE, (day) => snapshotOf(documents, day))) {
    if (snapshot === null) continue;
    for (const [bucket, bytes] of snapshot.sizes) {
      const points = found.get(bucket) ?? [];
      points.push([snapshot.timeMs, bytes]);
      found.set(bucket, points);
    }
  }
  return found;
}

function pathOf(day: number): string {
  return `config/sherd-history/buckets/${day % DAYS}.json`;
}

/**
 * Reads the snapshot of a day, or returns null if it is missing. A document that is unreadable, or left from an earlier
 * round of the ring, counts as missing.
 */
async function snapshotOf(documents: DocumentStore, day: number): Promise<Snapshot | null> {
  const snapshot = await DOCUMENT.at(documents, pathOf(day)).read();
  return snapshot?.day === day ? snapshot : null;
}
