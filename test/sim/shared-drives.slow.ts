/** A drain into a pool of another shape on the same small drives: parity, room, and what it leaves to clients. */
import { expect, test } from "bun:test";
import type { Maintenance } from "#app/node/assembly/maintenance.ts";
import { present } from "#base/core/assert.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { StoreSpace, storeParity } from "#store/erasure/pools/set-space.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";
import type { DriveDeps } from "#store/storage/slot/use-drive.ts";
import { IS_LONG } from "../support/long-form.ts";
import { seededRng } from "../support/seeded.ts";
import { maintenanceOf } from "./cluster/simulated-cluster.ts";
import { NodeClock, SimulatedTime } from "./cluster/simulated-time.ts";
import { codec, quietLog } from "./managed-store.ts";
import { MemoryTables } from "./memory-tables.ts";
import { rejectionOf } from "./rejection-of.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { getBytes, mounts, NO_SIGNAL, putBytes, type SimulatedStore, simulatedStore } from "./simulated-store.ts";

const DRIVE_BYTES = 8 * 1024 * 1024;
const OBJECTS = 48;
const ALLOWED = { user: "operator", confirm: (): void => undefined };
const MARKER = "11111111-1111-4111-8111-111111111111";

const identify: DriveDeps["identify"] = (_, path) => {
  const mountPoint = path.slice(0, path.lastIndexOf("/"));
  const record = { path, mountPoint, isOnRoot: false, device: "", model: "", serial: "" };
  return Promise.resolve({ record, location: { fileSystem: mountPoint, disk: mountPoint }, isSolidState: false });
};

class Lab {
  readonly time = new SimulatedTime();
  readonly disk = SimulatedDisk.create(codec, 1, mounts(8));
  readonly objects = new Map<string, Buffer>();
  private running: { readonly store: SimulatedStore; readonly maintenance: Maintenance } | null = null;

  /** Fills `from` drives to `share`, and restarts with a second pool on `to` drives. */
  static async start(from: number, to: number, share: number, standard = ""): Promise<Lab> {
    const lab = new Lab();
    for (const drive of mounts(8)) {
      const files = lab.disk.fileSystem(drive);
      files.totalBytes = DRIVE_BYTES;
      for (const folder of ["a", "b"]) files.create([folder], true);
    }

    const old = mounts(from).map((drive) => `${drive}/a`);
    const first = await lab.open([old], standard);
    await lab.do(lab.fill(first, share));
    await lab.do(first.close());

    const store = await lab.open([old, mounts(to).map((drive) => `${drive}/b`)], standard);
    const maintenance = maintenanceOf(store.assembled, store.set.clock, quietLog, { scanIntervalMs: 3_600_000 });
    maintenance.start();
    lab.running = { store, maintenance };
    await lab.time.pass(2_000);
    return lab;
  }

  private open(pools: readonly (readonly string[])[], standard: string): Promise<SimulatedStore> {
    const clock = new NodeClock(this.time);
    const index = { tables: new MemoryTables(), clock, rowCache: new RowCache(), warn: () => undefined };
    const commitLog = { segmentBytes: 16_384, totalBytes: 65_536, retryMs: 0 };
    const shape = { pools, classes: { standard, reduced: "" }, inlineBytesMax: 4096, commitLog, drives: { identify } };
    return this.do(simulatedStore(codec, this.disk, { clock, rng: seededRng(pools.length), index }, shape));
  }

  private async fill({ pools, set }: SimulatedStore, share: number): Promise<void> {
    await pools.makeBucket("bucket");
    const marker = { kind: "delete-marker", versionId: MARKER } as const;
    await pools.commit({ bucket: "bucket", key: "marker", reads: "latest", signal: NO_SIGNAL, decide: () => marker });

    const shardBytes = Math.round((share * DRIVE_BYTES) / OBJECTS);
    for (let i = 0; this.freeShare > 1 - share; i++) {
      const bytes = Buffer.alloc(i < 2 ? 1000 * i : shardBytes * set.dataShards, `${i} `);
      await putBytes(pools, `k${i}`, bytes);
      this.objects.set(`k${i}`, bytes);
    }
  }

