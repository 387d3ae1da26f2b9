/**
 * Makes up a script while it is played. Each run allows only a few kinds of request and of fault (swarm testing), so
 * that these meet each other often.
 */
import type { Rng } from "../../src/sys/rng.ts";
import { seededRng } from "../sim/seeded.ts";
import type { CallKind } from "./memory-drive.ts";
import { Play } from "./play.ts";
import { CHANGES, PUTS, type Script, type Shape, sizeOf, type Turn, type TurnKind } from "./script.ts";

export interface Run extends Script {
  readonly problem: string | null;
}

/** Data shards, parity shards, and the share of the runs. */
const CODINGS = [
  [1, 1, 1],
  [2, 1, 4],
  [3, 0, 1],
  [2, 2, 8],
  [3, 1, 2],
  [3, 2, 5],
  [3, 3, 5],
  [4, 2, 5],
  [4, 4, 2],
] as const;
const WEIGHTED_CODINGS = CODINGS.flatMap((coding) => new Array<typeof coding>(coding[2]).fill(coding));

const COMMON_PUTS = ["put", "put-if", ...PUTS] as const;
/** The further kinds of turn, each with the share of the runs that have it. */
const EXTRAS: readonly (readonly [TurnKind, number])[] = [
  ["get", 0.25],
  ["heal", 0.12],
  ["fence", 0.15],
  ["forget", 0.08],
  ["evict", 0.03],
  ["crash", 0.05],
];

/**
 * What goes wrong in a turn, besides a partition. "unsettled": drives miss the SETTLE. "halted": one round reaches only
 * some drives. "paused": one round reaches none yet. "wild": any round may have any fates.
 */
type Style = "plain" | "unsettled" | "halted" | "paused" | "wild";
const STYLES: readonly Style[] = [
  ...(["plain", "plain", "plain", "unsettled", "unsettled"] as const),
  ...(["halted", "halted", "halted", "paused", "wild", "wild"] as const),
];

/** Later rounds of a turn get no new faults, so that retries come to an end. */
const TROUBLED_ROUNDS_MAX = 12;

/** The same seed gives the same run, as long as the code makes the same calls. Turns of `without` are left out. */
export function playSeed(seed: number, without: readonly string[] = []): Run {
  return new Author(seededRng(seed), without).run();
}

class Author {
  private readonly shape: Shape;
  private readonly play: Play;
  private readonly turns: Turn[] = [];

  private readonly kinds: readonly TurnKind[];
  /** The puts that give the key its first versions. */
  private readonly opening: readonly TurnKind[];
  private readonly letters: readonly string[];
  private readonly forgets: boolean;
  private readonly replaces: boolean;
  private readonly skewShare: number;

  private style: Style = "plain";

  constructor(
    private readonly rng: Rng,
    private readonly without: readonly string[],
  ) {
    this.shape = this.newShape();
    this.play = new Play(this.shape);
    this.kinds = this.newKinds();
    this.opening = this.newOpening();

    const rareLetters = ["t", "u", "l", "s"].filter(() => this.chance(0.15));
    this.letters = ["h", this.pick(["x", "x", "t"]), ...rareLetters];
    this.forgets = this.chance(0.4);
    this.replaces = sizeOf(this.shape) >= 4 && this.chance(0.15);
    this.skewShare = this.pick([0, 0, 0.3]);
  }

  private newShape(): Shape {
    const [data, parity] = this.pick(WEIGHTED_CODINGS);
    const size = data + parity;
    const hosts = this.pick([1, size, size > 4 && size % 2 === 0 ? size / 2 : 1]);
    const pools = this.chance(size > 4 ? 0.05 : 0.3) ? 2 : 1;
    return { data, parity, hosts, pools, marks: pools > 1 && this.chance(0.4) ? 1 : 0 };
  }

  private newKinds(): TurnKind[] {
    const kinds: TurnKind[] = [this.pick(CHANGES), this.pick(this.chance(0.67) ? COMMON_PUTS : CHANGES)];
    for (const [kind, share] of EXTRAS) if (this.chance(share)) kinds.push(kind);
    if (this.chance(0.15)) kinds.push(this.pick(COMMON_PUTS));
    if (this.shape.pools > 1 && this.chance(0.3)) kinds.push("move");
    return kinds;
  }

  private newOpening(): TurnKind[] {
    const hasVersions = this.kinds.some((kind) => kind.endsWith("several")) || this.chance(0.25);
    if (!hasVersions) return this.chance(0.1) ? [] : ["put"];
    return this.chance(0.5) ? ["put", "put-version"] : ["put-version", "put"];
  }

  run(): Run {
    const { play, shape, turns } = this;
    for (const kind of this.opening) this.take(kind, this.below(this.drives), true);

    for (let left = 3 + this.below(5); left > 0; left--) {
      const drive = this.below(this.drives);
      this.take(this.nextKind(drive), drive, false);
    }

    if (play.hasHeldCalls && this.chance(0.5)) this.loseHeldCommits();
    return { shape, turns, problem: play.finish() };
  }

