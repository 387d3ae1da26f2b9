/** The commands `quota`, `tag`, `encrypt`, `retention`, `cors` and `anonymous block`: one setting of a bucket each. */
import { UsageError } from "#app/config/usage-error.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";
import { allChildren, firstChild, textOf, writeElement, type XmlContent } from "#base/core/formats/xml.ts";
import { AdminApi } from "../admin-api.ts";
import { type Call, ClientError } from "../call.ts";
import { md5Header, unless } from "../connection.ts";
import { asAsked, bucketOf, placeInBucket, type RemotePath } from "../places.ts";

const ALGORITHMS = new Map(Object.entries({ "sse-s3": "AES256", "sse-kms": "aws:kms" }));
const PUBLIC_BLOCKS = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"];

export async function setQuota(call: Call): Promise<void> {
  const bytes = call.bytes("size");
  if (!bytes) throw new UsageError('give a --size above 0; "quota clear" removes the limit');
  await putQuota(call, bytes);
}

/** Sets a bucket's quota. 0 removes the limit. */
export async function putQuota(call: Call, bytes: number): Promise<void> {
  const { bucket } = bucketOf(call, call.operand(0));
  const document = bytes === 0 ? {} : { quota: bytes, size: bytes, quotatype: "hard" };

  await new AdminApi(call).send("PUT", "set-bucket-quota", { bucket }, Buffer.from(JSON.stringify(document)));
  await sayQuota(call, bucket, bytes);
}

export async function quotaInfo(call: Call): Promise<void> {
  const { bucket } = bucketOf(call, call.operand(0));
  const found = await new AdminApi(call).get("get-bucket-quota", { bucket });
  await sayQuota(call, bucket, found.size || found.quota || 0);
}

function sayQuota(call: Call, bucket: string, quota: number): Promise<void> {
  if (quota === 0) return call.say(`Bucket \`${bucket}\` has no quota.`, { bucket });
  return call.say(`Bucket \`${bucket}\` has a quota of ${bytesText(quota)}.`, { bucket, quota, type: "hard" });
}

/** The tags of a bucket, or of an object. */
function taggingOf({ bucket, key, versionId }: RemotePath) {
  return { bucket, ...(key === "" ? {} : { key }), query: { tagging: "", versionId } };
}

export async function tagsOf(place: RemotePath): Promise<[key: string, value: string][]> {
  const xml = await unless("NoSuchTagSet", place.server.xml({ method: "GET", ...taggingOf(place) }, "Tagging"));
  const set = xml && firstChild(xml, "TagSet");
  const tags = set ? allChildren(set, "Tag") : [];
  return tags.map((tag) => [firstChild(tag, "Key")?.text ?? "", firstChild(tag, "Value")?.text ?? ""]);
}

export function tagElement(key: string, value: string): XmlContent {
  return ["Tag", Object.entries({ Key: key, Value: value })];
}

export async function changeTags(call: Call, verb: "set" | "remove"): Promise<void> {
  const place = asAsked(call, placeInBucket(call, call.operand(0)));

  if (verb === "remove") {
    await place.server.call({ method: "DELETE", ...taggingOf(place) });
  } else {
    const tags = [...new URLSearchParams(call.operand(1))].map(([key, value]) => tagElement(key, value));
    const body = Buffer.from(writeElement(["Tagging", [["TagSet", tags]]]));
    await place.server.call({ method: "PUT", ...taggingOf(place), headers: md5Header(body), body });
  }

  const text = `Tags ${verb === "set" ? "set" : "removed"} for ${call.operand(0)}.`;
  await call.say(text, { name: urlOf(place), versionID: place.versionId ?? "" });
}

export async function listTags(call: Call): Promise<void> {
  const place = asAsked(call, placeInBucket(call, call.operand(0)));
  const tags = await tagsOf(place);
  if (tags.length === 0 && place.key === "") throw new ClientError("the bucket has no tags");

  const fields = { tagset: Object.fromEntries(tags), url: urlOf(place), versionID: place.versionId ?? "" };
  await call.say(
    tags.map(([key, value]) => `${key} : ${value}`),
    fields,
  );
}

export function urlOf({ server, bucket, key }: RemotePath): string {
  return [server.alias.url, bucket, key].filter(Boolean).join("/");
}

