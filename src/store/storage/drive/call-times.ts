/** CallTimes: a drive's mean latency per call name, over about the last minute. */

const WINDOW_MS = 30_000;

interface Sum {
  calls: number;
  ms: number;
}

const NO_CALLS: Readonly<Sum> = { calls: 0, ms: 0 };

export class CallTimes {
  private current = new Map<string, Sum>();
  private previous = new Map<string, Sum>();
  private startedMs = Number.NEGATIVE_INFINITY;

  note(call: string, ms: number, nowMs: number): void {
    this.rotate(nowMs);
    const sum = this.current.get(call);
    if (sum === undefined) {
      this.current.set(call, { calls: 1, ms });
    } else {
      sum.calls++;
      sum.ms += ms;
    }
  }

  /** Mean times in ms by the names of the calls. */
  meanMs(nowMs: number): ReadonlyMap<string, number> {
    this.rotate(nowMs);

    const means = new Map<string, number>();
    for (const name of new Set([...this.previous.keys(), ...this.current.keys()])) {
      const previous = this.previous.get(name) ?? NO_CALLS;
      const current = this.current.get(name) ?? NO_CALLS;
      means.set(name, (previous.ms + current.ms) / (previous.calls + current.calls));
    }
    return means;
  }

  private rotate(nowMs: number): void {
    const passed = nowMs - this.startedMs;
    if (passed < WINDOW_MS) return;

    this.previous = passed < 2 * WINDOW_MS ? this.current : new Map();
    this.current = new Map();
    this.startedMs = nowMs;
  }
}
