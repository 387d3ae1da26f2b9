/**
 * The list of sites that replicate to each other. Every site stores it. The later revision wins, but a removal is never
 * undone. Beside it a site stores its secrets, so the document is sealed like the IAM documents and never logged.
 */
import { z } from "zod";
import { assert } from "#base/core/assert.ts";
import { documentType } from "#base/core/formats/document-type.ts";
import type { ConfigDocuments } from "#domain/iam/config-documents.ts";

export const MEMBERSHIP_PATH = "config/sherd-sites/sites.json";
export const SITES_MAX = 32;
const REVISION_AHEAD_MS_MAX = 365 * 24 * 3_600_000;
/** The changes that a site can have missed, each 1 ms after the other, while the revision is ahead of the clocks. */
const REVISION_STEPS_MAX = 1_000;

const Token = z.string().regex(/^[0-9a-f]{8,32}$/);

export const Site = z.object({
  /** The deployment id. */
  id: z.string().regex(/^[\w-]{1,64}$/),
  name: z.string().min(1).max(128),
  /** Such as `https://host:9000`. */
  endpoint: z.url({ protocol: /^https?$/ }),
  region: z.string(),
  /** Random, and new each time that the site joins. So a version's status from an earlier membership is ignored. */
  token: Token,
  /** The limit for each bucket that is sent to this site; 0 means none. */
  bytesPerSecond: z.number().nonnegative(),
});
export type Site = z.infer<typeof Site>;

/** Another site, with the secret that it shares with this one. Both sign their requests to each other with it. */
export interface PeerSite extends Site {
  readonly secretKey: string;
  /** By bucket: the ARN under which MinIO had sent it to this site. The statuses of its versions stay valid with it. */
  readonly minioArns?: ReadonlyMap<string, string>;
}

const BucketArns = z.array(z.tuple([z.string(), z.string()]));
/** Bucket and ARN of MinIO's rules, by the deployment id of each site in MinIO's list. */
export type Inheritance = ReadonlyMap<string, z.infer<typeof BucketArns>>;

/**
 * A site's secrets, by the token of the peer. Only root hands them out, and they are not in the list: a removed site
 * must not be able to sign as one of those that stay.
 */
export const PairSecrets = z.record(Token, z.string().min(32));
export type PairSecrets = z.infer<typeof PairSecrets>;

export const Membership = z.object({
  /** Names the group of sites. */
  group: z.string(),
  /** The time of the last change in ms since 1970, above that of the one before, and the site that made it. */
  revision: z.object({ timeMs: z.int(), site: z.string() }),
  sites: z.array(Site).max(SITES_MAX),
  /** The tokens of all former members, sorted. */
  removed: z.array(Token),
  /** Whether the expiry rules of buckets are kept equal on all sites. */
  replicatesExpiry: z.boolean().optional(),
  /** The earlier groups of its members. A new member gets identities that stem from them. */
  ancestors: z.array(z.string()),
});
export type Membership = z.infer<typeof Membership>;

const Stored = z.object({
  membership: Membership,
  secrets: PairSecrets,
  /** When this site last got a new peer, by its own clock. Versions from before are found by a backfill. */
  sinceMs: z.int(),
  /** See `PeerSite`. By the token of the peer. */
  minioArns: z.record(Token, BucketArns).optional(),
  /** Whether the site goes on with the ledger that it began at its takeover from MinIO. */
  keepsLedger: z.boolean().optional(),
});
export type StoredMembership = z.infer<typeof Stored>;

/** @storedFormat */
export const DOCUMENT = documentType({ name: MEMBERSHIP_PATH, version: 1, schema: Stored, ifDamaged: "throw" });

/**
 * Merges two lists of one group. The removals of both count: a site that is being removed could otherwise stay, by
 * handing a later revision to a peer that has not heard of the removal yet.
 */
