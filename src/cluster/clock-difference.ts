/** How far the clock of another node is ahead of this one's. Milliseconds; less than 0 = it is behind. */
import type { Clock } from "../sys/clock.ts";

/** A busy machine delays answers, so that a single look can be wrong by as much as it pleases. */
const LOOKS = 8;
const WARNED_MS = 500;
/** Objects written so far in the future would hide what other nodes write for as long. */
const REFUSED_MS = 30_000;

export class ClockDifference {
  private readonly looks: number[] = [];
  private isTold = false;

  /** The smallest of the last looks; null = there were too few. */
  get aheadMs(): number | null {
    if (this.looks.length < LOOKS) return null;
    return this.looks.reduce((least, look) => (Math.abs(look) < Math.abs(least) ? look : least));
  }

  /** Returns true if an operator is to be told now. */
  look(aheadMs: number): boolean {
    this.looks.push(aheadMs);
    if (this.looks.length > LOOKS) this.looks.shift();
    const isFar = Math.abs(this.aheadMs ?? 0) > WARNED_MS;
    const isNews = isFar && !this.isTold;
    this.isTold = isFar;
    return isNews;
  }

  forget(): void {
    this.looks.length = 0;
  }
}

/**
 * The time of day as most other nodes have it. It goes on by this node's monotonic clock, so that a jump of this node's
 * time of day shows at once.
 */
export class CommonTime {
  /** By node: its time of day less this node's monotonic time, at the last looks. */
  private readonly offsets = new Map<string, readonly number[]>();
  /** More than half of the nodes have at most this offset. It stays while no node answers. */
  private offsetMs = Number.POSITIVE_INFINITY;

  constructor(private readonly clock: Pick<Clock, "nowMs" | "nowNs" | "elapsedMs">) {}

  get isKnown(): boolean {
    return Number.isFinite(this.offsetMs);
  }

  /** A node has just told its time of day. An answer that was delayed tells too little, so the largest counts. */
  look(node: string, nowMs: number): void {
    this.offsets.set(node, [...(this.offsets.get(node) ?? []), nowMs - this.clock.elapsedMs()].slice(-LOOKS));
    const sorted = Array.from(this.offsets.values(), (looks) => Math.max(...looks)).sort((a, b) => a - b);
    this.offsetMs = sorted[Math.floor(sorted.length / 2)] as number;
  }
  forget(node: string): void {
    this.offsets.delete(node);
  }

  /** Why this node must not write; null = it may. */
  refusal(): string | null {
    const aheadMs = this.clock.nowMs() - this.clock.elapsedMs() - this.offsetMs;
    if (aheadMs <= REFUSED_MS) return null;
    const seconds = Math.round(aheadMs / 1000);
    return `the clock of this node is ${seconds} s ahead of those of most others: it takes no writes until it is set`;
  }

  nowMs(): number {
    return Number(this.nowNs() / 1_000_000n);
  }
  /** The time for a stamp, in ns since 1970: this node's own, or that of the others if it is too far ahead. */
  nowNs(): bigint {
    const own = this.clock.nowNs();
    const commonMs = this.clock.elapsedMs() + this.offsetMs;
    return Number(own) / 1e6 - commonMs <= REFUSED_MS ? own : BigInt(Math.floor(commonMs)) * 1_000_000n;
  }
}
