/**
 * DeadlineWatch times out many calls that have the same timeout, using a single timer. One timer per call would cost as
 * much as reading a small object. `late` runs between 1 and 1.25 timeouts after the call began.
 */
const TICKS = 4;

export interface Watched {
  /** Timer ticks since the call began. */
  ticks: number;
  late(): void;
}

export class DeadlineWatch {
  private readonly calls = new Set<Watched>();
  private isArmed = false;

  constructor(
    private readonly after: (ms: number, run: () => void) => unknown,
    readonly deadlineMs: number,
  ) {}

  /** Starts a deadline. `late` runs unless the call ends before it. */
  begin(late: () => void): Watched {
    const call: Watched = { ticks: 0, late };
    this.watch(call);
    return call;
  }

  watch(call: Watched): void {
    this.calls.add(call);
    if (!this.isArmed) this.arm();
  }

  end(call: Watched): void {
    this.calls.delete(call);
  }

  private arm(): void {
    this.isArmed = true;
    this.after(this.deadlineMs / TICKS, () => {
      this.isArmed = false;
      for (const call of this.calls) {
        call.ticks++;
        if (call.ticks <= TICKS) continue;

        this.calls.delete(call);
        call.late();
      }

      if (this.calls.size > 0 && !this.isArmed) this.arm();
    });
  }
}
