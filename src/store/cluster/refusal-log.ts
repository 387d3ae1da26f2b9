/** RefusalLog counts refused connection attempts of would-be nodes, and logs them at a bounded rate. */
import type { Log } from "#base/observe/log.ts";
import type { Clock } from "#base/sys/clock.ts";

const QUIET_MS = 10_000;

export class RefusalLog {
  /** Since the start. */
  total = 0;
  private logged = 0;
  private last = { address: "", message: "" };
  private cancel: (() => void) | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
  ) {}

  /**
   * Records a refused connection. The first refusal is logged at once. Those of the next ten seconds become one line,
   * which names the last.
   */
  add(address: string, message: string): void {
    this.total++;
    this.last = { address, message };
    if (this.cancel === null) this.flush();
  }

  stop(): void {
    this.cancel?.();
  }

  private flush(): void {
    this.cancel = null;
    if (this.total === this.logged) return;

    this.log.warn("node connection refused", { ...this.last, count: this.total - this.logged });
    this.logged = this.total;
    this.cancel = this.clock.after(QUIET_MS, () => this.flush());
  }
}
