/** The mover as a job: drains and rebalances from start to finish, in bad states too. */
import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { present } from "#base/core/assert.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { Errno } from "#base/sys/disk.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { basisOf } from "#store/erasure/protocol/basis.ts";
import { headersIn } from "#store/erasure/protocol/other-pools.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import type { VersionChange } from "#store/erasure/store.ts";
import { bodyOf } from "#store/erasure/write/copy-version.ts";
import { MoveJob } from "#store/move/mover.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { FREE_VERSION_KEY, TRANSITION_STATUS_KEY } from "#store/storage/xl-meta/xl-meta-header.ts";
import { rejectionOf } from "../rejection-of.ts";
import { NO_SIGNAL, putBytes } from "../simulated-store.ts";
import { drain } from "./movers.ts";
import { type ClusterShape, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const ALLOWED = { user: "operator", confirm: (): void => undefined };
const MIB = 1024 * 1024;
const ID = "11111111-1111-4111-8111-111111111111";

class Lab {
  private constructor(readonly all: SimulatedCluster) {}

  /** Keys that are written before `spread` lie in pool 0. */
  static async start(shape: Partial<ClusterShape> = {}): Promise<Lab> {
    const usual = { nodes: 1, drivesEach: 8, pools: 2, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };
    const lab = new Lab(await SimulatedCluster.start(codec, 1, { ...usual, scanIntervalMs: 3_600_000, ...shape }));
    lab.pools.chooser.choose = (sets) => Promise.resolve(sets[0] as ErasureSet);
    return lab;
  }
  spread(): void {
    Reflect.deleteProperty(this.pools.chooser, "choose");
  }

  get pools() {
    return this.all.store(1).pools;
  }
  pool(index: number): Pool {
    return this.pools.options.pools[index] as Pool;
  }
  moves(node = 1) {
    return present(this.all.node(node).process?.maintenance, "a running node").moves;
  }
  do<T>(work: Promise<T>): Promise<T> {
    return this.all.time.finish(work);
  }
  async fill(count: number, sizeBytes: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.do(putBytes(this.pools, `k${i}`, Buffer.alloc(sizeBytes, `${i}`)));
    this.spread();
  }
  async states(node = 1): Promise<string> {
    return (await this.do(this.moves(node).status())).map(({ state }) => state).join();
  }
  async until(states: string, node = 1): Promise<void> {
    for (let i = 0; i < 100 && (await this.states(node)) !== states; i++) await this.all.time.pass(1_000);
    expect(await this.states(node)).toBe(states);
  }
  /** Replaces calls of the drives of a pool, as node 1 sees them. */
  wrap(pool: number, calls: (drive: Drive) => Partial<Drive>): void {
    for (const { drives } of this.pool(pool).sets)
      for (const [i, drive] of drives.entries()) {
        const own = calls(drive as Drive);
        const get = (target: Drive, name: keyof Drive): unknown => {
          const found: unknown = name in own ? own[name] : target[name];
          return typeof found === "function" ? found.bind(target) : found;
        };
        (drives as Drive[])[i] = new Proxy(drive as Drive, { get });
      }
  }
  /** Each drive has `totalBytes`, of which every key of the bucket takes a GiB. */
  measure(pool: number, totalGib: number): void {
    this.wrap(pool, (drive) => ({
      async space() {
        const keys = await drive.readDirectory("bucket", "");
        const [totalBytes, usedBytes] = [totalGib * 1024 * MIB, (keys.ok ? keys.value.length : 0) * 1024 * MIB];
        return good({ totalBytes, usedBytes, freeBytes: totalBytes - usedBytes, freeInodes: 1e6, totalInodes: 1e6 });
      },
    }));
  }
}

test("tiered, free and purged versions move as metadata, and two pools drain at once", async () => {
  const lab = await Lab.start({ drivesEach: 12, pools: 3 });
  const commit = (key: string, change: VersionChange) =>
    lab.do(lab.pools.commit({ bucket: "bucket", key, reads: "latest", signal: NO_SIGNAL, decide: () => change }));
  const entry = (name: string, value: string) => new Map([[name, Buffer.from(value)]]);
  const purged = entry("x-minio-internal-purgestatus", "arn:minio:replication::1:dst=PENDING;");
  for (const key of ["tiered", "purged"]) await lab.do(putBytes(lab.pools, key, Buffer.alloc(50_000), ID));
  await commit("tiered", { kind: "patch", versionId: ID, metaSys: entry(TRANSITION_STATUS_KEY, "complete") });
  await commit("purged", { kind: "patch", versionId: ID, metaSys: purged });
  await commit("tombstone", { kind: "delete-marker", versionId: ID, metaSys: purged });
  await commit("free", { kind: "delete-marker", versionId: ID, metaSys: entry(FREE_VERSION_KEY, "") });
  lab.wrap(0, () => ({ local: null, readFrames: () => Promise.reject(new Error("there are no data to read")) }));
  const bodiesIn = async (pool: number): Promise<unknown[]> => {
    const set = lab.pool(pool).sets[0] as ErasureSet;
    const bodies = ["tiered", "purged", "tombstone", "free"].map(async (path) => {
      const reading = await readKey(set, { bucket: "bucket", path }, true);
      return reading.merged.versions.map((merged) => {
        const body = bodyOf({ set, reading, merged });
        const metaSys = body.type === 3 ? [] : [...body.metaSys].filter(([name]) => !name.includes("sherd-"));
        return { ...body, metaSys: metaSys.sort(), flags: merged.header.flags };
      });
    });
    return (await lab.do(Promise.all(bodies))).flat();
  };
  const before = await bodiesIn(0);
  expect(before).toHaveLength(4);
  lab.spread();
  for (const pool of [0, 1]) await lab.do(drain(lab.all.store(1), lab.pool(pool), `drain-${pool}`));
  await lab.until("drained,drained,open");
  expect(await bodiesIn(2)).toEqual(before);
  expect(await lab.do(lab.pools.listBuckets())).toEqual([{ name: "bucket" }]);
});

test("a key that cannot be read is named and retried, and does not stop the rest", async () => {
  const lab = await Lab.start();
  await lab.fill(6, 50_000);
  const mend = [1, 3, 5].map((drive) =>
    lab.all.node(1).disk.fail({ prefix: `/n1d${drive}/bucket/k2`, effect: Errno.EACCES }),
  );
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(150_000);
  const [first] = await lab.do(lab.moves().status());
  expect(first).toMatchObject({
    state: "draining",
    drain: { isStuck: true, failures: [{ bucket: "bucket", key: "k2" }] },
  });
  expect(first?.drain?.bytes).toBeGreaterThanOrEqual(5 * 50_000);
  for (const lift of mend) lift();
  await lab.until("drained,open");
});

test("a drain ends soon after the key that it cannot move is deleted, whatever its backoff", async () => {
  const lab = await Lab.start();
  await lab.fill(1, 50_000);
  const { pools } = lab.all.store(1);
  pools.chooser.choose = (sets, { bucket }) =>
    bucket === "bucket"
      ? Promise.reject(new QuorumError("StorageFull", "full"))
      : Promise.resolve(sets[1] as ErasureSet);
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(30_000);
  expect((await lab.do(lab.moves().status()))[0]?.drain?.failedKeys).toBe(1);
  const decide = () => ({ kind: "delete-version", versionId: "null" }) as const;
  await lab.do(pools.commit({ bucket: "bucket", key: "k0", reads: "latest", signal: NO_SIGNAL, decide }));
  await lab.all.time.pass(20_000);
  expect(await lab.states()).toBe("drained,open");
});

test("a drain backs off for a minute at most after a long pass, and for 15 s from a failed key", async () => {
  using idle = spyOn(MoveJob.prototype, "idle");
  const lab = await Lab.start();
  await lab.fill(1, 50_000);
  lab.pools.chooser.choose = (sets, { bucket }) =>
    bucket === "bucket"
      ? Promise.reject(new QuorumError("StorageFull", "full"))
      : Promise.resolve(sets[1] as ErasureSet);
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(120_000);
  const [set] = lab.pool(0).sets as [ErasureSet];
  const last = idle.mock.contexts.findLastIndex((job) => (job as MoveJob).set === set);
  const [job, [status]] = [idle.mock.contexts[last] as MoveJob, present(idle.mock.calls[last], "a call")];
  expect(status.failed[0]?.attempts).toBeGreaterThan(3);
  expect((status.failed[0]?.retryMs ?? Number.NaN) - set.clock.nowMs()).toBeLessThanOrEqual(15_000);
  const endedMs = set.clock.nowMs() - 61_000;
  expect(job.due({ ...status, startedMs: endedMs - 3_600_000, endedMs })).toBe(status.id);
});

test("the leftover of a removal does not hold up a drain, although every pass meets an outage", async () => {
  const lab = await Lab.start();
  await lab.fill(1, 900);
  const [set] = lab.pool(0).sets as [ErasureSet];
  const key = { bucket: "bucket", path: "k0" };
  await lab.all.time.pass(1_000);
  const { highest } = await lab.do(readKey(set, key, true));
  // As if the first drive had missed the removal, and its hint had been lost with a node.
  for (const drive of set.drives.slice(1) as Drive[]) {
    const terms = { stamp: highest + 1n, prior: null, settles: [] };
    await lab.do(drive.commit(key, { kind: "delete-version", versionId: "null" }, terms));
    await lab.do(drive.settle(key, terms.stamp));
  }
  const last = set.drives[3] as Drive;
  const offline = Promise.resolve(bad(new DriveError("Faulty", "offline")));
  lab.wrap(0, (drive) =>
    drive === last
      ? {
          local: null,
          read: (at) => (at.path === "k0" ? offline : drive.read(at)),
          readWithChildren: (at) => (at.path === "k0" ? offline : drive.readWithChildren(at)),
        }
      : {},
  );
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.until("drained,open");
});

test("clients do not slow a drain down to one key at a time", async () => {
  const lab = await Lab.start({ nodes: 4, drivesEach: 2 });
  await lab.fill(100, 100);
  for (const node of [1, 2, 3, 4]) present(lab.all.node(node).process?.maintenance, "a running node").load.inFlight++;
  const { clock } = lab.pool(0).sets[0] as ErasureSet;
  lab.wrap(0, (drive) => ({ fence: (key, stamp) => clock.sleep(50).then(() => drive.fence(key, stamp)) }));
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(4_000);
  expect(await lab.states()).toBe("drained,open");
});

test("the source of a copy is dropped without a second fence, and with the basis that a resolver computes", async () => {
  const lab = await Lab.start();
  await lab.fill(1, 100);
  const [source, target] = [0, 1].map((pool) => lab.pool(pool).sets[0]) as [ErasureSet, ErasureSet];
  const key = { bucket: "bucket", path: "k0" };
  const bases = new Set<number | undefined>();
  lab.wrap(0, (drive) => ({
    local: null,
    commit(at, change, terms) {
      if (change.kind === "delete-version") bases.add(terms.basis);
      return drive.commit(at, change, terms);
    },
  }));
  lab.wrap(1, () => ({ fence: () => Promise.reject(new Error("the target needs no fence")) }));
  expect(await lab.do(moveKey(lab.pools, key, source, { pace: () => Promise.resolve() }))).toBe(2);
  const reading = await lab.do(readKey(target, key, true));
  expect([...bases]).toEqual([basisOf(headersIn([{ set: target, reading }]))]);
  expect((await lab.do(readKey(source, key, true))).merged.versions).toEqual([]);
});

test("a version in quarantine is named, and holds up the drain until the operator leaves it behind", async () => {
  const lab = await Lab.start();
  await lab.fill(2, 100);
  const drive = lab.pool(0).sets[0]?.drives[0] as Drive;
  const times = { modTimeNs: 1n, movedNs: 2n };
  const version = { id: "1", bucket: "bucket", path: "fragment", versionId: ID, dataDir: "", meta: Buffer.from("x") };
  expect((await lab.do(drive.maintenance.quarantine({ ...version, ...times }))).ok).toBe(true);
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(20_000);
  expect((await lab.do(lab.moves().status()))[0]).toMatchObject({
    state: "draining",
    drain: { isStuck: true, obstacle: expect.stringMatching(/^1 version is in quarantine.*"bucket\/fragment"/) },
  });
  await lab.do(lab.moves().drain([lab.pool(0)], ALLOWED, true));
  await lab.until("drained,open");
});

test("a drain is refused with the figures if the other pools lack space", async () => {
  const lab = await Lab.start();
  await lab.fill(4, 100);
  lab.measure(0, 10);
  lab.measure(1, 3);
  expect(String(await rejectionOf(lab.do(lab.moves().drain([lab.pool(0)], ALLOWED))))).toMatch(
    /moves 8.0 GiB.* room for 5.3 GiB/,
  );
  expect(await lab.states()).toBe("open,open");
});

/** Puts the drives of a pool on file systems of 100 GiB with this much free. */
function place(lab: Lab, pool: number, freeGib: number, fileSystemOf: (drive: Drive) => string): void {
  const space = { totalBytes: 100 * 1024 * MIB, freeBytes: freeGib * 1024 * MIB, freeInodes: 1e6, totalInodes: 1e6 };
  const usedBytes = space.totalBytes - space.freeBytes;
  lab.wrap(pool, (drive) => ({
    space: () => Promise.resolve(good({ ...space, usedBytes, fileSystem: fileSystemOf(drive) })),
  }));
}

test("the room for a drain counts a file system once, and includes what the drain frees on it", async () => {
  const lab = await Lab.start();
  place(lab, 0, 40, () => "old");
  place(lab, 1, 40, () => "new");
  const refused = lab.do(lab.moves().drain([lab.pool(0)], ALLOWED));
  expect(String(await rejectionOf(refused))).toMatch(/moves 30.0 GiB.* room for 17.3 GiB/);

  place(lab, 1, 40, () => "old");
  expect((await lab.do(lab.moves().status())).map(({ totalBytes }) => totalBytes / 1024 / MIB)).toEqual([25, 25]);
  await lab.do(lab.moves().drain([lab.pool(0)], ALLOWED));
  expect(await lab.states()).toBe("draining,open");
});

test("new keys go to pools by the space of their file systems, however many drives are on each", async () => {
  const lab = await Lab.start({ drivesEach: 12, pools: 3 });
  lab.spread();
  place(lab, 0, 90, () => "shared");
  place(lab, 1, 90, () => "shared");
  place(lab, 2, 90, ({ endpoint }) => endpoint);
  await lab.all.time.pass(6_000); // the measurements of the start expire

  let onOwnDisks = 0;
  for (let i = 0; i < 500; i++) {
    const key = { bucket: "bucket", path: `k${i}` };
    const set = await lab.do(lab.pools.chooser.choose(lab.pools.setsOf(key), key, { sizeBytes: 1, home: undefined }));
    if (set.poolIndex === 2) onOwnDisks++;
  }
  expect(onOwnDisks).toBeWithin(370, 430); // four of five file systems
});

test("the bandwidth limit holds, and a new one applies at once", async () => {
  const lab = await Lab.start();
  await lab.fill(20, 100_000);
  await lab.do(lab.moves().limit(50_000, ALLOWED));
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(20_000);
  const [early] = await lab.do(lab.moves().status());
  expect(early?.drain?.bytes).toBeWithin(700_000, 1_100_000);
  expect(early?.drain?.secondsLeft).toBeNull();
  await lab.do(lab.moves().limit(0, ALLOWED));
  await lab.all.time.pass(5_000);
  expect(await lab.states()).toBe("drained,open");
});

test("a rebalance runs until the pool is balanced, can be stopped, and excludes a drain", async () => {
  const lab = await Lab.start();
  await lab.fill(60, 1_000);
  for (const pool of [0, 1]) lab.measure(pool, 100);
  await lab.do(lab.moves().limit(200, ALLOWED));
  await lab.do(lab.moves().rebalance(ALLOWED));
  expect(await lab.states()).toBe("giving,open");
  expect(String(await rejectionOf(lab.do(lab.moves().drain([lab.pool(1)], ALLOWED))))).toMatch(
    "A rebalance is running",
  );
  await lab.do(lab.moves().stopRebalance(ALLOWED));
  expect((await lab.do(lab.moves().status()))[0]).toMatchObject({ state: "open", rebalance: { outcome: "canceled" } });
  await lab.do(lab.moves().rebalance(ALLOWED));
  await lab.all.time.pass(200_000);
  await lab.until("open,open");
  const [giver] = await lab.do(lab.moves().status());
  expect(giver?.rebalance?.outcome).toBe("complete");
  expect(1 - (giver?.freeBytes ?? 0) / (giver?.totalBytes ?? 1)).toBeWithin(0.2, 0.31);
});

test("another node takes over when the mover's node dies, and a node that missed the drain finds it in pool.bin", async () => {
  const lab = await Lab.start({ nodes: 4, drivesEach: 2 });
  await lab.fill(12, 1_000);
  await lab.do(lab.moves().limit(1_000, ALLOWED));
  await lab.do(drain(lab.all.store(1), lab.pool(0), "drain"));
  await lab.all.time.pass(5_000);
  lab.all.node(1).freeze();
  await lab.until("drained,open", 2);
  // The drained pool is unplugged, so the layout document cannot be read by a node that still reads that pool.
  for (const node of [2, 3, 4]) lab.all.node(node).disk.fail({ prefix: `/n${node}d1`, effect: Errno.EIO });
  lab.all.node(1).thaw();
  await lab.all.time.pass(20_000);
  expect(lab.pools.layout.stateOf(lab.pool(0))).toBe("drained");
  for (let i = 0; i < 12; i++) expect((await lab.do(lab.pools.readVersion("bucket", `k${i}`)))?.sizeBytes).toBe(1_000);
});