  private get drives(): number {
    return this.play.states.length;
  }

  private nextKind(drive: number): TurnKind {
    const { play } = this;
    if (this.replaces && this.chance(0.25)) return play.world.hasLostDrive ? "heal" : "replace";
    if (play.hasHeldCalls && this.chance(0.15)) return "resume";
    if (play.isInDoubt && this.chance(0.25)) return "resolve";

    const kind = this.pick(this.kinds);
    const findsNothing = CHANGES.some((change) => change === kind) && play.world.versionsAt(drive).length === 0;
    return findsNothing && this.chance(0.7) ? this.pick(["put", ...this.opening]) : kind;
  }

  private take(kind: TurnKind, drive: number, isOpening: boolean): void {
    if (this.without.includes(kind)) return;

    const fates = this.chance(isOpening ? 0.2 : 0.55) ? this.newPartition() : {};
    const clock = this.chance(this.skewShare) ? this.pick([-1, 1]) : 0;
    const node = this.chance(0.2) ? 1 + this.below(4) : 0;
    const turn = { kind, drive, pick: this.below(12), clock, node, fates };
    this.style = isOpening && this.chance(0.6) ? "plain" : this.pick(STYLES);

    let rounds = 0;
    this.turns.push(turn);
    this.play.take(turn, (round, call) => {
      rounds++;
      const trouble = rounds > TROUBLED_ROUNDS_MAX ? null : this.troubleFor(call, kind);
      if (trouble !== null) fates[round] = withPartition(trouble, fates["rest"] ?? "");
      return fates[round] ?? fates["rest"] ?? "";
    });
  }

  private loseHeldCommits(): void {
    const fates = { commit1: this.pick(["t", "x"]).repeat(this.drives) };
    const turn: Turn = { kind: "resume", drive: 0, pick: this.below(12), clock: 0, node: 0, fates };
    this.turns.push(turn);
    this.play.take(turn);
  }

  /** A partition lasts for the turn, or ends after the first reading, or moves then. */
  private newPartition(): Record<string, string> {
    if (this.chance(0.7)) return { rest: this.minority() };
    return this.chance(0.7) ? { read1: this.minority(), rest: this.minority() } : { read1: this.minority() };
  }

  /** Cuts off fewer than half of a set's drives, and now and then half. */
  private minority(): string {
    const most = Math.floor((sizeOf(this.shape) - (this.chance(0.8) ? 1 : 0)) / 2);
    return this.pattern(1 + this.below(most), "x");
  }

  /** The fates of a round of these calls; null = only the partition applies. */
  private troubleFor(call: CallKind, kind: TurnKind): string | null {
    const { style } = this;
    const size = sizeOf(this.shape);
    const some = 1 + this.below(size - 1);

    if (call === "settle" && style === "unsettled") return this.pattern(this.pick([1, 1, size, some]), "x");
    if (call === "settle" && this.forgets && this.chance(0.6)) return this.pattern(this.pick([1, size]), "f");
    if (style === "plain" || style === "unsettled") return null;

    if (style === "wild") {
      const letter = this.chance(0.5) ? this.pick(this.letters) : null;
      return this.chance(call === "read" ? 0.2 : 0.5) ? this.pattern(some, letter) : null;
    }

    const isSpared = call === "read" ? kind !== "get" || this.chance(0.3) : call !== "commit" && this.chance(0.55);
    if (isSpared) return null;

    // A writer that has missed its quorum may be halted once more, while it finds out what became of its write.
    const letter = call === "commit" && this.chance(0.4) ? this.pick(["x", "t"]) : this.pick(["h", "h", "h", null]);
    if (letter !== "x" && letter !== "t") this.style = "plain";
    return style === "paused" && call !== "read" && letter === "h"
      ? this.pattern(size, "h")
      : this.pattern(some, letter);
  }

  /** Gives `count` drives of each set the letter, or any of this run's letters if it is null. It may spare a set. */
  private pattern(count: number, letter: string | null): string {
    const { pools } = this.shape;
    const spared = pools > 1 ? this.below(2 * pools) : -1;

    let pattern = "";
    for (let pool = 0; pool < pools; pool++) {
      let left = pool === spared ? 0 : count;
      for (let places = sizeOf(this.shape); places > 0; places--) {
        const isHit = this.below(places) < left;
        pattern += isHit ? (letter ?? this.pick(this.letters)) : ".";
        if (isHit) left--;
      }
    }
    return pattern;
  }

  private chance(share: number): boolean {
    return this.rng.next() < share;
  }

  private below(limit: number): number {
    return Math.floor(this.rng.next() * limit);
  }

  private pick<const T>(of: readonly T[]): T {
    return of[this.below(of.length)] as T;
  }
}

function withPartition(pattern: string, partition: string): string {
  return [...pattern].map((letter, drive) => (partition[drive] === "x" ? "x" : letter)).join("");
}
