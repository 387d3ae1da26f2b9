/** Healing in a cluster: the status that each node reports, admin heals, and readiness. */

import { expect, spyOn, test } from "bun:test";
import { AdminCall, type AdminRequest } from "#api/admin/call.ts";
import type { AdminContext } from "#api/admin/context.ts";
import type { AdminError } from "#api/admin/errors.ts";
import { heal } from "#api/admin/heal-operations.ts";
import type { Maintenance } from "#app/node/assembly/maintenance.ts";
import { healthRoute } from "#app/node/ports/probe-routes.ts";
import { loadCodec } from "#base/codec/native.ts";
import { bad } from "#base/core/fan-out.ts";
import { PEER_TOPIC } from "#base/core/peers.ts";
import type { HttpExchange } from "#base/http/server.ts";
import { Errno, step } from "#base/sys/disk.ts";
import type { Hint } from "#store/erasure/repair/hint-queue.ts";
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import type { ComparisonJob } from "#store/heal/comparison.ts";
import { type HealStatus, healStatus } from "#store/heal/heal-status.ts";
import type { ReplayJob } from "#store/heal/hints/hint-replay.ts";
import { type Drive, DriveError } from "#store/storage/drive/drive.ts";
import { FOREIGN_NOTE } from "#store/storage/local/foreign-note.ts";
import { KeyClients } from "./key-clients.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: true };
const KEYS = Array.from({ length: 16 }, (_, i) => `k${i}`);

class Scene {
  constructor(readonly all: SimulatedCluster) {}

  /** Node 4 is stopped. Node 1 has written all keys since, and node 2 half of them once more. No scanner runs. */
  static async missed(seed = 1): Promise<Scene> {
    const at = new Scene(await SimulatedCluster.start(codec, seed, FOUR));
    const { time } = at.all;
    await time.pass(2_000);
    for (const node of [1, 2, 3]) await time.finish(at.maintenance(node).healJobs.scanner.stop());
    await time.finish(at.all.node(4).stop());
    const clients = new KeyClients(at.all);
    for (const key of KEYS) await time.finish(clients.put({ node: 1, key }, 900));
    for (const key of KEYS.slice(8)) await time.finish(clients.put({ node: 2, key }, 900));
    return at;
  }
  maintenance(node: number): Maintenance {
    return this.all.node(node).process?.maintenance as Maintenance;
  }
  async start(...nodes: number[]): Promise<void> {
    await this.all.time.finish(Promise.all(nodes.map((node) => this.all.node(node).start())));
  }
  status(node: number): Promise<HealStatus> {
    return this.all.time.finish(healStatus(this.all.store(node).pools, this.maintenance(node).reports));
  }
  becomesReady(node: number, ms: number): Promise<boolean> {
    return this.all.time.run(() => this.maintenance(node).readiness.isReady, ms);
  }
  async keysOnLast(): Promise<number> {
    const [drive] = this.all.store(4).drives();
    const states = await Promise.all(KEYS.map(async (path) => await drive?.read({ bucket: "bucket", path })));
    return states.filter((state) => state?.ok === true && state.value.meta !== null).length;
  }
  async health(node: number, what: string, rawQuery = ""): Promise<number> {
    const { promise, resolve: send } = Promise.withResolvers<number>();
    const exchange = { request: { method: "GET", rawPath: `/minio/health/${what}`, rawQuery }, response: { send } };
    const deps = { pools: this.all.store(node).pools, readiness: this.maintenance(node).readiness, kms: null };
    await this.all.time.finish(healthRoute(deps).handle(exchange as unknown as HttpExchange, []));
    return await promise;
  }
  /** The nodes that report unready. */
  async unready(): Promise<number[]> {
    const found: number[] = [];
    for (const node of [1, 2, 3, 4]) if ((await this.health(node, "ready")) !== 200) found.push(node);
    return found;
  }
  hints(node: number): HintStore {
    return this.all.store(node).sets[0]?.hintStore as HintStore;
  }
  /** Freezes the nodes for three seconds. */
  async pause(...nodes: number[]): Promise<void> {
    for (const node of nodes) this.all.node(node).freeze();
    await this.all.time.pass(3_000);
    for (const node of nodes) this.all.node(node).thaw();
  }
  /** The response's JSON, or `{ code }`. */
  heal(node: number, path: string, query: object = {}, options: object = {}): Promise<Record<string, unknown>> {
    const { all } = this;
    const own = { pools: all.store(node).pools, clock: all.node(node).clock };
    const context = { node: own, heals: this.maintenance(node).heals };
    const body = (): Promise<Uint8Array> => Promise.resolve(Buffer.from(JSON.stringify(options)));
    const request = { query: Object.entries(query), address: "client", body };
    const call = new AdminCall(context as unknown as AdminContext, request as unknown as AdminRequest, [path]);
    call.confirm = () => undefined; // the caller's rights are not what is tested here
    call.mayList = () => Promise.resolve(true);
    return all.time.finish(heal(call)).then(
      (reply) => JSON.parse(reply.body as string),
      ({ code }: AdminError) => ({ code }),
    );
  }
}

