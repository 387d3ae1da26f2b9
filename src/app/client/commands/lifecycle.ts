/** The commands `ilm rule …`. Rules are JSON for the user and XML for the server, with the same names. */
import { UsageError } from "#app/config/usage-error.ts";
import { allChildren, contentOf, textOf, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
import { type Call, ClientError, type Fields, jsonIn } from "../call.ts";
import { unless } from "../connection.ts";
import { bucketOf, placeInBucket, type RemotePath } from "../places.ts";

const NUMBERS =
  "Days NoncurrentDays DaysAfterInitiation NewerNoncurrentVersions ObjectSizeLessThan ObjectSizeGreaterThan";
const SWITCHES = "ExpiredObjectDeleteMarker ExpiredObjectAllVersions";
const UNQUOTED = [NUMBERS, SWITCHES].flatMap((names) => names.split(" "));

const CONDITIONS = ["Prefix", "Tag", "Tags", "ObjectSizeLessThan", "ObjectSizeGreaterThan"];
const ACTIONS = ["Expiration", "Transition", "DelMarkerExpiration", "AbortIncompleteMultipartUpload"];
const NONCURRENT = ["NoncurrentVersionExpiration", "NoncurrentVersionTransition"];
/** The fields of each element. Any other element is a text. */
const FIELDS: ReadonlyMap<string, readonly string[]> = new Map([
  ["Rule", ["ID", "Status", "Prefix", "Filter", ...ACTIONS, ...NONCURRENT]],
  ["Filter", ["And", ...CONDITIONS]],
  ["And", CONDITIONS],
  ["Tag", ["Key", "Value"]],
  ["Expiration", ["Days", "Date", "ExpiredObjectDeleteMarker", "ExpiredObjectAllVersions"]],
  ["Transition", ["Days", "Date", "StorageClass"]],
  ["DelMarkerExpiration", ["Days"]],
  ["AbortIncompleteMultipartUpload", ["DaysAfterInitiation"]],
  ["NoncurrentVersionExpiration", ["NoncurrentDays", "NewerNoncurrentVersions"]],
  ["NoncurrentVersionTransition", ["NoncurrentDays", "NewerNoncurrentVersions", "StorageClass"]],
]);

export async function addRule(call: Call): Promise<void> {
  const target = call.operand(0);
  const place = placeInBucket(call, target);
  const actions = Object.entries(actionsOf(call)).filter(([name, fields]) => elementsOf(name, fields).length > 0);
  if (actions.length === 0) throw new UsageError("a rule needs an action, such as --expire-days");

  const id = call.text("id") ?? call.shell.rng.uuid().replaceAll("-", "").slice(0, 20);
  const rule = { ID: id, Status: "Enabled", Filter: filterOf(call, place), ...Object.fromEntries(actions) };
  const others = (await rulesOf(place)).filter((other) => textOf(other, "ID") !== id);

  await putRules(place, [...others.map(contentOf), elementOf("Rule", rule)]);
  await call.say(`Lifecycle configuration rule added with ID \`${id}\` to ${target}.`, { target, id });
}

function actionsOf(call: Call): Record<string, Fields> {
  return {
    Expiration: { Days: call.integer("expire-days"), ExpiredObjectDeleteMarker: call.has("expire-delete-marker") },
    Transition: { Days: call.integer("transition-days"), StorageClass: call.text("transition-tier")?.toUpperCase() },
    AbortIncompleteMultipartUpload: { DaysAfterInitiation: call.integer("abort-upload-days") },
    NoncurrentVersionExpiration: {
      NoncurrentDays: call.integer("noncurrent-expire-days"),
      NewerNoncurrentVersions: call.integer("noncurrent-expire-newer"),
    },
    NoncurrentVersionTransition: {
      NoncurrentDays: call.integer("noncurrent-transition-days"),
      StorageClass: call.text("noncurrent-transition-tier")?.toUpperCase(),
    },
  };
}

function filterOf(call: Call, { key }: RemotePath): Fields {
  // Servers read a limit of 0 as none, so the rule would take every object.
  if (call.bytes("size-lt") === 0) throw new UsageError("--size-lt 0 matches nothing; empty objects are below 1");

  const conditions = {
    Prefix: call.text("prefix") ?? key,
    Tags: tagsOfRule(call),
    ObjectSizeLessThan: call.bytes("size-lt"),
    ObjectSizeGreaterThan: call.bytes("size-gt"),
  };
  return elementsOf("And", conditions).length > 1 ? { And: conditions } : conditions;
}

/** Parses `--tags` for a rule. Unlike the tags of `cp`, those of a rule are not percent-encoded in `mc`. */
export function tagsOfRule(call: Call): { Key: string; Value: string }[] {
  const pairs = (call.text("tags") ?? "").split("&").filter(Boolean);
  return pairs.map((pair) => {
    const [Key = "", ...rest] = pair.split("=");
    if (Key === "") throw new UsageError("--tags has a tag without a key");
    return { Key, Value: rest.join("=") };
  });
}

export async function listRules(call: Call): Promise<void> {
  const Rules = await existingRules(call);
  const lines = Rules.map(({ ID, Status, ...rest }) => `${String(ID)}  ${String(Status)}  ${JSON.stringify(rest)}`);
  await call.say(lines, { target: call.operand(0), config: { Rules } });
}

export async function exportRules(call: Call): Promise<void> {
  const config = { Rules: await existingRules(call) };
  await call.say(JSON.stringify(config), { target: call.operand(0), config });
}

/**
 * Fetches the bucket's rules, and throws ClientError if there are none. Scripts take the failure to mean that they must
 * add their rule.
 */
async function existingRules(call: Call): Promise<Fields[]> {
  const rules = await rulesOf(bucketOf(call, call.operand(0)));
  if (rules.length === 0) throw new ClientError("the bucket has no lifecycle rules");
  return rules.map(fieldsOf);
}

export async function importRules(call: Call): Promise<void> {
  const target = call.operand(0);
  const place = bucketOf(call, target);
  const { Rules } = jsonIn(await call.document("-"), "the input");
  if (!Array.isArray(Rules) || Rules.length === 0) throw new ClientError('the input has no "Rules"');

  const rules = Rules.map((rule: unknown) => elementOf("Rule", rule));
  await putRules(place, rules);
  await call.say(`Lifecycle configuration imported successfully to \`${target}\`.`, { target });
}

export async function removeRules(call: Call): Promise<void> {
  const id = call.text("id") ?? "";
  const all = call.has("all");
  if (all ? !call.has("force") || id !== "" : id === "") throw new UsageError("give either --id, or --all and --force");

  const target = call.operand(0);
  const place = bucketOf(call, target);
  const rules = await rulesOf(place);
  const kept = all ? [] : rules.filter((rule) => textOf(rule, "ID") !== id);
  if (kept.length === rules.length) throw new ClientError(`the bucket has no lifecycle rule${all ? "s" : ` "${id}"`}`);

  await putRules(place, kept.map(contentOf));
  await call.say(`Removed ${all ? "all rules" : `the rule \`${id}\``} of \`${target}\`.`, { id, target, all });
}

