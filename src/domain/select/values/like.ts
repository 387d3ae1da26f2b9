/**
 * Compiles LIKE patterns to globs. % matches any characters, _ one character. The escape character can precede either
 * of them and itself. Matching takes time that is linear in the text. Throws SelectError.
 */
import { GlobBuilder } from "#base/core/formats/glob.ts";
import { SelectError } from "./errors.ts";

const PATTERN_CHARACTERS_MAX = 1024;

export interface LikeMatcher {
  /** Upper bound of the steps for each character of the text. */
  readonly stepsPerCharacter: number;
  test(text: string): boolean;
}

/**
 * Compiles a pattern. `escapedBy` is the escape character, or null for none. Throws SelectError if the pattern is too
 * long or an escape is invalid.
 */
export function likeMatcher(pattern: string, escapedBy: string | null): LikeMatcher {
  if (pattern.length > PATTERN_CHARACTERS_MAX) {
    throw new SelectError("LikeInvalidInputs", `A LIKE pattern has at most ${PATTERN_CHARACTERS_MAX} characters.`);
  }
  if (escapedBy !== null && [...escapedBy].length !== 1) {
    throw new SelectError("LikeInvalidInputs", "The escape of LIKE must be one character.");
  }

  const units = new Units();
  const builder = new GlobBuilder();
  let hasOne = false;
  const characters = [...pattern];
  for (let at = 0; at < characters.length; at++) {
    const c = characters[at] as string;
    if (c === escapedBy) {
      at++;
      const next = characters[at];
      if (next !== "%" && next !== "_" && next !== escapedBy) {
        throw new SelectError(
          "EvaluatorLikePatternInvalidEscapeSequence",
          "The escape of a LIKE pattern must stand before %, _ or itself.",
        );
      }
      builder.literal(units.of(next));
    } else if (c === "%") {
      builder.any();
    } else if (c === "_") {
      hasOne = true;
      builder.one();
    } else {
      builder.literal(units.of(c));
    }
  }

  const glob = builder.build();
  const { stepsPerCharacter } = glob;
  // Without _ and without pairs in the pattern, UTF-16 units can be compared directly.
  if (!hasOne && !units.hasPairs) return { stepsPerCharacter, test: (text) => glob.matches(text) };
  return { stepsPerCharacter: stepsPerCharacter + UNITS_STEPS, test: (text) => glob.matches(units.textOf(text)) };
}

const UNITS_STEPS = 1;
const PAIR = /[\ud800-\udbff][\udc00-\udfff]/g;
const FIRST_SURROGATE = 0xd800;

/**
 * Represents each character outside the Basic Multilingual Plane by one unit, so that _ matches it. Lone surrogates
 * serve as these units, because valid text has none. Each such character of the pattern has its own; all others share
 * the first.
 */
class Units {
  private readonly known = new Map<string, string>();

  get hasPairs(): boolean {
    return this.known.size > 0;
  }

  of(character: string): string {
    if (character.length === 1) return character;

    let unit = this.known.get(character);
    if (unit === undefined) {
      unit = String.fromCharCode(FIRST_SURROGATE + 1 + this.known.size);
      this.known.set(character, unit);
    }
    return unit;
  }

  textOf(text: string): string {
    return text.replace(PAIR, (pair) => this.known.get(pair) ?? String.fromCharCode(FIRST_SURROGATE));
  }
}
