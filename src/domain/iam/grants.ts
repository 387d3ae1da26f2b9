/**
 * Decides whether a caller may grant a permission, by creating, attaching, changing or removing users, keys, groups or
 * policies. No caller may grant more than it has. Root has every permission, and only root may grant those that only
 * root has.
 *
 * The comparison is conservative: a permission is covered only if that can be proved. Patterns are compared as
 * patterns. A condition in the caller's policy must also be present in the granted permission. An Allow with variables,
 * or with a condition on the caller's identity, covers nothing, because it means something different for each caller.
 * Adding or removing a Deny requires the denied permission. STEPS_MAX bounds the work.
 */
import type { Condition } from "./policy/condition.ts";
import type { Statement } from "./policy/policy.ts";
import { RELATED_ACTIONS } from "./policy/related-actions.ts";
import { BUCKET_ACTIONS, GIVEN_WITH_OBJECTS } from "./policy/s3-actions.ts";
import { isUnrestricted, type Principal, ROOT_ACCOUNT_ID } from "./principal.ts";

/** All permissions of root, or the permissions that the statements name. */
export type Right = "root" | readonly Statement[];

const STEPS_MAX = 300_000;
/** The engine searches and compares about this many characters in the time of one step. */
const CHARACTERS_PER_STEP = 32;
const ALL_BUCKETS = "arn:aws:s3:::*";
const SERVICES = ["s3:", "kms:", "admin:"] as const;
/** A policy that spells out one of these actions allows more than a wildcard does (`WantedAccess.needsName`). */
const STRONGER_BY_NAME = ["s3:replicateobject", "s3:replicatedelete", "s3:getobjectversion"];

/** An action pattern in lower case on a resource pattern. The resource is "" for admin actions. */
interface Piece {
  readonly action: string;
  readonly resource: string;
  readonly conditions: readonly Condition[];
}

/** What is left of the work that one comparison may do. */
export interface Steps {
  left: number;
}

/** The state of one call of `mayGrant`. */
interface Comparison extends Steps {
  /** The results of `relatedActions`, which would otherwise use up the steps on a policy with many resources. */
  readonly related: Map<string, typeof RELATED_ACTIONS>;
}

/** The steps of one comparison. When they are used up, nothing covers anything. */
export function newSteps(): Steps {
  return { left: STEPS_MAX };
}

/** Whether `maker` provably has all of `right`, and may therefore grant or revoke it. */
export function mayGrant(maker: Principal, right: Right): boolean {
  if (isUnrestricted(maker)) return true;
  if (right === "root") return false;
  if (right.length === 0) return true;

  const steps: Comparison = { ...newSteps(), related: new Map() };
  const layers = layersOf(maker);
  if (layers.every((layer) => hasEverything(layer, steps))) return true;

  for (const statement of right) {
    for (const piece of piecesOf(statement)) {
      if (!layers.every((layer) => has(layer, piece, steps)) || steps.left < 0) return false;
    }
  }
  return true;
}

/**
 * Returns the statements of the attached policies, and of the session policy if there is one. Each of these layers must
 * cover a right.
 */
function layersOf({ canonicalId, policies, sessionPolicy }: Principal): readonly (readonly Statement[])[] {
  const attached = canonicalId === ROOT_ACCOUNT_ID ? [] : [policies.flatMap(({ statements }) => statements)];
  return sessionPolicy === null ? attached : [...attached, sessionPolicy.statements];
}

/** Whether the layer allows all admin actions and all buckets, and denies nothing. Its holder may attach any policy. */
function hasEverything(layer: readonly Statement[], steps: Comparison): boolean {
  if (layer.some(({ effect }) => effect === "Deny")) return false;
  const all = { resource: ALL_BUCKETS, conditions: [] };
  return has(layer, { ...all, action: "admin:*" }, steps) && has(layer, { ...all, action: "s3:*" }, steps);
}

