/**
 * Access settings of a bucket besides its policy: owner, object ownership, public access block and ACL. They are stored
 * with the bucket's own documents (`own-documents.ts`). Missing ones have the values of a new bucket. Source:
 * docs/internals/adr/0009-authorization.md.
 */
import { type Acl, decodeAcl } from "./acl.ts";
import type { BucketMetadataFile } from "./metadata-format.ts";

const EMPTY = new Uint8Array(0);

export const OWNERSHIPS = ["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"] as const;
/**
 * With BucketOwnerEnforced, ACLs are off and the bucket's owner owns all objects. With the others, the writer of an
 * object may own it.
 */
export type Ownership = (typeof OWNERSHIPS)[number];

/** Stored when the ownership controls were removed. */
export const OWNERSHIP_REMOVED = "-";

export const BLOCKS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"] as const;
export type PublicAccessBlock = Readonly<Record<(typeof BLOCKS)[number], boolean>>;
export const NO_BLOCK: PublicAccessBlock = {
  BlockPublicAcls: false,
  IgnorePublicAcls: false,
  BlockPublicPolicy: false,
  RestrictPublicBuckets: false,
};

export interface AccessSettings {
  /** Canonical id of the owner. */
  readonly owner: string;
  /** Null if it was removed, or never set and the server's default applies. */
  readonly ownership: Ownership | null;
  /** Whether the ownership controls were removed, which turns ACLs on, as on AWS. */
  readonly isOwnershipRemoved: boolean;
  /** Null if it was never set. */
  readonly block: PublicAccessBlock | null;
  readonly acl: Acl;
}

/** Decodes a bucket's access settings. `defaultOwner` is the canonical id used if no owner is stored. */
export function accessSettings({ own }: BucketMetadataFile, defaultOwner: string): AccessSettings {
  const text = (name: Parameters<typeof own.get>[0]): string => new TextDecoder().decode(own.get(name) ?? EMPTY);
  const owner = text("owner") === "" ? defaultOwner : text("owner");
  const ownership = OWNERSHIPS.find((o) => o === text("ownershipControls")) ?? null;
  const blocked = text("publicAccessBlock");

  return {
    owner,
    ownership,
    isOwnershipRemoved: text("ownershipControls") === OWNERSHIP_REMOVED,
    block: blocked === "" ? null : storedBlock(blocked),
    acl: decodeAcl(own.get("acl"), owner),
  };
}

/** Parses the stored text: the names of the active settings, separated by commas, or "-" if none is active. */
function storedBlock(text: string): PublicAccessBlock {
  const names = text.split(",");
  return Object.fromEntries(BLOCKS.map((name) => [name, names.includes(name)])) as PublicAccessBlock;
}

/** Encodes a public access block: the active settings separated by commas, or "-" if there is none. */
export function encodeBlock(block: PublicAccessBlock): string {
  return BLOCKS.filter((name) => block[name]).join(",") || "-";
}
