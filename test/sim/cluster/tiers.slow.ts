/**
 * Transitions on four simulated nodes with two pools, partitioned or superseded during the upload. The tier is a map.
 */

import { expect, spyOn, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { NO_PEERS } from "#base/core/peers.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { putLifecycle } from "#domain/object/buckets.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { type RemoteData, remoteDataOf } from "#domain/object/context/remote-data.ts";
import { JOURNAL_FOLDERS } from "#features/tiers/journal.ts";
import { TierReader } from "#features/tiers/tier-reader.ts";
import type { TierRegistry } from "#features/tiers/tier-registry.ts";
import { TierWork } from "#features/tiers/tier-work.ts";
import { seededRng } from "../../support/seeded.ts";
import { putBytes } from "../simulated-store.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec({ isa: -1 });
const SHAPE = { nodes: 4, drivesEach: 2, pools: 2, parity: 2, inlineBytesMax: 64, hasMaintenance: false };
const PLACE = { bucket: "bucket", key: "key" };
const RULES = Buffer.from(
  "<LifecycleConfiguration><Rule><Status>Enabled</Status><Transition><StorageClass>COLD</StorageClass></Transition></Rule></LifecycleConfiguration>",
);

test.each(["nothing", "a crash", "a sweep", "an overwrite"])(
  "%s after the upload leaves no orphan and no loss",
  async (event) => {
    const cluster = await SimulatedCluster.start(codec, 1, SHAPE);
    const run = <T>(work: Promise<T>): Promise<T> => cluster.time.finish(work, 600_000);
    const tier = new Set<string>();
    const [uploaded, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const client = {
      head: () => Promise.resolve(null),
      remove: ({ name }: { name: string }) => Promise.resolve(tier.delete(name)),
      async write(
        name: string,
        source: { stream(sink: ByteSink, at: number, length: number): Promise<void> },
        size: number,
      ) {
        await source.stream({ write: () => Promise.resolve() }, 0, size);
        tier.add(name);
        uploaded.resolve();
        await resumed.promise;
        return "";
      },
    };
    const workOn = (node: number, aheadMs: number) => {
      const { store, catalog, clock } = cluster.node(node).process as NodeProcess;
      const time = { nowMs: () => clock.nowMs() + aheadMs };
      const objects = {
        store: store.pools,
        buckets: catalog,
        clock,
        time,
        rng: seededRng(node),
        hooks: new CommitHooks(),
      } as unknown as ObjectContext;
      const registry = { clientOf: () => Promise.resolve(client) } as unknown as TierRegistry;
      return { objects, work: new TierWork(objects, store.pools, registry, NO_PEERS) };
    };
    const [mover, sweeper] = [workOn(1, 0), workOn(2, 2 * 86_400_000)];
    const { pools } = cluster.store(2);
    const sweep = async (): Promise<void> => {
      for (const folder of JOURNAL_FOLDERS)
        for (const path of await pools.listDocuments(folder)) await sweeper.work.settle(path);
    };
    await run(putLifecycle(mover.objects, "bucket", () => RULES));
    await run(putBytes(pools, "key", Buffer.alloc(5000, 1)));
    if (event === "nothing") cluster.node(4).kill();
    const transition = mover.work.transitionKey(PLACE);
    await run(Promise.race([uploaded.promise, transition]));
    if (event === "a sweep") await run(sweep());
    if (event === "an overwrite") await run(putBytes(pools, "key", Buffer.alloc(5000, 2)));
    if (event === "a crash") cluster.node(1).kill();
    else {
      resumed.resolve();
      await run(transition);
    }
    await run(sweep());

    const version = await run(pools.readVersion("bucket", "key"));
    const remote = version === null ? null : remoteDataOf(version);
    expect([version?.sizeBytes, remote !== null]).toEqual([5000, event === "nothing"]);
    expect([...tier]).toEqual(remote === null ? [] : [remote.name]);
    if (version === null || remote === null) return;

    // On the way back, the remote object stays until the version on the drives is durable.
    const stream = (sink: ByteSink, _at: number, length: number) => sink.write(Buffer.alloc(length, 1));
    using _ = spyOn(TierReader.prototype, "sourceOf").mockResolvedValue({ stream });
    const refusal = new QuorumError("WriteQuorum", "no spare shard");
    const check = spyOn(pools, "ensureDurable").mockImplementation(() => Promise.reject(refusal));
    expect(await run(sweeper.work.recall(PLACE, version, remote).catch(String))).toContain(refusal.message);
    expect(await run(sweep().catch(String))).toContain(refusal.message);
    expect([...tier]).toEqual([remote.name]);

    check.mockRestore();
    await run(sweep());
    expect([...tier]).toEqual([]);
  },
);

test.each([
  { what: "a frozen tier costs one timeout, not one for each key", probe: "hangs", expected: ["FROZEN", "WELL"] },
  { what: "a tier that hangs on one object gets the next", probe: "responds", expected: ["FROZEN", "FROZEN", "WELL"] },
])("$what", async ({ probe, expected }) => {
  const asked: string[] = [];
  const remove = ({ tier }: RemoteData): Promise<void> => {
    asked.push(tier);
    return tier === "FROZEN" ? Promise.reject(new RemoteError("Timeout", "no progress")) : Promise.resolve();
  };
  const head = (): Promise<null> => (probe === "hangs" ? new Promise(() => undefined) : Promise.resolve(null));
  const objects = { store: { readAllVersions: () => Promise.resolve([]) }, clock: { elapsedMs: () => 0 } };
  const registry = { clientOf: () => Promise.resolve({ remove, head }) };
  const work = new TierWork(objects as never, {} as never, registry as never, NO_PEERS);
  for (const tier of ["FROZEN", "FROZEN", "WELL"])
    await work.deleteUnnamed(PLACE, [{ tier, name: "name", versionId: "" }]).catch(() => undefined);
  expect(asked).toEqual([...expected]);
});
