import { expect, test } from "bun:test";
import { parseXmlDocument } from "#base/core/formats/xml.ts";
import { abortOf, dueAfter, expiryOf, type LifecycleRule } from "#domain/bucket/lifecycle.ts";
import { readStoredLifecycle, storedLifecycle, storedRules } from "#domain/bucket/lifecycle-document.ts";

const DAY = 86_400_000;
const NOON = Date.UTC(2026, 0, 10, 12);
const parseStoredLifecycle = (document: Uint8Array): readonly LifecycleRule[] =>
  storedRules(parseXmlDocument(document, "LifecycleConfiguration"));
const rulesOf = (...rules: string[]): readonly LifecycleRule[] =>
  parseStoredLifecycle(Buffer.from(`<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`));
const rule = (filter: string, action: string, id = "r", status = "Enabled"): string =>
  `<Rule><ID>${id}</ID><Status>${status}</Status>${filter}${action}</Rule>`;
const after = (days: number): string => `<Expiration><Days>${days}</Days></Expiration>`;
const subject = { key: "a/b", sizeBytes: 100, tags: new Map([["k", "v"]]), modTimeMs: NOON };
const ALL = "<Filter/>";

test("days end at the first midnight after them", () => {
  expect(dueAfter(NOON, 1)).toBe(Date.UTC(2026, 0, 12));
  expect(dueAfter(Date.UTC(2026, 0, 10), 1)).toBe(Date.UTC(2026, 0, 12));
});

test.each([
  [ALL, true],
  ["<Prefix>a/</Prefix>", true],
  ["<Prefix>b</Prefix>", false],
  ["<Filter><Prefix>a</Prefix></Filter>", true],
  ["<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>", true],
  ["<Filter><Tag><Key>k</Key><Value>w</Value></Tag></Filter>", false],
  ["<Filter><ObjectSizeGreaterThan>99</ObjectSizeGreaterThan></Filter>", true],
  ["<Filter><ObjectSizeGreaterThan>100</ObjectSizeGreaterThan></Filter>", false],
  ["<Filter><ObjectSizeLessThan>101</ObjectSizeLessThan></Filter>", true],
  ["<Filter><ObjectSizeLessThan>100</ObjectSizeLessThan></Filter>", false],
  ["<Filter><And><Prefix>a</Prefix><Tag><Key>k</Key><Value>v</Value></Tag></And></Filter>", true],
  ["<Filter><And><Prefix>a</Prefix><Tag><Key>l</Key><Value>v</Value></Tag></And></Filter>", false],
])("the filter %s applies: %p", (filter, applies) => {
  expect(expiryOf(rulesOf(rule(filter, after(1))), subject) !== null).toBe(applies);
});

test("the enabled expiration rule that is due first decides, and a rule with tags needs the tags", () => {
  const date = "<Expiration><Date>2026-01-11T00:00:00Z</Date></Expiration>";
  const rules = rulesOf(rule(ALL, after(5), "five"), rule(ALL, date, "date"), rule(ALL, after(0), "never", "Disabled"));
  expect(expiryOf(rules, subject)).toEqual({ atMs: Date.UTC(2026, 0, 11), ruleId: "date" });
  const others = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
  expect(expiryOf(rulesOf(rule(ALL, others)), subject)).toBeNull();
  expect(
    expiryOf(
      rulesOf(rule(ALL, "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>")),
      subject,
    ),
  ).toBeNull();
  const tagged = rulesOf(rule("<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>", after(1)));
  expect(expiryOf(tagged, { ...subject, tags: null })).toBeNull();
});

test("an upload is aborted by the rules of its prefix", () => {
  const abort =
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>2</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
  const rules = rulesOf(rule("<Prefix>a/</Prefix>", abort, "up"));
  expect(abortOf(rules, "a/x", NOON)).toEqual({ atMs: Date.UTC(2026, 0, 13), ruleId: "up" });
  expect(abortOf(rules, "b", NOON)).toBeNull();
});

const checked = (rules: string, hasObjectLock = false): string => {
  const text = `<LifecycleConfiguration>${rules}</LifecycleConfiguration>`;
  let made = 0;
  const id = (): string => `made-${++made}`;
  return Buffer.from(
    storedLifecycle(parseXmlDocument(Buffer.from(text), "LifecycleConfiguration"), id, hasObjectLock),
  ).toString();
};

