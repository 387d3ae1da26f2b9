/**
 * Durability of one drive (docs/internals/special-cases.md §11). An acknowledged change survives a power cut, an
 * unacknowledged one is atomic, and one in doubt can still be rolled back. The same checkers catch mutants of the
 * order of fsyncs.
 */
import { describe, expect, test } from "bun:test";
import { type Disk, Errno, Op } from "#base/sys/disk.ts";
import type { Change, Drive } from "#store/storage/drive/drive.ts";
import { decodePartMeta, encodePartMeta } from "#store/storage/xl-meta/part-meta.ts";
import type { CrashOrder } from "../../sim/simulated-files.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { commit, frame, KEY, put, remove, settled, shardFile, shown, stage, tags } from "./changes.ts";
import { cutEverywhere, failRecoveryEverywhere, type History, openerWith } from "./crash-points.ts";
import { must } from "./drive-makers.ts";

const D1 = "d1111111-1111-4111-8111-111111111111";
const D2 = "d2222222-2222-4222-8222-222222222222";
const UPLOAD = "multipart/parent/upload";
const ORDERS: readonly CrashOrder[] = ["ordered", "any"];

/** The key is intact, in one of two states. Rolling back a write in doubt restores the old state. */
async function oldOrNew(
  drive: Drive,
  options: { isNew: boolean; old: string | null; next: string | null; dataOf: (tag: string) => string | null },
): Promise<string[]> {
  const wrong: string[] = [];
  const whole = async (what: string): Promise<void> => {
    const tag = (await tags(drive))?.[0] ?? null;
    if (tag !== options.old && tag !== options.next) wrong.push(`${what}: shows ${tag}`);
    const dataDir = tag === null ? null : options.dataOf(tag);
    if (dataDir !== null && (await frame(drive, { dataDir }, 0)) !== "good") wrong.push(`${what}: ${tag} without data`);
  };
  await whole("at first");
  const { tags: now, stamp, prev } = await shown(drive);
  if (options.isNew && (now?.[0] ?? null) !== options.next) wrong.push("what was answered is gone");
  if (prev === "settled") {
    if ((now?.[0] ?? null) === options.next) wrong.push("it counts as settled, and nobody settled it");
    return wrong;
  }
  if (stamp !== 20n) return wrong; // a settle is not synced: the old one may be in doubt again
  const fence = stamp + 1_000n;
  must(await drive.fence(KEY, fence));
  if (!must(await drive.rollBack(KEY, fence, stamp))) wrong.push("it cannot be rolled back");
  if (((await tags(drive))?.[0] ?? null) !== options.old) wrong.push("what was rolled back still shows");
  await whole("rolled back");
  return wrong;
}

const sentAt = (record: Uint8Array): bigint => decodePartMeta(record).modTime;

async function sendPart(drive: Drive, modTime: bigint): Promise<void> {
  const op = `sent-${modTime}`;
  const record = { etag: op, number: 1, sizeBytes: 1, actualBytes: 1, modTime, index: null, checksums: new Map() };
  await stage(drive, { op, dataDir: D1 }, shardFile(1, Number(modTime)));
  must(await drive.putPart({ op, uploadPath: UPLOAD, dataDir: D1, part: 1, meta: encodePartMeta(record) }));
}

