/**
 * Locks serialize work on a name. They avoid wasted work and are not needed for correctness: the drives reject
 * conflicting changes (docs/protocol.md). A caller that needs several names acquires them in ascending order.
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

/** A lock between nodes ends so long after its holder renewed it last, in ms. */
export const LEASE_MS = 2_000;

export interface LockWish {
  readonly name: string;
  /** What the lock is for, in words for an operator. */
  readonly purpose: string;
  /** Numbers of the nodes that grant the lock. Every node names the same ones for a name. */
  readonly voters: readonly number[];
}

/** A place in the queue of a lock, and then the lock. Disposing gives up either. */
export interface LockClaim extends Lease {
  /** True when the lock is held. False if the claim was disposed before. */
  readonly granted: Promise<boolean>;
}

export interface GrantedLock {
  readonly name: string;
  readonly purpose: string;
  readonly id: string;
  /** Number of the node that claims it. */
  readonly node: number;
  readonly ageMs: number;
  /** How many nodes must grant it, and the numbers of those that do. */
  readonly quorum: number;
  readonly grantedBy: readonly number[];
}

/** Locks between the nodes of a store (ADR 0049). */
export interface NodeLocks {
  claim(wish: LockWish): LockClaim;
  /** Numbers of the nodes that hold the lock or wait for it. Known only to its voters, and costs no message. */
  claimants(name: string): readonly number[];
  /** What the nodes that answer have granted, the oldest first. */
  list(): Promise<readonly GrantedLock[]>;
}
