/** The XML documents of a bucket's settings. Rules that the person does not touch are written back as they are. */
import { useQuery } from "@tanstack/react-query";
import { ApiError, orElse } from "../../api/errors.ts";
import { s3, s3Xml } from "../../api/s3.ts";
import { element, parseXml } from "../../api/xml.ts";

/**
 * Reads the XML document of a bucket setting. `setting` is the query key, such as "lifecycle". Returns null if the
 * bucket has no such document.
 */
export function readSetting(bucket: string, setting: string): Promise<Element | null> {
  return s3Xml("GET", bucket, { query: { [setting]: "" } }).catch(nullIfUnset);
}

function nullIfUnset(error: unknown): null {
  if (error instanceof ApiError && error.status === 404 && error.code !== "NoSuchBucket") return null;
  throw error;
}

/** Queries `readSetting`. */
export function useSetting(bucket: string, setting: string, enabled = true) {
  return useQuery({ queryKey: ["setting", bucket, setting], queryFn: () => readSetting(bucket, setting), enabled });
}

/** Stores the document, or removes it if `xml` is null. */
export async function writeSetting(bucket: string, setting: string, xml: string | null): Promise<void> {
  await s3(xml === null ? "DELETE" : "PUT", bucket, { query: { [setting]: "" }, body: xml ?? undefined });
}

/** Returns the text of a bucket's policy, or "" if it has none. */
export async function readPolicy(bucket: string): Promise<string> {
  const response = await orElse(s3("GET", bucket, { query: { policy: "" } }), null, "NoSuchBucketPolicy");
  return (await response?.text()) ?? "";
}

export function enableVersioning(bucket: string): Promise<void> {
  return writeSetting(bucket, "versioning", element("VersioningConfiguration", [element("Status", "Enabled")]));
}

/** Returns the XML of an element, without the namespace that it inherits. */
export function xmlOf(node: Element): string {
  const xml = new XMLSerializer().serializeToString(node);
  // A parser would turn a raw carriage return into a line feed.
  return xml.replace(/^(<\w+) xmlns="[^"]*"/, "$1").replaceAll("\r", "&#13;");
}

const ROOTS = {
  cors: "CORSConfiguration",
  lifecycle: "LifecycleConfiguration",
  replication: "ReplicationConfiguration",
  notification: "NotificationConfiguration",
} as const;

/** A setting of all lifecycle rules that travels beside their document. A PUT without it resets it. */
const TRANSITION_MINIMUM = "x-amz-transition-default-minimum-object-size";

/**
 * Replaces the rule `from` by `to`, both as XML. Without `from` it adds, and without `to` it removes. Throws if
 * somebody has changed that rule since the page was loaded. Their changes to other rules are kept.
 */
export function changeRule(
  bucket: string,
  setting: keyof typeof ROOTS,
  { from, to = "" }: { readonly from?: string; readonly to?: string },
): Promise<void> {
  return changeRules(bucket, setting, (children) => {
    const before = children.map(xmlOf);
    if (from === undefined) return [...before, to];

    if (!before.includes(from)) throw new Error("Somebody has changed this rule in the meantime.");
    return before.with(before.indexOf(from), to);
  });
}

/** Reads the document, and stores the XML that `change` makes of its children. One without rules is removed. */
export async function changeRules(
  bucket: string,
  setting: keyof typeof ROOTS,
  change: (children: Element[]) => string[],
): Promise<void> {
  const query = { [setting]: "" };
  const response = await s3("GET", bucket, { query }).catch(nullIfUnset);
  const after = change(response === null ? [] : [...parseXml(await response.text()).children]);

  if (setting !== "notification" && !after.some((xml) => /^<(?:CORS)?Rule/.test(xml)))
    return await writeSetting(bucket, setting, null);

  const minimum = response?.headers.get(TRANSITION_MINIMUM);
  const headers: Record<string, string> = minimum ? { [TRANSITION_MINIMUM]: minimum } : {};
  await s3("PUT", bucket, { query, headers, body: element(ROOTS[setting], after) });
}
