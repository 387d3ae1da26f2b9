/** Races between pools, each as one order of calls (docs/internals/special-cases.md §6). */
import { expect, test } from "bun:test";
import { isLeafPath } from "#domain/iam/iam-state.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { resolveDoubt } from "#store/erasure/protocol/resolve-doubt.ts";
import type { NameRequest } from "#store/storage/drive/drive.ts";
import { ESCAPED } from "#store/storage/drive/key-path.ts";
import { SYSTEM_BUCKET } from "#store/storage/drive/paths.ts";
import { listRequest, putBytes } from "../simulated-store.ts";
import { DELAYED, key, LOST, PATH, Race, REFUSED, UNANSWERED } from "./race.ts";
import { ALL, TwoPools } from "./two-pools.ts";

/** The drives of a node in each pool, with three nodes. */
const NODE_1 = [1, 2];
const NODE_2 = [3, 4];
const FIRST_ID = "00000000-0000-4000-8000-000000000001";

test("a slow PUT to another pool does not return after a DELETE that did not see it", async () => {
  const at = await TwoPools.open();
  at.aim(1, 1);
  at.aim(2, 0);
  const slowPut = at.in(1).disturb(1, "commit", ALL, DELAYED);
  await at.put(1);
  await at.put(2);
  const slowDelete = at.in(0).disturb(3, "commit", ALL, DELAYED);
  await at.run(at.clients.remove({ node: 3, key }));
  await slowPut();
  await at.get(4);
  await slowDelete();
  await at.get(4);
  at.expect("ok ok ok 1 0");
});

test("a PUT to another pool does not wait for its clock to reach the stamp of a marked version", async () => {
  const hasMarks = true;
  const at = await TwoPools.open(4, 2, hasMarks);
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1);
  // The key has its mark now, so this write leaves no fence in the second pool that would raise the next stamp.
  at.all.node(1).clock.aheadMs = 60_000;
  await at.put(1);
  await at.put(2);
  await at.get(3);
  at.expect("ok ok ok 3");
});

test("a GET that races with the DELETE of a key with a shadowed copy does not serve that copy", async () => {
  const at = await TwoPools.open();
  await at.shadow();
  const slow = at.in(1).disturb(2, "read", ALL, DELAYED);
  await at.run(at.clients.get({ node: 2, key }));
  await at.run(at.clients.remove({ node: 3, key }));
  await slow();
  at.expect("ok ok 0 ok");
});

test.each(["null", "error"])(
  "a condition is not refused for a shadowed copy that a DELETE uncovers: %s",
  async (by) => {
    const at = await TwoPools.open();
    await at.shadow();
    const slow = at.in(1).disturb(2, "read", ALL, DELAYED);
    const seen: string[] = [];
    const commit = at.all.store(2).pools.commit({
      bucket: PATH.bucket,
      key,
      reads: "latest",
      signal: new AbortController().signal,
      decide: (current) => {
        seen.push(current?.metaUsr.get("content") ?? "absent");
        if (by === "error") throw new Error("refused");
        return null;
      },
    });
    await at.run(commit.catch(String));
    await at.run(at.clients.remove({ node: 3, key }));
    await slow();
    expect(seen).toEqual(["1", "absent"]);
  },
);

test("a create that half of the drives accepted is not finished after a create in another pool", async () => {
  const at = await TwoPools.open();
  at.aim(1, 0);
  at.aim(2, 1);
  const local = at.in(0).disturb(1, "commit", [1, 2], DELAYED);
  at.disturb(1, "commit", [3, 4], LOST);
  await at.put(1, { over: 0 });
  const fence = at.disturb(2, "fence", ALL, DELAYED);
  await at.put(2, { over: 0 });
  await local();
  const offline = at.disturb(2, "all", [4], REFUSED);
  await fence();
  await offline();
  const gone = at.disturb(3, "all", [4], REFUSED);
  await at.run(resolveDoubt(at.set(3), PATH));
  await gone();
  expect((await at.versionsByPool()).reduce((sum, count) => sum + count)).toBe(1);
});

test("a removal that few drives accepted is finished only after it has fenced out a conditional PUT", async () => {
  const at = await TwoPools.open(6);
  const six = [...ALL, 5, 6];
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1);
  const local = at.in(0).disturb(1, "commit", [1, 2], DELAYED);
  at.disturb(1, "commit", [3, 4, 5, 6], LOST);
  await at.run(at.clients.remove({ node: 1, key }));
  const commit = at.in(1).disturb(2, "commit", six, DELAYED);
  const fence = at.in(0).disturb(2, "fence", six, DELAYED);
  await at.put(2, { over: 1 });
  await local();
  await fence();
  const offline = at.disturb(3, "all", [5, 6], REFUSED);
  await at.run(resolveDoubt(at.set(3), PATH));
  await offline();
  await at.get(4);
  await commit();
  await at.get(4);
  at.expect("ok unknown refused 0 0");
});

