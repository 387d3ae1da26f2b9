/** A simulated store on small drives, with clients that fill it and remember what was acknowledged. */
import { QuorumError } from "#base/core/quorum-error.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import type { VersionChange } from "#store/erasure/store.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { type ClusterShape, SimulatedCluster } from "../cluster/simulated-cluster.ts";
import { codec } from "../managed-store.ts";
import type { SimulatedFiles } from "../simulated-files.ts";
import { NO_SIGNAL } from "../simulated-store.ts";

export const MIB = 1024 * 1024;
export const WRITERS = 64;
const BODY = Buffer.alloc(3 * MIB, "full ");
const SHAPE: ClusterShape = {
  nodes: 1,
  drivesEach: 4,
  driveBytes: 18 * MIB,
  parity: 2,
  inlineBytesMax: 131_072,
  hasMaintenance: false,
};

export interface Workload {
  readonly sizes: readonly number[];
  readonly versionsPerKey: number;
  /** Follows the name of each key. */
  readonly suffix?: string;
}

export interface Version {
  readonly key: string;
  readonly versionId: string;
}

export class FillingStore {
  /** What was acknowledged and is not deleted. */
  readonly versions: Version[] = [];
  private keys = 0;

  private constructor(readonly cluster: SimulatedCluster) {}

  static async start(seed: number, shape: Partial<ClusterShape> = {}): Promise<FillingStore> {
    return new FillingStore(await SimulatedCluster.start(codec, seed, { ...SHAPE, ...shape }));
  }

  /** Of any node that runs. */
  get pools(): Pools {
    const running = this.cluster.nodes.flatMap(({ process }) => process ?? []);
    return this.pick(running).store.pools;
  }

  /** As the first node sees them. */
  get drives(): Drive[] {
    return this.cluster.store(1).sets.flatMap(({ set }) => set.drives.filter((drive) => drive !== null));
  }

  get fileSystems(): SimulatedFiles[] {
    return this.cluster.nodes.flatMap((node) => node.endpoints.map((endpoint) => node.disk.fileSystem(endpoint)));
  }

  pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.cluster.rng.next() * choices.length)] as T;
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.time.finish(work);
  }

  /** Another program takes every free block. */
  occupyAll(): void {
    for (const files of this.fileSystems) files.occupy(files.freeBytes);
  }

  async cutPowerAndRestart(): Promise<void> {
    const { nodes } = this.cluster;
    for (const node of nodes) node.kill(true);
    await this.run(Promise.all(nodes.map((node) => node.start())));
  }

  /** False: the store is full. Any other failure throws. */
  async put(key: string, sizeBytes: number): Promise<boolean> {
    const { pools } = this;
    const versionId = this.cluster.rng.uuid();
    try {
      await using staged = await pools.stage({
        bucket: "bucket",
        key,
        body: sourceOf(BODY.subarray(0, sizeBytes)),
        sizeBytes,
        digests: 1,
        storageClass: "STANDARD",
        inline: "unversioned",
        signal: NO_SIGNAL,
      });
      await commit(pools, key, { kind: "put", versionId, staged, metaUsr: new Map(), metaSys: new Map() });
    } catch (error) {
      if (isFull(error)) return false;
      throw error;
    }

    this.versions.push({ key, versionId });
    return true;
  }

  /** Puts new keys until one is refused. */
  async write({ sizes, versionsPerKey, suffix = "" }: Workload, isOver = () => false): Promise<void> {
    while (!isOver()) {
      const key = `${this.keys++}${suffix}`;
      for (let count = 0; count < versionsPerKey; count++) if (!(await this.put(key, this.pick(sizes)))) return;
    }
  }

  async fill(workload: Workload, writers: number): Promise<void> {
    await this.run(together(writers, () => this.write(workload)));
    await this.run(this.write(workload));
  }

  /** Runs `work` while writers try to take every byte that becomes free. */
  async underPressure(workload: Workload, work: () => Promise<void>): Promise<void> {
    const { rng } = this.cluster;
    const { clock } = this.cluster.node(1);
    let isOver = false;

    const pressing = together(WRITERS, async () => {
      while (!isOver) {
        await this.write(workload, () => isOver);
        await clock.sleep(rng.next() * 1_000);
      }
    });
    const working = work().finally(() => {
      isOver = true;
    });
    await this.run(Promise.all([pressing, working]));
  }

  async addMarker(key: string): Promise<void> {
    const versionId = this.cluster.rng.uuid();
    await commit(this.pools, key, { kind: "delete-marker", versionId });
    this.versions.push({ key, versionId });
  }

  /** Deletes a version, with one attempt. Throws if it is refused, or if the version was lost. */
  async remove(version = this.pick(this.versions)): Promise<void> {
    const { key, versionId } = version;
    this.versions.splice(this.versions.indexOf(version), 1);

    const { pools } = this;
    if ((await pools.readVersion("bucket", key, versionId)) === null) throw new Error(`${key} has lost ${versionId}`);

    await pools.commit({
      bucket: "bucket",
      key,
      reads: { versionId },
      isPlainRemoval: true,
      signal: NO_SIGNAL,
      decide: (found) => (found === null ? null : { kind: "delete-version", versionId }),
    });
  }

  /** Deletes `count` random versions, `clients` at a time. */
  async removeSome(count: number, clients: number): Promise<void> {
    let left = count;
    await together(clients, async () => {
      while (left-- > 0 && this.versions.length > 0) await this.remove();
    });
  }
}

export function isFull(error: unknown): boolean {
  return error instanceof QuorumError && error.code === "StorageFull";
}

function together(count: number, work: () => Promise<void>): Promise<unknown> {
  return Promise.all(Array.from({ length: count }, work));
}

function commit(pools: Pools, key: string, change: VersionChange): Promise<unknown> {
  return pools.commit({ bucket: "bucket", key, reads: "none", signal: NO_SIGNAL, decide: () => change });
}