const noData = (): null => null;
const HISTORIES: Readonly<Record<string, History>> = {
  "a first write": {
    prepare: () => Promise.resolve(),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      if ((await commit(drive, put(20n, "new"), 20n)) === "accepted") onResponded("commit");
    },
    evaluate: (drive, onResponded) =>
      oldOrNew(drive, { isNew: onResponded.has("commit"), old: null, next: "new", dataOf: noData }),
  },
  "an overwrite": {
    prepare: (drive) => settled(drive, 10n, "old"),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      if ((await commit(drive, put(20n, "new"), 20n)) === "accepted") onResponded("commit");
    },
    evaluate: (drive, onResponded) =>
      oldOrNew(drive, { isNew: onResponded.has("commit"), old: "old", next: "new", dataOf: noData }),
  },
  "an overwrite with data files": {
    async prepare(drive) {
      await stage(drive, { op: "op1", dataDir: D1 }, shardFile(1, 1));
      await commit(drive, put(10n, "old", { dataDir: D1, data: { kind: "staged", op: "op1" } }), 10n);
      must(await drive.settle(KEY, 10n));
    },
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      await stage(drive, { op: "op2", dataDir: D2 }, shardFile(1, 2));
      const change = put(20n, "new", { dataDir: D2, data: { kind: "staged", op: "op2" } });
      if ((await commit(drive, change, 20n)) === "accepted") onResponded("commit");
    },
    evaluate: (drive, onResponded) =>
      oldOrNew(drive, {
        isNew: onResponded.has("commit"),
        old: "old",
        next: "new",
        dataOf: (tag) => (tag === "old" ? D1 : D2),
      }),
  },
  // The second commit syncs tmp, which makes the first commit's move out of tmp durable.
  "two new keys with data files": {
    prepare: (drive) => settled(drive, 10n, "old", { bucket: "bucket", path: "earlier" }),
    async run(drive, onResponded) {
      for (const op of ["first", "second"]) {
        const key = { bucket: "bucket", path: `${op}/key` };
        await stage(drive, { op, dataDir: D1 }, shardFile(1, 1));
        const change = put(20n, "new", { dataDir: D1, data: { kind: "staged", op } });
        if ((await commit(drive, change, 20n, { key })) === "accepted") onResponded(key.path);
      }
    },
    async evaluate(drive, onResponded) {
      const wrong: string[] = [];
      for (const path of onResponded) {
        const key = { bucket: "bucket", path };
        if ((await frame(drive, { key, dataDir: D1 }, 0)) !== "good") wrong.push(`${path} has lost its data`);
      }
      return wrong;
    },
  },
  "a retry of what was rolled back, with the same staged data": {
    prepare: (drive) => settled(drive, 10n, "old"),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      await stage(drive, { op: "op2", dataDir: D2 }, shardFile(1, 2));
      const change = (stamp: bigint): Change => put(stamp, "new", { dataDir: D2, data: { kind: "staged", op: "op2" } });
      await commit(drive, change(15n), 15n);
      must(await drive.rollBack(KEY, 15n, 15n));
      if ((await commit(drive, change(20n), 20n)) === "accepted") onResponded("commit");
    },
    evaluate: (drive, onResponded) =>
      oldOrNew(drive, {
        isNew: onResponded.has("commit"),
        old: "old",
        next: "new",
        dataOf: (tag) => (tag === "old" ? null : D2),
      }),
  },
  "a delete": {
    prepare: (drive) => settled(drive, 10n, "old"),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      if ((await commit(drive, remove(), 20n)) === "accepted") onResponded("commit");
    },
    evaluate: (drive, onResponded) =>
      oldOrNew(drive, { isNew: onResponded.has("commit"), old: "old", next: null, dataOf: noData }),
  },
  "a complete of an upload": {
    async prepare(drive) {
      const key = { bucket: ".minio.sys", path: UPLOAD };
      await settled(drive, 5n, "upload", key);
      await stage(drive, { op: "part", dataDir: D1 }, shardFile(1, 1));
      const meta = new Uint8Array([1]);
      must(await drive.putPart({ op: "part", uploadPath: UPLOAD, dataDir: D1, part: 1, meta }));
    },
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      const change = put(20n, "new", { dataDir: D1, data: { kind: "upload", path: UPLOAD, keepParts: [1] } });
      if ((await commit(drive, change, 20n)) === "accepted") onResponded("commit");
    },
    async evaluate(drive, onResponded) {
      const isNew = onResponded.has("commit");
      const wrong = await oldOrNew(drive, { isNew, old: null, next: "new", dataOf: () => D1 });
      if (must(await drive.readParts(UPLOAD, D1)).size !== 1) wrong.push("the part is not back");
      return wrong;
    },
  },
  "writes of many keys at once": {
    prepare: (drive) => settled(drive, 10n, "old"),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      const other = async (i: number): Promise<void> => {
        const key = { bucket: "bucket", path: `other-${i}` };
        if ((await commit(drive, put(20n, "other"), 20n, { key })) === "accepted") onResponded(`other-${i}`);
      };
      const own = commit(drive, put(20n, "new"), 20n).then((said) => said === "accepted" && onResponded("commit"));
      await Promise.all([other(1), other(2), own, other(3)]);
    },
    async evaluate(drive, onResponded) {
      const isNew = onResponded.has("commit");
      const wrong = await oldOrNew(drive, { isNew, old: "old", next: "new", dataOf: noData });
      for (const i of [1, 2, 3]) {
        const { tags: now, prev } = await shown(drive, { bucket: "bucket", path: `other-${i}` });
        if (onResponded.has(`other-${i}`) && now === null) wrong.push(`other-${i} was answered and is gone`);
        if (now !== null && prev === "settled") wrong.push(`other-${i} counts as settled, and nobody settled it`);
      }
      return wrong;
    },
  },
  "a part of an upload": {
    prepare: (drive) => settled(drive, 5n, "upload", { bucket: ".minio.sys", path: UPLOAD }),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      await stage(drive, { op: "part", dataDir: D1 }, shardFile(1, 1));
      must(await drive.putPart({ op: "part", uploadPath: UPLOAD, dataDir: D1, part: 1, meta: new Uint8Array([7, 7]) }));
      onResponded("part");
    },
    async evaluate(drive, onResponded) {
      const parts = [...must(await drive.readParts(UPLOAD, D1))];
      if (parts.length === 0) return onResponded.has("part") ? ["the part was answered and is gone"] : [];
      const wrong: string[] = [];
      if (!Bun.deepEquals(parts, [[1, { inPlace: new Uint8Array([7, 7]), aside: [] }]])) wrong.push("another record");
      const key = { bucket: ".minio.sys", path: UPLOAD };
      if ((await frame(drive, { key, dataDir: D1 }, 0)) !== "good") wrong.push("a record without its part");
      return wrong;
    },
  },
  "a part that is sent again": {
    async prepare(drive) {
      await settled(drive, 5n, "upload", { bucket: ".minio.sys", path: UPLOAD });
      await sendPart(drive, 1n);
    },
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      await sendPart(drive, 2n);
      onResponded("part");
    },
    async evaluate(drive, onResponded) {
      const { inPlace = null, aside = [] } = must(await drive.readParts(UPLOAD, D1)).get(1) ?? {};
      const [now, others] = [inPlace === null ? null : sentAt(inPlace), aside.map(sentAt)];
      const wrong: string[] = [];
      if (now !== 1n && !others.includes(1n)) wrong.push("the first sending is gone");
      if (onResponded.has("part") && now !== 2n) wrong.push("the second sending was answered and is not in place");
      return wrong;
    },
  },
  "a bucket": {
    prepare: () => Promise.resolve(),
    async run(drive, onResponded) {
      must(await drive.settle(KEY, 10n)); // what was prepared may be in doubt again
      must(await drive.makeBucket("made"));
      onResponded("made");
      must(await drive.removeBucket("bucket"));
      onResponded("removed");
    },
    async evaluate(drive, onResponded) {
      const names = must(await drive.listBuckets()).map((b) => b.name);
      return [
        ...(onResponded.has("made") && !names.includes("made") ? ["the new bucket is gone"] : []),
        ...(onResponded.has("removed") && names.includes("bucket") ? ["the removed bucket is back"] : []),
      ];
    },
  },
};

