/** Calls that make or remove a bucket are late or lost. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { listRequest } from "../simulated-store.ts";
import { DELAYED, key, PATH, Race, REFUSED, UNANSWERED } from "./race.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false, hasIndex: true };

test("a removal that the drives refuse leaves the keys of the bucket in their indexes", async () => {
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, FOUR));
  const { time } = at.all;
  const deliver = at.disturb(1, "removeBucket", [1, 2, 3, 4], DELAYED);
  const removing = (at.all.node(1).process as NodeProcess).catalog.remove("bucket");
  await at.run(removing);

  await at.put(2);
  for (const { number } of at.all.nodes) await time.finish(at.all.store(number).flush());
  await deliver();
  expect(await time.finish(removing)).toBe("not-empty");

  await at.get(3);
  at.expect("ok 1");
  const { entries } = await time.finish(at.all.store(3).pools.list(listRequest()));
  expect(entries).toMatchObject([{ key }]);
});

test("a removal that was interrupted after the directories can be repeated", async () => {
  const all = await SimulatedCluster.start(loadCodec(), 1, FOUR);
  const { pools } = all.store(1);
  await all.time.finish(pools.removeBucket("bucket"));

  expect(await all.time.finish(pools.removeBucket("bucket"))).toBe("gone");
});

test("a drive that has removed a bucket and missed its new creation gets its keys", async () => {
  const at = new Race(await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, hasMaintenance: true }));
  const { time } = at.all;
  const { catalog } = at.all.node(1).process as NodeProcess;
  await time.finish(catalog.remove("bucket"));

  const reconnect = at.disturb(1, "makeBucket", [4], REFUSED);
  await time.finish(catalog.create("bucket"));
  await reconnect();

  await at.put(1);
  await time.pass(20_000);

  const state = await time.finish((at.set(4).drives[3] as Drive).read(PATH));
  expect(state.ok && state.value.meta !== null).toBe(true);
});

test("a drive keeps its bucket while the delete of a key may be rolled back", async () => {
  const at = await Race.start({ nodes: 6, isEmpty: true });
  const { time } = at.all;
  const deliver = at.disturb(1, "removeBucket", [1, 2, 3, 4, 5, 6], DELAYED);
  const removing = (at.all.node(1).process as NodeProcess).catalog.remove("bucket");
  await at.run(removing);

  await at.put(2);
  at.disturb(2, "commit", [4, 5, 6], REFUSED);
  const rollBack = at.disturb(2, "rollBack", [1, 2, 3], DELAYED);
  await at.run(at.clients.remove({ node: 2, key }));

  await deliver();
  await rollBack();
  await time.finish(removing);

  await at.get(3);
  at.expect("ok failed 1", "ok unknown 1");
});

test("a delete that nobody settles does not keep its bucket", async () => {
  const at = await Race.start();
  at.disturb(2, "commit", [1, 2, 3, 4], UNANSWERED);
  await at.run(at.clients.remove({ node: 2, key }));

  const { catalog } = at.all.node(1).process as NodeProcess;
  expect(await at.all.time.finish(catalog.remove("bucket"))).toBe("gone");
});

test.each([0, 1])("a bucket is still listed after its removal has failed on set %d", async (failing) => {
  const all = await SimulatedCluster.start(loadCodec(), 1, { ...FOUR, drivesEach: 2, sets: 2 });
  const at = Object.assign(new Race(all), { set: () => all.store(1).pools.activeSets[failing] });
  at.disturb(1, "removeBucket", [1, 2, 3, 4], REFUSED);
  await all.time.finish((all.node(1).process as NodeProcess).catalog.remove("bucket").catch(String));

  const { catalog } = all.node(2).process as NodeProcess;
  expect(await all.time.finish(catalog.readCurrent("bucket"))).not.toBeNull();
  expect(await all.time.finish(Array.fromAsync(catalog.list()))).toMatchObject([{ name: "bucket" }]);
});
