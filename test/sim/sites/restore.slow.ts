/** Sites that come back from a backup, with empty drives, or after their removal. */
import { expect, test } from "bun:test";
import { messageOf } from "#base/core/message-of.ts";
import { IS_LONG } from "../../support/long-form.ts";
import type { Deployment } from "./deployment.ts";
import { World } from "./world.ts";

/** By then the sites have compared their records twice. */
const COMPARED_MS = 25_000;
const FATES = IS_LONG ? ["made again", "removed"] : ["made again"];

test.each(FATES)("a bucket that was %s since the backup gets no deleted version back", async (fate) => {
  const listing = fate === "removed" ? null : [];
  const world = new World();
  const a = await world.addWithBucket("a");
  const b = await world.add("b");
  const id = await a.put("secret", "deleted");

  // At the time of the backup a third site lacks the bucket, so its record is not confirmed.
  const c = await world.add("c");
  await a.join([b, c]);
  c.stop();
  await world.time.pass(COMPARED_MS);
  const backup = b.cluster.nodes.map(({ disk }) => disk.fork(1));
  await a.expel(c);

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

test.each([
  ["a", 2],
  ["b", 2],
  ["a", 3],
])(
  "a version of %s stays deleted if its bucket is removed while b is down for a restore, with %i sites",
  async (writer, sites) => {
    const world = new World();
    const a = await world.addWithBucket("a");
    const b = await world.add("b");
    await a.join(sites === 2 ? [b] : [b, await world.add("c")]);
    await world.time.pass(COMPARED_MS);

    const id = await (writer === "a" ? a : b).put("secret", "deleted");
    await world.time.pass(COMPARED_MS);
    const backup = b.cluster.nodes.map(({ disk }) => disk.fork(1));
    await a.delete("secret", id);
    await world.time.pass(COMPARED_MS);

    b.stop();
    await a.call("DELETE", "");
    for (const [at, node] of b.cluster.nodes.entries()) node.disk = backup[at] ?? node.disk;
    await b.resume();
    await world.time.pass(2 * COMPARED_MS);

    expect([await a.list(), await b.read("secret")]).toEqual([null, "deleted"]);
    expect(world.log().join()).toContain("this site has it from a backup");
    world.end();
  },
);

test("a site that starts with empty drives is not added until its predecessor is removed", async () => {
  const world = new World();
  const a = await world.add("a");
  const lost = await world.add("b");
  await a.join([lost]);
  lost.stop();

  const empty = await world.add("b");
  expect(await a.join([empty]).catch(messageOf)).toContain("mc admin replicate rm SITE b --force");
  world.end();
});

test("a removed site does not bring back what was revoked since, also through a site that it never knew", async () => {
  const world = new World();
  const a = await world.add("a");
  const b = await world.add("b");
  const anna = { accessKey: "anna", secretKey: "secret-of-anna" };
  for (const accessKey of ["anna", "fired"])
    await a.admin("PUT", "add-user", { query: { accessKey }, sealed: { secretKey: anna.secretKey } });

  const body = Buffer.from("Action=AssumeRole&Version=2011-06-15");
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  await a.do(a.clientOf(anna).call({ method: "POST", path: "/", headers, body }));
  await a.join([b]);
  await world.time.pass(COMPARED_MS);

  const revoke = async (site: Deployment): Promise<void> => {
    await site.admin("DELETE", "remove-user", { query: { accessKey: "fired" } });
    await site.admin("POST", "revoke-tokens/builtin", { query: { user: "anna", fullRevoke: "true" } });
  };
  const refusal = 'user "fired" is only on b; a session of "anna" is only on b.';
  await a.expel(b);
  await revoke(a);
  expect(await a.join([b]).catch(messageOf)).toContain(refusal);

  const c = await world.add("c");
  await a.join([c]);
  await world.time.pass(COMPARED_MS);
  await c.expel(a);
  expect(await c.join([b]).catch(messageOf)).toContain(refusal);

  await revoke(b);
  await c.join([b]);
  world.end();
});
