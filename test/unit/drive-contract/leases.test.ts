/** Leases of space for writes over links: how much a drive grants, and when it takes it back. In simulated time. */
import { expect, test } from "bun:test";
import type { Drive } from "#store/storage/drive/drive.ts";
import { WAIT_MS } from "#store/storage/drive/wait-limits.ts";
import { SpaceLedger } from "#store/storage/files/space-ledger.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { MIB } from "#store/storage/space/space-rule.ts";
import { ROOT, simulatedDisk } from "../../sim/one-drive.ts";
import { SimulatedClock, seededRng } from "../../support/seeded.ts";
import { commit, put, shardFile } from "./changes.ts";
import { guard, must, remote, SMALL_LOG } from "./drive-makers.ts";

const D1 = "d1111111-1111-4111-8111-111111111111";
const UPLOAD = "multipart/parent/upload";

async function opened(totalBytes = 100_000 * MIB) {
  const disk = simulatedDisk();
  disk.fileSystem(ROOT).totalBytes = totalBytes;

  const clock = new SimulatedClock();
  const ledger = new SpaceLedger();
  const place = { id: "id", root: ROOT, endpoint: ROOT, disk, ledger };
  const log = { ...SMALL_LOG, reservesSpace: true };
  const options = { ...place, clock, rng: seededRng(1), log, warn: () => undefined };
  const drive = must(await LocalDrive.open(options));
  must(await drive.makeBucket("bucket"));

  const lease = async (op: string, bytes: number): Promise<boolean> => must(await drive.leaseSpace(op, D1, bytes));
  return { disk, clock, ledger, drive, lease, leasedMib: () => Math.floor(ledger.leasedBytes / MIB) };
}

test.each<[string, (drive: Drive) => Drive | Promise<Drive>]>([
  ["local", (drive) => drive],
  ["remote", (drive) => remote(guard(drive))],
])("a lease on a %s drive creates the staged directory and keeps its files until the unstage", async (_, reach) => {
  const { disk, drive: local } = await opened();
  const drive = await reach(local);
  const staged = (): string[] => disk.tree(`${ROOT}/.minio.sys/tmp`).filter((name) => name.includes(D1));

  expect(must(await drive.leaseSpace("op", D1, MIB))).toBe(true);
  expect(staged()).toEqual([`op.${D1}/`]);

  must(await drive.stageWhole("op", D1, 1, shardFile(1, 1)));
  expect(must(await drive.leaseSpace("op", D1, MIB))).toBe(true);
  expect(staged()).toEqual([`op.${D1}/`, `op.${D1}/part.1`]);

  must(await drive.unstage("op"));
  expect(staged()).toEqual([]);
});

test("a drive that is low on space grants no lease, creates nothing, and still takes the write", async () => {
  const { disk, ledger, drive, lease } = await opened(500 * MIB);

  expect([await lease("op", MIB), ledger.leasedBytes]).toEqual([false, 0]);
  expect(disk.tree(`${ROOT}/.minio.sys/tmp`).filter((name) => name.includes(D1))).toEqual([]);
  must(await drive.stageWhole("op", D1, 1, shardFile(1, 1)));
});

test.each<[string, (drive: LocalDrive) => Promise<unknown>]>([
  ["commit", (drive) => commit(drive, put(10n, "x", { dataDir: D1, data: { kind: "staged", op: "op" } }), 10n)],
  [
    "putPart",
    (drive) => drive.putPart({ op: "op", uploadPath: UPLOAD, dataDir: D1, part: 1, meta: Buffer.from("r") }).then(must),
  ],
  ["unstage", (drive) => drive.unstage("op").then(must)],
])("%s ends the lease of its operation, and no other", async (_, end) => {
  const { clock, ledger, drive, lease, leasedMib } = await opened();
  const upload = put(5n, "upload", { dataDir: D1, data: { kind: "inline", bytes: new Uint8Array(0) } });
  await commit(drive, upload, 5n, { key: { bucket: ".minio.sys", path: UPLOAD } });

  expect([await lease("op", 8 * MIB), await lease("other", MIB), leasedMib()]).toEqual([true, true, 9]);
  must(await drive.stageWhole("op", D1, 1, shardFile(1, 1)));
  await end(drive);
  expect(leasedMib()).toBe(1);

  await clock.advance(WAIT_MS.call);
  expect(ledger.leasedBytes).toBe(0);
});

test("a lease replaces the last one of its operation, and lapses if it is not renewed", async () => {
  const { clock, ledger, lease, leasedMib } = await opened();
  await lease("op", 8 * MIB);
  await clock.advance(WAIT_MS.call - 1);
  expect(leasedMib()).toBe(8);

  await lease("op", 2 * MIB);
  await clock.advance(WAIT_MS.call - 1);
  expect(leasedMib()).toBe(2);

  await clock.advance(1);
  expect(ledger.leasedBytes).toBe(0);
});

test("leases count against the free space, and their total is bounded however large the drive is", async () => {
  const { ledger, drive, lease, leasedMib } = await opened();
  const { freeBytes } = ledger;

  const granted = await Promise.all(Array.from({ length: 8 }, (_, i) => lease(`op-${i}`, 100 * MIB)));
  expect([granted.filter(Boolean).length, leasedMib()]).toEqual([5, 500]);
  expect(freeBytes - ledger.freeBytes).toBeGreaterThanOrEqual(500 * MIB);

  must(await drive.unstage("op-0"));
  expect([await lease("huge", 2 ** 50), await lease("next", 100 * MIB)]).toEqual([false, true]);
});
