/**
 * The notification configuration, which names the queues that receive a bucket's events. Queues are identified by ARNs
 * that the server must know. Topics and functions exist only on AWS. Source: docs/reference/s3.md §4.16.
 */
import { FormatError } from "#base/core/format-error.ts";
import {
  allChildren,
  firstChild,
  parseLongXmlDocument,
  textOf,
  type XmlContent,
  type XmlElement,
} from "#base/core/formats/xml.ts";
import { DocumentError, invalidElement, malformed } from "./document-error.ts";
import { storedDocument } from "./stored-document.ts";

const QUEUES_MAX = 1000;
const VALUE_BYTES_MAX = 1024;
const EVENTS: ReadonlySet<string> = new Set(
  [
    ["ObjectCreated", "* Put Post Copy CompleteMultipartUpload PutRetention PutLegalHold PutTagging DeleteTagging"],
    ["ObjectAccessed", "* Get Head GetRetention GetLegalHold Attributes"],
    ["ObjectRemoved", "* Delete DeleteMarkerCreated NoOP DeleteAllVersions"],
    ["LifecycleDelMarkerExpiration", "Delete"],
    [
      "Replication",
      "* OperationFailedReplication OperationCompletedReplication OperationNotTracked OperationMissedThreshold " +
        "OperationReplicatedAfterThreshold",
    ],
    ["ObjectRestore", "* Post Completed"],
    ["ObjectTransition", "* Failed Complete"],
    ["Scanner", "ManyVersions LargeVersions BigPrefix"],
    ["BucketCreated", "*"],
    ["BucketRemoved", "*"],
  ].flatMap(([group, names]) => (names as string).split(" ").map((name) => `s3:${group}:${name}`)),
);

/** Selects events, for a rule or a listener. */
export interface EventFilter {
  /** Names of events, or of groups that end with `*`. */
  readonly events: readonly string[];
  readonly prefix: string;
  readonly suffix: string;
}

export interface NotificationRule extends EventFilter {
  /** `id:type`, the end of the ARN. The region is left out, so that rules survive a change of it. */
  readonly target: string;
}

/** The rules of a bucket by the name of an event. Else each event would be compared with up to 30,000 patterns. */
const RULES_BY_EVENT = new WeakMap<readonly NotificationRule[], Map<string, readonly NotificationRule[]>>();

interface Queue extends EventFilter {
  readonly id: string;
  readonly arn: string;
}

/** Whether the filter selects the event with this name and key. */
export function matchesEvent({ events, prefix, suffix }: EventFilter, name: string, key: string): boolean {
  return key.startsWith(prefix) && key.endsWith(suffix) && events.some((pattern) => covers(pattern, name));
}

/** Returns the targets of an event, each once: unlike AWS, MinIO allows rules that overlap. */
export function targetsOf(rules: readonly NotificationRule[], name: string, key: string): string[] {
  if (rules.length === 0) return [];

  const byName = RULES_BY_EVENT.getOrInsertComputed(rules, () => new Map());
  const covering = byName.getOrInsertComputed(name, () =>
    rules.filter(({ events }) => events.some((pattern) => covers(pattern, name))),
  );

  const targets: string[] = [];
  for (const { target, prefix, suffix } of covering) {
    if (!targets.includes(target) && key.startsWith(prefix) && key.endsWith(suffix)) targets.push(target);
  }
  return targets;
}

/** Parses a stored document. One that cannot be read has no rules. */
export async function readStoredNotification(
  document: Uint8Array,
  pause: () => Promise<void>,
): Promise<NotificationRule[]> {
  if (document.length === 0) return [];

  try {
    const root = await parseLongXmlDocument(document, "NotificationConfiguration", pause);
    return allChildren(root, "QueueConfiguration").map((element) => ({
      target: targetOf(textOf(element, "Queue") ?? ""),
      events: eventsIn(element),
      ...filterOf(element),
    }));
  } catch (error) {
    if (error instanceof FormatError || error instanceof DocumentError) return [];
    throw error;
  }
}

/**
 * Checks the parameters of a listener. Throws DocumentError for an unknown event, or an invalid or repeated prefix or
 * suffix.
 */
export function checkedFilter(
  events: readonly string[],
  prefixes: readonly string[],
  suffixes: readonly string[],
): EventFilter {
  requireKnown(events);

  const single = (name: string, [value = "", ...more]: readonly string[]): string => {
    if (more.length > 0) throw invalidElement(`Cannot specify more than one ${name} rule in a filter.`, name);
    if (Buffer.byteLength(value) > VALUE_BYTES_MAX) throw invalidElement(`The ${name} has more than 1024 bytes.`, name);
    return value;
  };
  return { events: [...new Set(events)], prefix: single("prefix", prefixes), suffix: single("suffix", suffixes) };
}

