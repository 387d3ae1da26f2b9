/**
 * Conditions of policy statements: operators, `ForAllValues:`, `ForAnyValue:` and `…IfExists`. A condition is compiled
 * once. If the request does not have the key, positive operators do not hold; negated ones do, and so do those with
 * `IfExists` or `ForAllValues:`. Throws PolicyError for an unknown operator and for a value of the wrong kind.
 */
import { parseIpRange } from "#base/core/formats/ip-range.ts";
import { ACCOUNT_NUMBER } from "./account.ts";
import type { Budget } from "./budget.ts";
import { malformed } from "./policy-error.ts";
import { type ConditionValues, conditionKey, PolicyText } from "./policy-text.ts";

export interface Condition {
  readonly key: string;
  /** The operator in the document, without qualifier and `IfExists`. */
  readonly operator: string;
  readonly wanted: readonly string[];
  /** Whether the condition has `IfExists` or `ForAllValues:` and therefore holds if the key is absent. */
  readonly isOptional: boolean;
  /** Whether MinIO judges it otherwise for a request that lacks the key, or that has several values. */
  readonly differsOnMinio: boolean;
  /** All keys that the condition reads, including those of variables. */
  readonly needs: readonly string[];
  holds(values: ConditionValues, budget: Budget): boolean;
}

/** Compares a value of the request with one of the document. */
type Test = (actual: string, values: ConditionValues, budget: Budget) => boolean;

interface Operator {
  readonly negated: boolean;
  /** Whether the tests get the request's value in lower case. */
  readonly ignoresCase?: boolean;
  /** The cost of one test with a value of this length, without its PolicyText. Default: `stepsToParse`. */
  readonly steps?: (length: number) => number;
  readonly test: (wanted: string, hasVariables: boolean) => { readonly test: Test; readonly needs?: readonly string[] };
}

const QUALIFIERS = ["ForAllValues:", "ForAnyValue:"] as const;
type Qualifier = (typeof QUALIFIERS)[number] | "";

const VALUES_MAX = 1000;

const stepsToParse = (length: number): number => 64 + 10 * length;

function text(isWild: boolean, negated: boolean): Operator {
  return {
    negated,
    steps: () => 3,
    test: (wanted, hasVariables) => {
      const pattern = PolicyText.parse(wanted, { isWild, hasVariables });
      return { test: (actual, values, budget) => pattern.matches(actual, values, budget), needs: pattern.variables };
    },
  };
}

function anyCase(negated: boolean): Operator {
  return {
    negated,
    ignoresCase: true,
    steps: () => 3,
    test: (wanted, hasVariables) => {
      const pattern = PolicyText.parse(wanted, { isWild: false, hasVariables });
      const fixed = wanted.includes("${") ? null : wanted.toLowerCase();
      const same: Test = (actual, values, budget) =>
        (fixed ?? pattern.filled(values, budget)?.toLowerCase()) === actual;
      return { test: same, needs: pattern.variables };
    },
  };
}

function ordered(parse: (text: string) => number | null, kind: string) {
  return (holds: (order: number) => boolean, negated = false): Operator => ({
    negated,
    test: (wanted) => {
      const limit = parse(wanted);
      if (limit === null) throw malformed(`Condition value ${JSON.stringify(wanted)} is not a ${kind}.`);
      return {
        test: (actual) => {
          const value = parse(actual);
          return value !== null && holds(value - limit);
        },
      };
    },
  });
}

function numberOf(text: string): number | null {
  return /^[+-]?\d{1,20}(\.\d{1,20})?$/.test(text) ? Number(text) : null;
}

function timeOf(text: string): number | null {
  if (/^\d{1,12}$/.test(text)) return text.length <= 4 ? Date.parse(text) : Number(text) * 1000;
  const ms = text.length > 40 || !/^\d{4}-/.test(text) ? Number.NaN : Date.parse(text);
  return Number.isNaN(ms) ? null : ms;
}

function ip(negated: boolean): Operator {
  return {
    negated,
    test: (wanted) => {
      const range = parseIpRange(wanted);
      if (range === null) throw malformed(`Condition value ${JSON.stringify(wanted)} is not an IP address or range.`);
      return { test: (actual) => range.contains(actual) };
    },
  };
}