test("a document is stored unchanged, except that unnamed rules get a name", () => {
  const rules = `<Rule><Status>Enabled</Status><Filter><Prefix> a&amp;b </Prefix></Filter>${after(1)}</Rule>`;
  const stored = checked(rules);
  expect(stored).toContain("<ID>made-1</ID>");
  expect(stored).toContain(after(1));
  expect(parseStoredLifecycle(Buffer.from(stored))[0]?.filter.prefix).toBe(" a&b ");
  expect(parseStoredLifecycle(Buffer.from(stored))[0]?.isEnabled).toBe(true);
});

const EXPIRE = after(1);
test.each([
  ["no rule", "", "Malformed"],
  ["a status that is none", rule(ALL, EXPIRE, "r", "enabled"), "Malformed"],
  ["filter and prefix", rule("<Filter><Prefix>a</Prefix></Filter><Prefix>b</Prefix>", EXPIRE), "Malformed"],
  ["a text for a filter", rule("<Filter>tmp/</Filter>", EXPIRE), "Malformed"],
  ["a text for a tag", rule("<Filter><Tag>k=v</Tag></Filter>", EXPIRE), "Malformed"],
  ["an element for a prefix", rule("<Filter><Prefix><Value>a</Value></Prefix></Filter>", EXPIRE), "Malformed"],
  ["a tag outside of the filter", rule("<Tag><Key>k</Key></Tag>", EXPIRE), "Malformed"],
  ["no action", rule(ALL, ""), "InvalidRequest"],
  ["an ID twice", rule(ALL, EXPIRE) + rule(ALL, EXPIRE), "InvalidArgument"],
  ["a long ID", rule(ALL, EXPIRE, "x".repeat(256)), "InvalidArgument"],
  ["zero days", rule(ALL, after(0)), "InvalidArgument"],
  ["negative days", rule(ALL, after(-1)), "InvalidArgument"],
  ["days that are no number", rule(ALL, "<Expiration><Days>x</Days></Expiration>"), "Malformed"],
  ["an empty expiration", rule(ALL, "<Expiration/>"), "Malformed"],
  [
    "days and a date",
    rule(ALL, "<Expiration><Days>1</Days><Date>2030-01-01T00:00:00Z</Date></Expiration>"),
    "Malformed",
  ],
  ["a time of day", rule(ALL, "<Expiration><Date>2030-01-01T10:00:00Z</Date></Expiration>"), "InvalidArgument"],
  ["a date that is none", rule(ALL, "<Expiration><Date>20300101</Date></Expiration>"), "Malformed"],
  ["a date of no calendar", rule(ALL, "<Expiration><Date>2030-13-01</Date></Expiration>"), "Malformed"],
  [
    "markers after days",
    rule(ALL, "<Expiration><Days>1</Days><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"),
    "Malformed",
  ],
  [
    "two conditions without And",
    rule("<Filter><Prefix>a</Prefix><ObjectSizeLessThan>1</ObjectSizeLessThan></Filter>", EXPIRE),
    "Malformed",
  ],
  [
    "the same tag twice",
    rule("<Filter><And><Tag><Key>k</Key></Tag><Tag><Key>k</Key></Tag></And></Filter>", EXPIRE),
    "InvalidRequest",
  ],
  [
    "sizes that exclude each other",
    rule(
      "<Filter><And><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan><ObjectSizeLessThan>5</ObjectSizeLessThan></And></Filter>",
      EXPIRE,
    ),
    "InvalidRequest",
  ],
  [
    "uploads by tag",
    rule(
      "<Filter><Tag><Key>k</Key></Tag></Filter>",
      "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>",
    ),
    "InvalidRequest",
  ],
  ["noncurrent without days", rule(ALL, "<NoncurrentVersionExpiration/>"), "Malformed"],
  [
    "a tier that is not there",
    rule(ALL, "<Transition><Days>1</Days><StorageClass>COLD</StorageClass></Transition>"),
    "InvalidStorageClass",
  ],
  [
    "a transition at a bad date",
    rule(ALL, "<Transition><Date>20220927</Date><StorageClass>COLD</StorageClass></Transition>"),
    "Malformed",
  ],
] as const)("a document with %s is refused with %p", (_, rules, code) => {
  expect(() => checked(rules)).toThrow(expect.objectContaining({ code }));
});

