/**
 * Returns the metadata and tags of listed objects for `metadata=true`, MinIO's extension of listings. The caller needs
 * permission to read each object and its tags. Source: docs/reference/s3.md §4.3.2.
 */
import { escapeXml } from "#base/core/formats/xml.ts";
import { type ListedMetadata, listedMetadataOf } from "#domain/object/coding/listed-metadata.ts";
import type { ListedObject } from "#domain/object/context/types.ts";
import type { Call } from "../call/call.ts";
import { encryptionHeaders } from "../call/encryption-headers.ts";
import { onObject } from "./authorize.ts";

/** Returns the XML elements of the object at this index of a page. */
export type MetadataXml = (index: number) => string;

/**
 * Returns a function that gives the XML of each listed object's metadata, for `?metadata=true`. The elements are ""
 * without the parameter or without permission.
 */
export async function listedMetadata(call: Call, page: readonly ListedObject[]): Promise<MetadataXml> {
  if (call.query.get("metadata") !== "true") return () => "";

  const found = await listedMetadataOf(call.objects, call.bucket, page, (action, key, version) => {
    const versionId = version.versionId === "null" ? undefined : version.versionId;
    return call.access.mayUse(onObject(action, call.bucket, key, versionId), version);
  });
  return (index) => {
    const one = found[index] ?? null;
    return one === null ? "" : elements(one);
  };
}

function elements(one: ListedMetadata): string {
  const { tagging } = one;
  const tags = tagging === "" ? "" : `<UserTags>${escapeXml(tagging)}</UserTags>`;
  return `<UserMetadata>${userMetadata(one)}</UserMetadata>${tags}<Internal><K>${one.dataShards}</K><M>${one.parityShards}</M></Internal>`;
}

/** Makes an element of each metadata entry. Entries whose names are not valid in XML are left out. */
function userMetadata({ metadata, encryption }: ListedMetadata): string {
  return [...Object.entries(encryptionHeaders(encryption)), ...[...metadata].filter(([name]) => isShown(name))]
    .filter(([name]) => /^[A-Za-z_][A-Za-z0-9_.-]*$/.test(name))
    .map(([name, value]) => `<${name}>${escapeXml(value)}</${name}>`)
    .join("");
}

function isShown(name: string): boolean {
  return !/^(etag|x-amz-tagging|x-amz-meta-x-amz-unencrypted-content-.*)$/i.test(name);
}
