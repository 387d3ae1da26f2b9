/** Slow and failing work in whole deployments: what it holds up, and what the status says of it. */
import { expect, spyOn, test } from "bun:test";
import { exitCodeOf, statusText } from "#app/cli/remote/status.ts";
import { STATUS_SUMMARY, type StatusSummary } from "#base/observe/status/status-summary.ts";
import { JOURNAL_FOLDERS } from "#features/tiers/journal.ts";
import type { Tiers } from "#features/tiers/tiers.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { md5Header } from "../../support/server.ts";
import { type Deployment, TIER } from "./deployment.ts";
import { errorResponse } from "./exchange.ts";
import { BUCKET } from "./site.ts";
import { FOUR_NODES } from "./sites.ts";
import { World } from "./world.ts";

const TO_TIER = `<Filter/><Transition><Days>0</Days><StorageClass>${TIER}</StorageClass></Transition>`;
const RESTORE = { query: { restore: "" }, body: Buffer.from("<RestoreRequest><Days>1</Days></RestoreRequest>") };

async function withTieredKeys(keys: readonly string[], shape = {}) {
  const world = new World();
  const site = await world.addWithBucket("a", shape);
  await site.addTier();
  await site.setLifecycle(TO_TIER);

  for (const key of keys) await site.put(key, key);
  await world.time.pass(3_000);
  expect(world.tier.objects.size).toBe(keys.length);
  return { world, site };
}

async function isRestored(site: Deployment, key: string): Promise<boolean> {
  return (await site.call("HEAD", key)).headers.get("x-amz-restore")?.includes("expiry-date") === true;
}

async function summaryOf(site: Deployment): Promise<StatusSummary> {
  return STATUS_SUMMARY.parse(JSON.parse((await site.admin("GET", "sherd/summary")).body.toString()));
}

