/**
 * Tells a revocation from other changes of an IAM document. Between sites a revocation wins over concurrent changes,
 * above all those of the party that it locks out (ADR 0079).
 */
import type { Rng } from "#base/sys/rng.ts";
import type { StoredGroup, StoredIdentity, StoredPolicy } from "./documents.ts";
import type { DocumentName, IamState } from "./iam-state.ts";
import { hasEffect, narrows } from "./narrowing.ts";
import { inlineDocument } from "./principals.ts";

/** Who makes a change. */
export interface Author {
  readonly user: string;
  /** The key that has signed the request, which may be a service account or a session of `user`. */
  readonly accessKey?: string;
  /** The groups that an identity provider names for `user`. */
  readonly groups?: readonly string[];
  /** The change was made at another site, which has decided already whether it is a revocation. */
  readonly isOtherSite?: boolean;
}

/** What a change does to those whose rights rest on a document. Between sites each wins over those before it. */
export type Loss = "none" | "restriction" | "lockout";

/** Whether someone who could use the identity `before` may be able to do less with `after`. */
export function lossOfIdentity(before: StoredIdentity, after: StoredIdentity): Loss {
  if (before.isEnabled && !after.isEnabled) return "lockout";

  const endsSooner = after.expiresNs !== null && (before.expiresNs === null || after.expiresNs < before.expiresNs);
  const isSameHolder = before.secretKey === after.secretKey && Bun.deepEquals(before.groups, after.groups);
  return restrictionIf(endsSooner || !isSameHolder || narrowsInline(before, after));
}

function narrowsInline(before: StoredIdentity, after: StoredIdentity): boolean {
  const held = inlineDocument(before.claims);
  const wanted = inlineDocument(after.claims);
  if (wanted === null || Bun.deepEquals(held, wanted)) return false;
  return held === null || narrows(held, wanted);
}

/** Returns what the members of a group lose by a change. `policies` are attached to the group. */
export function lossOfGroup(
  state: IamState,
  before: StoredGroup,
  after: StoredGroup,
  policies: readonly string[],
): Loss {
  if (before.isEnabled && !after.isEnabled) return "lockout";

  const held = new Set(before.members);
  const wanted = new Set(after.members);
  const someLeave = !held.isSubsetOf(wanted);
  const someJoin = !wanted.isSubsetOf(held) || (after.isEnabled && !before.isEnabled);

  // Bucket policies can name a group that has no policy of its own.
  const gives = policies.length === 0 || mayHave(state, policies, "Allow");
  return restrictionIf((someLeave && gives) || (someJoin && mayHave(state, policies, "Deny")));
}

/** Returns what the holder of the policies `before` loses by getting the policies `after` instead. */
export function lossOfMapping(state: IamState, before: readonly string[], after: readonly string[]): Loss {
  const removed = before.filter((policy) => !after.includes(policy));
  const added = after.filter((policy) => !before.includes(policy));
  return restrictionIf(mayHave(state, removed, "Allow") || mayHave(state, added, "Deny"));
}

/** Returns what the holders of a policy lose by a change of the policy. */
export function lossOfPolicy(before: StoredPolicy, after: StoredPolicy): Loss {
  return restrictionIf(narrows(before.document, after.document));
}

/**
 * Returns whether any of the policies may have this effect. A policy that is unknown here may have any effect at
 * another site.
 */
function mayHave(state: IamState, policies: readonly string[], effect: "Allow" | "Deny"): boolean {
  return policies.some((name) => {
    const policy = state.policies.get(name);
    return policy === undefined || hasEffect(policy.document, effect);
  });
}

function restrictionIf(takesAway: boolean): Loss {
  return takesAway ? "restriction" : "none";
}

/**
 * The revocation id of a document after a change. A lockout replaces all of it, and a restriction only what follows the
 * slash. So both show, also to a site that looks at the document only after the two.
 */
export function revocationIdAfter(loss: Loss, id: string | undefined, rng: Rng): string | undefined {
  if (loss === "none") return id;
  if (loss === "lockout") return rng.uuid();
  return `${lockoutIdOf(id ?? "")}/${rng.fill(Buffer.alloc(8)).toHex()}`;
}

/** The part of a revocation id that stands for the document's creation or its last lockout. */
export function lockoutIdOf(id: string): string {
  return id.replace(/\/.*/, "");
}

/**
 * Whether the author's own rights rest on the document. Its changes are then no revocations: a thief who keeps
 * replacing his secret would otherwise have the latest one, and outrank the administrator who disables him at another
 * site.
 */
export function isParty(state: IamState, name: DocumentName, author: Author, rootUser: string): boolean {
  if (name.type === "identity" && name.name === author.accessKey) return true;
  if (author.user === rootUser) return false;

  const groups = [...state.groupsOf(author.user), ...(author.groups ?? [])];
  switch (name.type) {
    case "identity":
      return author.user === (state.identities[name.kind].get(name.name)?.parentUser || name.name);
    case "group":
      return groups.includes(name.name);
    case "mapping":
      return name.kind === "group" ? groups.includes(name.name) : name.name === author.user;
    case "policy": {
      const attached = [state.mapped("user", author.user), state.mapped("sts", author.user)];
      const inherited = groups.map((group) => state.mapped("group", group));
      return [...attached, ...inherited].some((policies) => policies.includes(name.name));
    }
  }
}
