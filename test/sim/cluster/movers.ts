/** Moves keys between pools during a cluster run, and checks that no client notices. */
import { QuorumError } from "#base/core/quorum-error.ts";
import type { Pool } from "#store/erasure/layout/pool-layout.ts";
import { LayoutChangeError, startDrain } from "#store/erasure/move/layout-changes.ts";
import { moveKey } from "#store/erasure/move/move-key.ts";
import { markKey } from "#store/erasure/pools/mark-key.ts";
import { readKey } from "#store/erasure/protocol/read-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { listRequest } from "../simulated-store.ts";
import type { KeyClients } from "./key-clients.ts";
import type { NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

/** Keys that are written before the run and never again. Every listing must show them as they were. */
export const STILL = ["still/a", "still/b"] as const;
const DRAINED_MS = 600_000;
export const ALLOWED = { user: "operator", confirm: (): void => undefined };

export class Movers {
  /** Commits of `mover`. */
  commits = 0;
  readonly problems: string[] = [];
  private still = "";

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly keys: readonly string[],
    private readonly gapMs: number,
  ) {}

  private pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.cluster.rng.next() * of.length)] as T;
  }

  /** Runs `work` on any node, `count` times with pauses. It may fail for lack of drives, or die with its node. */
  private async repeat(count: number, work: (process: NodeProcess) => Promise<unknown>): Promise<void> {
    const { cluster } = this;
    for (let i = 0; i < count; i++) {
      await new Promise<void>((resolve) => void cluster.time.after(cluster.rng.next() * this.gapMs * 3, resolve));
      const { process } = this.pick(cluster.nodes);
      if (process === null) continue;
      const working = work(process).catch((error: unknown) => {
        if (!(error instanceof QuorumError || error instanceof LayoutChangeError))
          this.problems.push(`mover: ${String(error)}`);
      });
      await Promise.race([working, process.ended]);
    }
  }

  async prepare(clients: KeyClients): Promise<void> {
    await clients.put({ node: 1, key: STILL[0] }, 900);
    for (const sizeBytes of [900, 20_000])
      await clients.put({ node: 1, key: STILL[1] }, sizeBytes, { isVersioned: true });
    await clients.mark({ node: 1, key: STILL[1] });
    this.still = await listStill(this.cluster.node(1).process as NodeProcess);
  }

  /** Moves any key out of any pool, as a mover would that acts on a drain that was canceled long ago. */
  mover(count: number): Promise<void> {
    return this.repeat(count, async ({ store: { pools } }) => {
      const key = { bucket: "bucket", path: this.pick([...this.keys, ...this.keys, ...STILL]) };
      const commits = await moveKey(pools, key, this.pick(pools.setsOf(key)), { pace: () => Promise.resolve() });
      this.commits += commits;
      if (commits % 2 === 0) await markKey(pools, key, true); // as the job that marks keys would, at any time
    });
  }

  lister(count: number): Promise<void> {
    return this.repeat(count, async (process) => {
      const listed = await listStill(process);
      if (listed !== this.still) this.problems.push(`a listing shows ${listed} instead of ${this.still}`);
    });
  }

  /** Starts and cancels drains. The jobs of the nodes do the moving. */
  operator(count: number): Promise<void> {
    return this.repeat(count, async ({ maintenance, store }) => {
      const pool = this.pick(store.pools.options.pools);
      if (this.cluster.rng.next() < 0.6) await drain(store, pool, this.cluster.rng.uuid());
      else await maintenance?.moves.cancel(pool, ALLOWED);
    });
  }

  /** After the faults: drains a pool unless one is leaving already, and checks that drained pools have nothing. */
  async finishDrains(): Promise<void> {
    const { cluster } = this;
    const { store, maintenance } = cluster.node(1).process as NodeProcess;
    const { layout, options } = store.pools;
    const states = (): string[] => options.pools.map((pool) => layout.stateOf(pool));
    const isOver = (): boolean =>
      states().includes("drained") && states().every((one) => ["open", "drained"].includes(one));
    for (const end = cluster.time.now + DRAINED_MS; !isOver() && cluster.time.now < end; ) {
      if (states().every((state) => state === "open"))
        await cluster.time.finish(Promise.allSettled([drain(store, this.pick(options.pools), cluster.rng.uuid())]));
      await cluster.time.pass(3_000);
      await cluster.time.finish(Promise.allSettled([clearObstacles({ store, maintenance })]));
    }
    if (!isOver()) {
      const status = await cluster.time.finish(maintenance?.moves.status() ?? Promise.resolve([]));
      this.problems.push(`the drain does not end: ${JSON.stringify(status.map(({ state, drain }) => [state, drain]))}`);
    }
    for (const pool of options.pools.filter((one) => layout.stateOf(one) === "drained"))
      await cluster.time.finish(this.expectEmpty(pool));
    await cluster.time.finish(this.lister(1));
  }

  private async expectEmpty({ sets }: Pool): Promise<void> {
    for (const path of [...this.keys, ...STILL])
      for (const set of sets as ErasureSet[]) {
        const { versions } = (await readKey(set, { bucket: "bucket", path }, true)).merged;
        if (versions.length > 0) this.problems.push(`drained pool ${set.poolIndex} has ${path}`);
      }
  }
}

/** Does what a stuck drain asks of its operator. `onLeave`: called before versions are left in quarantine. */
export async function clearObstacles(
  { store, maintenance }: Pick<NodeProcess, "store" | "maintenance">,
  onLeave?: () => void,
): Promise<void> {
  // A drain waits for open uploads, and the clients have ended.
  await store.pools.abortUploads("bucket", () => true);

  // A drive that has missed a removal, and whose hint a crash has lost, puts its shard into quarantine.
  for (const { index, drain } of (await maintenance?.moves.status()) ?? []) {
    if (drain?.obstacle.includes("in quarantine") !== true) continue;
    onLeave?.();
    await maintenance?.moves.drain([store.pools.options.pools[index] as Pool], ALLOWED, true);
  }
}

/** Without the capacity check: simulated drives are half full, and have no key index that would know better. */
export function drain({ layoutStore }: NodeProcess["store"], pool: Pool, id: string): Promise<unknown> {
  return layoutStore.change((layout) => startDrain(layout, [pool.id], { id, nowMs: 0, sizes: new Map() }));
}

async function listStill({ store }: NodeProcess): Promise<string> {
  const { entries } = await store.pools.list(listRequest({ prefix: "still/", allVersions: true }));
  return entries.flatMap(({ key, versions }) => versions.map((v) => `${key}?${v.versionId}@${v.modTimeMs}`)).join(" ");
}