test("every node counts a missed key once, whichever nodes wrote it, and reports progress and time left", async () => {
  const at = await Scene.missed(2); // with this seed the replays of the two nodes overlap
  expect(await at.status(3)).toMatchObject({ silentNodes: ["node4"], secondsLeft: null });
  await at.start(4);
  for (const node of [1, 2, 3, 4])
    expect(await at.status(node)).toMatchObject({ belowFull: 16, drives: [{ position: 3, done: 0, total: 24 }] });
  at.all.network.delayMs = 20;
  const doneBy = (node: number): number =>
    at.maintenance(node).healJobs.replay.jobs[0]?.workOn(at.all.store(node).sets[0]?.set.drives[3] ?? null).done ?? 0;
  await at.all.time.run(() => doneBy(1) >= 4 && doneBy(2) >= 2, 20_000); // an estimate needs the rate of each
  at.all.network.delayMs = 0.5;
  const { secondsLeft, drives } = await at.status(3);
  expect(drives[0]?.done).toBeWithin(2, 24);
  expect(secondsLeft).toBeWithin(1, 15);
  await at.all.time.pass(12_000);
  expect(await at.status(3)).toMatchObject({ belowFull: 0, secondsLeft: 0, drives: [], silentNodes: [] });
});

test("keys are counted once also when they do not fit into one response", async () => {
  const at = new Scene(await SimulatedCluster.start(codec, 1, FOUR));
  await at.all.time.pass(2_000); // a survey from the start would be shared
  for (const node of [1, 2])
    for (let i = 0; i < 26_000; i++) {
      const key = { bucket: "bucket", path: String(i + node * 1_000) };
      at.all.store(node).sets[0]?.hintStore.addHint({ key, stamp: 1n, removed: [] }, [3]);
    }
  expect((await at.status(3)).belowFull).toBe(27_000);
});

test.each(["its drive", "an empty drive"])("a node that returns with %s is ready when it has all keys", async (how) => {
  const at = await Scene.missed();
  if (how === "an empty drive") {
    at.all.node(4).disk.wipe("/n4d1");
    for (const { hintStore } of [1, 2].flatMap((node) => at.all.store(node).sets))
      for (const hint of hintStore.hintsFor(3)) hintStore.settled(3, hint); // only the rebuild is waited for
  }
  await at.start(4);
  expect([await at.health(4, "ready"), await at.health(4, "live"), await at.health(1, "ready")]).toEqual([
    503, 200, 200,
  ]);
  expect([await at.health(3, "cluster", "maintenance=true"), await at.health(3, "cluster")]).toEqual([412, 200]);
  expect(await at.status(2)).toMatchObject({ drives: [{ position: 3, isRebuilt: how === "an empty drive" }] });
  expect(await at.becomesReady(4, 20_000)).toBe(true);
  expect(await at.keysOnLast()).toBe(16);
  expect([await at.health(4, "ready"), await at.health(3, "cluster", "maintenance=true")]).toEqual([200, 200]);
});

