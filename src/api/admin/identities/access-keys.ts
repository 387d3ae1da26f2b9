/** Admin API: service accounts and temporary keys. Source: docs/reference/admin.md §3.3. */

import { formatRfc3339, parseRfc3339 } from "#base/core/formats/go-time.ts";
import type { AccessKey, KeyInfo, KeysOfUser } from "#base/responses/identities.ts";
import {
  claimsOf,
  ISSUED_CLAIM,
  type JsonObject,
  type StoredIdentity,
  TOKEN_POLICIES_CLAIM,
} from "#domain/iam/documents.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import { mergedDocument } from "#domain/iam/policies.ts";
import type { ConditionValues } from "#domain/iam/policy/policy-text.ts";
import { inlineDocument, isEmptyPolicy, NO_POLICY } from "#domain/iam/principals.ts";
import { CONSOLE_SESSION } from "#domain/iam/revoke-types.ts";
import {
  addServiceAccount,
  inlinePolicy,
  removeServiceAccount,
  requireServiceAccount,
  type ServiceAccountChange,
  updateServiceAccount,
} from "#domain/iam/service-accounts.ts";
import { removeSessions, revokeSessions, sessionsOf } from "#domain/iam/sessions.ts";
import { sharedBy, withoutLinkClaim } from "#domain/iam/shared-link.ts";
import { removeKeysOfOldSecrets } from "#domain/iam/users.ts";
import { type AdminCall, type AdminReply, emptyReply, textField } from "../call.ts";
import { AdminError } from "../errors.ts";
import { jsonArrayOf, jsonObjectOf } from "../long-json.ts";
import {
  bucketStatements,
  type Holder,
  holderOf,
  requireRightsInDocument,
  requireRightsInOwnKeys,
  requireRightsToActAs,
  requireRightsToRemoveKeysOf,
  requireRightsToRevoke,
} from "../rights.ts";

const NEVER = "1970-01-01T00:00:00Z";
const CLAIMS_OF_ONE_KEY = [
  "exp",
  "accessKey",
  "sessionPolicy",
  "parent",
  "sa-policy",
  TOKEN_POLICIES_CLAIM,
  ISSUED_CLAIM,
];

/** A user of an identity provider, with what its keys must record. */
export type ProviderUser = Required<Holder>;

/**
 * Creates a service account for the caller or a target user. `findUser` looks up a target other than the caller at a
 * provider. Without it, the target is a built-in user.
 */
export async function createServiceAccount(
  call: AdminCall,
  findUser?: (target: string) => Promise<ProviderUser>,
): Promise<AdminReply<"PUT add-service-account">> {
  const body = await call.openedJson(["policy", "expiration"]);

  const { iam } = call.context;
  const target = textField(body, "targetUser") || call.principal.accessKey;
  const ownLogin = findUser === undefined ? undefined : call.principal.claims.get("ldap:username");
  const isOwn = [call.principal.accessKey, call.ownUser, ownLogin].includes(target);

  const expiresNs = expiryFrom(textField(body, "expiration"));
  call.requireNow("CreateServiceAccount", isOwn, withDuration(call, expiresNs));

  const granted = isOwn ? null : await bucketStatements(call);
  const provided = isOwn ? undefined : await findUser?.(target);

  // The caller may be the one whom another site has locked out. Root's own password cannot be.
  const chosenKey = textField(body, "accessKey");
  const mayBeRevoked = isOwn && chosenKey !== "" && call.principal.kind !== "root";
  if (mayBeRevoked) await call.context.sites.group?.checkNewKey(chosenKey);

  const made = await call.change(async (change) => {
    // Checking a policy can be costly. Refused changes write nothing, so they would follow each other without a pause.
    if (body["policy"] !== undefined) await call.node.clock.yieldNow();

    const { state } = change;
    call.requireNow("CreateServiceAccount", isOwn, withDuration(call, expiresNs));
    if (!isOwn) {
      const exists =
        provided !== undefined || target === iam.options.root.accessKey || state.identities.user.has(target);
      if (!exists) throw new IamError("NoSuchUser", `Specified target user ${target} does not exist`);
      requireRightsToActAs(call, provided ?? { user: target }, granted);
    }

    const own = isOwn ? state.find(call.principal.accessKey)?.identity : undefined;
    return await addServiceAccount(change, {
      parent: isOwn ? call.ownUser : (provided?.user ?? target),
      groups: (provided ?? own)?.groups ?? [],
      claims: provided?.claims ?? providerClaims(call, own),
      accessKey: chosenKey,
      secretKey: textField(body, "secretKey"),
      inlinePolicy: restrictionOf(call, own, inlinePolicy(body["policy"])),
      name: textField(body, "name"),
      description: textField(body, "description") || textField(body, "comment"),
      expiresNs,
      madeBy: call.principal.accessKey,
    });
  });

  const { accessKey, secretKey } = made;
  return await call.sealed({ credentials: { accessKey, secretKey, expiration: expirationText(made) } });
}

