/** Admin API: users and groups. Source: docs/reference/admin.md §3.3. */

import { formatRfc3339, GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { policyNames, type StoredIdentity } from "#domain/iam/documents.ts";
import type { IamState } from "#domain/iam/iam-state.ts";
import { setAttached } from "#domain/iam/policies.ts";
import {
  addMembers,
  putUser,
  removeMembers,
  removeUser,
  requireGroup,
  requireUser,
  setGroupStatus,
  setUserStatus,
} from "#domain/iam/users.ts";
import { type AdminCall, type AdminReply, emptyReply, flagField, jsonReply, textField, textsField } from "../call.ts";
import { AdminError } from "../errors.ts";
import { jsonObjectOf } from "../long-json.ts";
import {
  bucketStatements,
  requireGroupRights,
  requireRightsInPolicies,
  requireRightsOf,
  requireRightsToActAs,
} from "../rights.ts";
import { removeEndedKeys } from "./access-keys.ts";

/** Parses the status of a user, group or key. Throws AdminError. */
export function isEnabledFrom(status: string): boolean {
  if (status === "enabled" || status === "on") return true;
  if (status === "disabled" || status === "off") return false;
  throw new AdminError("XMinioAdminInvalidArgument", "The status is neither enabled nor disabled.");
}

export async function addUser(call: AdminCall): Promise<AdminReply> {
  const accessKey = call.parameter("accessKey");
  const isSelf = call.principal.kind === "user" && accessKey === call.principal.userName;
  call.requireNow("CreateUser", isSelf);
  if (call.principal.parentUser === accessKey) {
    throw new AdminError("XMinioAdminInvalidArgument", "A derived key cannot change its parent.");
  }

  const body = await call.openedJson();
  const status = textField(body, "status");
  const granted = isSelf ? null : await bucketStatements(call);

  await call.change(async (change) => {
    call.requireNow("CreateUser", isSelf);
    if (isSelf) call.requireNotDenied("ChangeMyPassword"); // Silo's action for this

    // A caller without admin permissions can change its own secret key only.
    const mayChange = call.may("CreateUser");
    const isEnabled = mayChange && status !== "" ? isEnabledFrom(status) : undefined;
    const known = change.state.identities.user.get(accessKey);
    if (known !== undefined && isEnabled === !known.isEnabled) {
      call.requireNotDenied(isEnabled ? "EnableUser" : "DisableUser");
    }

    const policies = mayChange ? policyNames(textField(body, "policy")) : [];
    if (policies.length > 0) {
      call.requireNow("AttachUserOrGroupPolicy");
      call.requireNotDenied("UpdatePolicyAssociation");
      requireRightsInPolicies(call, [...policies, ...change.state.mapped("user", accessKey)]);
    }
    if (!isSelf) requireRightsToActAs(call, { user: accessKey }, granted);

    await putUser(change, accessKey, { secretKey: textField(body, "secretKey"), isEnabled });
    if (policies.length > 0) await setAttached(change, { kind: "user", name: accessKey }, policies);
  });

  await removeEndedKeys(call, accessKey);
  return emptyReply();
}

export async function deleteUser(call: AdminCall): Promise<AdminReply> {
  const accessKey = call.parameter("accessKey");
  if (accessKey === call.principal.accessKey || accessKey === call.ownUser) {
    throw new AdminError("XMinioIAMActionNotAllowed", "Users cannot remove themselves.");
  }

  await removeUser(call.writer, accessKey, () => requireRightsOf(call, { user: accessKey }));
  return emptyReply();
}

function userInfo(state: IamState, user: StoredIdentity) {
  const { accessKey } = user;
  const mapping = state.mappingOf("user", accessKey);
  const memberOf = state.groupsOf(accessKey);
  return {
    ...(mapping === undefined ? {} : { policyName: mapping.policies.join(",") }),
    status: user.isEnabled ? "enabled" : "disabled",
    ...(memberOf.length === 0 ? {} : { memberOf }),
    updatedAt: formatRfc3339(mapping?.updatedNs ?? GO_ZERO_TIME),
  };
}

export function getUserInfo(call: AdminCall): Promise<AdminReply<"GET user-info">> {
  const accessKey = call.parameter("accessKey");
  call.requireNow("GetUser", accessKey === call.principal.accessKey);

  const { iam } = call.context;
  return Promise.resolve(jsonReply(userInfo(iam.state, requireUser(iam, iam.state, accessKey))));
}

export async function listUsers(call: AdminCall): Promise<AdminReply<"GET list-users">> {
  const { state } = call.context.iam;
  return await call.sealedText(await jsonObjectOf(call, state.identities.user, (user) => userInfo(state, user)));
}

/** Requires the action for the status that is requested, and returns whether that is "enabled". */
function requireStatus(call: AdminCall, what: "User" | "Group"): boolean {
  const isDisabling = ["disabled", "off"].includes(call.optional("status"));
  call.require(`${isDisabling ? "Disable" : "Enable"}${what}`);
  return isEnabledFrom(call.parameter("status"));
}

export async function changeUserStatus(call: AdminCall): Promise<AdminReply> {
  const isEnabled = requireStatus(call, "User");
  const accessKey = call.parameter("accessKey");
  if (accessKey === call.principal.accessKey) {
    throw new AdminError("XMinioAdminInvalidArgument", "Users cannot enable or disable themselves.");
  }

  await call.change(async (change) => {
    requireRightsOf(call, { user: accessKey });
    await setUserStatus(change, accessKey, isEnabled);
  });
  return emptyReply();
}

export async function updateGroupMembers(call: AdminCall): Promise<AdminReply> {
  if (!call.may("RemoveUserFromGroup")) call.requireNow("AddUserToGroup");
  const body = await call.json();
  const isRemove = flagField(body, "isRemove");
  call.require(isRemove ? "RemoveUserFromGroup" : "AddUserToGroup");

  const group = textField(body, "group");
  const members = textsField(body, "members");
  const granted = await bucketStatements(call);

  await call.change(async (change) => {
    requireGroupRights(call, group, members, granted);
    if (isRemove) await removeMembers(change, group, members);
    else await addMembers(change, group, members);
  });
  return emptyReply();
}

export function getGroup(call: AdminCall): Promise<AdminReply<"GET group">> {
  const name = call.parameter("group");
  const { state } = call.context.iam;
  const group = requireGroup(state, name);
  return Promise.resolve(
    jsonReply({
      name,
      status: group.isEnabled ? "enabled" : "disabled",
      members: state.membersOf(name),
      policy: state.mapped("group", name).join(","),
      updatedAt: formatRfc3339(group.updatedNs),
    }),
  );
}

export function listGroups(call: AdminCall): Promise<AdminReply<"GET groups">> {
  return Promise.resolve(jsonReply([...call.context.iam.state.groups.keys()].sort()));
}

export async function changeGroupStatus(call: AdminCall): Promise<AdminReply> {
  const isEnabled = requireStatus(call, "Group");
  const group = call.parameter("group");
  const granted = await bucketStatements(call);

  await call.change(async (change) => {
    requireGroupRights(call, group, change.state.groups.get(group)?.members ?? [], granted);
    await setGroupStatus(change, group, isEnabled);
  });
  return emptyReply();
}
