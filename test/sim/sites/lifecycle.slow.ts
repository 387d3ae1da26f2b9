/** Lifecycle together with replication: one schedule for each promise of docs/features/replication-conflicts.md. */
import { describe, expect, test } from "bun:test";
import { ZERO_ID } from "#domain/object/context/null-versions.ts";
import { startResync } from "#features/replication/resync.ts";
import { md5Header } from "../../support/server.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET } from "./site.ts";
import { HOUR_MS } from "./sites.ts";
import { World } from "./world.ts";

const PAST = "<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>";
const EXPIRE_ALL = `<Filter></Filter>${PAST}`;
const EXPIRE_SHORT = `<Filter><ObjectSizeLessThan>6</ObjectSizeLessThan></Filter>${PAST}`;
const LONE_MARKERS =
  "<Filter></Filter><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
const NONCURRENT =
  "<Filter></Filter><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
const OBJECT_LOCK = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>";
/** By then a new rule's second scan has ended, and every backoff after a short outage. */
const SCANNED_MS = 35_000;
/** By then the sites have reported their backlogs again, and a pass that is due has run. */
const REPORTED_MS = 15_000;

/** `source` replicates to `archive`, which has the version of `k`. */
async function archived() {
  const world = new World();
  const source = await world.addWithBucket("source");
  const archive = await world.addWithBucket("archive");
  await source.replicateTo(archive);
  const id = await source.put("k", "kept");
  await world.time.pass(SCANNED_MS);
  return { world, source, archive, id };
}

/** Three sites that are a group, or whose buckets have rules to each other. */
async function three(kind: "sites" | "rules") {
  const world = new World();
  const start = (name: string) => (kind === "sites" && name !== "a" ? world.add(name) : world.addWithBucket(name));
  const a = await start("a");
  const b = await start("b");
  const c = await start("c");

  if (kind === "sites") await a.join([b, c]);
  else for (const from of world.sites) for (const to of world.sites) if (from !== to) await from.replicateTo(to);
  await world.time.pass(SCANNED_MS);
  return { world, a, b, c };
}

/** What the site lists, newest first: "marker" or "object". */
async function kinds(site: Deployment): Promise<string[]> {
  return ((await site.list()) ?? []).map(({ isMarker }) => (isMarker ? "marker" : "object"));
}

async function resync(site: Deployment): Promise<void> {
  await site.do(startResync(site.server.replicator, await site.bucket(), { arn: "", id: "again", minAgeMs: 0 }));
}

/** Lets time pass, and returns everything that the site has served for `k` meanwhile. */
async function servedWithin(world: World, site: Deployment, ms: number): Promise<(string | null)[]> {
  const served = new Set([await site.read("k")]);
  const endMs = world.time.now + ms;
  while (world.time.now < endMs) {
    const requests = world.network.sent.filter(({ isWrite }) => isWrite).length;
    const hasNewWrite = (): boolean => world.network.sent.filter(({ isWrite }) => isWrite).length > requests;
    await world.time.run(() => hasNewWrite(), endMs - world.time.now);
    served.add(await site.read("k"));
  }
  return [...served];
}

test("a paused rule holds back what it will send when it is resumed, and nothing else", async () => {
  const { world, source, archive } = await archived();
  const filter = "<Prefix>k</Prefix>";
  await source.replicateTo(archive, { filter, isDisabled: true });
  await world.time.pass(SCANNED_MS);
  for (const key of ["k-unsent", "other"]) await source.put(key, "new");

  const served = async () => [await source.read("k"), await source.read("k-unsent"), await source.read("other")];
  await source.setLifecycle(EXPIRE_ALL);
  await world.time.pass(REPORTED_MS);
  expect(await served()).toEqual([null, "new", null]);

  await source.replicateTo(archive, { filter, isDisabled: true, enables: ["DeleteMarkerReplication"] });
  await source.put("k-never-sent", "new");
  expect(await source.read("k-never-sent")).toBeNull();
});

