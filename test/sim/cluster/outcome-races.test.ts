/** Races in which a writer that missed its quorum could mistake what became of its write. */
import { test } from "bun:test";
import { resolveDoubt } from "#store/erasure/protocol/resolve-doubt.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { DELAYED, key, LOST, PATH, Race, REFUSED } from "./race.ts";

test("of two PUTs with If-None-Match, one that was rolled back is not acknowledged", async () => {
  const at = await Race.start({ isEmpty: true });
  const timeout = at.disturb(1, "commit", [2, 3], LOST);
  const fence = at.disturb(1, "fence", [4], DELAYED);
  await at.put(1, { over: 0 });
  await timeout();

  // Drive 1 has told the first writer that it has the put. It is rolled back there, and a tag settles it on drive 4.
  at.disturb(2, "all", [4], REFUSED);
  await at.put(2, { over: 0 });
  await at.run(at.clients.tag({ node: 3, key }, 7));
  await fence();
  await at.get(3);
  at.expect("refused ok ok 2", "failed ok ok 2", "unknown ok ok 2");
});

test("a PUT that a client has read and deleted is not written a second time", async () => {
  const at = await Race.start();
  const commit = at.disturb(1, "commit", [3, 4], DELAYED);
  await at.put(1);

  // A reader rolls the put forward on drive 3, which then misses the SETTLE and the removal.
  const missed = at.disturb(2, "settle", [3], REFUSED);
  await at.get(2, [4]);
  const away = at.disturb(4, "all", [3], REFUSED);
  await at.run(at.clients.remove({ node: 4, key }, "null", false));
  await Promise.all([await missed(), await away()]);
  await at.run(resolveDoubt(at.set(4), PATH));
  await at.restart(2);
  await at.get(3);

  await commit();
  await at.get(3);
  at.expect("ok ok 2 ok 0 0", "ok unknown 2 ok 0 0");
});

test("a conditional PUT and a conditional DELETE of one version do not both succeed on 4+4 drives", async () => {
  const at = await Race.start({ nodes: 8, parity: 4, isEmpty: true });
  const missed = at.disturb(1, "commit", [6, 7, 8], REFUSED);
  await at.put(1);
  await missed();

  // Drives 1 and 2 accept the removal, and 6 and 7 count for it. Another request raises the promises of 3, 4 and 5.
  at.disturb(1, "commit", [3, 4, 5], REFUSED);
  const removal = at.disturb(1, "commit", [8], DELAYED);
  await at.run(at.clients.removeIf({ node: 1, key }, 1));
  const { drives, resources } = at.set(5);
  for (const drive of drives.slice(2, 5)) await at.run((drive as Drive).fence(PATH, resources.stamps.above(0n)));

  at.disturb(2, "commit", [8], REFUSED);
  await at.put(2, { over: 1 });
  await removal();
  await at.get(3);
  at.expect("ok ok refused 0", "ok refused ok 2", "ok unknown refused 0", "ok unknown ok 2");
});
