/** Admin API: the access keys of LDAP and OpenID users. Source: docs/features/identities.md. */
import { firstValueOf, foldedDn, isDn, normalDn } from "#base/core/formats/dn.ts";
import { claimsOf, type StoredIdentity } from "#domain/iam/documents.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import type { AdminCall, AdminReply } from "../call.ts";
import { AdminError } from "../errors.ts";
import { jsonArrayOf, jsonObjectOf } from "../long-json.ts";
import { createServiceAccount, keysByType, listTypeOf, type ProviderUser, revokeTokens } from "./access-keys.ts";

function directoryOf({ context }: AdminCall) {
  if (context.providers.ldap === null) throw new AdminError("XMinioLDAPNotEnabled", "LDAP is not configured.");
  return context.providers.ldap;
}

/** Creates an access key for the caller, or for an LDAP user who has a policy. */
export function createLdapAccessKey(call: AdminCall): Promise<AdminReply> {
  const ldap = directoryOf(call);
  return createServiceAccount(call, async (target): Promise<ProviderUser> => {
    // Groups are searched by login name, so a DN works only if it begins with that name.
    const name = isDn(target) ? firstValueOf(target) : target;
    const found = await ldap.find(name);
    if (found === null || (isDn(target) && foldedDn(found.dn) !== foldedDn(target))) {
      throw new IamError("NoSuchUser", "The LDAP server has no user with this login name.");
    }

    const user = normalDn(found.dn);
    const groups = found.groups.map(normalDn);
    if (!call.context.iam.known.policyNamesOf(user, groups)?.length) {
      throw new IamError("NoSuchUser", `No policy is attached to ${user} or one of its groups.`);
    }

    return { user, groups, claims: { ldapUser: user, ldapActualUser: found.dn, ldapUsername: name } };
  });
}

/** The DN of a user who is given by DN or login name. Null if the directory does not know the name. */
async function dnOf(call: AdminCall, user: string): Promise<string | null> {
  if (!isDn(user)) {
    const found = await directoryOf(call).find(user);
    return found === null ? null : normalDn(found.dn);
  }

  // Keys can be revoked while the directory is down, and after it has lost their user.
  const dn = normalDn(user);
  const { state } = call.context.iam;
  if (state.countOf("sts", dn) + state.countOf("service", dn) > 0) return dn;
  return normalDn((await directoryOf(call).locate("user", user)) ?? dn);
}

function isCaller({ principal, ownUser }: AdminCall, user: string): boolean {
  const name = isDn(user) ? normalDn(user) : user;
  return [principal.accessKey, ownUser, principal.claims.get("ldap:username")].includes(name);
}

/** Checks the permission to list, and returns the DNs that are meant. */
async function requestedDns(call: AdminCall, users: readonly string[], isAll: boolean): Promise<string[]> {
  directoryOf(call); // throws without LDAP
  if (isAll && users.length > 0) throw new AdminError("InvalidRequest", "Request either all users or named ones.");

  const isSelf = !isAll && users.every((user) => isCaller(call, user));
  if (isAll) call.requireNow("ListUsers");
  call.requireNow("ListServiceAccounts", isSelf);
  if (isSelf) return [call.ownUser];

  const { state } = call.context.iam;
  if (isAll) {
    const attached = state.attachedPolicies().flatMap((policy) => [...state.holdersOf("sts", policy)]);
    return [...new Set([...oneKeyOfEachUser(call).keys(), ...attached])].filter(
      (user) => isDn(user) && !state.identities.user.has(user),
    );
  }

  const dns = new Set<string | null>();
  for (const user of users) dns.add(await dnOf(call, user));
  return [...dns].filter((dn) => dn !== null);
}

function oneKeyOfEachUser({ context }: AdminCall): Map<string, StoredIdentity> {
  const { service, sts } = context.iam.state.identities;
  return new Map([...service.values(), ...sts.values()].map((key) => [key.parentUser, key]));
}

/** Lists the keys of several LDAP users by DN. */
export async function listLdapAccessKeysBulk(
  call: AdminCall,
): Promise<AdminReply<"GET idp/ldap/list-access-keys-bulk">> {
  const dns = await requestedDns(call, call.all("userDNs"), call.optional("all") === "true");
  const type = listTypeOf(call.optional("listType"));
  const users = dns.map((dn) => [dn, dn] as const);
  return await call.sealedText(await jsonObjectOf(call, users, (dn) => keysByType(call, dn, type)));
}

/** Lists the keys of one LDAP user, for older releases of mc. */
export async function listLdapAccessKeys(call: AdminCall): Promise<AdminReply> {
  const [dn] = await requestedDns(call, call.all("userDN").filter(Boolean), false);
  if (dn === undefined) throw new IamError("NoSuchUser", "The LDAP server has no such user.");

  const keys = keysByType(call, dn, listTypeOf(call.optional("listType") || "all"));
  return await call.sealed(keys ?? { serviceAccounts: null, stsKeys: null });
}

/** Revokes temporary keys. An LDAP user may be given by login name. */
export async function revokeProviderTokens(call: AdminCall): Promise<AdminReply> {
  const user = call.optional("user");
  if (call.names[0] !== "ldap" || user === "") return await revokeTokens(call, user || call.ownUser);
  if (isCaller(call, user)) return await revokeTokens(call, call.ownUser);

  call.requireNow("RemoveServiceAccount"); // before the LDAP server is queried
  const dn = await dnOf(call, user);
  if (dn === null) throw new IamError("NoSuchUser", "The LDAP server has no such user.");
  return await revokeTokens(call, dn);
}

/** Lists the OpenID users who have keys, for each provider. */
export async function listOpenIdAccessKeys(call: AdminCall): Promise<AdminReply> {
  const users = call.all("users");
  const isAll = call.optional("all") === "true";
  if (isAll && users.length > 0) throw new AdminError("InvalidRequest", "Request either all users or named ones.");
  if (isAll) call.requireNow("ListUsers");
  call.requireNow("ListServiceAccounts", !isAll && users.every((user) => user === call.ownUser));

  const type = listTypeOf(call.optional("listType"));
  const configs = call.context.providers.openId.configs.filter(
    ({ name }) => call.optional("allConfigs") === "true" || name === (call.optional("configName") || "_"),
  );
  if (configs.length === 0) throw new AdminError("XMinioAdminNoSuchConfigTarget", "There is no such OpenID provider.");

  const holders: { arn: unknown; entry: object }[] = [];
  for (const [at, [user, key]] of [...oneKeyOfEachUser(call)].entries()) {
    if (at % 256 === 0) await call.node.clock.yieldNow();

    const { sub, roleArn, name, email } = claimsOf(key);
    const isNamed = users.length === 0 ? user === call.ownUser : users.includes(user) || users.includes(String(sub));
    const keys = typeof sub === "string" && (isAll || isNamed) ? keysByType(call, user, type) : undefined;
    if (keys === undefined) continue;

    const entry = { minioAccessKey: user, ID: sub, readableName: String(name ?? email ?? ""), ...keys };
    holders.push({ arn: roleArn, entry });
  }

  const lists: string[] = [];
  for (const { name, role } of configs) {
    const ofRole = holders.filter(({ arn }) => arn === role?.arn);
    const own = await jsonArrayOf(call, ofRole, ({ entry }) => entry);
    lists.push(`{"configName":${JSON.stringify(name)},"users":${own}}`);
  }
  return await call.sealedText(`[${lists.join(",")}]`);
}