function boolean(): Operator {
  return {
    negated: false,
    test: (wanted) => {
      const flag = wanted.toLowerCase();
      if (flag !== "true" && flag !== "false") {
        throw malformed(`Condition value ${JSON.stringify(wanted)} is not true or false.`);
      }
      return { test: (actual) => actual.toLowerCase() === flag };
    },
  };
}

/** Compares ARNs field by field. A wildcard matches within one of the six fields only. */
function arn(negated: boolean): Operator {
  return {
    negated,
    test: (wanted, hasVariables) => {
      const fields = arnFields(wanted).map((f) => PolicyText.parse(f, { isWild: true, hasVariables }));
      return {
        needs: fields.flatMap((f) => f.variables),
        test: (actual, values, budget) => {
          const found = arnFields(actual);
          if (found.length !== fields.length) return false;
          return fields.every((field, i) => field.matches(found[i] as string, values, budget));
        },
      };
    },
  };
}

/** Splits an ARN at its colons, but not inside a variable such as `${aws:username}`. */
function arnFields(arnText: string): string[] {
  const fields: string[] = [];
  let from = 0;
  let depth = 0;
  for (let i = 0; i < arnText.length && fields.length < 5; i++) {
    if (arnText.startsWith("${", i)) {
      depth++;
    } else if (arnText[i] === "}" && depth > 0) {
      depth--;
    } else if (arnText[i] === ":" && depth === 0) {
      fields.push(arnText.slice(from, i));
      from = i + 1;
    }
  }
  return [...fields, arnText.slice(from)];
}

function binary(): Operator {
  return {
    negated: false,
    test: (wanted) => {
      const bytes = Buffer.from(wanted, "base64");
      return { test: (actual) => bytes.equals(Buffer.from(actual, "base64")) || bytes.equals(Buffer.from(actual)) };
    },
  };
}

const numeric = ordered(numberOf, "number");
const date = ordered(timeOf, "date");

const OPERATORS: ReadonlyMap<string, Operator> = new Map([
  ["StringEquals", text(false, false)],
  ["StringNotEquals", text(false, true)],
  ["StringEqualsIgnoreCase", anyCase(false)],
  ["StringNotEqualsIgnoreCase", anyCase(true)],
  ["StringLike", text(true, false)],
  ["StringNotLike", text(true, true)],
  ["NumericEquals", numeric((order) => order === 0)],
  ["NumericNotEquals", numeric((order) => order === 0, true)],
  ["NumericLessThan", numeric((order) => order < 0)],
  ["NumericLessThanEquals", numeric((order) => order <= 0)],
  ["NumericGreaterThan", numeric((order) => order > 0)],
  ["NumericGreaterThanEquals", numeric((order) => order >= 0)],
  ["DateEquals", date((order) => order === 0)],
  ["DateNotEquals", date((order) => order === 0, true)],
  ["DateLessThan", date((order) => order < 0)],
  ["DateLessThanEquals", date((order) => order <= 0)],
  ["DateGreaterThan", date((order) => order > 0)],
  ["DateGreaterThanEquals", date((order) => order >= 0)],
  ["Bool", boolean()],
  ["IpAddress", ip(false)],
  ["NotIpAddress", ip(true)],
  ["ArnEquals", arn(false)],
  ["ArnLike", arn(false)],
  ["ArnNotEquals", arn(true)],
  ["ArnNotLike", arn(true)],
  ["BinaryEquals", binary()],
]);

export function parseConditions(document: unknown, hasVariables: boolean): Condition[] {
  if (document === undefined) return [];

  const conditions: Condition[] = [];
  for (const [name, block] of entriesOf(document, "Condition")) {
    for (const [key, wanted] of entriesOf(block, `Condition ${name}`)) {
      conditions.push(conditionOf(name, key, wantedOf(wanted), hasVariables));
    }
  }
  return conditions;
}

