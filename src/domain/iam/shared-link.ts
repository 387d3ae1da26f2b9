/**
 * A short link is a service account whose access key is a hash of the link's id, and whose claims say what it shares.
 * The id is the link's only secret, and is stored nowhere (ADR 0098).
 */
import { createHash } from "node:crypto";
import { z } from "zod";
import type { Rng } from "#base/sys/rng.ts";
import type { JsonObject } from "./documents.ts";

/** The path of a link is this, its id, and a name for people. No bucket can be called "-". */
export const LINK_PATH = "/-/s/";

/** Its value is an object, so that it is neither a condition key nor part of audit entries. */
const CLAIM = "sherd-link";
const ID_BYTES = 16;
const ACCESS_KEY_CHARS = 20;

const SHARED = z.object({
  bucket: z.string(),
  /** The key of a file, or the prefix of a folder: "" or a text that ends with "/". */
  key: z.string(),
  isFolder: z.boolean(),
  /** When the link was made, in ms since 1970. */
  createdMs: z.number(),
  /** These three tell the bucket from a later one of the same name. `bucketCreated` is in ns, by that deployment. */
  deploymentId: z.string(),
  bucketCreated: z.string(),
  bucketGeneration: z.number(),
});
export type Shared = z.infer<typeof SHARED>;

export interface ShortLink extends Shared {
  /** In ms since 1970. */
  readonly expiresMs: number;
}

/** Returns 128 random bits as 25 letters and digits. Chat programs take "_" and "-" for formatting or punctuation. */
export function newLinkId(rng: Rng): string {
  const bytes = Buffer.from(rng.fill(new Uint8Array(ID_BYTES)));
  return BigInt(`0x${bytes.toString("hex")}`)
    .toString(36)
    .padStart(25, "0");
}

/** Returns the access key of the link with this id: 103 bits of its hash, in the form of a generated key. */
export function accessKeyOfLink(id: string): string {
  const hash = createHash("sha256").update(`sherd link\0${id}`).digest("hex");
  return BigInt(`0x${hash}`).toString(36).slice(-ACCESS_KEY_CHARS).toUpperCase();
}

/** Returns the claims that make a service account a short link. */
export function linkClaims(shared: Shared): JsonObject {
  return { [CLAIM]: shared };
}

/** Returns claims that a new key may inherit. With a link's claim and a chosen name, it could revive an ended link. */
export function withoutLinkClaim({ [CLAIM]: _, ...others }: JsonObject): JsonObject {
  return others;
}

/** Returns what a service account with these claims shares, or undefined if it is no short link. */
export function sharedBy(claims: JsonObject): Shared | undefined {
  return claims[CLAIM] === undefined ? undefined : SHARED.safeParse(claims[CLAIM]).data;
}

/** Returns the name of the shared file or folder. A browser would not keep "." or ".." in a path. */
export function sharedName({ bucket, key }: Pick<Shared, "bucket" | "key">): string {
  return key.split("/").findLast((segment) => !["", ".", ".."].includes(segment)) ?? bucket;
}

/** Returns the policy of a link's key. It narrows the rights of the link's maker to reading what is shared. */
export function linkPolicy({ bucket, key, isFolder }: Shared): JsonObject {
  const literal = key.replace(/[*?$]/g, (sign) => `\${${sign}}`);
  const pattern = isFolder ? `${literal}*` : literal;

  const read = { Effect: "Allow", Action: ["s3:GetObject"], Resource: [`arn:aws:s3:::${bucket}/${pattern}`] };
  const list = {
    Effect: "Allow",
    Action: ["s3:ListBucket"],
    Resource: [`arn:aws:s3:::${bucket}`],
    Condition: { StringLike: { "s3:prefix": [pattern] } },
  };
  return { Version: "2012-10-17", Statement: isFolder ? [read, list] : [read] };
}
