/**
 * The policy language. `parsePolicy` compiles a JSON document, `evaluate` evaluates policies by AWS's rules: an
 * explicit Deny wins over an Allow, and without either the verdict is "none". Identity policies must not name
 * principals, resource policies must. Matching has a budget of steps, and uses no regular expressions from users. A
 * policy has at most 20 KiB and 400 statements. Source: docs/reference/s3.md §4.15.
 */

import { Glob } from "#base/core/formats/glob.ts";
import { parseStrictJson, RepeatedNameError } from "#base/core/formats/strict-json.ts";
import { Budget } from "./budget.ts";
import { type Condition, parseConditions } from "./condition.ts";
import { malformed, PolicyError } from "./policy-error.ts";
import { type ConditionValues, PolicyText, UNKNOWN, UnknownVariable } from "./policy-text.ts";
import { GIVEN_WITH_OBJECTS } from "./s3-actions.ts";

export const POLICY_BYTES_MAX = 20 * 1024;
/** The cost of looking up the value of a condition key, even if the request has no such value. */
const LOOKUP_STEPS = 16;
const STATEMENTS_MAX = 400;
const VERSIONS: readonly unknown[] = [undefined, "", "2012-10-17", "2008-10-17"];
const POLICY_ELEMENTS = /^(?:Version|Statement)$/;
const STATEMENT_ELEMENTS = /^(?:Effect|Condition|(?:Not)?(?:Principal|Action|Resource))$/;
/** Elements that cannot be meant as a restriction. */
const REMARKS = /^(?:sid|id|_?comment|description)$/i;

export type PolicyKind = "identity" | "resource";

/** Matches what is in the list, or, if negated, everything else. */
interface Patterns<T> {
  readonly list: readonly T[];
  readonly negated: boolean;
}

export interface Statement {
  readonly effect: "Allow" | "Deny";
  /** Names of principals; "*" means everyone. Null in identity policies. */
  readonly principals: Patterns<string> | null;
  /** Action patterns in lower case. */
  readonly actions: Patterns<Glob>;
  /** Action patterns as they are in the document. */
  readonly actionNames: readonly string[];
  /** Null if the statement names no resource and applies to any. */
  readonly resources: Patterns<PolicyText> | null;
  readonly conditions: readonly Condition[];
  /**
   * Which actions let an Allow grant admin permissions. It depends on the resource: "any action" if it covers
   * everything, "admin actions" (`admin:…`) if it covers all buckets, "none" if it names buckets.
   */
  readonly administersBy: "any action" | "admin actions" | "none";
}

export interface Policy {
  readonly version: string;
  readonly statements: readonly Statement[];
  /** An upper estimate of the memory that it takes, for caches. */
  readonly weightBytes: number;
  /** Whether a condition or variable reads a key with this prefix, such as "s3:existingobjecttag/". */
  needs(keyPrefix: string): boolean;
}

export interface AccessRequest {
  /** For example "s3:GetObject". */
  readonly action: string;
  /** For example "arn:aws:s3:::bucket/key", or "" for actions without a resource. */
  readonly resource: string;
  /**
   * All names under which a resource policy may mean the caller, including `CanonicalUser:<id>`. Empty for anonymous
   * callers.
   */
  readonly principalNames: readonly string[];
  readonly values: ConditionValues;
  /**
   * Makes the question stand for many requests: for those on any version of the resource, or on any version of any
   * resource that begins with it. An Allow then applies if it covers all of them, and a Deny if it may hit one.
   */
  readonly reach?: Reach | undefined;
  /** Whether an Allow applies only if it spells out the action, without a wildcard. */
  readonly needsName?: boolean | undefined;
}

export type Reach = "any version" | "any key below";

export type PolicyVerdict = "allow" | "deny" | "none";

/** A request while it is evaluated. Its action is in lower case. */
interface Question extends AccessRequest {
  readonly budget: Budget;
}

/**
 * Evaluates policies for one request: "deny" if any Deny applies, else "allow" if any Allow does, else "none". It is
 * also "deny" if the budget does not suffice, because a statement that was not evaluated may be a Deny.
 */
export function evaluate(policies: readonly Policy[], request: AccessRequest, budget = new Budget()): PolicyVerdict {
  if (policies.length === 0) return "none";

  const { action, resource, principalNames, values, reach, needsName } = request;
  const question = { action: action.toLowerCase(), resource, principalNames, values, reach, needsName, budget };
  return budget.run(() => verdictOf(policies, question), "deny");
}

