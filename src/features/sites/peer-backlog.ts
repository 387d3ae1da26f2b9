/**
 * How far a peer is behind with what it sends to this site. Delete markers and tombstones are kept until no older
 * version is waiting at any peer (ADR 0078).
 */

import type { Clock } from "#base/sys/clock.ts";
import { sumOfVerdicts } from "#features/replication/comparison/comparison-state.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import type { PeerSite } from "./membership.ts";
import type { PeerClient, ResponseOf } from "./peer-protocol.ts";
import { arnOf } from "./site-rules.ts";

const REFRESH_MS = 60_000;
/**
 * A site that was restored from a backup is compared soon after it starts, so the first reports are more frequent. So
 * are the reports while there are differences.
 */
const FREQUENT = { refreshMs: 5_000, reports: 12 };

/**
 * This site's backlog for a peer. Versions that the peer has refused do not count: a lock can refuse one for years, and
 * the tombstones of all other keys would pile up meanwhile.
 */
export async function backlogFor({ status }: Replicator, peer: PeerSite): Promise<ResponseOf<"backlog">> {
  const { targets, isComplete } = await status.lag(null);
  const waiting = targets.filter(({ arn, bucket, pending }) => arn === arnOf(peer, bucket) && pending.count > 0);

  const verdicts = (await status.traffic(null)).flatMap((node) => node.verdicts);
  const { differences } = sumOfVerdicts(verdicts.filter(({ arn, bucket }) => arn === arnOf(peer, bucket)));
  return { isComplete, agesMs: waiting.map((lag) => [lag.bucket, status.ageMs(lag)]), differences };
}

/** The last complete report of one peer. It has ages instead of times, so the peer's clock does not matter. */
export class PeerBacklog {
  /** How many of its versions the peer has found missing or different on this site. */
  differences = 0;
  private reports = 0;
  /** When the report was requested, in ms since 1970; 0 before the first. */
  private reportedMs = 0;
  private agesMs: ReadonlyMap<string, number> = new Map();
  /** The last attempt, whether or not it succeeded. */
  private requestedMs = 0;

  constructor(private readonly clock: Clock) {}

  /** Returns the time, in ms since 1970, up to which the peer has sent all that it had queued for the bucket. */
  sentUntilMs(bucket: string): number {
    return this.reportedMs - (this.agesMs.get(bucket) ?? 0);
  }

  /** Requests a new report, usually once a minute. Throws RemoteError. */
  async refresh(client: PeerClient): Promise<void> {
    const nowMs = this.clock.nowMs();
    const isFrequent = this.reports < FREQUENT.reports || this.differences > 0;
    if (Math.abs(nowMs - this.requestedMs) < (isFrequent ? FREQUENT.refreshMs : REFRESH_MS)) return;
    this.requestedMs = nowMs;

    const { isComplete, agesMs, differences } = await client.call("backlog", {});
    this.reports++;
    this.differences = differences;
    if (!isComplete) return;

    this.reportedMs = nowMs;
    this.agesMs = new Map(agesMs);
  }
}
