/**
 * Alerts tells the configured receivers when the verdict of `sherd status` changes. It runs in every process, and the
 * elected one samples the verdict and sends. Without a receiver it does nothing. Source: ADR 0136.
 *
 * election.ts picks that process, damper.ts says when a change counts, and courier.ts delivers the alert.
 */
import type { DocumentStore } from "#base/core/formats/document-type.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { Peers } from "#base/core/peers.ts";
import type { Log } from "#base/observe/log.ts";
import type { Loop, Loops } from "#base/observe/loops.ts";
import type { StoreState } from "#base/observe/status/status-summary.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { Rng } from "#base/sys/rng.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { type Alert, describedVerdict, type HealthVerdict } from "./alert.ts";
import { attempt, Courier } from "./courier.ts";
import { Damper, type VerdictSample } from "./damper.ts";
import { Election } from "./election.ts";
import { AlertLedger } from "./ledger.ts";
import type { AlertFacts } from "./metrics.ts";
import { type Receiver, receiversIn, type Send } from "./receivers.ts";

/** The verdict is sampled six times within the shortest delay, within these bounds. */
const ROUND_MS = { min: 250, max: 5_000 };
/** A change of the configuration ends this pause. */
const UNUSED_MS = 3_600_000;
/** For each receiver. Beyond it, the oldest alert is dropped. */
const PENDING_MAX = 10;

export interface AlertsDeps {
  readonly config: Pick<ConfigStore, "effectiveOfAll" | "effectiveOfEnvironment" | "changes" | "validators">;
  readonly documents: DocumentStore;
  readonly peers: Peers;
  readonly send: Send;
  /** Gathers the verdict from all nodes. */
  readonly verdict: () => Promise<HealthVerdict>;
  readonly origin: Pick<Alert, "site" | "deploymentId" | "node">;
  readonly clock: Clock;
  readonly rng: Pick<Rng, "uuid">;
  readonly log: Log;
  readonly loops: Loops;
}

export class Alerts {
  readonly ledger: AlertLedger;
  private readonly election: Election;
  private readonly loop: Loop;
  private readonly stopping = new AbortController();

  /** As last read. They stay in force while the configuration cannot be read. */
  private known: readonly Receiver[];
  /** Null if the configuration has to be read again. */
  private loading: Promise<void> | null = null;
  /** How many reads have begun, and which of them gave `known`. 0: none has succeeded. */
  private reads = 0;
  private appliedRead = 0;

  private sampledMs = Number.NEGATIVE_INFINITY;
  private readonly dampers = new Map<string, Damper>();
  /** Empty unless this process is in charge. */
  private readonly couriers = new Map<string, Courier>();
  private readonly totals = new Map<string, { sent: number; failures: number }>();

  constructor(private readonly deps: AlertsDeps) {
    const { config, documents, peers, clock, loops } = deps;
    const mayExist = (name: string): boolean => this.appliedRead === 0 || this.enabled.some((one) => one.name === name);
    this.ledger = new AlertLedger(documents, () => clock.nowMs(), mayExist);
    this.election = new Election(peers, clock, this.ledger);
    this.known = receiversIn(config.effectiveOfEnvironment());

    this.loop = loops.add({
      name: "alerts",
      everyMs: () => (this.enabled.length === 0 && this.loading !== null ? UNUSED_MS : this.roundMs),
      round: () => this.round(),
    });

    config.changes.listen(() => {
      this.loading = null;
      this.loop.wake();
    });
  }

  start(): void {
    this.loop.start();
  }

  async stop(): Promise<void> {
    this.stopping.abort(new Error("the server stops"));
    await this.loop.stop();
    await this.employ([]);
    this.election.withdraw();
  }

  /** Returns the receivers of the present configuration, or the last known ones. Never throws. */
  async receivers(): Promise<readonly Receiver[]> {
    this.loading ??= this.load();
    await this.loading;
    return this.known;
  }

  /** Sends the present verdict as a test, in one attempt from this process. Returns null, or why it failed. */
  async test(receiver: Receiver): Promise<string | null> {
    const verdict = await this.deps.verdict();
    return await attempt(this.deps, receiver, this.alertOf("test", verdict, verdict.state), this.stopping.signal);
  }