/**
 * Returns the inline policy of a new key. A restricted key can only make keys with its own restriction or a narrower
 * one.
 */
export function restrictionOf(
  call: AdminCall,
  own: StoredIdentity | undefined,
  wanted: JsonObject | null,
): JsonObject | null {
  if (own === undefined || call.principal.sessionPolicy === null) return wanted;
  if (wanted === null) return inlineDocument(claimsOf(own));
  requireRightsInDocument(call, wanted);
  return wanted;
}

/**
 * Returns the claims that connect a new key with its provider's user. Restriction, lifetime and token policies of the
 * calling key are left out. Throws AccessDenied if the key would then have more than the caller.
 */
export function providerClaims(call: AdminCall, own: StoredIdentity | undefined): JsonObject {
  if (own === undefined || own.parentUser === "") return {};

  const lasting = Object.entries(claimsOf(own)).filter(([name]) => !CLAIMS_OF_ONE_KEY.includes(name));
  const claims = withoutLinkClaim(Object.fromEntries(lasting));
  requireRightsInOwnKeys(call, [{ ...own, claims, sessionToken: "" }]);
  return claims;
}

/** Adds `svc:DurationSeconds` to the condition values. */
export function withDuration(call: AdminCall, expiresNs: bigint | null): ConditionValues {
  const { values } = call;
  if (expiresNs === null) return values;

  const seconds = Math.max(0, Math.floor((Number(expiresNs / 1_000_000n) - call.node.clock.nowMs()) / 1000));
  return { get: (key) => (key === "svc:durationseconds" ? [String(seconds)] : values.get(key)) };
}

export function expiryFrom(text: string): bigint | null {
  if (text === "" || text === NEVER) return null;
  const time = parseRfc3339(text);
  if (time === null) throw new AdminError("XMinioAdminConfigBadJSON", "The expiration is not a time.");
  return time <= 0n ? null : (time / 1_000_000_000n) * 1_000_000_000n;
}

export async function changeServiceAccount(call: AdminCall): Promise<AdminReply> {
  const accessKey = call.parameter("accessKey");
  const body = await call.openedJson(["newPolicy", "newExpiration", "newStatus"]);

  const expiration = textField(body, "newExpiration");
  const expiresNs = expiryFrom(expiration);
  call.requireNow("UpdateServiceAccount", false, withDuration(call, expiresNs));

  const status = textField(body, "newStatus");
  if (!["", "on", "off", "enabled", "disabled"].includes(status)) {
    throw new AdminError("XMinioAdminInvalidArgument", "The status is neither on nor off.");
  }

  const given = (name: string, key: keyof ServiceAccountChange): ServiceAccountChange =>
    textField(body, name) === "" ? {} : { [key]: textField(body, name) };
  const wanted: ServiceAccountChange = {
    // A body without a policy keeps the restriction.
    ...(body["newPolicy"] === undefined || body["newPolicy"] === null
      ? {}
      : { inlinePolicy: inlinePolicy(body["newPolicy"]) }),
    ...given("newSecretKey", "secretKey"),
    ...given("newName", "name"),
    ...given("newDescription", "description"),
    ...(status === "" ? {} : { isEnabled: status === "on" || status === "enabled" }),
    ...(expiration === "" ? {} : { expiresNs }),
  };

  // A restricted key can neither widen its own permissions, nor take over another key of its owner.
  const isTakeover = ({ parentUser }: StoredIdentity): boolean =>
    parentUser !== call.ownUser || call.principal.sessionPolicy !== null;
  const granted = isTakeover(requireServiceAccount(call.context.iam.state, accessKey))
    ? await bucketStatements(call)
    : null;

  const owner = await call.change(async (change) => {
    call.requireNow("UpdateServiceAccount", false, withDuration(call, expiresNs));
    const known = requireServiceAccount(change.state, accessKey);
    if (isTakeover(known)) requireRightsToActAs(call, holderOf(known), granted);
    else requireRightsInOwnKeys(call, [known]);

    await updateServiceAccount(change, accessKey, wanted);
    return known.parentUser;
  });

  await removeEndedKeys(call, owner);
  return emptyReply(204);
}

