/**
 * Admin API: exports all identities to a zip archive and imports them, to move them between deployments. Identities
 * that cannot be imported are reported by name, and the others are imported. An entry that fails may have held a
 * restriction, so the import then locks out the identities that the entry applies to. Source: docs/reference/admin.md
 * §3.3.
 */

import { normalDn } from "#base/core/formats/dn.ts";
import { formatRfc3339 } from "#base/core/formats/go-time.ts";
import { parseStrictJson } from "#base/core/formats/strict-json.ts";
import { Pace } from "#base/core/pace.ts";
import type { ImportedIdentities } from "#base/responses/identities.ts";
import { claimsOf, isObject, type JsonObject, policyNames } from "#domain/iam/documents.ts";
import type { IamChange } from "#domain/iam/iam-change.ts";
import { IamError } from "#domain/iam/iam-error.ts";
import type { MappingKind } from "#domain/iam/iam-state.ts";
import { isReservedForSites, parentKindOf } from "#domain/iam/key-parent.ts";
import { isPolicyName, policyDocument, putAttached, putPolicy } from "#domain/iam/policies.ts";
import { inlineDocument } from "#domain/iam/principals.ts";
import { isOfOldSecret } from "#domain/iam/secret-binding.ts";
import { addServiceAccount, inlinePolicy, updateServiceAccount } from "#domain/iam/service-accounts.ts";
import {
  addMembers,
  isGroupName,
  putUser,
  removeKeysOfOldSecrets,
  setGroupStatus,
  setUserStatus,
} from "#domain/iam/users.ts";
import { type AdminCall, type AdminReply, emptyReply, fieldsIn, jsonReply, textField, textsField } from "../call.ts";
import { AdminError } from "../errors.ts";
import { jsonObjectOf } from "../long-json.ts";
import {
  type BucketStatements,
  bucketStatements,
  holderOf,
  requireEverything,
  requireGroupRights,
  requireRightsInDocument,
  requireRightsInPolicies,
  requireRightsOf,
  requireRightsToActAs,
} from "../rights.ts";
import { ARCHIVE_BYTES_MAX, unzipped, zipped } from "../zip-archive.ts";
import { expiryFrom } from "./access-keys.ts";
import { requireAttachingNotDenied, storePolicy } from "./policy-attachment.ts";
import { isEnabledFrom } from "./users.ts";

const FOLDER = "iam-assets/";
const DERIVED: ReadonlySet<string> = new Set(["accessKey", "parent", "exp", "sa-policy", "sessionPolicy"]);
const RESTRICTIONS = ["sessionPolicy", "expiration", "status"];
const POLICY_VERSION = "2012-10-17";
/** Replaces a policy that cannot be imported. MinIO understands this document too. */
const DENY_ALL: JsonObject = {
  Version: POLICY_VERSION,
  Statement: [
    { Effect: "Deny", Action: ["s3:*"], Resource: ["arn:aws:s3:::*"] },
    { Effect: "Deny", Action: ["admin:*"] },
    { Effect: "Deny", Action: ["kms:*"] },
  ],
};
/** The name under which DENY_ALL replaces a policy whose own name is invalid. */
const DENY_ALL_NAME = "denied-by-import";
const MAPPING_FILES: readonly (readonly [file: string, kind: MappingKind, result: string])[] = [
  ["user_mappings.json", "user", "userPolicies"],
  ["group_mappings.json", "group", "groupPolicies"],
  ["stsuser_mappings.json", "sts", "stsPolicies"],
];

