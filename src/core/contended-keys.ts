/**
 * ContendedKeys: the keys of a set at which writes of this node have lately met writes of other nodes. Writes of such a
 * key queue for its lock between nodes, instead of refusing each other (ADR 0049). A write that does not get the lock
 * soon goes on without it.
 */
import { Generations } from "./generations.ts";
import { LEASE_MS, type NodeLocks } from "./locks.ts";

interface Clock {
  elapsedMs(): number;
  after(ms: number, run: () => void): () => void;
}

/** How long a key counts as contended, in ms. */
const CONTENDED_MS = 10_000;
/** How long a write waits for the lock, in ms. */
const WAIT_MS = 250;
const KEYS_MAX = 1_024;
const CLAIMS_MAX = 64;

export class ContendedKeys {
  /** By name: the time in which writes take the lock. */
  private readonly keys = new Generations<{ readonly fromMs: number; readonly untilMs: number }>(KEYS_MAX);
  private readonly claimed = new Set<string>();

  /** `voters`: the numbers of the nodes that have drives of the set. */
  constructor(
    private readonly locks: NodeLocks,
    private readonly voters: readonly number[],
    private readonly clock: Clock,
  ) {}

  /** Called when a write of the key was refused because of another one. */
  note(name: string): void {
    this.keys.set(name, { fromMs: this.keys.peek(name)?.fromMs ?? 0, untilMs: this.clock.elapsedMs() + CONTENDED_MS });
  }

  /**
   * True if a write of the key should take the lock, and this node has not claimed it yet. A node that writes without a
   * pause is never refused, so it also takes the lock when it sees that others claim it.
   */
  wantsLock(name: string): boolean {
    const known = this.keys.peek(name);
    const isClaimed = this.locks.claimants(name).length > 0;
    if ((known === undefined && !isClaimed) || this.claimed.has(name) || this.claimed.size >= CLAIMS_MAX) return false;
    const nowMs = this.clock.elapsedMs();
    return known === undefined || (known.fromMs <= nowMs && (isClaimed || nowMs < known.untilMs));
  }

  /** Waits for the lock. Null: it was not granted in time. */
  async lock(name: string): Promise<Disposable | null> {
    const claim = this.locks.claim({ name, purpose: "contended key", voters: this.voters });
    this.claimed.add(name);
    claim.lost.addEventListener("abort", () => this.claimed.delete(name));
    const stop = this.clock.after(WAIT_MS, () => claim[Symbol.dispose]());
    const isGranted = await claim.granted;
    stop();
    if (isGranted) return claim;
    // The holder may be dead. The writes that wait behind this one shall not each wait for it, too.
    const nowMs = this.clock.elapsedMs();
    this.keys.set(name, { fromMs: nowMs + LEASE_MS, untilMs: nowMs + CONTENDED_MS });
    return null;
  }
}
