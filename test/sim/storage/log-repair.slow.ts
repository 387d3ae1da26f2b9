/**
 * `sherd drive repair` on the simulated disk. Bits flip and sectors become zero anywhere in the logs of up to m drives.
 * The drives are repaired and started with the others. No acknowledged write is lost, no deleted key comes back, and
 * after the rebuild every drive has all its shards.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Errno } from "#base/sys/disk.ts";
import type { Rng } from "#base/sys/rng.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { clearRebuildFlag, hasRebuildFlag, setRebuildFlag } from "#store/storage/repair/rebuild-flag.ts";
import { repairLog } from "#store/storage/repair/repair-log.ts";
import { healStore } from "../../support/heal-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { SimulatedClock, seededRng, seedsToRun } from "../../support/seeded.ts";
import { SimulatedDisk } from "../simulated-disk.ts";
import {
  DRIVES,
  deleteKey,
  doubtsOn,
  getBytes,
  NO_SIGNAL,
  neverSettled,
  putBytes,
  type SimulatedStore,
  simulatedStore,
} from "../simulated-store.ts";

const codec = loadCodec();
const SIZE = { segmentBytes: 65_536, totalBytes: 262_144 };
const SEEDS = seedsToRun(IS_LONG ? 80 : 10);
const START_MS = 1_700_000_000_000;
const KEYS = ["a", "b/c", "b/d", "e", "f/g/h", "i"];

function bytesOf(seed: number, value: number): Buffer {
  return Buffer.alloc(value % 5 === 0 ? 400_000 : 100 + ((value * 977) % 3000), `${seed}:${value} `);
}

/**
 * Writes, overwrites and deletes, and returns the acknowledged state. Only the last operation's settles may be
 * outstanding.
 */
async function history(store: SimulatedStore, rng: Rng, seed: number): Promise<Map<string, Buffer | null>> {
  const known = new Map<string, Buffer | null>();
  for (let value = 1; value <= 30; value++) {
    const key = KEYS[Math.floor(rng.next() * KEYS.length)] as string;
    if (rng.next() < 0.2) {
      await deleteKey(store.pools, key);
      known.set(key, null);
    } else {
      await putBytes(store.pools, key, bytesOf(seed, value));
      known.set(key, bytesOf(seed, value));
    }
    if (rng.next() < 0.1) for (const drive of store.drives) await drive?.flush();
  }
  return known;
}

/** Corrupts the log segments of a drive. */
function hurt(disk: SimulatedDisk, drive: string, rng: Rng): void {
  const folder = `${drive}/.minio.sys/sherd/log`;
  const names = disk.tree(folder).filter((name) => name.startsWith("segment-"));
  const count = 1 + Math.floor(rng.next() * 3);

  // Every segment is damaged, because most segments hold no record that a replay needs.
  for (let wound = 0; wound < count * names.length; wound++) {
    const path = `${folder}/${names[wound % names.length]}`;
    const offset = Math.floor(rng.next() * 40_000);
    if (rng.next() < 0.6) disk.damage(path, offset);
    else for (let at = 0; at < 512; at++) disk.damage(path, Math.min(offset, 65_000) + at);
  }
  if (rng.next() < 0.15) for (const at of [20, 4096 + 20]) disk.damage(`${folder}/checkpoint`, at);
}

async function rebuilt(store: SimulatedStore, disk: SimulatedDisk): Promise<void> {
  const { failures } = await healStore(store.pools, { deep: true });
  expect(failures).toEqual([]);
  for (const root of DRIVES) await clearRebuildFlag(disk, root);
  store.set.rebuilding.clear();
}

