/** One schedule for each rule by which sites converge. mutants/site-mutants.ts breaks each rule in turn. */
import { expect, test } from "bun:test";
import type { Site } from "./site.ts";
import { HOUR_MS, Sites } from "./sites.ts";

/** Sites that all have one version of the key. */
async function withVersion(aheadMs = [0, 0], key = "k") {
  const sites = await Sites.start({ aheadMs });
  const [a, b, c] = sites.all;
  const id = await a.put(key);
  await sites.settle();
  return { sites, a, b, c: c as Site, id };
}

test("a change that is made while its version is being sent stays pending", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  let id = "";
  const held = await sites.holdBack(a, b, "response", async () => (id = await a.put("k")));
  await a.tag("k", id, "later");
  await held.release();
  expect(await sites.converged("k")).toEqual([expect.stringContaining("t=later")]);
});

test("settings arrive although a late put, without them, comes between the sender's requests", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  let id = "";
  const late = await sites.holdBack(a, b, "request", async () => (id = await a.put("k")));
  const copy = await sites.holdBack(a, b, "response", () => a.tag("k", id, "new"));
  await late.release();
  await copy.release();
  expect(await sites.converged("k")).toEqual([expect.stringContaining("t=new")]);
});

test("a client's version is the latest, even after a replica from a faster clock", async () => {
  const { sites, b } = await withVersion([4_000, 0]);
  const id = await b.put("k");
  expect((await sites.converged("k"))[0]).toStartWith(id);
});

test("a version from a clock that is far ahead waits, and misdates nothing [slow]", async () => {
  const sites = await Sites.start({ aheadMs: [60_000, 0] });
  const [a, b] = sites.all;
  const id = await a.put("k");
  await sites.time.pass(20_000);
  expect([await b.versions("k"), await a.status("k", id)]).toEqual([[], "PENDING"]);
  expect(await sites.converged("k")).toHaveLength(1);
});

test("a client's tags replace those from a faster clock", async () => {
  const { sites, a, b, id } = await withVersion([4_000, 0]);
  await a.tag("k", id, "first");
  await sites.settle();
  await b.tag("k", id, "second");
  expect(await sites.converged("k")).toEqual([expect.stringContaining("t=second")]);
});

test("changes with the same time converge [slow]", async () => {
  const { sites, a, b, c, id } = await withVersion([0, 0, 4_000]);
  await c.tag("k", id, "ahead");
  await sites.settle();
  await sites.partitioned(async () => {
    // Both are behind the last change, so both take the next nanosecond.
    await a.tag("k", id, "one");
    await b.tag("k", id, "two");
    for (const site of [a, b]) sites.network.cut(site, c);
  });
  const [fromA, fromB] = [await a.describe("k"), await b.describe("k")];
  expect([fromA, fromB]).toContainEqual(await sites.converged("k"));
});

test("older tags do not replace newer ones, and a removal is a change with its own time", async () => {
  const { sites, a, b, id } = await withVersion();
  await a.tag("k", id, "first");
  await sites.settle();
  await sites.partitioned(async () => {
    await b.tag("k", id, "older");
    await sites.time.pass(100);
    await a.tag("k", id, "");
  });
  expect(await sites.converged("k")).toEqual([expect.not.stringContaining("t=")]);
});

test("a later, shorter retention does not shorten a COMPLIANCE retention", async () => {
  const { sites, a, b, id } = await withVersion();
  let longer: string[] = [];
  await sites.partitioned(async () => {
    await a.retain("k", id, "COMPLIANCE", 2 * HOUR_MS);
    longer = await a.describe("k");
    await sites.time.pass(100);
    await b.retain("k", id, "COMPLIANCE", HOUR_MS);
  });
  expect(await sites.converged("k")).toEqual(longer);
});

test("a late copy does not bring back a purged version, and tombstones go after an hour", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  let id = "";
  const late = await sites.holdBack(a, b, "request", async () => (id = await a.put("k")));
  await a.delete("k", id);
  await sites.settle();
  await sites.time.pass(60_000);
  await late.release();
  expect(await sites.converged("k")).toEqual([]);
  await sites.time.pass(HOUR_MS);
  expect([await a.entries("k"), await b.entries("k")]).toEqual([[], []]);
});

test("a late copy does not bring back a version that a retry had delivered before its purge", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  let id = "";
  const late = await sites.holdBack(a, b, "request", async () => (id = await a.put("k")));
  expect(await sites.converged("k")).toHaveLength(1);

  await a.delete("k", id);
  await sites.settle();
  await late.release();

  expect(await sites.converged("k")).toEqual([]);
});

test("a purge is forwarded by a site that delivered the version after the purger's tombstone was gone [slow]", async () => {
  const sites = await Sites.start({ aheadMs: [0, 0, 0] });
  const [a, b, c] = sites.all as [Site, Site, Site];
  sites.network.cut(a, c);
  sites.network.cut(b, a);
  const id = await a.put("k");
  await sites.time.pass(1_000);
  await b.delete("k", id);
  await sites.time.pass(1.05 * HOUR_MS);
  sites.network.mend(a, c);
  await sites.time.pass(70_000);
  expect(await c.versions("k")).toHaveLength(1);
  sites.network.mendAll();
  expect(await sites.converged("k")).toEqual([]);
});

test("received changes and purges do not echo", async () => {
  const { sites, a, b, id } = await withVersion();
  const before = sites.writes.length;
  await b.tag("k", id, "x");
  await sites.settle(10_000);
  expect(sites.writes.length - before).toBe(1);
  await a.delete("k", id);
  await sites.settle(10_000);
  expect(sites.writes.length - before).toBeLessThanOrEqual(3);
});

test("lifting a hold and purging arrive as one change", async () => {
  const { sites, a, id } = await withVersion();
  await a.hold("k", id, "ON");
  await sites.settle();
  await sites.partitioned(async () => {
    await a.hold("k", id, "OFF");
    await a.delete("k", id);
  });
  expect(await sites.converged("k", 60_000)).toEqual([]);
});

test("a purge fails against the target's lock, and succeeds after the lock has ended [slow]", async () => {
  const { sites, a, b, id } = await withVersion();
  await sites.partitioned(async () => {
    await b.retain("k", id, "COMPLIANCE", HOUR_MS / 2);
    await a.delete("k", id);
  });
  await sites.time.pass(60_000);
  expect([(await b.versions("k")).length, (await a.lag(b)).failed.count]).toEqual([1, 1]);
  await sites.time.pass(HOUR_MS);
  expect(await sites.converged("k")).toEqual([]);
});

test("a purge spares a newer null version", async () => {
  const { sites, a, b } = await withVersion([0, 0], "folder/");
  sites.network.cut(b, a);
  const late = await sites.holdBack(a, b, "request", () => a.delete("folder/", "null"));
  await b.put("folder/");
  await late.release();
  sites.network.mendAll();
  expect(await sites.converged("folder/")).toHaveLength(1);
});

test("of two null versions of a folder the newer one wins, whichever arrives last", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  const older = await sites.holdBack(a, b, "request", () => a.put("folder/"));
  await b.put("folder/");
  const newer = await b.describe("folder/");
  await sites.time.pass(5_000);
  await older.release();
  expect(await sites.converged("folder/")).toEqual(newer);
});

test("a delete marker that arrives twice stays", async () => {
  const { sites, a, b } = await withVersion();
  const late = await sites.holdBack(a, b, "request", () => a.delete("k"));
  await sites.settle();
  await late.release();
  expect(await sites.converged("k")).toEqual([expect.stringContaining("marker"), expect.any(String)]);
});