test.each([
  ["the older one was rolled forward", true],
  ["the older one never arrived", false],
])("of two changes in doubt in two pools, one takes effect if %s", async (_, arrives) => {
  const at = await TwoPools.open(3, 4);
  const resolve = async (pool: number, offline: readonly (readonly number[])[]): Promise<void> => {
    const ends = offline.map((drives, one) => at.in(one).disturb(3, "all", drives, REFUSED));
    await at.run(resolveDoubt(at.in(pool).set(3), PATH));
    for (const end of ends) await end();
  };
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1);
  await at.run(at.clients.put({ node: 2, key }, 900, { isVersioned: true }));
  // The DELETE reaches node 1 after a DELETE in pool 1, which has read its version, has fenced the others.
  const removal = at.in(0).disturb(1, "commit", [1, 2], DELAYED);
  at.disturb(1, "commit", [3, 4, 5, 6], LOST);
  await at.run(at.clients.remove({ node: 1, key }));
  at.disturb(2, "fence", [1, 2], LOST);
  at.in(1).disturb(2, "commit", [1, 2, 5, 6], LOST);
  await at.run(at.clients.remove({ node: 2, key }, FIRST_ID));
  for (const pool of [0, 1]) for (const node of [1, 2]) at.in(pool).disturb(node, "fence", [1, 2, 3, 4, 5, 6], LOST);
  if (arrives) {
    await removal();
    await resolve(0, [NODE_2, NODE_2]);
  }
  await resolve(1, [[], NODE_1]);
  await resolve(1, []);
  expect(await at.versionsByPool(3)).toEqual(arrives ? [0, 1] : [1, 0]);
});

test("a patch that one drive took is not rolled forward after the removal of a version that it read", async () => {
  const at = await Race.start({ nodes: 3, parity: 1 });
  const { all } = at;
  await at.run(at.clients.put({ node: 1, key }, 900, { isVersioned: true }));
  at.disturb(1, "commit", [2, 3], LOST);
  await at.run(at.clients.tag({ node: 1, key }, 7));
  all.node(1).kill();
  await all.time.finish(at.clients.remove({ node: 2, key }));
  await at.restart(2);
  all.node(3).kill();
  await all.time.finish(all.node(1).start());
  await all.time.pass(2_000);
  expect(await all.time.finish(resolveDoubt(at.set(2), PATH))).toBe("waiting");
});

test.each(["a patch", "a delete marker", "a Complete"] as const)("%s fences the other pool", async (what) => {
  const at = await TwoPools.open();
  at.aim(1, 0);
  at.aim(2, 1);
  await at.put(1);
  const slow = at.in(1).disturb(2, "commit", ALL, DELAYED);
  await at.put(2, { over: 1 });
  // Without its fence, the slow PUT would commit on a condition that was read before this change.
  const doing = { node: 1, key };
  if (what === "a patch") await at.run(at.clients.tag(doing, 7));
  else await at.run(what === "a Complete" ? at.clients.upload(doing, 1, [9_000, 900]) : at.clients.mark(doing));
  const { pools } = at.all.store(3);
  const before = await at.all.time.finish(pools.locate(PATH));
  await slow();
  const after = await at.all.time.finish(pools.locate(PATH));
  const [own, other] = before.pools.map(({ reading }) => reading.highest);
  expect(other).toBe(own as bigint);
  expect(after.versions[0]?.set.poolIndex).toBe(what === "a patch" ? 1 : 0);
});

test.each([
  ["four nodes", 4, 2],
  ["one node", 1, 8],
])("%s: a writer drops the copy that it has shadowed", async (_, nodes, drivesEach) => {
  const at = await TwoPools.open(nodes, drivesEach);
  at.aim(1, 0);
  await at.put(1);
  at.aim(1, 1);
  await at.put(1);
  expect(await at.versionsByPool()).toEqual([0, 1]);
  at.aim(1, 0);
  await at.run(at.clients.upload({ node: 1, key }, 1, [9_000, 900]));
  expect(await at.versionsByPool()).toEqual([1, 0]);
});

test("one node: a write whose outcome is unknown does not land in another pool after a DELETE", async () => {
  const at = await TwoPools.open(1, 8);
  const late: (() => Promise<unknown>)[] = [];
  at.aim(1, 1);
  const end = at.in(1).disturb(1, "commit", ALL, (deliver) => {
    late.push(deliver);
    return LOST(deliver, Promise.resolve());
  });
  await at.put(1);
  await end();
  at.aim(1, 0);
  await at.put(1);
  await at.run(Promise.all(late.map((deliver) => deliver())));
  expect(await at.versionsByPool()).toEqual([1, 0]);
});

test("a drive that hangs in the other pool does not delay a write", async () => {
  const at = await TwoPools.open();
  at.aim(1, 0);
  at.in(1).disturb(1, "fence", [4], DELAYED);
  await at.put(1);
  at.expect("ok");
});

