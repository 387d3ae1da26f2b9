/** Counters of one node's transfers to one target since the node started. */
import { z } from "zod";
import type { Clock } from "#base/sys/clock.ts";
import { SIZE_CLASSES } from "./metrics.ts";

export const Amount = z.object({ count: z.number(), bytes: z.number() });
export type Amount = z.infer<typeof Amount>;

export const Traffic = z.object({
  sent: Amount,
  /** Failed attempts, whether or not they will be retried. */
  errors: z.object({ lastMinute: Amount, lastHour: Amount, totals: Amount }),
  bytesPerSecond: z.number(),
  peakBytesPerSecond: z.number(),
  /** Keys that are being sent now. */
  active: z.number(),
  /** For each of SIZE_CLASSES: the versions stored in the last minute, and the time that sending them took. */
  uploads: z.array(z.object({ count: z.number(), ms: z.number() })),
});
export type Traffic = z.infer<typeof Traffic>;

const Reads = z.object({ total: z.number(), failed: z.number() });
/** Reads that were proxied to a target, and those among them that the target failed. */
export const ProxiedReads = z.object({ GET: Reads, HEAD: Reads, tagging: Reads });
export type ProxiedReads = z.infer<typeof ProxiedReads>;

const MINUTE_MS = 60_000;
const RATE_WINDOW_MS = 2_000;

/** Sums counts and bytes. */
export function addAmounts(amounts: readonly Amount[]): Amount {
  const sum = (field: keyof Amount): number => amounts.reduce((total, amount) => total + amount[field], 0);
  return { count: sum("count"), bytes: sum("bytes") };
}

export function addProxiedReads(all: readonly ProxiedReads[]): ProxiedReads {
  const sum = (kind: keyof ProxiedReads) => ({
    total: all.reduce((total, reads) => total + reads[kind].total, 0),
    failed: all.reduce((total, reads) => total + reads[kind].failed, 0),
  });
  return { GET: sum("GET"), HEAD: sum("HEAD"), tagging: sum("tagging") };
}

/** Adds up several nodes or targets. */
export function addTraffic(all: readonly Traffic[]): Traffic {
  const errors = (window: keyof Traffic["errors"]): Amount => addAmounts(all.map((one) => one.errors[window]));
  const sum = (field: "bytesPerSecond" | "peakBytesPerSecond" | "active"): number =>
    all.reduce((total, one) => total + one[field], 0);

  return {
    sent: addAmounts(all.map((one) => one.sent)),
    errors: { lastMinute: errors("lastMinute"), lastHour: errors("lastHour"), totals: errors("totals") },
    bytesPerSecond: sum("bytesPerSecond"),
    peakBytesPerSecond: sum("peakBytesPerSecond"),
    active: sum("active"),
    uploads: SIZE_CLASSES.map((_, i) => ({
      count: all.reduce((total, { uploads }) => total + (uploads[i]?.count ?? 0), 0),
      ms: all.reduce((total, { uploads }) => total + (uploads[i]?.ms ?? 0), 0),
    })),
  };
}

/** Sums over the current and the last `kept` time slots. */
class SlidingWindow {
  private readonly slots = new Map<number, Amount>();

  constructor(
    private readonly slotMs: number,
    private readonly kept: number,
  ) {}

  add(bytes: number, nowMs: number): void {
    const slot = Math.floor(nowMs / this.slotMs);
    const amount = this.slots.get(slot) ?? { count: 0, bytes: 0 };
    this.slots.set(slot, { count: amount.count + 1, bytes: amount.bytes + bytes });

    for (const old of this.slots.keys()) {
      if (old < slot - this.kept) this.slots.delete(old);
    }
  }

  sum(nowMs: number): Amount {
    const first = Math.floor(nowMs / this.slotMs) - this.kept;
    return addAmounts([...this.slots].flatMap(([slot, amount]) => (slot >= first ? [amount] : [])));
  }

  bytesPerSecond(nowMs: number): number {
    return (1000 * this.sum(nowMs).bytes) / (this.kept * this.slotMs + (nowMs % this.slotMs));
  }
}

export class TargetStats {
  private readonly sentTotal = { count: 0, bytes: 0 };
  private readonly errorTotal = { count: 0, bytes: 0 };
  private readonly errorMinute = new SlidingWindow(MINUTE_MS / 6, 6);
  private readonly errorHour = new SlidingWindow(5 * MINUTE_MS, 12);
  private readonly rate = new SlidingWindow(RATE_WINDOW_MS, 1);
  /** Their amounts are milliseconds. */
  private readonly uploads = SIZE_CLASSES.map(() => new SlidingWindow(MINUTE_MS / 6, 6));
  private peakBytesPerSecond = 0;

  constructor(private readonly clock: Pick<Clock, "elapsedMs">) {}

  /** Counts a version, change or purge that the target has confirmed. */
  confirmed(bytes: number): void {
    this.sentTotal.count++;
    this.sentTotal.bytes += bytes;
  }

  /** Records how long it took to send the content of a version. */
  uploaded(bytes: number, ms: number): void {
    const sizeClass = SIZE_CLASSES.findIndex(([, belowBytes]) => bytes < belowBytes);
    this.uploads[sizeClass]?.add(ms, this.clock.elapsedMs());
  }

  failed(bytes: number): void {
    this.errorTotal.count++;
    this.errorTotal.bytes += bytes;
    for (const window of [this.errorMinute, this.errorHour]) window.add(bytes, this.clock.elapsedMs());
  }

  transferred(bytes: number): void {
    const nowMs = this.clock.elapsedMs();
    this.rate.add(bytes, nowMs);
    this.peakBytesPerSecond = Math.max(this.peakBytesPerSecond, this.rate.bytesPerSecond(nowMs));
  }

  snapshot(active: number): Traffic {
    const nowMs = this.clock.elapsedMs();
    return {
      sent: { ...this.sentTotal },
      errors: {
        lastMinute: this.errorMinute.sum(nowMs),
        lastHour: this.errorHour.sum(nowMs),
        totals: { ...this.errorTotal },
      },
      bytesPerSecond: this.rate.bytesPerSecond(nowMs),
      peakBytesPerSecond: this.peakBytesPerSecond,
      active,
      uploads: this.uploads.map((window) => window.sum(nowMs)).map(({ count, bytes: ms }) => ({ count, ms })),
    };
  }
}

/** The average and the maximum of a gauge's samples. */
export class GaugeHistory {
  private samples = 0;
  private sum = 0;
  private max = 0;

  add(value: number): void {
    this.samples++;
    this.sum += value;
    this.max = Math.max(this.max, value);
  }

  /**
   * Returns the average and the maximum. `current` counts too, so that no maximum is below the value that is shown
   * beside it.
   */
  with(current: number): { readonly average: number; readonly max: number } {
    this.max = Math.max(this.max, current);
    return { average: (this.sum + current) / (this.samples + 1), max: this.max };
  }
}