describe("a power cut at any step", () => {
  for (const [name, history] of Object.entries(HISTORIES))
    for (const order of IS_LONG ? ORDERS : (["any"] as const))
      test(`${name}, changes lost ${order === "any" ? "in any subset" : "from the end"}`, async () => {
        const { steps, wrong } = await cutEverywhere(history, order);
        expect(wrong.slice(0, 5)).toEqual([]);
        expect(steps).toBeGreaterThan(1); // an inline commit is one write and one sync
      });
});

const ERRNOS = IS_LONG ? [Errno.EIO, Errno.EACCES, Errno.EMFILE, Errno.ENOSPC, Errno.EROFS] : [Errno.EIO];

describe.each(ERRNOS)("errno %d at any step of the start after a power cut", (errno) => {
  test.each(Object.entries(HISTORIES))("%s", async (_, history) => {
    for (const seed of [1, 2, 3]) expect(await failRecoveryEverywhere(history, errno, seed)).toEqual([]);
  });
});

/** A disk that skips the fsyncs of matching files and directories. */
function skippingSyncs(disk: Disk, paths: RegExp): Disk {
  return {
    run(steps) {
      const [first, second] = steps;
      const isSync = first?.op === Op.open && (second?.op === Op.fsync || second?.op === Op.fdatasync);
      return disk.run(isSync && paths.test(first.a[0] as string) ? [first] : steps);
    },
  };
}

describe("a mutant is caught:", () => {
  test.each([
    ["no sync of a shard", "an overwrite with data files", /part\.1$/],
    ["no sync of the name of staged data", "an overwrite with data files", /tmp$/],
    ["no sync of a key's directory before its data move in", "two new keys with data files", /bucket$/],
    ["no sync of a segment's name", "a first write", /log$/],
    ["no sync of a bucket", "a bucket", /drive$/],
    ["no sync of a part", "a part of an upload", /part\.1$/],
    ["no sync of an upload's directory", "a part of an upload", /parent$/],
  ])("%s (%s)", async (_, name, paths) => {
    const open = openerWith((disk) => skippingSyncs(disk, paths));
    const history = HISTORIES[name] as History;
    const found = await Promise.all(ORDERS.map((order) => cutEverywhere(history, order, open)));
    expect(found.flatMap(({ wrong }) => wrong).length).toBeGreaterThan(0);
  });
});
