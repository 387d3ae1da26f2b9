/**
 * Tells a revocation from other changes of an IAM document. Between sites a revocation wins over concurrent changes,
 * above all those of the party that it locks out (ADR 0079).
 */
import type { StoredIdentity } from "./documents.ts";
import type { DocumentName, IamState } from "./iam-state.ts";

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

/** Whether someone who could use the identity `before` may be able to do less with `after`. */
export function restricts(before: StoredIdentity, after: StoredIdentity): boolean {
  if (before.isEnabled && !after.isEnabled) return true;
  if (before.secretKey !== after.secretKey || before.expiresNs !== after.expiresNs) return true;

  const hasSamePolicy = before.claims["sessionPolicy"] === after.claims["sessionPolicy"];
  return !hasSamePolicy || !Bun.deepEquals(before.groups, after.groups);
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
