/**
 * PolicyTurns bounds the policy evaluation of a whole process between two turns of the event loop. A limit for each
 * request does not suffice, because any user can write a costly policy and then send many concurrent requests.
 *
 * Decisions run immediately until the turn's steps are spent. After that, cheap decisions still run immediately, and
 * costly decisions wait in a queue that serves users round-robin. A decision is found to be costly by starting it with
 * a small budget, so decisions must have no side effects.
 */
import { crash } from "#base/core/assert.ts";
import { type Client, ClientQueue } from "#base/core/client-queue.ts";
import { Budget, EVALUATION_STEPS_MAX } from "./budget.ts";

/** About 2 ms. The last decision of a turn may exceed it. */
export const TURN_STEPS = EVALUATION_STEPS_MAX / 5;
/** A decision within this limit costs less than the rest of its request. */
export const CHEAP_STEPS = 1000;
/** When a turn has spent this much, costly decisions that cannot wait are refused. */
export const TURN_STEPS_MAX = 3 * EVALUATION_STEPS_MAX;
/** The places in the queue, which waiting users share equally. A client that has disconnected still holds its place. */
export const WAITING_MAX = 4096;

const COSTLY = Symbol("costly");

export interface PolicyTurnsDeps {
  /** Resolves when other work has had its turn. */
  yieldNow(): Promise<void>;
  /** Returns the error that tells a client to retry later. */
  busyError(): Error;
}

export class PolicyTurns {
  /** All decisions spend from this budget. Its `spentSteps` are those of the current turn. */
  readonly budget = new Budget();
  private readonly waiting = new ClientQueue<() => void>();
  private readonly waitingByUser = new Map<string, number>();
  private isTurnEnding = false;

  constructor(private readonly deps: PolicyTurnsDeps) {}

  /**
   * Makes one decision without waiting. Returns `otherwise` if the decision exceeds EVALUATION_STEPS_MAX. Throws the
   * busy error if the decision is costly and the turn has spent TURN_STEPS_MAX. Use `inTurn` to wait instead.
   */
  decide<T>(decision: () => T, otherwise: T): T {
    if (this.budget.spentSteps >= TURN_STEPS_MAX) {
      const result = this.ifCheap(decision);
      if (result === COSTLY) throw this.deps.busyError();
      return result;
    }

    const result = this.budget.run(decision, otherwise);
    if (this.budget.spentSteps >= TURN_STEPS) this.endTurn();
    return result;
  }

  /**
   * Runs `work`, which calls `decide` a few times, now or in a later turn. Throws the busy error if the caller's user
   * has filled its share of the queue.
   */
  inTurn<T>(caller: { readonly client: Client }, work: () => T): T | Promise<T> {
    if (this.budget.spentSteps < TURN_STEPS) return work();

    const result = this.ifCheap(work);
    return result === COSTLY ? this.enqueue(caller.client, work) : result;
  }

  private ifCheap<T>(work: () => T): T | typeof COSTLY {
    this.endTurn();
    return this.budget.run<T | typeof COSTLY>(work, COSTLY, CHEAP_STEPS);
  }

  private enqueue<T>(client: Client, work: () => T): Promise<T> {
    const places = this.waitingByUser.get(client.user) ?? 0;
    if (places * this.waitingByUser.size >= WAITING_MAX) throw this.deps.busyError();

    const { promise, resolve } = Promise.withResolvers<T>();
    const run = (): void => {
      this.countWaiting(client.user, -1);
      resolve(Promise.try(work));
    };

    this.countWaiting(client.user, 1);
    this.waiting.add(run, client);
    return promise;
  }

  private countWaiting(user: string, change: number): void {
    const count = (this.waitingByUser.get(user) ?? 0) + change;
    if (count === 0) this.waitingByUser.delete(user);
    else this.waitingByUser.set(user, count);
  }

  private endTurn(): void {
    if (this.isTurnEnding) return;

    this.isTurnEnding = true;
    this.deps
      .yieldNow()
      .then(() => this.beginTurn())
      .catch(crash);
  }

  private beginTurn(): void {
    this.isTurnEnding = false;
    this.budget.spentSteps = 0;

    while (this.waiting.length > 0 && this.budget.spentSteps < TURN_STEPS) {
      const run = this.waiting.take(() => "now");
      run?.();
    }
    if (this.waiting.length > 0) this.endTurn();
  }
}