/** Makes the bucket on both sites, with a rule from the first to the second. */
async function replicate(from: Deployment, to: Deployment, bucket: string): Promise<void> {
  const configure = (site: Deployment, name: string, xml: string) =>
    site.call("PUT", "", { bucket, query: { [name]: "" }, headers: md5Header(xml), body: Buffer.from(xml) });
  for (const site of [from, to]) {
    await site.call("PUT", "", { bucket });
    await configure(site, "versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  }

  const destination = `<Destination><Bucket>${await from.setTarget(to, undefined, bucket)}</Bucket></Destination>`;
  const rule = `<Rule><Status>Enabled</Status><Priority>1</Priority><Filter/>${destination}</Rule>`;
  await configure(from, "replication", `<ReplicationConfiguration>${rule}</ReplicationConfiguration>`);
}

test.each(IS_LONG ? [1, 4] : [1])(
  "a slow restore holds up no other, and no sweep repeats it: %i nodes",
  async (nodes) => {
    const slow = Array.from({ length: nodes }, (_, i) => `slow${i}`);
    const { world, site } = await withTieredKeys([...slow, "quick"], nodes === 1 ? {} : FOUR_NODES);
    let slowDownloads = 0;
    world.network.middlebox = async ({ method }, deliver) => {
      const response = await deliver();
      if (method !== "GET" || !Buffer.from(response.body).includes("slow")) return response;

      slowDownloads++;
      await world.network.sleep(15_000);
      return response;
    };

    for (const key of slow) await site.call("POST", key, RESTORE);
    await world.time.pass(1_500);
    await site.call("POST", "quick", RESTORE);
    await world.time.pass(1_000);
    expect([await isRestored(site, "slow0"), await isRestored(site, "quick")]).toEqual([false, true]);

    // A change of the tiers wakes the sweep, which is due after that time.
    site.clock.aheadMs += 600_000;
    for (const node of site.cluster.nodes) node.clock.aheadMs += 600_000;
    const sweeps = site.running.map(({ objects }) => spyOn(objects.store, "listDocuments"));
    for (const { objects } of site.running) (objects.hooks.tiers as Tiers).registry.changes.emit();
    await world.time.pass(15_000);

    expect(sweeps.flatMap(({ mock }) => mock.calls).join()).toContain(JOURNAL_FOLDERS.at(-1) as string);
    expect([await isRestored(site, "slow0"), slowDownloads]).toEqual([true, nodes]);
    world.end();
  },
);

test("the status names each stuck queue with its oldest item, until it moves again", async () => {
  const { world, site } = await withTieredKeys(["restored", "deleted"]);
  await replicate(site, await world.add("b"), "mirrored");
  world.network.middlebox = ({ to, isWrite }, deliver) =>
    to === world.tier.name || isWrite ? Promise.resolve(errorResponse(500, "InternalError")) : deliver();

  await site.call("POST", "restored", RESTORE);
  await site.delete("deleted", (await site.versions("deleted"))[0]?.versionId);
  await site.put("moved");
  await site.call("PUT", "key", { bucket: "mirrored" });
  await world.time.pass(10_000);
  expect((await summaryOf(site)).stuckQueues).toEqual([]);

  await world.time.pass(55_000);
  const summary = await summaryOf(site);
  const stuck = summary.stuckQueues.map(({ kind, length }) => `${kind} ${length}`);
  expect(stuck.sort()).toEqual(["replication 1", "restores 1", "tier-journal 1", "transitions 1"]);
  expect(summary.stuckQueues.filter(({ oldestSeconds }) => oldestSeconds < 60 || oldestSeconds > 70)).toEqual([]);
  expect(statusText(summary)).toMatch(/The restore queue is stuck with 1 version, the oldest for .*Last error: .*500/);
  expect(exitCodeOf(summary)).toBe(1);

  world.network.middlebox = null;
  await world.time.pass(20_000);
  if (IS_LONG) await world.time.pass(60_000);
  const left = (await summaryOf(site)).stuckQueues.map(({ kind }) => kind);
  expect(left.filter((kind) => IS_LONG || kind !== "replication")).toEqual([]);
  world.end();
});

test("the status names a loop that keeps failing on some node, until it works again", async () => {
  const { world, site } = await withTieredKeys([], FOUR_NODES);
  const { loops } = site.running[1]?.replicator.deps ?? expect.unreachable();
  let isBroken = true;
  const round = (): void => {
    if (isBroken) throw new Error("broken");
  };
  loops.add({ name: "injected", everyMs: 1_000, round, onFailure: () => undefined }).start();

  await world.time.pass(61_000);
  const summary = await summaryOf(site);
  expect(summary.stuckLoops).toMatchObject([{ name: "injected", nodes: [expect.any(String)], failure: "broken" }]);
  expect(exitCodeOf(summary)).toBe(1);

  isBroken = false;
  await world.time.pass(2_000);
  expect((await summaryOf(site)).stuckLoops).toEqual([]);
  world.end();
});

// These cost seconds. The contract of queues has a short form of the first.
if (IS_LONG) {
  test("versions that the target answers with 500 hold up no later one", async () => {
    const world = new World();
    const [a, b] = [await world.add("a"), await world.add("b")];
    await replicate(a, b, BUCKET);
    world.network.cut(a, b);
    for (let i = 0; i < 2_000; i++) await a.put(`bad${i}`);
    await a.put("good");

    world.network.middlebox = ({ target }, deliver) =>
      target.includes("/bad") ? Promise.resolve(errorResponse(500, "InternalError")) : deliver();
    world.network.mendAll();
    await world.time.pass(40_000);

    expect(await b.read("good")).toBe("");
    world.end();
  });

  test("the large versions of one bucket take turns with those of another", async () => {
    const world = new World();
    const [a, b] = [await world.add("a"), await world.add("b")];
    for (const bucket of ["busy", "quiet"]) await replicate(a, b, bucket);
    world.network.middlebox = async ({ isWrite }, deliver) => {
      if (!isWrite) return await deliver();
      await world.network.sleep(10_000);
      return errorResponse(400, "InvalidRequest");
    };

    const body = Buffer.alloc(1024 * 1024 + 1);
    for (let i = 0; i < 80; i++) await a.call("PUT", `key${i}`, { bucket: "busy", body });
    await world.time.pass(1_000);
    await a.call("PUT", "key", { bucket: "quiet", body });
    await world.time.pass(12_000);

    expect(world.network.sent.some(({ isWrite, target }) => isWrite && target.startsWith("/quiet/key"))).toBe(true);
    world.end();
  });
}
