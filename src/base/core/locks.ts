/**
 * Locks serialize work on a name. They avoid wasted work and are not needed for correctness: the drives reject
 * conflicting changes (docs/internals/protocol.md). A caller that needs several names acquires them in ascending order.
 */
import type { Cancellation } from "./cancellation.ts";

export interface Locks {
  /**
   * Resolves when the caller has the name; disposing the lease releases it. Callers are served in order. If `signal` is
   * cancelled before the caller's turn, its error is thrown.
   */
  acquire(name: string, signal?: Cancellation): Promise<Lease>;
}

export interface Lease extends Disposable {
  /** Aborted when the lock may have passed to another holder. The holder must not start further changes then. */
  readonly lost: AbortSignal;
}

/** A distributed lock expires this many ms after its holder last renewed it. */
export const LEASE_MS = 2_000;
/** The same for a lock that `isStanding`. */
export const STANDING_LEASE_MS = 5_000;

export interface LockSpec {
  readonly name: string;
  /** The purpose of the lock, as shown to operators. */
  readonly purpose: string;
  /** Numbers of the nodes that grant the lock. All nodes must use the same voters for a given name. */
  readonly voters: readonly number[];
  /** Whether every process of these nodes finds the claim among its `claimants`. Default: only the first does. */
  readonly isAnnounced?: boolean;
  /** Some node holds it at all times, also while the cluster is idle. It is renewed less often. Default: no. */
  readonly isStanding?: boolean;
}

/** A position in a lock's queue and, once granted, the lock itself. Disposing it releases either. */
export interface LockClaim extends Lease {
  /** Resolves to true when the lock is granted, or to false if the claim was disposed first. */
  readonly granted: Promise<boolean>;
}

export interface GrantedLock {
  readonly name: string;
  readonly purpose: string;
  readonly id: string;
  /** Number of the node that claims it. */
  readonly node: number;
  readonly ageMs: number;
  /** How many nodes must grant the lock. `grantedBy` lists those that have. */
  readonly quorum: number;
  readonly grantedBy: readonly number[];
}

/** Distributed locks across the nodes of a cluster (ADR 0044). */
export interface NodeLocks {
  claim(spec: LockSpec): LockClaim;
  /** Numbers of the nodes that hold or wait for the lock. Only its voters know this. Sends no RPC. */
  claimants(name: string): readonly number[];
  /** Lists the locks granted by all reachable nodes, oldest first. */
  list(): Promise<readonly GrantedLock[]>;
}
