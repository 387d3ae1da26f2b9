/** Races beside an xl.meta that cannot be read (ADR 0018). */
import { expect, test } from "bun:test";
import { present } from "#base/core/assert.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import { danglingVersions } from "#store/erasure/repair/inspect-key.ts";
import { quarantineVersions, replaceOn } from "#store/erasure/repair/quarantine-version.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodedVersion } from "#store/storage/xl-meta/xl-meta-container.ts";
import { setVersion } from "../../support/set-version.ts";
import { DELAYED, key, LOST, PATH, Race, REFUSED } from "./race.ts";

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

test("versions that share a data directory each keep it in quarantine", async () => {
  const at = await Race.start({ isEmpty: true });
  const { time } = at.all;
  const set = at.set(1);
  await at.run(at.clients.put({ node: 1, key }, 60_000));

  // Only drive 1 keeps the version, and has a second one as MinIO makes it when it copies an object onto itself.
  const { meta: bytes, stamp: prior } = present((await time.finish(readKey(set, PATH, true))).states[0], "a state");
  const shared = XlMeta.decode(present(bytes, "its xl.meta"));
  const original = decodedVersion(present(shared.find("null"), "the version"));
  setVersion(shared, { ...original, versionId: set.resources.rng.uuid() });
  for (const [position, drive] of set.drives.entries()) {
    const meta = position === 0 ? shared : XlMeta.empty();
    await time.finish(replaceOn(set, present(drive, "a drive"), PATH, { prior, meta, op: "", dataDirs: [] }));
  }

  const dangling = danglingVersions(set, await time.finish(readKey(set, PATH, true)));
  expect(await time.finish(quarantineVersions(set, PATH, dangling, at.all.store(1).pools.locks))).toBe(2);

  const files = at.all.node(1).disk.tree("/n1d1");
  expect(files.filter((path) => path.endsWith("/data/part.1"))).toHaveLength(2);
});
