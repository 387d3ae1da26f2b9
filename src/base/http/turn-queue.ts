/**
 * TurnQueue batches the work that arrives in one event loop turn and runs it back to back at the end (ADR 0020), so
 * that the code stays in the CPU caches. When work arrives one item at a time, it runs immediately.
 */
type Work = () => void;

export interface TurnRules {
  /** How many turns to collect when several pieces of work arrive. */
  readonly turns: number;
  /**
   * The maximum batch size. Items beyond it run one turn later, while the work that the first ones started continues.
   */
  readonly atOnceMax: number;
}

export class TurnQueue {
  private waiting: Work[] = [];
  /** Pieces added since the queue was last emptied. */
  private count = 0;
  /** Pieces added before the queue was last emptied. */
  private lastCount = 0;
  private turnsLeft = 0;

  constructor(private readonly rules: TurnRules) {}

  /** Runs `work` now or at the end of the turn. Returns true if it ran now. `work` must handle its own errors. */
  add(work: Work): boolean {
    this.count++;
    return this.goOn(work);
  }

  /** Like `add`, for a further step of work that was already counted. */
  goOn(work: Work): boolean {
    const isNow = this.lastCount < 2;
    if (this.turnsLeft === 0) this.wait(isNow ? 1 : this.rules.turns);
    if (isNow) work();
    else this.waiting.push(work);
    return isNow;
  }

  private wait(turns: number): void {
    this.turnsLeft = turns;
    setImmediate(this.turnOver);
  }

  private readonly turnOver = (): void => {
    const { atOnceMax } = this.rules;
    this.turnsLeft--;
    if (this.turnsLeft > 0 && this.waiting.length < atOnceMax) {
      setImmediate(this.turnOver);
      return;
    }

    this.turnsLeft = 0;
    if (this.count > 0) this.lastCount = this.count;
    this.count = 0;

    const now = this.waiting;
    this.waiting = now.splice(atOnceMax);
    if (this.waiting.length > 0) this.wait(1);
    for (const work of now) work();
  };
}
