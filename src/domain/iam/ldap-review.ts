/**
 * Keeps the keys of LDAP users in step with the directory. An access key outlives the login that made it, so without
 * this a user who has left would keep access.
 */

import { foldedDn, normalDn } from "#base/core/formats/dn.ts";
import type { Log } from "#base/observe/log.ts";
import { type LdapDirectory, LdapError } from "#base/sys/net/ldap-directory.ts";
import type { JobTable } from "#store/jobs/job-table.ts";
import { claimsOf, type StoredIdentity, withIssueTime } from "./documents.ts";
import type { IamStore } from "./iam-store.ts";

/** If this many users are all missing, the lookup account or the search settings are more likely to be wrong. */
const IMPLAUSIBLE_USERS = 3;
const REVIEW_MS = 10 * 60_000;
const KEYS_PER_TURN = 256;

/** Null: the directory has no user of that name. */
type FoundUser = Awaited<ReturnType<LdapDirectory["find"]>>;

/** Has one node review the keys at its start, and then periodically. Does nothing if LDAP is not configured. */
export function addLdapReview(jobs: JobTable, iam: IamStore, ldap: LdapDirectory | null, log: Log): void {
  if (ldap === null) return;

  jobs.addPeriodic({
    name: "ldap-review",
    everyMs: REVIEW_MS,
    speed: null,
    run: ({ signal }) => reviewLdapKeys(iam, ldap, log, signal),
  });
}

/** The login name of the LDAP user to whom a key belongs, or "". */
function ldapNameOf(key: StoredIdentity): string {
  const name = claimsOf(key)["ldapUsername"];
  return typeof name === "string" ? name : "";
}

/**
 * Gives each key its user's current groups, and disables the keys of users whom the directory no longer finds. They are
 * not deleted, so that a mistake in the directory can be undone. Throws LdapError and IamError.
 */
export async function reviewLdapKeys(iam: IamStore, ldap: LdapDirectory, log: Log, signal: AbortSignal): Promise<void> {
  const keys: { kind: "service" | "sts"; accessKey: string; name: string }[] = [];
  for (const kind of ["service", "sts"] as const) {
    for (const [at, key] of [...iam.state.identities[kind].values()].entries()) {
      if (at % KEYS_PER_TURN === 0) await iam.options.clock.yieldNow();
      const name = key.isEnabled ? ldapNameOf(key) : "";
      if (name !== "") keys.push({ kind, accessKey: key.accessKey, name });
    }
  }

  const users = new Map<string, FoundUser>();
  for (const name of new Set(keys.map((key) => key.name))) {
    signal.throwIfAborted();
    try {
      users.set(name, await ldap.find(name));
    } catch (error) {
      // An answer that is ambiguous or incomplete leaves this user's keys as they are, and does not stop the others.
      if (!(error instanceof LdapError) || error.code === "Unreachable") throw error;
    }
  }
  if (users.size >= IMPLAUSIBLE_USERS && users.values().every((user) => user === null)) {
    throw new LdapError("Unreachable", "The LDAP server finds none of the users who have keys, so none is disabled.");
  }

  for (const { kind, accessKey, name } of keys) {
    signal.throwIfAborted();
    const user = users.get(name);
    const revised = (key: StoredIdentity | undefined): StoredIdentity | null => {
      if (key === undefined || user === undefined || ldapNameOf(key) !== name) return null;
      return revisedKey(kind === "sts" ? withIssueTime(key) : key, user, iam.options.clock.nowNs());
    };
    if (revised(iam.state.identities[kind].get(accessKey)) === null) continue;

    await iam.change(async (change) => {
      const key = revised(change.state.identities[kind].get(accessKey));
      if (key === null) return;
      await change.putIdentity(kind, key);
      if (!key.isEnabled) log.warn("access key of a removed LDAP user disabled", { accessKey, user: key.parentUser });
    });
  }
}

/** Returns the key as it must be for this user, or null if it is so already. */
function revisedKey(key: StoredIdentity, user: FoundUser, updatedNs: bigint): StoredIdentity | null {
  if (user === null || foldedDn(user.dn) !== foldedDn(key.parentUser)) {
    return { ...key, isEnabled: false, updatedNs };
  }

  const groups = user.groups.map(normalDn);
  const hasSameGroups = new Set(groups).symmetricDifference(new Set(key.groups)).size === 0;
  return hasSameGroups ? null : { ...key, groups, updatedNs };
}
