/** What `sherd status` reports about the settings of buckets. */
import { counted } from "#base/core/formats/counted.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { BucketCatalog } from "#domain/bucket/catalog.ts";
import { quotaBytes } from "#domain/bucket/quota.ts";
import { usageOfEach } from "#store/erasure/list/bucket-usage.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";

const NAMED_MAX = 5;

/**
 * Returns one finding for all quotas that admit every write because their bucket's usage is unknown, or none. The
 * finding does not change the store's state, because no data is at risk. Throws QuorumError if the buckets or
 * their settings cannot be read.
 */
export async function quotaFindings(pools: Pools, buckets: Pick<BucketCatalog, "list">): Promise<Finding[]> {
  if (pools.options.isReadOnly === true) return [];

  const limited: string[] = [];
  for await (const { name, settings } of buckets.list()) {
    if (settings !== null && quotaBytes(settings.metadata.documents.quota) !== null) limited.push(name);
  }

  const measured = new Set((await usageOfEach(pools, limited)).buckets.map(({ bucket }) => bucket));
  const unenforced = limited.filter((name) => !measured.has(name));
  if (unenforced.length === 0) return [];

  return [
    {
      state: "safe",
      headline: "A bucket quota is not being enforced.",
      text: `The quota of ${namesOf(unenforced)} is not being enforced, because the usage is unknown.`,
      action: "Wait until the drives are indexed, and fix any drive or path that this status names.",
    },
  ];
}

/** Returns one finding for all buckets whose settings this process has found damaged, or none. */
export async function damagedSettingsFindings(buckets: Pick<BucketCatalog, "stillDamaged">): Promise<Finding[]> {
  const damaged = await buckets.stillDamaged();
  if (damaged.length === 0) return [];

  return [
    {
      state: "degraded",
      headline: "The settings of a bucket are damaged.",
      text: `The settings of ${namesOf(damaged)} are damaged, so requests of all users but root can fail.`,
      action: "As root, copy the objects out, delete the bucket, and create it again.",
    },
  ];
}

function namesOf(buckets: readonly string[]): string {
  const names = buckets.slice(0, NAMED_MAX).join(", ");
  return buckets.length > NAMED_MAX ? `${names} and ${counted(buckets.length - NAMED_MAX, "other bucket")}` : names;
}
