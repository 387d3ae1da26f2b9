/** Stores policies and attaches them to users and groups. Throws IamError. Source: docs/reference/admin.md §3.3. */
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { isObject, type JsonObject } from "./documents.ts";
import type { IamChange, IamWriter } from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import type { IamState, MappingKind } from "./iam-state.ts";
import { POLICY_BYTES_MAX, parsePolicy } from "./policy/policy.ts";
import { PolicyError } from "./policy/policy-error.ts";
import { lintPolicy } from "./policy/policy-lint.ts";
import { isPlainName, requireGroup, requireUser } from "./users.ts";

/** An imported policy is already in force elsewhere, so it is accepted even if a part of it can match nothing. */
export type PolicyOrigin = "new" | "imported";

/** Parses a policy document from a client. Throws IamError if the policy is invalid or too large. */
export function policyDocument(bytes: Uint8Array | string, origin: PolicyOrigin = "new"): JsonObject {
  if (bytes.length > POLICY_BYTES_MAX) {
    throw new IamError("PolicyTooLarge", `The policy exceeds the maximum of ${POLICY_BYTES_MAX} bytes.`);
  }

  try {
    const policy = parsePolicy(bytes);
    const text = typeof bytes === "string" ? bytes : new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    const document: unknown = JSON.parse(text);
    if (origin === "new") lintPolicy(policy);
    if (isObject(document)) return normalized(document);
  } catch (cause) {
    if (!(cause instanceof PolicyError)) throw cause;
    throw new IamError("MalformedPolicy", cause.message, {}, { cause });
  }
  throw new IamError("MalformedPolicy", "The policy is not an object.");
}

/**
 * Turns single values into lists where the policy language allows both, and drops principals. So does MinIO, and other
 * programs read these documents.
 */
function normalized(document: JsonObject): JsonObject {
  const listed = (value: unknown): unknown => (value === undefined || Array.isArray(value) ? value : [value]);
  const statements = listed(document["Statement"]);
  const Statement = (Array.isArray(statements) ? statements : []).map(({ Principal: _, ...statement }: JsonObject) =>
    Object.fromEntries(
      Object.entries(statement).map(([name, value]) => [
        name,
        /^(Not)?(Action|Resource)$/.test(name) ? listed(value) : value,
      ]),
    ),
  );
  return { ...document, Statement };
}

/** Whether a policy can be stored under this name. */
export function isPolicyName(name: string): boolean {
  return isPlainName(name) && !/[\s,]/.test(name);
}

/** Creates or replaces a named policy. Throws IamError if the name or the document is invalid. */
export async function putPolicy(iam: IamWriter, name: string, document: JsonObject): Promise<void> {
  if (!isPolicyName(name)) {
    throw new IamError(
      "InvalidPolicyName",
      "A policy's name must not contain spaces, commas, slashes or control characters.",
    );
  }
  if (typeof document["Version"] !== "string" || document["Version"] === "") {
    throw new IamError("MalformedPolicy", "Version cannot be empty expecting '2012-10-17'");
  }

  await iam.change(async (change) => {
    const { state } = change;
    const known = state.policies.get(name);
    // MinIO stores times in milliseconds.
    const updatedNs = BigInt(iam.options.clock.nowMs()) * 1_000_000n;
    const createdNs = known === undefined || known.createdNs === GO_ZERO_TIME ? updatedNs : known.createdNs;
    await change.putPolicy(name, { document, createdNs, updatedNs });
  });
}

/** Removes a named policy if it exists. Throws IamError with PolicyInUse if it is still attached. */
export async function removePolicy(iam: IamWriter, name: string): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    if (!state.policies.has(name)) return; // as on MinIO, so that a script can be run again

    for (const kind of ["user", "group", "sts"] as const) {
      for (const holder of state.holdersOf(kind, name)) {
        if (isThere(state, kind, holder)) {
          throw new IamError("PolicyInUse", "The policy cannot be removed, as it is in use");
        }
      }
    }

    await change.putPolicy(name, null);
  });
}

