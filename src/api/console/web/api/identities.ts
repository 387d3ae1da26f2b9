/** Users, groups and policies: queries and changes of the admin API. Changes throw ApiError. */
import { queryOptions, useQuery } from "@tanstack/react-query";
import { type Grant, policyOf } from "#domain/iam/policy/grant-policy.ts";
import { useRights } from "./account.ts";
import { admin } from "./admin.ts";
import { grantOfPolicy, policyNameOf } from "./grants.ts";

export interface User {
  readonly name: string;
  readonly isEnabled: boolean;
  readonly policies: readonly string[];
  readonly groups: readonly string[];
}

export interface Holders {
  readonly users: readonly string[];
  readonly groups: readonly string[];
}

/** Splits a list of policies as the admin API writes it. */
function namesOf(list = ""): string[] {
  return list.split(",").filter(Boolean);
}

/** Returns whether a name is an LDAP DN. The names of the server's own users and groups cannot contain "=". */
export function isDirectoryName(name: string): boolean {
  return name.includes("=");
}

function useIdentities<T>(name: string, action: string, queryFn: () => Promise<T>) {
  return useQuery({ queryKey: ["identities", name], queryFn, enabled: useRights().may(action), staleTime: 5_000 });
}

/** All users, by name. */
export function useUsers() {
  return useIdentities("users", "admin:ListUsers", async (): Promise<User[]> => {
    const all = await admin("GET", "list-users");

    return Object.entries(all)
      .map(([name, user]) => ({
        name,
        isEnabled: user.status === "enabled",
        policies: namesOf(user.policyName),
        groups: user.memberOf ?? [],
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  });
}

/** The names of all groups. */
export function useGroups() {
  return useIdentities("groups", "admin:ListGroups", () => admin("GET", "groups"));
}

export interface Group {
  readonly name: string;
  readonly isEnabled: boolean;
  readonly members: readonly string[];
  readonly policies: readonly string[];
}

/** The query of one group. */
export function groupQuery(group: string) {
  return queryOptions({
    queryKey: ["identities", "group", group],
    staleTime: 5_000,
    async queryFn({ signal }): Promise<Group> {
      const found = await admin("GET", "group", {
        query: { group },
        signal,
      });

      return {
        name: group,
        isEnabled: found.status === "enabled",
        members: found.members ?? [],
        policies: namesOf(found.policy),
      };
    },
  });
}

async function readPolicies(): Promise<Map<string, unknown>> {
  const all = await admin("GET", "list-canned-policies");
  return new Map(Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The name of each policy → its document. */
export function usePolicies() {
  return useIdentities("policies", "admin:ListUserPolicies", readPolicies);
}

/** Returns the name of the policy for a grant, and creates it if necessary. */
export async function policyFor(grant: Grant): Promise<string> {
  const documents = await readPolicies();
  const usual = policyNameOf(grant);

  // If a person has changed the policy of that name, it must neither be given out nor be overwritten.
  for (let number = 1; ; number++) {
    const name = number === 1 ? usual : `${usual}__${number}`;
    if (!documents.has(name)) {
      await admin("PUT", "add-canned-policy", { query: { name }, json: policyOf([grant]) });
      return name;
    }

    const found = grantOfPolicy(name, documents.get(name));
    if (found !== null && policyNameOf(found) === usual) return name;
  }
}

/** Returns the name of each attached policy → those who hold it, including directory users and groups. */
export async function readHolders(): Promise<Map<string, Holders>> {
  const { policyMappings = [] } = await admin("GET", "idp/builtin/policy-entities");
  return new Map(
    policyMappings.map(({ policy, users, groups }) => [policy, { users: users ?? [], groups: groups ?? [] }]),
  );
}

/** Queries `readHolders`. */
export function useHolders() {
  return useIdentities("holders", "admin:ListGroups", readHolders);
}

/** Returns the policies that a user or a group holds directly. */
export function policiesHeldBy(
  holders: ReadonlyMap<string, Holders> | undefined,
  kind: keyof Holders,
  name: string,
): string[] {
  return [...(holders ?? [])].filter(([, held]) => held[kind].includes(name)).map(([policy]) => policy);
}

/** Returns what was added to a list and what was removed from it. */
export function difference(before: readonly string[], after: readonly string[]): [added: string[], removed: string[]] {
  const old = new Set(before);
  const wanted = new Set(after);
  return [after.filter((name) => !old.has(name)), before.filter((name) => !wanted.has(name))];
}

/** Changes only what differs, so that it does not undo what another administrator has done meanwhile. */
export async function changePolicies(
  holder: { readonly user: string } | { readonly group: string },
  [added, removed]: ReturnType<typeof difference>,
  provider: "builtin" | "ldap" = "builtin",
): Promise<void> {
  // Attach first: a new policy may hold the Deny that an old one had.
  if (added.length > 0)
    await admin("POST", `idp/${provider}/policy/attach`, { sealed: { ...holder, policies: added } });
  if (removed.length > 0)
    await admin("POST", `idp/${provider}/policy/detach`, { sealed: { ...holder, policies: removed } });
}

/**
 * Adds members to a group, or removes them. Adding members creates the group if necessary. Removing none deletes an
 * empty group.
 */
export async function changeMembers(group: string, members: readonly string[], how: "add" | "remove"): Promise<void> {
  await admin("PUT", "update-group-members", { json: { group, members, isRemove: how === "remove" } });
}
