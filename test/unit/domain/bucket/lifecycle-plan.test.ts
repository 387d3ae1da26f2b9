/** What lifecycle rules do to one key, action by action. */
import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { storedRules } from "#domain/bucket/lifecycle-document.ts";
import { mergedPrefixes, type PlannedVersion, planKey } from "#domain/bucket/lifecycle-plan.ts";

const DAY_MS = 86_400_000;
const MIDNIGHT_MS = Date.UTC(2030, 0, 20);

function rulesOf(...bodies: string[]): ReturnType<typeof storedRules> {
  const rules = bodies.map((body) => `<Rule><Status>Enabled</Status>${body}</Rule>`).join("");
  const document = Buffer.from(`<LifecycleConfiguration>${rules}</LifecycleConfiguration>`);
  return storedRules(parseXmlDocument(document, "LifecycleConfiguration"));
}

/** A version written at noon, this many days before the day that ends at MIDNIGHT_MS. */
function data(versionId: string, days: number, more: Partial<PlannedVersion> = {}): PlannedVersion {
  const modTimeMs = MIDNIGHT_MS - (days + 0.5) * DAY_MS;
  return { versionId, modTimeMs, isDeleteMarker: false, sizeBytes: 100, tagging: "", ...more };
}
const marker = (versionId: string, days: number): PlannedVersion =>
  data(versionId, days, { isDeleteMarker: true, sizeBytes: 0 });

function plan(rule: string, versions: PlannedVersion[], nowMs = MIDNIGHT_MS): string[] {
  const { steps, held } = planKey(rulesOf(rule), "logs/a", versions, nowMs);
  return [...steps.map((s) => `${s.action} ${s.version.versionId}`), ...held.map((s) => `held ${s.version.versionId}`)];
}

const days = (count: number, more = ""): string => `<Expiration><Days>${count}</Days>${more}</Expiration>`;
const noncurrent = (body: string): string => `<NoncurrentVersionExpiration>${body}</NoncurrentVersionExpiration>`;
const LONE = "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const ALL = days(3, "<ExpiredObjectAllVersions>true</ExpiredObjectAllVersions>");

test("days end at the first midnight UTC after that many times 24 hours", () => {
  expect(plan(days(3), [data("a", 3)])).toEqual(["expire a"]);
  expect(plan(days(3), [data("a", 3)], MIDNIGHT_MS - 1)).toEqual([]);
  const date = "<Expiration><Date>2030-01-20T00:00:00Z</Date></Expiration>";
  expect([plan(date, [data("a", 0)]), plan(date, [data("a", 9)], MIDNIGHT_MS - 1)]).toEqual([["expire a"], []]);
});

test("a noncurrent version ages from its successor, and needs both of its conditions", () => {
  const versions = [data("e", 1), data("d", 4), marker("c", 6), data("b", 8), data("a", 10)];
  const [old, newer] = ["<NoncurrentDays>5</NoncurrentDays>", "<NewerNoncurrentVersions>3</NewerNoncurrentVersions>"];
  expect(plan(noncurrent(old), versions)).toEqual(["remove-noncurrent a", "remove-noncurrent b"]);
  expect(plan(noncurrent(old + newer), versions)).toEqual(["remove-noncurrent a"]);
  expect(plan(noncurrent("<MaxNoncurrentVersions>3</MaxNoncurrentVersions>"), versions)).toEqual([
    "remove-noncurrent a",
  ]);
  expect(plan(noncurrent(`<NoncurrentDays>0</NoncurrentDays>${newer}`), versions)).toEqual(["remove-noncurrent a"]);
});

test("a delete marker goes only if nothing is left below it", () => {
  const below = noncurrent("<NoncurrentDays>1</NoncurrentDays>");
  expect(plan(LONE, [marker("m", 0)])).toEqual(["remove-marker m"]);
  expect(plan(LONE, [marker("m", 9), data("a", 10)])).toEqual([]);
  expect(plan(LONE + below, [marker("m", 9), data("a", 10)])).toEqual(["remove-noncurrent a", "remove-marker m"]);
  expect(plan(LONE + below, [marker("m", 9), data("a", 10, { isHeld: true })])).toEqual(["held a"]);
  expect([plan(days(3), [marker("m", 3)]), plan(days(3), [marker("m", 2)])]).toEqual([["remove-marker m"], []]);
});

test("all versions go oldest first, unless one is held", () => {
  expect(plan(ALL, [data("b", 3), data("a", 4)])).toEqual(["remove-all a", "remove-all b"]);
  expect(plan(ALL, [data("b", 2), data("a", 4)])).toEqual([]);
  const rule = "<DelMarkerExpiration><Days>2</Days></DelMarkerExpiration>";
  expect(plan(rule, [marker("m", 2), data("a", 4)])).toEqual(["remove-all a", "remove-all m"]);
  expect(plan(rule, [marker("m", 2), data("b", 3), data("a", 4, { isHeld: true })])).toEqual(["held a"]);
});

test.each([
  ["<Prefix>logs/</Prefix>", true],
  ["<Prefix>log/</Prefix>", false],
  ["<Tag><Key>a b</Key><Value>c</Value></Tag>", true],
  ["<And><Tag><Key>a b</Key><Value>c</Value></Tag><Tag><Key>d</Key><Value>f</Value></Tag></And>", false],
  ["<ObjectSizeGreaterThan>99</ObjectSizeGreaterThan>", true],
  ["<ObjectSizeGreaterThan>100</ObjectSizeGreaterThan>", false],
  ["<ObjectSizeLessThan>100</ObjectSizeLessThan>", false],
])("the filter %s", (filter, matches) => {
  const versions = [data("a", 5, { tagging: "a+b=c&d=e" })];
  expect(plan(`<Filter>${filter}</Filter>${days(1)}`, versions)).toEqual(matches ? ["expire a"] : []);
});

test("prefixes are merged", () => {
  const rules = rulesOf(...["b/x", "a", "b/", "ab"].map((prefix) => `<Prefix>${prefix}</Prefix>${days(1)}`));
  expect(mergedPrefixes(rules.map(({ filter }) => filter.prefix))).toEqual(["a", "b/"]);
});
