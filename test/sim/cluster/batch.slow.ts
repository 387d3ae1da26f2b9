/** An expire job on four simulated nodes with two pools outlives its node, and spares what is written meanwhile. */

import { expect, test } from "bun:test";
import { Maintenance } from "#app/node/assembly/maintenance.ts";
import { loadCodec } from "#base/codec/native.ts";
import { DIRECT_WITHOUT_TLS } from "#base/http/forwarded.ts";
import { createLog } from "#base/observe/log.ts";
import { ConfigDocuments } from "#domain/iam/config-documents.ts";
import { rootPrincipal } from "#domain/iam/principal.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import { openBatch } from "#features/batch/open.ts";
import { seededRng } from "../../support/seeded.ts";
import { putBytes } from "../simulated-store.ts";
import { featureNodeOf } from "./feature-node.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const SHAPE = { nodes: 4, drivesEach: 2, pools: 2, parity: 2, inlineBytesMax: 64, hasMaintenance: false };
const DAY_MS = 86_400_000;
const SCAN = { scanSpeed: "slowest", scanIntervalMs: DAY_MS, scanGraceMs: DAY_MS, staleUploadMs: DAY_MS } as const;
const SETTINGS = { ...SCAN, scrubDays: 0, scrubBytesPerSecond: null, moveBytesPerSecond: 0 };
const UNSEALED = { open: (_: string, bytes: Uint8Array) => bytes, seal: (_: string, bytes: Uint8Array) => bytes };
const ONLY_ROOT = { options: { root: { accessKey: "root" } }, find: () => ({ principal: rootPrincipal("root") }) };
const ROOT_RIGHTS = { mayEverything: true, verdictOn: () => "allow" };
const OWNER = {
  user: "root",
  accessKey: null,
  secretKey: "",
  origin: { address: "::1", isTls: false, connection: DIRECT_WITHOUT_TLS, userAgent: "" },
};
const { signal } = new AbortController();

test("a job whose node dies in its first commit is finished by another, beside a job of a later release", async () => {
  const cluster = await SimulatedCluster.start(loadCodec({ isa: -1 }), 1, SHAPE);
  const run = <T>(work: Promise<T>): Promise<T> => cluster.time.finish(work, 600_000);
  const first = Promise.withResolvers<number>();
  const jobs = cluster.nodes.map((node) => {
    const process = node.process as NodeProcess;
    const { store, catalog: buckets, clock } = process;
    const log = createLog({ json: true, quiet: false, debug: false, clock, write: (line) => cluster.log.push(line) });
    const hooks = new CommitHooks();
    hooks.add({ afterCommit: () => first.resolve(node.number) });
    const objects = { store: store.pools, buckets, clock, time: clock, rng: seededRng(node.number), hooks };
    const documents = new ConfigDocuments(store.pools, UNSEALED as never);
    const maintenance = new Maintenance({ store, clock, clockOf: () => clock, log, settings: SETTINGS });
    const own = featureNodeOf(process, { objects: objects as never, documents, jobs: maintenance.jobs, log });
    const batch = openBatch(own, ONLY_ROOT as never, () => ROOT_RIGHTS as never);
    maintenance.start();
    return { batch, clock, pools: store.pools };
  });
  const on = (number: number) => jobs[number - 1] as (typeof jobs)[number];
  for (let i = 0; i < 24; i++) await run(putBytes(on(1).pools, `k${i}`, Buffer.alloc(10)));
  const later = `config/sherd-batch/later-${"a".repeat(22)}.json`;
  await run(on(1).pools.writeDocument(later, Buffer.from('{"version":2}')));
  const yaml = "expire: {apiVersion: v1, bucket: bucket, rules: [{type: object}]}";
  await run(on(1).clock.sleep(1_000));
  const starting = on(1).batch.start({ yaml, ...OWNER, confirm: () => undefined });
  const dead = await run(Promise.race([first.promise, starting.then(() => first.promise)]));
  cluster.node(dead).kill();
  const { batch, clock, pools } = on((dead % 4) + 1);
  await run(clock.sleep(3_000));
  await run(putBytes(pools, "k9", Buffer.alloc(20)));
  while ((await run(batch.list()))[0]?.state === "running") await run(clock.sleep(1_000));

  const listing = { bucket: "bucket", prefix: "", delimiter: "", after: "", inclusive: false, limit: 99 };
  const { entries } = await run(pools.list({ ...listing, allVersions: true, signal }));
  expect([(await run(batch.list()))[0]?.state, entries.map(({ key }) => key)]).toEqual(["complete", ["k9"]]);
  expect(await run(pools.readDocument(later))).not.toBeNull();
  expect(cluster.log.join()).toContain(`${later} has version 2`);
});
