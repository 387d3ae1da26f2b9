/**
 * StartPace decides when a starting node tries again to open its store. An attempt calls every drive of the cluster.
 * At a fixed rate, the attempts of N nodes would grow with N², and starve the nodes that they wait for (ADR 0043).
 */
import { delayAfter } from "#base/core/backoff.ts";

/** Up to this many peers, every poll is an attempt. */
const FEW_PEERS = 4;
/** The most polls between two attempts. Peers do not announce every change, such as a newly mounted drive. */
const POLLS_MAX = 40;

/** Processes other than this one. */
export interface PeerCounts {
  readonly all: number;
  readonly connected: number;
  /** Those that have opened their drives. */
  readonly serving: number;
}

export class StartPace {
  private stage = "";
  /** Attempts in this stage, and polls since the last of them. */
  private attempts = 0;
  private polls = 0;

  /** Returns true, and counts an attempt, if the next attempt is due. Call this method at each poll of the peers. */
  claimAttempt(peers: PeerCounts): boolean {
    const stage = stageOf(peers);
    if (stage !== this.stage) this.attempts = 0;
    this.stage = stage;

    this.polls++;
    if (this.attempts > 0 && this.polls < pollsAfter(this.attempts, peers.all)) return false;

    this.polls = 0;
    this.attempts++;
    return true;
  }
}

/**
 * Returns a value that changes whenever a new attempt could get further than the last attempt. Half of the drives are
 * needed to agree on a format, and all drives to prove that a pool is new. Once a peer serves drives, the pool is
 * formatted.
 */
function stageOf({ all, connected, serving }: PeerCounts): string {
  const hasHalf = (count: number): boolean => 2 * (count + 1) >= all + 1;
  return [hasHalf(connected), connected === all, serving > 0, hasHalf(serving), serving === all].join();
}

function pollsAfter(attempts: number, peers: number): number {
  const first = Math.min(POLLS_MAX, Math.ceil(peers / FEW_PEERS));
  return delayAfter({ firstMs: first, maxMs: Math.min(POLLS_MAX, first * first) }, attempts);
}
