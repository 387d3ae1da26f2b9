/**
 * Makes up a script while it is played. Each run allows only a few kinds of request and of fault (swarm testing), so
 * that these meet each other often. Some runs vary a known script, because a fault is seldom the only one of its kind.
 */
import type { Rng } from "#base/sys/rng.ts";
import { seededRng } from "../../support/seeded.ts";
import type { CallKind } from "./memory-drive.ts";
import { Play } from "./play.ts";
import {
  CHANGES,
  PUTS,
  parseScript,
  type Script,
  type Shape,
  sizeOf,
  TURN_DEFAULTS,
  type Turn,
  type TurnKind,
} from "./script.ts";
import { SCRIPTS } from "./scripts.ts";
import { stretch } from "./stretch.ts";
import type { World } from "./world.ts";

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
  [4, 3, 2],
  [4, 4, 2],
  [6, 2, 2],
] as const;
const WEIGHTED_CODINGS = CODINGS.flatMap((coding) => new Array<typeof coding>(coding[2]).fill(coding));

const KNOWN = Object.values(SCRIPTS)
  .map(parseScript)
  .filter(({ shape }) => sizeOf(shape) <= 8);
const VARIED_SHARE = 0.5;
/** Of the varied scripts. */
const STRETCHED_SHARE = 0.6;

