/** What an administrator needs to know before a tier is added or removed, and how much each one holds. */

import type { Cancellation } from "#base/core/cancellation.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { Bucket, Buckets } from "#domain/bucket/catalog.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { listVersions } from "./survey.ts";
import type { TierClient } from "./tier-client.ts";

export interface ClassUsage {
  bytes: number;
  versions: number;
  /** The versions that are the latest of their key. */
  objects: number;
}

/** Writes, reads and deletes an object of one byte. Throws RemoteError if a request fails. */
export async function probeTier(client: TierClient, rng: Rng): Promise<void> {
  const name = `probe-${rng.uuid()}`;
  const source = { stream: (sink: ByteSink) => sink.write(Uint8Array.of(0)) };
  const remote = { name, versionId: await client.write(name, source, 1) };

  try {
    await client.read(remote, 1, { write: () => Promise.resolve() }, [0, 1]);
  } finally {
    await client.remove(remote);
  }
}

/** Whether there is no object below the tier's prefix. Throws RemoteError if a request fails. */
export async function isTierEmpty(client: TierClient): Promise<boolean> {
  const first = await client.list().next();
  return first.done === true;
}

/** Returns a bucket with an enabled rule that moves objects to the tier, or null. `only`: a bucket, or "" for all. */
export async function bucketFilling(buckets: Buckets, tier: string, only: string): Promise<string | null> {
  const fills = ({ lifecycle }: Bucket): boolean =>
    lifecycle.some(({ isEnabled, transitions }) => isEnabled && transitions.some((to) => to.tier === tier));

  for await (const { settings } of buckets.list((name) => only === "" || name === only)) {
    if (settings !== null && fills(settings)) return settings.name;
  }
  return null;
}

/**
 * Counts the versions of these tiers and storage classes in the key index. The result is in the order of `names`.
 * Throws QuorumError if too few drives respond.
 */
export async function usageByClass(
  objects: ObjectContext,
  names: readonly string[],
  signal: Cancellation,
): Promise<ReadonlyMap<string, ClassUsage>> {
  const usages = new Map(names.map((name) => [name, { bytes: 0, versions: 0, objects: 0 }]));

  for await (const page of listVersions({ objects, bucket: "", signal })) {
    for (const { version, isLatest } of page) {
      const usage = usages.get(version.storageClass);
      if (usage === undefined) continue;

      usage.bytes += version.sizeBytes;
      usage.versions++;
      usage.objects += Number(isLatest);
    }
  }
  return usages;
}
