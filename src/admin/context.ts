/** AdminContext holds what the operations of the admin API work with. `node/server.ts` builds it once. */

import type { Alerts } from "../alerts/alerts.ts";
import type { BatchJobs } from "../batch/batch-jobs.ts";
import type { Buckets } from "../bucket/catalog.ts";
import type { Destinations } from "../core/formats/destinations.ts";
import type { NodeLocks } from "../core/locks.ts";
import type { Peers } from "../core/peers.ts";
import type { SharedResult } from "../core/shared-result.ts";
import type { Pools } from "../erasure/pools/pools.ts";
import type { Notifier } from "../events/notifier.ts";
import type { HealReports } from "../heal/heal-report.ts";
import type { HealSequences } from "../heal/heal-sequences.ts";
import type { IamStore } from "../iam/iam-store.ts";
import type { PasswordEnvelope } from "../iam/password-envelope.ts";
import type { Principal, RequestOrigin } from "../iam/principal.ts";
import type { TestProvider } from "../iam/provider-test.ts";
import type { StsProviders } from "../iam/sts.ts";
import type { PoolMoves } from "../move/pool-moves.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { UserRights } from "../object/context/user-rights.ts";
import type { Activity } from "../observe/history/activity.ts";
import type { MetricHistory } from "../observe/history/metric-history.ts";
import type { Observers } from "../observe/live/observers.ts";
import type { Log } from "../observe/log.ts";
import type { StatusSummary } from "../observe/status/status-summary.ts";
import type { Replicator } from "../replication/replicator.ts";
import type { ConfigStore } from "../settings/config-store.ts";
import type { TakeoverReport } from "../settings/takeover-report.ts";
import type { SiteReplication } from "../sites/site-replication.ts";
import type { Clock } from "../sys/clock.ts";
import type { Transport } from "../sys/net/transport.ts";
import type { Rng } from "../sys/rng.ts";
import type { Tiers } from "../tiers/tiers.ts";
import type { NodeSamples } from "./diagnostics/node-samples.ts";
import type { ObjectBytes } from "./diagnostics/object-bytes.ts";
import type { SpeedTests } from "./speed/speed-tests.ts";

export interface AdminContext {
  readonly iam: IamStore;
  readonly rightsOf: (principal: Principal, origin: RequestOrigin) => UserRights;
  readonly envelope: PasswordEnvelope;
  readonly config: ConfigStore;
  readonly buckets: Buckets;
  readonly pools: Pools;
  readonly tiers: Tiers;
  readonly batch: BatchJobs;
  readonly notifier: Notifier;
  readonly objects: ObjectContext;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly server: ServerFacts;
  /** Absent on a single node. */
  readonly nodes?: NodesSeen;
  readonly peers: Peers;
  readonly history: MetricHistory;
  readonly takeover: TakeoverReport;
  readonly observers: Observers;
  readonly status: SharedResult<StatusSummary>;
  readonly activity: Activity;
  readonly alerts: Alerts;
  readonly samples: NodeSamples;
  readonly objectBytes: ObjectBytes;
  readonly speedTests: SpeedTests;
  readonly log: Log;
  readonly nodeLocks: NodeLocks;
  readonly replicator: Replicator;
  readonly sites: SiteReplication;
  readonly heals: HealSequences;
  readonly moves: PoolMoves;
  readonly healReports: HealReports;
  /** Which other deployments a caller may name. */
  readonly destinations: Destinations;
  /** Sends requests to other deployments. */
  readonly transport: Transport;
  readonly providers: StsProviders;
  readonly testProvider: TestProvider;
  /** Stops this process after the response. For "restart" it is started again. */
  readonly control: (action: "restart" | "stop") => void;
}

/** Facts that do not change while the server runs. */
export interface ServerFacts {
  readonly deploymentId: string;
  readonly region: string;
  /** host:port */
  readonly endpoint: string;
  readonly scheme: "http" | "https";
  readonly version: string;
  readonly startedMs: number;
  readonly cores: number;
  readonly standardParity: number;
  readonly reducedParity: number;
}

/** The peers, as this node sees them. */
export interface NodesSeen {
  others(): readonly {
    /** host:port */
    readonly name: string;
    readonly isConnected: boolean;
    /** "" if the peer has not responded yet. */
    readonly version: string;
    /** According to the peer's clock. 0 if it has not responded yet. */
    readonly startedMs: number;
  }[];
  /** Returns the node that has the drive, and the drive's directory there. */
  placeOf(endpoint: string): { readonly node: string; readonly path: string };
}
