/**
 * Damper decides when a change of the verdict is worth an alert. Trouble must last, and so must a recovery, the longer
 * the more often it has been followed by a relapse. Pure. Times are in ms. Source: ADR 0136.
 */
import { STORE_STATES, type StoreState } from "#base/observe/status/status-summary.ts";
import type { HealthVerdict } from "./alert.ts";

/** The time that a cause has been in trouble is forgotten once it has been in order for this long. */
const MEMORY_MS = 5 * 60_000;
/** Trouble within this time after a recovery is a relapse. No recovery has to last longer. */
const RELAPSE_MS = 3_600_000;
const RELAPSE_FACTOR = 4;
/** Catching up follows every restart, and needs no operator. It must last this many delays without a break. */
const HEALING_FACTOR = 10;

/** What a receiver has been told last, or is about to be told. */
export interface Announced {
  readonly state: StoreState;
  /** When the state last became better or a kind of problem ended, in ms since 1970. 0 if it never has. */
  readonly recoveredMs: number;
  readonly relapses: number;
  /** The kinds of problems, as in HealthVerdict. */
  readonly kinds: string[];
}

export const NOTHING_ANNOUNCED: Announced = { state: "safe", recoveredMs: 0, relapses: 0, kinds: [] };

export interface VerdictSample {
  readonly verdict: HealthVerdict;
  /** The time since the last sample. */
  readonly spanMs: number;
  readonly nowMs: number;
}

export class Damper {
  /**
   * For how long each drive has been part of a state that is worse than the announced one. A drive that flaps adds up
   * to an alert, while in a rolling restart the drives of each node begin at zero. A kind of problem that has not
   * been announced is counted in the same way.
   */
  private readonly causes = new Map<string, { badMs: number; goodMs: number }>();
  /** For how long the state has been better than the announced one. Catching up only interrupts the count. */
  private betterMs = 0;
  /** For how long each announced kind of problem has been absent without a break. */
  private absentMs = new Map<string, number>();
  /** For how long the store has been catching up, with nothing else wrong. */
  private healingMs = 0;

  /** Creates a damper that reports a change once the change has lasted for `delayMs`. */
  constructor(private readonly delayMs: number) {}

  /** Returns what is announced from now on, or null if no alert is due. */
  observe(announced: Announced, { verdict, spanMs, nowMs }: VerdictSample): Announced | null {
    const { state, kinds = [] } = verdict;
    const change = STORE_STATES.indexOf(state) - STORE_STATES.indexOf(announced.state);
    const causes = causesOf(verdict);
    const isHealing = state === "degraded" && causes.size === 0;

    const added = kinds.filter((kind) => !announced.kinds.includes(kind));
    const longestBadMs = this.tally(new Set(change > 0 ? [...causes, ...added] : added), spanMs);
    this.healingMs = isHealing ? this.healingMs + spanMs : 0;
    if (change < 0) this.betterMs += spanMs;
    else if (!isHealing) this.betterMs = 0;

    // Without a quorum some problems cannot be seen, which does not mean that they are solved.
    const isBlind = state === "no-read" || state === "no-write";
    const absent = isBlind ? [] : announced.kinds.filter((kind) => !kinds.includes(kind));
    // A drive that has returned and catches up needs no alert before the all-clear, unless that takes long.
    const isCatchingUp = isHealing && kinds.length === 0;
    this.countAbsent(absent, isCatchingUp ? spanMs / HEALING_FACTOR : spanMs);

    // A kind stays announced until it has been absent for `calmMs`. Otherwise two drives that fail in turn would each
    // be news every time.
    const calmMs = Math.min(RELAPSE_MS, this.delayMs * RELAPSE_FACTOR ** announced.relapses);
    const remaining = announced.kinds.filter((kind) => (this.absentMs.get(kind) ?? 0) <= calmMs);

    // The first sample shows only that the state has begun, so it takes more than the delay.
    if (longestBadMs > this.delayMs || (change > 0 && this.healingMs > HEALING_FACTOR * this.delayMs)) {
      this.causes.clear();
      const relapses = relapsesAfter(announced, nowMs);
      const recoveredMs = remaining.length < announced.kinds.length ? nowMs : announced.recoveredMs;
      return { state, recoveredMs, relapses, kinds: [...remaining, ...added] };
    }

    const recovery = { state, recoveredMs: nowMs, relapses: announced.relapses };
    if (change < 0 && this.betterMs > calmMs) {
      this.betterMs = 0;
      return { ...recovery, kinds: [...announced.kinds.filter((kind) => !absent.includes(kind)), ...added] };
    }
    if (change === 0 && remaining.length < announced.kinds.length)
      return { ...recovery, kinds: [...remaining, ...added] };
    return null;
  }

  private countAbsent(kinds: readonly string[], spanMs: number): void {
    this.absentMs = new Map(kinds.map((kind) => [kind, (this.absentMs.get(kind) ?? 0) + spanMs]));
  }

  /** Returns the longest time in trouble among the present causes. */
  private tally(present: ReadonlySet<string>, spanMs: number): number {
    for (const [name, cause] of this.causes) {
      cause.goodMs += spanMs;
      if (cause.goodMs > MEMORY_MS) this.causes.delete(name);
    }

    let longestMs = 0;
    for (const name of present) {
      const badMs = (this.causes.get(name)?.badMs ?? 0) + spanMs;
      this.causes.set(name, { badMs, goodMs: 0 });
      longestMs = Math.max(longestMs, badMs);
    }
    return longestMs;
  }
}

/**
 * Returns the endpoints of the broken drives, or the state if no drive is to blame, as for lost versions. The set is
 * empty if the store only catches up.
 */
function causesOf({ state, drives }: HealthVerdict): ReadonlySet<string> {
  const broken = drives.filter((drive) => drive.state !== "catching-up").map(({ endpoint }) => endpoint);
  return new Set(broken.length === 0 && state !== "degraded" ? [state] : broken);
}

function relapsesAfter({ recoveredMs, relapses }: Announced, nowMs: number): number {
  return nowMs - recoveredMs < RELAPSE_MS ? relapses + 1 : 0;
}
