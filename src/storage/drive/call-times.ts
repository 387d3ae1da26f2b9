/** CallTimes: a drive's mean latency per call name, over about the last minute. */

const WINDOW_MS = 30_000;

interface Sum {
  calls: number;
  ms: number;
}

export class CallTimes {
  private current = new Map<string, Sum>();
  private previous = new Map<string, Sum>();
  private startedMs = Number.NEGATIVE_INFINITY;

  note(call: string, ms: number, nowMs: number): void {
    this.rotate(nowMs);
    const sum = this.current.get(call);
    if (sum === undefined) this.current.set(call, { calls: 1, ms });
    else {
      sum.calls++;
      sum.ms += ms;
    }
  }

  /** Mean times in ms by the names of the calls. */
  meanMs(nowMs: number): ReadonlyMap<string, number> {
    this.rotate(nowMs);
    const names = new Set([...this.previous.keys(), ...this.current.keys()]);
    return new Map(
      [...names].map((name) => {
        const both = [this.previous.get(name), this.current.get(name)];
        const total = (of: (sum: Sum) => number): number => both.reduce((all, sum) => all + (sum ? of(sum) : 0), 0);
        return [name, total((sum) => sum.ms) / total((sum) => sum.calls)];
      }),
    );
  }

  private rotate(nowMs: number): void {
    const passed = nowMs - this.startedMs;
    if (passed < WINDOW_MS) return;
    this.previous = passed < 2 * WINDOW_MS ? this.current : new Map();
    this.current = new Map();
    this.startedMs = nowMs;
  }
}
