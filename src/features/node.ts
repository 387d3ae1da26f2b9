/**
 * Node is what a feature is opened with: the open store, the ways out of the process, and the places where the feature
 * registers its hooks, jobs, metrics and stops. `node/assembly/` builds it, and `node/features/` lists the
 * features. What one feature needs of another is an argument of its `open`.
 */
import type { Codec } from "#base/codec/native.ts";
import type { Emitter } from "#base/core/emitter.ts";
import type { Destinations } from "#base/core/formats/destinations.ts";
import type { NodeLocks } from "#base/core/locks.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Stops } from "#base/core/stops.ts";
import type { Observers } from "#base/observe/live/observers.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loops } from "#base/observe/loops.ts";
import type { Metrics } from "#base/observe/metrics/metrics.ts";
import type { Queues } from "#base/observe/status/queues.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Transport } from "#base/sys/net/transport.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";
import type { PasswordEnvelope } from "#domain/iam/password-envelope.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { ChangeRegister } from "#store/erasure/membership/change-register.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { JobTable } from "#store/jobs/job-table.ts";

export interface Node {
  // ---- who it is

  readonly deploymentId: string;
  /** The value of `x-amz-id-2`. */
  readonly hostId: string;
  /** host:port, as peers and operators name this node. */
  readonly endpoint: string;
  readonly scheme: "http" | "https";
  /** Where the node's own clients reach its S3 port. */
  readonly url: string;
  readonly version: string;

  // ---- the process

  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Log;
  readonly codec: Codec;
  readonly envelope: PasswordEnvelope;
  readonly trust: TrustStore;
  /** Sends requests to other deployments. */
  readonly transport: Transport;
  /** The servers to which users may have this one send requests. */
  readonly destinations: Destinations;
  /** Lets the node's own clients name the address of the user for whom they act. */
  readonly gatewayToken: string;

  // ---- the store

  readonly peers: Peers;
  readonly nodeLocks: NodeLocks;
  readonly pools: Pools;
  /** The numbers of the nodes that have drives of the set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
  /** The drives of this process that are open now. */
  readonly drives: () => readonly { applyWhenIdle(): void }[];
  readonly register: ChangeRegister;
  /** The documents below `config/`, which may be encrypted. */
  readonly documents: ConfigDocuments;
  readonly objects: ObjectContext;

  // ---- where features register

  readonly jobs: JobTable;
  readonly loops: Loops;
  readonly queues: Queues;
  readonly metrics: Metrics;
  readonly observers: Observers;
  /** Emits the names of all buckets, soon after one has changed. What is kept in memory for any other can go. */
  readonly existingBuckets: Emitter<ReadonlySet<string>>;
  /** Emits once, when the ports are open. Background work waits for it. */
  readonly serving: Emitter;
  /** Emits after `serving`, unless the server is read-only. Work that changes something waits for it. */
  readonly working: Emitter;
  readonly stops: Stops;
}
