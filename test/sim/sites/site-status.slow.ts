/** What `sherd status` says about sites that are being set up, have lost versions, or have a slow node. */
import { expect, test } from "bun:test";
import { STATUS_SUMMARY, type StatusSummary } from "#base/observe/status/status-summary.ts";
import type { Deployment } from "./deployment.ts";
import { World } from "./world.ts";

const COMPARED_MS = 40_000;

async function summaryOf(site: Deployment): Promise<StatusSummary> {
  return STATUS_SUMMARY.parse(JSON.parse((await site.admin("GET", "sherd/summary")).body.toString()));
}

async function problemsOf(site: Deployment): Promise<string> {
  const { problems } = await summaryOf(site);
  return problems.map(({ text, action }) => `${text} ${action}`).join("\n");
}

test("both sites report the versions that a restored site lacks, until a resync", async () => {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  await a.join([b]);
  await world.time.pass(COMPARED_MS);

  const backup = b.cluster.nodes.map(({ disk }) => disk.fork(1));
  await a.put("after-the-backup", "x");
  await world.time.pass(COMPARED_MS);
  expect([await problemsOf(a), await problemsOf(b)]).toEqual(["", ""]);

  b.stop();
  for (const [at, node] of b.cluster.nodes.entries()) node.disk = backup[at] ?? node.disk;
  await b.resume();
  await world.time.pass(COMPARED_MS);
  expect(await problemsOf(a)).toMatch(/1 version.*mc admin replicate resync start/);
  expect(await problemsOf(b)).toMatch(/1 version.*mc admin replicate resync start a b/);

  await a.resync(b);
  await world.time.pass(COMPARED_MS);
  expect([await problemsOf(a), await problemsOf(b)]).toEqual(["", ""]);
  world.end();
});

test.each(["stays without the bucket", "goes down"])("a new site is being set up, unless it %s", async (fate) => {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  await a.put("key", "x");

  // The new site cannot pull the list of buckets.
  world.network.middlebox = ({ from }, deliver) => (from === b.name ? Promise.reject(new Error("reset")) : deliver());
  await a.join([b]);
  await world.time.pass(15_000);
  expect(await problemsOf(a)).toBe("");
  expect((await summaryOf(a)).notes.join()).toContain("is being set up");
  expect(world.log().join()).not.toContain("replication target offline");

  if (fate === "goes down") b.stop();
  else await world.skip(600_000);
  await world.time.pass(COMPARED_MS);
  expect(await problemsOf(a)).toContain("is offline");
  expect(world.log().join()).toContain("replication target offline");
  world.end();
});

test.each([
  ["returns errors", false, ["failing"]],
  ["is on a node with late heartbeats", true, []],
])("the status blames a drive that %s only if the drive is at fault", async (_, isUnresponsive, expected) => {
  const world = new World();
  const site = await world.addWithBucket("a");
  await world.time.pass(COMPARED_MS);

  // This is how a RemoteDrive shows both cases.
  const drive = site.cluster.store(1).pools.activeSets[0]?.drives[1];
  Object.defineProperties(drive, { state: { value: "suspect" }, isUnresponsive: { value: isUnresponsive } });

  const { drives } = await summaryOf(site);
  expect(drives.map(({ state }): string => state)).toEqual(expected);
  world.end();
});
