/**
 * HealQueue collects reports of damaged keys and heals a few keys at a time. A key is queued once. After a heal it has
 * a cooldown, which delays new reports of it. A failed heal is retried with backoff; after the last attempt the key is
 * set aside until `retryGivenUp`.
 *
 * The queue is bounded in bytes. Reports that do not fit are counted and make the scanner visit every key. The queue
 * may lose reports, because the scrub finds all damage on the drives.
 */
import { present } from "#base/core/assert.ts";
import type { Emitter } from "#base/core/emitter.ts";
import { KeyQueue } from "#base/core/key-queue.ts";
import { messageOf } from "#base/core/message-of.ts";
import type { QueueState } from "#base/core/queue-state.ts";
import type { Log } from "#base/observe/log.ts";
import { LogLimiter } from "#base/observe/log-limiter.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { DamageReport, DamageSink } from "#store/erasure/set/damage.ts";

const BYTES_DEFAULT = 8 * 1024 * 1024;
/** Memory for the name of a key that has left the queue. */
const NAME_BYTES = 512;
const KEYS_AT_ONCE = 4;
/** So that the heals of a few large objects delay no others. */
const SLOW = { afterMs: 10_000, slots: 4 };
/** Lets the write that reported the damage settle. */
const PAUSE_MS = 50;
const COOLDOWN_MS = 30_000;
/** The pauses between the attempts are 30 s, 1, 2, 4, 8 and 16 minutes. */
const RETRY = { firstMs: COOLDOWN_MS, maxMs: 16 * 60_000, attemptsMax: 7 };
/** Kinds of damage by how thorough their repair is. Only for "shard" are all hashes verified. */
const WEIGHT = { "missed-write": 0, differs: 0, shard: 1 } as const;

interface Report {
  readonly damage: DamageReport;
  /** The key was reported during its heal or soon after. The heal's own read may have seen what it then repaired. */
  readonly isRepeat: boolean;
}

/** Heals the key of a report. Returns the number of drives that were repaired. */
export type Heal = (damage: DamageReport) => Promise<number>;

export class HealQueue implements DamageSink {
  /** Keys whose last attempt failed, by name, as far as they fit. */
  readonly givenUp = new Map<string, DamageReport>();
  /** Emits when a report does not fit. */
  readonly overflows: Emitter;
  healed = 0;
  /** When a key was healed last, in ms since 1970. Null if none was. */
  healedMs: number | null = null;
  failed = 0;

