/** A store on one case-insensitive drive, while checkpoints cannot finish, the drive hangs, or the power fails. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Op } from "#base/sys/disk.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SimulatedClock, seededRng, seedsToRun, timed } from "../../support/seeded.ts";
import { rejectionOf } from "../rejection-of.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import { deleteKey, getBytes, putBytes, simulatedStore } from "../simulated-store.ts";

const codec = loadCodec();
const SHAPE = { pools: [["/d1"]], parity: 0, reducedParity: 0, inlineBytesMax: 100 };
const OLD = Buffer.from("old");
const NEW = Buffer.from("new");
const COLLISION = { code: "InvalidObjectName" };

/** Makes each name of a path lead to the existing entry that differs from it only in case. */
function ignoreCase(disk: SimulatedDisk): void {
  const locate = disk["locate"].bind(disk);
  disk["locate"] = (path) => {
    const { files, names } = locate(path);
    let folder: typeof files.root | undefined = files.root;

    const stored = names.map((name): string => {
      const entries = [...(folder?.entries.keys() ?? [])];
      const entry = entries.find((one) => one.toLowerCase() === name.toLowerCase()) ?? name;
      folder = folder?.entries.get(entry);
      return entry;
    });
    return { files, names: stored };
  };
}

async function start(disk: SimulatedDisk, seed: number) {
  ignoreCase(disk);
  const clock = new SimulatedClock();
  return { ...(await simulatedStore(codec, disk, { clock, rng: seededRng(seed) }, SHAPE)), disk, clock };
}

/** Returns a store that has `key` durably in its directory tree, and a checkpoint whose sync never ends. */
async function storeWith(key: string, content: Uint8Array = OLD) {
  const store = await start(SimulatedDisk.create(codec, 1, ["/d1"]), 0);
  const { pools, disk, clock } = store;
  await pools.makeBucket("bucket");
  await putBytes(pools, key, content);
  await clock.advance(1_000);

  disk.fail({ prefix: "/", effect: "hang", ops: [Op.syncfs] });
  await putBytes(pools, "other", OLD);
  await clock.advance(1_000);
  expect(store.drives[0]?.["log"].apply.isSyncing).toBe(true);
  return store;
}

test("a write of another spelling waits for no checkpoint", async () => {
  const { pools, clock } = await storeWith("Key");

  const requests = async (): Promise<void> => {
    expect(await rejectionOf(putBytes(pools, "key", NEW))).toMatchObject(COLLISION);
    await deleteKey(pools, "Key");
    await putBytes(pools, "key", NEW);
    expect(await rejectionOf(putBytes(pools, "KEY", OLD))).toMatchObject(COLLISION);
  };
  expect((await timed(clock, requests(), 50)).ms).toBeLessThanOrEqual(100);
});

test("millions of characters of new names wait for no checkpoint, and logged keys keep their claims", async () => {
  const { pools, clock } = await storeWith("first");
  const deep = "/folder".repeat(140);

  const requests = async (): Promise<void> => {
    await putBytes(pools, "Key", OLD);
    for (let i = 0; i < 32; i++) await deleteKey(pools, `${i}${deep}`);
    expect(await rejectionOf(putBytes(pools, "key", NEW))).toMatchObject(COLLISION);
  };
  expect((await timed(clock, requests(), 50)).ms).toBeLessThanOrEqual(100);
});

test.each(["stat", "place"] as const)("writes fail while a %s hangs, and succeed afterwards", async (op) => {
  const { pools, disk, clock } = await storeWith("first");
  await putBytes(pools, "Key", OLD);
  const lift = disk.fail({ prefix: "/d1/bucket", effect: "hang", ops: [Op[op]] });

  const writes = ["key", "queued"].map((key) => rejectionOf(putBytes(pools, key, NEW)));
  const { value: errors, ms } = await timed(clock, Promise.all(writes), 1_000);
  expect(errors).toMatchObject([{ code: "WriteQuorum" }, { code: "WriteQuorum" }]);
  expect(ms).toBeLessThanOrEqual(WAIT_MS.call + 1_000);
  expect(await rejectionOf(putBytes(pools, "retry", NEW))).toMatchObject({ code: "WriteQuorum" });

  lift();
  await clock.advance(1_000);
  await timed(clock, putBytes(pools, "QUEUED", NEW), 1_000);
});

test.each([
  ["Key", "key", 3, 3],
  ["Dir/sub/x", "dir/y", 3, 3],
  ["Dir/sub/x", "dir/sub/x", 200, 3],
  ["Key", "key", 200, 200],
])("%s becomes %s (%d and %d bytes), and the power fails [slow]", async (before, after, oldBytes, newBytes) => {
  const content = Buffer.alloc(newBytes, "new");
  const first = await storeWith(before, Buffer.alloc(oldBytes));
  await deleteKey(first.pools, before);
  await timed(first.clock, putBytes(first.pools, after, content), 50);

  for (const seed of seedsToRun(40)) {
    const { pools, disk, clock } = await start(first.disk.afterCrash(seed, "ordered"), seed);
    const read = async () => [seed, await getBytes(pools, before), await getBytes(pools, after)];
    expect(await read()).toEqual([seed, null, content]);

    // Either a background pass or the next write applies the replayed records.
    if (seed % 2 === 0) await clock.advance(2_000);
    expect((await timed(clock, rejectionOf(putBytes(pools, before, OLD)), 50)).value).toMatchObject(COLLISION);
    expect(disk.tree("/d1/bucket")).toContain(`${after}/xl.meta`);
    expect(await read()).toEqual([seed, null, content]);
  }
});