async function rulesOf({ server, bucket }: RemotePath): Promise<XmlElement[]> {
  const request = server.setting(bucket, "lifecycle", "LifecycleConfiguration");
  const xml = await unless("NoSuchLifecycleConfiguration", request);
  return xml === null ? [] : allChildren(xml, "Rule");
}

async function putRules({ server, bucket }: RemotePath, rules: readonly XmlContent[]): Promise<void> {
  if (rules.length === 0) await server.removeSetting(bucket, "lifecycle");
  else await server.putSetting(bucket, "lifecycle", ["LifecycleConfiguration", rules]);
}

/**
 * Converts a JSON field to XML. Refuses what is not in its place: a server that skipped a mistyped filter would delete
 * the whole bucket.
 */
function elementOf(name: string, value: unknown): XmlContent {
  if (typeof value === "object" && value !== null) return [name, elementsOf(name, value as Fields)];
  if (FIELDS.has(name)) throw new ClientError(`"${name}" of a lifecycle rule must be a JSON object`);
  return [name, String(value)];
}

function elementsOf(parent: string, fields: Fields): XmlContent[] {
  return Object.entries(fields).flatMap(([typed, value]) => {
    const name = FIELDS.get(parent)?.find((known) => known.toLowerCase() === typed.toLowerCase());
    if (name === undefined) throw new ClientError(`"${parent}" of a lifecycle rule has no field "${typed}"`);

    const values = [value].flat().filter((one) => one !== undefined && one !== null && one !== "" && one !== false);
    return values.map((one) => elementOf(name === "Tags" ? "Tag" : name, one));
  });
}

/** Converts the children of an XML element to JSON fields. Empty elements are left out. */
function fieldsOf(parent: XmlElement): Fields {
  const fields = new Map<string, unknown>();
  for (const child of parent.children) {
    const { name, text, children } = child;
    const value = children.length > 0 ? fieldsOf(child) : text;
    if (value === "" || Bun.deepEquals(value, {})) continue;

    if (parent.name === "And" && name === "Tag") fields.set("Tags", allChildren(parent, "Tag").map(fieldsOf));
    else fields.set(name, UNQUOTED.includes(name) ? JSON.parse(text) : value);
  }
  return Object.fromEntries(fields);
}
