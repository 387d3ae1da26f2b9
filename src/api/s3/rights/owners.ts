/**
 * Writes the owners of objects, buckets and uploads into listings, with canonical id and display name.
 */

import { escapeXml } from "#base/core/formats/xml.ts";
import { ACL_KEY, decodeAcl } from "#domain/bucket/acl.ts";
import { bucketOf } from "#domain/object/context/context.ts";
import type { Call } from "../call/call.ts";
import type { XmlNode } from "../wire/xml.ts";
import { displayNameOf } from "./acl-document.ts";

export function ownerNode(call: Call, stored: string, element = "Owner"): XmlNode {
  const id = call.access.accountOf(stored);
  const name = displayNameOf(id, call.access.accounts);
  return [
    element,
    [
      ["ID", id],
      ["DisplayName", name],
    ],
  ];
}

/** Returns the canonical id of the bucket's owner. */
export async function bucketOwner(call: Call): Promise<string> {
  const bucket = await bucketOf(call.objects, call.bucket);
  return call.access.settings(bucket).owner;
}

/**
 * Returns the owner of a version or an upload. `internal` are its MetaSys entries. `ofBucket` is the owner if they name
 * none.
 */
export function ownerOf(internal: ReadonlyMap<string, Uint8Array>, ofBucket: string): string {
  return decodeAcl(internal.get(ACL_KEY), ofBucket).owner;
}

/**
 * Returns the `<Owner>` element for the owner in a listed version's ACL, which is "" if it has none. In a bucket
 * without ACLs, the bucket's owner owns all objects.
 */
export type OwnerXml = (owner: string) => string;

export async function ownerXmlOf(call: Call): Promise<OwnerXml> {
  const settings = call.access.settings(await bucketOf(call.objects, call.bucket));
  const hasLists = call.access.ownershipOf(settings) !== "BucketOwnerEnforced";
  const known = new Map<string, string>();

  return (owner) => {
    const id = hasLists && owner !== "" ? call.access.accountOf(owner) : settings.owner;
    let xml = known.get(id);
    if (xml === undefined) {
      const name = displayNameOf(id, call.access.accounts);
      xml = `<Owner><ID>${escapeXml(id)}</ID><DisplayName>${escapeXml(name)}</DisplayName></Owner>`;
      known.set(id, xml);
    }
    return xml;
  };
}