/**
 * Checks a client's document and returns it as it is stored, or empty if it names no queue. A rule of `current` may
 * stay although its target is gone. Otherwise two such rules would block every change, even the removal of one. Throws
 * DocumentError if the document is invalid or a new rule names an unknown target.
 */
export function storedNotification(
  root: XmlElement,
  isKnown: (arn: string) => boolean,
  current: readonly NotificationRule[] = [],
): Uint8Array {
  for (const name of ["TopicConfiguration", "CloudFunctionConfiguration", "LambdaFunctionConfiguration"]) {
    if (firstChild(root, name) !== undefined) {
      throw new DocumentError(
        "UnsupportedNotification",
        "MinIO server does not support Topic or Cloud Function based notifications.",
      );
    }
  }

  const queues = allChildren(root, "QueueConfiguration").map(queueOf);
  if (queues.length > QUEUES_MAX) throw malformed(`There are more than ${QUEUES_MAX} queues.`);
  if (queues.length === 0) return new Uint8Array(0);

  const kept = new Set(current.map((rule) => identityOf(rule.target, rule)));
  for (const { arn, ...filter } of queues) {
    if (!isKnown(arn) && !kept.has(identityOf(targetOf(arn), filter))) {
      throw invalidElement(
        "A specified destination ARN does not exist or is not well-formed. Verify the destination ARN.",
        "Queue",
        arn,
      );
    }
  }

  // MinIO cannot parse a document that has the same queue twice.
  const distinct = new Map(queues.map((queue) => [JSON.stringify(queue), queue]));
  return storedDocument("NotificationConfiguration", [...distinct.values()].map(nodeOf));
}

function targetOf(arn: string): string {
  return arn.split(":").slice(4).join(":");
}

function identityOf(target: string, { events, prefix, suffix }: EventFilter): string {
  return JSON.stringify([target, events, prefix, suffix]);
}

function queueOf(element: XmlElement): Queue {
  const arn = textOf(element, "Queue") ?? "";
  const events = eventsIn(element);
  if (events.length === 0) throw malformed("A queue has no events.");
  requireKnown(events);

  if (new Set(events).size < events.length) throw invalidElement("An event is named twice.", "Event");

  // MinIO would fail on the whole bucket.
  const filter = filterOf(element);
  if (Object.values(filter).some((value) => /\\|(?:^|\/)\.\.?(?:\/|$)/.test(value))) {
    throw invalidElement("A filter cannot have a backslash, or the path segment . or ..", "FilterRule.Value");
  }
  return { id: textOf(element, "Id") ?? "", arn, events, ...filter };
}

function filterOf(element: XmlElement): { prefix: string; suffix: string } {
  const found = { prefix: "", suffix: "" };
  const seen = new Set<string>();
  const key = firstChild(firstChild(element, "Filter") ?? element, "S3Key");

  for (const rule of key === undefined ? [] : allChildren(key, "FilterRule")) {
    const name = (textOf(rule, "Name") ?? "").toLowerCase();
    const value = firstChild(rule, "Value")?.text ?? "";

    if (name !== "prefix" && name !== "suffix") {
      throw invalidElement("filter rule name must be either prefix or suffix", "FilterRule.Name", textOf(rule, "Name"));
    }
    if (seen.has(name)) {
      throw invalidElement(`Cannot specify more than one ${name} rule in a filter.`, "FilterRule.Name", name);
    }
    if (Buffer.byteLength(value) > VALUE_BYTES_MAX) {
      throw invalidElement(
        "Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation",
        "FilterRule.Value",
      );
    }

    seen.add(name);
    found[name] = value;
  }
  return found;
}

function eventsIn(element: XmlElement): string[] {
  return allChildren(element, "Event").map(({ text }) => text.trim());
}

function requireKnown(events: readonly string[]): void {
  for (const event of events) {
    if (!EVENTS.has(event)) {
      throw invalidElement("A specified event is not supported for notifications.", "Event", event);
    }
  }
}

function covers(pattern: string, event: string): boolean {
  return pattern === event || (pattern.endsWith("*") && event.startsWith(pattern.slice(0, -1)));
}

function nodeOf(queue: Queue): XmlContent {
  const rules = (["prefix", "suffix"] as const)
    .filter((name) => queue[name] !== "")
    .map(
      (name): XmlContent => [
        "FilterRule",
        [
          ["Name", name],
          ["Value", queue[name]],
        ],
      ],
    );

  return [
    "QueueConfiguration",
    [
      ["Id", queue.id],
      rules.length === 0 ? null : ["Filter", [["S3Key", rules]]],
      ...queue.events.map((event): XmlContent => ["Event", event]),
      ["Queue", queue.arn],
    ],
  ];
}
