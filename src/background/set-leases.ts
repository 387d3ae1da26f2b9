/**
 * SetLeases decides which node scans and scrubs a set: the one that holds the set's lock (ADR 0049). The first node of
 * the set that answers, counted from the number of the set, claims it, so that sets spread over the nodes. The others
 * claim it when nobody has for a moment, and give it back when that node asks for it. Two nodes that care for one set
 * do double work and no harm.
 */
import { Emitter } from "../core/emitter.ts";
import type { LockClaim, NodeLocks } from "../core/locks.ts";
import { type Peers, peerAt } from "../core/peers.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import { SYSTEM_BUCKET } from "../storage/drive/paths.ts";
import { type Clock, untilBeat } from "../sys/clock.ts";

const LOOK_MS = 500;
/** Looks that find a lock free, until a node claims it that is not the first. */
const FREE_LOOKS = 2;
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

interface Share {
  readonly name: string;
  /** In the order in which they claim the lock. */
  readonly voters: readonly number[];
  claim: LockClaim | null;
  isHeld: boolean;
  freeLooks: number;
}

export class SetLeases {
  /** Emits when this node begins to care for a set. */
  readonly gains = new Emitter();
  private readonly shares = new Map<ErasureSet, Share>();
  private stopTimer: (() => void) | null = null;

  constructor(private readonly options: SetLeasesOptions) {
    const { sets, nodesOf, peers } = options;
    for (const [number, set] of sets.entries()) {
      const nodes = nodesOf(set);
      if (!nodes.includes(peers.place.number)) continue;
      const voters = nodes.map((_, i) => nodes[(number + i) % nodes.length] as number);
      const name = `${SYSTEM_BUCKET}/care/pool-${set.poolIndex}/set-${set.setIndex}`;
      this.shares.set(set, { name, voters, claim: null, isHeld: false, freeLooks: 0 });
    }
  }

  /** A signal that aborts when this node stops caring for the set. Null: it does not care for it now. */
  of(set: ErasureSet): AbortSignal | null {
    if (this.options.peers.others.length === 0) return NEVER_LOST;
    const share = this.shares.get(set);
    return share?.isHeld === true && share.claim?.lost.aborted === false ? share.claim.lost : null;
  }

  start(): void {
    if (this.options.peers.others.length === 0) return;
    for (const share of this.shares.values()) this.look(share);
    this.stopTimer = this.options.clock.after(untilBeat(this.options.clock, LOOK_MS), () => this.start());
  }
  stop(): void {
    this.stopTimer?.();
    for (const { claim } of this.shares.values()) claim?.[Symbol.dispose]();
  }

  private look(share: Share): void {
    const { peers, locks } = this.options;
    const own = peers.place.number;
    const first = share.voters.find((node) => peerAt(peers, node)?.isConnected !== false);
    const rivals = locks.claimants(share.name).filter((node) => node !== own);
    share.freeLooks = rivals.length === 0 ? share.freeLooks + 1 : 0;
    if (share.claim?.lost.aborted !== false) {
      if (first === own || share.freeLooks >= FREE_LOOKS) this.claim(share);
    } else if (first !== own && rivals.some((node) => node === first || !share.isHeld)) share.claim[Symbol.dispose]();
  }

  private claim(share: Share): void {
    const claim = this.options.locks.claim({ name: share.name, purpose: "scanner and scrub", voters: share.voters });
    share.claim = claim;
    share.isHeld = false;
    claim.granted.then(
      (isGranted) => {
        share.isHeld = isGranted;
        if (isGranted) this.gains.emit();
      },
      (error: unknown) => {
        throw error; // a claim answers with a value
      },
    );
  }
}
