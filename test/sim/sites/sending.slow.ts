/** The sender: what is sent, how failures are handled, and what it reports. Several tests name a fault of MinIO. */

import { expect, spyOn, test } from "bun:test";
import { createHash } from "node:crypto";
import { present } from "#base/core/assert.ts";
import { listBacklog } from "#features/replication/backlog.ts";
import { BucketReplicationApi } from "#features/replication/bucket-api.ts";
import { resyncStatus, startResync } from "#features/replication/resync.ts";
import { PURGE_STATUS_KEY, STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import { rejectionOf } from "../rejection-of.ts";
import { NO_SIGNAL } from "../simulated-store.ts";
import { errorResponse } from "./exchange.ts";
import { BUCKET, CREDENTIALS, type RuleOptions, type Site } from "./site.ts";
import { asMinio } from "./site-network.ts";
import { FOUR_NODES, Sites, type SitesPlan } from "./sites.ts";

const MIB = 1024 * 1024;
const NEVER_ABORTED = new AbortController().signal;
const SSE = "x-amz-server-side-encryption";
const CUSTOMER_KEY = {
  [`${SSE}-customer-algorithm`]: "AES256",
  [`${SSE}-customer-key`]: Buffer.alloc(32, "k").toString("base64"),
  [`${SSE}-customer-key-md5`]: createHash("md5").update(Buffer.alloc(32, "k")).digest("base64"),
};

async function oneWay(rule: RuleOptions | null = {}, plan: SitesPlan = {}) {
  const sites = await Sites.start({ ...plan, rules: "none" });
  const [a, b] = sites.all;
  if (rule !== null) await a.replicateTo(b, rule);
  await sites.settle();
  return { sites, a, b, network: sites.network };
}

async function backlog(site: Site): Promise<string[]> {
  const filter = { bucket: await site.bucket(), prefix: "", arn: "", onlyFailed: false, signal: NEVER_ABORTED };
  const entries = await site.do(Array.fromAsync(listBacklog(site.server.replicator, filter)));
  return entries.map(({ key, failure }) => `${key}: ${failure?.reason ?? "pending"}`);
}

async function resync(site: Site, id: string): Promise<void> {
  await site.do(startResync(site.server.replicator, await site.bucket(), { arn: "", id, minAgeMs: 0 }));
}

test("the first version of an idle cluster is found on the drives if every wake-up is lost", async () => {
  const { sites, a, b } = await oneWay({}, { shapes: [FOUR_NODES] });
  await sites.time.pass(70_000); // the lanes are released
  for (const { replicator } of a.running) spyOn(replicator, "queued").mockReturnValue();

  const id = await a.put("key", "content");
  for (const { replicator } of a.running) replicator.targetStates.forget(BUCKET);
  await sites.time.pass(13_000);
  expect(await b.status("key", id)).toBe("REPLICA");
});

test.each([0, 30 * 86_400_000])("a version that waits and is dated %i ms ahead has a lag", async (aheadMs) => {
  const { a } = await oneWay();
  const { status } = a.server.replicator;
  spyOn(a.server.replicator, "queued").mockReturnValue();
  await a.put("key", "content");

  const [waiting] = (await a.do(status.lag(BUCKET))).targets;
  const oldestNs = a.server.objects.clock.nowNs() + BigInt(aheadMs) * 1_000_000n;
  expect(status.ageMs({ ...present(waiting, "a backlog"), oldestNs })).toBeGreaterThanOrEqual(1_000);
});

test("a read goes through to the target also if the bucket has just left the cache", async () => {
  const { a, b } = await oneWay({});
  await b.put("key", "content");
  const { replicator, objects } = a.server;
  const { readThrough } = new BucketReplicationApi(replicator, "a");
  spyOn(objects.buckets, "known").mockReturnValue(null);

  const place = { bucket: BUCKET, key: "key", versionId: undefined, partNumber: undefined };
  using found = await a.do(readThrough.read({ ...place, kind: "HEAD", headers: {} }, NO_SIGNAL));
  expect([readThrough.mayHave(BUCKET, "key"), found?.status]).toEqual([true, 200]);
});

test("a version is on an idle target within a second, from any node, and is sent once", async () => {
  const { sites, a, b } = await oneWay({}, { shapes: [FOUR_NODES] });
  await sites.time.pass(70_000); // the lanes are released
  for (let i = 0; i < 8; i++) {
    const id = await a.put(`k${i}`, "content");
    await sites.time.pass(1_000);
    expect([await a.status(`k${i}`, id), await b.status(`k${i}`, id)]).toEqual(["COMPLETED", "REPLICA"]);
  }
  expect(sites.writes).toHaveLength(8);
});

test("many versions of one key share their reads and commits, when they are queued and when they are sent", async () => {
  const { sites, a, b } = await oneWay(null);
  for (let i = 0; i < 100; i++) await a.put("k", `version ${i}`);
  const { store } = a.server.objects;
  const [commits, opens] = [spyOn(store, "commit"), spyOn(store, "openKey")];
  await a.replicateTo(b, { enables: ["ExistingObjectReplication"] });
  expect(await sites.converged("k", 15_000)).toHaveLength(100);
  expect(sites.writes).toHaveLength(100);
  expect(commits.mock.calls.filter(([{ key }]) => key === "k").length + opens.mock.calls.length).toBeLessThan(12);
});

test("many versions of one key, one of them large, arrive from two pools of two sets while a node is dead", async () => {
  const { sites, a, b, network } = await oneWay({}, { shapes: [{ ...FOUR_NODES, drivesEach: 4, pools: 2, sets: 2 }] });
  network.cut(a, b);
  for (let i = 0; i < 20; i++) await a.put("k", i === 9 ? Buffer.alloc(2 * MIB, "large") : `version ${i}`);
  a.cluster.node(2).kill();
  await sites.time.pass(3_000);
  for (let i = 0; i < 5; i++) await a.put("k", `later ${i}`);
  network.mendAll();
  await sites.settle(30_000);
  expect(await b.describe("k")).toEqual(await a.describe("k"));
  expect([(await b.versions("k")).length, await a.isInSync()]).toEqual([25, true]);
});

test("the other nodes send the keys of a dead node", async () => {
  const { sites, a, b, network } = await oneWay({}, { shapes: [FOUR_NODES] });
  network.cut(a, b);
  for (let i = 0; i < 12; i++) await a.put(`k${i}`);
  a.cluster.node(2).kill();
  network.mendAll();
  await sites.settle(15_000);
  for (let i = 0; i < 12; i++) expect(await b.versions(`k${i}`)).toHaveLength(1);
});

test("the lag is exact over sets and pools, survives a crash, and drains without a scan or a read", async () => {
  const shapes = [{ drivesEach: 8, pools: 2, sets: 2, scatters: true }];
  const { sites, a, b, network } = await oneWay({}, { shapes });
  await sites.time.pass(40_000); // the backfill has ended
  network.cut(a, b);
  const firstMs = a.clock.nowMs();
  const ids = [];
  for (let i = 0; i < 10; i++) ids.push(await a.put(`k${i % 7}`, "1234"));
  await a.delete("k0", ids[0]);
  await a.delete("k1");
  a.cluster.node(1).kill(true);
  await a.start(a.cluster.node(1));
  const requests = network.sent.length;
  await sites.time.pass(600_000);
  const lag = await a.lag(b);
  expect([lag.pending, lag.failed.count]).toEqual([{ count: 11, bytes: 36 }, 0]);
  expect(Number((lag.oldestNs ?? 0n) / 1_000_000n) - firstMs).toBeWithin(0, 1_000);
  expect(network.sent.length - requests).toBeLessThan(40);
  expect(await backlog(a)).toEqual(await backlog(a));
  network.mendAll();
  for (let i = 0; i < 7; i++) await sites.converged(`k${i}`, 90_000);
  expect(sites.log().join()).toContain("replication target offline");
  expect(sites.log().join()).not.toContain(CREDENTIALS.secretKey);
});

test("a target that hangs gets a bounded number of requests, and delays neither clients nor another target", async () => {
  const { sites, a, b, network } = await oneWay({}, { aheadMs: [0, 0, 0] });
  const c = sites.all[2] as Site;
  await a.replicateTo(c);
  network.middlebox = ({ to, isWrite }, deliver) =>
    to === b.name && isWrite ? new Promise(() => undefined) : deliver();
  const beganMs = sites.time.now;
  for (let i = 0; i < 100; i++) await a.put(`k${i}`);
  expect(sites.time.now - beganMs).toBeLessThan(3_000);
  await sites.time.pass(3_000);
  expect([network.inFlight, (await a.lag(b)).pending.count, (await a.lag(c)).pending.count]).toEqual([32, 100, 0]);
});

test("a refused version is listed with its reason, delays no other, and can be sent again", async () => {
  const { sites, a, b, network } = await oneWay();
  network.middlebox = async ({ target }, deliver) => {
    if (target.includes("refused")) return errorResponse(400, "InvalidStorageClass");
    if (target.includes("flaky")) return errorResponse(500, "InternalError");
    const response = await deliver();
    const otherId = new Map([["x-amz-version-id", "another"]]);
    return target.includes("renamed") ? { ...response, headers: otherId } : response;
  };
  const id = await a.put("refused");
  for (const key of ["flaky", "renamed", "fine"]) await a.put(key);
  await sites.time.pass(120_000);
  expect([await a.status("refused", id), (await b.versions("fine")).length]).toEqual(["FAILED", 1]);
  expect((await backlog(a)).sort()).toEqual([
    "flaky: pending",
    expect.stringMatching(/^refused: .*InvalidStorageClass/),
    expect.stringMatching(/^renamed: .*another id/),
  ]);
  const attempts = (key: string): number => sites.writes.filter(({ target }) => target.includes(key)).length;
  expect([attempts("refused"), attempts("flaky") < 10]).toEqual([1, true]);
  network.middlebox = null;
  expect(await a.retryFailed()).toBe(2);
  expect(await sites.converged("refused")).toHaveLength(1);
});

test.each([
  [403, "InvalidAccessKeyId"],
  [403, "AccessDenied"],
  [404, "NoSuchBucket"],
  [503, "SlowDown"],
])("a target that responds to everything with %d %s fails no version", async (status, code) => {
  const { sites, a, network } = await oneWay();
  await a.put("first");
  await sites.time.pass(5_000);
  network.middlebox = () => Promise.resolve(errorResponse(status, code));
  const id = await a.put("k");
  await sites.time.pass(30_000);
  expect(await a.status("k", id)).toBe("PENDING");
  network.middlebox = null;
  await sites.converged("k");
});

test.each([
  [503, "SlowDown"],
  [503, "SlowDownRead"],
  [503, "SlowDownWrite"],
  [500, "InternalError"],
])("a key that always gets %d %s with Retry-After delays no other", async (status, code) => {
  const { sites, a, b, network } = await oneWay();
  const refusal = errorResponse(status, code, { "retry-after": "60" });
  network.middlebox = ({ target }, deliver) => (target.includes("broken") ? Promise.resolve(refusal) : deliver());
  await a.put("broken");

  for (let i = 0; i < 3; i++) {
    await sites.time.pass(30_000);
    await a.put(`k${i}`);
    await sites.time.pass(5_000);
    expect(await b.versions(`k${i}`)).toHaveLength(1);
  }
});

test("a key that gets 503 and is overwritten delays no other", async () => {
  const { sites, a, b, network } = await oneWay();
  const refusal = errorResponse(503, "SlowDownWrite", { "retry-after": "60" });
  network.middlebox = ({ target }, deliver) => (target.includes("broken") ? Promise.resolve(refusal) : deliver());
  await a.put("broken");
  await sites.time.pass(240_000);
  for (let i = 1; i < 12; i++) await a.put("broken");
  await sites.time.pass(10_000);

  await a.put("other");
  await sites.time.pass(5_000);
  expect(await b.versions("other")).toHaveLength(1);

  network.middlebox = null;
  expect(await sites.converged("broken", 90_000)).toHaveLength(12);
});

test("a target that responds to everything with 503 gets only probes", async () => {
  const { sites, a, network } = await oneWay();
  await a.put("first");
  await sites.time.pass(5_000);
  network.middlebox = () => Promise.resolve(errorResponse(503, "SlowDown", { "retry-after": "60" }));
  for (let i = 0; i < 10; i++) await a.put(`k${i}`);
  await sites.time.pass(10_000);

  const writes = sites.writes.length;
  await sites.time.pass(120_000);
  expect(sites.writes.length).toBe(writes);
});

test("the Retry-After of a 429 pauses the target", async () => {
  const { sites, a, network } = await oneWay();
  network.middlebox = ({ isWrite }, deliver) =>
    isWrite ? Promise.resolve(errorResponse(429, "SlowDown", { "retry-after": "20" })) : deliver();
  await a.put("k");
  await sites.time.pass(1_000);
  await a.put("other");
  await sites.time.pass(18_000);
  expect(sites.writes).toHaveLength(1);
});

test("filters select versions, a tag can bring one in, and deletes follow their options", async () => {
  const filter = "<And><Prefix>in/</Prefix><Tag><Key>t</Key><Value>yes</Value></Tag></And>";
  const { sites, a, b } = await oneWay({ filter, enables: [] });
  const tagged = await a.put("in/tagged", "", { "x-amz-tagging": "t=yes" });
  const [outside, later] = [await a.put("out/k", "", { "x-amz-tagging": "t=yes" }), await a.put("in/later")];
  expect([await a.status("out/k", outside), await a.status("in/later", later)]).toEqual([undefined, undefined]);
  await a.tag("in/later", later, "yes");
  await sites.converged("in/later");
  await a.tag("in/later", later, "no longer");
  await sites.converged("in/later");
  await a.delete("in/tagged");
  await a.delete("in/tagged", tagged);
  await sites.settle();
  expect([await b.versions("out/k"), (await b.versions("in/tagged")).map((one) => one.versionId)]).toEqual([
    [],
    [tagged],
  ]);
});

test("a key is readable again as soon as its delete marker is removed, before the target knows", async () => {
  const { sites, a, b } = await oneWay();
  await a.put("k", "back");
  const marker = await a.delete("k");
  await sites.settle();
  await sites.partitioned(async () => {
    await a.delete("k", marker);
    expect((await a.call("GET", "k")).body.toString()).toBe("back");
  });
  await sites.settle();
  expect((await b.call("GET", "k")).body.toString()).toBe("back");
});

test("existing versions are sent only if the rule says so; a resync refills an emptied target", async () => {
  const { sites, a, b } = await oneWay(null);
  await a.put("old", "1");
  await a.put("old", "22");
  await a.delete("old");
  await sites.time.pass(10);
  await a.replicateTo(b, { enables: ["DeleteMarkerReplication"] });
  await sites.time.pass(40_000);
  expect(await b.versions("old")).toEqual([]);
  expect(String(await rejectionOf(resync(a, "refused")))).toMatch("existing objects");
  await a.replicateTo(b);
  expect(await a.isInSync()).toBe(false);
  expect(await sites.converged("old", 5_000)).toHaveLength(3);

  for (const { versionId } of await b.versions("old")) await b.delete("old", versionId);
  await resync(a, "first");
  expect(await sites.converged("old")).toHaveLength(3);
  expect(await a.do(resyncStatus(a.server.replicator, await a.bucket()))).toMatchObject([
    { id: "first", state: "Completed", sent: { count: 3, bytes: 3 } },
  ]);
});

test("replicas are not forwarded, except those that were there before the rule", async () => {
  const { sites, a, b } = await oneWay({}, { aheadMs: [0, 0, 0] });
  const c = sites.all[2] as Site;
  await a.put("before");
  await sites.settle();
  await b.replicateTo(c);
  await a.put("after");
  await sites.time.pass(40_000);
  expect([(await c.versions("before")).length, (await c.versions("after")).length]).toEqual([1, 0]);
});

test("a disabled rule keeps its backlog, and a removed target's is discarded", async () => {
  const { sites, a, b, network } = await oneWay();
  network.cut(a, b);
  const id = await a.put("kept");
  await a.delete("purged", await a.put("purged"));
  await a.replicateTo(b, { isDisabled: true });
  await sites.time.pass(1_000);
  network.mendAll();
  await sites.time.pass(60_000);
  expect([sites.writes.length, (await a.lag(b)).pending.count]).toEqual([0, 2]);
  await a.replicateTo(b, null);
  await sites.settle(60_000);
  expect([await a.status("kept", id), await a.versions("purged"), sites.writes]).toEqual([undefined, [], []]);
});

test("a rule that is removed while its target stays leaves nothing pending or failed", async () => {
  const { sites, a, b, network } = await oneWay({}, { aheadMs: [0, 0, 0] });
  const c = sites.all[2] as Site;
  await a.replicateTo(c);
  network.middlebox = ({ to, isWrite, target }, deliver) => {
    if (to !== c.name || !isWrite) return deliver();
    return Promise.resolve(target.includes("refused") ? errorResponse(400, "No") : errorResponse(500, "InternalError"));
  };
  const id = await a.put("k");
  await a.put("refused");
  await sites.time.pass(5_000);
  expect(await a.lag(c)).toMatchObject({ pending: { count: 1 }, failed: { count: 1 } });

  const document = (await a.call("GET", "", { query: { replication: "" } })).body.toString();
  const withoutC = document.replace(/<Rule>.*?<\/Rule>/gs, (rule) => (rule.includes(c.arn) ? "" : rule));
  await a.putXml("", { replication: "" }, withoutC);
  await sites.time.pass(60_000);

  expect([await backlog(a), await a.status("k", id), (await b.versions("k")).length]).toEqual([[], "COMPLETED", 1]);
});

test("rules that cannot be parsed do not count as removed", async () => {
  const { sites, a, b, network } = await oneWay();
  network.cut(a, b);
  await a.put("k");

  const damaged = () => Promise.resolve({ replication: Buffer.from("<Replication") });
  await a.do(a.server.objects.buckets.changeDocuments({ name: BUCKET }, damaged));
  await sites.time.pass(60_000);

  expect((await a.lag(b)).pending.count).toBe(1);
});

test("a bucket cannot be deleted before its purges are sent, and its tombstones do not keep it", async () => {
  const { sites, a, b, network } = await oneWay();
  const id = await a.put("k");
  await sites.settle();
  network.cut(a, b);
  await a.delete("k", id);
  expect(String(await rejectionOf(a.call("DELETE", "")))).toMatch("still to replicate");
  network.mendAll();
  await sites.settle();
  for (const site of [a, b]) expect((await site.call("DELETE", "")).status).toBe(204);
});

test("a version does not expire before it is sent", async () => {
  const { sites, a, b, network } = await oneWay();
  network.cut(a, b);
  await a.put("k");
  const rule = "<Status>Enabled</Status><Filter></Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
  await a.putXml("", { lifecycle: "" }, `<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`);
  expect((await a.call("HEAD", "k")).status).toBe(200);
  network.mendAll();
  await sites.converged("k");
  expect(await rejectionOf(a.call("HEAD", "k"))).toMatchObject({ status: 404 });
});

test("what MinIO has left pending or failed is sent at once", async () => {
  const { sites, a, b } = await oneWay({ enables: ["DeleteReplication"] });
  const [failed, purged] = [await a.put("failed"), await a.put("purged")];
  await sites.settle();
  await b.delete("failed", failed);
  const leaveAsMinio = (key: string, versionId: string, name: string, status: string) => {
    const metaSys = new Map([[name, Buffer.from(`${b.arn}=${status};`)]]);
    const request = { bucket: BUCKET, key, reads: { versionId }, signal: NEVER_ABORTED };
    return a.do(a.server.objects.store.commit({ ...request, decide: () => ({ kind: "patch", versionId, metaSys }) }));
  };
  await leaveAsMinio("failed", failed, STATUS_KEY, "FAILED");
  await leaveAsMinio("purged", purged, PURGE_STATUS_KEY, "PENDING");
  expect([(await sites.converged("failed", 15_000)).length, await sites.converged("purged")]).toEqual([1, []]);
});

test("encrypted and compressed versions are readable at the target, and their tags follow without a key", async () => {
  const { sites, a, b } = await oneWay();
  const text = "compressible ".repeat(2_000);
  const cases: Record<string, Record<string, string>> = {
    "plain.txt": {},
    "s3.txt": { [SSE]: "AES256" },
    kms: { [SSE]: "aws:kms", [`${SSE}-aws-kms-key-id`]: "key", [`${SSE}-context`]: btoa('{"a":"b"}') },
    "customer.txt": CUSTOMER_KEY,
    "odd/../key": { "x-amz-meta-odd": "=?UTF-8?q?a=0Ab_=3D=3F?=", "x-amz-website-redirect-location": "/there" },
  };
  for (const [key, headers] of Object.entries(cases)) {
    const ids = [await a.put(key, text, headers), await a.putParts(key, [Buffer.from(text)], headers)];
    await sites.settle(10_000);
    for (const id of ids) await a.tag(key, id, "changed");
    await sites.settle(10_000);
    for (const versionId of ids) {
      const read = async (site: Site) => {
        const request = { query: { versionId }, headers: headers === CUSTOMER_KEY ? headers : {} };
        const response = await site.call("GET", key, request);
        const shown = [...response.headers].filter(([name]) => !/replication-status|x-amz-id-2/.test(name));
        return [key, response.body.toString() === text, Object.fromEntries(shown)];
      };
      expect(await read(b)).toEqual(await read(a));
    }
  }
});

test("an interrupted upload resumes with the missing parts, within the bandwidth limit", async () => {
  const { sites, a, network } = await oneWay({ target: { bandwidthlimit: 2 * MIB } });
  const third = (target: string): boolean => target.includes("partNumber=3");
  network.middlebox = ({ target }, deliver) => (third(target) ? Promise.reject(new Error("reset")) : deliver());
  const parts = [6, 6, 5].map((size) => Buffer.alloc(size * MIB, size));
  await a.putParts("large", parts, { "x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT" });
  const beganMs = sites.time.now;
  await sites.time.run(() => sites.writes.filter(({ target }) => target.includes("partNumber")).length === 3, 60_000);
  expect(sites.time.now - beganMs).toBeWithin(7_500, 10_000);
  await sites.time.pass(100);
  a.cluster.node(1).kill();
  network.middlebox = null;
  await a.start(a.cluster.node(1));
  expect(await sites.converged("large")).toHaveLength(1);
  const numbers = sites.writes.flatMap(({ target }) => /partNumber=(\d)/.exec(target)?.[1] ?? []);
  expect(numbers.sort()).toEqual(["1", "2", "3", "3"]);
  const headers = { "x-amz-checksum-mode": "ENABLED" };
  const checksums = [];
  for (const site of sites.all)
    checksums.push((await site.call("HEAD", "large", { headers })).headers.get("x-amz-checksum-crc32"));
  expect(checksums).toEqual([expect.any(String), checksums[0]]);
});

test("MinIO, which removes a marker that comes twice, is checked before each attempt", async () => {
  const { sites, a, b, network } = await oneWay(null);
  network.middlebox = async (message, deliver) => {
    const response = await asMinio(message, deliver);
    if (message.isWrite) throw new Error("response lost");
    return response;
  };
  await a.replicateTo(b);
  await a.delete("k");
  expect([(await sites.converged("k")).length, sites.writes.length]).toEqual([1, 1]);
});

test("MinIO, which drops a retention that comes again with its old time, gets a newer time", async () => {
  const { sites, a, b, network } = await oneWay(null);
  network.middlebox = asMinio;
  await a.replicateTo(b);
  const id = await a.put("k");
  await sites.settle();
  await a.retain("k", id, "GOVERNANCE", 60_000);
  await sites.settle();
  await a.hold("k", id, "ON");
  await sites.converged("k");
  const times = sites.writes.flatMap(({ headers }) => headers["x-minio-source-replication-retention-timestamp"] ?? []);
  expect(Date.parse(times[1] ?? "")).toBeGreaterThan(Date.parse(times[0] ?? ""));
});

test("MinIO, whose copy rewrites a version in plaintext, gets the tags of an encrypted one without a copy", async () => {
  const { sites, a, b, network } = await oneWay(null);
  network.middlebox = asMinio;
  await a.replicateTo(b);
  const id = await a.put("k", "secret", { [SSE]: "AES256" });
  await sites.settle();
  await a.tag("k", id, "first");
  await sites.settle();
  expect(sites.writes.at(-1)?.target).toContain("tagging");
  network.middlebox = async (message, deliver) =>
    message.target.includes("tagging") ? errorResponse(403, "AccessDenied") : await asMinio(message, deliver);
  await a.tag("k", id, "without the right");
  await sites.settle();
  expect(sites.writes.at(-1)?.headers).toMatchObject({ [SSE]: "AES256", "x-amz-tagging-directive": "REPLACE" });
});

test("MinIO gets no request for a key that it takes for another, and a delete ends the failure", async () => {
  const { sites, a, b, network } = await oneWay(null);
  network.middlebox = asMinio;
  await a.replicateTo(b, { target: { sherdKind: "minio" } });

  for (const key of ["/k", "k__XLDIR__"]) {
    const id = await a.put(key);
    await a.tag(key, id, "changed");
    const marker = await a.delete(key);
    await sites.time.pass(5_000);
    expect(await backlog(a)).toEqual([id, marker].map(() => expect.stringContaining("for another key")));

    for (const versionId of [id, marker]) await a.delete(key, versionId);
    await sites.settle();
    expect([await backlog(a), await a.call("GET", key).catch(({ status }) => status)]).toEqual([[], 404]);
  }

  expect(network.sent.filter(({ target }) => /\/\/k|XLDIR/.test(target))).toEqual([]);
});

test.each([
  ["sherd", "COMPLETED"],
  ["AmazonS3", "COMPLETED"],
  ["unknown", "FAILED"],
])("a key that begins with a slash, for the server %s: %s", async (server, status) => {
  const { sites, a, b, network } = await oneWay(null);
  network.middlebox = async ({ target }, deliver) => {
    if (server !== "sherd" && target.includes("deleteme")) return errorResponse(404, "NoSuchKey");
    const response = await deliver();
    return { ...response, headers: new Map([...response.headers, ["server", server]]) };
  };
  await a.replicateTo(b);

  const id = await a.put("/k");
  await sites.time.pass(5_000);
  expect([await a.status("/k", id), (await b.versions("/k")).length]).toEqual([status, status === "FAILED" ? 0 : 1]);
});

test("plain S3 gets versions in order, and later changes by the ids that it assigned", async () => {
  const { sites, a, b, network } = await oneWay(null);
  let isRefusing = true;
  network.middlebox = async ({ target, isWrite, body }, deliver) => {
    if (target.includes("deleteme")) return errorResponse(404, "NoSuchKey");
    if (isWrite && isRefusing && body.toString() === "first") return errorResponse(400, "InvalidArgument");
    const response = await deliver();
    return { ...response, headers: new Map([...response.headers, ["server", "AmazonS3"]]) };
  };
  const contents = async (): Promise<string[]> => (await b.describe("k")).map((line) => line.replace(/^\S+ \S+ /, ""));
  const expectSame = async (): Promise<void> => {
    await sites.settle();
    expect(await contents()).toEqual((await a.describe("k")).map((line) => line.replace(/^\S+ \S+ /, "")));
  };
  await a.replicateTo(b);
  const [first, second] = [await a.put("k", "first"), await a.put("k", "second")];
  const marker = await a.delete("k");
  await sites.time.pass(5_000);
  expect(await contents()).toEqual([]);
  isRefusing = false;
  await a.retryFailed();
  await expectSame();
  expect(sites.writes.filter(({ headers }) => "x-minio-source-replication-request" in headers)).toEqual([]);

  await a.tag("k", first, "changed");
  await a.hold("k", first, "ON");
  await a.delete("k", marker);
  await expectSame();
  await resync(a, "changes nothing");
  await expectSame();

  await a.hold("k", first, "OFF");
  await sites.settle();
  await b.delete("k", (await b.versions("k"))[1]?.versionId);
  await resync(a, "must not make the old version the latest");
  await sites.settle();
  expect((await b.call("GET", "k")).body.toString()).toBe("second");
  await a.delete("k", second);
  await sites.settle();
  expect(await contents()).toEqual([]);
});
