/**
 * SetLeases decides which node scans and scrubs a set: the one that holds the set's lease (ADR 0049). The set's first
 * online node, counting from the set's number, claims it, so that sets spread over the nodes. The others claim it once
 * it has been free for a moment, and hand it back when that node claims it. If two nodes maintain one set, they
 * duplicate work but do no harm.
 */
import { Emitter } from "../core/emitter.ts";
import type { LockClaim, NodeLocks } from "../core/locks.ts";
import { type Peers, peerAt } from "../core/peers.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import { SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import { type Clock, untilBeat } from "../sys/clock.ts";

const POLL_MS = 500;
/** How many polls must find a lease free before a node other than the preferred one claims it. */
const FREE_POLLS = 2;
const NEVER_LOST = new AbortController().signal;

export interface SetLeasesOptions {
  /** All sets of the deployment. */
  readonly sets: readonly ErasureSet[];
  /** The numbers of the nodes that have drives of a set. */
  readonly nodesOf: (set: ErasureSet) => readonly number[];
  readonly locks: NodeLocks;
  readonly peers: Peers;
  readonly clock: Clock;
}

interface SetLease {
  readonly name: string;
  /** In the order in which they claim the lock. */
  readonly voters: readonly number[];
  claim: LockClaim | null;
  isHeld: boolean;
  freePolls: number;
}

export class SetLeases {
  /** Emits when this node gains a set's lease. */
  readonly gains = new Emitter();
  private readonly leases = new Map<ErasureSet, SetLease>();
  private stopTimer: (() => void) | null = null;

  constructor(private readonly options: SetLeasesOptions) {
    const { sets, nodesOf, peers } = options;
    for (const [number, set] of sets.entries()) {
      const nodes = nodesOf(set);
      if (!nodes.includes(peers.place.number)) continue;
      const voters = nodes.map((_, i) => nodes[(number + i) % nodes.length] as number);
      const name = `${SYSTEM_BUCKET}/care/pool-${set.poolIndex}/set-${set.setIndex}`;
      this.leases.set(set, { name, voters, claim: null, isHeld: false, freePolls: 0 });
    }
  }

  /** A signal that aborts when this node loses the set's lease. Null: it does not hold the lease now. */
  of(set: ErasureSet): AbortSignal | null {
    if (this.options.peers.others.length === 0) return NEVER_LOST;
    const lease = this.leases.get(set);
    return lease?.isHeld === true && lease.claim?.lost.aborted === false ? lease.claim.lost : null;
  }

  start(): void {
    if (this.options.peers.others.length === 0) return;
    for (const lease of this.leases.values()) this.poll(lease);
    this.stopTimer = this.options.clock.after(untilBeat(this.options.clock, POLL_MS), () => this.start());
  }
  stop(): void {
    this.stopTimer?.();
    for (const { claim } of this.leases.values()) claim?.[Symbol.dispose]();
  }

  private poll(lease: SetLease): void {
    const { peers, locks } = this.options;
    const own = peers.place.number;
    const first = lease.voters.find((node) => peerAt(peers, node)?.isConnected !== false);
    const contenders = locks.claimants(lease.name).filter((node) => node !== own);
    lease.freePolls = contenders.length === 0 ? lease.freePolls + 1 : 0;
    if (lease.claim?.lost.aborted !== false) {
      if (first === own || lease.freePolls >= FREE_POLLS) this.claim(lease);
    } else if (first !== own && contenders.some((node) => node === first || !lease.isHeld))
      lease.claim[Symbol.dispose]();
  }

  private claim(lease: SetLease): void {
    const claim = this.options.locks.claim({ name: lease.name, purpose: "scanner and scrub", voters: lease.voters });
    lease.claim = claim;
    lease.isHeld = false;
    claim.granted.then(
      (isGranted) => {
        lease.isHeld = isGranted;
        if (isGranted) this.gains.emit();
      },
      (error: unknown) => {
        throw error; // a claim reports failure as a value
      },
    );
  }
}