describe("lifecycle's marker stays on its site", () => {
  test("after an edit of the rule, its second scan, a resync, and a client's delete of it", async () => {
    const { world, source, archive } = await archived();
    await source.setLifecycle(EXPIRE_ALL);
    await world.time.pass(2_000);
    const [marker] = await source.versions("k");
    expect(await kinds(source)).toEqual(["marker", "object"]);

    await source.replicateTo(archive, { filter: "<Prefix>k</Prefix>" });
    await resync(source);
    await world.time.pass(SCANNED_MS);
    await source.setLifecycle();
    await source.delete("k", marker?.versionId);
    await world.time.pass(2_000);

    expect([await archive.read("k"), (await archive.entries("k")).length]).toEqual(["kept", 1]);
  });

  test("when a site joins", async () => {
    const world = new World();
    const a = await world.addWithBucket("a");
    const b = await world.add("b");
    await a.join([b]);
    await a.put("k", "kept");
    await a.setLifecycle(EXPIRE_ALL);
    await world.time.pass(SCANNED_MS + 15_000);
    await world.skip(HOUR_MS);
    await world.time.pass(15_000);
    expect(await kinds(a)).toEqual(["marker", "object"]);

    const c = await world.add("c");
    await a.join([b, c]);
    await world.time.pass(SCANNED_MS);

    expect([await a.read("k"), await b.read("k"), await c.read("k")]).toEqual([null, "kept", "kept"]);
  });

  test("if MinIO made it, while a client's marker of the same time travels", async () => {
    const { world, source, archive } = await archived();
    await source.put("long", "not expired");
    await world.time.pass(1_000);
    await source.replicateTo(archive, { enables: [] });
    await source.put("own", "gone");
    await world.time.pass(SCANNED_MS);

    // The rules stand still, as after a takeover, and the markers say nothing of their origin.
    const document = `<LifecycleConfiguration><Rule><Status>Enabled</Status>${EXPIRE_SHORT}</Rule></LifecycleConfiguration>`;
    const { buckets, store, rng } = source.server.objects;
    await source.do(buckets.setDocument({ name: BUCKET }, "lifecycle", Buffer.from(document)));
    await world.time.pass(10);
    for (const key of ["k", "long"]) {
      const decide = () => ({ kind: "delete-marker", versionId: rng.uuid() }) as const;
      await source.do(
        store.commit({ bucket: BUCKET, key, reads: "latest", decide, signal: new AbortController().signal }),
      );
    }
    await source.delete("own");
    await source.replicateTo(archive);
    await world.time.pass(2_000);
    await source.setLifecycle();
    await resync(source);
    await world.time.pass(SCANNED_MS);

    expect([await archive.read("k"), await archive.read("long"), await archive.read("own")]).toEqual([
      "kept",
      null,
      null,
    ]);
  });
});

test("lifecycle's marker does not hide a newer version that was still on its way", async () => {
  const { world, source, archive } = await archived();
  world.cut(source, archive);
  await source.put("k", "newer, and long");
  await source.putParts("parts", [Buffer.from("newer, and long")]);
  await world.skip(-10);
  await archive.put("parts", "old");
  await world.skip(1_000);
  await archive.setLifecycle(EXPIRE_SHORT);
  await world.time.pass(2_000);
  expect(await kinds(archive)).toEqual(["marker", "object", "marker", "object"]);

  world.network.mendAll();
  await world.time.pass(5_000);

  expect([await archive.read("k"), await archive.read("parts")]).toEqual(["newer, and long", "newer, and long"]);
});

test("a read is not served by a target if lifecycle may have removed the version here", async () => {
  const { world, a, b, c } = await three("rules");
  c.stop();
  await b.put("k", "short");
  await b.put("folder/");
  await world.time.pass(2_000);
  await a.setLifecycle(EXPIRE_SHORT);
  expect(await a.read("k")).toBeNull();
  await world.time.pass(2_000);
  expect([await a.versions("folder/"), await a.read("folder/")]).toEqual([[], null]);

  world.network.cut(b, a);
  await b.put("fresh", "not expired");
  expect(await a.read("fresh")).toBe("not expired");

  await a.setLifecycle();
  expect(await a.read("folder/")).toBeNull();
});