test("with object lock no rule removes all versions", () => {
  const rules = rule(
    ALL,
    "<Expiration><Days>1</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration>",
  );
  expect(checked(rules)).toContain("ExpiredObjectAllVersions");
  expect(() => checked(rules, true)).toThrow(expect.objectContaining({ code: "LifecycleWithObjectLock" }));
});

test("an unknown rule in a stored document has no effect", async () => {
  const rules = rulesOf(rule(ALL, "<Expiration><Days>never</Days></Expiration>"), rule(ALL, after(3), "good"));
  expect(rules.map((r) => r.id)).toEqual(["good"]);
  expect(await readStoredLifecycle(Buffer.from("<LifecycleConfiguration><Rule>"), () => Promise.resolve())).toEqual([]);
  expect(expiryOf(rules, subject)?.atMs).toBe(Math.floor(NOON / DAY) * DAY + 4 * DAY);
});

test.each([
  ["<Tag/>", "Malformed"],
  ["<Prefix/><Tag/>", "Malformed"],
  ["<ObjectSizeLessThan>0</ObjectSizeLessThan>", "InvalidArgument"],
  ["<ObjectSizeLessThan> +00 </ObjectSizeLessThan>", "InvalidArgument"],
  ["<And><ObjectSizeLessThan>0</ObjectSizeLessThan></And>", "InvalidArgument"],
  ["<And><Prefix/><ObjectSizeLessThan>0</ObjectSizeLessThan></And>", "InvalidArgument"],
])("a filter of only %s is refused, and keeps its meaning if it is stored", (condition, code) => {
  const rules = rule(`<Filter>${condition}</Filter>`, EXPIRE);
  expect(() => checked(rules)).toThrow(expect.objectContaining({ code }));
  expect(expiryOf(rulesOf(rules), subject)).not.toBeNull();
});

const LATER = "<KeepNewest>3</KeepNewest>";
test.each([
  LATER + EXPIRE,
  `<Expiration><Days>1</Days>${LATER}</Expiration>`,
  `<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>${LATER}</NoncurrentVersionExpiration>`,
  `<DelMarkerExpiration><Days>1</Days>${LATER}</DelMarkerExpiration>`,
  `<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>${LATER}</AbortIncompleteMultipartUpload>`,
])("a rule with an unknown element is refused, and removes nothing if it is stored: %s", (actions) => {
  expect(() => checked(rule(ALL, actions))).toThrow("KeepNewest");
  expect(rulesOf(rule(ALL, actions))).toEqual([]);
  expect(rulesOf(rule(ALL, actions.replace(LATER, "<KeepNewest/>")))).toHaveLength(1);
});

const NO_MARKERS = "<Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration>";
const NONE_KEPT = "<NoncurrentDays>1</NoncurrentDays><NewerNoncurrentVersions>0</NewerNoncurrentVersions>";
test.each([
  ["no filter", rule("", EXPIRE), { filter: { prefix: "" } }],
  ["an old prefix and an empty filter", rule("<Prefix>a</Prefix><Filter/>", EXPIRE), { filter: { prefix: "a" } }],
  ["an empty And", rule("<Filter><And/><Prefix>a</Prefix></Filter>", EXPIRE), { filter: { prefix: "a" } }],
  [
    "a size of 0 beside a prefix",
    rule("<Filter><Prefix>a</Prefix><ObjectSizeLessThan>0</ObjectSizeLessThan></Filter>", EXPIRE),
    { filter: { prefix: "a", smallerThan: null } },
  ],
  ["nothing set", rule("<Filter><And></And><Tag></Tag></Filter>", EXPIRE), { filter: { tags: [] } }],
  ["markers switched off", rule(ALL, NO_MARKERS), { expiration: null }],
  [
    "0 newer versions",
    rule(ALL, `<NoncurrentVersionExpiration>${NONE_KEPT}</NoncurrentVersionExpiration>`),
    { noncurrent: { newerKept: null } },
  ],
] as const)("a rule with %s means what it means to MinIO", (_, rules, expected) => {
  expect(parseStoredLifecycle(Buffer.from(checked(rules)))).toMatchObject([expected]);
});
