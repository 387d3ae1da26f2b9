/** The commands `replicate …`. A rule of the bucket names a target by its ARN, and the admin API keeps the targets. */
import { UsageError } from "#app/config/usage-error.ts";
import {
  allChildren,
  contentOf,
  firstChild,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import type { Target } from "#base/responses/buckets.ts";
import { AdminApi, parsed } from "../admin-api.ts";
import { aliasInUrl, type FoundAlias } from "../aliases.ts";
import { type Call, ClientError, type Fields } from "../call.ts";
import { unless } from "../connection.ts";
import { bucketOf, placeInBucket, type RemotePath } from "../places.ts";
import { tagElement } from "./bucket-settings.ts";
import { tagsOfRule } from "./lifecycle.ts";

/** The words of --replicate, and the elements of a rule that they switch on. */
const SWITCHES: Readonly<Record<string, readonly string[]>> = {
  "delete-marker": ["DeleteMarkerReplication"],
  delete: ["DeleteReplication"],
  "existing-objects": ["ExistingObjectReplication"],
  "metadata-sync": ["SourceSelectionCriteria", "ReplicaModifications"],
};

export async function add(call: Call): Promise<void> {
  const url = call.operand(0);
  const place = placeInBucket(call, url);
  const id = call.text("id") || call.shell.rng.uuid().replaceAll("-", "").slice(0, 20);
  const priority = call.integer("priority") ?? 0;
  const head = Object.entries({ ID: id, Status: call.has("disable") ? "Disabled" : "Enabled", Priority: priority });
  const options = [filterOf(call, place.key), ...switchesOf(call.text("replicate") ?? Object.keys(SWITCHES).join())];

  // Checked first, so that a rule that is refused leaves no target behind.
  const rules = await rulesOf(place);
  if (rules.some((rule) => textOf(rule, "ID") === id || Number(textOf(rule, "Priority")) === priority)) {
    throw new ClientError('another rule has this --id or --priority; see "replicate ls"');
  }

  const target = {
    ...remoteBucketOf(call),
    sourcebucket: place.bucket,
    type: "replication",
    api: "s3v4",
    path: "auto",
    region: call.text("region"),
    bandwidthlimit: call.bytes("bandwidth"),
    disableProxy: call.has("disable-proxy"),
  };
  const { body } = await new AdminApi(call).sendSealed("PUT", "set-remote-target", { bucket: place.bucket }, target);

  const destination = destinationOf(String(JSON.parse(body.toString())), call.text("storage-class"));
  await putRules(place, [...rules.map(contentOf), ["Rule", [...head, ...options, destination]]]);
  await call.say(`Added the replication rule \`${id}\` to ${url}.`, { op: "add", url, id });
}

/** Changes what the flags name, and keeps the rest. */
export async function update(call: Call): Promise<void> {
  const url = call.operand(0);
  const place = placeInBucket(call, url);
  const rules = await rulesOf(place);
  const id = call.required("id");
  const rule = ruleNamed(rules, id);

  const changes = changesOf(call, rule, place.key);
  const kept = rule.children.filter(({ name }) => !changes.some(([changed]) => changed === name)).map(contentOf);
  const changed: XmlContent = ["Rule", [...kept, ...changes]];
  const after = rules.map((one) => (one === rule ? changed : contentOf(one)));

  await updateTarget(call, place, arnOf(rule));
  if (changes.length > 0) await putRules(place, after);
  await call.say(`Changed the replication rule \`${id}\` of ${url}.`, { op: "update", url, id });
}

function changesOf(call: Call, rule: XmlElement, prefix: string): XmlContent[] {
  const state = call.text("state")?.toLowerCase();
  if (state !== undefined && state !== "enable" && state !== "disable") {
    throw new UsageError("--state is enable or disable");
  }

  const priority = call.integer("priority");
  const replicated = call.text("replicate");
  const storageClass = call.text("storage-class");
  const changes: XmlContent[] = replicated === undefined ? [] : switchesOf(replicated);
  if (state !== undefined) changes.push(["Status", state === "enable" ? "Enabled" : "Disabled"]);
  if (priority !== undefined) changes.push(["Priority", priority]);
  if (storageClass !== undefined) changes.push(destinationOf(arnOf(rule), storageClass));

  const before = conditionsOf(rule);
  const isRefiltered = prefix !== "" || call.text("tags") !== undefined;
  if (isRefiltered) changes.push(filterOf(call, prefix || before.prefix, before.tags));
  return changes;
}

async function updateTarget(call: Call, { bucket }: RemotePath, arn: string): Promise<void> {
  const bandwidthlimit = call.bytes("bandwidth");
  const address = call.text("remote-bucket") === undefined ? undefined : remoteBucketOf(call);
  if (address === undefined && bandwidthlimit === undefined) return;

  const before = (await targetsOf(call, bucket)).find((target) => target.arn === arn);
  if (before === undefined) throw new ClientError("the rule has no target: remove the rule, and add it again");

  // MinIO asks only whether a parameter is there.
  const named = { creds: address && "true", bandwidth: bandwidthlimit === undefined ? undefined : "true" };
  const target = { ...before, ...address, bandwidthlimit };
  await new AdminApi(call).sendSealed("PUT", "set-remote-target", { bucket, update: "true", ...named }, target);
}

/** Removes one replication rule or all rules, and the targets that only these rules have named. */
export async function remove(call: Call): Promise<void> {
  const id = call.text("id") ?? "";
  const all = call.has("all");
  if (all ? !call.has("force") || id !== "" : id === "") throw new UsageError("give either --id, or --all and --force");

  const url = call.operand(0);
  const place = bucketOf(call, url);
  const rules = await rulesOf(place);
  const removed = all ? rules : [ruleNamed(rules, id)];
  const kept = rules.filter((rule) => !removed.includes(rule));
  await putRules(place, kept.map(contentOf));

  for (const arn of new Set(removed.map(arnOf)).difference(new Set(kept.map(arnOf)))) {
    const removal = new AdminApi(call).send("DELETE", "remove-remote-target", { bucket: place.bucket, arn });
    await unless("XMinioAdminRemoteTargetNotFoundError", removal);
  }
  await call.say(`Removed ${all ? "all rules" : `the rule \`${id}\``} of ${url}.`, { op: "remove", url, id });
}

export async function list(call: Call): Promise<void> {
  const place = bucketOf(call, call.operand(0));
  const rules = await rulesOf(place);
  if (rules.length === 0) throw new ClientError("the bucket has no replication rules");
  const targets = await targetsOf(call, place.bucket);

  for (const rule of rules) {
    const target = targets.find(({ arn }) => arn === arnOf(rule));
    const { prefix, tags } = conditionsOf(rule);
    const switches = Object.entries(SWITCHES).filter(([, path]) => textAt(rule, [...path, "Status"]) === "Enabled");

    const lines = [
      `${textOf(rule, "ID")}  ${textOf(rule, "Status")}  priority ${textOf(rule, "Priority")}`,
      `  to:        ${target === undefined ? "no known target" : `${target.endpoint}/${target.targetbucket}`}`,
      `  ARN:       ${arnOf(rule)}`,
      `  keys:      ${prefix}* ${tags.map(({ Key, Value }) => `${Key}=${Value}`).join("&")}`.trimEnd(),
      `  replicate: ${switches.map(([word]) => word).join()}`,
    ];

    const Prefix = prefix || undefined;
    const isSingle = tags.length <= (Prefix === undefined ? 1 : 0);
    const Filter = isSingle ? { Prefix, And: {}, Tag: tags[0] ?? {} } : { And: { Prefix, Tag: tags }, Tag: {} };
    await call.say(lines, { op: "", url: "", rule: { ...fieldsOf(rule), Filter } });
  }
}

export async function resync(call: Call, op: "start" | "status"): Promise<void> {
  const url = call.operand(0);
  const { server, bucket } = bucketOf(call, url);
  const arn = op === "start" ? call.required("remote-bucket") : call.text("remote-bucket");

  const query =
    op === "start"
      ? { "replication-reset": "", "reset-id": call.shell.rng.uuid() }
      : { "replication-reset-status": "" };
  const response = await server.call({ method: op === "start" ? "PUT" : "GET", bucket, query: { ...query, arn } });
  const resyncInfo = parsed(response) as { target?: Fields[] };

  const lines = (resyncInfo.target ?? []).map(resyncLine);
  await call.say(lines.length === 0 ? "There is no resync." : lines, { op, url, resyncInfo, targetArn: "" });
}

function resyncLine({ arn, resyncStatus, replicationCount = 0, failedReplicationCount = 0 }: Fields): string {
  return `${arn}: ${resyncStatus || "Started"}, ${replicationCount} sent, ${failedReplicationCount} failed`;
}

export async function backlog(call: Call): Promise<void> {
  const { bucket, key } = placeInBucket(call, call.operand(0));
  for await (const diff of new AdminApi(call).lines("POST", "replication/diff", { bucket, prefix: key })) {
    const { replTimestamp, rStatus, dStatus, versionId, object } = diff;
    await call.say(`${replTimestamp}  ${rStatus || dStatus}  ${versionId}  ${object}`, diff);
  }
}

/** Reads --remote-bucket as the fields of a target. */
function remoteBucketOf(call: Call): Fields {
  const text = call.required("remote-bucket");
  const [, url, bucket = ""] = /^(https?:\/\/.*@[^@/]+)\/([^@/]+)\/?$/s.exec(text) ?? [];
  if (url !== undefined) return addressOf(aliasInUrl("--remote-bucket", url), bucket);
  if (text.includes("://")) throw new UsageError("--remote-bucket is ALIAS/BUCKET, or https://KEY:SECRET@HOST/BUCKET");

  const place = bucketOf(call, text);
  return addressOf(place.server.alias, place.bucket);
}

function addressOf({ url, accessKey, secretKey, sessionToken }: FoundAlias, targetbucket: string): Fields {
  const { host, protocol } = new URL(url);
  const credentials = { accessKey, secretKey, sessionToken };
  return { endpoint: host, secure: protocol === "https:", targetbucket, credentials };
}

function switchesOf(list: string): XmlContent[] {
  const words: string[] = list.toLowerCase().match(/[^,\s]+/g) ?? [];
  if (words.some((word) => !Object.hasOwn(SWITCHES, word))) {
    throw new UsageError(`--replicate takes some of ${Object.keys(SWITCHES).join(",")}`);
  }

  return Object.entries(SWITCHES).map(([word, path]) => {
    const status: XmlContent = ["Status", words.includes(word) ? "Enabled" : "Disabled"];
    return path.reduceRight<XmlContent>((inner, name) => [name, [inner]], status);
  });
}

/** Builds a rule's Filter element. `--tags` replaces the `earlier` tags. */
function filterOf(call: Call, prefix: string, earlier: ReturnType<typeof tagsOfRule> = []): XmlContent {
  const tags = call.text("tags") === undefined ? earlier : tagsOfRule(call);
  const conditions = tags.map(({ Key, Value }) => tagElement(Key, Value));
  if (prefix !== "" || tags.length === 0) conditions.unshift(["Prefix", prefix]);
  return ["Filter", conditions.length > 1 ? [["And", conditions]] : conditions];
}

function conditionsOf(rule: XmlElement): { prefix: string; tags: ReturnType<typeof tagsOfRule> } {
  const filter = firstChild(rule, "Filter") ?? rule;
  const parents = [filter, ...allChildren(filter, "And")];
  const prefixes = parents.map((parent) => firstChild(parent, "Prefix")?.text ?? "");

  const tags = parents
    .flatMap((parent) => allChildren(parent, "Tag"))
    .map((tag) => ({ Key: textOf(tag, "Key") ?? "", Value: textOf(tag, "Value") ?? "" }));
  return { prefix: prefixes.join(""), tags: tags.filter(({ Key }) => Key !== "") };
}

function destinationOf(arn: string, storageClass: string | undefined): XmlContent {
  return ["Destination", [["Bucket", arn], storageClass ? ["StorageClass", storageClass.toUpperCase()] : null]];
}

function arnOf(rule: XmlElement): string {
  return textAt(rule, ["Destination", "Bucket"]) ?? "";
}

function textAt(parent: XmlElement, path: readonly string[]): string | undefined {
  return path.reduce<XmlElement | undefined>((found, name) => found && firstChild(found, name), parent)?.text.trim();
}

function fieldsOf({ children }: XmlElement): Fields {
  const valueOfChild = (child: XmlElement): unknown => {
    if (child.children.length > 0) return fieldsOf(child);
    return child.name === "Priority" ? Number(child.text) : child.text;
  };
  return Object.fromEntries(children.map((child) => [child.name, valueOfChild(child)]));
}

function ruleNamed(rules: readonly XmlElement[], id: string): XmlElement {
  const rule = rules.find((one) => textOf(one, "ID") === id);
  if (rule === undefined) throw new ClientError(`the bucket has no replication rule "${id}"`);
  return rule;
}

async function rulesOf({ server, bucket }: RemotePath): Promise<XmlElement[]> {
  const request = server.setting(bucket, "replication", "ReplicationConfiguration");
  const xml = await unless("ReplicationConfigurationNotFoundError", request);
  if (xml === null) return [];

  // An old configuration names its one target as `Role`. It moves into the rules, which are all that is written back.
  const role = textOf(xml, "Role") ?? "";
  const withRole = (element: XmlElement): XmlElement =>
    element.name === "Bucket" ? { ...element, text: role } : { ...element, children: element.children.map(withRole) };
  return allChildren(role.startsWith("arn:minio:") ? withRole(xml) : xml, "Rule");
}

async function putRules({ server, bucket }: RemotePath, rules: readonly XmlContent[]): Promise<void> {
  if (rules.length === 0) await server.removeSetting(bucket, "replication");
  else await server.putSetting(bucket, "replication", ["ReplicationConfiguration", rules]);
}

async function targetsOf(call: Call, bucket: string): Promise<Target[]> {
  const request = new AdminApi(call).get("list-remote-targets", { bucket, type: "" });
  return (await unless("XMinioAdminRemoteTargetNotFoundError", request)) ?? [];
}
