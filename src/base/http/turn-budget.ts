/**
 * TurnBudget limits the bytes written to or read from connections in one event loop turn. 1 MiB takes 0.2 to 2 ms. Work
 * beyond the budget waits for later turns, and clients are served round-robin so that none delays the others.
 *
 * Touching memory for the first time can cost ten times as much. A budget with an Adaptation therefore starts small,
 * and adjusts to the CPU time of the turns that exhaust it.
 */
import { type Client, ClientQueue } from "#base/core/client-queue.ts";

export interface Spender {
  readonly client: Client;
  /** Whether the work was cancelled. Cancelled work costs nothing when its turn comes. */
  readonly isGone?: boolean;
}

export interface Adaptation {
  /** CPU time that a turn may take, in ms. */
  readonly turnMs: number;
  /** The minimum budget, which is also used for the first turn after a pause. */
  readonly bytesMin: number;
  /** CPU time of this thread so far, in ms. */
  cpuMs(): number;
  elapsedMs(): number;
}

/** An adaptive budget resets to its minimum after this long without being exhausted. */
const PAUSE_MS = 200;

export class TurnBudget {
  private allowed: number;
  /** CPU time at the first work of this turn. */
  private beganCpuMs = 0;
  private usedUpMs = Number.NEGATIVE_INFINITY;
  private spent = 0;
  private readonly waiting = new ClientQueue<{
    readonly bytes: number;
    readonly by: Spender;
    readonly go: () => void;
  }>();
  private isArmed = false;

  constructor(
    private readonly bytesMax: number,
    private readonly adaptation: Adaptation | null = null,
  ) {
    this.allowed = bytesMax;
  }

  /**
   * Charges bytes to the budget. Returns null if the bytes may be spent now, or a promise to wait for. The last work of
   * a turn may exceed the budget.
   */
  spend(bytes: number, by: Spender): Promise<void> | null {
    if (!this.isArmed) this.arm();
    if (this.spent < this.allowed) {
      this.spent += bytes;
      return null;
    }

    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.add({ bytes, by, go: resolve }, by.client);
    return promise;
  }

  private arm(): void {
    this.isArmed = true;
    setImmediate(this.turnOver);

    const { adaptation } = this;
    if (adaptation === null) return;
    this.beganCpuMs = adaptation.cpuMs();
    if (adaptation.elapsedMs() - this.usedUpMs > PAUSE_MS) this.allowed = adaptation.bytesMin;
  }

  /** Sets the budget to what would have taken `turnMs` in the last turn. It doubles at most. */
  private adapt({ turnMs, bytesMin, cpuMs, elapsedMs }: Adaptation): void {
    const fitting = (this.spent * turnMs) / Math.max(cpuMs() - this.beganCpuMs, turnMs / 2);
    this.allowed = Math.max(bytesMin, Math.min(fitting, 2 * this.allowed, this.bytesMax));
    this.usedUpMs = elapsedMs();
  }

  private readonly turnOver = (): void => {
    if (this.adaptation !== null && this.spent >= this.allowed) this.adapt(this.adaptation);

    this.spent = 0;
    this.isArmed = false;
    if (this.waiting.length > 0) this.arm();

    while (this.spent < this.allowed) {
      const next = this.waiting.take(inTurn);
      if (next === undefined) break;
      if (next.by.isGone !== true) this.spent += next.bytes;
      next.go();
    }
  };
}

const inTurn = (): "now" => "now";
