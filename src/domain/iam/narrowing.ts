/** Tells whether a change of a policy takes a permission away, from the two documents alone. Pure. */
import { isObject, type JsonObject } from "./documents.ts";
import { covers, newSteps, type Steps } from "./grants.ts";

type Effect = "Allow" | "Deny";

/** Whether a document has a statement with this effect. */
export function hasEffect(document: JsonObject, effect: Effect): boolean {
  return statementsOf(document, effect).length > 0;
}

/**
 * Returns whether a policy change may take permissions away. The result is false only if `after` provably allows all
 * that `before` allows, and denies nothing more.
 */
export function narrows(before: JsonObject, after: JsonObject): boolean {
  const steps = newSteps();
  const includes = (wide: JsonObject, narrow: JsonObject, effect: Effect): boolean => {
    const candidates = statementsOf(wide, effect);
    return statementsOf(narrow, effect).every((statement) => isCovered(statement, candidates, steps));
  };

  // The version decides whether variables are replaced.
  if (before["Version"] !== after["Version"]) return true;
  return !includes(after, before, "Allow") || !includes(before, after, "Deny");
}

function statementsOf(document: JsonObject, effect: Effect): JsonObject[] {
  const statements = [document["Statement"]].flat().filter(isObject);
  return statements.filter((statement) => statement["Effect"] === effect);
}

/** Whether each action on each resource of a statement is in one of the candidates, under the same conditions. */
function isCovered(statement: JsonObject, candidates: readonly JsonObject[], steps: Steps): boolean {
  if (candidates.some((candidate) => Bun.deepEquals(candidate, statement))) return true;

  const terms = termsOf(statement);
  const alike = candidates.filter((candidate) => Bun.deepEquals(termsOf(candidate), terms));
  const names = (patterns: unknown, text: string): boolean =>
    patternsOf(patterns).some((pattern) => covers(pattern, text, steps));

  return patternsOf(statement["Action"]).every((action) => {
    const withAction = alike.filter((candidate) => names(candidate["Action"], action));
    const isNamed = (resource: string): boolean => withAction.some((one) => names(one["Resource"], resource));
    return patternsOf(statement["Resource"]).every(isNamed);
  });
}

/** What must be equal in statements whose patterns are compared: conditions and negations. */
function termsOf({ Sid: _sid, Action: _action, Resource: _resource, ...terms }: JsonObject): JsonObject {
  return terms;
}

/** Returns a policy element as a list. An absent element is the one pattern "". */
function patternsOf(element: unknown): string[] {
  return [element ?? ""].flat().map(String);
}