  get pools() {
    return present(this.running, "a running store").store.pools;
  }
  get moves() {
    return present(this.running, "a running store").maintenance.moves;
  }
  get freeShare(): number {
    return this.disk.fileSystem("/d1").freeBytes / DRIVE_BYTES;
  }
  do<T>(work: Promise<T>): Promise<T> {
    return this.time.finish(work);
  }
  drain(): Promise<void> {
    return this.do(this.moves.drain([this.pools.options.pools[0] as Pool], ALLOWED));
  }

  /** Another program takes all but this share of the first drive when the drain has just begun. */
  async drainWith(share: number): Promise<void> {
    await this.do(this.moves.limit(1, ALLOWED));
    await this.drain();

    this.disk.fileSystem("/d1").occupy(Math.floor((this.freeShare - share) * DRIVE_BYTES));
    await this.time.pass(3_000);
    await this.do(this.moves.limit(0, ALLOWED));
  }

  async expectMoved(parity: number): Promise<void> {
    const isDrained = (): boolean => this.pools.activeSets.length === 1;
    expect(await this.time.run(isDrained, 100_000)).toBe(true);

    for (const [key, bytes] of this.objects)
      expect((await this.do(getBytes(this.pools, key)))?.equals(bytes)).toBe(true);
    expect((await this.do(this.pools.readVersion("bucket", "k2")))?.parityShards).toBe(parity);
    expect((await this.do(this.pools.readVersion("bucket", "marker")))?.isDeleteMarker).toBe(true);
    expect(mounts(8).map((drive) => this.disk.fileSystem(drive).refusals)).toEqual(new Array(8).fill(0));
  }
}

/** Drives before, drives after, and parity after. */
const SHAPES: [number, number, number][] = [[1, 4, 2]];
if (IS_LONG) SHAPES.push([4, 5, 2], [5, 8, 4], [6, 5, 2]);

test.each(SHAPES)("%d drives that are 90 %% full become %d, with EC:%d", async (from, to, parity) => {
  const lab = await Lab.start(from, to, 0.9);
  await lab.drain();

  const space = await lab.do(StoreSpace.measure(lab.pools));
  expect(space.raw().totalBytes).toBe(Math.max(from, to) * DRIVE_BYTES);
  expect(space.usable().totalBytes).toBe((to - parity) * DRIVE_BYTES);
  expect(storeParity(lab.pools).standardParity).toBe(parity);
  await lab.expectMoved(parity);
});

test("a shrink is refused with the figures if the data do not fit", async () => {
  const lab = await Lab.start(6, 5, 0.8, "EC:2");
  expect(String(await rejectionOf(lab.drain()))).toMatch(/moves 2\d\.\d MiB.* room for 2\d\.\d MiB/);
});

test("a drain is refused if the configured parity fits no pool that stays", async () => {
  const lab = await Lab.start(8, 3, 0, "EC:4");
  expect(String(await rejectionOf(lab.drain()))).toContain("storage class");
});

test("a mover that would take the last room pauses, says why, and lets clients write", async () => {
  const lab = await Lab.start(4, 3, 0.2, "EC:1");
  await lab.drainWith(0.05);

  await lab.time.pass(130_000);
  const [source] = await lab.do(lab.moves.status());
  expect(source?.drain).toMatchObject({ obstacle: expect.stringContaining("reserved for clients"), isStuck: true });
  await lab.do(putBytes(lab.pools, "client", Buffer.alloc(10_000)));

  lab.disk.fileSystem("/d1").vacate();
  await lab.expectMoved(1);
});

test("a mover that frees space goes on in the last room", async () => {
  const lab = await Lab.start(4, 5, 0.2);
  await lab.drainWith(0.018);
  await lab.expectMoved(2);
});
