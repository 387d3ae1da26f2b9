/**
 * SpreadLeases spreads shards of background work over the nodes, with one lock for each (ADR 0044). The first connected
 * voter of a shard claims its lock. Others claim it when it has been free for a moment, and hand it back when that node
 * asks for it. Two nodes can hold one lease for a moment, so the work must be safe to do twice.
 */
import { crash } from "#base/core/assert.ts";
import { NEVER_ABORTED } from "#base/core/cancellation.ts";
import { Emitter } from "#base/core/emitter.ts";
import type { LockClaim, LockSpec, NodeLocks } from "#base/core/locks.ts";
import { type Peers, peerAt } from "#base/core/peers.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";

const CHECK_MS = 500;
/** How many checks must find a lock free before a node other than the preferred one claims it. */
const FREE_CHECKS = 2;

export interface SpreadLeasesDeps {
  readonly locks: NodeLocks;
  readonly peers: Peers;
  readonly loops: Loops;
}

interface Shard {
  /** Its voters are in order of preference. */
  readonly spec: LockSpec;
  claim: LockClaim | null;
  isHeld: boolean;
  freeChecks: number;
}

export class SpreadLeases<Key> {
  /** Emits when this node acquires a lease. */
  readonly acquisitions = new Emitter();
  private readonly shards = new Map<Key, Shard>();
  private loop: Loop | null = null;

  /** Prepares a lease for each lock in `specs`. This node competes only for the locks on which it votes. */
  constructor(
    specs: ReadonlyMap<Key, LockSpec>,
    private readonly deps: SpreadLeasesDeps,
  ) {
    // One more check at first: a claim that came before this node listened is repeated only after a while.
    for (const [key, spec] of specs) {
      if (!spec.voters.includes(deps.peers.place.number)) continue;
      this.shards.set(key, { spec, claim: null, isHeld: false, freeChecks: -1 });
    }
  }

  /** A signal that aborts when this node loses the lease. Null if it does not hold it now. */
  of(key: Key): AbortSignal | null {
    if (this.deps.peers.others.length === 0) return NEVER_ABORTED;

    const shard = this.shards.get(key);
    return shard?.isHeld === true && shard.claim?.lost.aborted === false ? shard.claim.lost : null;
  }

  start(): void {
    if (this.deps.peers.others.length === 0) return;

    this.loop = this.deps.loops.add({
      name: "leases",
      everyMs: CHECK_MS,
      isAligned: true,
      round: () => this.checkAll(),
    });
    this.loop.start();
  }

  /** Releases all leases. `start` may be called again. */
  stop(): void {
    this.loop?.cancel();
    for (const shard of this.shards.values()) {
      shard.claim?.[Symbol.dispose]();
      shard.freeChecks = 0;
    }
  }

  private checkAll(): void {
    for (const shard of this.shards.values()) this.check(shard);
  }

  private check(shard: Shard): void {
    const { peers, locks } = this.deps;
    const own = peers.place.number;
    const first = shard.spec.voters.find((node) => peerAt(peers, node)?.isConnected !== false);
    const competitors = locks.claimants(shard.spec.name).filter((node) => node !== own);
    shard.freeChecks = competitors.length === 0 ? shard.freeChecks + 1 : 0;

    if (shard.claim === null || shard.claim.lost.aborted) {
      if (first === own || shard.freeChecks >= FREE_CHECKS) this.claim(shard);
      return;
    }

    const mustYield = first !== own && competitors.some((node) => node === first || !shard.isHeld);
    if (mustYield) shard.claim[Symbol.dispose]();
  }

  private claim(shard: Shard): void {
    const claim = this.deps.locks.claim(shard.spec);
    shard.claim = claim;
    shard.isHeld = false;

    claim.granted.then((isGranted) => {
      shard.isHeld = isGranted;
      if (isGranted) this.acquisitions.emit();
    }, crash);
  }
}
