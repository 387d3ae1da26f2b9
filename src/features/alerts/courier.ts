/** Courier delivers the pending alerts of one receiver, in their order, until it is stopped. */

import { delayAfter } from "#base/core/backoff.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { Clock } from "#base/sys/clock.ts";
import { deliverOnce } from "#base/sys/targets/deliver-once.ts";
import type { Alert } from "./alert.ts";
import type { AlertLedger } from "./ledger.ts";
import type { Receiver, Send } from "./receivers.ts";

const RETRY = { firstMs: 2_000, maxMs: 5 * 60_000 };
const TIMEOUT_MS = 20_000;
/** Between two looks at the ledger, which other processes change too. */
const IDLE_MS = 5_000;

export interface CourierDeps {
  readonly send: Send;
  readonly clock: Clock;
  readonly log: Log;
  readonly loops: Loops;
  readonly ledger: AlertLedger;
  /** Called after an attempt has been recorded in the ledger. */
  readonly attempted: (name: string, isSent: boolean) => Promise<void>;
}

/** Makes one attempt with a timeout. Returns null, or why it failed. Throws the reason of `signal`. */
export function attempt(
  { send, clock }: Pick<CourierDeps, "send" | "clock">,
  receiver: Receiver,
  alert: Alert,
  signal: AbortSignal,
): Promise<string | null> {
  const options = { clock, retry: RETRY, attemptsMax: 1, timeoutMs: TIMEOUT_MS, signal };
  return deliverOnce((closed) => send(receiver, alert, closed), options);
}

export class Courier {
  private readonly loop: Loop;
  /** In a row. */
  private failures = 0;

  constructor(
    readonly receiver: Receiver,
    private readonly deps: CourierDeps,
  ) {
    this.loop = deps.loops.add({
      name: "alert-delivery",
      everyMs: () => (this.failures === 0 ? IDLE_MS : delayAfter(RETRY, this.failures)),
      round: (signal) => this.deliverOldest(signal),
    });
    this.loop.start();
  }

  /** Starts the delivery of a new alert, unless the courier is backing off after a failure. */
  wake(): void {
    if (this.failures === 0) this.loop.wake();
  }

  stop(): Promise<void> {
    return this.loop.stop();
  }

  private async deliverOldest(signal: AbortSignal): Promise<void> {
    const { name } = this.receiver;
    const [alert] = this.deps.ledger.of(name).pending;
    if (alert === undefined) {
      this.failures = 0;
      return;
    }

    const failure = await attempt(this.deps, this.receiver, alert, signal);
    if (failure === null) this.recordSent(alert);
    else this.recordFailure(failure);
    await this.deps.attempted(name, failure === null);
  }

  private recordSent({ id, state }: Alert): void {
    const { ledger, log, clock } = this.deps;
    const { name } = this.receiver;
    const entry = ledger.of(name);
    const pending = entry.pending.filter((alert) => alert.id !== id);

    ledger.update(name, { pending, failure: null, sentMs: Math.max(entry.sentMs + 1, clock.nowMs()) });
    log.info("alert sent", { receiver: name, state });
    this.failures = 0;
    this.wake();
  }

  private recordFailure(failure: string): void {
    const { ledger, log } = this.deps;
    const { name } = this.receiver;
    const known = ledger.of(name).failure;

    if (known === null) log.warn("alert not delivered", { receiver: name, message: failure });
    if (known !== failure) ledger.update(name, { failure });
    this.failures++;
  }
}
