/** The comparison of a bucket with its targets: what it finds, what it repairs, and what it leaves alone. */
import { expect, test } from "bun:test";
import { AdminCall } from "#api/admin/call.ts";
import { replicationStatus } from "#api/admin/replication-operations.ts";
import { expireKey } from "#domain/object/expire-key.ts";
import { addComparisons } from "#features/replication/comparison/comparison-job.ts";
import { RANGE_QUERY } from "#features/replication/comparison/key-range.ts";
import { type TargetReport, targetReports } from "#features/replication/comparison/target-reports.ts";
import { startResync } from "#features/replication/resync.ts";
import { editStatus } from "#features/replication/status-edits.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { jobTableOf } from "../managed-store.ts";
import { BUCKET, type RuleOptions, type Site } from "./site.ts";
import { HOUR_MS, Sites, type SitesPlan } from "./sites.ts";

const signal = new AbortController().signal;
const EXPIRED = "<Expiration><Date>2000-01-01T00:00:00Z</Date></Expiration>";

async function oneWay(rule: RuleOptions = {}, plan: SitesPlan = {}) {
  const sites = await Sites.start({ ...plan, rules: "none" });
  const [a, b] = sites.all;
  await a.replicateTo(b, rule);
  await sites.settle();
  return { sites, a, b };
}

/** Starts the job, and returns the report when its first pass has ended or failed. */
async function startComparing(sites: Sites, site: Site): Promise<TargetReport> {
  await sites.settle();
  const { replicator, objects } = site.server;
  const jobs = jobTableOf(site.server.process.store.pools, objects.clock, { log: replicator.deps.log });
  addComparisons(replicator, jobs);
  jobs.start();

  for (;;) {
    const report = await reportAfter(sites, site, 1_000);
    if (report.last !== null || report.problem !== "") return report;
  }
}

async function reportAfter(sites: Sites, site: Site, ms: number): Promise<TargetReport> {
  await sites.time.pass(ms);
  return (await site.do(targetReports(site.server.replicator, await site.bucket())))[0] as TargetReport;
}

/** Removes a version without a trace, as the restore of an older backup does. */
async function lose(site: Site, key: string, versionId: string): Promise<void> {
  const decide = () => ({ kind: "delete-version", versionId }) as const;
  await site.do(site.server.objects.store.commit({ bucket: BUCKET, key, reads: "latest", signal, decide }));
}

async function applyRules(site: Site, keys: readonly string[], ...rules: string[]): Promise<void> {
  const xml = rules.map((rule) => `<Rule><Status>Enabled</Status>${rule}</Rule>`).join("");
  await site.putXml("", { lifecycle: "" }, `<LifecycleConfiguration>${xml}</LifecycleConfiguration>`);
  const sink = { done: () => undefined, held: () => undefined };
  for (const key of keys) await site.do(expireKey(site.server.objects, { bucket: BUCKET, key, signal }, sink));
}

const named = ({ last }: TargetReport) => last?.examples.map(({ key, kind }) => `${key} ${kind}`);

test("equal buckets are compared by hashes alone, whatever their sets and pools", async () => {
  const { sites, a } = await oneWay({}, { shapes: [{}, { drivesEach: 8, pools: 2, sets: 2 }] });
  await a.tag("tagged", await a.put("tagged"), "a b+ü");
  await a.put("sealed", "content", { "x-amz-server-side-encryption": "AES256" });
  await a.put("folder/");
  await a.delete("marker");
  const responses: string[] = [];
  sites.network.middlebox = async ({ target }, deliver) => {
    const response = await deliver();
    if (target.includes(RANGE_QUERY)) responses.push(Buffer.from(response.body).toString());
    return response;
  };

  const report = await startComparing(sites, a);
  expect(report).toMatchObject({ verdict: { state: "equal" }, last: { versions: 4 }, problem: "" });
  expect(responses.filter((text) => !text.includes('"keys":null'))).toEqual([]);
});

test("what may have been deleted is named and not sent, until a resync sends it", async () => {
  const { sites, a, b } = await oneWay();
  const [deleted, lost, tagged] = [await a.put("deleted"), await a.put("lost"), await a.put("tagged")];
  await a.put("undeleted");
  const marker = await a.delete("undeleted");
  await sites.settle();
  await b.delete("deleted", deleted);
  await lose(b, "lost", lost);
  await b.tag("tagged", tagged, "other");
  await b.delete("undeleted", marker);
  const writes = sites.writes.length;

  const report = await startComparing(sites, a);
  expect(named(report)).toEqual(["deleted missing", "lost missing", "tagged tags", "undeleted missing"]);
  expect([report.verdict.state, sites.writes.length]).toEqual(["differs", writes]);

  await a.tag("tagged", tagged, "same");
  await a.do(startResync(a.server.replicator, await a.bucket(), { arn: "", id: "1", minAgeMs: 0 }));
  expect((await reportAfter(sites, a, 20_000)).verdict.state).toBe("equal");
});

