/**
 * Glob matches text against a pattern with `*` (any run of characters) and `?` (one UTF-16 unit), without regular
 * expressions and without backtracking. The runs between the stars are searched from left to right, each from the end
 * of the one before. The time is linear in the text; a run that contains `?` costs one more step per character for
 * every 32 characters of the run.
 *
 * GlobBuilder adds literal text separately, so that a wildcard in it has no effect.
 */

/** Is told the cost of a match before the work is done, and may throw. A step takes a few nanoseconds. */
export interface StepMeter {
  spend(steps: number): void;
}

export class Glob {
  private readonly first: Run;
  private readonly last: Run;
  /** Length of the shortest text that can match. */
  private readonly lengthMin: number;

  /** Creates a matcher. `runs` are the parts of the pattern between the stars. */
  constructor(private readonly runs: readonly Run[]) {
    this.first = runs[0] as Run;
    this.last = runs[runs.length - 1] as Run;
    this.lengthMin = runs.reduce((sum, run) => sum + run.length, 0);
  }

  static of(pattern: string): Glob {
    return new GlobBuilder().pattern(pattern).build();
  }

  matches(text: string, meter?: StepMeter): boolean {
    const { runs, first, last, lengthMin } = this;
    if (text.length < lengthMin) return false;

    meter?.spend(first.stepsToCompare + last.stepsToCompare);
    if (!first.isAt(text, 0)) return false;
    if (runs.length === 1) return text.length === lengthMin;

    const end = text.length - last.length;
    if (!last.isAt(text, end)) return false;

    let at = first.length;
    for (let i = 1; i < runs.length - 1; i++) {
      const run = runs[i] as Run;
      meter?.spend(run.stepsToSearch(text.length - at));

      const found = run.findIn(text, at);
      if (found < 0 || found + run.length > end) return false;
      at = found + run.length;
    }
    return true;
  }

  /** The most steps that one character of a text can cost. */
  get stepsPerCharacter(): number {
    return this.runs.reduce((most, run) => Math.max(most, run.stepsPerCharacter), 1);
  }
}

/** A part of a pattern without a star. A hole is a position where any character matches. */
class Run {
  readonly length: number;
  private search: WildcardSearch | null = null;

  constructor(
    private readonly text: string,
    /** Positions of the `?` wildcards in ascending order, or null if there are none. */
    private readonly holes: readonly number[] | null,
  ) {
    this.length = text.length;
  }

  get stepsPerCharacter(): number {
    return this.holes === null ? 1 : wordsFor(this.length);
  }

  /**
   * The cost of comparing this run with a text at one position, in steps. Without holes, the engine compares and
   * searches many characters in a step.
   */
  get stepsToCompare(): number {
    return this.holes === null ? 1 + (this.length >> 6) : this.length;
  }

  stepsToSearch(characters: number): number {
    const isPlain = this.holes === null;
    return 4 + (isPlain ? (characters >> 2) * (1 + (this.length >> 8)) : characters * (2 + wordsFor(this.length)));
  }

  isAt(text: string, at: number): boolean {
    const { holes } = this;
    if (holes === null) return this.length === 0 || text.startsWith(this.text, at);

    for (let i = 0, hole = 0; i < this.length; i++) {
      if (holes[hole] === i) hole++;
      else if (this.text.charCodeAt(i) !== text.charCodeAt(at + i)) return false;
    }
    return true;
  }

  /** Returns the first match at or after `at`, or -1. */
  findIn(text: string, at: number): number {
    const { holes } = this;
    if (holes === null) return text.indexOf(this.text, at);
    if (holes.length === this.length) return at + this.length <= text.length ? at : -1;

    this.search ??= new WildcardSearch(this.text, holes);
    return this.search.findIn(text, at);
  }
}

/**
 * The Shift-And algorithm: bit i is set while the first i + 1 characters of the run match the text before the current
 * position.
 */
class WildcardSearch {
  private readonly words: number;
  private readonly others: Uint32Array;
  private readonly masks = new Map<number, Uint32Array>();

  constructor(
    private readonly text: string,
    holes: readonly number[],
  ) {
    this.words = wordsFor(text.length);
    this.others = new Uint32Array(this.words);
    for (const hole of holes) setBit(this.others, hole);

    for (let i = 0, hole = 0; i < text.length; i++) {
      if (holes[hole] === i) hole++;
      else setBit(this.maskOf(text.charCodeAt(i)), i);
    }
  }

  findIn(text: string, from: number): number {
    const { words, others, masks } = this;
    const { length } = this.text;
    const state = new Uint32Array(words);
    const last = 1 << ((length - 1) & 31);

    for (let at = from; at < text.length; at++) {
      const mask = masks.get(text.charCodeAt(at)) ?? others;
      let carry = 1;
      for (let word = 0; word < words; word++) {
        const before = state[word] as number;
        state[word] = ((before << 1) | carry) & (mask[word] as number);
        carry = before >>> 31;
      }

      if (((state[words - 1] as number) & last) !== 0) return at - length + 1;
    }
    return -1;
  }

  private maskOf(code: number): Uint32Array {
    let mask = this.masks.get(code);
    if (mask === undefined) {
      mask = this.others.slice();
      this.masks.set(code, mask);
    }
    return mask;
  }
}

function wordsFor(length: number): number {
  return Math.max(1, Math.ceil(length / 32));
}

function setBit(words: Uint32Array, bit: number): void {
  const word = bit >>> 5;
  words[word] = (words[word] as number) | (1 << (bit & 31));
}

export class GlobBuilder {
  private readonly runs: Run[] = [];
  private text = "";
  private holes: number[] | null = null;

  /** Appends text in which `*` and `?` are wildcards. */
  pattern(text: string): this {
    if (!text.includes("*") && !text.includes("?")) return this.literal(text);

    for (const piece of text.split(/([*?])/)) {
      if (piece === "*") this.any();
      else if (piece === "?") this.one();
      else this.text += piece;
    }
    return this;
  }

  /** Appends literal text. */
  literal(text: string): this {
    this.text += text;
    return this;
  }

  /** Appends `?`. */
  one(): this {
    this.holes ??= [];
    this.holes.push(this.text.length);
    this.text += "?";
    return this;
  }

  /** Appends `*`. */
  any(): this {
    if (this.text !== "" || this.runs.length === 0) this.endRun();
    return this;
  }

  build(): Glob {
    this.endRun();
    return new Glob(this.runs);
  }

  private endRun(): void {
    this.runs.push(new Run(this.text, this.holes));
    this.text = "";
    this.holes = null;
  }
}
