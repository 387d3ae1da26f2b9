/** Races beside an xl.meta that cannot be read (ADR 0018). */
import { test } from "bun:test";
import { DELAYED, key, LOST, Race, REFUSED } from "./race.ts";

/** A second call undoes the first. */
async function flipBit(at: Race, node: number): Promise<void> {
  await at.all.time.finish(at.all.store(node).flush());
  at.all.node(node).disk.damage(`${at.set(node).drives[node - 1]?.endpoint}/bucket/${key}/xl.meta`, 40);
}

test("a drive that misreads a version does not count for its removal", async () => {
  const at = await Race.start();
  await flipBit(at, 3);

  const timeOut = at.disturb(1, "commit", [4], LOST);
  for (const call of ["fence", "rollBack"] as const) at.disturb(1, call, [4], REFUSED);
  const removing = at.clients.remove({ node: 1, key });
  await at.run(removing);
  await timeOut();
  await at.all.time.finish(removing);

  await flipBit(at, 3);
  await at.get(3);
  at.expect("ok failed 1", "ok unknown 0", "ok unknown 1");
});

test("damage on the only drive that has settled a put does not undo it", async () => {
  const at = await Race.start();
  at.disturb(1, "commit", [4], REFUSED);
  at.disturb(1, "settle", [2, 3], REFUSED);
  for (const drive of at.set(1).drives) {
    Object.assign(drive?.node ?? {}, { settle: () => Promise.resolve({ ok: true }) });
  }
  await at.put(1);

  await flipBit(at, 1);
  await at.restart(1);

  await at.get(3);
  at.expect("ok ok 2");
});

test("a put that only damaged drives could complete does not stay in doubt", async () => {
  const at = await Race.start();
  for (const node of [3, 4]) await flipBit(at, node);

  at.disturb(1, "commit", [3, 4], DELAYED);
  await at.put(1);

  await at.get(2);
  at.expect("ok unknown 1");
});

const SLOW = [6, 7, 8];

test("a version that is written while the drives are read is not taken for remains", async () => {
  const at = await Race.start({ nodes: 8, parity: 2, isEmpty: true });
  const { time } = at.all;
  await at.put(1, { isVersioned: true });
  for (const { number } of at.all.nodes) await flipBit(at, number);

  // Only the second look is delayed.
  let reads = 0;
  at.waitsForReads(1);
  const resume = at.disturb(1, "read", SLOW, (deliver, ended) =>
    ++reads > SLOW.length ? ended.then(deliver) : deliver(),
  );
  const clearing = at.all.store(1).pools.clearDamage("bucket", key, "quarantine");
  await time.pass(20);

  await time.finish(at.clients.put({ node: 2, key }, 900, { isVersioned: true }));
  await time.pass(20);
  await resume();
  await time.finish(clearing);

  await at.get(3);
  at.expect("ok ok 2");
});

test("a put replaces the damage on two of five drives, which it needs for a spare shard", async () => {
  const at = await Race.start({ nodes: 5 });
  for (const node of [4, 5]) await flipBit(at, node);

  await at.put(1);

  await at.get(2);
  at.expect("ok ok 2");
});
