/** A bucket's quota, beside what the bucket holds. */
import { useQuery } from "@tanstack/react-query";
import type { Quota } from "#base/responses/buckets.ts";
import { quotaBytes } from "../../api/account.ts";
import { admin, adminQuery } from "../../api/admin.ts";
import { Checkbox, FieldError } from "../../ui/fields.tsx";
import { formatBytes } from "../../ui/format.ts";
import { bytesOf, type Size, SizeField, sizeOf } from "../../ui/size-field.tsx";
import { SettingCard } from "./setting-card.tsx";

interface Draft {
  readonly limit: Size;
  /** Whether the person has agreed that this limit stops all uploads. */
  readonly isConfirmed: boolean;
}

export function QuotaCard({ bucket }: { bucket: string }) {
  const query = useQuery(adminQuery("get-bucket-quota", { bucket }));

  const usage = useQuery({ queryKey: ["used-bytes", bucket], queryFn: () => readUsedBytes(bucket) });

  const save = async ({ limit, isConfirmed }: Draft, stored: Quota) => {
    const { data: usedBytes } = await usage.refetch();
    if (isReached(limit, usedBytes) && !isConfirmed)
      throw new FieldError(
        "Limit",
        `The bucket holds ${formatBytes(usedBytes ?? 0)}. Raise the limit, or tick the box.`,
      );

    const size = bytesOf(limit) ?? 0;
    await admin("PUT", "set-bucket-quota", {
      query: { bucket },
      json: { ...stored, quota: size, size, quotatype: "hard" },
    });
  };

  const used = usage.data == null ? "" : `${formatBytes(usage.data)} used, including old versions. `;

  return (
    <SettingCard
      name="bucket-quota"
      title="Quota"
      query={query}
      permission={["admin:SetBucketQuota"]}
      initial={(stored): Draft => ({ limit: sizeOf(quotaBytes(stored), "GiB"), isConfirmed: false })}
      save={save}
    >
      {({ limit, isConfirmed }, set) => (
        <>
          <SizeField
            label="Limit"
            hint={`${used}Empty: no limit.`}
            value={limit}
            onChange={(next) => set({ limit: next, isConfirmed: false })}
          />
          {isReached(limit, usage.data) &&
            (bytesOf(limit) === quotaBytes(query.data) ? (
              <p className="bad">The bucket is full, so every upload fails.</p>
            ) : (
              <Checkbox
                label="Refuse all uploads from now on"
                hint="The bucket holds this much already. Nothing is deleted."
                checked={isConfirmed}
                onChange={(isOn) => set({ limit, isConfirmed: isOn })}
              />
            ))}
        </>
      )}
    </SettingCard>
  );
}

/**
 * Reads the size of a bucket in bytes. Returns null while the bucket has not been counted, and if the person may not
 * see its size.
 */
async function readUsedBytes(bucket: string): Promise<number | null> {
  const { Buckets } = await admin("GET", "accountinfo", { query: { bucket } });
  const info = Buckets?.[0];
  return info?.objectHistogram == null ? null : info.size;
}

function isReached(limit: Size, usedBytes: number | null | undefined): boolean {
  const bytes = bytesOf(limit);
  return bytes !== null && bytes > 0 && bytes <= (usedBytes ?? 0);
}