function verdictOf(policies: readonly Policy[], question: Question): PolicyVerdict {
  let verdict: PolicyVerdict = "none";
  for (const { statements } of policies) {
    for (const statement of statements) {
      if (statement.effect === "Allow" && verdict === "allow") continue;
      if (!mayApply(statement, question)) continue;
      if (statement.effect === "Deny") return "deny";
      verdict = "allow";
    }
  }
  return verdict;
}

/** Whether a statement allows one of these actions, on any resource and under any conditions. */
export function allowsSome({ statements }: Policy, actionNames: readonly string[]): boolean {
  const names = actionNames.map((name) => name.toLowerCase());
  return statements.some(
    ({ effect, actions }) =>
      effect === "Allow" && names.some((name) => actions.list.some((glob) => glob.matches(name)) !== actions.negated),
  );
}

/** Returns whether a statement applies. A variable with an unknown value counts against the caller. */
function mayApply(statement: Statement, question: Question): boolean {
  try {
    return applies(statement, question);
  } catch (error) {
    if (error instanceof UnknownVariable) return statement.effect === "Deny";
    throw error;
  }
}

function applies(statement: Statement, question: Question): boolean {
  const { actions, principals, resources, conditions } = statement;
  const { action, budget } = question;
  if (actions.list.some((glob) => glob.matches(action, budget)) === actions.negated) return false;
  if (question.needsName === true && statement.effect === "Allow" && !spellsOut(statement, action)) return false;

  const isAdmin = action.startsWith("admin:");
  if (isAdmin && statement.effect === "Allow" && !administers(statement, action)) return false;

  if (principals !== null) {
    budget.spend(principals.list.length * (1 + question.principalNames.length));
    const isSelected = principals.list.some((name) => name === "*" || question.principalNames.includes(name));
    if (isSelected === principals.negated) return false;
  }

  if (question.reach !== undefined) return appliesToMany(statement, question);
  if (resources !== null && !isAdmin && !action.startsWith("sts:")) {
    if (isNamed(statement, resources, question) === resources.negated) return false;
  }

  return conditions.every((condition) => holds(condition, statement.effect, question));
}

function holds(condition: Condition, effect: Statement["effect"], { values, budget }: Question): boolean {
  budget.spend(LOOKUP_STEPS);
  return values.get(condition.key) === UNKNOWN ? effect === "Deny" : condition.holds(values, budget);
}

/**
 * Whether the list names the question's resource. MinIO tests an action on a bucket against `bucket/` in identity
 * policies, so `bucket/*` names the bucket too. Here that holds wherever it restricts, and else for GIVEN_WITH_OBJECTS.
 */
function isNamed(
  { effect, principals }: Statement,
  { list, negated }: Patterns<PolicyText>,
  { action, resource, values, budget }: Question,
): boolean {
  const isNamedAsIs = list.some((text) => text.matches(resource, values, budget));
  if (principals !== null || resource.includes("/") || !action.startsWith("s3:")) return isNamedAsIs;

  const isNamedWithSlash = list.some((text) => text.matches(`${resource}/`, values, budget));
  const restricts = (effect === "Deny") !== negated;
  if (restricts) return isNamedAsIs || isNamedWithSlash;
  if (isNamedWithSlash) return isNamedAsIs || GIVEN_WITH_OBJECTS.includes(action);

  // On MinIO a pattern such as `*-logs` gives nothing by itself, and a takeover must widen nobody's rights.
  return list.some((text) => text.filled(values, budget) === resource);
}

function spellsOut({ actions, actionNames }: Statement, action: string): boolean {
  return !actions.negated && actionNames.some((name) => name.toLowerCase() === action);
}

/** Checks resources and conditions for a question with a `reach`. What is not known counts against the caller. */
function appliesToMany({ effect, resources, conditions }: Statement, question: Question): boolean {
  const { resource, values, reach, budget } = question;
  const isDeny = effect === "Deny";

  if (resources !== null) {
    const needsAll = isDeny === resources.negated;
    const names = (text: PolicyText): boolean => {
      if (text.variables.some(isOfVersion)) return !needsAll;
      if (reach === "any version") return text.matches(resource, values, budget);
      return needsAll ? text.matchesAllFrom(resource, values, budget) : text.matchesSomeFrom(resource);
    };
    if (resources.list.some(names) === resources.negated) return false;
  }

  return conditions.every((condition) =>
    condition.needs.some(isOfVersion) ? isDeny : holds(condition, effect, question),
  );
}