test("a node that was cut off is ready again when it has all keys, and the others stay ready", async () => {
  const at = new Scene(await SimulatedCluster.start(codec, 1, FOUR));
  const { time, network } = at.all;
  const routes = [1, 2, 3].flatMap((other) => [[4, other] as const, [other, 4] as const]);
  const ready = async (): Promise<number[]> => [await at.health(1, "ready"), await at.health(4, "ready")];
  await time.pass(2_000);
  const { replay } = at.maintenance(1).healJobs;
  await time.finish(replay.stop());
  for (const [from, to] of routes) network.cut(from, to);
  const clients = new KeyClients(at.all);
  for (const key of KEYS) await time.finish(clients.put({ node: 1, key }, 900));
  await time.pass(2_000);
  for (const [from, to] of routes) network.mend(from, to);
  const isConnected = (): boolean =>
    at.all.store(4).pools.activeSets[0]?.drives.every((one) => one?.state === "ok") === true;
  await time.run(isConnected, 5_000);
  for (const node of [1, 2, 3, 4]) at.all.store(node).reconnects.emit(); // as the listener does when a node connects
  expect(await ready()).toEqual([200, 503]);
  await time.finish(replay.round(new AbortController().signal));
  await time.pass(1_500);
  expect([await at.keysOnLast(), ...(await ready())]).toEqual([16, 200, 200]);
});

test("a node that was frozen is not ready before it has all keys, even if none of its connections broke", async () => {
  const at = new Scene(await SimulatedCluster.start(codec, 1, { ...FOUR, drivesEach: 2 }));
  const { time } = at.all;
  await time.pass(10_000);
  const { replay } = at.maintenance(1).healJobs;
  await time.finish(replay.stop());
  spyOn(at.all.store(4).reconnects, "emit").mockImplementation(() => undefined);
  at.all.node(4).freeze();
  const clients = new KeyClients(at.all);
  for (const key of KEYS) await time.finish(clients.put({ node: 1, key }, 900));
  await time.pass(2_000);
  at.all.node(4).thaw();
  await time.pass(1_500);
  expect(await at.health(4, "ready")).toBe(503);
  const refusal = { ok: true, value: { accepted: false, reason: "precondition-failed", stamp: 0n } } as const;
  const commit = spyOn(await at.all.node(4).drive("/n4d2"), "commit").mockResolvedValue(refusal);
  await time.finish(replay.round(new AbortController().signal));
  expect(await at.health(4, "ready")).toBe(503);
  commit.mockRestore();
  await time.pass(5_000);
  await time.finish(replay.round(new AbortController().signal));
  expect(await at.health(4, "ready")).toBe(200);
});

/** Four idle nodes, of which the first neither replays hints nor compares drives. */
async function withoutRepair(): Promise<Scene> {
  const at = new Scene(await SimulatedCluster.start(codec, 1, FOUR));
  await at.all.time.pass(10_000);
  const { replay, comparison } = at.maintenance(1).healJobs;
  await at.all.time.finish(Promise.all([replay.stop(), comparison.stop()]));
  return at;
}
const MISSED = { key: { bucket: "bucket", path: "k" }, stamp: 1n, removed: [] };

test("a node that was frozen is not ready while a peer must compare its drives", async () => {
  const at = await withoutRepair();
  // The peer's comparison after a crash ends without the frozen node's drive, so it keeps no hints for that.
  at.hints(1).comparesAll = true;
  at.hints(1).compared([0, 1, 2]);
  await at.pause(4);
  await at.all.time.pass(60_000);
  expect(await at.unready()).toEqual([4]);
  // What the comparison cannot heal becomes a hint, which is younger than the outage.
  at.hints(1).comparisonBegins();
  at.hints(1).addHint(MISSED, [3]);
  at.hints(1).compared([0, 1, 2, 3]);
  await at.all.time.pass(10_000);
  expect(await at.unready()).toEqual([4]);
  await at.all.time.finish(at.maintenance(1).healJobs.replay.round(new AbortController().signal));
  expect(await at.unready()).toEqual([]);
});

test("a node that was frozen is not ready while a peer's reports time out", async () => {
  const at = await withoutRepair();
  const reports = at.maintenance(1).reports as unknown as { report(): unknown };
  at.hints(1).addHint(MISSED, [3]);
  const report = spyOn(reports, "report").mockImplementation(() => {
    throw new Error("overloaded");
  });
  await at.pause(4);
  await at.all.time.pass(8_000);
  expect(await at.health(4, "ready")).toBe(503);
  await at.all.time.pass(5_000);
  expect(await at.health(4, "ready")).toBe(200);
  report.mockRestore();
  expect(await at.health(4, "ready")).toBe(503);
});