function* piecesOf(statement: Statement): Generator<Piece> {
  const { effect, actions, actionNames, resources, conditions, administersBy } = statement;
  for (const name of actions.negated ? ["*"] : actionNames) {
    for (const service of SERVICES) {
      const action = name === "*" ? `${service}*` : name.toLowerCase();
      if (!action.startsWith(service)) continue;

      if (service === "admin:") {
        const isGiven =
          !actions.negated && administersBy !== "none" && (name !== "*" || administersBy === "any action");
        if (effect === "Deny" || isGiven) yield { action, resource: "", conditions };
        continue;
      }

      const named = resources === null || resources.negated ? ["*"] : resources.list.map(({ source }) => source);
      for (const source of named) {
        if (service === "kms:" && source.startsWith("arn:aws:s3:")) continue;
        const resource = source === "*" && service === "s3:" ? ALL_BUCKETS : widened(source);
        yield { action, resource, conditions };
      }
    }
  }
}

function has(layer: readonly Statement[], piece: Piece, steps: Comparison): boolean {
  if (!layer.some((statement) => statement.effect === "Allow" && allowsAll(statement, piece, steps))) return false;

  const denials = layer.filter(({ effect }) => effect === "Deny");
  if (denials.length === 0) return true;

  const pieces = [piece, ...relatedPieces(piece, steps)];
  return !denials.some((statement) => pieces.some((one) => deniesSome(statement, one, steps)));
}

/** Returns the permissions whose Deny stops some of the requests that `piece` allows. */
function relatedPieces(piece: Piece, steps: Comparison): Piece[] {
  const related = steps.related.getOrInsertComputed(piece.action, () => relatedActions(piece.action, steps));
  const [bucket = "", path] = piece.resource.split("/");

  return related.flatMap(({ allowed, denied }) => {
    const isOnBucket = BUCKET_ACTIONS.includes(allowed);
    if (isOnBucket === BUCKET_ACTIONS.includes(denied)) return { ...piece, action: denied };
    if (isOnBucket) return path === undefined ? { ...piece, action: denied, resource: `${bucket}/*` } : [];

    // A wildcard before the first slash can also match a part of the key.
    return { ...piece, action: denied, resource: bucket.replace(/[*?].*/s, "*") };
  });
}

/** Returns the pairs whose allowed action `pattern` grants, unless it grants the denied action on the same resource. */
function relatedActions(pattern: string, steps: Steps): typeof RELATED_ACTIONS {
  const hasWildcard = /[*?]/.test(pattern);
  const isGranted = (action: string): boolean => (hasWildcard ? covers(pattern, action, steps) : pattern === action);

  return RELATED_ACTIONS.filter(({ allowed, denied }) => {
    if (!isGranted(allowed)) return false;
    return BUCKET_ACTIONS.includes(allowed) !== BUCKET_ACTIONS.includes(denied) || !isGranted(denied);
  });
}

function allowsAll(statement: Statement, piece: Piece, steps: Steps): boolean {
  const { actions, actionNames, resources, conditions, administersBy } = statement;
  const isAdmin = piece.action.startsWith("admin:");
  if (!takeSteps(steps, 1) || actions.negated || (isAdmin && administersBy === "none")) return false;

  const isAction = actionNames.some((name) => {
    const isOnlyForBuckets = isAdmin && name === "*" && administersBy !== "any action";
    return !isOnlyForBuckets && coversAction(name.toLowerCase(), piece.action, steps);
  });
  const isRepeated = (wanted: Condition): boolean =>
    takeSteps(steps, piece.conditions.length * (1 + wanted.wanted.length)) &&
    piece.conditions.some((given) => isSame(wanted, given));
  if (!isAction || !conditions.every(isRepeated)) return false;

  if (isAdmin || resources === null) return true;
  if (resources.negated || !takeSteps(steps, resources.list.length)) return false;

  const sources = resources.list.map(({ source }) => source).filter((source) => !source.includes("${"));
  const isCovered = (resource: string): boolean => sources.some((source) => covers(source, resource, steps));
  if (!isCovered(piece.resource)) return false;

  // A pattern such as `*-logs` names a bucket only together with `*-logs/*`, whereas the bucket's own name suffices.
  const isBucket = piece.action.startsWith("s3:") && !piece.resource.includes("/");
  return !isBucket || sources.includes(piece.resource) || isCovered(`${piece.resource}/`);
}