function isOwner(call: AdminCall, identity: StoredIdentity | undefined): boolean {
  return identity !== undefined && identity.parentUser === call.ownUser && call.principal.kind !== "anonymous";
}

/** Returns the test for which keys of its own user the caller sees. Throws if a policy denies their listing. */
function sightOfOwnKeys(call: AdminCall): (key: StoredIdentity) => boolean {
  call.requireNotDenied("ListServiceAccounts");

  // A key with a policy of its own is an application's or a link's. The others' descriptions are not its business.
  const { accessKey, sessionPolicy } = call.principal;
  const seesAll = sessionPolicy === null || call.may("ListServiceAccounts", true);
  return (key) => seesAll || key.accessKey === accessKey;
}

function requireSightOf(call: AdminCall, key: StoredIdentity | undefined): void {
  const isSeen = key !== undefined && isOwner(call, key) && sightOfOwnKeys(call)(key);
  if (!isSeen) call.requireNow("ListServiceAccounts");
}

/** Returns the service accounts of a user that the caller may see. Throws AccessDenied. */
export function visibleKeysOf(call: AdminCall, user: string): readonly StoredIdentity[] {
  const keys = call.context.iam.state.childrenOf("service", user);
  if (user === call.ownUser) return keys.filter(sightOfOwnKeys(call));

  call.requireNow("ListServiceAccounts");
  return keys;
}

export async function infoServiceAccount(call: AdminCall): Promise<AdminReply<"GET info-service-account">> {
  const accessKey = call.parameter("accessKey");
  const { state } = call.context.iam;
  requireSightOf(call, state.identities.service.get(accessKey));
  return await call.sealed(described(call, requireServiceAccount(state, accessKey)));
}

export async function infoTemporaryAccount(call: AdminCall): Promise<AdminReply> {
  const identity = call.context.iam.state.identities.sts.get(call.parameter("accessKey"));
  if (identity === undefined) throw new IamError("NoSuchAccessKey", "The specified temporary account is not found.");
  return await call.sealed(described(call, identity));
}

export async function infoAccessKey(call: AdminCall): Promise<AdminReply<"GET info-access-key">> {
  const accessKey = call.optional("accessKey") || call.principal.accessKey;
  const { state } = call.context.iam;
  const entry = state.find(accessKey);
  requireSightOf(call, entry?.identity);
  if (entry?.kind === "sts" && !isOwner(call, entry.identity)) call.requireNotDenied("ListTemporaryAccounts");

  if (entry === null || entry.kind === "user") {
    throw new AdminError("XMinioAdminNoSuchAccessKey", "The specified access key does not exist.");
  }

  const claims = claimsOf(entry.identity);
  const text = (name: string): string => (typeof claims[name] === "string" ? claims[name] : "");
  const provider = providerNamedBy(text);

  return await call.sealed({
    AccessKey: accessKey,
    ...described(call, entry.identity),
    userType: entry.kind === "sts" ? "STS" : "Service Account",
    userProvider: provider,
    ldapSpecificInfo: { username: text("ldapUsername") },
    openIDSpecificInfo: {
      configName: "",
      userID: provider === "openid" ? text("sub") : "",
      userIDClaim: provider === "openid" ? "sub" : "",
    },
  });
}

