/** What the console says about a lifecycle rule is what the server's plan does. */
import { expect, test } from "bun:test";
import {
  type BucketState,
  effectText,
  type Rule,
  suggestsRemoval,
} from "#api/console/web/pages/bucket/lifecycle-words.ts";
import { leftAfter, rulesOf } from "./ageing.ts";

const xml = (name: string, ...content: (string | number)[]): string => `<${name}>${content.join("")}</${name}>`;
const rule = (...parts: string[]): string => xml("Rule", xml("Status", "Enabled"), ...parts);
const filter = (...conditions: string[]): string => xml("Filter", xml("And", ...conditions));

const EXPIRE = xml("Expiration", xml("Days", 7));
const EXPIRE_ON_DATE = xml("Expiration", xml("Date", "2030-01-05T00:00:00Z"));
const EXPIRE_ALL = xml("Expiration", xml("Days", 7), xml("ExpiredObjectAllVersions", "true"));
const REMOVE_OLD = xml("NoncurrentVersionExpiration", xml("NoncurrentDays", 3));
const KEEP_TWO = xml("NoncurrentVersionExpiration", xml("NoncurrentDays", 3), xml("NewerNoncurrentVersions", 2));
const REMOVE_MARKERS = xml("Expiration", xml("ExpiredObjectDeleteMarker", "true"));
const REMOVE_DELETED = xml("DelMarkerExpiration", xml("Days", 3));
const TAG = xml("Tag", xml("Key", "a"), xml("Value", "b"));
const TMP = xml("Prefix", "tmp/");

function textOf(documents: readonly string[], bucket: Partial<BucketState> = {}): string {
  const rules = rulesOf(xml("LifecycleConfiguration", ...documents));
  const state = { versioning: "enabled", excludedPrefixes: [], hasLock: false, rules, ...bucket } as const;
  return effectText(rules[0] as Rule, state);
}

test("a rule reads 'deleted' exactly if the space is freed, and says if delete markers stay", () => {
  const file = { key: "tmp/a", tagging: "a=b" };
  const scopes = [filter(TMP), filter(TMP, TAG), filter(TMP, xml("ObjectSizeGreaterThan", 10))];
  const actions = [EXPIRE, EXPIRE_ON_DATE, EXPIRE_ALL].flatMap((end) => [end, end + REMOVE_OLD, end + KEEP_TWO]);
  const neighbours = [
    "",
    rule(REMOVE_OLD),
    rule(REMOVE_OLD).replace("Enabled", "Disabled"),
    rule(KEEP_TWO),
    rule(REMOVE_MARKERS),
    rule(filter(TAG), REMOVE_MARKERS),
    rule(filter(xml("ObjectSizeLessThan", 5)), REMOVE_OLD),
    rule(filter(xml("Prefix", "tmp/deeper/")), REMOVE_OLD),
    rule(REMOVE_DELETED),
  ];

  const rules = scopes.flatMap((scope) => actions.map((action) => rule(scope, action)));
  for (const documents of rules.flatMap((own) => neighbours.map((other) => [own, other]))) {
    const text = textOf(documents);
    const left = leftAfter(25, rulesOf(xml("LifecycleConfiguration", ...documents)), file);
    expect({ documents, isFreed: text.startsWith("deleted") }).toEqual({ documents, isFreed: !left.includes("data") });

    if (left.join() === "marker" && !text.includes("another rule")) expect(text).toContain("delete markers stay");
  }
});

test("the words follow the bucket's versioning, its exceptions and its locks", () => {
  expect(textOf([rule(EXPIRE)])).toBe("hidden after 7 days; old versions are kept for ever.");
  expect(textOf([rule(EXPIRE, REMOVE_OLD)])).toBe("deleted after 7 days; old versions are removed after 3 days.");
  expect(textOf([rule(EXPIRE), rule(filter(TMP), REMOVE_OLD)])).toEndWith("except those that other rules remove.");

  expect(textOf([rule(EXPIRE)], { versioning: "never" })).toBe("deleted after 7 days.");
  expect(textOf([rule(REMOVE_OLD)], { versioning: "never" })).toEndWith("This bucket has no old versions.");
  expect(textOf([rule(EXPIRE)], { versioning: "suspended" })).toBe(
    "deleted after 7 days, but only hidden if they were written with versioning; old versions are kept for ever.",
  );
  expect(textOf([rule(EXPIRE)], { versioning: "unknown" })).toContain("only hidden if the bucket keeps versions");

  const excludedPrefixes = ["tmp/*/cache", "logs/"];
  expect(textOf([rule(filter(TMP), EXPIRE)], { excludedPrefixes })).toEndWith(
    "Files in tmp/*/cache get no versions, so they cannot be restored.",
  );
  expect(textOf([rule(EXPIRE, REMOVE_OLD)], { hasLock: true })).toEndWith(
    "Locked versions stay until their lock ends.",
  );
});

test("removing old versions is not suggested where another rule keeps them longer", () => {
  const isSuggested = (other: string, days: number): boolean => {
    const rules = rulesOf(xml("LifecycleConfiguration", rule(EXPIRE), other));
    const bucket = { versioning: "enabled", excludedPrefixes: [], hasLock: false, rules } as const;
    return suggestsRemoval((rules[0] as Rule).filter, days, bucket);
  };

  expect(isSuggested(rule(filter(TMP), REMOVE_OLD), 3)).toBe(true);
  expect(isSuggested(rule(filter(TMP), REMOVE_OLD), 2)).toBe(false);
  expect(isSuggested(rule(KEEP_TWO), 30)).toBe(false);
});

test("an action that is switched off or cannot match is not promised", () => {
  expect(textOf([rule(REMOVE_MARKERS.replace("true", "false"))])).toBe("nothing happens.");
  expect(textOf([rule(filter(TAG), REMOVE_MARKERS)])).toBe("nothing happens.");
});
