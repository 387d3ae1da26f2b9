/**
 * Metadata changes that race with other requests, or that drives have missed (docs/internals/special-cases.md §3, §4).
 */
import { expect, test } from "bun:test";
import { resolveDoubt } from "#store/erasure/protocol/resolve-doubt.ts";
import { DELAYED, key, LOST, PATH, Race, REFUSED } from "./race.ts";

function lastSeen(at: Race): unknown {
  return at.clients.histories.get(key)?.at(-1)?.seen;
}

test("a read that races with a refused change of metadata and an overwrite does not show the refused metadata", async () => {
  const at = await Race.start();
  // A read that begins at a drive in doubt queries all drives.
  const [first, second] = [1, 3].map((shard) => at.set(4).distribution(PATH).indexOf(shard) + 1) as [number, number];
  const others = [1, 2, 3, 4].filter((drive) => drive !== first && drive !== second);
  const commit = at.disturb(1, "commit", others, DELAYED);
  await at.run(at.clients.tag({ node: 1, key }, 7));
  at.waitsForReads(4);
  const read = at.disturb(4, "read", [second], DELAYED);
  await at.run(at.clients.get({ node: 4, key }));
  at.disturb(3, "rollBack", [second], REFUSED);
  await at.run(resolveDoubt(at.set(3), PATH));
  await at.put(2);
  await at.run(resolveDoubt(at.set(2), PATH));
  await read();
  await commit();
  await at.get(3);
  at.expect("ok ok 2 ok 2");
  expect(lastSeen(at)).toEqual({ content: 2, tag: 7, note: 0 });
});

test("a change of metadata does not undo an earlier one that half of its drives have missed", async () => {
  const at = await Race.start({ nodes: 6 });
  at.disturb(1, "commit", [5, 6], REFUSED);
  await at.run(at.clients.tag({ node: 1, key }, 7));
  at.disturb(2, "commit", [1, 2], REFUSED);
  await at.run(at.clients.tag({ node: 2, key }, 8, "note"));
  await at.get(3);
  at.expect("ok ok ok 1");
  expect(lastSeen(at)).toEqual({ content: 1, tag: 7, note: 8 });
});

test("drives that are rolled forward to a metadata change get the earlier one that they have missed", async () => {
  const at = await Race.start({ nodes: 6 });
  at.disturb(1, "commit", [5, 6], REFUSED);
  await at.run(at.clients.tag({ node: 1, key }, 7));
  at.disturb(2, "commit", [4, 5, 6], DELAYED);
  await at.run(at.clients.tag({ node: 2, key }, 8, "note"));
  await at.get(3, [4]);
  await at.get(3, [1, 2]);
  at.expect("ok ok unknown 1 1");
  expect(lastSeen(at)).toEqual({ content: 1, tag: 7, note: 8 });
});

test("a writer that rolls an unread drive forward gives it the change of metadata that it has missed", async () => {
  const at = await Race.start();
  at.disturb(1, "commit", [1], REFUSED);
  await at.run(at.clients.tag({ node: 1, key }, 7));

  at.disturb(2, "read", [1], REFUSED);
  const commit = at.disturb(2, "commit", [4], LOST);
  at.disturb(2, "fence", [4], REFUSED);
  await at.run(at.clients.tag({ node: 2, key }, 8, "note"));
  await commit();

  await at.get(3, [2]);
  at.expect("ok ok ok 1");
  expect(lastSeen(at)).toEqual({ content: 1, tag: 7, note: 8 });
});

test("a drive that has forgotten the stamp of newer metadata is not rolled forward to older ones", async () => {
  const at = await Race.start({ nodes: 3, parity: 1 });
  at.all.node(1).clock.aheadMs = 10_000;
  at.disturb(1, "commit", [2, 3], DELAYED);
  await at.run(at.clients.tag({ node: 1, key }, 7));
  const note = at.disturb(3, "all", [1], REFUSED);
  await at.run(at.clients.tag({ node: 3, key }, 8, "note"));
  await note();
  at.all.network.cut(2, 3);
  await at.restart(2);
  await at.run(resolveDoubt(at.set(2), PATH));
  at.all.network.mend(2, 3);
  await at.all.time.pass(3_000);
  await at.get(3);
  at.expect("ok unknown ok 1");
  expect(lastSeen(at)).toEqual({ content: 1, tag: 0, note: 8 });
});
