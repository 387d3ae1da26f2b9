/** A key index is built over a damaged or unreadable file. No listing omits a key, and nothing else is affected. */
import { expect, test } from "bun:test";
import { Errno } from "#base/sys/disk.ts";
import type { ListRequest } from "#store/erasure/store.ts";
import { repairKey } from "#store/heal/repair-key.ts";
import { errnoText } from "#store/storage/drive/errno-text.ts";
import { encodeKey, storedAs } from "#store/storage/drive/key-path.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import { seededRng } from "../../support/seeded.ts";
import { waitFor } from "../../support/wait-for.ts";
import { clock, codec, quietLog } from "../managed-store.ts";
import { MemoryTables } from "../memory-tables.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  deleteKey,
  getBytes,
  listRequest,
  mounts,
  putBytes,
  type SimulatedStore,
  simulatedStore,
  walked,
} from "../simulated-store.ts";

/** Keys with other keys below them, alone in a folder, for a folder, and escaped. In listing order. */
const KEYS = ["a", "a/b", "c/d/e", "f/", "g//h", "z"];
const BODY = Buffer.alloc(100, "x");
/** The index build takes no long pauses, so that it retries a gap at once. */
const hasty = { ...clock, sleep: (ms: number, signal?: AbortSignal) => clock.sleep(Math.min(ms, 2), signal) };

/** Writes the keys without an index, as MinIO would. The first `open` therefore builds the indexes. */
async function drivesWith(keys: readonly string[], count: number, parity: number) {
  const drives = mounts(count);
  const disk = SimulatedDisk.create(codec, 1, drives);
  const shape = { pools: [drives], parity, reducedParity: Math.min(parity, 1) };

  const first = await simulatedStore(codec, disk, { clock, rng: seededRng(1) }, shape);
  for (const bucket of ["before", "bucket", "later"]) await first.pools.makeBucket(bucket);
  for (const key of keys) await putBytes(first.pools, key, BODY);
  await first.close();

  const index = { tables: new MemoryTables(), clock: hasty, rowCache: new RowCache(), warn: () => undefined };
  let seed = 1;
  const open = async (): Promise<SimulatedStore & AsyncDisposable> => {
    const store = await simulatedStore(codec, disk, { clock, rng: seededRng(++seed), index }, shape);
    for (const drive of store.drives) {
      await waitFor("the index", async () => {
        const usage = await drive?.usage("later");
        return usage?.ok === true && usage.value !== null;
      });
    }
    return { ...store, [Symbol.asyncDispose]: async () => void (await store.close()) };
  };
  return { drives, disk, open };
}

function folderOf(drive: string, key: string): string {
  const { bucket, path } = storedAs({ bucket: "bucket", path: encodeKey(key) });
  return `${drive}/${bucket}/${path}`;
}

const REQUESTS = ["", "a", "a/", "c/", "c/d/", "f/", "g/", "z"].flatMap((prefix) =>
  ["", "/"].flatMap((delimiter) => [false, true].map((allVersions) => listRequest({ prefix, delimiter, allVersions }))),
);

/** Returns the keys and common prefixes of a listing, which is read one name at a time. */
async function namesOf({ pools }: SimulatedStore, request: ListRequest, how: "index" | "walk"): Promise<string[]> {
  const names: string[] = [];
  for (let after = ""; ; ) {
    const next = { ...request, after, limit: 1 };
    const page = await (how === "index" ? pools.list(next) : walked(pools, next));
    names.push(...page.commonPrefixes, ...page.entries.map(({ key }) => key));

    if (!page.isTruncated) return names;
    after = page.next;
  }
}

function expectedNames({ prefix, delimiter }: ListRequest): string[] {
  const names = KEYS.filter((key) => key.startsWith(prefix)).map((key) => {
    const at = delimiter === "" ? -1 : key.indexOf(delimiter, prefix.length);
    return at < 0 ? key : key.slice(0, at + 1);
  });
  return [...new Set(names)];
}

const DAMAGES = {
  flipped: (disk: SimulatedDisk, file: string) => disk.damage(file, 40),
  truncated: (disk: SimulatedDisk, file: string) => disk.cut(file, 30),
  empty: (disk: SimulatedDisk, file: string) => disk.cut(file, 0),
};

test.each([
  ["flipped", 1, 1, 0],
  ["truncated", 1, 1, 0],
  ["empty", 1, 1, 0],
  ["flipped", 4, 4, 2],
  ["empty", 3, 4, 2],
  ["truncated", 2, 4, 1],
  ["flipped", 3, 4, 1],
  ["empty", 4, 6, 2],
] as const)(
  "keys whose xl.meta is %s on %d of %d drives (parity %d) are listed, reported as lost, and can be deleted",
  async (damage, damaged, count, parity) => {
    const { drives, disk, open } = await drivesWith(KEYS, count, parity);
    for (const drive of drives.slice(0, damaged)) {
      for (const key of KEYS) DAMAGES[damage](disk, `${folderOf(drive, key)}/xl.meta`);
    }

    await using store = await open();
    const { pools, set } = store;
    expect(new Set(store.damage.map(({ path }) => path))).toEqual(new Set(KEYS.map(encodeKey)));

    for (const { bucket, path } of store.damage.splice(0)) {
      const { lost } = await repairKey(set, { bucket, path }, { locks: pools.locks, log: quietLog }, { deep: false });
      expect(lost).toHaveLength(1);
    }

    for (const request of REQUESTS) {
      expect(await namesOf(store, request, "index")).toEqual(expectedNames(request));
      expect(await namesOf(store, request, "walk")).toEqual(expectedNames(request));
    }

    for (const key of KEYS) {
      expect(await getBytes(pools, key).catch(({ code }) => code)).toMatch(/^(ReadQuorum|ShardsLost)$/);
      await pools.clearDamage("bucket", key, "remove");
      await deleteKey(pools, key);
    }
    expect((await pools.list(listRequest({ allVersions: true }))).entries).toEqual([]);
  },
);

