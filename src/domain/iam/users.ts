/** Creates, changes and removes users and groups. Throws IamError. Source: docs/reference/admin.md §3.3. */
import type { StoredIdentity } from "./documents.ts";
import { BATCH, type IamChange, type IamWriter, inBatches } from "./iam-change.ts";
import { IamError } from "./iam-error.ts";
import type { IamState } from "./iam-state.ts";
import { isReservedForSites, MINIO_SITE_KEY, SITE_KEY_PREFIX } from "./key-parent.ts";
import { isLinkKey, isOfOldSecret } from "./secret-binding.ts";

const ACCESS_KEY_MIN = 3;
const SECRET_KEY_MIN = 8;
/** Limit for a name, which becomes a part of its document's path. */
const NAME_BYTES_MAX = 512;

export const NO_IDENTITY = {
  sessionToken: "",
  expiresNs: null,
  isEnabled: true,
  parentUser: "",
  groups: [],
  claims: {},
  name: "",
  description: "",
} as const satisfies Partial<StoredIdentity>;

export function requireAccessKey(accessKey: string): void {
  if (accessKey.length < ACCESS_KEY_MIN || !isPlainName(accessKey) || /[=,]/.test(accessKey)) {
    throw new IamError(
      "InvalidAccessKey",
      `The access key must have at least ${ACCESS_KEY_MIN} characters, ` +
        'and none of "=", ",", "/" and control characters.',
    );
  }
}

/** Refuses, with IamError, an access key that only site replication may make or change. */
export function requireNoSiteKey(accessKey: string): void {
  if (isReservedForSites(accessKey)) {
    throw new IamError(
      "ActionNotAllowed",
      `${MINIO_SITE_KEY} and access keys that begin with ${SITE_KEY_PREFIX} belong to site replication.`,
    );
  }
}

export function requireSecretKey(secretKey: string): void {
  if (secretKey.length < SECRET_KEY_MIN || secretKey.length > NAME_BYTES_MAX) {
    throw new IamError(
      "InvalidSecretKey",
      `The secret key must have ${SECRET_KEY_MIN} to ${NAME_BYTES_MAX} characters.`,
    );
  }
}

/** Whether the name can be a part of a document's path. */
export function isPlainName(name: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
  if (name === "" || name !== name.trim() || /[\u0000-\u001f\u007f/\\]/.test(name)) return false;
  return name !== "." && name !== ".." && Buffer.byteLength(name) <= NAME_BYTES_MAX && name.isWellFormed();
}

/** Whether a group can have this name. Only the groups of an LDAP server have "=" or ",". */
export function isGroupName(name: string): boolean {
  return isPlainName(name) && !/[=,]/.test(name);
}

export interface UserChange {
  readonly secretKey: string;
  /** If not given, a user keeps its status, and a new one is enabled. */
  readonly isEnabled?: boolean | undefined;
}

/**
 * Creates a user, or changes the secret key of an existing one, which ends its sessions and shared links. Throws
 * IamError if either key is invalid, or if the access key belongs to root, a site, a service account or a session.
 */
export async function putUser(iam: IamWriter, accessKey: string, wanted: UserChange): Promise<void> {
  requireAccessKey(accessKey);
  requireNoSiteKey(accessKey);
  requireSecretKey(wanted.secretKey);

  await iam.change(async (change) => {
    const { state, options } = change;
    requireNotRoot(iam, accessKey);
    if (state.identities.service.has(accessKey) || state.identities.sts.has(accessKey)) {
      throw new IamError("ActionNotAllowed", "The access key is that of a service account or session.");
    }

    const known = state.identities.user.get(accessKey);
    // Other nodes may have added something to an earlier user of this name while it was removed.
    if (known === undefined) await inBatches(cleanupOf(change, accessKey), (step) => step());
    else if (known.secretKey !== wanted.secretKey) await dropUntaggedKeys(change, accessKey);

    await change.putIdentity("user", {
      ...NO_IDENTITY,
      accessKey,
      secretKey: wanted.secretKey,
      isEnabled: wanted.isEnabled ?? known?.isEnabled ?? true,
      updatedNs: options.clock.nowNs(),
      userId: known === undefined ? options.rng.uuid() : known.userId,
    });
  });
}

