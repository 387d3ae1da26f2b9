/**
 * The drives that the contract suite runs on: LocalDrive on a real directory with the native pool, LocalDrive on the
 * simulated disk, a GuardedDrive around each, and both as remote drives. A new implementation adds a maker here and
 * changes no test.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import type { Disk } from "#base/sys/disk.ts";
import { realRng } from "#base/sys/rng.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { Drive, DriveOutcome } from "#store/storage/drive/drive.ts";
import { GuardedDrive } from "#store/storage/drive/guarded-drive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { SimulatedDisk } from "../../sim/simulated-disk.ts";
import { seededRng } from "../../support/seeded.ts";
import { MemoryConnection } from "../store/cluster/memory-connection.ts";

/** One empty drive, and ways for a test to tamper with it. Dispose it. */
export interface DriveUnderTest extends Disposable {
  readonly drive: Drive;
  /** The drive as the next process finds it after this one was killed. */
  reopen(): Promise<Drive>;
  /** Changes a bit of a file; path below the drive. */
  damage(path: string, offset: number): void;
  /** Cuts a file short. */
  cut(path: string, bytes: number): void;
}
export interface DriveMaker {
  readonly name: string;
  make(): Promise<DriveUnderTest>;
}

const codec = loadCodec();
export const native: NativePool = new NativePool(codec, { threads: 2, threadsMax: 16 });
const SIMULATED_ROOT = "/drive";

/** Its timers never fire: a drive that was killed does nothing later. */
export function stillClock(): Clock {
  return { ...realClock(), after: () => () => undefined };
}
export const SMALL_LOG = { segmentBytes: 65_536, totalBytes: 262_144 };

export function must<T>(outcome: DriveOutcome<T>): T {
  if (!outcome.ok) throw outcome.error;
  return outcome.value;
}

export async function openLocal(disk: Disk, root: string, seed: number | null = null): Promise<Drive> {
  const rng = seed === null ? realRng() : seededRng(seed);
  return must(
    await LocalDrive.open({
      id: "id",
      root,
      endpoint: root,
      disk,
      rng,
      clock: stillClock(),
      warn: () => undefined,
      log: SMALL_LOG,
    }),
  );
}

async function makeReal(): Promise<DriveUnderTest> {
  const base = mkdtempSync(join(tmpdir(), "sherd-contract-"));
  const root = join(base, "d1");
  mkdirSync(root);
  return {
    drive: await openLocal(native, root),
    reopen: () => openLocal(native, root),
    damage(path, offset) {
      const bytes = readFileSync(join(root, path));
      bytes[offset] = (bytes[offset] as number) ^ 1;
      writeFileSync(join(root, path), bytes);
    },
    cut: (path, bytes) => truncateSync(join(root, path), bytes),
    [Symbol.dispose]: () => rmSync(base, { recursive: true, force: true }),
  };
}

export function simulatedDriveDisk(seed: number): SimulatedDisk {
  return SimulatedDisk.create(codec, seed, [SIMULATED_ROOT]);
}
export function openSimulated(disk: SimulatedDisk, seed: number): Promise<Drive> {
  return openLocal(disk, SIMULATED_ROOT, seed);
}

async function makeSimulated(): Promise<DriveUnderTest> {
  const disk = simulatedDriveDisk(1);
  let opened = 1;
  return {
    drive: await openSimulated(disk, opened),
    reopen: () => openSimulated(disk, ++opened),
    damage: (path, offset) => disk.damage(`${SIMULATED_ROOT}/${path}`, offset),
    cut: (path, bytes) => disk.cut(`${SIMULATED_ROOT}/${path}`, bytes),
    [Symbol.dispose]: () => disk.crash(),
  };
}

/** Creates the same drives behind a wrapper that forwards their calls. */
function behind(
  make: () => Promise<DriveUnderTest>,
  wrap: (drive: Drive) => Drive | Promise<Drive>,
): () => Promise<DriveUnderTest> {
  return async () => {
    const inner = await make();
    return { ...inner, drive: await wrap(inner.drive), reopen: async () => await wrap(await inner.reopen()) };
  };
}
/** Reaches a drive as a peer does, over in-memory connections that split the bytes at odd offsets. */
export async function remote(drive: Drive): Promise<Drive> {
  const options = { clock: realClock(), spareBuffers: new SpareBuffers() };
  const [calls, data] = [memoryPair(), memoryPair()];
  for (const [, accepted] of [calls, data]) new DriveService(accepted, { ...options, self: { drives: [drive] } });
  const node = new RemoteNode(options);
  must(await node.attach(calls[0], data[0]));
  return node.drives[0] as Drive;
}
function memoryPair(): readonly [MemoryConnection, MemoryConnection] {
  let pieces = 0;
  return MemoryConnection.pair({ cut: (waiting) => (++pieces % 3 === 0 ? 7 : Math.min(waiting, 70_000)) });
}

export const guard = (drive: Drive): Drive => new GuardedDrive(drive, { clock: realClock(), onState: () => undefined });

export const DRIVE_MAKERS: readonly DriveMaker[] = [
  { name: "local drive", make: makeReal },
  { name: "simulated drive", make: makeSimulated },
  { name: "guarded local drive", make: behind(makeReal, guard) },
  { name: "guarded simulated drive", make: behind(makeSimulated, guard) },
  { name: "remote local drive", make: behind(makeReal, (drive) => remote(guard(drive))) },
  { name: "remote simulated drive", make: behind(makeSimulated, remote) },
];