test("a node that was cut off is not ready before its last peer has reconnected", async () => {
  const at = await withoutRepair();
  const { time, network } = at.all;
  const connect = (other: number, how: "cut" | "mend"): void => {
    network[how](4, other);
    network[how](other, 4);
  };
  for (const other of [1, 2, 3]) connect(other, "cut");
  await time.pass(5_000);
  at.hints(1).addHint(MISSED, [3]);
  for (const other of [2, 3]) {
    connect(other, "mend");
    await time.run(() => at.all.store(4).pools.activeSets[0]?.drives[other - 1]?.state === "ok", 5_000);
    at.all.store(4).reconnects.emit(); // as the listener does when a node connects
  }
  expect(await at.health(4, "ready")).toBe(503);
});

test("if all nodes lag after an outage, half of them are unready, and the others take their turn", async () => {
  const at = await withoutRepair();
  at.hints(1).addHint(MISSED, [0, 1, 2, 3]);
  await at.pause(1, 2, 3, 4);
  await at.all.time.pass(10_000);
  expect(await at.unready()).toEqual([1, 2]);
  const catchUp = (position: number): void => at.hints(1).settled(position, at.hints(1).hintsFor(position)[0] as Hint);
  catchUp(2);
  await at.all.time.pass(5_000);
  for (const position of [0, 1]) catchUp(position);
  // The last node may have answered "ready" a moment ago, because the first two were not.
  expect(await at.unready()).toEqual([1, 2, 4]);
  await at.all.time.pass(4 * 60_000);
  at.all.store(4).reconnects.emit(); // a peer that flaps does not prolong the wait
  expect(await at.unready()).toEqual([4]);
  await at.all.time.pass(60_000);
  expect(await at.unready()).toEqual([]);
});

test("a node that has not noticed its outage learns of it from its peers' reports", async () => {
  const at = await withoutRepair();
  const { time } = at.all;
  spyOn(at.maintenance(4).readiness, "resumed").mockImplementation(() => undefined);
  spyOn(at.all.store(4).reconnects, "emit").mockImplementation(() => undefined);
  at.all.node(4).freeze();
  await time.pass(3_000);
  await time.finish(new KeyClients(at.all).put({ node: 1, key: "k" }, 900));
  at.all.node(4).thaw();
  await time.pass(20_000);
  expect(await at.unready()).toEqual([4]);
  await time.finish(at.maintenance(1).healJobs.replay.round(new AbortController().signal));
  await time.pass(2_000);
  expect(await at.unready()).toEqual([]);
});

test("hints that are due to load make no node unready when a peer returns", async () => {
  const at = await withoutRepair();
  at.hints(1).addHint(MISSED, [0, 1, 2, 3]);
  for (const node of [1, 2, 3, 4]) at.all.store(node).reconnects.emit();
  expect(await at.unready()).toEqual([]);
});

test("a drive that was full long ago is waited for", async () => {
  const at = await withoutRepair();
  for (const { guard } of at.all.store(4).sets[0]?.slots ?? []) guard.noSpaceMs = at.all.node(4).clock.elapsedMs();
  await at.all.time.pass(3 * 60_000);
  at.hints(1).addHint(MISSED, [3]);
  await at.pause(4);
  await at.all.time.pass(10_000);
  expect(await at.unready()).toEqual([4]);
});

test("a probe that is handled before the first timer after a freeze finds the node unready", async () => {
  const at = await withoutRepair();
  at.hints(1).addHint(MISSED, [3]);
  at.all.node(4).freeze();
  await at.all.time.pass(3_000);
  const probe = at.maintenance(4).readiness.isCaughtUp();
  at.all.node(4).thaw();
  expect(await at.all.time.finish(probe)).toBe(false);
});

test("a hint that could not be replayed is retried within a second", async () => {
  const at = await Scene.missed();
  await at.start(4);
  let failures = 0;
  const drive = at.all.store(4).drives()[0] as Drive;
  const refusal = { ok: true, value: { accepted: false, reason: "precondition-failed", stamp: 0n } } as const;
  const commit = spyOn(drive, "commit").mockImplementation(() => Promise.resolve(failures++).then(() => refusal));
  await at.all.time.run(() => failures >= KEYS.length, 10_000);
  commit.mockRestore();
  await at.all.time.pass(1_000);
  expect(await at.keysOnLast()).toBe(16);
});

