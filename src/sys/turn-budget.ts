/**
 * TurnBudget limits the bytes that are written to connections, or read from them, in one turn of the event loop. 1 MiB
 * takes 0.2 to 2 ms. Work beyond the budget waits for later turns and is taken from the clients in rotation, so that no
 * client delays the others.
 */
import { type Client, ClientQueue } from "../core/client-queue.ts";

export interface Spender {
  readonly client: Client;
  /** Whether its work was given up. Such work costs nothing when its turn comes. */
  readonly isGone?: boolean;
}

export class TurnBudget {
  private spent = 0;
  private readonly waiting = new ClientQueue<{
    readonly bytes: number;
    readonly by: Spender;
    readonly go: () => void;
  }>();
  private isArmed = false;

  constructor(private readonly bytesMax: number) {}

  /**
   * Returns null if the bytes may be spent now, or a promise to wait for. The last work of a turn may exceed the
   * budget.
   */
  spend(bytes: number, by: Spender): Promise<void> | null {
    if (!this.isArmed) this.arm();
    if (this.spent < this.bytesMax) {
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
  }

  private readonly turnOver = (): void => {
    this.spent = 0;
    this.isArmed = false;
    if (this.waiting.length > 0) this.arm();
    while (this.spent < this.bytesMax) {
      const next = this.waiting.take(inTurn);
      if (next === undefined) break;
      if (next.by.isGone !== true) this.spent += next.bytes;
      next.go();
    }
  };
}

const inTurn = (): "now" => "now";
