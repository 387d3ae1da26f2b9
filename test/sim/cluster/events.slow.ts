/** Bucket events on four simulated nodes, under crashes, outages of the target and lost sets. The target is a list. */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { Emitter } from "#base/core/emitter.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { createLog } from "#base/observe/log.ts";
import { type Message, MessageRejected } from "#base/sys/targets/connection.ts";
import { putLifecycle, setBucketDocument } from "#domain/object/buckets.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import { bucketOf, type ObjectContext } from "#domain/object/context/context.ts";
import { expireKey } from "#domain/object/expire-key.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { removeAbandoned } from "#features/events/abandoned.ts";
import { JOURNAL_FOLDER } from "#features/events/journal.ts";
import type { Notifier } from "#features/events/notifier.ts";
import { openEvents } from "#features/events/open.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { seededRng, seedsToRun } from "../../support/seeded.ts";
import { notificationRule } from "../../support/webhook-receiver.ts";
import { featureNodeOf } from "./feature-node.ts";
import { type ClusterShape, type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec({ isa: -1 });
const SHAPE = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 128 * 1024, hasMaintenance: false };
const BUCKET = "logs";
const SIGNAL = new AbortController().signal;
const ENABLED = new Map([["enable", "on"]]);
const EXPIRE_ALL =
  "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Date>2001-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>";

class World {
  /** "Put key" and the like, in the order of arrival. */
  readonly received: string[] = [];
  /** Decides on each message. It may throw, or never return. */
  target: (message: Message) => Promise<void> | void = () => undefined;
  readonly servers = new Map<number, { objects: ObjectContext; notifier: Notifier; process: NodeProcess }>();
  /** The ids of the configured targets. Emit `configChanges` after a change. */
  targetIds = ["t"];
  readonly configChanges = new Emitter();
  private lives = 0;

  private constructor(readonly cluster: SimulatedCluster) {}

  static async start(seed: number, shape: Partial<ClusterShape> = {}): Promise<World> {
    const world = new World(await SimulatedCluster.start(codec, seed, { ...SHAPE, ...shape }));
    for (const { number } of world.cluster.nodes) await world.assemble(number);
    const { objects } = world.on(1);
    await world.run(objects.buckets.create(BUCKET));
    const rule = notificationRule("t:list", ["ObjectCreated:*", "ObjectRemoved:*"]);
    await world.run(setBucketDocument(objects, BUCKET, "notification", Buffer.from(rule)));
    return world;
  }

  private async assemble(number: number): Promise<void> {
    const node = this.cluster.node(number);
    const process = node.process as NodeProcess;
    const { store, catalog: buckets, clock } = process;
    const rng = seededRng(this.cluster.seed * 1000 + ++this.lives);
    const parts = { store: store.pools, buckets, clock, time: clock, rng, codec, region: "", hooks: new CommitHooks() };
    const objects = parts as unknown as ObjectContext;
    const send = async ([message]: readonly Message[]): Promise<void> => {
      await clock.sleep(2);
      await this.target(message as Message);
      this.received.push(`${message?.eventName.split(":")[2]} ${message?.key.slice(BUCKET.length + 1)}`);
      await clock.sleep(2);
    };
    const types = [{ name: "list", subSystem: "", connect: () => Promise.resolve({ sendsSingly: true, send }) }];
    const effectiveOfAll = () => Promise.resolve(() => new Map(this.targetIds.map((id) => [id, ENABLED])));
    const config = { changes: this.configChanges, validators: [], effectiveOfAll } as unknown as ConfigStore;
    const log = createLog({ json: true, quiet: false, clock, write: (line) => this.cluster.log.push(line) });
    const own = featureNodeOf(process, { objects, codec, rng, log, hostId: "", scheme: "http", endpoint: "node" });
    const notifier = await this.run(openEvents(own, config, store.queueBudget, types));
    this.servers.set(number, { objects, notifier, process });
  }

  async restart(number: number): Promise<void> {
    await this.run(this.cluster.node(number).start());
    await this.assemble(number);
  }

  on(number: number) {
    return this.servers.get(number) as NonNullable<ReturnType<World["servers"]["get"]>>;
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.time.finish(work, 600_000);
  }

  /** Resolves with whether the write was acknowledged. `fillerBytes` makes its event larger. */
  put(number: number, key: string, fillerBytes = 0): Promise<boolean> {
    const { objects, process } = this.on(number);
    const write = async (): Promise<boolean> => {
      const place = { bucket: BUCKET, key, signal: SIGNAL };
      const content = { body: sourceOf(Buffer.from("x")), sizeBytes: 1, digests: 1 };
      await using staged = await objects.store.stage({
        ...place,
        ...content,
        storageClass: "STANDARD",
        inline: "unversioned",
      });
      const metaUsr = new Map([["X-Amz-Meta-Filler", "x".repeat(fillerBytes)]]);
      const target = { ...place, by: { accessKey: "a", signal: SIGNAL } };
      const change = { kind: "put", versionId: "null", staged, metaUsr, metaSys: new Map() } as const;
      await new VersionWrite(objects, await bucketOf(objects, BUCKET), target).commit("none", () => change);
      return true;
    };
    return Promise.race([write().catch(() => false), process.ended.then(() => false)]);
  }

