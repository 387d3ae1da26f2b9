/** Reports the quotas that admit every write, because the usage of their buckets is unknown. */
import { counted } from "#base/core/formats/counted.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import type { BucketCatalog } from "#domain/bucket/catalog.ts";
import { quotaBytes } from "#domain/bucket/quota.ts";
import { usageOfEach } from "#store/erasure/list/bucket-usage.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";

const NAMED_MAX = 5;

/**
 * Returns one finding for all such quotas, or none. The finding does not change the store's state, because no data is
 * at risk. Throws QuorumError if the buckets or their settings cannot be read.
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

  const names = unenforced.slice(0, NAMED_MAX).join(", ");
  const others = unenforced.length > NAMED_MAX ? ` and ${counted(unenforced.length - NAMED_MAX, "other bucket")}` : "";
  return [
    {
      state: "safe",
      headline: "A bucket quota is not being enforced.",
      text: `The quota of ${names}${others} is not being enforced, because the usage is unknown.`,
      action: "Wait until the drives are indexed, and fix any drive or path that this status names.",
    },
  ];
}
