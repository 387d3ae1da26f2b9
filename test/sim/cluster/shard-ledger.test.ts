/** The ledger itself: only a later change with a quorum excuses a put that was acknowledged without a spare shard. */
import { describe, expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import type { Change, Drive } from "#store/storage/drive/drive.ts";
import { decodeVersion, encodeObjectVersionTemplate } from "#store/storage/xl-meta/xl-meta-version.ts";
import { KEY, marker, NULL_VERSION, put, remove, terms } from "../../unit/drive-contract/changes.ts";
import { ShardLedger } from "./shard-ledger.ts";

const ENDPOINTS = ["d0", "d1", "d2", "d3"];
const EARLIER = 10n;
const OWN = 20n;
const LATER = 30n;
const FENCE = 40n;
const SHORTAGE = `content ${OWN} of ${KEY.path} was acknowledged with 2 shards, and needs 3`;

/** A put of a 2+2 object, whose content is its stamp. */
function putAt(stamp: bigint): Change {
  const change = put(stamp, "tag");
  if (change.kind !== "put") throw new Error("expected a put");
  const version = decodeVersion(change.body);
  if (version.type !== 1) throw new Error("expected an object");

  const metaUsr = new Map([["content", String(stamp)]]);
  return { ...change, body: encodeObjectVersionTemplate({ ...version, metaUsr }).withIndex(1) };
}

/** Four watched drives, of which the first `shards` have the put `OWN`. The last drive lacks every version. */
async function afterPutOn(shards: number) {
  const ledger = new ShardLedger(() => [{ endpoints: ENDPOINTS }]);
  const drives = ENDPOINTS.map((id) => {
    const response = id === "d3" ? { accepted: false, reason: "missing", stamp: 0n } : { accepted: true };
    const calls = {
      commit: () => Promise.resolve(good(response)),
      commitNow: () => false,
      rollForward: () => Promise.resolve(good(true)),
      rollBack: (_: unknown, fence: bigint) => Promise.resolve(good(fence >= FENCE)),
      settle: () => Promise.resolve(good(undefined)),
    };
    return { id, endpoint: id, ...calls } as unknown as Drive;
  });
  for (const drive of drives) ledger.watch(drive, drives.length);

  const commit = (on: readonly Drive[], change: Change, stamp: bigint) =>
    Promise.all(on.map((drive) => drive.commit(KEY, change, terms(stamp))));
  await commit(drives.slice(0, shards), putAt(OWN), OWN);
  return { drives, commit, shortage: () => ledger.shortage(KEY.path, Number(OWN)) };
}

test("a put needs a spare shard", async () => {
  expect((await afterPutOn(2)).shortage()).toBe(SHORTAGE);
  expect((await afterPutOn(3)).shortage()).toBeNull();
});

const CHANGES: [string, (stamp: bigint) => Change][] = [
  ["put", putAt],
  ["delete marker", (stamp) => marker(stamp, NULL_VERSION)],
  ["patch", () => ({ kind: "patch-versions", patches: [] })],
  ["removal", () => remove()],
];

describe.each(CHANGES)("another %s", (kind, changeAt) => {
  test.each([1, 2, 3])("on %d of four drives is an excuse only with a quorum", async (count) => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives.slice(0, count), changeAt(LATER), LATER);
    expect(shortage()).toBe(count === 3 ? null : SHORTAGE);
  });

  test("is no excuse if it is older than the put", async () => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives, changeAt(EARLIER), EARLIER);
    expect(shortage()).toBe(SHORTAGE);
  });

  test("is no excuse once the drives have confirmed its rollback", async () => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives, changeAt(LATER), LATER);

    for (const drive of drives) await drive.rollBack(KEY, FENCE - 1n, LATER);
    expect(shortage()).toBeNull();

    for (const drive of drives) await drive.rollBack(KEY, FENCE, LATER);
    expect(shortage()).toBe(SHORTAGE);
  });

  test("reaches its quorum by a roll-forward, but not by a repeated call", async () => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives.slice(0, 2), changeAt(LATER), LATER);

    await drives[1]?.rollForward(KEY, FENCE, LATER, changeAt(LATER));
    expect(shortage()).toBe(SHORTAGE);

    await drives[2]?.rollForward(KEY, FENCE, LATER, changeAt(LATER));
    expect(shortage()).toBeNull();
  });

  test("has the vote of a drive without the version only if it is a removal", async () => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives.slice(1), changeAt(LATER), LATER);
    expect(shortage()).toBe(kind === "removal" ? null : SHORTAGE);
  });

  test("that is settled on too few drives is an excuse only if it adds no version", async () => {
    const { drives, commit, shortage } = await afterPutOn(2);
    await commit(drives.slice(0, 2), changeAt(LATER), LATER);

    await drives[0]?.settle(KEY, LATER, true);
    expect(shortage()).toBe(kind === "patch" || kind === "removal" ? null : SHORTAGE);
  });
});
