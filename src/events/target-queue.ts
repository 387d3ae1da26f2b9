/** TargetQueue puts together what one node has for one target: journal, adoption and delivery. */
import type { Peers } from "../core/peers.ts";
import type { TargetFacts } from "../observe/event-families.ts";
import type { Rng } from "../sys/rng.ts";
import { Adoption } from "./adoption.ts";
import { Delivery, type DeliveryDeps } from "./delivery.ts";
import type { BucketEvent } from "./event.ts";
import { type Entry, entryOf, Journal, type JournalStore, summaryOf } from "./journal.ts";

const TICK_MS = 1_000;
/** Segments from before a restart that are counted per tick, for the metrics. */
const COUNTED_PER_TICK = 200;
/** Events of reads that may wait for the drives. Nobody waits for them, so nothing else bounds their number. */
const UNWRITTEN_MAX = 10_000;

export interface QueueDeps extends DeliveryDeps {
  readonly store: JournalStore;
  readonly rng: Rng;
  readonly peers: Peers;
}

export class TargetQueue {
  readonly journal: Journal;
  readonly delivery: Delivery;
  private readonly adoption: Adoption;
  private readonly stopping = new AbortController();
  private running: Promise<void> | null = null;

  /** `name` is `id:type`, the end of the target's ARN. */
  constructor(
    readonly name: string,
    private readonly deps: QueueDeps,
  ) {
    this.journal = new Journal(folderOf(name), { ...deps, node: deps.peers.place.number });
    this.delivery = new Delivery(name, this.journal, deps);
    this.adoption = new Adoption(this.journal, deps.peers, deps.clock);
  }

  /** `alongside` runs once, in the background, and must not reject. */
  start(alongside: (signal: AbortSignal) => Promise<void>): void {
    this.running ??= this.run(alongside);
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    await Promise.all([this.delivery.stop(), this.running]);
  }

  private async run(alongside: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const { signal } = this.stopping;
    const imported = alongside(signal);
    while (!signal.aborted) {
      try {
        if (await this.adoption.update()) this.delivery.wake();
        this.delivery.start(); // not earlier, so that events from before a restart come first
        await this.countBacklog(signal);
      } catch (error) {
        this.delivery.start();
        this.delivery.journalFailed(error);
      }
      await this.deps.clock.sleep(TICK_MS, signal).catch(() => "stopped");
    }
    await imported;
  }

  private async countBacklog(signal: AbortSignal): Promise<void> {
    const uncounted = this.journal.segments.filter((segment) => summaryOf(segment) === null);
    for (const segment of uncounted.slice(0, COUNTED_PER_TICK)) if (!signal.aborted) await this.journal.read(segment);
  }

  /** Resolves when the event is durable. Throws QuorumError. */
  add(event: BucketEvent): Promise<void> {
    return this.journal.append(entryOf(event));
  }

  /** Like `add`, without waiting. An event that cannot be written is dropped. */
  addLater(event: BucketEvent): void {
    const drop = (): void => this.delivery.dropped(1, "the event of a read could not be written to the journal");
    if (this.journal.unwritten >= UNWRITTEN_MAX) drop();
    else this.add(event).catch(drop);
  }

  /** Withdraws an intent whose events are in the journal, or else has it checked and delivered. */
  settleIntent(entry: Entry, isPublished: boolean): void {
    entry.dueMs = 0;
    if (isPublished) this.journal.remove(entry);
    if (entry.segment !== null) this.journal.unload(entry.segment);
    this.journal.appended.emit();
  }

  facts(): TargetFacts {
    let [queued, oldestMs] = [0, Number.POSITIVE_INFINITY];
    for (const segment of this.journal.segments) {
      const summary = summaryOf(segment);
      queued += summary?.count ?? 0;
      oldestMs = Math.min(oldestMs, summary?.oldestMs ?? oldestMs);
    }
    const { totals, sending, failure } = this.delivery;
    const colon = this.name.lastIndexOf(":");
    const [id, type] = [this.name.slice(0, colon), this.name.slice(colon + 1)];
    return { id, type, ...totals, sending, queued, ageMs: Math.max(0, this.deps.clock.nowMs() - oldestMs), failure };
  }
}

/** The name of a target's folder. Its id may come from a bucket's document or the environment, and be any text. */
export function folderOf(name: string): string {
  return name.replace(":", "@").replace(/[^\w@.-]/g, (text) => `%${text.charCodeAt(0).toString(16)}`);
}
