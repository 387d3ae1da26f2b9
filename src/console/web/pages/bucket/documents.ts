/** The XML documents of a bucket's settings. Rules that the person does not touch are written back as they are. */
import { useQuery } from "@tanstack/react-query";
import { ApiError } from "../../api/errors.ts";
import { s3, s3Xml } from "../../api/s3.ts";
import { element } from "../../api/xml.ts";

/** `setting` is the query key, such as "lifecycle". Returns null if the bucket has no such document. */
export async function readSetting(bucket: string, setting: string): Promise<Element | null> {
  try {
    return await s3Xml("GET", bucket, { query: { [setting]: "" } });
  } catch (error) {
    if (error instanceof ApiError && error.status === 404 && error.code !== "NoSuchBucket") return null;
    throw error;
  }
}

/** Queries `readSetting`. */
export function useSetting(bucket: string, setting: string) {
  return useQuery({ queryKey: ["setting", bucket, setting], queryFn: () => readSetting(bucket, setting) });
}

/** Stores the document, or removes it if `xml` is null. */
export async function writeSetting(bucket: string, setting: string, xml: string | null): Promise<void> {
  await s3(xml === null ? "DELETE" : "PUT", bucket, { query: { [setting]: "" }, body: xml ?? undefined });
}

/** Returns the XML of an element, without the namespace that it inherits. */
export function xmlOf(node: Element): string {
  const xml = new XMLSerializer().serializeToString(node);
  // A parser would turn a raw carriage return into a line feed.
  return xml.replace(/^(<\w+) xmlns="[^"]*"/, "$1").replaceAll("\r", "&#13;");
}

/** Returns the text of the first descendant with this name, or "". */
export function findText(node: Element | null, name: string): string {
  return node?.getElementsByTagName(name)[0]?.textContent ?? "";
}

const ROOTS = {
  lifecycle: "LifecycleConfiguration",
  replication: "ReplicationConfiguration",
  notification: "NotificationConfiguration",
} as const;

/**
 * Replaces the rule `from` by `to`, both as XML. Without `from` it adds, and without `to` it removes. The document is
 * read again first, so that rules that somebody has added since the page was loaded are kept.
 */
export async function changeRule(
  bucket: string,
  setting: keyof typeof ROOTS,
  { from, to }: { readonly from?: string; readonly to?: string },
): Promise<void> {
  const before = [...((await readSetting(bucket, setting))?.children ?? [])].map(xmlOf);
  if (from !== undefined && !before.includes(from)) throw new Error("Somebody has changed this rule in the meantime.");
  const after = from === undefined ? [...before, to ?? ""] : before.map((rule) => (rule === from ? (to ?? "") : rule));
  const isRemoved = setting !== "notification" && !after.some((rule) => rule.startsWith("<Rule"));
  await writeSetting(bucket, setting, isRemoved ? null : element(ROOTS[setting], after));
}
