/**
 * Tags: checks their texts, and stores the tags of a bucket. MinIO accepts ASCII only, and loses a bucket's whole
 * configuration if its tags contain anything else. Such tags are stored with the bucket's sherd-specific documents
 * (`own-documents.ts`). Source: docs/reference/s3.md §1.3.
 */
import { allChildren, firstChild, textOf, type XmlElement } from "#base/core/formats/xml.ts";
import { malformed } from "./document-error.ts";
import type { BucketMetadataFile, OwnDocuments } from "./metadata-format.ts";
import { storedDocument } from "./stored-document.ts";

const TAGS_MAX = 50;
export const TAG_KEY_MAX = 128;
export const TAG_VALUE_MAX = 256;
/** Letters, digits and separators of all languages, and a few punctuation marks. */
const TEXT = /^[\p{L}\p{M}\p{N}\p{Z}+\-=._:/@]*$/u;

/** Whether the text has only characters that S3 allows in tag keys and values. */
export function isTagText(text: string): boolean {
  return TEXT.test(text);
}

/**
 * Checks a Tagging document from an export and returns it as it is stored. Throws DocumentError if there are too many
 * tags, or if a tag is invalid or repeated.
 */
export function storedTagging(root: XmlElement): Uint8Array {
  const set = firstChild(root, "TagSet");
  if (set === undefined) throw malformed("The TagSet element is missing.");

  const tags = allChildren(set, "Tag").map((tag) => [textOf(tag, "Key") ?? "", textOf(tag, "Value") ?? ""] as const);
  if (tags.length > TAGS_MAX) throw malformed(`A bucket can have at most ${TAGS_MAX} tags.`);
  if (tags.some(([key, value]) => key === "" || key.length > TAG_KEY_MAX || value.length > TAG_VALUE_MAX)) {
    throw malformed(`A tag has a key of at most ${TAG_KEY_MAX} and a value of at most ${TAG_VALUE_MAX} characters.`);
  }
  if (tags.some(([key, value]) => !isTagText(key) || !isTagText(value))) {
    throw malformed("A tag contains invalid characters.");
  }
  if (new Set(tags.map(([key]) => key)).size < tags.length) throw malformed("A tag key is used twice.");

  const nodes = tags.map(([key, value]) => ["Tag", [["Key", key] as const, ["Value", value] as const]] as const);
  return storedDocument("Tagging", [["TagSet", nodes]]);
}

const NOTHING = new Uint8Array(0);

/**
 * Returns where a Tagging document is stored: in the metadata that MinIO reads, or in the sherd-specific documents. The
 * other place is cleared. An empty document removes the tags.
 */
export function placedTagging(document: Uint8Array): { readonly tagging: Uint8Array; readonly own: OwnDocuments } {
  const isForMinio = document.every((byte) => byte < 0x80);
  return {
    tagging: isForMinio ? document : NOTHING,
    own: new Map([["ownTagging", isForMinio ? NOTHING : document]]),
  };
}

/** Returns a bucket's Tagging document from wherever it is stored. Empty if the bucket has no tags. */
export function taggingOf({ documents, own }: Pick<BucketMetadataFile, "documents" | "own">): Uint8Array {
  return own.get("ownTagging") ?? documents.tagging;
}
