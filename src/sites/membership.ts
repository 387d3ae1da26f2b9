/**
 * The list of sites that replicate to each other. Every site stores it. It is replaced as a whole, and the later
 * revision wins. It has secrets, so it is sealed like the IAM documents and never logged.
 */
import { z } from "zod";
import { FormatError } from "../core/format-error.ts";
import type { ConfigDocuments } from "../iam/config-documents.ts";

export const MEMBERSHIP_PATH = "config/sherd-sites/sites.json";
export const SITES_MAX = 32;

export const Site = z.object({
  /** The deployment id. */
  id: z.string().regex(/^[\w-]{1,64}$/),
  name: z.string().min(1).max(128),
  /** Such as `https://host:9000`. */
  endpoint: z.url({ protocol: /^https?$/ }),
  region: z.string(),
  /** Random, and new each time that the site joins. So a version's status from an earlier membership is ignored. */
  token: z.string().regex(/^[0-9a-f]{8,32}$/),
  /** The secret with which this site signs its requests to the others. */
  secretKey: z.string().min(32),
  /** The limit for each bucket that is sent to this site; 0 means none. */
  bytesPerSecond: z.number().nonnegative(),
});
export type Site = z.infer<typeof Site>;

export const Membership = z.object({
  /** Names the group of sites. */
  group: z.string(),
  /** The time of the last change in ms since 1970, above that of the one before, and the site that made it. */
  revision: z.object({ timeMs: z.int(), site: z.string() }),
  sites: z.array(Site).max(SITES_MAX),
});
export type Membership = z.infer<typeof Membership>;

const Stored = z.object({
  version: z.literal(1),
  membership: Membership,
  /** When this site last got a new peer, by its own clock. Versions from before are found by a backfill. */
  sinceMs: z.int(),
});
export type StoredMembership = z.infer<typeof Stored>;

/** Whether `one` replaces `other` within their group. */
export function isLater({ revision: one }: Membership, { revision: other }: Membership): boolean {
  return one.timeMs === other.timeMs ? one.site > other.site : one.timeMs > other.timeMs;
}

/** Null: this site belongs to no group. Throws QuorumError, SealError and FormatError. */
export async function readMembership(documents: ConfigDocuments): Promise<StoredMembership | null> {
  return decode(await documents.read(MEMBERSHIP_PATH));
}

/** Applies `change` atomically; it may be called several times. Null removes the document. */
export async function changeMembership(
  documents: ConfigDocuments,
  change: (stored: StoredMembership | null) => StoredMembership | null,
): Promise<void> {
  await documents.change(MEMBERSHIP_PATH, (bytes) => {
    const next = change(decode(bytes));
    return Promise.resolve(next === null ? null : Buffer.from(JSON.stringify(next)));
  });
}

function decode(bytes: Uint8Array | null): StoredMembership | null {
  try {
    return bytes === null ? null : Stored.parse(JSON.parse(Buffer.from(bytes).toString()));
  } catch {
    throw new FormatError(`${MEMBERSHIP_PATH} is damaged`); // without the cause, which would quote secrets
  }
}