/** Exports all identities. The archive contains the secret keys of all users, so the caller needs all permissions. */
export async function exportIam(call: AdminCall): Promise<AdminReply> {
  requireEverything(call);
  const { state, options } = call.context.iam;

  // Snapshot all entries synchronously, so that the files are consistent. Serializing them may then yield.
  const writers = new Map<string, () => Promise<string>>();
  const put = <T>(name: string, entries: Iterable<readonly [string, T]>, shown: (value: T) => unknown): void => {
    const taken = [...entries];
    writers.set(FOLDER + name, () => jsonObjectOf(call, taken, shown));
  };

  put("policies.json", state.policies, ({ document }) => document);
  put("users.json", state.identities.user, ({ secretKey, isEnabled }) => ({
    secretKey,
    status: isEnabled ? "enabled" : "disabled",
  }));

  const groups = Array.from(
    state.groups,
    ([name, group]) => [name, { ...group, members: state.membersOf(name) }] as const,
  );
  put("groups.json", groups, (group) => ({
    version: 1,
    status: group.isEnabled ? "enabled" : "disabled",
    members: group.members,
    updatedAt: formatRfc3339(group.updatedNs),
  }));

  // An import would revive ended links and the keys of removed users. The keys of sites belong to this deployment.
  const accounts = [...state.identities.service].filter(([name, key]) => {
    const hasParent = parentKindOf(state, options.root.accessKey, key) !== null;
    return hasParent && !isReservedForSites(name) && !isOfOldSecret(state, key);
  });
  put("svcaccts.json", accounts, (account) => {
    const claims = claimsOf(account);
    return {
      parent: account.parentUser,
      accessKey: account.accessKey,
      secretKey: account.secretKey,
      groups: account.groups.length === 0 ? null : account.groups,
      claims,
      sessionPolicy: inlineDocument(claims),
      status: account.isEnabled ? "on" : "off",
      name: account.name,
      description: account.description,
      expiration: account.expiresNs === null ? "1970-01-01T00:00:00Z" : formatRfc3339(account.expiresNs),
    };
  });

  // MinIO can leave the name of a removed policy in a mapping. An import would refuse the whole mapping.
  const policyNamesNow = new Set(state.policies.keys());
  for (const [file, kind] of MAPPING_FILES) {
    const mappings = [...state.mappings[kind]].filter(([name]) => state.mappingOf(kind, name) !== undefined);
    put(file, mappings, ({ policies, updatedNs }) => ({
      version: 1,
      policy: policies.filter((name) => policyNamesNow.has(name)).join(","),
      updatedAt: formatRfc3339(updatedNs),
    }));
  }

  const files = new Map<string, string>();
  for (const [name, write] of writers) files.set(name, await write());
  return { status: 200, headers: [["Content-Type", "application/zip"]], body: zipped(files) };
}

export async function importIam(call: AdminCall): Promise<AdminReply> {
  const { failed } = await imported(call);
  const [first] = Object.values(failed).flat();
  if (first !== undefined) throw new AdminError("InvalidRequest", `${first.name}: ${first.error}`);
  return emptyReply();
}

export async function importIamV2(call: AdminCall): Promise<AdminReply<"PUT import-iam-v2">> {
  return jsonReply({ skipped: {}, removed: {}, ...(await imported(call)) });
}

async function imported(call: AdminCall): Promise<ImportedIdentities> {
  const files = unzipped(await call.body(ARCHIVE_BYTES_MAX));
  const outcome: ImportedIdentities = { added: {}, failed: {} };
  const pace = new Pace(call.node.clock);

  const each = async (
    file: string,
    result: string,
    take: (name: string, value: unknown) => Promise<unknown>,
  ): Promise<void> => {
    for (const [name, value] of entriesOf(files.get(FOLDER + file))) {
      await pace.pause(); // rejected entries would otherwise never yield
      try {
        await take(name, value);
        outcome.added[result] ??= [];
        outcome.added[result].push(name);
      } catch (error) {
        const isRefused = error instanceof AdminError && error.code === "AccessDenied";
        if (isRefused || !(error instanceof IamError || error instanceof AdminError)) throw error;

        outcome.failed[result] ??= [];
        outcome.failed[result].push({ name, error: error.message });
      }
    }
  };

  const granted = await bucketStatements(call);
  await each("policies.json", "policies", (name, value) => importPolicy(call, name, value));

  // Policies are attached one list at a time, and the import can stop between a user's Allow and its group's Deny.
  // So a user who cannot sign in yet is enabled last.
  const attachesPolicies = MAPPING_FILES.some(([file]) => files.has(FOLDER + file));
  const toEnable = new Set<string>();

  await each("users.json", "users", async (name, value) => {
    const known = call.context.iam.state.identities.user.get(name);
    const fields = fieldsIn(value);
    const isDeferred = attachesPolicies && known?.isEnabled !== true && isEnabledIn(fields);

    await call.change((change) => importUser({ call, change, granted }, name, fields, isDeferred));
    if (isDeferred) toEnable.add(name);
    if (known !== undefined) await removeKeysOfOldSecrets(call.writer, name);
  });

  await each("groups.json", "groups", async (name, value) => {
    if (!isGroupName(name)) await refuseGroup(call, textsField(fieldsIn(value), "members"), toEnable);
    await call.change((change) => importGroup({ call, change, granted }, name, fieldsIn(value)));
  });

  await each("svcaccts.json", "serviceAccounts", (name, value) =>
    call.change((change) => importServiceAccount({ call, change, granted }, name, fieldsIn(value, RESTRICTIONS))),
  );

  for (const [file, kind, result] of MAPPING_FILES) await each(file, result, mappingImporter(call, granted, kind));

  for (const user of toEnable) await call.change((change) => enableUser({ call, change, granted }, user));
  return outcome;
}