/** Whether the value of a condition key differs between the versions of objects. */
function isOfVersion(key: string): boolean {
  return key === "s3:versionid" || key.startsWith("s3:existingobjecttag/");
}

/**
 * Whether an Allow that matches an admin action grants it. NotAction grants no admin actions, because its author means
 * actions on buckets.
 */
function administers({ actions, actionNames, administersBy }: Statement, action: string): boolean {
  if (actions.negated || administersBy === "none") return false;
  return (
    administersBy === "any action" || actions.list.some((glob, i) => actionNames[i] !== "*" && glob.matches(action))
  );
}

/** Compiles a policy. Throws PolicyError, also for an unknown or repeated element. */
export function parsePolicy(json: string | Uint8Array, kind: PolicyKind = "identity"): Policy {
  if (json.length > POLICY_BYTES_MAX) {
    throw new PolicyError("PolicyTooLarge", `Policy exceeds the maximum allowed document size of ${POLICY_BYTES_MAX}.`);
  }

  const document = objectOf(parseJson(json), "Policy");
  requireKnownElements(document, POLICY_ELEMENTS);

  const version = document["Version"];
  if (!VERSIONS.includes(version)) throw malformed("The policy must contain a valid version string");

  const listed = document["Statement"];
  const items = Array.isArray(listed) ? listed : [listed];
  if (listed === undefined || items.length === 0) throw malformed("Missing required field Statement");
  if (items.length > STATEMENTS_MAX) throw malformed(`A policy can have at most ${STATEMENTS_MAX} statements.`);

  const hasVariables = version !== "2008-10-17";
  const statements = items.map((item) => statementOf(objectOf(item, "Statement"), kind, hasVariables));
  const needed = [...new Set(statements.flatMap(keysOf))];
  return {
    version: typeof version === "string" ? version : "",
    statements,
    weightBytes: weightOf(typeof json === "string" ? json : Buffer.from(json).toString()),
    needs: (prefix) => needed.some((key) => key.startsWith(prefix)),
  };
}

/**
 * Estimates the memory of a compiled policy, in bytes. Each element of a list, wildcard and variable becomes up to 1.1
 * KB of objects. With `?`, which needs search tables, and with conditions on ARNs, each character can take half of
 * that. An escape may hide any of them.
 */
function weightOf(json: string): number {
  const parts = /\?|Arn|\\u00/.test(json) ? json.length / 2 : json.split(/[,*$]/).length;
  return 4 * json.length + 1100 * parts;
}

function keysOf(statement: Statement): string[] {
  const inResources = (statement.resources?.list ?? []).flatMap((text) => text.variables);
  return [...inResources, ...statement.conditions.flatMap((condition) => condition.needs)];
}

function parseJson(json: string | Uint8Array): unknown {
  try {
    return parseStrictJson(typeof json === "string" ? json : new TextDecoder("utf-8", { fatal: true }).decode(json));
  } catch (cause) {
    if (cause instanceof RepeatedNameError) throw malformed(cause.message);
    throw new PolicyError(
      "MalformedPolicy",
      "Policies must be valid JSON and the first byte must be '{'",
      {},
      { cause },
    );
  }
}

/** Refuses unknown elements. An element that is ignored may be a misspelt condition, exception or list of denials. */
function requireKnownElements(item: Record<string, unknown>, known: RegExp): void {
  for (const [name, value] of Object.entries(item)) {
    const isRemark = REMARKS.test(name) && (typeof value !== "object" || value === null);
    if (!isRemark && !known.test(name)) throw malformed(`Unknown field ${JSON.stringify(name.slice(0, 128))}`);
  }
}