test("a key whose replay was slow waits eight times as long for the next one", async () => {
  const at = await Scene.missed();
  await at.start(4);
  const { time } = at.all;
  const job = at.maintenance(1).healJobs.replay.jobs[0] as ReplayJob;
  const refusal = { ok: true, value: { accepted: false, reason: "precondition-failed", stamp: 0n } } as const;
  const commit = spyOn(at.all.store(4).drives()[0] as Drive, "commit");
  commit.mockImplementation(() => job.set.clock.sleep(400).then(() => refusal));
  await time.pass(3_000);
  const visit = job.visit.bind(job);
  const startsMs: number[] = [];
  spyOn(job, "visit").mockImplementation((entry) => {
    if (entry.key.path === KEYS[0]) startsMs.push(job.set.clock.elapsedMs());
    return visit(entry);
  });
  await time.run(() => startsMs.length >= 2, 30_000);
  expect((startsMs[1] as number) - (startsMs[0] as number)).toBeGreaterThanOrEqual(9 * 400);
  commit.mockRestore();
  await time.pass(30_000);
  expect(await at.keysOnLast()).toBe(16);
});

test("after a loss of power, half of the nodes are ready without waiting for the comparison of drives", async () => {
  const at = await Scene.missed();
  for (const node of [1, 2, 3]) at.all.node(node).kill(true);
  at.all.network.delayMs = 50;
  await at.start(1, 2, 3);
  await at.all.time.pass(1_500);
  expect(at.maintenance(1).healJobs.comparison.jobs[0]?.comparisons).toBe(0);
  expect([1, 2, 3].filter((node) => at.maintenance(node).readiness.isReady).length).toBeGreaterThanOrEqual(2);
  at.all.network.delayMs = 0.5;
  await at.start(4);
  for (const node of [1, 2, 3, 4]) expect(await at.becomesReady(node, 30_000)).toBe(true);
});

test("a node whose drive is full does not wait for it, and the next node still may not be stopped", async () => {
  const at = await Scene.missed();
  await at.start(4);
  const commit = (): unknown => Promise.resolve(bad(new DriveError("NoSpace", "full")));
  Object.assign(at.all.store(4).drives()[0] ?? {}, { commit, commitNow: () => false });
  expect(await at.becomesReady(4, 10_000)).toBe(true);
  expect(await at.health(3, "cluster", "maintenance=true")).toBe(412);
});

test.each([
  ["all others", [2, 3, 4], [503, 200, 200, 200]],
  ["two others, so that it reads and cannot write", [3, 4], [503, 200, 200, 200]],
  ["one other", [4], [200, 200, 200, 200]],
])("readiness of each node while the first has lost its routes to %s", async (_, lost, expected) => {
  const at = new Scene(await SimulatedCluster.start(codec, 1, FOUR));
  const ready = async (): Promise<number[]> => {
    await at.all.time.pass(5_000);
    return [
      await at.health(1, "ready"),
      await at.health(2, "ready"),
      await at.health(3, "ready"),
      await at.health(4, "ready"),
    ];
  };
  expect(await ready()).toEqual([200, 200, 200, 200]);
  for (const other of lost)
    for (const [from, to] of [
      [1, other],
      [other, 1],
    ] as const)
      at.all.network.cut(from, to);
  expect(await ready()).toEqual(expected);
  for (const other of lost)
    for (const [from, to] of [
      [1, other],
      [other, 1],
    ] as const)
      at.all.network.mend(from, to);
  expect(await ready()).toEqual([200, 200, 200, 200]);
});

test("a pool that is lost for all nodes makes none of them unready", async () => {
  const at = new Scene(await SimulatedCluster.start(codec, 1, { ...FOUR, drivesEach: 2, pools: 2 }));
  await at.all.time.pass(2_000);
  for (const node of [1, 2, 3, 4])
    for (const drive of at.all.store(node).sets[1]?.set.drives ?? [])
      Object.defineProperty(drive, "state", { value: "faulty" });
  expect([await at.health(1, "cluster/read"), await at.health(1, "ready")]).toEqual([503, 200]);
});