  facts(): AlertFacts {
    return this.enabled.map(({ name }) => ({
      name,
      pending: this.ledger.of(name).pending.length,
      ...this.totalsOf(name),
    }));
  }

  private get enabled(): Receiver[] {
    return this.known.filter(({ isEnabled }) => isEnabled);
  }

  private get roundMs(): number {
    const sixths = this.enabled.map(({ delayMs }) => delayMs / 6);
    return Math.max(ROUND_MS.min, Math.min(ROUND_MS.max, ...sixths));
  }

  private async load(): Promise<void> {
    this.reads++;
    const read = this.reads;

    try {
      const settings = await this.deps.config.effectiveOfAll();
      // A read that began before a change must not undo one that began after it.
      if (read < this.appliedRead) return;

      this.appliedRead = read;
      this.known = receiversIn(settings);
    } catch (error) {
      this.loading = null;
      this.deps.log.debug("alert receivers not read", { message: messageOf(error) });
    }
  }

  private async round(): Promise<void> {
    await this.receivers();
    const { enabled, ledger, election } = this;
    ledger.forgetRemoved();
    if (enabled.length === 0) return await this.rest();

    await election.round();
    if (!election.isInCharge) return await this.employ([]);

    await ledger.read();
    await this.employ(enabled);

    const sample = await this.sample();
    const alerted = enabled.filter((receiver) => this.observe(receiver, sample));
    if (alerted.length > 0) await election.publish();
    for (const { name } of alerted) this.couriers.get(name)?.wake();
    await ledger.save();
  }

  private async rest(): Promise<void> {
    this.election.withdraw();
    await this.employ([]);
    await this.ledger.save();
  }

  private async sample(): Promise<VerdictSample> {
    const { clock } = this.deps;
    const verdict = await this.deps.verdict();

    // A round that came late does not know what has happened meanwhile.
    const spanMs = Math.min(this.roundMs, clock.elapsedMs() - this.sampledMs);
    this.sampledMs = clock.elapsedMs();
    return { verdict, spanMs, nowMs: clock.nowMs() };
  }

  /** Runs one courier for each of these receivers, with its present settings. */
  private async employ(receivers: readonly Receiver[]): Promise<void> {
    for (const [name, courier] of this.couriers) {
      if (receivers.some((receiver) => Bun.deepEquals(receiver, courier.receiver))) continue;
      this.couriers.delete(name);
      this.dampers.delete(name);
      await courier.stop();
    }

    const { send, clock, log, loops } = this.deps;
    const deps = { send, clock, log, loops, ledger: this.ledger, attempted: this.attempted.bind(this) };
    for (const receiver of receivers) {
      if (this.couriers.has(receiver.name)) continue;
      this.couriers.set(receiver.name, new Courier(receiver, deps));
      this.dampers.set(receiver.name, new Damper(receiver.delayMs));
    }
  }

  /** Adds an alert for the receiver if one is due, and returns whether it has. */
  private observe({ name }: Receiver, sample: VerdictSample): boolean {
    const entry = this.ledger.of(name);
    const announced = this.dampers.get(name)?.observe(entry.announced, sample) ?? null;
    if (announced === null) return false;

    const alert = this.alertOf("change", sample.verdict, entry.announced.state);
    this.ledger.update(name, { announced, pending: [...entry.pending, alert].slice(-PENDING_MAX) });
    return true;
  }

  private alertOf(type: Alert["type"], verdict: HealthVerdict, previousState: StoreState): Alert {
    const { rng, clock, origin } = this.deps;
    const time = new Date(clock.nowMs()).toISOString();
    return { id: rng.uuid(), type, time, previousState, ...describedVerdict(verdict), ...origin };
  }

  private async attempted(name: string, isSent: boolean): Promise<void> {
    const totals = this.totalsOf(name);
    if (isSent) totals.sent++;
    else totals.failures++;

    await this.election.publish();
    await this.ledger.save();
  }

  private totalsOf(name: string): { sent: number; failures: number } {
    const totals = this.totals.get(name) ?? { sent: 0, failures: 0 };
    this.totals.set(name, totals);
    return totals;
  }
}