export function merged(one: Membership, other: Membership): Membership {
  const later = isLater(other, one) ? other : one;
  const removed = new Set([...one.removed, ...other.removed]);
  const sites = later.sites.filter(({ token }) => !removed.has(token));
  return { ...later, sites, removed: [...removed].sort() };
}

/**
 * Whether a list's revision is more than a year ahead of the clock. Each change needs a higher one, so the highest
 * number would end all changes. A close successor of the `known` list passes, because the clock may have gone back.
 */
export function isFromFarFuture({ revision }: Membership, known: Membership | undefined, nowMs: number): boolean {
  return revision.timeMs > Math.max(nowMs + REVISION_AHEAD_MS_MAX, (known?.revision.timeMs ?? 0) + REVISION_STEPS_MAX);
}

/** The group and its ancestors. */
export function lineageOf({ group, ancestors }: Membership): string[] {
  return [group, ...ancestors];
}

function isLater({ revision: one }: Membership, { revision: other }: Membership): boolean {
  return one.timeMs === other.timeMs ? one.site > other.site : one.timeMs > other.timeMs;
}

/** The listed sites with which this one shares a secret. It neither calls nor admits any other. */
export function peersOf(stored: Pick<StoredMembership, "membership" | "secrets" | "minioArns">): PeerSite[] {
  return stored.membership.sites.flatMap((site) => {
    const secretKey = stored.secrets[site.token];
    return secretKey === undefined ? [] : [{ ...site, secretKey, minioArns: new Map(stored.minioArns?.[site.token]) }];
  });
}

/** What the site `ownId` stores after it was handed a list and new secrets. Null if it is no member then. */
export function adopted(
  stored: StoredMembership | null,
  handed: Pick<StoredMembership, "membership" | "secrets"> & { readonly inheritance?: Inheritance | null },
  ownId: string,
  nowMs: number,
): StoredMembership | null {
  const membership = merged(stored?.membership ?? handed.membership, handed.membership);
  if (membership.sites.length < 2 || !membership.sites.some(({ id }) => id === ownId)) return null;

  const peers = peersOf({ membership, secrets: { ...stored?.secrets, ...handed.secrets } });
  const secrets = Object.fromEntries(peers.map(({ token, secretKey }) => [token, secretKey]));

  const isRemoved = (token: string): boolean => stored?.membership.removed.includes(token) === true;
  assert(!Object.keys(secrets).some(isRemoved), "a removed site never gets a secret again");

  const hasNewPeer = peers.some(({ token }) => stored?.secrets[token] === undefined);
  const sinceMs = hasNewPeer ? Math.max(nowMs, (stored?.sinceMs ?? 0) + 1) : (stored?.sinceMs ?? nowMs);

  const minioArns: NonNullable<StoredMembership["minioArns"]> = {};
  for (const { id, token } of peers) {
    const isNew = stored?.secrets[token] === undefined;
    const arns = isNew ? handed.inheritance?.get(id) : stored?.minioArns?.[token];
    if (arns !== undefined) minioArns[token] = arns;
  }

  const keepsLedger = stored === null ? handed.inheritance != null : stored.keepsLedger === true;
  return { membership, secrets, sinceMs, minioArns, keepsLedger };
}

/**
 * Reads this site's membership, or returns null if the site belongs to no group. Throws QuorumError, SealError,
 * FormatError or NewerDocumentError if the document is unavailable, undecryptable, damaged or of a newer release.
 */
export function readMembership(documents: ConfigDocuments): Promise<StoredMembership | null> {
  return DOCUMENT.at(documents, MEMBERSHIP_PATH).read();
}

/** Applies `change` atomically; it may be called several times. Null removes the document. */
export async function changeMembership(
  documents: ConfigDocuments,
  change: (stored: StoredMembership | null) => StoredMembership | null,
): Promise<void> {
  await DOCUMENT.at(documents, MEMBERSHIP_PATH).change((stored) => change(stored) ?? "remove");
}