function providerNamedBy(claim: (name: string) => string): "ldap" | "openid" | "builtin" {
  if (claim("ldapUser") !== "") return "ldap";
  return claim("sub") !== "" ? "openid" : "builtin";
}

function described(call: AdminCall, identity: StoredIdentity): KeyInfo {
  const { iam } = call.context;
  const inline = inlineDocument(claimsOf(identity));
  const isImplied = inline === null || isEmptyPolicy(inline);
  const names = iam.known.effectiveNames(identity.parentUser, identity.groups, claimsOf(identity)) ?? [];
  const isRoots = identity.parentUser === iam.options.root.accessKey;
  const impliedPolicy = (): JsonObject | null => (isRoots ? null : mergedDocument(iam.state, names));
  const policy = isImplied ? impliedPolicy() : inline;

  return {
    parentUser: identity.parentUser,
    accountStatus: identity.isEnabled ? "on" : "off",
    impliedPolicy: isImplied,
    policy: JSON.stringify(policy ?? NO_POLICY, null, 1),
    ...(identity.name === "" ? {} : { name: identity.name }),
    ...(identity.description === "" ? {} : { description: identity.description }),
    ...(identity.expiresNs === null ? {} : { expiration: formatRfc3339(identity.expiresNs) }),
  };
}

export async function listServiceAccounts(call: AdminCall): Promise<AdminReply<"GET list-service-accounts">> {
  const user = call.optional("user");
  const isOther = user !== "" && user !== call.principal.accessKey;
  const found = visibleKeysOf(call, isOther ? user : call.ownUser);
  const shown = (account: StoredIdentity): AccessKey => ({
    parentUser: account.parentUser,
    accountStatus: account.isEnabled ? "on" : "off",
    impliedPolicy: inlineDocument(claimsOf(account)) === null,
    accessKey: account.accessKey,
    ...(account.name === "" ? {} : { name: account.name }),
    ...(account.description === "" ? {} : { description: account.description }),
    expiration: expirationText(account),
    ...(sharedBy(account.claims)?.isFolder === true ? { sharesFolder: true } : {}),
  });

  const accounts = await jsonArrayOf(call, found, shown);
  return await call.sealedText(`{"accounts":${found.length === 0 ? "null" : accounts}}`);
}

function expirationText({ expiresNs }: StoredIdentity): string {
  return expiresNs === null ? NEVER : formatRfc3339(expiresNs);
}

export async function deleteServiceAccount(call: AdminCall): Promise<AdminReply> {
  const accessKey = call.parameter("accessKey");
  const owner = await call.change(async (change) => {
    requireRightsToRemove(call, accessKey);
    const { parentUser } = requireServiceAccount(change.state, accessKey);
    await removeServiceAccount(change, accessKey);
    return parentUser;
  });

  await removeEndedKeys(call, owner);
  return emptyReply(204);
}

/** Removes a user's sessions and links that have ended with a secret or a key. */
export async function removeEndedKeys(call: AdminCall, user: string): Promise<void> {
  // Not with the caller's writer: it may just have replaced or removed the key that it signed with.
  await removeKeysOfOldSecrets(call.context.iam.writerFor({ user: call.ownUser, confirm: () => undefined }), user);
}

function requireRightsToRemove(call: AdminCall, accessKey: string): void {
  const identity = call.context.iam.state.identities.service.get(accessKey);
  if (identity !== undefined && isOwner(call, identity) && call.may("RemoveServiceAccount", true)) {
    requireRightsInOwnKeys(call, [identity]);
    return;
  }

  // A caller who may not remove a key gets the same error as for a key that does not exist.
  if (!call.may("RemoveServiceAccount")) {
    throw new IamError("NoSuchAccessKey", "The specified service account is not found.");
  }
  if (identity !== undefined) requireRightsToRemoveKeysOf(call, holderOf(identity));
}