test("a version that was never sent, or that nobody can have deleted, is repaired", async () => {
  const { sites, a, b } = await oneWay();
  await sites.time.pass(40_000); // the backfill's second pass is over
  const [locked, unsent] = [await a.put("locked"), await a.put("unsent")];
  await a.retain("locked", locked, "COMPLIANCE", 24 * HOUR_MS);
  await sites.settle();
  await lose(b, "locked", locked);
  await lose(b, "unsent", unsent);
  const context = { objects: a.server.objects, bucket: await a.bucket(), key: "unsent", signal };
  await a.do(editStatus(context, unsent, (marks) => marks.dropped(b.arn)));

  expect(named(await startComparing(sites, a))).toEqual(["locked queued", "unsent queued"]);
  expect((await reportAfter(sites, a, 70_000)).verdict.state).toBe("equal");
  for (const key of ["locked", "unsent"]) expect(await b.describe(key)).toEqual(await a.describe(key));
});

test("lifecycle on either side, filters and the backlog are no differences, and nothing is sent for them", async () => {
  const { sites, a, b } = await oneWay({ filter: "<Prefix>in/</Prefix>" });
  for (const key of ["out", "in/expired-here", "in/trimmed", "in/trimmed", "in/trimmed"]) await a.put(key);
  await a.delete("in/lone");
  await b.put("in/only-there");
  await sites.time.pass(1.05 * HOUR_MS); // neither the backfill nor its grace period holds the marker
  await applyRules(a, ["in/expired-here"], `<Filter><Prefix>in/expired</Prefix></Filter>${EXPIRED}`);
  await applyRules(
    b,
    ["in/trimmed", "in/lone"],
    "<NoncurrentVersionExpiration><NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>",
    "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>",
  );
  await a.put("in/lone"); // the marker that b has removed is no longer a lone one
  await sites.settle();
  const writes = sites.writes.length;

  const report = await startComparing(sites, a);
  expect(report).toMatchObject({ verdict: { state: "equal" }, last: { expired: 2 } });
  expect([(await a.versions("in/expired-here")).length, sites.writes.length]).toEqual([2, writes]);
});

test("a target that does not know the call is reported as not compared", async () => {
  const { sites, a } = await oneWay();
  const listing = { status: 200, headers: new Map(), body: Buffer.from("<ListBucketResult/>") };
  sites.network.middlebox = ({ target }, deliver) =>
    target.includes(RANGE_QUERY) ? Promise.resolve(listing) : deliver();

  const report = await startComparing(sites, a);
  expect(report).toMatchObject({ verdict: { state: "unknown" }, problem: expect.stringContaining("is not sherd") });
});

test("a target that has lost its bucket since the last comparison is reported as offline", async () => {
  const { sites, a, b } = await oneWay();
  expect(await startComparing(sites, a)).toMatchObject({ verdict: { state: "equal" }, outage: "" });

  await b.call("DELETE", "");
  expect((await reportAfter(sites, a, 6_000)).outage).toContain("NoSuchBucket");
});

test("a restart of the target starts a new comparison", async () => {
  const { sites, a, b } = await oneWay();
  const id = await a.put("k");
  expect((await startComparing(sites, a)).verdict.state).toBe("equal");
  await lose(b, "k", id);
  expect((await reportAfter(sites, a, 60_000)).verdict.state).toBe("equal");

  b.cluster.node(1).kill();
  await b.start(b.cluster.node(1));
  expect(named(await reportAfter(sites, a, 50_000))).toEqual(["k missing"]);
});

if (IS_LONG)
  test("a target with more keys than fit into a range is compared to the end", async () => {
    const { sites, a, b } = await oneWay();
    const [first, last] = [await a.put("a"), await a.put("z")];
    for (let i = 0; i < 510; i++) await b.delete(`m${i}`);
    await sites.settle();
    await lose(b, "a", first);
    await lose(b, "z", last);

    const report = await startComparing(sites, a);
    expect([named(report), report.last?.versions]).toEqual([["a missing", "z missing"], 2]);
  });

test("the admin API names the keys that differ only for who may list them", async () => {
  const { sites, a, b } = await oneWay();
  const id = await a.put("canary");
  await sites.settle();
  await lose(b, "canary", id);
  await startComparing(sites, a);

  const { replicator, objects } = a.server;
  const statusFor = async (mayList: boolean): Promise<string> => {
    const call = new AdminCall({ replicator, node: { objects } } as never, { query: [] } as never, []);
    const { body } = await replicationStatus(Object.assign(call, { mayList: async () => mayList }));
    return (await Array.fromAsync(body as AsyncIterable<string>)).join("");
  };
  expect(await a.do(statusFor(true))).toContain('"key":"canary"');
  expect(await a.do(statusFor(false))).toContain('"key":"(hidden)"');
});
