/** Upkeep builds, starts and stops debt replay, scanner and scrub, and sets their speeds. */
import type { Locks } from "../core/locks.ts";
import type { DebtFacts } from "../erasure/repair/debt-book.ts";
import { countQuarantine } from "../erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "../erasure/set/erasure-set.ts";
import type { Log } from "../observe/log.ts";
import type { UpkeepFacts } from "../observe/upkeep-families.ts";
import type { Clock } from "../sys/clock.ts";
import { DebtReplay } from "./debt-replay.ts";
import type { HealQueue } from "./heal-queue.ts";
import type { KeptSet } from "./kept-set.ts";
import type { LeftDebts } from "./left-debts.ts";
import { doneMs } from "./round-state.ts";
import { Scanner } from "./scanner.ts";
import { Scrub } from "./scrub.ts";
import type { SetRound } from "./set-round.ts";
import { type ClientLoadFacts, Throttle } from "./throttle.ts";

/** Looks at directories or keys per second, by the names of MinIO's scanner speeds. */
const SCAN_LOOKS = { fastest: 1_000_000, fast: 4_000, default: 500, slow: 100, slowest: 20 } as const;
const COMPARE_LOOKS = 2_000;
const SCRUB_LOOKS = 2_000;
const UNMETERED = 2 ** 40;

export interface UpkeepSettings {
  readonly scanSpeed: keyof typeof SCAN_LOOKS;
  readonly scanIntervalMs: number;
  readonly scanGraceMs: number;
  /** Period of the scrub. 0 turns it off. */
  readonly scrubDays: number;
  /** Speed of the scrub for one set. Null derives it from `scrubDays`. */
  readonly scrubBytesPerSecond: number | null;
  readonly staleUploadMs: number;
}

export interface UpkeepOptions {
  readonly sets: readonly Pick<KeptSet, "set" | "book">[];
  /** A signal that aborts when this node stops caring for the set. Null: it does not care for it now. */
  readonly cares: (set: ErasureSet) => AbortSignal | null;
  readonly locks: Locks;
  readonly listBuckets: () => Promise<readonly { readonly name: string }[]>;
  readonly clock: Clock;
  /** A view of `clock` whose long turns are reported under the name of the job. */
  readonly clockOf: (job: string) => Clock;
  readonly log: Log;
  readonly load: ClientLoadFacts;
  /** Returns how late the JavaScript thread is, in seconds. */
  readonly lateness: () => number;
  readonly settings: UpkeepSettings;
  readonly queue: HealQueue;
  readonly left?: LeftDebts;
}

export class Upkeep {
  private readonly ending = new AbortController();
  readonly replay: DebtReplay;
  readonly scanner: Scanner;
  private readonly scrub: Scrub | null;

  constructor(private readonly options: UpkeepOptions) {
    const { sets, cares, locks, listBuckets, clockOf, log, settings, queue } = options;
    const clocks = { replay: clockOf("replay"), scan: clockOf("scan"), scrub: clockOf("scrub") };
    const compared = this.throttle(clocks.replay, this.ending.signal, () => COMPARE_LOOKS);
    const pace = (looks: number): Promise<void> => compared.take(looks, 0);
    this.replay = new DebtReplay({ sets, locks, listBuckets, clock: clocks.replay, log, pace, left: options.left });
    this.scanner = new Scanner({
      sets,
      cares,
      locks,
      listBuckets,
      clock: clocks.scan,
      log,
      throttle: (signal) => this.throttle(clocks.scan, signal, () => SCAN_LOOKS[settings.scanSpeed]),
      restMs: settings.scanIntervalMs,
      graceMs: settings.scanGraceMs,
      staleUploadMs: settings.staleUploadMs,
    });
    const throttle = (signal: AbortSignal, bytes: () => number): Throttle =>
      this.throttle(clocks.scrub, signal, () => SCRUB_LOOKS, bytes);
    queue.overflows.listen(() => this.scanner.wake());
    const { scrubDays: days, scrubBytesPerSecond: bytesPerSecond } = settings;
    const scrubbed = sets.map(({ set }) => set);
    const scrubbing = { sets: scrubbed, cares, listBuckets, clock: clocks.scrub, log, days, bytesPerSecond, throttle };
    this.scrub = days > 0 ? new Scrub(scrubbing) : null;
  }

  start(): void {
    this.replay.start();
    this.scanner.start();
    this.scrub?.start();
  }

  /** Called when this node begins to care for a set. */
  resume(): void {
    this.scanner.resume();
    this.scrub?.resume();
  }

  async stop(): Promise<void> {
    this.ending.abort(new Error("the server stops"));
    await Promise.all([this.replay.stop(), this.scanner.stop(), this.scrub?.stop()]);
  }

  private throttle(
    clock: Clock,
    signal: AbortSignal,
    looks: () => number,
    bytes: () => number = () => UNMETERED,
  ): Throttle {
    const { load, lateness } = this.options;
    return new Throttle({ clock, signal, load, lateness, looksPerSecond: looks, bytesPerSecond: bytes });
  }

  /** Collects the facts for the metrics. The argument has those that only all nodes together know. */
  async facts({ belowFull, secondsLeft }: Pick<UpkeepFacts, "belowFull" | "secondsLeft">): Promise<UpkeepFacts> {
    const { sets, clock } = this.options;
    const { replay, scanner, scrub } = this;
    const nowMs = clock.nowMs();
    const quarantined = await Promise.all(sets.map(({ set }) => countQuarantine(set)));
    return {
      debts: sets.flatMap(({ set, book }) => book.facts().map((facts) => debtOf(set, facts))),
      belowFull,
      secondsLeft,
      replay: { settled: replay.settledKeys, failed: replay.failedKeys, comparisons: replay.comparisons },
      scan: { ...scanner.totals, sets: progressOf(scanner.rounds, nowMs) },
      scrub:
        scrub === null
          ? null
          : {
              objects: scrub.objects,
              bytes: scrub.bytes,
              damaged: scrub.damaged,
              rounds: scrub.finished,
              sets: progressOf(scrub.rounds, nowMs),
            },
      quarantined: quarantined.reduce((sum, count) => sum + count, 0),
    };
  }
}

function debtOf(set: ErasureSet, facts: DebtFacts): UpkeepFacts["debts"][number] {
  const { position, bytes, keys, oldestMs, isIncomplete } = facts;
  const endpoint = set.drives[position]?.endpoint ?? `pool ${set.poolIndex} set ${set.setIndex} drive ${position}`;
  return { endpoint, bytes, keys, oldestMs, isIncomplete, lateBytes: set.lateness.of(position) };
}

/** Converts the rounds for the metrics. Fields of a round that has not been loaded are null. */
function progressOf(rounds: readonly SetRound[], nowMs: number): UpkeepFacts["scan"]["sets"] {
  return rounds.map(({ set, at }) => ({
    pool: set.poolIndex,
    set: set.setIndex,
    round: at?.round ?? null,
    keys: at?.keys ?? null,
    startedMs: at?.startedMs ?? null,
    endedMs: at?.endedMs ?? at?.lastEndedMs ?? null,
    doneMs: at === null ? null : doneMs(at, nowMs),
  }));
}
