/** The default retention of a replication target. */
import { expect, test } from "bun:test";
import { retentionOf } from "#domain/bucket/object-lock.ts";
import type { Site } from "./site.ts";
import { HOUR_MS, Sites } from "./sites.ts";

function retainForADay(site: Site, mode: string): Promise<void> {
  const rule = `<Rule><DefaultRetention><Mode>${mode}</Mode><Days>1</Days></DefaultRetention></Rule>`;
  const document = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>${rule}</ObjectLockConfiguration>`;
  return site.putXml("", { "object-lock": "" }, document);
}

async function retentions(site: Site, key: string) {
  return (await site.versions(key)).map(({ metaUsr }) => retentionOf(metaUsr));
}

test.each(["COMPLIANCE", "GOVERNANCE"] as const)("%s protects replicas from their one-way source", async (mode) => {
  const sites = await Sites.start({ rules: "none" });
  const [a, b] = sites.all;
  await retainForADay(b, mode);
  await a.replicateTo(b);
  const id = await a.put("k", "content");
  await sites.settle();
  const kept = await retentions(b, "k");
  expect([await retentions(a, "k"), kept]).toMatchObject([[null], [{ mode }]]);

  const attacks = [
    () => a.tag("k", id, "changed"),
    () => a.retain("k", id, "GOVERNANCE", HOUR_MS),
    () => a.retain("k", id, "", 0),
    () => a.delete("k", id),
  ];
  for (const attack of attacks) {
    await attack();
    await sites.settle(); // throws if anything stays pending or failed
    expect(await retentions(b, "k")).toEqual(kept);
  }
});

test("a bucket that replicates back gives replicas no default retention", async () => {
  const sites = await Sites.start();
  const [a, b] = sites.all;
  await retainForADay(b, "COMPLIANCE");
  const id = await a.put("k", "content");
  await sites.converged("k");

  await a.delete("k", id);
  expect(await sites.converged("k")).toEqual([]);
});
