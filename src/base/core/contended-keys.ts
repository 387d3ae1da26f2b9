/**
 * ContendedKeys tracks the keys of a set on which this node's writes have recently conflicted with other nodes' writes.
 * Writes to such a key queue for its distributed lock instead of aborting each other (ADR 0044). A write that does not
 * get the lock quickly proceeds without it.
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
  /** Key name → the interval during which writes take the lock. */
  private readonly keys = new Generations<{ readonly fromMs: number; readonly untilMs: number }>(KEYS_MAX);
  private readonly claimed = new Set<string>();

  /**
   * Creates the record of one set's contended keys. `voters` returns the numbers of the nodes that have drives of the
   * set. They are assigned after it is opened.
   */
  constructor(
    private readonly locks: NodeLocks,
    private readonly voters: () => readonly number[],
    private readonly clock: Clock,
  ) {}

  /** Records that a write to the key was rejected because of a conflicting write. */
  note(name: string): void {
    this.keys.set(name, { fromMs: this.keys.peek(name)?.fromMs ?? 0, untilMs: this.clock.elapsedMs() + CONTENDED_MS });
  }

  /**
   * True if a write to the key should take the lock and this node has not claimed it yet. A node that writes
   * continuously never loses a conflict, so it also takes the lock when it sees other nodes claim it.
   */
  wantsLock(name: string): boolean {
    const known = this.keys.peek(name);
    const isClaimed = this.locks.claimants(name).length > 0;
    if (known === undefined && !isClaimed) return false;
    if (this.claimed.has(name) || this.claimed.size >= CLAIMS_MAX) return false;

    const nowMs = this.clock.elapsedMs();
    return known === undefined || (known.fromMs <= nowMs && (isClaimed || nowMs < known.untilMs));
  }

  /** Waits for the lock. Returns null on timeout. */
  async lock(name: string): Promise<Disposable | null> {
    const claim = this.locks.claim({ name, purpose: "contended key", voters: this.voters(), isAnnounced: true });
    this.claimed.add(name);
    claim.lost.addEventListener("abort", () => this.claimed.delete(name));

    const stop = this.clock.after(WAIT_MS, () => claim[Symbol.dispose]());
    const isGranted = await claim.granted;
    stop();
    if (isGranted) return claim;

    // The holder may be dead. Skip the lock for one lease period, so that the queued writes do not each wait for it.
    const nowMs = this.clock.elapsedMs();
    this.keys.set(name, { fromMs: nowMs + LEASE_MS, untilMs: nowMs + CONTENDED_MS });
    return null;
  }
}