test.each(["small", "large"])(
  "a %s store that another server left inconsistent is not reported as safe",
  async (size) => {
    const at = await Scene.missed();
    const { time } = at.all;
    for (const { hintStore } of [1, 2].flatMap((node) => at.all.store(node).sets))
      for (const hint of hintStore.hintsFor(3)) hintStore.settled(3, hint); // another server keeps no hints
    for (const node of [1, 2, 3]) await time.finish(at.all.node(node).stop());
    const markOf = (node: number): string => `/n${node}d1/.minio.sys/sherd/${FOREIGN_NOTE}`;
    for (const node of [1, 2, 3, 4])
      await at.all.node(node).disk.run([step.writeFile(markOf(node), new Uint8Array(0))]);
    await at.start(1, 2, 3, 4);
    const comparing = Promise.withResolvers<void>();
    for (const node of [1, 2, 3, 4]) {
      await time.finish(at.maintenance(node).healJobs.scanner.stop());
      const job = at.maintenance(node).healJobs.comparison.jobs[0] as ComparisonJob;
      const visit = job.visit.bind(job);
      job.visit = (entry, pass) => comparing.promise.then(() => visit(entry, pass));
    }
    const readyNodes = (): number => [1, 2, 3, 4].filter((node) => at.maintenance(node).readiness.isReady).length;
    await time.pass(size === "small" ? 5_000 : 65_000);
    expect(readyNodes() >= 2).toBe(size === "large");
    expect(readyNodes() > 0).toBe(size === "large");
    expect(await at.health(3, "cluster", "maintenance=true")).toBe(412);
    comparing.resolve();
    await time.pass(10_000);
    expect([readyNodes(), await at.keysOnLast(), await at.health(3, "cluster", "maintenance=true")]).toEqual([
      4, 16, 200,
    ]);
    expect((await at.all.node(4).disk.run([step.stat(markOf(4))])).error).toBe(Errno.ENOENT);
  },
);

test("a node whose drive rejects all writes is ready after five minutes, and the next node still may not be stopped", async () => {
  const at = await Scene.missed();
  await at.start(4);
  const commit = (): unknown => Promise.resolve(bad(new DriveError("Denied", "no")));
  Object.assign(at.all.store(4).drives()[0] ?? {}, { commit, commitNow: () => false });
  expect([await at.becomesReady(4, 290_000), await at.becomesReady(4, 20_000)]).toEqual([false, true]);
  expect(await at.health(3, "cluster", "maintenance=true")).toBe(412);
});

test("nodes whose heal reports fail delay a rolling update by ten seconds", async () => {
  const at = await Scene.missed();
  for (const node of [1, 2, 3])
    at.all.node(node).peers?.handle(PEER_TOPIC.healReport, () => Promise.reject(new Error("not known")));
  await at.start(4);
  expect([await at.becomesReady(4, 9_000), await at.becomesReady(4, 2_000)]).toEqual([false, true]);
});

test("a heal that one node runs is joined, polled, replaced and stopped through the others", async () => {
  const at = await Scene.missed();
  for (const node of [1, 2]) await at.all.time.finish(at.maintenance(node).healJobs.replay.stop());
  await at.start(4);
  await at.heal(3, "bucket", {}, { dryRun: true });
  await at.all.time.pass(2_000);
  expect(await at.keysOnLast()).toBe(0);

  const first = await at.heal(3, "bucket");
  expect(await at.heal(1, "bucket")).toEqual(first);
  expect(await at.heal(1, "bucket", {}, { scanMode: 2 })).toEqual({ code: "XMinioHealAlreadyRunning" });
  expect(await at.heal(2, "bucket/k")).toEqual({ code: "XMinioHealOverlappingPaths" });
  expect(await at.heal(2, "bucket", { clientToken: "wrong" })).toEqual({ code: "XMinioHealInvalidClientToken" });
  const second = await at.heal(2, "bucket", { forceStart: "true" });
  expect(await at.heal(4, "bucket", first)).toMatchObject({ Summary: "stopped" });
  expect(await at.heal(4, "bucket", { forceStop: "true" })).toEqual(second);

  const third = await at.heal(2, "bucket");
  await at.all.time.pass(2_000);
  expect(await at.heal(1, "bucket", third)).toMatchObject({ Summary: "finished", Items: { length: 17 } });
  expect(await at.heal(3, "bucket", third)).toMatchObject({ Summary: "finished", Items: null });
  expect(await at.keysOnLast()).toBe(16);
  at.all.node(2).kill();
  expect(await at.heal(1, "bucket", third)).toEqual({ code: "ServiceUnavailable" });
});
