import { expect, test } from "bun:test";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { readStoredLifecycle } from "#domain/bucket/lifecycle-document.ts";
import { hasStarted, startEntry } from "#domain/bucket/lifecycle-start.ts";
import { newBucketMetadata, withDocument } from "#domain/bucket/metadata-format.ts";
import { expiryOf, type StoredLifecycle, withExpiry } from "#features/sites/expiry-rules.ts";

const EXPIRE = "<Expiration><Days>90</Days></Expiration>";
const moveTo = (tier: string): string => `<Transition><Days>1</Days><StorageClass>${tier}</StorageClass></Transition>`;

async function bucketWith(stored: StoredLifecycle | null): Promise<Bucket> {
  const { document, own } = stored as StoredLifecycle;
  const metadata = { ...withDocument(newBucketMetadata("b", 1n), "lifecycle", document, 1n), own };
  return { metadata, lifecycle: await readStoredLifecycle(document, () => Promise.resolve()) } as Bucket;
}

function bucketWithRule(prefix: string, actions: string, isStarted = true): Promise<Bucket> {
  const rule = `<Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>${prefix}</Prefix></Filter>${actions}</Rule>`;
  const document = Buffer.from(`<LifecycleConfiguration>${rule}</LifecycleConfiguration>`);
  return bucketWith({ document, own: new Map(isStarted ? [startEntry(document)] : []) });
}

/** Id, prefix, days until expiry, and tiers of each rule. */
function summaryOf({ lifecycle }: Bucket): unknown[] {
  return lifecycle.map((rule) => [rule.id, rule.filter.prefix, rule.expiration?.days, rule.transitions[0]?.tier]);
}

test("a rule arrives without its transitions, and leaves the local ones as they are", async () => {
  const sent = expiryOf(await bucketWithRule("a/", EXPIRE + moveTo("THEIRS")));

  const same = await bucketWith(withExpiry(await bucketWithRule("a/", moveTo("OURS")), sent));
  expect(summaryOf(same)).toEqual([["r", "a/", 90, "OURS"]]);

  const other = await bucketWith(withExpiry(await bucketWithRule("b/", moveTo("OURS")), sent));
  expect(summaryOf(other)).toEqual([
    ["r", "a/", 90, undefined],
    ["r-2", "b/", undefined, "OURS"],
  ]);
  for (const bucket of [same, other]) expect(expiryOf(bucket)).toEqual(sent);

  const removed = await bucketWith(withExpiry(same, new Map([["expiry/r", null]])));
  expect(summaryOf(removed)).toEqual([["r", "a/", undefined, "OURS"]]);
});

// If it reported anything else, that would count as its own change, and replace the rule on all sites.
test.each([
  ["condition", '[["Status","Enabled"],["Filter",[["Colour","red"]]],["Expiration",[["Days","1"]]]]'],
  ["action", '[["Status","Enabled"],["Filter",""],["LaterExpiration",[["Days","1"]]]]'],
])("a site keeps a rule whose %s only a later release knows, and does not run it", async (_, rule) => {
  const sent = new Map(Object.entries({ expiry: "true", "expiry/r": rule }));
  const bucket = await bucketWith(withExpiry(null, sent));

  expect(expiryOf(bucket)).toEqual(sent);
  expect(bucket.lifecycle).toEqual([]);
});

test("a lifecycle document that is not XML has no rules to send", async () => {
  const bucket = await bucketWith({ document: Buffer.from("<LifecycleConfiguration><Rule>"), own: new Map() });
  expect([...expiryOf(bucket).keys()]).toEqual(["expiry"]);
});

test("a site that stops replicating rules removes none elsewhere", async () => {
  const bucket = await bucketWithRule("a/", EXPIRE);
  expect(withExpiry(bucket, new Map([...expiryOf(bucket).keys()].map((name) => [name, null])))).toBeNull();
});

test("rules that wait for their dry run do not start by being replicated", async () => {
  const waiting = await bucketWith(withExpiry(null, expiryOf(await bucketWithRule("a/", EXPIRE, false))));
  expect(hasStarted(waiting)).toBe(false);
  expect(hasStarted(await bucketWith(withExpiry(waiting, new Map([["expiryWaits", null]]))))).toBe(true);
});