/** Whether the user or group of a mapping exists. Mappings of removed ones do not keep a policy in use. */
function isThere(state: IamState, kind: MappingKind, name: string): boolean {
  if (kind === "user") return state.identities.user.has(name);
  if (kind === "group") return state.groups.has(name) || name.includes("="); // only groups of an LDAP server have "="
  return true;
}

export interface PolicyHolder {
  /** "ldap-group" is a group that only the LDAP server knows. Its policies are stored with those of other groups. */
  readonly kind: MappingKind | "ldap-group";
  readonly name: string;
}

function mappingOf({ kind }: PolicyHolder): MappingKind {
  return kind === "ldap-group" ? "group" : kind;
}

/** Returns the names of the policies attached directly to a user or group. */
export function attachedTo(state: IamState, target: PolicyHolder): readonly string[] {
  return state.mapped(mappingOf(target), target.name);
}

/**
 * Replaces the attached policies. An empty list detaches all. Throws IamError for an invalid holder or an unknown
 * policy.
 */
export async function setAttached(iam: IamWriter, target: PolicyHolder, names: readonly string[]): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    requireTarget(iam, state, target);
    requirePolicies(state, names);
    await putAttached(change, target, names);
  });
}

/** Attaches or detaches policies. Returns those that changed, and throws NoChange if there are none. */
export async function changeAttached(
  iam: IamWriter,
  target: PolicyHolder,
  names: readonly string[],
  how: "attach" | "detach",
): Promise<readonly string[]> {
  return await iam.change(async (change) => {
    const { state } = change;
    requireTarget(iam, state, target);
    if (how === "attach") requirePolicies(state, names);

    const known = attachedTo(state, target);
    const changed = names.filter((name) => known.includes(name) === (how === "detach"));
    if (changed.length === 0) throw new IamError("NoChange", "The specified policy change is already in effect.");

    const policies = how === "attach" ? [...known, ...changed] : known.filter((name) => !changed.includes(name));
    await putAttached(change, target, policies);
    return changed;
  });
}

/** Like `setAttached`, but checks nothing. An import may name a user or group that does not exist. */
export async function putAttached(change: IamChange, target: PolicyHolder, policies: readonly string[]): Promise<void> {
  const user = target.kind === "user" ? change.state.identities.user.get(target.name) : undefined;
  const userId = user === undefined ? undefined : (user.userId ?? "");
  const updatedNs = change.options.clock.nowNs();
  const kind = mappingOf(target);
  await change.putMapping(kind, change.state.normalName(kind, target.name), { policies, userId, updatedNs });

  // Mappings that MinIO stored under other spellings count too, and would keep a detached policy in effect.
  for (const name of change.state.otherSpellings(kind, target.name)) {
    await change.putMapping(kind, name, { policies, updatedNs });
  }
}

function requireTarget(iam: IamWriter, state: IamState, { kind, name }: PolicyHolder): void {
  if (kind === "user") requireUser(iam, state, name);
  else if (kind === "group") requireGroup(state, name);
}

/** Checks that every named policy exists. Throws IamError with NoSuchPolicy otherwise. */
function requirePolicies(state: IamState, names: readonly string[]): void {
  for (const name of names) {
    if (!state.policies.has(name)) throw new IamError("NoSuchPolicy", "The canned policy does not exist.");
  }
}

/** Merges several policies into one document. Returns null if none of them exists. */
export function mergedDocument(state: IamState, names: readonly string[]): JsonObject | null {
  const documents = names
    .map((name) => state.policies.get(name)?.document)
    .filter((document) => document !== undefined);
  if (documents.length === 0) return null;

  const seen = new Set<string>();
  const statements = documents
    .flatMap((document): readonly unknown[] => {
      const listed = document["Statement"];
      return Array.isArray(listed) ? listed : [listed];
    })
    .filter((statement) => {
      const text = JSON.stringify(statement);
      if (text === undefined || seen.has(text)) return false;
      seen.add(text);
      return true;
    });
  return { Version: "2012-10-17", Statement: statements };
}