  private readonly queue: KeyQueue;
  /** By name: what the next heal of a key is about, and what the running one is. */
  private readonly waiting = new Map<string, Report>();
  private readonly running = new Map<string, Report>();
  /** Name → end of the key's cooldown, in ascending order of time. */
  private readonly cooldowns = new Map<string, number>();
  private readonly namesMax: number;
  private readonly causes: LogLimiter;
  /** Null before `start`. Until then reports only wait. */
  private heal: Heal | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
    bytesMax = BYTES_DEFAULT,
  ) {
    this.causes = new LogLimiter(clock);
    this.namesMax = bytesMax / NAME_BYTES;
    this.queue = new KeyQueue({
      clock,
      bytesMax,
      slots: KEYS_AT_ONCE,
      slow: SLOW,
      delayMs: PAUSE_MS,
      retry: RETRY,
      work: (name) => this.healOne(name),
      onFailure: (error, name, tries) => this.recordFailure(error, name, tries),
      onRemoval: (name) => this.waiting.delete(name),
    });

    this.overflows = this.queue.drops;
    this.overflows.listen(() => {
      if (this.dropped === 1) log.warn("heal queue full: the scanner will find the remaining damaged keys", {});
    });
  }

  /** Number of keys that wait or are being healed. */
  get length(): number {
    return this.queue.length;
  }

  /** Number of reports that did not fit. */
  get dropped(): number {
    return this.queue.dropped;
  }

  state(): QueueState {
    return this.queue.state();
  }

  /**
   * Whether the queue has more than concurrent writes explain: a bad shard, a heal that has failed, or a key that has
   * waited well beyond its cooldown. A read that overtakes a write also finds that the drives differ.
   */
  get showsFault(): boolean {
    const { failure, ageMs } = this.queue.state();
    if (this.givenUp.size > 0 || failure !== null || ageMs > 2 * COOLDOWN_MS) return true;
    return [this.waiting, this.running].some((reports) =>
      reports.values().some(({ damage }) => damage.why === "shard"),
    );
  }

  /** Starts to heal. */
  start(heal: Heal): void {
    this.heal = heal;
    this.queue.start();
  }

  stop(): Promise<void> {
    return this.queue.stop();
  }

  /** Resolves when no key is due. Keys in cooldown may still be waiting. */
  idle(): Promise<void> {
    return this.queue.idle();
  }

  report(damage: DamageReport): void {
    const name = `${damage.bucket}/${damage.path}`;
    const known = this.waiting.get(name);
    if (known !== undefined) {
      this.waiting.set(name, { ...known, damage: graverOf(known.damage, damage) });
      return;
    }

    const cooldownMs = this.cooldownLeftMs(name);
    const isAccepted = this.queue.add(name, { delayMs: Math.max(PAUSE_MS, cooldownMs) });
    if (isAccepted) this.waiting.set(name, { damage, isRepeat: cooldownMs > 0 });
  }

  /** Queues the keys again whose last attempt failed. In a large set, no walk would come to them for weeks. */
  retryGivenUp(): void {
    for (const damage of this.givenUp.values()) this.report(damage);
  }

  /** Returns all keys known to be damaged: waiting, being healed, or abandoned. */
  names(): ReadonlySet<string> {
    const names = new Set(this.givenUp.keys());
    for (const reports of [this.waiting, this.running]) {
      for (const [name, { isRepeat, damage }] of reports) if (!isRepeat || damage.why !== "differs") names.add(name);
    }
    return names;
  }

  private async healOne(name: string): Promise<void> {
    const report = present(this.waiting.get(name), "the report of a queued key");
    const { damage } = report;
    this.waiting.delete(name);
    this.running.set(name, report);

    try {
      const repaired = await present(this.heal, "the healer")(damage);
      this.givenUp.delete(name);
      if (repaired === 0) return;

      this.healed++;
      this.healedMs = this.clock.nowMs();
      this.log.info("healed", { bucket: damage.bucket, key: damage.path, why: damage.why });
    } catch (error) {
      const newer = this.waiting.get(name)?.damage ?? damage;
      this.waiting.set(name, { damage: graverOf(damage, newer), isRepeat: false });
      throw error;
    } finally {
      this.running.delete(name);
      this.startCooldown(name);
    }
  }

  private recordFailure(error: unknown, name: string, tries: number): void {
    const { damage } = present(this.waiting.get(name), "the report of a failed key");
    const { bucket, path } = damage;
    const message = messageOf(error);

    this.failed++;
    if (this.causes.shouldLog(message)) this.log.warn("heal failed", { bucket, key: path, tries, message });
    if (tries === RETRY.attemptsMax && this.givenUp.size < this.namesMax) this.givenUp.set(name, damage);
  }

  /**
   * Returns the time until a key may be healed again. It is rounded up to whole seconds, because the queue keeps a list
   * for each distinct delay.
   */
  private cooldownLeftMs(name: string): number {
    if (this.running.has(name)) return COOLDOWN_MS;
    const leftMs = (this.cooldowns.get(name) ?? 0) - this.clock.elapsedMs();
    return Math.max(0, Math.ceil(leftMs / 1000) * 1000);
  }

  private startCooldown(name: string): void {
    const now = this.clock.elapsedMs();
    for (const [old, untilMs] of this.cooldowns) {
      if (untilMs > now && this.cooldowns.size <= this.namesMax) break;
      this.cooldowns.delete(old);
    }

    this.cooldowns.delete(name);
    this.cooldowns.set(name, now + COOLDOWN_MS);
  }
}

function graverOf(known: DamageReport, newer: DamageReport): DamageReport {
  return WEIGHT[newer.why] > WEIGHT[known.why] ? newer : known;
}