/** A listing's names, or the message of its error. */
function outcomeOf(store: SimulatedStore, request: Partial<ListRequest>): Promise<string[] | string> {
  return namesOf(store, listRequest(request), "index").catch(({ message }: Error) => message);
}

test.each([
  ["c", Errno.EACCES, 1],
  ["c/d/e/xl.meta", Errno.EIO, 1],
  ["c/d/e/xl.meta", Errno.ELOOP, 1],
  ["c/d", Errno.EACCES, 4],
] as const)("if %s fails with errno %d on all of %d drives, only its listings fail", async (path, errno, count) => {
  const { drives, disk, open } = await drivesWith(KEYS, count, count >> 1);
  const lifts = drives.map((drive) => disk.fail({ prefix: `${drive}/bucket/${path}`, effect: errno }));
  await (await open()).close();

  // The index is not built again, so it must have stored the gap.
  await using store = await open();
  const { pools } = store;
  expect(store.drives[0]?.unindexedPaths.map(({ text }) => text)).toEqual([expect.stringContaining("read bucket/c")]);
  expect([(await pools.usage("before"))?.bytes, await pools.usage("bucket")]).toEqual([0, null]);

  for (const request of REQUESTS) {
    const outcome = await outcomeOf(store, request);
    const needsPath = request.prefix === "" || request.prefix.startsWith("c");
    expect(outcome).toEqual(needsPath ? expect.stringContaining(errnoText(errno)) : expectedNames(request));
  }

  const { entries } = await pools.list(listRequest({ skipsUnreadable: true }));
  expect(entries.map(({ key }) => key)).toContain("z");

  for (const lift of lifts) lift();
  for (const drive of store.drives) await drive?.indexed();
  expect(store.drives[0]?.unindexedPaths).toEqual([]);
  expect((await pools.usage("bucket"))?.bytes).toBe(KEYS.length * BODY.length);
  expect(await outcomeOf(store, {})).toEqual(KEYS);
});

test("a folder that one drive of four cannot read affects neither listings nor usage", async () => {
  const { disk, open } = await drivesWith(KEYS, 4, 2);
  disk.fail({ prefix: "/d1/bucket/c", effect: Errno.EACCES });

  await using store = await open();
  for (const request of REQUESTS) expect(await outcomeOf(store, request)).toEqual(expectedNames(request));
  expect((await store.pools.usage("bucket"))?.bytes).toBe(KEYS.length * BODY.length);
});

test("a common prefix is listed although a file below it cannot be read", async () => {
  const { disk, open } = await drivesWith(["c/a", "c/b"], 1, 0);
  disk.fail({ prefix: "/d1/bucket/c/a/xl.meta", effect: Errno.EIO });

  await using store = await open();
  expect(await outcomeOf(store, { delimiter: "/" })).toEqual(["c/"]);
});

test("more unreadable files than the index records are all indexed once they can be read", async () => {
  const keys = Array.from({ length: 30 }, (_, i) => `key-${10 + i}`);
  const { disk, open } = await drivesWith(keys, 1, 0);
  const lifts = keys.map((key) => disk.fail({ prefix: `/d1/bucket/${key}`, effect: Errno.EACCES }));

  await using store = await open();
  const [drive] = store.drives;
  expect(drive?.unindexedPaths.length).toBeLessThan(keys.length);
  expect(await outcomeOf(store, { prefix: "key-39" })).toContain("permission denied");

  for (const lift of lifts.slice(0, -1)) lift();
  await waitFor("the last gap", () => drive?.unindexedPaths.some(({ text }) => text.includes("key-39")));
  expect(await store.pools.usage("bucket")).toBeNull();

  lifts.at(-1)?.();
  await drive?.indexed();
  expect(await outcomeOf(store, {})).toEqual(keys);
});

test("a client that keeps asking for a file with a bad sector does not take the only drive offline", async () => {
  const { disk, open } = await drivesWith(["bad", "good"], 1, 0);
  await using store = await open();
  disk.fail({ prefix: "/d1/bucket/bad/xl.meta", effect: Errno.EIO });

  for (let i = 0; i < 20; i++) expect(await getBytes(store.pools, "bad").catch(({ code }) => code)).toBe("ReadQuorum");
  expect(store.states).toEqual(["/d1 suspect"]);
  expect(await getBytes(store.pools, "good")).toEqual(BODY);
});
