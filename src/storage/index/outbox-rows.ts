/** Derives the replication queue entries of a key from its xl.meta. The key index stores them as secondary rows. */
import type { SecondaryRow } from "../../sys/ordered-table.ts";
import { type QueueState, queueName, queuePosition } from "../xl-meta/outbox-queue.ts";
import {
  dueTimeOf,
  failureOf,
  isOutstanding,
  PURGE_STATUS_KEY,
  parseTargetList,
  STATUS_KEY,
} from "../xl-meta/replication-status.ts";
import { changedAt } from "../xl-meta/version-stamp.ts";
import { isPurged } from "../xl-meta/version-state.ts";
import type { SummaryCache } from "../xl-meta/version-summary.ts";
import type { XlMeta } from "../xl-meta/xl-meta.ts";
import { decodedVersion, type XlVersion } from "../xl-meta/xl-meta-container.ts";

const MARKS = ["=PENDING", "=FAILED", "purgestatus"].map((text) => Buffer.from(text));

/** Returns undefined if the key has no entries. Throws FormatError if a marked version cannot be decoded. */
export function outboxRows(
  { group: bucket, key }: { readonly group: string; readonly key: string },
  meta: XlMeta,
  summaries: SummaryCache,
): SecondaryRow[] | undefined {
  let rows: SecondaryRow[] | undefined;
  for (const version of meta.versions) {
    if (version.header.isFreeVersion || !mayBeQueued(version)) continue;
    const body = decodedVersion(version);
    if (body.type === 3) continue;
    const isTombstone = isPurged(body);
    const add = (state: QueueState, arn: string, dueNs: bigint): void => {
      rows ??= [];
      rows.push({
        group: queueName({ bucket, state, arn }),
        key: queuePosition({ dueNs, versionId: body.versionId, key }),
        amount: isTombstone ? 0 : summaries.of(version).summary.sizeBytes,
      });
    };
    let isConfirmed = isTombstone;
    for (const [arn, status] of parseTargetList(body.metaSys.get(isTombstone ? PURGE_STATUS_KEY : STATUS_KEY))) {
      if (!isOutstanding(status)) continue;
      isConfirmed = false;
      // MinIO's FAILED has no record of a refusal. It usually stands for an outage, so it is sent like PENDING.
      const failure = status === "FAILED" ? failureOf(body.metaSys, arn) : null;
      if (failure === null) add("pending", arn, dueTimeOf(body.metaSys, arn) ?? body.modTime);
      else add("failed", arn, failure.timeNs);
    }
    if (isConfirmed) add("confirmed", "", changedAt(version));
  }
  return rows;
}

/** Avoids decoding: a key can have thousands of versions, and most buckets are not replicated. */
function mayBeQueued({ body, decoded }: XlVersion): boolean {
  if (decoded != null) return decoded.type !== 3 && (decoded.metaSys.has(STATUS_KEY) || isPurged(decoded));
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  return MARKS.some((mark) => bytes.includes(mark));
}
