/**
 * What features have counted for a bucket goes with it. `make test SUITE=sim-weeks` looks for everything else that
 * stays.
 */
import { expect, test } from "bun:test";
import { rejectionOf } from "../rejection-of.ts";
import { BUCKET } from "./site.ts";
import { World } from "./world.ts";

test("a deleted bucket leaves no counts of replicas, proxied reads or failed transitions", async () => {
  const world = new World();
  const source = await world.addWithBucket("source");
  const target = await world.addWithBucket("target");
  await source.setRule(await source.setTarget(target), "Enabled", ["DeleteReplication"]);

  const versionId = await source.put("key", "content");
  await source.read("missing");
  const { failures } = source.parts.tiers.work;
  failures.failed({ bucket: BUCKET, key: "key" }, 0, "the tier is down");
  await world.time.pass(2_000);

  const remembered = async (): Promise<number[]> => [
    (await target.do(target.server.replicator.status.facts(false))).received.length,
    source.server.replicator.proxied.size,
    (await source.do(failures.ofAllNodes(null))).size,
  ];
  expect(await remembered()).toEqual([1, 1, 1]);

  await source.delete("key", versionId);
  await world.time.pass(2_000);
  for (const site of [source, target]) await site.call("DELETE", "");
  await world.time.pass(10_000);
  expect(await remembered()).toEqual([0, 0, 0]);
  world.end();
});

test("a bucket whose deletes wait for an offline site is refused with the name of that site", async () => {
  const world = new World();
  const berlin = await world.addWithBucket("berlin");
  const paris = await world.add("paris");
  await berlin.join([paris]);
  const versionId = await berlin.put("key", "content");
  await world.time.pass(15_000);

  world.cut(berlin, paris);
  await berlin.delete("key", versionId);
  const refusal = String(await rejectionOf(berlin.call("DELETE", "")));

  expect(refusal).toMatch(/The site \S*paris\S* is offline/);
  expect(refusal).not.toContain("rules");
  world.end();
});