function conditionOf(name: string, keyName: string, wanted: readonly string[], hasVariables: boolean): Condition {
  const qualifier: Qualifier = QUALIFIERS.find((q) => name.startsWith(q)) ?? "";
  const rest = name.slice(qualifier.length);
  const ifExists = rest.endsWith("IfExists");
  const operator = ifExists ? rest.slice(0, -"IfExists".length) : rest;

  if (!/^[A-Za-z0-9-]+:[^\s]/.test(keyName)) {
    throw malformed(`${JSON.stringify(keyName.slice(0, 128))} is not a condition key.`);
  }
  const key = conditionKey(keyName);
  const isOptional = ifExists || qualifier === "ForAllValues:";
  const facts = { key, operator, wanted, isOptional, differsOnMinio: differsOnMinio(name, key, wanted) };
  if (operator === "Null" && !ifExists) return { ...facts, needs: [key], holds: nullTest(key, wanted) };

  const found = OPERATORS.get(operator);
  if (found === undefined) throw malformed(`Condition operator ${JSON.stringify(name.slice(0, 128))} is not known.`);

  const tests = wanted.map((value) => found.test(normalValue(key, value), hasVariables));
  const { negated, ignoresCase = false, steps = stepsToParse } = found;
  const agrees: Test = (actual, values, budget) => {
    budget.spend(tests.length * steps(actual.length) + (ignoresCase ? actual.length : 0));

    const given = ignoresCase ? actual.toLowerCase() : actual;
    return tests.some(({ test }) => test(given, values, budget)) !== negated;
  };
  const holdsIfAbsent = isOptional || (negated && qualifier === "");

  return {
    ...facts,
    needs: [key, ...tests.flatMap((t) => t.needs ?? [])],
    holds(values, budget) {
      const actual = values.get(key);
      if (actual === undefined || actual.length === 0) return holdsIfAbsent;

      const all = qualifier === "ForAllValues:" || (qualifier === "" && negated);
      return all ? actual.every((v) => agrees(v, values, budget)) : actual.some((v) => agrees(v, values, budget));
    },
  };
}

/** Converts a value that policies may spell in two ways to the spelling that requests have. */
function normalValue(key: string, value: string): string {
  if (key === "s3:x-amz-copy-source") return value.replace(/^\//, "");
  if (key === "aws:principalarn") return value.replace(/^arn:aws:iam:::/, `arn:aws:iam::${ACCOUNT_NUMBER}:`);
  return value;
}

/**
 * Returns whether MinIO may evaluate a condition differently. MinIO negates after it has applied the qualifier,
 * compares no absent number, and takes some absent texts for "".
 */
function differsOnMinio(name: string, key: string, wanted: readonly string[]): boolean {
  if (/^For\w+:.*Not|^(?:Numeric|Date)NotEquals|^ForAllValues:(?:Numeric|Date)/.test(name)) return true;

  const isEmptyThere = ["s3:versionid", "aws:referer", "aws:useragent"].includes(key);
  const holdsIfAbsent = name === "Null" || name.startsWith("ForAllValues:");
  return isEmptyThere && (holdsIfAbsent || wanted.includes("") || wanted.includes("*"));
}

/** The Null operator: "true" requires that the request does not have the key. */
function nullTest(key: string, wanted: readonly string[]): (values: ConditionValues) => boolean {
  const flags = wanted.map((value) => value.toLowerCase());
  if (flags.some((flag) => flag !== "true" && flag !== "false")) throw malformed("Null takes true or false.");
  return (values) => flags.includes(String((values.get(key)?.length ?? 0) === 0));
}

function wantedOf(value: unknown): string[] {
  const list = Array.isArray(value) ? value : [value];
  if (list.length === 0 || list.length > VALUES_MAX) throw malformed("A condition needs between 1 and 1000 values.");
  return list.map((one) => {
    if (typeof one !== "string" && typeof one !== "number" && typeof one !== "boolean") {
      throw malformed("A condition's value must be a text, a number or true or false.");
    }
    return String(one);
  });
}

function entriesOf(value: unknown, what: string): [string, unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw malformed(`${what.slice(0, 128)} must be an object.`);
  }
  return Object.entries(value);
}
