/**
 * PolicyText is a text in a policy that may contain variables: `${aws:username}`, with a default `${aws:username,
 * 'nobody'}`, and the escapes `${*}`, `${?}` and `${$}`. It is parsed once. Values of variables are matched literally,
 * never as wildcards. If a variable has neither a value nor a default, the text matches nothing.
 */
import { type Glob, GlobBuilder } from "#base/core/formats/glob.ts";
import type { Budget } from "./budget.ts";

/** The condition keys of a request (see `conditionKey`) and their values. */
export interface ConditionValues {
  get(key: string): readonly string[] | undefined;
}

/**
 * The value of a key that the request has, but that this server cannot determine, such as the address of a client
 * behind an untrusted proxy. Unlike an absent key, it satisfies every condition of a Deny and none of an Allow.
 * Compare it by identity.
 */
export const UNKNOWN: readonly string[] = [];

/** Thrown by a match that needs a variable whose value is UNKNOWN. */
export class UnknownVariable extends Error {}

interface Variable {
  readonly key: string;
  readonly otherwise: string | null;
}

type Part = { readonly text: string; readonly isLiteral: boolean } | Variable;

const VARIABLE_BYTES_MAX = 512;
/** What it costs to build a pattern: for each wildcard and variable, and for each character if `?` needs tables. */
const BUILD_STEPS = 32;

/**
 * Returns the normal form of a condition key: lower case up to the first slash. What follows is the key of a tag and
 * keeps its case.
 */
export function conditionKey(name: string): string {
  const slash = name.indexOf("/");
  return slash < 0 ? name.toLowerCase() : name.slice(0, slash).toLowerCase() + name.slice(slash);
}

export class PolicyText {
  private readonly buildSteps: number;

  private constructor(
    private readonly parts: readonly Part[],
    private readonly isWild: boolean,
    private readonly fixed: Glob | null,
    /** Condition keys of the variables. */
    readonly variables: readonly string[],
    /** The text in the document. */
    readonly source: string,
  ) {
    this.buildSteps = fixed === null ? (source.length >> 2) + BUILD_STEPS * source.split(/[*?$]/).length : 0;
  }

  /** Parses a text. `isWild` says that `*` and `?` are wildcards. */
  static parse(
    text: string,
    { isWild, hasVariables }: { readonly isWild: boolean; readonly hasVariables: boolean },
  ): PolicyText {
    const parts = hasVariables ? partsOf(text) : [{ text, isLiteral: false }];
    const variables = parts.flatMap((part) => ("key" in part ? [part.key] : []));
    const fixed = variables.length > 0 ? null : build(parts, isWild, null);
    return new PolicyText(parts, isWild, fixed, variables, text);
  }

  matches(text: string, values: ConditionValues, budget: Budget): boolean {
    if (this.fixed !== null) return this.fixed.matches(text, budget);

    budget.spend(this.buildSteps);
    const length = this.lengthOfValues(values);
    if (length > text.length) return false;

    budget.spend(this.source.includes("?") ? length * BUILD_STEPS : length >> 2);
    return build(this.parts, this.isWild, values)?.matches(text, budget) ?? false;
  }

  private lengthOfValues(values: ConditionValues): number {
    let length = 0;
    for (const part of this.parts) if ("key" in part) length += valueOfVariable(part, values)?.length ?? 0;
    return length;
  }

  /** Whether every text that begins with `start` matches. False if that is not certain. */
  matchesAllFrom(start: string, values: ConditionValues, budget: Budget): boolean {
    return this.isWild && this.source.endsWith("*") && this.matches(start, values, budget);
  }

  /** Whether some text that begins with `start` matches. True if that is not certain. */
  matchesSomeFrom(start: string): boolean {
    const open = this.source.search(/[*?$]/);
    if (open < 0) return this.source.startsWith(start);

    const head = this.source.slice(0, open);
    return head.startsWith(start) || start.startsWith(head);
  }

  /**
   * Returns the text with the variables' values, or null if one has none. For operators that compare without wildcards.
   */
  filled(values: ConditionValues, budget: Budget): string | null {
    let text = "";
    for (const part of this.parts) {
      const value = "key" in part ? valueOfVariable(part, values) : part.text;
      if (value === null) return null;

      budget.spend(8 + value.length);
      text += value;
    }
    return text;
  }
}

function valueOfVariable(variable: Variable, values: ConditionValues | null): string | null {
  const found = values?.get(variable.key);
  if (found === UNKNOWN) throw new UnknownVariable();
  return found?.length === 1 ? (found[0] as string) : variable.otherwise;
}

/** Builds the pattern. Returns null if a variable has no value. */
function build(parts: readonly Part[], isWild: boolean, values: ConditionValues | null): Glob | null {
  const builder = new GlobBuilder();
  for (const part of parts) {
    if ("key" in part) {
      const value = valueOfVariable(part, values);
      if (value === null) return null;
      builder.literal(value);
    } else if (part.isLiteral || !isWild) {
      builder.literal(part.text);
    } else {
      builder.pattern(part.text);
    }
  }
  return builder.build();
}

function partsOf(text: string): Part[] {
  const parts: Part[] = [];
  let from = 0;
  while (from < text.length) {
    const open = text.indexOf("${", from);
    const close = open < 0 ? -1 : text.indexOf("}", open);
    if (close < 0 || close - open > VARIABLE_BYTES_MAX) break;

    if (open > from) parts.push({ text: text.slice(from, open), isLiteral: false });
    parts.push(variableOf(text.slice(open + 2, close)));
    from = close + 1;
  }

  if (from < text.length) parts.push({ text: text.slice(from), isLiteral: false });
  return parts;
}

function variableOf(inner: string): Part {
  if (inner === "*" || inner === "?" || inner === "$") return { text: inner, isLiteral: true };

  const comma = inner.indexOf(",");
  if (comma < 0) return { key: conditionKey(inner.trim()), otherwise: null };

  const quoted = inner.slice(comma + 1).trim();
  const otherwise = quoted.length >= 2 && quoted.startsWith("'") && quoted.endsWith("'") ? quoted.slice(1, -1) : quoted;
  return { key: conditionKey(inner.slice(0, comma).trim()), otherwise };
}