  /** Runs until the target has all these events, and returns those that it still lacks after ten minutes. */
  async missing(events: readonly string[]): Promise<string[]> {
    const lacking = (): string[] => events.filter((event) => !this.received.includes(event));
    for (let second = 0; second < 600 && lacking().length > 0; second++) await this.cluster.time.pass(1_000);
    return lacking();
  }

  segments(number: number): Promise<readonly string[]> {
    return this.run(this.on(number).objects.store.listDocuments(JOURNAL_FOLDER));
  }
}

function refuse(): never {
  throw new Error("connection refused");
}

test.each(seedsToRun(4))(
  "seed %i: every acknowledged write has its event, although nodes crash, one for good, and the target fails",
  async (seed) => {
    const world = await World.start(seed, seed % 2 === 0 ? { drivesEach: 2, pools: 2 } : {});
    const { cluster } = world;
    const rng = seededRng(seed);
    const pick = <T>(all: readonly T[]): T => all[Math.floor(rng.next() * all.length)] as T;
    const acknowledged: string[] = [];
    for (let round = 0; round < 3; round++) {
      world.target = pick([
        () => undefined,
        refuse,
        () => new Promise<void>(() => undefined),
        () => (rng.next() < 0.3 ? refuse() : undefined),
      ]);
      const client = async (node: number): Promise<void> => {
        for (let i = 0; i < 5 && cluster.node(node).process !== null; i++)
          if (await world.put(node, `${round}-${node}-${i}`, 6000)) acknowledged.push(`Put ${round}-${node}-${i}`);
      };
      const clients = Promise.all([1, 2, 3, 4].map(client));
      const victim = pick([1, 2, 3, 4]);
      const crashAt = acknowledged.length + 4 + Math.floor(rng.next() * 12);
      await cluster.time.run(() => acknowledged.length >= crashAt, 60_000);
      cluster.node(victim).kill(rng.next() < 0.5);
      await world.run(clients);
      if (round < 2) await world.restart(victim);
    }
    world.target = () => undefined;
    expect(acknowledged.length).toBeGreaterThan(30);
    expect(await world.missing(acknowledged)).toEqual([]);
  },
);

test("a long backlog is counted after a restart, arrives once, and leaves nothing behind", async () => {
  const world = await World.start(1);
  world.target = refuse;
  const keys = Array.from({ length: 80 }, (_, i) => `k${i}`);
  for (const key of keys) await world.run(world.put(1, key, 12_000));
  const [queue] = world.on(1).notifier.targets.active;
  expect(queue?.journal.segments.filter(({ entries }) => entries !== null).length).toBeLessThan(20);
  world.cluster.node(1).kill(true);
  await world.restart(1);
  await world.cluster.time.pass(5_000);
  expect(world.on(1).notifier.facts()).toMatchObject([{ queued: 80, sent: 0, failure: "connection refused" }]);
  expect(world.on(1).notifier.facts()[0]?.ageMs).toBeGreaterThan(5_000);

  world.target = () => undefined;
  expect(await world.missing(keys.map((key) => `Put ${key}`))).toEqual([]);
  await world.cluster.time.pass(2_000);
  expect([world.received.length, await world.segments(1)]).toEqual([80, []]);
});

test("a node that is cut off from its heir loses nothing while both deliver its journal", async () => {
  const world = await World.start(2);
  const heir = world
    .on(2)
    .process.store.peers.others.find(({ number }) => number === world.on(1).process.store.peers.place.number);
  Object.defineProperty(heir, "isConnected", { value: false });
  world.on(1).notifier.targets.active[0]?.delivery.connectTo(null); // so that only the heir delivers
  await world.cluster.time.pass(12_000);
  const keys: string[] = [];
  // The owner appends to its open segment between the heir's read and its removal.
  world.target = () =>
    keys.length < 5 ? world.put(1, `k${keys.push(`Put k${keys.length + 1}`)}`).then(() => undefined) : undefined;
  await world.run(world.put(1, "k0"));
  expect(await world.missing(["Put k0", "Put k1", "Put k2", "Put k3", "Put k4", "Put k5"])).toEqual([]);
});

test("an event that the target rejects delays no other key, and is dropped only if others are accepted", async () => {
  const world = await World.start(3);
  world.target = () => Promise.reject(new MessageRejected("status 400", true));
  await world.run(world.put(1, "early"));
  await world.cluster.time.pass(150_000);
  world.target = ({ key }) =>
    key.includes("bad") ? Promise.reject(new MessageRejected("no", key.endsWith("400"))) : undefined;
  for (const key of ["bad-400", "bad-500", "good"]) await world.run(world.put(1, key));
  expect(await world.missing(["Put early", "Put good"])).toEqual([]);
  await world.cluster.time.pass(120_000);
  expect(world.on(1).notifier.facts()).toMatchObject([{ dropped: 1, queued: 1 }]);
});

