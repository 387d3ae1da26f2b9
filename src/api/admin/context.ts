/** AdminContext is what the admin API works with: the node and its features. `node/ports/front.ts` builds it. */

import type { CautiousTime } from "#base/core/cautious-time.ts";
import type { Activity } from "#base/observe/history/activity.ts";
import type { MetricHistory } from "#base/observe/history/metric-history.ts";
import type { KeyScanProgress, KeyUsage } from "#base/observe/status/key-usage.ts";
import type { TakeoverReport } from "#base/responses/settings.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import type { PolicyTurns } from "#domain/iam/policy/policy-turns.ts";
import type { Principal, RequestOrigin } from "#domain/iam/principal.ts";
import type { TestProvider } from "#domain/iam/provider-test.ts";
import type { StsProviders } from "#domain/iam/sts.ts";
import type { UserRights } from "#domain/object/context/user-rights.ts";
import type { Alerts } from "#features/alerts/alerts.ts";
import type { BatchJobs } from "#features/batch/batch-jobs.ts";
import type { Notifier } from "#features/events/notifier.ts";
import type { Node } from "#features/node.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import type { SiteReplication } from "#features/sites/site-replication.ts";
import type { Tiers } from "#features/tiers/tiers.ts";
import type { StoreLevel } from "#store/erasure/level/store-level.ts";
import type { HealReports } from "#store/heal/heal-report.ts";
import type { HealSequences } from "#store/heal/heal-sequences.ts";
import type { PoolMoves } from "#store/move/pool-moves.ts";
import type { Resizer } from "#store/move/resizer.ts";
import type { StatusCollector } from "./diagnostics/status-collector.ts";
import type { NodesSeen } from "./nodes-seen.ts";
import type { SpeedTests } from "./speed/speed-tests.ts";

export interface AdminContext {
  readonly node: Node;
  readonly server: ServerFacts;
  /** Null on a single node. */
  readonly nodes: NodesSeen | null;
  /** Stops this process after the response. For "restart" it is started again. */
  readonly control: (action: "restart" | "stop") => void;

  readonly iam: IamStore;
  readonly providers: StsProviders;
  readonly testProvider: TestProvider;
  readonly rightsOf: (principal: Principal, origin: RequestOrigin) => UserRights;
  readonly policyTurns: PolicyTurns;
  readonly config: ConfigStore;

  readonly tiers: Tiers;
  readonly batch: BatchJobs;
  readonly keyScans: KeyScans;
  readonly notifier: Notifier;
  readonly replicator: Replicator;
  readonly sites: SiteReplication;
  readonly alerts: Alerts;

  readonly heals: HealSequences;
  readonly healReports: HealReports;
  readonly moves: PoolMoves;
  readonly resizer: Resizer | null;
  readonly level: StoreLevel;
  /** Applies the commit logs of all nodes. Returns a message for each failure. */
  readonly flushLogs: () => Promise<readonly string[]>;
  readonly timeKeeper: { readonly time: CautiousTime; accept(): Promise<void> };

  readonly status: StatusCollector;
  readonly history: { readonly metrics: MetricHistory; readonly activity: Activity };
  readonly takeover: TakeoverReport;
  readonly speedTests: SpeedTests;
}

/** Scans of the whole store for the uses of master keys. Both methods need a KMS. */
export interface KeyScans {
  usage(signal: AbortSignal): RunningKeyScan;
  /** Moves what uses the named key to the default key, and reports the uses that remain. */
  retire(name: string, signal: AbortSignal): RunningKeyScan;
}

export interface RunningKeyScan {
  /** Changes while the scan runs. */
  readonly progress: KeyScanProgress;
  readonly result: Promise<readonly KeyUsage[]>;
}

/** Facts that do not change while the server runs. */
interface ServerFacts {
  readonly deploymentId: string;
  readonly region: string;
  /** host:port */
  readonly endpoint: string;
  readonly scheme: "http" | "https";
  readonly version: string;
  readonly startedMs: number;
  readonly cores: number;
  readonly isReadOnly: boolean;
}