const COMMON_PUTS = ["put", "put-if", ...PUTS] as const;
/** The further kinds of turn, each with the share of the runs that have it. */
const EXTRAS: readonly (readonly [TurnKind, number])[] = [
  ["get", 0.25],
  ["heal", 0.3],
  ["fence", 0.15],
  ["tier", 0.1],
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

const MILD_STYLES: readonly Style[] = ["plain", "plain", "plain", "unsettled", "unsettled", "halted"];
const LATER_ROUNDS = ["rollBack1", "fence1", "fence2", "rollForward1", "precommit1"];

/** Later rounds of a turn get no new faults, so that retries come to an end. */
const TROUBLED_ROUNDS_MAX = 12;

/** The same seed gives the same run, as long as the code makes the same calls. Turns of `without` are left out. */
export function playSeed(seed: number, without: readonly string[] = []): Run {
  return new Author(seededRng(seed), without).run();
}

class Author {
  /** The script that is varied; null = none. */
  private readonly known: Script | null;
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
  /** One writer is stalled for most of the run, and the others have few faults besides partitions. */
  private readonly hasVictim: boolean;
  /** One reader hears some drives before the other turns, and some after them. */
  private readonly hasSlowReader: boolean;

  private style: Style = "plain";

  constructor(
    private readonly rng: Rng,
    private readonly without: readonly string[],
  ) {
    this.known = this.chance(VARIED_SHARE) ? this.knownScript() : null;
    this.shape = this.known?.shape ?? this.newShape();
    this.play = new Play(this.shape);
    this.kinds = this.newKinds();
    this.opening = this.newOpening();

    const rareLetters = ["t", "u", "l", "s"].filter(() => this.chance(0.15));
    this.letters = ["h", this.pick(["x", "x", "t"]), ...rareLetters];
    this.forgets = this.chance(0.4);
    this.replaces = sizeOf(this.shape) >= 4 && this.chance(0.25);
    this.skewShare = this.pick([0, 0, 0.3]);
    this.hasVictim = this.chance(0.65);
    this.hasSlowReader = this.known === null && this.chance(0.25);
  }

  private knownScript(): Script {
    const script = this.pick(KNOWN);
    return this.chance(STRETCHED_SHARE) ? stretch(script, this.newShape(), this.rng) : script;
  }

  private newShape(): Shape {
    const [data, parity] = this.pick(WEIGHTED_CODINGS);
    const size = data + parity;
    const hosts = this.pick([1, size, size > 5 ? Math.floor(size / 2) : 1]);
    const pools = this.chance(size > 4 ? 0.05 : 0.3) ? 2 : 1;
    const marks = pools > 1 && this.chance(0.4) ? 1 : 0;
    return { data, parity, hosts, pools, marks, empty: this.chance(0.2) ? 1 : 0 };
  }

  private newKinds(): TurnKind[] {
    const kinds: TurnKind[] = [this.pick(CHANGES), this.pick(this.chance(0.67) ? COMMON_PUTS : CHANGES)];
    for (const [kind, share] of EXTRAS) if (this.chance(share)) kinds.push(kind);
    if (this.chance(0.15)) kinds.push(this.pick(COMMON_PUTS));
    if (this.shape.pools > 1 && this.chance(0.3)) kinds.push("move");
    return kinds;
  }

  private newOpening(): TurnKind[] {
    const hasVersions = this.kinds.some((kind) => kind.endsWith("several") || kind === "expire") || this.chance(0.3);
    if (!hasVersions) return this.chance(0.1) ? [] : ["put"];
    return this.chance(0.5) ? ["put", "put-version"] : ["put-version", "put"];
  }

  run(): Run {
    const { play, shape, turns, known } = this;
    if (known === null) for (const kind of this.opening) this.invent(kind, this.below(this.drives), true);
    else for (const turn of known.turns) this.vary(turn);
    if (known === null && this.replaces && this.chance(0.4)) this.beginRebuild();
    if (known === null && this.hasVictim && this.chance(this.hasSlowReader ? 0.3 : 1)) this.stallWriter();
    if (this.hasSlowReader) this.stallReader();

    for (let left = known === null ? 2 + this.below(5) : this.below(3); left > 0; left--) this.inventAny();
    if (this.hasSlowReader) this.invent("resume", 0, false);
    if (play.hasHeldCalls && this.chance(0.5)) this.loseHeldCommits();
    return { shape, turns, problem: play.finish() };
  }

  /** The other turns then meet a machine that is being rebuilt, and has the key already or only its later versions. */
  private beginRebuild(): void {
    this.style = "plain";
    this.take({ ...TURN_DEFAULTS, kind: "replace", drive: this.below(this.drives), pick: 1 }, {});
    this.take({ ...TURN_DEFAULTS, kind: this.pick(["heal", "put-version"]), pick: 1 }, {});
  }

  /** A write reaches about half of the drives, and its writer is halted there or in one of its next rounds. */
  private stallWriter(): void {
    const size = sizeOf(this.shape);
    const missed = Math.floor(size / 2) + this.pick([-1, 0, 0, 0, 1]);
    const letter = this.pick(["h", "t", "t", "x", null]);
    const fates: Record<string, string> = { commit1: this.pattern(Math.max(1, missed), letter) };

    for (const round of letter === "h" ? [] : LATER_ROUNDS) {
      if (this.chance(0.5)) fates[round] = this.pattern(1 + this.below(size), this.pick(["h", "h", "h", "x", null]));
    }

    this.style = "plain";
    const kind = this.pick(this.kinds.slice(0, 2));
    this.take({ ...TURN_DEFAULTS, kind, drive: this.below(this.drives), pick: this.below(12) }, fates);
  }

  private stallReader(): void {
    const held = this.pattern(1 + this.below(sizeOf(this.shape) - 1), "h");
    const cutOff = this.chance(0.5) ? this.minority() : "";
    const fates = { read1: withPartition(held, cutOff), read2: withPartition(held, cutOff) };

    this.style = "plain";
    this.take({ ...TURN_DEFAULTS, kind: "get", pick: this.below(6) }, fates);
  }

  private vary(turn: Turn): void {
    if (this.turns.length > 0 && this.chance(0.15)) this.inventAny();
    if (this.chance(0.07)) return;

    const fates = { ...turn.fates };
    for (const [round, pattern] of Object.entries(fates)) {
      const letter = this.pick([".", ...this.letters]);
      if (this.chance(0.2)) fates[round] = [...pattern].with(this.below(pattern.length), letter).join("");
    }

    const isWrite = [...PUTS, ...CHANGES].some((kind) => kind === turn.kind);
    const kind = isWrite && this.turns.length > 0 && this.chance(0.25) ? this.pick([...PUTS, ...CHANGES]) : turn.kind;
    this.style = this.chance(0.75) ? "plain" : this.pick(STYLES);
    this.take({ ...turn, kind }, fates);
  }

  private get drives(): number {
    return this.play.states.length;
  }

  /** As after a restart of the cluster. */
  private forgetEverywhere(): void {
    for (let drive = 0; drive < this.drives; drive++) this.take({ ...TURN_DEFAULTS, kind: "forget", drive }, {});
  }

  private inventAny(): void {
    if (this.forgets && this.play.isInDoubt && this.chance(0.2)) this.forgetEverywhere();

    const drive = this.below(this.drives);
    this.invent(this.nextKind(drive), drive, false);
  }

  private nextKind(drive: number): TurnKind {
    const { play } = this;
    if (this.replaces && this.chance(0.25)) return nextStepOfExchange(play.world);
    if (play.hasHeldCalls && this.chance(this.hasVictim ? 0.05 : 0.15)) return "resume";
    if (play.isInDoubt && this.chance(this.hasVictim ? 0.4 : 0.25)) return "resolve";

    const kind = this.pick(this.kinds);
    const findsNothing = CHANGES.some((change) => change === kind) && play.world.versionsAt(drive).length === 0;
    return findsNothing && this.chance(0.7) ? this.pick(["put", ...this.opening]) : kind;
  }

  private invent(kind: TurnKind, drive: number, isOpening: boolean): void {
    const partition = this.chance(isOpening ? 0.2 : 0.55) ? this.newPartition() : {};
    const clock = this.chance(this.skewShare) ? this.pick([-1, 1]) : 0;
    const node = this.chance(0.2) ? 1 + this.below(4) : 0;
    this.style = isOpening && this.chance(0.6) ? "plain" : this.pick(this.hasVictim ? MILD_STYLES : STYLES);
    this.take({ kind, drive, pick: this.below(12), clock, node }, partition);
  }

  /** Plays the turn, and adds fates in the current style for rounds that have none. */
  private take(settings: Omit<Turn, "fates">, fates: Record<string, string>): void {
    if (this.without.includes(settings.kind)) return;

    const turn = { ...settings, fates };
    this.turns.push(turn);

    let rounds = 0;
    this.play.take(turn, (round, call) => {
      rounds++;
      const trouble = round in fates || rounds > TROUBLED_ROUNDS_MAX ? null : this.troubleFor(call, turn.kind);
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
      const hits = this.someDrives(pool === spared ? 0 : count);
      pattern += hits.map((isHit) => (isHit ? (letter ?? this.pick(this.letters)) : ".")).join("");
    }
    return pattern;
  }

  /** Mostly the first or the last drives of a set, so that the faults of several turns hit the same ones. */
  private someDrives(count: number): boolean[] {
    const size = sizeOf(this.shape);
    if (this.chance(0.7)) {
      const first = this.pick([0, size - count, size - count, this.below(size - count + 1)]);
      return Array.from({ length: size }, (_, position) => position >= first && position < first + count);
    }

    const hits = new Array<boolean>(size - count).fill(false);
    for (let n = 0; n < count; n++) hits.splice(this.below(hits.length + 1), 0, true);
    return hits;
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

function nextStepOfExchange({ hasLostDrive, isPassed }: World): TurnKind {
  if (!hasLostDrive) return "replace";
  return isPassed ? "rebuilt" : "heal";
}

function withPartition(pattern: string, partition: string): string {
  return [...pattern].map((letter, drive) => (partition[drive] === "x" ? "x" : letter)).join("");
}
