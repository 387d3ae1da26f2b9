/** Lifecycle on four simulated nodes with two pools: schedule, holds, a dead node, and races with clients. */
import { expect, spyOn, test } from "bun:test";
import { Maintenance } from "#app/node/assembly/maintenance.ts";
import { loadCodec } from "#base/codec/native.ts";
import { OperatingError } from "#base/core/errors.ts";
import { processLocks } from "#base/core/process-locks.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { createLog } from "#base/observe/log.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { readStoredReplication } from "#domain/bucket/replication-rules.ts";
import { putLifecycle, putVersioning } from "#domain/object/buckets.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { expireKey, type StepSink } from "#domain/object/expire-key.ts";
import { listObjects } from "#domain/object/list-objects.ts";
import { patchVersion } from "#domain/object/patch-version.ts";
import { Lifecycle } from "#features/lifecycle/lifecycle.ts";
import { statusOf } from "#features/lifecycle/status.ts";
import { Replicator, type ReplicatorDeps } from "#features/replication/replicator.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { jobTableOf } from "../managed-store.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec({ isa: -1 });
const DAY_MS = 86_400_000;
const SHAPE = {
  nodes: 4,
  drivesEach: 2,
  pools: 2,
  scatters: true,
  parity: 2,
  inlineBytesMax: 64,
  hasMaintenance: false,
};
const { signal } = new AbortController();
const NO_SINK = { done: () => undefined, held: () => undefined };

function documentOf(...rules: string[]): Uint8Array {
  const all = rules.map((rule, i) => `<Rule><ID>${i}</ID><Status>Enabled</Status>${rule}</Rule>`).join("");
  return Buffer.from(`<LifecycleConfiguration>${all}</LifecycleConfiguration>`);
}

class World {
  /** How far the time of the rules is ahead of the simulation. */
  aheadMs = 0;
  readonly contexts: ObjectContext[];

  private constructor(readonly cluster: SimulatedCluster) {
    this.contexts = cluster.nodes.map((node) => {
      const { store, catalog, clock } = node.process as NodeProcess;
      const time = { nowMs: () => clock.nowMs() + this.aheadMs };
      const parts = { store: store.pools, buckets: catalog, clock, time, rng: seededRng(node.number) };
      return { ...parts, hooks: new CommitHooks(), ending: processLocks() } as unknown as ObjectContext;
    });
  }

  static async start(seed: number, isVersioned: boolean): Promise<World> {
    const world = new World(await SimulatedCluster.start(codec, seed, SHAPE));
    await world.run(world.on(1).buckets.create("logs"));
    const versioning = { status: "Enabled", excludedPrefixes: [], excludeFolders: false } as const;
    if (isVersioned) await world.run(putVersioning(world.on(1), "logs", versioning));
    return world;
  }

  on(node: number): ObjectContext {
    return this.contexts[node - 1] as ObjectContext;
  }
  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.time.finish(work, 600_000);
  }
  wait(ms: number): Promise<void> {
    return this.run(this.on(1).clock.sleep(ms));
  }

  startJobs(): Maintenance[] {
    return this.cluster.nodes.map((node) => {
      const { store, clock } = node.process as NodeProcess;
      const log = createLog({ json: true, quiet: false, debug: false, clock, write: (l) => this.cluster.log.push(l) });
      const scan = {
        scanSpeed: "slowest",
        scanIntervalMs: DAY_MS,
        scanGraceMs: DAY_MS,
        staleUploadMs: DAY_MS,
      } as const;
      const settings = { ...scan, scrubDays: 0, scrubBytesPerSecond: null, moveBytesPerSecond: 0 };
      const maintenance = new Maintenance({ store, clock, clockOf: () => clock, log, settings });
      new Lifecycle({ objects: this.on(node.number), store, jobs: maintenance.jobs, log });
      maintenance.start();
      return maintenance;
    });
  }

  async put(node: number, key: string, versionId: string, usr: Record<string, string> = {}, sys = {}): Promise<void> {
    const { store } = this.on(node);
    const content = { body: sourceOf(new Uint8Array(10)), sizeBytes: 10, digests: 1, storageClass: "STANDARD" };
    await using staged = await store.stage({ bucket: "logs", key, ...content, inline: "unversioned", signal });
    const metaUsr = new Map(Object.entries({ etag: "e", ...usr }));
    const metaSys = new Map(Object.entries<string>(sys).map(([name, text]) => [name, Buffer.from(text)]));
    const change = { kind: "put", versionId, staged, metaUsr, metaSys } as const;
    await store.commit({ bucket: "logs", key, reads: "latest", decide: () => change, signal });
  }

  /** Each key with its versions, newest first: "d" for data, "m" for a delete marker. */
  async contents(): Promise<string[]> {
    const where = { bucket: "logs", prefix: "", delimiter: "", after: "", inclusive: false };
    const { entries } = await this.run(this.on(1).store.list({ ...where, limit: 1000, allVersions: true, signal }));
    return entries.map(({ key, versions }) => `${key} ${versions.map((v) => (v.isDeleteMarker ? "m" : "d")).join("")}`);
  }
}

