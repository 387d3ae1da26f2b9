/**
 * HealQueue collects reports of damaged keys and heals a few keys at a time. A key is queued once. After a heal it has
 * a cooldown, which delays new reports of it. A failed heal is retried with backoff; after the last attempt the key is
 * left to the scanner.
 *
 * The queue is bounded in bytes. Reports that do not fit are counted and trigger a scanner round. The queue may lose
 * reports, because the scanner finds all damage on the drives.
 */
import { Emitter } from "../../core/emitter.ts";
import { forEachLimit } from "../../core/map-limit.ts";
import { messageOf } from "../../core/message-of.ts";
import type { DamageReport, DamageSink } from "../../erasure/set/damage.ts";
import { LogLimiter } from "../../jobs/log-limiter.ts";
import type { Log } from "../../observe/log.ts";
import type { Clock } from "../../sys/clock.ts";

const BYTES_MAX = 8 * 1024 * 1024;
/** Memory for an entry without its name. */
const ENTRY_BYTES = 160;
const KEYS_AT_ONCE = 4;
const PAUSE_MS = 50;
const COOLDOWN_MS = 30_000;
/** Attempts to heal a key. The pauses between them are 30 s, 1, 2, 4, 8 and 16 minutes. */
const TRIES_MAX = 7;
const GIVEN_UP_MAX = 10_000;
/** Kinds of damage by how thorough their repair is. Only for "shard" are all hashes verified. */
const WEIGHT = { "missed-write": 0, differs: 0, shard: 1 } as const;

interface Job {
  readonly damage: DamageReport;
  readonly dueMs: number;
  /** Number of attempts that failed. */
  readonly tries: number;
  /** The key was reported during its heal or soon after. The heal's own read may have seen what it then repaired. */
  readonly isRepeat?: boolean;
}
/** Heals the key of a report. Returns the number of drives that were repaired. */
export type Heal = (damage: DamageReport) => Promise<number>;