export async function listAccessKeys(call: AdminCall): Promise<AdminReply<"GET list-access-keys-bulk">> {
  const { state, options } = call.context.iam;
  // Users choose the names of their keys, so the caller's key never stands for another user of the same name.
  const users = call.all("users").map((user) => (user === call.principal.accessKey ? call.ownUser : user));
  const isAll = call.optional("all") === "true";
  if (isAll && users.length > 0) throw new AdminError("InvalidRequest", "Request either all users or named ones.");

  const isSelf = !isAll && users.every((user) => user === call.ownUser);
  if (isAll) call.requireNow("ListUsers");
  call.requireNow("ListServiceAccounts", isSelf);

  const known = (user: string): boolean =>
    user === call.ownUser || user === options.root.accessKey || state.find(user) !== null;
  const named = users.length === 0 ? [call.ownUser] : users.filter(known);
  const requested = isAll ? [...state.identities.user.keys(), options.root.accessKey] : named;
  const type = listTypeOf(call.optional("listType"));

  const entries = requested.map((user) => [user, user] as const);
  return await call.sealedText(await jsonObjectOf(call, entries, (user) => keysByType(call, user, type)));
}

const LIST_TYPES = ["users-only", "sts-only", "svcacc-only", "all"] as const;
type ListType = (typeof LIST_TYPES)[number];

/** Parses the parameter `listType`. Throws AdminError. */
export function listTypeOf(text: string): ListType {
  const type = LIST_TYPES.find((one) => one === text);
  if (type === undefined) throw new AdminError("InvalidRequest", "invalid list type");
  return type;
}

/** A user's keys as lists show them. Undefined if only one kind is asked for, and the user has none of it. */
export function keysByType(call: AdminCall, user: string, type: ListType): KeysOfUser | undefined {
  const keys = (kind: "service" | "sts") => {
    const found = call.context.iam.state.childrenOf(kind, user);
    if (found.length === 0) return null;
    return found.map((key) => ({
      parentUser: "",
      accountStatus: "",
      impliedPolicy: false,
      accessKey: key.accessKey,
      expiration: expirationText(key),
    }));
  };

  const serviceAccounts = type === "svcacc-only" || type === "all" ? keys("service") : null;
  const stsKeys = type === "sts-only" || type === "all" ? keys("sts") : null;
  const isSkipped = type !== "all" && type !== "users-only" && serviceAccounts === null && stsKeys === null;
  return isSkipped ? undefined : { serviceAccounts, stsKeys };
}

/** Revokes the temporary keys of `user`: all, or those of the request's type. */
export async function revokeTokens(call: AdminCall, user: string): Promise<AdminReply> {
  const isOwn = user === call.ownUser;
  call.requireNow("RemoveServiceAccount", isOwn);

  const type = call.optional("tokenRevokeType");
  const isFull = call.optional("fullRevoke") === "true";
  if (type === "" && !isFull) {
    throw new AdminError("InvalidRequest", "A token revoke type, or a full revoke, is needed.");
  }

  const keys = await call.change(({ state }) => {
    call.requireNow("RemoveServiceAccount", isOwn);
    const sessions = sessionsOf(state, user, isFull ? null : type);

    // A console renews its session under one random type, perhaps with fewer policies, and must be able to sign out.
    const isOneConsole = !isFull && type.startsWith(CONSOLE_SESSION);
    if (!isOwn) requireRightsToRevoke(call, user, sessions);
    else if (!isOneConsole) requireRightsInOwnKeys(call, sessions);

    return Promise.resolve(sessions.map(({ accessKey }) => accessKey));
  });

  // The caller's own key goes last, because the steps after it would be refused.
  const { accessKey } = call.principal;
  const ordered = [...keys.filter((key) => key !== accessKey), ...keys.filter((key) => key === accessKey)];

  // What a person has shared stays shared when they sign out.
  const isSignOut = !isFull && keys.includes(accessKey);
  if (isSignOut) await removeSessions(call.writer, ordered);
  else await revokeSessions(call.writer, user, ordered);
  return emptyReply(204);
}