test("beside clients, the search of slow drives takes a fifth of the time", async () => {
  const world = await World.start(1, false);
  const startsMs: number[] = [];
  for (const { store, clock } of world.contexts) {
    const list = store.list.bind(store);
    store.list = async (request) => {
      startsMs.push(clock.elapsedMs());
      await clock.sleep(500);
      return await list(request);
    };
  }

  const rules = ["a", "b"].map((prefix) => `<Prefix>${prefix}</Prefix><Expiration><Days>3</Days></Expiration>`);
  for (const key of ["a", "b"]) await world.run(world.put(1, key, "null"));
  await world.run(putLifecycle(world.on(1), "logs", () => documentOf(...rules)));
  for (const { load } of world.startJobs()) load.inFlight = 1;

  await world.wait(60_000);
  const [first = 0, second = 0] = startsMs;
  expect(second - first).toBeWithin(2_500, 3_500);
});

test("passes follow the days, keep what is held, and move to another node", async () => {
  const world = await World.start(1, true);
  const id = (): string => world.cluster.rng.uuid();
  for (const node of [1, 2, 3]) await world.run(world.put(node, "plain", id()));
  await world.run(world.put(1, "locked", id(), { "x-amz-object-lock-legal-hold": "ON" }));
  await world.run(world.put(1, "locked", id()));
  await world.run(world.put(1, "owed", id(), {}, { "x-minio-internal-replication-status": "arn=FAILED;" }));
  const noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
  const abort =
    "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
  await world.run(
    putLifecycle(world.on(2), "logs", () => documentOf(`<Expiration><Days>3</Days></Expiration>${noncurrent}`, abort)),
  );
  const upload = { bucket: "logs", key: "open", versionId: id(), storageClass: "STANDARD" };
  const { ref } = await world.run(
    world.on(1).store.createUpload({ ...upload, metaUsr: new Map(), metaSys: new Map() }),
  );
  const isOpen = async (): Promise<boolean> =>
    (await world.run(world.on(1).store.openUpload("logs", "open", ref.uploadId))) !== null;
  world.startJobs();
  await world.wait(3_000);
  expect([await world.contents(), await isOpen()]).toEqual([["locked dd", "owed d", "plain ddd"], true]);

  world.aheadMs = 2 * DAY_MS;
  await world.wait(12_000);
  expect([await world.contents(), await isOpen()]).toEqual([["locked dd", "owed d", "plain d"], false]);

  const bucket = (await world.run(world.on(1).buckets.get("logs"))) as Bucket;
  expect((await world.run(statusOf(world.on(3), bucket))).last).toMatchObject({ versions: 2, held: 1, uploads: 1 });
  world.cluster.node(2).kill();
  world.aheadMs = 4 * DAY_MS;
  await world.wait(25_000);
  // The simulation's own clock dates the new markers, so they are four days old at once.
  expect((await world.contents()).slice(0, 2)).toEqual(["locked mdd", "owed d"]);
});

test("versions that expire while a node is dead are reported, and leave no tombstones", async () => {
  const world = await World.start(1, true);
  const ids = ["null", ...[1, 2, 3].map(() => world.cluster.rng.uuid())];
  for (const id of ids) await world.run(world.put(1, "key", id));
  const rule = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>";
  await world.run(putLifecycle(world.on(1), "logs", () => documentOf(rule)));

  world.cluster.node(2).kill();
  await world.wait(5_000);
  world.aheadMs = 3 * DAY_MS;

  const expired: string[] = [];
  const sink: StepSink = { ...NO_SINK, done: (_, { version }) => expired.push(version.versionId) };
  await world.run(expireKey(world.on(1), { bucket: "logs", key: "key", signal }, sink));

  const left = await world.run(world.on(3).store.readAllVersions("logs", "key"));
  expect(left.map(({ versionId }) => versionId)).toEqual(ids.slice(3));
  expect(expired.sort()).toEqual(ids.slice(0, 3).sort());
});

test("rules that were found on the drives take effect a day after their dry run", async () => {
  const world = await World.start(2, false);
  await world.run(world.put(1, "old", "null"));
  const rules = documentOf("<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>");
  await world.run(world.on(1).buckets.setDocument({ name: "logs" }, "lifecycle", rules));
  world.startJobs();
  await world.wait(3_000);
  expect(world.cluster.log.find((line) => line.includes("rules start in 24 hours"))).toContain('"versions":1');
  world.aheadMs = DAY_MS - 60_000;
  await world.wait(11_000);
  expect(await world.contents()).toEqual(["old d"]);
  world.aheadMs = DAY_MS;
  await world.wait(11_000);
  expect(await world.contents()).toEqual([]);
});

