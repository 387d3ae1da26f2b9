/** A site that is restored from a backup undoes no removal of a bucket on the others. */
import { expect, test } from "bun:test";
import { World } from "./world.ts";

/** By then the sites have compared their records twice. */
const COMPARED_MS = 25_000;

test.each([
  ["removed", null],
  ["made again", []],
] as const)("a bucket that was %s since the backup gets no deleted version back", async (_, listing) => {
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  await a.join([b]);
  const id = await a.put("secret", "deleted");
  await world.time.pass(COMPARED_MS);
  const backup = b.cluster.nodes.map(({ disk }) => disk.fork(1));

  await a.delete("secret", id);
  await a.call("DELETE", "");
  if (listing !== null) await a.call("PUT", "");
  await world.time.pass(COMPARED_MS);

  b.stop();
  for (const [at, node] of b.cluster.nodes.entries()) node.disk = backup[at] ?? node.disk;
  await b.resume();
  await world.time.pass(COMPARED_MS);
  expect([await a.list(), await b.read("secret")]).toEqual([listing, "deleted"]);
  expect(world.log().join()).toContain("this site has it from a backup");

  await b.delete("secret", id);
  await world.time.pass(COMPARED_MS);
  expect([await a.list(), await b.list()]).toEqual([listing, listing]);
  world.end();
});