/** Removes a user's sessions and links that have no tag, such as MinIO's. Call it before the secret is replaced. */
async function dropUntaggedKeys(change: IamChange, user: string): Promise<void> {
  const untagged = boundKeysOf(change.state, user).filter(({ key }) => key.secretTag === undefined);
  await inBatches(untagged, ({ kind, key }) => change.dropIdentity(kind, key.accessKey));
}

/**
 * Removes the keys of a user's earlier secrets, in as many changes as that takes. They are refused already, but would
 * be listed, and would work again if the user went back to that secret.
 */
export async function removeKeysOfOldSecrets(iam: IamWriter, user: string): Promise<void> {
  const removeSome = async (change: IamChange): Promise<number> => {
    const { state } = change;
    const old = boundKeysOf(state, user)
      .values()
      .filter(({ key }) => isOfOldSecret(state, key))
      .take(BATCH)
      .toArray();
    await inBatches(old, ({ kind, key }) => change.dropIdentity(kind, key.accessKey));
    return old.length;
  };

  let removed = BATCH;
  while (removed === BATCH) removed = await iam.change(removeSome);
}

interface BoundKey {
  readonly kind: "service" | "sts";
  readonly key: StoredIdentity;
}

function boundKeysOf(state: IamState, user: string): BoundKey[] {
  const sessions = [...state.keysOf("sts", user)].map((key): BoundKey => ({ kind: "sts", key }));
  const links = [...state.keysOf("service", user)].filter((key) => key.secretTag !== undefined || isLinkKey(key));
  return [...sessions, ...links.map((key): BoundKey => ({ kind: "service", key }))];
}

/**
 * Removes a user with its service accounts, sessions, policies and memberships. The user is disabled first, so that it
 * gains nothing when a Deny is removed and cannot add keys. It is removed last, so that an interrupted removal can be
 * repeated. `confirm` is called at each step, and throws if the caller may not remove this user.
 */
export async function removeUser(iam: IamWriter, accessKey: string, confirm?: () => void): Promise<void> {
  const step = async (change: IamChange): Promise<boolean> => {
    confirm?.();
    const { isEnabled } = requireUser(iam, change.state, accessKey);

    const cleanup = cleanupOf(change, accessKey, BATCH);
    if (cleanup.length > 0 && isEnabled) await setUserStatus(change, accessKey, false);
    await inBatches(cleanup, (one) => one());
    if (cleanup.length === BATCH) return false;

    await change.dropIdentity("user", accessKey);
    return true;
  };

  let isDone = false;
  while (!isDone) isDone = await iam.change(step);

  // Keys that other nodes made meanwhile have no permissions, but they would be listed.
  await iam.change(async (change) => {
    if (!change.state.identities.user.has(accessKey)) {
      await inBatches(cleanupOf(change, accessKey, BATCH), (one) => one());
    }
  });
}

/** Returns up to `limit` writes that remove the keys, memberships and policies of a user. */
function cleanupOf(change: IamChange, user: string, limit = Number.POSITIVE_INFINITY): (() => Promise<void>)[] {
  const { state, options } = change;
  const exists = state.identities.user.has(user);
  const steps: (() => Promise<void>)[] = [];
  for (const kind of ["service", "sts"] as const) {
    for (const key of state.keysOf(kind, user)) {
      if (steps.length === limit) return steps;
      if (exists || state.isOfBuiltinUser(key)) steps.push(() => change.dropIdentity(kind, key.accessKey));
    }
  }

  for (const group of state.groupsListing(user)) steps.push(() => dropMembers(change, group, [user]));
  if (state.mappings.user.has(user)) {
    steps.push(() => change.putMapping("user", user, { policies: [], updatedNs: options.clock.nowNs() }));
  }
  return steps.slice(0, limit);
}

/** Returns the `userId` for a new key of a user or of root. Throws NoSuchUser. */
export function userIdForKey({ state, options }: IamChange, parent: string): string | undefined {
  if (parent === options.root.accessKey) return undefined;
  const user = state.identities.user.get(parent);
  if (user === undefined) throw new IamError("NoSuchUser", `Specified target user ${parent} does not exist`);
  return user.userId ?? "";
}

