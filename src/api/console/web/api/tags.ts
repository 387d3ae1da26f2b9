/** The XML of tags, which objects, buckets and the filters of rules have. */
import { childrenOf, element, textOf } from "./xml.ts";

export type Tag = [name: string, value: string];

/** Reads a Tag element. */
export function parseTag(tag: Element): Tag {
  return [textOf(tag, "Key"), textOf(tag, "Value")];
}

/** Reads a Tagging element. */
export function parseTagging(root: Element | null): Tag[] {
  const [set] = childrenOf(root, "TagSet");
  return childrenOf(set, "Tag").map(parseTag);
}

export function tagXml([name, value]: Readonly<Tag>): string {
  return element("Tag", [element("Key", name), element("Value", value)]);
}

export function taggingXml(tags: readonly Readonly<Tag>[]): string {
  return element("Tagging", [element("TagSet", tags.map(tagXml))]);
}
