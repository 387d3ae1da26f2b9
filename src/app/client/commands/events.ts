/** The commands `event …`. */
import { UsageError } from "#app/config/usage-error.ts";
import { allChildren, contentOf, textOf, type XmlContent, type XmlElement } from "#base/core/formats/xml.ts";
import { type Call, ClientError } from "../call.ts";
import { bucketOf, type RemotePath } from "../places.ts";

const EVENTS: ReadonlyMap<string, readonly string[]> = new Map([
  ["put", ["s3:ObjectCreated:*"]],
  ["delete", ["s3:ObjectRemoved:*"]],
  ["get", ["s3:ObjectAccessed:*"]],
  ["replica", ["s3:Replication:*"]],
  ["ilm", ["s3:ObjectRestore:*", "s3:ObjectTransition:*"]],
  ["scanner", ["s3:Scanner:ManyVersions", "s3:Scanner:BigPrefix"]],
]);

interface EventRule {
  readonly event: readonly string[];
  readonly prefix: string;
  readonly suffix: string;
  readonly arn: string;
}

/** Adds a notification rule to a bucket. A rule that exists is not added again, with or without --ignore-existing. */
export async function addEvent(call: Call): Promise<void> {
  const place = bucketOf(call, call.operand(0));
  const wanted = ruleOfFlags(call);
  const elements = await elementsOf(place);

  if (!elements.some((element) => isSame(ruleIn(element), wanted))) {
    await putRules(place, [...elements.map(contentOf), elementOf(wanted)]);
  }
  await call.say(`Successfully added ${wanted.arn}`, { ...wanted, event: eventWords(call) });
}

export async function listEvents(call: Call): Promise<void> {
  for (const element of await elementsOf(bucketOf(call, call.operand(0)))) {
    const rule = ruleIn(element);
    const { arn, event, prefix, suffix } = rule;
    if (call.operand(1) !== "" && call.operand(1) !== arn) continue;

    const filter = `${prefix && `prefix="${prefix}"`}${suffix && `suffix="${suffix}"`}`;
    await call.say(`${arn}   ${event.join(",")}   Filter: ${filter}`, { id: textOf(element, "Id") ?? "", ...rule });
  }
}

/**
 * Removes notification rules from a bucket. Without flags it removes all rules of the ARN, and without an ARN all
 * rules.
 */
export async function removeEvents(call: Call): Promise<void> {
  const place = bucketOf(call, call.operand(0));
  const wanted = ruleOfFlags(call);
  const { arn } = wanted;
  const isNarrowed = (call.text("event") ?? call.text("prefix") ?? call.text("suffix")) !== undefined;
  if (arn === "" && (isNarrowed || !call.has("force"))) throw new UsageError("give an ARN, or only --force for all");

  const isMeant = (rule: EventRule): boolean => arn === "" || (isNarrowed ? isSame(rule, wanted) : rule.arn === arn);
  const elements = await elementsOf(place);
  const kept = elements.filter((element) => !isMeant(ruleIn(element)));
  if (isNarrowed && kept.length === elements.length) throw new ClientError("the bucket has no such rule");

  await putRules(place, kept.map(contentOf));
  await call.say(`Successfully removed ${arn}`, { arn });
}

function eventWords(call: Call): string[] {
  return (call.text("event") ?? "put,delete,get").split(",");
}

export function ruleOfFlags(call: Call): EventRule {
  const event = eventWords(call).flatMap((word) => {
    const names = EVENTS.get(word);
    if (names === undefined) throw new UsageError(`--event has no "${word}", only ${[...EVENTS.keys()].join(", ")}`);
    return names;
  });
  return { event, prefix: call.text("prefix") ?? "", suffix: call.text("suffix") ?? "", arn: call.operand(1) };
}

function isSame(a: EventRule, b: EventRule): boolean {
  return Bun.deepEquals({ ...a, event: a.event.toSorted() }, { ...b, event: b.event.toSorted() });
}

function ruleIn(element: XmlElement): EventRule {
  const filters = allChildren(element, "Filter")
    .flatMap((filter) => allChildren(filter, "S3Key"))
    .flatMap((key) => allChildren(key, "FilterRule"));
  const filter = (name: string): string => {
    const found = filters.find((one) => textOf(one, "Name")?.toLowerCase() === name);
    return (found && textOf(found, "Value")) ?? "";
  };

  return {
    event: allChildren(element, "Event").map(({ text }) => text),
    prefix: filter("prefix"),
    suffix: filter("suffix"),
    arn: textOf(element, "Queue") ?? textOf(element, "Topic") ?? textOf(element, "CloudFunction") ?? "",
  };
}

function elementOf({ event, prefix, suffix, arn }: EventRule): XmlContent {
  const given = Object.entries({ prefix, suffix }).filter(([, value]) => value !== "");
  const filters = given.map(
    ([name, value]): XmlContent => [
      "FilterRule",
      [
        ["Name", name],
        ["Value", value],
      ],
    ],
  );
  const events = event.map((name): XmlContent => ["Event", name]);

  return [
    "QueueConfiguration",
    [...events, filters.length > 0 ? ["Filter", [["S3Key", filters]]] : null, ["Queue", arn]],
  ];
}

async function elementsOf({ server, bucket }: RemotePath): Promise<readonly XmlElement[]> {
  return (await server.xml({ method: "GET", bucket, query: { notification: "" } }, "NotificationConfiguration"))
    .children;
}

async function putRules({ server, bucket }: RemotePath, rules: readonly XmlContent[]): Promise<void> {
  await server.putSetting(bucket, "notification", ["NotificationConfiguration", rules]);
}