/** Returns the function that imports each entry of one file of mappings. */
function mappingImporter(call: AdminCall, granted: BucketStatements, kind: MappingKind) {
  // An archive can have one DN in several spellings, each with some of its policies.
  const taken = new Map<string, readonly string[]>();

  return (spelling: string, value: unknown): Promise<void> =>
    call.change(async (change) => {
      const name = change.state.normalName(kind, spelling);
      const listed = policyNames(textField(fieldsIn(value), "policy"));
      const policies = [...new Set([...(taken.get(name) ?? []), ...listed])];
      taken.set(name, policies);
      await importMapping({ call, change, granted }, kind, name, policies);
    });
}

/** The change in which one entry of the archive is imported. */
interface Importing {
  readonly call: AdminCall;
  readonly change: IamChange;
  readonly granted: BucketStatements;
}

async function importPolicy(call: AdminCall, name: string, value: unknown): Promise<void> {
  let document: JsonObject;
  try {
    document = policyDocument(JSON.stringify(value), "imported");
  } catch (cause) {
    if (!(cause instanceof IamError)) throw cause;

    await storePolicy(call, name, DENY_ALL);
    throw new IamError(
      cause.code,
      `The policy denies everything until you replace it: ${cause.message}`,
      {},
      { cause },
    );
  }

  // Old releases of MinIO stored policies without a version.
  await storePolicy(call, name, { ...document, Version: document["Version"] || POLICY_VERSION });
}

/** Attaches the policies that exist, because they may contain a Deny. Then throws IamError if any others were named. */
async function importMapping(
  { call, change }: Importing,
  kind: MappingKind,
  name: string,
  policies: readonly string[],
): Promise<void> {
  const { state } = change;
  if (name === "") throw new IamError("InvalidArgument", "The name of a user or group must not be empty.");
  requireAttachingNotDenied(call);
  requireRightsInPolicies(call, [...policies, ...state.mapped(kind, name)]);

  const { found = [], missing = [] } = Object.groupBy(policies, (one) =>
    state.policies.has(one) ? "found" : "missing",
  );
  const invalid = missing.find((one) => !isPolicyName(one));
  if (invalid !== undefined) {
    call.requireNotDenied("CreatePolicy");
    requireRightsInDocument(call, DENY_ALL);
    await putPolicy(change, DENY_ALL_NAME, DENY_ALL);
    await putAttached(change, { kind, name }, [...found, DENY_ALL_NAME]);
    throw new IamError(
      "InvalidPolicyName",
      `"${invalid}" is not a valid name, so ${DENY_ALL_NAME} is attached instead.`,
    );
  }

  await putAttached(change, { kind, name }, found);
  if (missing.length > 0) throw new IamError("NoSuchPolicy", `The policy ${missing[0]} does not exist.`);
}

async function importUser(
  { call, change, granted }: Importing,
  name: string,
  value: JsonObject,
  isDeferred: boolean,
): Promise<void> {
  const isEnabled = isEnabledIn(value);
  call.requireNotDenied("CreateUser");
  if (change.state.identities.user.get(name)?.isEnabled === !isEnabled) {
    call.requireNotDenied(isEnabled ? "EnableUser" : "DisableUser");
  }

  requireRightsToActAs(call, { user: name }, granted);
  await putUser(change, name, { secretKey: String(value["secretKey"] ?? ""), isEnabled: isEnabled && !isDeferred });
}

async function enableUser({ call, change }: Importing, user: string): Promise<void> {
  if (!change.state.identities.user.has(user)) return; // removed during the import

  requireRightsOf(call, { user });
  await setUserStatus(change, user, true);
}