test("logs damaged anywhere on up to two of four drives are repaired, and nothing acknowledged is lost", async () => {
  let repaired = 0;
  for (const seed of SEEDS) {
    const rng = seededRng(seed);
    let disk = SimulatedDisk.create(codec, seed, DRIVES);
    const first = await simulatedStore(codec, disk, { clock: new SimulatedClock(START_MS), rng });
    await first.pools.makeBucket("bucket");
    const known = await history(first, rng, seed);
    if (rng.next() < 0.5) await first.pools.background.idle();
    disk = disk.fork(seed);
    const victims = [...DRIVES].sort(() => rng.next() - 0.5).slice(0, 1 + Math.floor(rng.next() * 2));
    const alike = rng.next() < 0.5; // the same records on both
    for (const drive of victims) hurt(disk, drive, alike ? seededRng(seed + 1000) : rng);
    const clock = new SimulatedClock(START_MS + 60_000);
    const reports = await Promise.all(
      DRIVES.map((root) => repairLog({ disk, clock, rng, root, size: SIZE, dryRun: false })),
    );
    const marks = await Promise.all(DRIVES.map((root) => hasRebuildFlag(disk, root)));
    expect({ seed, marks }).toEqual({ seed, marks: reports.map(({ damage }) => damage !== null) });
    const damaged = marks.filter((marked) => marked).length;
    repaired += damaged;
    // Damage to nothing but the last batch looks like a power cut within it. One drive may lose a batch so, not two.
    if (victims.length > damaged + 1) continue;
    const store = await simulatedStore(codec, disk, { clock, rng });
    expect(store.drives.map((drive) => drive?.writeFailure?.message ?? null)).toEqual([null, null, null, null]);
    const before = new Map([...known].filter(([, bytes]) => bytes !== null || store.set.rebuilding.size < 2));
    for (const [key, bytes] of before)
      expect({ seed, key, same: same(await getBytes(store.pools, key), bytes) }).toEqual({ seed, key, same: true });
    await rebuilt(store, disk);
    for (const [key, bytes] of known) {
      const again = await healKey(store.set, { bucket: "bucket", path: key }, store.pools.locks, { deep: true });
      expect({ seed, key, healed: again.healed }).toEqual({ seed, key, healed: [] });
      expect(same(await getBytes(store.pools, key), bytes)).toBe(true);
    }
    await putBytes(store.pools, "after", Buffer.alloc(10));
    expect((await doubtsOn(store.set.drives)).length <= 4).toBe(true);
  }
  expect(repaired).toBeGreaterThan(SEEDS.length / 2);
});

function same(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b);
}

test("a drive with a gap in its log does not vote against what it may have lost", async () => {
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock: new SimulatedClock(START_MS), rng: seededRng(1) });
  await store.pools.makeBucket("bucket");
  await putBytes(store.pools, "k", bytesOf(1, 1));
  await store.pools.background.idle();
  for (const drive of store.drives) await drive?.flush();
  const before = disk.image("/d3");
  disk.fail({ prefix: "/d4", effect: Errno.EROFS });
  neverSettled(store.set);
  await putBytes(store.pools, "k", bytesOf(1, 2)); // acknowledged by three
  const crashed = disk.fork(2);
  crashed.putBack("/d3", before); // its log lost the record
  await setRebuildFlag(crashed, "/d3");
  const clock = new SimulatedClock(START_MS + 60_000);
  const again = await simulatedStore(codec, crashed, { clock, rng: seededRng(2) });
  expect(same(await getBytes(again.pools, "k"), bytesOf(1, 2))).toBe(true);
});

test("a drive with an unreadable xl.meta does not confirm that a drive with a gap lacks a version", async () => {
  const first = "11111111-1111-4111-8111-111111111111";
  const second = "22222222-2222-4222-8222-222222222222";
  const disk = SimulatedDisk.create(codec, 1, DRIVES);
  const store = await simulatedStore(codec, disk, { clock: new SimulatedClock(START_MS), rng: seededRng(1) });
  await store.pools.makeBucket("bucket");
  const lift = disk.fail({ prefix: "/d3", effect: Errno.EROFS });
  await putBytes(store.pools, "k", bytesOf(1, 1), first); // not on the third drive
  await store.pools.background.idle();
  lift();
  await putBytes(store.pools, "k", bytesOf(1, 2), second);
  await store.pools.background.idle();
  for (const drive of store.drives) await drive?.flush();
  disk.damage("/d2/bucket/k/xl.meta", 40);
  const drives = store.set.drives as (Drive | null)[];
  const offline = drives[3] as Drive;
  drives[3] = null;
  store.set.rebuilding.add(0);
  await healStore(store.pools, { deep: true, signal: NO_SIGNAL });
  drives[3] = offline;
  const version = await store.pools.readVersion("bucket", "k", first);
  expect(version?.sizeBytes).toBe(bytesOf(1, 1).length);
});
