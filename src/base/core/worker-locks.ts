/**
 * WorkerLocks serialize work on a name among all processes of this node (ADR 0113). Its first process grants them, so
 * no other node is asked. Like all locks they are not needed for safety: a caller proceeds without a grant if that
 * process is offline, or after WAIT_MS.
 */
import type { Cancellation } from "./cancellation.ts";
import type { Lease, LockClaim, Locks, NodeLocks } from "./locks.ts";
import { nodeOfPeer, onOtherNodes, type Peers, peerAt } from "./peers.ts";
import { processLocks } from "./process-locks.ts";

const WAIT_MS = 10_000;

interface WorkerLocksOptions {
  /** As shown to operators. */
  readonly purpose: string;
  readonly peers: Peers;
  readonly nodeLocks: NodeLocks;
  readonly clock: { after(ms: number, run: () => void): () => void };
}

export class WorkerLocks implements Locks {
  private readonly local = processLocks();

  constructor(private readonly options: WorkerLocksOptions) {}

  async acquire(name: string, signal?: Cancellation): Promise<Lease> {
    const lease = await this.local.acquire(name, signal);
    const claim = await this.claim(name);
    if (claim === null) return lease;

    return {
      lost: claim.lost,
      [Symbol.dispose]() {
        claim[Symbol.dispose]();
        lease[Symbol.dispose]();
      },
    };
  }

  /** Waits for the grant. Null if none is needed, or none comes. */
  private async claim(name: string): Promise<LockClaim | null> {
    const { purpose, peers, nodeLocks, clock } = this.options;
    const first = nodeOfPeer(peers.place.number);
    const isAlone = onOtherNodes(peers).length === peers.others.length;
    if (isAlone || peerAt(peers, first)?.isConnected === false) return null;

    // Clients choose names. The hash bounds their size, and keeps them apart from the names of other locks.
    const claim = nodeLocks.claim({ name: `${purpose} ${Bun.hash(name)}`, purpose, voters: [first] });
    const cancel = clock.after(WAIT_MS, () => claim[Symbol.dispose]());
    const isGranted = await claim.granted;
    cancel();
    return isGranted ? claim : null;
  }
}