test.each(IS_LONG ? [24, 2_000] : [24])("%i events that are answered with 500 block no later one", async (count) => {
  const world = await World.start(3);
  world.target = ({ key }) => (key.includes("bad") ? Promise.reject(new MessageRejected("500", false)) : undefined);
  for (let i = 0; i < count; i++) await world.run(world.put(1, `bad${i}`));
  await world.cluster.time.pass(30_000);

  await world.run(world.put(1, "good"));
  await world.cluster.time.pass(1_000);

  expect(world.received).toEqual(["Put good"]);
});

test("a write whose event cannot be recorded is not acknowledged, and one lost set stops no event", async () => {
  const world = await World.start(4);
  const { pools } = world.on(1).process.store;
  const write = pools.writeDocument.bind(pools);
  pools.writeDocument = () => Promise.reject(new Error("too few drives"));
  expect(await world.run(world.put(1, "refused"))).toBe(false);
  pools.writeDocument = (path, bytes) =>
    /[05]$/.test(path) ? write(path, bytes) : Promise.reject(new Error("too few drives"));
  expect(await world.run(world.put(1, "accepted"))).toBe(true);
  expect(await world.missing(["Put accepted"])).toEqual([]);
});

test.each(["before", "after"])(
  "a crash of lifecycle %s its commit leaves an event only if the object is gone",
  async (when) => {
    const world = await World.start(5);
    const { objects, process } = world.on(1);
    await world.run(world.put(2, "old"));
    await world.run(putLifecycle(objects, BUCKET, () => Buffer.from(EXPIRE_ALL)));
    const commit = objects.store.commit.bind(objects.store);
    objects.store.commit = async (request) => {
      if (request.bucket !== BUCKET) return await commit(request);
      if (when === "after") await commit(request);
      world.cluster.node(1).kill();
      return await new Promise(() => undefined);
    };
    const sink = { done: () => undefined, held: () => undefined };
    await world.run(
      Promise.race([expireKey(objects, { bucket: BUCKET, key: "old", signal: SIGNAL }, sink), process.ended]),
    );
    await world.cluster.time.pass(20_000);
    expect(world.received).toEqual(when === "after" ? ["Put old", "Delete old"] : ["Put old"]);
    expect(await world.segments(2)).toEqual([]);
  },
);

test("the journal of a removed target is deleted after 30 days, and not before", async () => {
  const world = await World.start(6);
  world.target = refuse;
  await world.run(world.put(1, "a"));
  const { store, clock } = world.on(2).objects;
  const after = (days: number, isInUse: boolean) =>
    world.run(removeAbandoned(store, () => isInUse, clock.nowMs() + days * 86_400_000, SIGNAL));
  expect([await after(29, false), await after(31, true), await after(31, false), await world.segments(2)]).toEqual([
    0,
    0,
    1,
    [],
  ]);
});

test("a segment of a later release stays as it is, is reported, and holds up no other", async () => {
  const world = await World.start(7);
  world.target = refuse;
  await world.run(world.put(1, "a"));

  const { store, clock } = world.on(2).objects;
  const [segment = ""] = await world.segments(2);
  const later = segment.replace(/[^/]+$/, "0-later");
  await world.run(store.writeDocument(later, Buffer.from('{"version":2}')));

  world.cluster.node(1).kill();
  world.target = () => undefined;
  expect(await world.missing(["Put a"])).toEqual([]);
  await world.cluster.time.pass(5_000);
  await world.run(removeAbandoned(store, () => false, clock.nowMs() + 31 * 86_400_000, SIGNAL));

  expect(await world.segments(2)).toEqual([later]);
  expect(world.cluster.log.join()).toContain(`${later} has version 2`);
});

test("the queue of a removed target is closed, and its events arrive if the target is added again", async () => {
  const world = await World.start(7);
  const { time } = world.cluster;
  const configure = async (targetIds: string[]): Promise<void> => {
    world.targetIds = targetIds;
    world.configChanges.emit();
    await time.pass(2_000);
  };
  const { loops } = world.cluster.store(1);
  const rounds = () => loops.facts().find(({ name }) => name === "event-journal")?.rounds;

  world.target = refuse;
  await world.run(world.put(1, "a"));
  await configure([]);
  time.jump(10 * 60_000); // to the first cleanup
  await time.pass(3_000);

  const before = rounds();
  await time.pass(3_000);
  expect(rounds()).toBe(before as number);

  world.target = () => undefined;
  await configure(["t"]);
  expect(await world.missing(["Put a"])).toEqual([]);
});