test.each(seedsToRun(3))("what a client has written or untagged meanwhile stays, seed %d", async (seed) => {
  const world = await World.start(seed, false);
  const filter = "<Filter><Tag><Key>old</Key><Value>yes</Value></Tag></Filter>";
  const rules = documentOf(`${filter}<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>`);
  await world.run(putLifecycle(world.on(1), "logs", () => rules));
  const { store, clock } = world.on(2);
  const untag = async (key: string): Promise<boolean> => {
    const patch = { kind: "patch", versionId: "null", metaUsr: new Map([["X-Amz-Tagging", null]]) } as const;
    const request = { bucket: "logs", key, reads: "latest", signal } as const;
    return (await store.commit({ ...request, decide: (current) => current && patch })) !== null;
  };
  const unknown = (error: unknown): null => {
    if (error instanceof OperatingError) return null;
    throw error;
  };
  for (let round = 0; round < 12; round++) {
    const key = `k${round}`;
    await world.run(world.put(3, key, "null", { "X-Amz-Tagging": "old=yes" }));
    const [expireMs, clientMs] = [world.cluster.rng.next() * 6, world.cluster.rng.next() * 6];
    const expiry = clock.sleep(expireMs).then(() => expireKey(world.on(1), { bucket: "logs", key, signal }, NO_SINK));
    const client = clock
      .sleep(clientMs)
      .then(() => (round % 2 ? untag(key) : world.put(2, key, "null").then(() => true)));
    const [isSaved] = await world.run(Promise.all([client.catch(unknown), expiry.catch(unknown)]));
    if (isSaved !== null) expect((await world.run(store.readVersion("logs", key))) !== null).toBe(isSaved);
  }
});

test.each(["the bucket", "a site"])("a version that the backfill for %s has not reached stays", async (whose) => {
  const world = await World.start(3, true);
  const objects = world.on(1);
  for (const key of ["copied/a", "other"]) await world.run(world.put(1, key, world.cluster.rng.uuid()));
  const existing = "<ExistingObjectReplication><Status>Enabled</Status></ExistingObjectReplication>";
  const rule = `<Status>Enabled</Status><Prefix>copied/</Prefix>${existing}<Destination><Bucket>arn</Bucket></Destination>`;
  const document = Buffer.from(`<ReplicationConfiguration><Rule>${rule}</Rule></ReplicationConfiguration>`);
  const jobs = jobTableOf(world.cluster.store(1).pools, objects.clock);
  const replicator = new Replicator({ ...world.cluster.store(1), objects, jobs } as unknown as ReplicatorDeps);
  const rules = await readStoredReplication(document, () => Promise.resolve());
  if (whose === "the bucket") await world.run(objects.buckets.setDocument({ name: "logs" }, "replication", document));
  else replicator.addRuleSource({ rulesOf: () => ({ rules, sinceNs: 1n }), targetsOf: () => Promise.resolve([]) });
  await world.run(putLifecycle(objects, "logs", () => documentOf("<Expiration><Days>1</Days></Expiration>")));
  world.aheadMs = 3 * DAY_MS;
  const listing = { bucket: "logs", prefix: "", delimiter: "", after: "", maxKeys: 10, signal };
  expect((await world.run(listObjects(objects, listing))).objects.map(({ key }) => key)).toEqual(["copied/a"]);
  for (const key of ["copied/a", "other"])
    await world.run(expireKey(objects, { bucket: "logs", key, signal }, NO_SINK));
  expect(await world.contents()).toEqual(["copied/a d", "other md"]);
});

test("an old version that a tag makes due is removed without waiting for midnight", async () => {
  const world = await World.start(4, false);
  await world.run(world.put(1, "old", "null"));
  world.aheadMs = 3 * DAY_MS;
  const filter = "<Filter><Tag><Key>old</Key><Value>yes</Value></Tag></Filter>";
  await world.run(
    putLifecycle(world.on(1), "logs", () => documentOf(`${filter}<Expiration><Days>1</Days></Expiration>`)),
  );
  world.startJobs();
  await world.wait(3_000);
  expect(await world.contents()).toEqual(["old d"]);
  const metaUsr = new Map([["X-Amz-Tagging", "old=yes"]]);
  await world.run(
    patchVersion(world.on(2), { bucket: "logs", key: "old", by: { accessKey: null, signal } }, () => ({ metaUsr })),
  );
  await world.wait(3_000);
  expect(await world.contents()).toEqual([]);
});

test("a new process makes up for the queue that the previous one lost", async () => {
  const world = await World.start(5, false);
  const rules = documentOf("<Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration>");
  await world.run(putLifecycle(world.on(1), "logs", () => rules));
  const earlier = world.startJobs();
  await world.wait(3_000);
  await world.run(Promise.all(earlier.map((maintenance) => maintenance.stop())));
  await world.run(world.put(1, "unqueued", "null"));

  // The new jobs run on the old stores, each of which takes one replay of removals.
  for (const { number } of world.cluster.nodes) {
    spyOn(world.cluster.store(number).pools, "useRemovalReplay").mockReturnValue();
  }
  world.startJobs();
  await world.wait(15_000);
  expect(await world.contents()).toEqual([]);
});
