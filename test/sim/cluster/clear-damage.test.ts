/** One node clears the remains of an unreadable key while another writes it. */
import { test } from "bun:test";
import { key, Race } from "./race.ts";

const SLOW = [6, 7, 8];

test("a version that is written while the drives are read is not taken for remains", async () => {
  const at = await Race.start({ nodes: 8, parity: 2, isEmpty: true });
  const { time } = at.all;
  await at.put(1, { isVersioned: true });
  for (const { number, disk } of at.all.nodes) {
    await time.finish(at.all.store(number).flush());
    disk.damage(`${at.set(number).drives[number - 1]?.endpoint}/bucket/${key}/xl.meta`, 40);
  }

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