function coversAction(pattern: string, action: string, steps: Steps): boolean {
  if (!covers(pattern, action, steps)) return false;
  if (pattern === action || !STRONGER_BY_NAME.includes(action)) return true;

  // What the name adds here is the permission to read the latest version.
  return action === "s3:getobjectversion" && covers(pattern, "s3:getobject", steps);
}

function deniesSome({ actions, actionNames, resources }: Statement, piece: Piece, steps: Steps): boolean {
  if (!takeSteps(steps, 1) || actions.negated) return true;
  if (!actionNames.some((name) => meets(name.toLowerCase(), piece.action, steps))) return false;
  if (piece.action.startsWith("admin:") || resources === null || resources.negated) return true;

  const denied = resources.list.map(({ source }) => widened(source));
  if (denied.some((source) => meets(source, piece.resource, steps))) return true;

  // `bucket/*` names the bucket too, so a Deny of one of the two must keep its holder from giving the other.
  const isInBoth = (action: string): boolean =>
    covers(piece.action, action, steps) && actionNames.some((name) => covers(name.toLowerCase(), action, steps));
  const givesBucket = denied.some((source) => meets(source, `${piece.resource}/`, steps));
  if (givesBucket && BUCKET_ACTIONS.some(isInBoth)) return true;

  const givesObjects = denied.some((source) => meets(`${source}/`, piece.resource, steps));
  return givesObjects && GIVEN_WITH_OBJECTS.some(isInBoth);
}

/** Whether the value of a condition key depends on the caller's identity. */
export function isOfCaller(key: string): boolean {
  return /^(?:aws:(?:user(?:name|id)$|groups$|principal|federated|multifactor|tokenissue)|jwt:|ldap:)/.test(key);
}

/**
 * Whether two conditions are equal and mean the same for everyone. Negated and optional conditions count as different,
 * because they also hold for values that they do not name.
 */
function isSame(a: Condition, b: Condition): boolean {
  if (a.key !== b.key || a.operator !== b.operator) return false;
  if (a.isOptional || b.isOptional || a.operator.includes("Not") || isOfCaller(a.key)) return false;
  return (
    a.needs.length === 1 && a.wanted.length === b.wanted.length && a.wanted.every((value, i) => value === b.wanted[i])
  );
}

/** Replaces the text from the first variable on by `*`, because a variable may have any value. */
function widened(source: string): string {
  const variable = source.indexOf("${");
  return variable < 0 ? source : `${source.slice(0, variable)}*`;
}

/** Whether `wide` matches everything that `narrow` matches. Only a star covers a star. */
export function covers(wide: string, narrow: string, steps: Steps): boolean {
  let at = 0;
  let token = 0;
  // The last star in `wide`, and where in `narrow` the text that it matches ends.
  let star = -1;
  let resume = 0;

  while (at < narrow.length) {
    if (!takeSteps(steps, 1)) return false;

    const wanted = wide[token];
    const given = narrow[at];
    if (wanted === "*") {
      star = token;
      resume = at;
      token++;
    } else if (wanted !== undefined && (wanted === given || (wanted === "?" && given !== "*"))) {
      token++;
      at++;
    } else if (star >= 0) {
      resume++;
      at = resume;
      token = star + 1;
    } else {
      return false;
    }
  }

  while (wide[token] === "*") token++;
  return token === wide.length;
}

/** Whether a text may match both patterns. If both have wildcards, the texts before the first ones decide. */
function meets(a: string, b: string, steps: Steps): boolean {
  if (!takeSteps(steps, Math.ceil((a.length + b.length) / CHARACTERS_PER_STEP))) return true;

  const inA = a.search(/[*?]/);
  const inB = b.search(/[*?]/);
  if (inA < 0) return covers(b, a, steps);
  if (inB < 0) return covers(a, b, steps);

  const headOfA = a.slice(0, inA);
  const headOfB = b.slice(0, inB);
  return headOfA.startsWith(headOfB) || headOfB.startsWith(headOfA);
}

/** Counts work. Returns false if STEPS_MAX is exceeded. */
function takeSteps(steps: Steps, count: number): boolean {
  steps.left -= count;
  return steps.left >= 0;
}