describe("a delete that overtakes its version", () => {
  /** `a` has sent the version to `b` only and is down. `b` has deleted it, and has told `c`. */
  async function overtaken(kind: "sites" | "rules", how: "marker" | "purge") {
    const { world, a, b, c } = await three(kind);
    await c.setLifecycle(LONE_MARKERS);
    world.network.cut(a, c);
    const id = await a.put("k", "secret");
    await world.time.pass(1_000);

    a.stop();
    await b.delete("k", how === "purge" ? id : undefined);
    await world.time.pass(5_000);
    expect(await c.entries("k")).toHaveLength(1);
    return { world, a, b, c };
  }

  /** The second hour lets a pass follow the reports of the first. */
  async function passTwoHours(world: World): Promise<void> {
    await world.skip(1.1 * HOUR_MS);
    await world.time.pass(REPORTED_MS);
    await world.skip(1.1 * HOUR_MS);
    await world.time.pass(15_000);
  }

  test.each(["marker", "purge"] as const)("is kept as a %s while any site may have the version", async (how) => {
    const { world, a, b, c } = await overtaken("sites", how);
    await passTwoHours(world);

    // `a` responds again, but cannot send yet, and does not hear of the delete.
    world.network.cut(b, a);
    await a.resume();
    await passTwoHours(world);
    expect(await c.entries("k")).toHaveLength(1);

    world.network.mend(a, c);
    await world.time.pass(REPORTED_MS);
    expect([await c.read("k"), (await a.lag(c)).pending.count]).toEqual([null, 0]);
  });

  test("holds if a client makes it by id, unless the version may be locked", async () => {
    const { world, a, b } = await three("sites");
    world.network.cut(a, b);
    const single = await a.put("k");
    const ofBatch = [await a.put("k"), await a.put("k")];
    await b.delete("k", single);
    const objects = ofBatch.map((id) => `<Object><Key>k</Key><VersionId>${id}</VersionId></Object>`);
    const xml = `<Delete>${objects.join("")}</Delete>`;
    await b.call("POST", "", { query: { delete: "" }, headers: md5Header(xml), body: Buffer.from(xml) });

    await b.put("folder/");
    await b.delete("folder/", ZERO_ID);
    expect(await b.read("folder/")).toBe("");
    await b.delete("folder/");

    await b.putXml("", { "object-lock": "" }, OBJECT_LOCK);
    await b.delete("k", await a.put("k", "may be locked"));
    world.network.mendAll();
    await world.time.pass(5_000);

    for (const site of world.sites)
      expect([await kinds(site), await site.read("k")]).toEqual([["object"], "may be locked"]);
  });

  test("is sent after the version by a bucket that learns of it late", async () => {
    const { world, a, b, c } = await overtaken("rules", "marker");
    await passTwoHours(world);
    expect(await c.entries("k")).toEqual([]);

    world.network.mendAll();
    world.network.cut(b, a);
    await a.resume();
    await world.time.pass(5_000);
    world.network.mendAll();
    await world.time.pass(REPORTED_MS);

    expect([await kinds(c), await c.read("k")]).toEqual([["marker", "object"], null]);
  });

  test("is sent ahead of a version that the target had removed together with it", async () => {
    const { world, source, archive, id } = await archived();
    await archive.setLifecycle(NONCURRENT, LONE_MARKERS);
    await source.delete("k");
    await world.time.pass(1_000);
    await world.skip(49 * HOUR_MS);
    await world.time.pass(15_000);
    expect(await archive.entries("k")).toEqual([]);

    await source.tag("k", id, "sends the version again");

    expect(await servedWithin(world, archive, 5_000)).toEqual([null]);
    expect(await source.isInSync()).toBe(true);
  });
});

test("a lone marker and a tombstone go once all sites are in sync", async () => {
  const { world, a, b } = await three("sites");
  await b.setLifecycle(LONE_MARKERS);
  await a.delete("k");
  await a.delete("purged", await a.put("purged"));
  await world.time.pass(5_000);
  expect([await kinds(b), (await b.entries("purged")).length]).toEqual([["marker"], 1]);

  for (let hour = 0; hour < 2; hour++) {
    await world.skip(1.1 * HOUR_MS);
    await world.time.pass(REPORTED_MS);
  }

  expect([await b.entries("k"), await b.entries("purged"), await kinds(a)]).toEqual([[], [], ["marker"]]);
});
