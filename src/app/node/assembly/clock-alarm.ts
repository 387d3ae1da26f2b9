/**
 * ClockAlarm reports a doubted clock in the log and in `sherd status`, but only if a bucket has lifecycle rules or
 * object lock. In any other store the doubt merely postpones some cleanup, and ends by itself (ADR 0064).
 */
import type { CautiousTime } from "#base/core/cautious-time.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import type { Loop } from "#base/observe/loops.ts";
import type { Finding } from "#base/observe/status/status-summary.ts";
import { hasObjectLock } from "#domain/object/object-lock.ts";
import type { Node } from "#features/node.ts";

const CHECK_MS = 60_000;

export class ClockAlarm {
  /** Whether a bucket depends on the time. False while the clock is trusted. */
  private isRaised = false;
  /** Whether `isRaised` reflects the present doubt and the present settings of the buckets. */
  private isCurrent = false;
  private loop: Loop | null = null;

  constructor(
    private readonly time: CautiousTime,
    private readonly node: Pick<Node, "objects" | "log" | "loops" | "stops" | "endpoint">,
  ) {}

  /** Checks the clock now, and then periodically until the node stops. */
  async start(): Promise<void> {
    const { objects, loops, stops } = this.node;
    const loop = loops.add({ name: "clock-alarm", everyMs: CHECK_MS, round: () => this.check() });
    this.loop = loop;
    stops.add("jobs", () => loop.stop());
    objects.buckets.changes.listen(() => {
      this.isCurrent = false;
    });

    await this.check();
    loop.start(CHECK_MS);
  }

  findings(): Finding[] {
    const { clockMs, believedMs, isBelieved } = this.time.facts();
    if (isBelieved) return [];
    if (!this.isCurrent) this.loop?.wake();
    if (!this.isRaised) return [];

    const change = this.time.marginMs > 0 ? "was set back, and says" : "has jumped to";
    const text = `The clock of ${this.node.endpoint} ${change} ${minuteOf(clockMs)}.`;
    return [
      {
        state: "safe",
        headline: "The clock has jumped, or the server was off for days. Correct a wrong clock within three days.",
        text: `${text} Expiry and retention use the time ${minuteOf(believedMs)}.`,
        action: this.advice(),
      },
    ];
  }

  private async check(): Promise<void> {
    if (this.time.facts().isBelieved) {
      this.isRaised = false;
      this.isCurrent = false;
      return;
    }
    if (this.isCurrent) return;

    this.isCurrent = true;
    const matters = await this.dependsOnTime().catch(nullIfUnavailable);
    if (matters === null) {
      this.isCurrent = false;
      return;
    }

    if (matters && !this.isRaised) this.logJump();
    this.isRaised = matters;
  }

  /**
   * Returns whether any bucket has object lock or lifecycle rules. A bucket whose settings cannot be read may have
   * rules. Throws QuorumError if the buckets cannot be listed.
   */
  private async dependsOnTime(): Promise<boolean> {
    for await (const { settings } of this.node.objects.buckets.list()) {
      if (settings === null || hasObjectLock(settings)) return true;
      if (settings.lifecycle.some(({ isEnabled }) => isEnabled)) return true;
    }
    return false;
  }

  private advice(): string {
    const end = minuteOf(this.time.doubtEndMs ?? this.time.nowMs());
    return (
      `If the clock is wrong, correct it before it shows ${end}, when sherd will trust it. ` +
      "If the clock is right, wait until then, or run sherd clock."
    );
  }

  private logJump(): void {
    const { log } = this.node;
    const { clockMs, believedMs } = this.time.facts();
    const fields = { believed: new Date(believedMs).toISOString(), message: this.advice() };

    if (clockMs < believedMs) log.error("clock jumped back", fields);
    else if (this.time.marginMs > 0) log.warn("clock was set back", fields);
    else log.error("clock jumped forward", fields);
  }
}

function minuteOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace("T", " ")} UTC`;
}