function statementOf(item: Record<string, unknown>, kind: PolicyKind, hasVariables: boolean): Statement {
  requireKnownElements(item, STATEMENT_ELEMENTS);

  const effect = item["Effect"];
  if (effect !== "Allow" && effect !== "Deny") throw malformed("Missing or invalid field Effect");

  const actions = oneOf(item, "Action", "NotAction");
  if (actions === null) throw malformed("Missing required field Action");
  for (const action of actions.list) {
    if (action !== "*" && !/^[a-z0-9-]+:[A-Za-z0-9*?]+$/i.test(action)) throw malformed("Policy has invalid action");
  }

  const resources = oneOf(item, "Resource", "NotResource");
  if (resources === null && (kind === "resource" || actions.list.some((a) => /^(\*|s3:.*)$/i.test(a)))) {
    throw malformed("Missing required field Resource");
  }
  if (kind === "resource" && effect === "Allow" && item["NotPrincipal"] !== undefined) {
    throw malformed("Allow with NotPrincipal is not allowed.");
  }

  const parseResource = (text: string): PolicyText =>
    PolicyText.parse(resourceOf(text), { isWild: true, hasVariables });
  return {
    effect,
    principals: kind === "resource" ? withLocalUsers(principalsOf(item), effect) : refusePrincipal(item),
    actions: { negated: actions.negated, list: actions.list.map((name) => Glob.of(name.toLowerCase())) },
    actionNames: actions.list,
    resources: resources && { negated: resources.negated, list: resources.list.map(parseResource) },
    conditions: parseConditions(item["Condition"], hasVariables),
    administersBy: administrationOf(resources),
  };
}

function administrationOf(resources: Patterns<string> | null): Statement["administersBy"] {
  if (resources === null) return "any action";
  if (resources.negated) return "none";
  if (resources.list.includes("*")) return "any action";
  return resources.list.includes("arn:aws:s3:::*") ? "admin actions" : "none";
}

function resourceOf(text: string): string {
  if (text !== "*" && !text.startsWith("arn:")) throw malformed("Policy has invalid resource");
  return text;
}

/**
 * Refuses a principal other than "*" in an identity policy. Examples that were written for MinIO have `"Principal":
 * "*"`. It can mean only the holder, and misleads nobody.
 */
function refusePrincipal(item: Record<string, unknown>): null {
  if (item["Principal"] === undefined && item["NotPrincipal"] === undefined) return null;

  const { negated, list } = principalsOf(item);
  if (negated || list.some((name) => name !== "*")) throw malformed("Policy document should not specify a principal.");
  return null;
}

/**
 * Adds the local form of each user ARN to a Deny. ARNs of users have no account here. A Deny that names one, as AWS's
 * examples do, must still hold for the user.
 */
function withLocalUsers(principals: Patterns<string>, effect: Statement["effect"]): Patterns<string> {
  const { negated, list } = principals;
  if (negated || effect === "Allow") return principals;

  const local = list.map((name) => name.replace(/^arn:aws:iam::[^:]+:user\//, "arn:aws:iam:::user/"));
  return { negated, list: [...new Set([...list, ...local])] };
}

function principalsOf(item: Record<string, unknown>): Patterns<string> {
  const negated = item["NotPrincipal"] !== undefined;
  if (negated && item["Principal"] !== undefined) throw malformed("Statement has both Principal and NotPrincipal");

  const given = negated ? item["NotPrincipal"] : item["Principal"];
  if (given === undefined) throw malformed("Missing required field Principal");
  if (given === "*") return { negated, list: ["*"] };

  const list: string[] = [];
  for (const [type, names] of Object.entries(objectOf(given, "Principal"))) {
    if (!["AWS", "CanonicalUser", "Service", "Federated"].includes(type)) {
      throw malformed("Invalid principal in policy");
    }
    // Services and federated sessions do not exist here. Their names are kept, so that a statement for them alone
    // matches no principal.
    for (const name of textsOf(names, "Principal")) list.push(type === "AWS" ? name : `${type}:${name}`);
  }

  if (list.length === 0) throw malformed("Invalid principal in policy");
  return { negated, list };
}

function oneOf(item: Record<string, unknown>, plain: string, not: string): Patterns<string> | null {
  const negated = item[not] !== undefined;
  if (negated && item[plain] !== undefined) throw malformed(`Statement has both ${plain} and ${not}`);
  const value = negated ? item[not] : item[plain];
  return value === undefined ? null : { negated, list: textsOf(value, plain) };
}

function textsOf(value: unknown, what: string): string[] {
  const list: unknown[] = Array.isArray(value) ? value : [value];
  if (list.length === 0) throw malformed(`${what} is empty`);
  return list.map((one) => {
    if (typeof one !== "string" || one === "") throw malformed(`Policy has invalid ${what.toLowerCase()}`);
    return one;
  });
}

function objectOf(value: unknown, what: string): Record<string, unknown> {
  if (typeof value !== "object" || value === null || Array.isArray(value)) throw malformed(`${what} must be an object`);
  return value as Record<string, unknown>;
}