/** Enables or disables a user. Throws IamError if there is no such user. */
export async function setUserStatus(iam: IamWriter, accessKey: string, isEnabled: boolean): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    const user = requireUser(iam, state, accessKey);
    await change.putIdentity("user", { ...user, isEnabled, updatedNs: iam.options.clock.nowNs() });
  });
}

/**
 * Adds members to a group, which is created if it does not exist. Throws IamError if the group's name is invalid or a
 * member is not a user.
 */
export async function addMembers(iam: IamWriter, group: string, members: readonly string[]): Promise<void> {
  if (!isGroupName(group)) {
    throw new IamError("InvalidGroupName", "The group's name is empty or holds characters that a name cannot have.");
  }

  await iam.change(async (change) => {
    const { state } = change;
    const known = state.groups.get(group);
    const all = [...new Set([...(known?.members ?? []), ...members])];
    const memberIds = new Map(known?.memberIds);
    for (const member of members) memberIds.set(member, requireUser(iam, state, member).userId ?? "");

    const updatedNs = iam.options.clock.nowNs();
    // Another site may have attached policies to an earlier group of this name while it was removed.
    if (known === undefined) await change.putMapping("group", group, { policies: [], updatedNs });
    await change.putGroup(group, { isEnabled: known?.isEnabled ?? true, members: all, memberIds, updatedNs });
  });
}

/**
 * Removes members from a group. Without members, removes the group itself, which must be empty. Throws IamError if the
 * group or a user does not exist, or if the group to remove still has members.
 */
export async function removeMembers(iam: IamWriter, group: string, members: readonly string[]): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    for (const member of members) requireUser(iam, state, member);
    requireGroup(state, group);

    if (members.length > 0) {
      await dropMembers(change, group, members);
      return;
    }

    if (state.membersOf(group).length > 0) throw new IamError("GroupNotEmpty", "The specified group is not empty.");
    await change.putMapping("group", group, { policies: [], updatedNs: iam.options.clock.nowNs() });
    await change.putGroup(group, null);
  });
}

/** Enables or disables a group. Throws IamError with NoSuchGroup. */
export async function setGroupStatus(iam: IamWriter, group: string, isEnabled: boolean): Promise<void> {
  await iam.change(async (change) => {
    const { state } = change;
    const known = requireGroup(state, group);
    await change.putGroup(group, { ...known, isEnabled, updatedNs: iam.options.clock.nowNs() });
  });
}

async function dropMembers(change: IamChange, group: string, gone: readonly string[]): Promise<void> {
  const known = requireGroup(change.state, group);
  const leaving = new Set(gone);
  const members = known.members.filter((member) => !leaving.has(member));
  const memberIds = new Map([...(known.memberIds ?? [])].filter(([member]) => !leaving.has(member)));
  await change.putGroup(group, { ...known, members, memberIds, updatedNs: change.options.clock.nowNs() });
}

/** Returns a group. Throws IamError with NoSuchGroup. */
export function requireGroup(state: IamState, group: string): NonNullable<ReturnType<IamState["groups"]["get"]>> {
  const known = state.groups.get(group);
  if (known === undefined) throw new IamError("NoSuchGroup", "The specified group does not exist.");
  return known;
}

/** Returns a user. Throws for root, service accounts and sessions. */
export function requireUser(iam: IamWriter, state: IamState, accessKey: string): StoredIdentity {
  requireNotRoot(iam, accessKey);
  const user = state.identities.user.get(accessKey);
  if (user !== undefined) return user;

  if (state.find(accessKey) !== null) {
    throw new IamError("ActionNotAllowed", "The access key is that of a service account or session.");
  }
  throw new IamError("NoSuchUser", "The specified user does not exist.");
}

function requireNotRoot(iam: IamWriter, accessKey: string): void {
  if (accessKey === iam.options.root.accessKey) {
    throw new IamError("ActionNotAllowed", "The root user cannot be changed here.");
  }
}
