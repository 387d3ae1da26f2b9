/** Clock skew: how far a peer's clock is ahead of this node's, in milliseconds; negative = it is behind. */
import { S3_SKEW_MS_MAX } from "#base/core/cautious-time.ts";
import type { Clock } from "#base/sys/clock.ts";

/** A warning needs this many samples that agree. */
const SAMPLES = 8;
const WARNED_MS = 500;
/** Objects written this far in the future would hide other nodes' writes for as long. */
const REFUSED_MS = 30_000;
/** Smaller changes of a node's offset are delays of the network. */
const JITTER_MS = 100;

/** Three readings of wall clocks in ms. The peer has read its own between this node's two. */
export interface RoundTrip {
  readonly sentMs: number;
  readonly peerMs: number;
  readonly receivedMs: number;
}

export class ClockDifference {
  private readonly samples: number[] = [];
  private isLogged = false;

  /** The smallest of the recent samples; null = there are too few. */
  get aheadMs(): number | null {
    if (this.samples.length < SAMPLES) return null;
    return this.samples.reduce((least, sample) => (Math.abs(sample) < Math.abs(least) ? sample : least));
  }

  /**
   * Adds a sample. Returns true if a warning should be logged now.
   *
   * Only the distance of the peer's time from the round trip counts. A delay in either direction lengthens the round
   * trip, so it can hide a skew but never feign one.
   */
  sample({ sentMs, peerMs, receivedMs }: RoundTrip): boolean {
    const nearestMs = Math.min(Math.max(peerMs, sentMs), receivedMs);
    this.samples.push(Math.round(peerMs - nearestMs));
    if (this.samples.length > SAMPLES) this.samples.shift();

    // Only a round trip that is short and free of skew proves that the clocks agree again.
    if (Math.max(Math.abs(peerMs - sentMs), Math.abs(peerMs - receivedMs)) < WARNED_MS / 2) this.isLogged = false;
    if (this.isLogged || Math.abs(this.aheadMs ?? 0) <= WARNED_MS) return false;

    this.isLogged = true;
    return true;
  }

  forget(): void {
    this.samples.length = 0;
  }
}

/**
 * The wall-clock time of the majority of peers. It advances by this node's monotonic clock, so a jump of this node's
 * wall clock shows at once.
 */
export class CommonTime {
  /** By node: its wall-clock time minus this node's monotonic time, in recent samples. */
  private readonly offsets = new Map<string, readonly number[]>();
  /** By node: its offset when the majority was last determined. Empty if that has to be done again. */
  private counted: ReadonlyMap<string, number> = new Map();
  /** More than half of the nodes have at most this offset. It is retained while no node responds. */
  private offsetMs = Number.POSITIVE_INFINITY;
  /** More than half of the nodes have at least this offset, even if this one is counted against them. */
  private leastOffsetMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly clock: Pick<Clock, "nowMs" | "nowNs" | "elapsedMs">) {}

  get isKnown(): boolean {
    return Number.isFinite(this.offsetMs);
  }

  /** Adds a sample of a node's wall-clock time. A delayed response understates it, so the largest sample counts. */
  sample(node: string, nowMs: number): void {
    const earlier = this.offsets.get(node) ?? [];
    const recent = [...earlier, nowMs - this.clock.elapsedMs()].slice(-SAMPLES);
    this.offsets.set(node, recent);

    // To sort all nodes for the heartbeat of each would grow with the square of their number.
    const counted = this.counted.get(node);
    if (counted !== undefined && Math.abs(Math.max(...recent) - counted) < JITTER_MS) return;

    this.counted = new Map(Array.from(this.offsets, ([name, samples]) => [name, Math.max(...samples)]));
    const sorted = [...this.counted.values()].sort((a, b) => a - b);
    this.offsetMs = sorted[Math.floor(sorted.length / 2)] as number;
    this.leastOffsetMs = sorted[Math.floor(sorted.length / 2) - 1] ?? Number.NEGATIVE_INFINITY;
  }

  forget(node: string): void {
    this.offsets.delete(node);
    this.counted = new Map();
  }

  /** Why this node must not write; null = it may. */
  refusal(): string | null {
    const ownOffsetMs = this.clock.nowMs() - this.clock.elapsedMs();
    const aheadMs = ownOffsetMs - this.offsetMs;
    if (aheadMs > REFUSED_MS) return refusalText(aheadMs, "ahead of");

    // Its objects would expire, and their retention end, that much too early by the clocks of the others.
    const behindMs = this.leastOffsetMs - ownOffsetMs;
    return behindMs > S3_SKEW_MS_MAX ? refusalText(behindMs, "behind") : null;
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

function refusalText(skewMs: number, where: "ahead of" | "behind"): string {
  const seconds = Math.round(skewMs / 1000);
  return `this node's clock is ${seconds} s ${where} most peers: writes are rejected until it is corrected`;
}