async function importGroup({ call, change, granted }: Importing, name: string, value: JsonObject): Promise<void> {
  const members = textsField(value, "members");
  const isDisabled = !isEnabledIn(value);

  call.requireNotDenied("AddUserToGroup");
  if (isDisabled) call.requireNotDenied("DisableGroup");
  requireGroupRights(call, name, [...members, ...(change.state.groups.get(name)?.members ?? [])], granted);

  const users = change.state.identities.user;
  const { found = [], missing = [] } = Object.groupBy(members, (one) => (users.has(one) ? "found" : "missing"));
  await addMembers(change, name, found);
  if (isDisabled) await setGroupStatus(change, name, false);
  if (missing.length > 0) throw new IamError("NoSuchUser", `The member ${missing[0]} does not exist.`);
}

/** Disables the members of a group that cannot be stored, because its policies may contain a Deny. Throws IamError. */
async function refuseGroup(call: AdminCall, members: readonly string[], toEnable: Set<string>): Promise<never> {
  const users = members.filter((member) => call.context.iam.state.identities.user.has(member));
  for (const user of new Set(users)) {
    toEnable.delete(user);
    await call.change(async (change) => {
      call.requireNotDenied("DisableUser");
      requireRightsOf(call, { user });
      await setUserStatus(change, user, false);
    });
  }
  throw new IamError("InvalidGroupName", "The name of the group is not valid, so its members are disabled.");
}

async function importServiceAccount(
  { call, change, granted }: Importing,
  accessKey: string,
  value: JsonObject,
): Promise<void> {
  const text = (name: string): string => textField(value, name);
  const isEnabled = isEnabledIn(value);
  const given = isObject(value["claims"]) ? value["claims"] : {};
  const isOfLdap = "ldapUser" in given;
  const parent = isOfLdap ? normalDn(text("parent")) : text("parent");
  const groups = isOfLdap ? textsField(value, "groups").map(normalDn) : textsField(value, "groups");

  requireRightsToActAs(call, { user: parent, groups, claims: given }, granted);
  const known = change.state.identities.service.get(accessKey);
  call.requireNotDenied(known === undefined ? "CreateServiceAccount" : "UpdateServiceAccount");
  if (known !== undefined) requireRightsToActAs(call, holderOf(known), granted);

  const parseFields = () => ({
    secretKey: text("secretKey"),
    name: text("name"),
    description: text("description"),
    inlinePolicy: inlinePolicy(value["sessionPolicy"] ?? claimedPolicy(given), "imported"),
    expiresNs: expiryFrom(text("expiration")),
    isImported: true,
  });

  if (known !== undefined && known.parentUser === parent) {
    try {
      return await updateServiceAccount(change, accessKey, { ...parseFields(), isEnabled });
    } catch (cause) {
      if (!(cause instanceof IamError)) throw cause;

      // The key would otherwise keep the secret, the policy and the lifetime that the source has replaced.
      await updateServiceAccount(change, accessKey, { isEnabled: false });
      throw new IamError(cause.code, `The key is disabled: ${cause.message}`, {}, { cause });
    }
  }

  if (parent === "") throw new IamError("InvalidArgument", "A service account needs a parent.");
  const claims = Object.fromEntries(Object.entries(given).filter(([name]) => !DERIVED.has(name)));
  if (isOfLdap) claims["ldapUser"] = parent;
  await addServiceAccount(change, { ...parseFields(), parent, groups, claims, accessKey });
  if (!isEnabled) await updateServiceAccount(change, accessKey, { isEnabled: false });
}

function isEnabledIn(entry: JsonObject): boolean {
  return isEnabledFrom(textField(entry, "status") || "enabled");
}

/** Returns the inline policy that the claims of an exported key repeat, or null if the key inherits its policy. */
function claimedPolicy(claims: JsonObject): JsonObject | null {
  return claims["sa-policy"] === "inherited-policy" ? null : inlineDocument(claims);
}

function entriesOf(file: Uint8Array | undefined): readonly (readonly [string, unknown])[] {
  if (file === undefined || file.length === 0) return [];

  try {
    const value = parseStrictJson(Buffer.from(file).toString("utf8"));
    if (isObject(value)) return Object.entries(value);
  } catch (cause) {
    throw new AdminError("InvalidRequest", "A file of the archive is not JSON, or repeats a name.", {}, { cause });
  }
  throw new AdminError("InvalidRequest", "A file of the archive is not a JSON object.");
}