export async function setEncryption(call: Call): Promise<void> {
  const typed = call.operand(0).toLowerCase();
  const algorithm = ALGORITHMS.get(typed);
  const hasKey = call.operands.length === 3;
  if (algorithm === undefined || hasKey !== (typed === "sse-kms")) {
    throw new UsageError("usage: encrypt set sse-s3 TARGET, or encrypt set sse-kms KEY TARGET");
  }

  const url = call.operand(hasKey ? 2 : 1);
  const { server, bucket } = bucketOf(call, url);
  const key: XmlContent | null = hasKey ? ["KMSMasterKeyID", call.operand(1)] : null;
  const rule: XmlContent = ["Rule", [["ApplyServerSideEncryptionByDefault", [["SSEAlgorithm", algorithm], key]]]];

  await server.putSetting(bucket, "encryption", ["ServerSideEncryptionConfiguration", [rule]]);
  await call.say(`New objects in ${url} are encrypted.`, { op: "set", url, encryption: { algorithm: typed } });
}

export async function encryptionInfo(call: Call): Promise<void> {
  const url = call.operand(0);
  const { server, bucket } = bucketOf(call, url);
  const xml = await server.setting(bucket, "encryption", "ServerSideEncryptionConfiguration");

  const rule = firstChild(firstChild(xml, "Rule") ?? xml, "ApplyServerSideEncryptionByDefault") ?? xml;
  const algorithm = textOf(rule, "SSEAlgorithm");
  const keyId = textOf(rule, "KMSMasterKeyID") || undefined;
  const text = `New objects in ${url} are encrypted with ${keyId === undefined ? algorithm : `the key ${keyId}`}.`;
  await call.say(text, { op: "info", url, encryption: { algorithm, keyId } });
}

/** Removes a bucket setting. `setting` is the setting's name in the query. */
export async function clearSetting(call: Call, setting: string): Promise<void> {
  const url = call.operand(0);
  const { server, bucket } = bucketOf(call, url);

  await server.removeSetting(bucket, setting);
  await call.say(`Removed the setting "${setting}" of ${url}.`, { op: "clear", url });
}

export async function blockPublicAccess(call: Call): Promise<void> {
  const url = call.operand(0);
  const { server, bucket } = bucketOf(call, url);
  const blocks = PUBLIC_BLOCKS.map((name): XmlContent => [name, true]);

  await server.putSetting(bucket, "publicAccessBlock", ["PublicAccessBlockConfiguration", blocks]);
  await call.say(`All public access to ${url} is blocked.`, { url });
}

export async function setCors(call: Call): Promise<void> {
  const { server, bucket } = bucketOf(call, call.operand(0));
  await server.putSetting(bucket, "cors", await call.document(call.operand(1)));
  await call.say(`Set the CORS rules of ${call.operand(0)}.`, {});
}

export async function getCors(call: Call): Promise<void> {
  const { server, bucket } = bucketOf(call, call.operand(0));
  const found = await unless("NoSuchCORSConfiguration", server.call({ method: "GET", bucket, query: { cors: "" } }));

  const xml = found?.body.toString();
  await call.say(xml?.split("\n") ?? "The bucket has no CORS rules.", { xml });
}

export async function retention(call: Call, op: "set" | "clear" | "info"): Promise<void> {
  if (!call.has("default")) throw new UsageError("give --default: this client cannot lock individual objects");
  const { server, bucket } = bucketOf(call, call.operands.at(-1) ?? "");

  if (op !== "info") {
    const rule = op === "set" ? retentionRule(call.operand(0), call.operand(1)) : null;
    await server.putSetting(bucket, "object-lock", [
      "ObjectLockConfiguration",
      [["ObjectLockEnabled", "Enabled"], rule],
    ]);
  }

  const xml = await server.setting(bucket, "object-lock", "ObjectLockConfiguration");
  const found = firstChild(firstChild(xml, "Rule") ?? xml, "DefaultRetention") ?? xml;
  const mode = textOf(found, "Mode") ?? "";
  const period = found.children.find(({ name }) => name === "Days" || name === "Years");

  const validity = period === undefined ? "0" : `${period.text}${period.name.toUpperCase()}`;
  const text = mode === "" ? "New versions are not locked." : `New versions are locked by ${mode} for ${validity}.`;
  await call.say(text, { op, enabled: textOf(xml, "ObjectLockEnabled"), mode, validity });
}

function retentionRule(mode: string, validity: string): XmlContent {
  const [, count, unit] = /^([1-9]\d*)([dy])$/.exec(validity.toLowerCase()) ?? [];
  if (count === undefined || !/^(?:governance|compliance)$/i.test(mode)) {
    throw new UsageError("the mode is governance or compliance, and the validity days or years, such as 30d or 1y");
  }

  const fields = { Mode: mode.toUpperCase(), [unit === "d" ? "Days" : "Years"]: count };
  return ["Rule", [["DefaultRetention", Object.entries(fields)]]];
}