test.each(["", "/"])(
  "a listing shows a key that changes its pool meanwhile, with the delimiter '%s'",
  async (delimiter) => {
    const at = await TwoPools.open();
    const put = (name: string): Promise<void> => at.run(at.clients.put({ node: 1, key: name }, 900));
    at.aim(1, 0);
    for (const name of ["a", "b/moved", "c", "d"]) await put(name);
    // Pool 1 is read at once, and pool 0 after the key has left it.
    const slow = [at.in(0).disturb(2, "list", ALL, DELAYED), at.disturb(2, "readNames", ALL, DELAYED)];
    const listing = at.all.store(2).pools.list(listRequest({ delimiter, limit: 2 }));
    await at.run(listing);
    at.aim(1, 1);
    await put("b/moved");
    for (const end of slow) await end();
    const { entries, commonPrefixes, isTruncated, next } = await at.all.time.finish(listing);
    const moved = delimiter === "" ? "b/moved" : "b/";
    expect([...entries.map((entry) => entry.key), ...commonPrefixes, isTruncated, next]).toEqual([
      "a",
      moved,
      true,
      moved,
    ]);
  },
);

const USERS = "config/iam/users/";
const ANNA = `${USERS}anna/identity.json`;

/** Lists USERS on node 2, which reads pool 1 at once, and pool 0 after ANNA has left it. */
async function listDuringMove(
  at: TwoPools,
  isLeaf: ((path: string) => boolean) | undefined,
): Promise<readonly string[]> {
  const { pools } = at.all.store(1);
  at.aim(1, 0);
  await at.run(pools.writeDocument(ANNA, Buffer.from("{}")));

  // Escaped keys are listed first, and waiting for those would delay the walk in pool 1 too.
  const slow = at
    .in(0)
    .disturb(2, "readNames", ALL, (deliver, ended, given) =>
      (given?.[0] as NameRequest | undefined)?.path === ESCAPED ? deliver() : DELAYED(deliver, ended),
    );
  const listing = at.all.store(2).pools.listDocuments(USERS, isLeaf);
  await at.run(listing);

  at.aim(1, 1);
  await at.run(moveKey(pools, { bucket: SYSTEM_BUCKET, path: ANNA }, at.set(1), { pace: () => Promise.resolve() }));
  await at.run(pools.writeDocument("config/other", Buffer.from("{}")));
  await at.run(pools.removeDocument("config/other"));
  await slow();
  return await at.all.time.finish(listing);
}

test.each([
  ["in order", undefined, ANNA],
  ["down to the identities", isLeafPath, ANNA],
  ["of one level", () => true, `${USERS}anna`],
])("a listing of documents %s shows one that is moved meanwhile", async (_, isLeaf, shown) => {
  expect(await listDuringMove(await TwoPools.open(), isLeaf)).toEqual([shown]);
});

test("a listing of documents is made again if the drives do not know what was moved meanwhile", async () => {
  const at = await TwoPools.open();
  let calls = 0;
  // Without a token from the first call, a drive cannot respond to the second.
  at.in(0).disturb(2, "removals", ALL, (deliver, ended) =>
    ++calls <= ALL.length ? REFUSED(deliver, ended) : deliver(),
  );
  expect(await listDuringMove(at, isLeafPath)).toContain(ANNA);
});

test("a long listing of documents collects the removals on its way, and keeps those of its beginning", async () => {
  const at = await TwoPools.open();
  const deep = `${USERS}${"a/".repeat(40)}identity.json`;
  at.aim(1, 1);
  await at.run(at.all.store(1).pools.writeDocument(deep, Buffer.from("{}")));

  let calls = 0;
  at.in(1).disturb(2, "removals", [1], (deliver) => {
    calls++;
    return deliver();
  });
  expect(await listDuringMove(at, isLeafPath)).toEqual(expect.arrayContaining([ANNA, deep]));
  expect(calls).toBe(4);
});

test.each(["remove", "tag", "mark"] as const)(
  "three nodes: a node that dies in a %s leaves the key usable",
  async (what) => {
    const at = await TwoPools.open(3, 4);
    const { all, clients } = at;
    at.aim(1, 0);
    await at.put(1);
    // The change reaches nodes 1 and 2, so it may have been acknowledged. A delete marker needs a third node for that.
    at.in(0).disturb(1, "commit", [5, 6], LOST);
    at.disturb(1, "settle", [1, 2, 3, 4], LOST);
    at.disturb(1, "commit", [1, 2], UNANSWERED);
    const doing = { node: 1, key };
    await at.run(what === "tag" ? clients.tag(doing, 7) : clients[what](doing));
    all.node(1).kill();
    const { pools } = all.store(3);
    expect((await all.time.finish(pools.list(listRequest()))).entries).toHaveLength(what === "remove" ? 0 : 1);
    await all.time.finish(putBytes(pools, key, Buffer.from("new")));
  },
);