export class HealQueue implements DamageSink {
  private readonly due = new Map<string, Job>();
  private readonly later = new Map<string, Job>();
  /** Name → end of the key's cooldown, in ascending order of time. */
  private readonly cooldowns = new Map<string, number>();
  private readonly inFlight = new Map<string, Job>();
  /** Keys whose last attempt failed, up to GIVEN_UP_MAX. */
  readonly givenUp = new Set<string>();
  private readonly causes: LogLimiter;
  private running: Promise<void> | null = null;
  private timer: { readonly dueMs: number; readonly stop: () => void } | null = null;
  private stopped = false;
  private bytes = 0;
  healed = 0;
  /** When a key was healed last, in ms since 1970. Null if none was. */
  healedMs: number | null = null;
  failed = 0;
  /** Emits when a report does not fit. */
  readonly overflows = new Emitter();
  /** Number of reports that did not fit. */
  dropped = 0;
  /** Null before `start`. Until then reports only wait. */
  private heal: Heal | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly log: Log,
    private readonly bytesMax = BYTES_MAX,
  ) {
    this.causes = new LogLimiter(clock);
  }

  /** Starts to heal. */
  start(heal: Heal): void {
    this.heal = heal;
    this.runNow();
  }

  report(damage: DamageReport): void {
    if (this.stopped) return;
    const name = `${damage.bucket}/${damage.path}`;
    const known = this.due.get(name) ?? this.later.get(name);
    if (known !== undefined) {
      if (WEIGHT[damage.why] <= WEIGHT[known.damage.why]) return;
      (this.due.has(name) ? this.due : this.later).set(name, { ...known, damage });
      return;
    }
    const now = this.clock.elapsedMs();
    const dueMs = this.inFlight.has(name) ? now + COOLDOWN_MS : Math.max(now, this.cooldowns.get(name) ?? 0);
    this.put(name, { damage, dueMs, tries: 0, isRepeat: dueMs > now });
  }

  /** Returns all keys known to be damaged: waiting, being healed, or abandoned. */
  names(): ReadonlySet<string> {
    const names = new Set(this.givenUp);
    for (const jobs of [this.due, this.later, this.inFlight])
      for (const [name, { isRepeat, damage }] of jobs)
        if (isRepeat !== true || damage.why !== "differs") names.add(name);
    return names;
  }

  /** Number of keys that wait or are being healed. */
  get length(): number {
    return this.due.size + this.later.size + this.inFlight.size;
  }

  async stop(): Promise<void> {
    this.stopped = true;
    this.timer?.stop();
    this.due.clear();
    this.later.clear();
    await this.running;
  }

  /** Resolves when no key is due. Keys in cooldown may still be waiting. */
  async idle(): Promise<void> {
    await this.running;
  }

  private put(name: string, job: Job): void {
    const bytes = ENTRY_BYTES + 2 * name.length;
    if (this.bytes + bytes > this.bytesMax) {
      if (this.dropped++ === 0) this.log.warn("heal queue full: the scanner will find the remaining damaged keys", {});
      this.overflows.emit();
      return;
    }
    this.bytes += bytes;
    if (job.dueMs <= this.clock.elapsedMs()) {
      this.due.set(name, job);
      this.runNow();
    } else {
      this.later.set(name, job);
      this.wakeAt(job.dueMs);
    }
  }

  private take(jobs: Map<string, Job>, name: string): void {
    if (jobs.delete(name)) this.bytes -= ENTRY_BYTES + 2 * name.length;
  }

  private wakeAt(dueMs: number): void {
    if (this.stopped || (this.timer !== null && this.timer.dueMs <= dueMs)) return;
    this.timer?.stop();
    const stop = this.clock.after(Math.max(1, dueMs - this.clock.elapsedMs()), () => {
      this.timer = null;
      this.wake();
    });
    this.timer = { dueMs, stop };
  }

  private wake(): void {
    const now = this.clock.elapsedMs();
    let first = Number.POSITIVE_INFINITY;
    for (const [name, job] of this.later) {
      if (job.dueMs > now) {
        first = Math.min(first, job.dueMs);
        continue;
      }
      this.later.delete(name);
      this.due.set(name, job);
    }
    this.runNow();
    if (first < Number.POSITIVE_INFINITY) this.wakeAt(first);
  }

  private runNow(): void {
    if (this.heal !== null && this.due.size > 0 && !this.stopped) this.running ??= this.run(this.heal);
  }

  private async run(heal: Heal): Promise<void> {
    await this.clock.sleep(PAUSE_MS); // lets the write that reported the damage settle
    await forEachLimit(this.takeDue(), KEYS_AT_ONCE, ([name, job]) => this.work(name, job, heal));
    this.running = null;
    this.runNow();
  }

  /** Also yields the keys that become due meanwhile. */
  private *takeDue(): Generator<readonly [string, Job]> {
    for (const [name, job] of this.due) {
      this.take(this.due, name);
      this.inFlight.set(name, job);
      yield [name, job];
    }
  }

  private async work(name: string, job: Job, heal: Heal): Promise<void> {
    const again = await this.healOne(job, heal);
    this.inFlight.delete(name);
    this.startCooldown(name);
    if (again === null || this.stopped) return;
    const known = this.later.get(name);
    if (known === undefined) this.put(name, again);
    else {
      const { damage } = WEIGHT[again.damage.why] > WEIGHT[known.damage.why] ? again : known;
      this.later.set(name, { ...known, damage, isRepeat: false });
    }
  }

  /** Heals one key. Returns the job for the next attempt, or null if there is none. */
  private async healOne({ damage, tries }: Job, heal: Heal): Promise<Job | null> {
    const { bucket, path, why } = damage;
    try {
      const repaired = await heal(damage);
      this.givenUp.delete(`${bucket}/${path}`);
      if (repaired > 0) {
        this.healed++;
        this.healedMs = this.clock.nowMs();
        this.log.info("healed", { bucket, key: path, why });
      }
      return null;
    } catch (error) {
      this.failed++;
      const message = messageOf(error);
      if (this.causes.shouldLog(message))
        this.log.warn("heal failed", { bucket, key: path, tries: tries + 1, message });
      if (tries + 1 >= TRIES_MAX && this.givenUp.size < GIVEN_UP_MAX) this.givenUp.add(`${bucket}/${path}`);
      return tries + 1 >= TRIES_MAX
        ? null
        : { damage, dueMs: this.clock.elapsedMs() + COOLDOWN_MS * 2 ** tries, tries: tries + 1 };
    }
  }

  private startCooldown(name: string): void {
    const now = this.clock.elapsedMs();
    for (const [old, untilMs] of this.cooldowns) {
      if (untilMs > now && this.cooldowns.size * ENTRY_BYTES <= BYTES_MAX) break;
      this.cooldowns.delete(old);
    }
    this.cooldowns.delete(name);
    this.cooldowns.set(name, now + COOLDOWN_MS);
  }
}
