/** Adds the progress of healing to the drives that the admin API shows. Source: docs/reference/admin.md §3.6. */

import type { DriveInfo } from "#base/responses/servers.ts";
import type { HealStatus } from "#store/heal/heal-status.ts";

export interface Drive extends DriveInfo {
  readonly uuid?: string;
  readonly totalspace?: number;
  readonly usedspace?: number;
  readonly healing?: boolean | undefined;
  readonly heal_info?: object | undefined;
}

/** Returns the drive's entry with `heal_info` added if it is healing. `nowMs` is ms since the Unix epoch. */
export function withHealInfo(drive: Drive, { drives, buckets }: HealStatus, nowMs: number): Drive {
  const { healing: _, ...plain } = drive;
  const { uuid, endpoint, path, pool_index, set_index, disk_index } = drive;
  const found = drives.find(
    ({ set, position }) => set.poolIndex === pool_index && set.setIndex === set_index && position === disk_index,
  );
  if (found === undefined) return plain;

  const walked = found.isRebuilt ? buckets : [];
  const current = Math.max(0, walked.indexOf(found.bucket));
  const info = {
    id: uuid,
    heal_id: "",
    pool_index,
    set_index,
    disk_index,
    endpoint,
    path,
    started: new Date(nowMs - found.ms),
    last_update: new Date(nowMs),
    retry_attempts: found.retries,
    objects_total_count: found.total,
    objects_total_size: found.totalBytes,
    items_healed: found.done,
    items_failed: found.failed,
    items_skipped: 0,
    bytes_done: found.bytes * found.set.dataShards, // clients compare it with the size of objects
    bytes_failed: 0,
    bytes_skipped: 0,
    objects_healed: found.done,
    objects_failed: found.failed,
    current_bucket: found.bucket,
    current_object: found.key,
    queued_buckets: walked.slice(current),
    healed_buckets: walked.slice(0, current),
    finished: false,
    reason: 0,
  };
  return { ...plain, healing: true, heal_info: info };
}
