/** Derives the replication queue entries of a version. The key index stores them as secondary rows. */
import type { SecondaryRow, TableChange } from "#base/sys/ordered-table.ts";
import { type OutboxState, queueName, queuePosition } from "../xl-meta/outbox-queue.ts";
import {
  dueTimeOf,
  failureOf,
  isOutstanding,
  PURGE_STATUS_KEY,
  parseTargetList,
  STATUS_KEY,
} from "../xl-meta/replication-status.ts";
import { metaSysOf } from "../xl-meta/version-metadata.ts";
import { changedAt } from "../xl-meta/version-stamp.ts";
import { isPurged } from "../xl-meta/version-state.ts";
import type { XlVersion } from "../xl-meta/xl-meta-container.ts";
import type { AnyVersion } from "../xl-meta/xl-meta-version.ts";

export type RowName = Pick<TableChange, "group" | "key">;

const NO_ROWS: readonly SecondaryRow[] = [];

/** The entries of one version. `body`: its decoded fields. `amount`: its size as clients see it, in bytes. */
export function outboxRows(
  { group: bucket, key }: RowName,
  version: XlVersion,
  body: AnyVersion,
  amount: number,
): readonly SecondaryRow[] {
  const metaSys = metaSysOf(body);
  const isTombstone = isPurged(body);
  if (!isTombstone && !metaSys.has(STATUS_KEY)) return NO_ROWS;

  const rows: SecondaryRow[] = [];
  const add = (state: OutboxState, arn: string, dueNs: bigint): void => {
    const position = queuePosition({ dueNs, versionId: body.versionId, key });
    rows.push({ group: queueName({ bucket, state, arn }), key: position, amount });
  };

  for (const [arn, status] of parseTargetList(metaSys.get(isTombstone ? PURGE_STATUS_KEY : STATUS_KEY))) {
    if (!isOutstanding(status)) continue;
    // MinIO's FAILED has no record of a refusal. It usually stands for an outage, so it is sent like PENDING.
    const failure = status === "FAILED" ? failureOf(metaSys, arn) : null;
    if (failure === null) add("pending", arn, dueTimeOf(metaSys, arn) ?? body.modTime);
    else add("failed", arn, failure.timeNs);
  }

  if (isTombstone && rows.length === 0) add("confirmed", "", changedAt(version));
  return rows;
}
