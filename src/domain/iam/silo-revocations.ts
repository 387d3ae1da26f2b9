/**
 * SiloRevocations knows what Silo, a fork of MinIO, has revoked without removing it. When Silo deletes a user or group,
 * it records the time under that name, and keeps it if the name is used again. Keys, policies and memberships from
 * before that time may still be on the drives, and must give nothing. Source: docs/internals/format.md §7.4.
 */
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import { claimsOf, type SiloFields, type StoredIdentity, type StoredMapping, timeOf } from "./documents.ts";

type Holder = "user" | "group";

/** The claim in which a key has its user's time of revocation, as that was when the key was made. */
const REVOCATION_CLAIM = "siloParentRevocation";

export class SiloRevocations {
  private readonly revokedNs: Readonly<Record<Holder, Map<string, bigint>>> = { user: new Map(), group: new Map() };
  /** Group → member → when it was added. */
  private readonly addedNs = new Map<string, ReadonlyMap<string, bigint>>();

  /**
   * Records Silo's revocation times. Called with the document of each user and group that is read, also with a
   * tombstone.
   */
  note(kind: Holder, name: string, { revokedNs, addedNs }: SiloFields): void {
    if (revokedNs !== GO_ZERO_TIME) this.revokedNs[kind].set(name, revokedNs);
    if (addedNs.size > 0) this.addedNs.set(name, addedNs);
  }

  /** Whether a key was made for an earlier user of its parent's name. sherd's own keys have a `userId` for that. */
  coversKey(key: StoredIdentity): boolean {
    const revokedNs = this.revokedNs.user.get(key.parentUser);
    if (revokedNs === undefined || key.userId !== undefined) return false;
    return timeOf(claimsOf(key)[REVOCATION_CLAIM]) < revokedNs;
  }

  /** Whether policies were attached to an earlier user or group of this name. sherd's own have a `revocationId`. */
  coversMapping(kind: Holder | "sts", name: string, { revocationId, updatedNs }: StoredMapping): boolean {
    return revocationId === undefined && this.covers(kind === "group" ? "group" : "user", name, updatedNs);
  }

  /** Whether what a user or group got at this time went to an earlier one of that name. */
  private covers(kind: Holder, name: string, grantedNs: bigint): boolean {
    const revokedNs = this.revokedNs[kind].get(name);
    return revokedNs !== undefined && grantedNs <= revokedNs;
  }

  /** Whether a membership that sherd has not made is that of an earlier user or group. */
  coversMember(group: string, user: string): boolean {
    const addedNs = this.addedNs.get(group)?.get(user) ?? GO_ZERO_TIME;
    return this.covers("user", user, addedNs) || this.covers("group", group, addedNs);
  }
}
