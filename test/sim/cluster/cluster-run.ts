/**
 * One seeded run of a simulated cluster: clients on every node, concurrent faults, and a check of the clients' history
 * and of the state after the faults.
 */

import type { Codec } from "#base/codec/native.ts";
import { LEASE_MS } from "#base/core/locks.ts";
import { holdsNothing, markedVersion } from "#store/erasure/protocol/pool-mark.ts";
import { readPools } from "#store/erasure/read/locate.ts";
import { nameOf, type ObjectPath } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { listRequest } from "../simulated-store.ts";
import { delayCalls, type FaultName, Trouble } from "./faults.ts";
import { type Doing, KeyClients } from "./key-clients.ts";
import { canBe, describe } from "./key-history.ts";
import { Movers } from "./movers.ts";
import { type ClusterShape, SimulatedCluster } from "./simulated-cluster.ts";
import { LATE_MS_MAX } from "./simulated-network.ts";

export interface RunPlan {
  readonly faults: readonly FaultName[];
  readonly clients: number;
  readonly operationsEach: number;
  /** Nodes that accept changes; the others only read. Absent: all. */
  readonly writers?: readonly number[];
  readonly shape?: Partial<ClusterShape>;
  /** No operation may fail. */
  readonly isCalm?: boolean;
  /** All clients work on one key, and single calls are held back (`delayCalls`). */
  readonly areRivals?: boolean;
  /** Multiplies the drives of every node. Such runs also remove two versions at once. Default: one pool of one set. */
  readonly layout?: Layout;
  /** Puts, Completes and delete markers carry times of their own, and removals may leave tombstones. */
  readonly givesTimes?: boolean;
  /** All clients work on the key with versions, and often change the metadata of two versions in one commit. */
  readonly patchesTwo?: boolean;
  /** "movers": two of them move keys in all directions. "operator": drains are started and canceled, and one ends. */
  readonly moving?: "movers" | "operator";
}
export interface Layout {
  readonly pools: number;
  /** In each pool. */
  readonly sets: number;
}

export const KEYS = ["plain/a", "plain/b", "versioned"] as const;
const SIZES = [900, 20_000, 60_000] as const;
/** The time within which all drives must be healed. */
const WHOLE_MS = 180_000;
const RUN_MS_MAX = 3_600_000;

function rivalKey(seed: number): string {
  return KEYS[seed % 5 < 3 ? 0 : 2];
}

export class Run {
  readonly clients: KeyClients;
  /** The maximum pause between the operations of a client. */
  readonly gapMs: number;

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly plan: RunPlan,
  ) {
    this.clients = new KeyClients(cluster);
    this.clients.givesTimes = plan.givesTimes === true;
    this.gapMs = this.pick(plan.faults.length === 0 ? [2, 10, 40] : [10, 100, 1_500]);
  }

  private pick<T>(of: readonly T[]): T {
    return of[Math.floor(this.cluster.rng.next() * of.length)] as T;
  }

  private get nodes(): readonly number[] {
    return this.cluster.nodes.map(({ number }) => number);
  }

  async client(gapMs = this.gapMs): Promise<void> {
    const { cluster, plan } = this;
    for (let i = 0; i < plan.operationsEach; i++) {
      await new Promise<void>((resolve) => void cluster.time.after(cluster.rng.next() * gapMs, resolve));
      if (plan.patchesTwo === true) await (cluster.rng.next() < 0.3 ? this.tagTwo() : this.operation("versioned"));
      else await this.operation(plan.areRivals === true ? rivalKey(cluster.seed) : this.pick(KEYS));
      if (cluster.rng.next() < 0.1) await this.flush(this.pick(this.nodes));
    }
  }

  /** Applies the logs of a node's drives to their trees, and evicts their in-memory state of deleted keys. */
  private async flush(node: number): Promise<void> {
    const { process } = this.cluster.node(node);
    if (process !== null) await Promise.race([process.store.flush(), process.ended]);
  }

  private async operation(key: string): Promise<void> {
    const { clients, cluster, plan } = this;
    if (cluster.rng.next() < 0.1) {
      const what = this.pick(["make", "remove", "head"] as const);
      await clients.bucket({ node: this.pick(plan.writers ?? this.nodes), key: "other-bucket" }, what);
      return;
    }
    const isVersioned = key === "versioned";
    if (cluster.rng.next() < 0.4) {
      const id = isVersioned && cluster.rng.next() < 0.5 ? this.pick([...clients.idsOf(key), "null"]) : null;
      await clients.get({ node: this.pick(this.nodes), key }, { id, pauseMs: this.pick([0, 0, 30]) });
      return;
    }
    const at: Doing = { node: this.pick(plan.writers ?? this.nodes), key };
    switch (this.pick(["put", "put", "put", "create", "match", "append", "tag", "remove", "upload"] as const)) {
      case "put":
        await clients.put(at, this.pick(SIZES), { isVersioned });
        return;
      case "create":
        await clients.put(at, this.pick(SIZES), { isVersioned, over: 0 });
        return;
      case "match": {
        const seen = await clients.get(at);
        if (seen === null) return;
        if (!isVersioned && cluster.rng.next() < 0.4) await clients.removeIf(at, seen.content);
        else await clients.put(at, this.pick(SIZES), { isVersioned, over: seen.content });
        return;
      }
      case "append":
        await clients.append(at, this.pick(SIZES), isVersioned);
        return;
      case "tag":
        await clients.tag(at, Math.ceil(cluster.rng.next() * 1000), this.pick(["tag", "note"] as const));
        return;
      case "remove":
        if (!isVersioned) await clients.remove(at);
        else if (cluster.rng.next() < 0.5) await clients.mark(at);
        else await this.removeVersions(at);
        return;
      case "upload":
        if (!isVersioned) await clients.upload(at, this.pick(plan.writers ?? this.nodes), [20_000, 5_000]);
    }
  }

  private async tagTwo(): Promise<void> {
    const at = { node: this.pick(this.nodes), key: "versioned" };
    const ids = [...this.clients.idsOf(at.key)].slice(-4);
    const [one, other] = [this.pick(ids), this.pick(ids)];
    const [value, name] = [Math.ceil(this.cluster.rng.next() * 1000), this.pick(["tag", "note"] as const)];
    if (one === other) await this.clients.put(at, this.pick(SIZES), { isVersioned: true });
    else await this.clients.tagBoth(at, [one, other], value, name);
  }

  private removeVersions(at: Doing): Promise<void> {
    const ids = [...this.clients.idsOf(at.key), "null"];
    const id = this.pick(ids);
    if (this.plan.givesTimes === true && this.cluster.rng.next() < 0.6) return this.clients.purge(at, id);
    const other = this.plan.layout === undefined ? id : this.pick(ids);
    return other === id ? this.clients.remove(at, id) : this.clients.removeBoth(at, [id, other]);
  }

  // ---- the final checks

  /** Describes everything that is not fully healed; empty = nothing. */
  async unwhole(): Promise<string[]> {
    const { cluster } = this;
    const problems: string[] = [];
    const lists = new Set<string>();
    for (const { number } of cluster.nodes) {
      const page = await cluster.store(number).pools.list(listRequest({ allVersions: true }));
      lists.add(JSON.stringify(page.entries.map(({ key, versions }) => [key, versions.map((v) => v.versionId)])));
    }
    if (lists.size !== 1) problems.push(`nodes list different things: ${[...lists].join(" and ")}`);
    for (const path of KEYS) {
      const key = { bucket: "bucket", path };
      const { pools } = await readPools(cluster.store(1).pools.setsOf(key), key, true);
      const holders = pools.filter((pool) => !holdsNothing(pool));
      if (holders.length > 1 && holders.some(({ reading }) => markedVersion(reading, 0) !== undefined))
        problems.push(`${path} is marked, and lies in ${holders.length} pools`);
      for (const { drives } of cluster.store(1).pools.setsOf(key))
        problems.push(...(await this.differences(key, new Set(drives.map((drive) => drive?.endpoint)))));
    }
    return problems;
  }

  /** Compares the drives of one set. */
  private async differences(key: ObjectPath, endpoints: ReadonlySet<string | undefined>): Promise<string[]> {
    const { cluster } = this;
    const states = new Map<string, string[]>();
    for (const node of cluster.nodes)
      for (const drive of cluster.store(node.number).drives()) {
        if (!endpoints.has(drive.endpoint)) continue;
        const state = await drive.read(key);
        const words = !state.ok
          ? state.error.code
          : `${versionsIn(state.value.meta)}${state.value.prev === null ? "" : " in doubt"}`;
        states.set(words, [...(states.get(words) ?? []), drive.endpoint]);
      }
    const reported = [...states].map(([words, drives]) => `${drives.join(" ")}: ${words}`);
    const areAlike = states.size === 1 && reported[0]?.endsWith("doubt") !== true;
    return areAlike ? [] : [`drives differ in ${nameOf(key)}: ${reported.join("; ")}`];
  }

  async evaluate(): Promise<string[]> {
    const { cluster, clients } = this;
    const problems: string[] = [...clients.problems];
    let unwhole = ["not looked at"];
    const end = cluster.time.now + WHOLE_MS;
    while (unwhole.length > 0 && cluster.time.now < end) {
      await cluster.time.pass(5_000);
      unwhole = await cluster.time.finish(this.unwhole()).catch((error: unknown) => [`not whole: ${String(error)}`]);
    }
    problems.push(...unwhole);
    for (const key of KEYS)
      for (const node of this.nodes) {
        const seen = await cluster.time.finish(clients.get({ node, key }));
        if (seen === null) problems.push(`${key} cannot be read by node ${node} in the end`);
      }
    await cluster.time.finish(Promise.all(cluster.nodes.map((node) => node.rest())));
    await cluster.time.pass(LATE_MS_MAX + LEASE_MS); // a claim that arrives after its release ends with its lease
    problems.push(...this.leftovers());
    if (this.plan.isCalm === true)
      for (const [key, history] of clients.histories) {
        const failed = history.filter(({ outcome }) => outcome === "failed" || outcome === "unknown");
        if (failed.length > 0) problems.push(`without any fault these of ${key} failed:\n${describe(failed)}`);
      }
    for (const [key, history] of clients.histories)
      if (!canBe(history)) problems.push(`${key} is not linearizable:\n${describe(history)}`);
    return problems;
  }

  private leftovers(): string[] {
    const { cluster } = this;
    const left: string[] = [];
    if (cluster.network.waiting > 0) left.push(`${cluster.network.waiting} calls wait for ever`);
    for (const { number, disk } of cluster.nodes) {
      const { resources, pools, healQueue, nodeLocks } = cluster.store(number);
      const { blocks, readBlocks } = resources;
      const lent = [blocks, readBlocks].reduce((sum, pool) => sum + pool.lentBytes + pool.strayBytes, 0);
      if (lent > 0) left.push(`node ${number}: ${lent} bytes are lent for ever`);
      const { size: unhealed } = healQueue.names();
      if (unhealed > 0) left.push(`node ${number}: ${unhealed} keys wait to be healed`);
      if (pools.locks.size > 0) left.push(`node ${number}: ${pools.locks.size} keys are locked for ever`);
      if (nodeLocks.size > 0) left.push(`node ${number}: ${nodeLocks.size} locks between nodes stay for ever`);
      if (disk.openFiles > OPEN_FILES_MAX * pools.configuredSets.length)
        left.push(`node ${number}: ${disk.openFiles} files are open`);
    }
    return left;
  }
}

/** The combined figure for the logs of a node's drives in one set. */
const OPEN_FILES_MAX = 40;

function versionsIn(meta: Uint8Array | null): string {
  if (meta === null) return "nothing";
  const versions = XlMeta.decode(meta).versions.map(({ header }) => `${header.versionId}@${header.modTime}`);
  return versions.length === 0 ? "nothing" : versions.join(", ");
}

const SHAPES: readonly (readonly [nodes: number, drivesEach: number, parity: number])[] = [
  [4, 1, 2],
  [4, 1, 1],
  [3, 1, 1],
  [2, 2, 2],
  [3, 2, 2],
  [6, 1, 3],
];

export interface Verdict {
  readonly problems: readonly string[];
  /** The trace of the run. The same seed gives the same trace. */
  readonly story: string;
  /** Commits that `moving: "movers"` made. */
  readonly moves: number;
}

export async function runCluster(codec: Codec, seed: number, plan: RunPlan): Promise<Verdict> {
  const [nodes, drivesEach, parity] = SHAPES[seed % SHAPES.length] as (typeof SHAPES)[number];
  const inlineBytesMax = seed % 2 === 0 ? 4096 : 131_072;
  const { pools, sets } = plan.layout ?? { pools: 1, sets: 1 };
  const cluster = await SimulatedCluster.start(codec, seed, {
    nodes,
    drivesEach: drivesEach * pools * sets,
    pools,
    sets,
    scatters: pools > 1 && seed % 7 !== 0,
    parity,
    inlineBytesMax,
    hasMaintenance: true,
    hasKeyLocks: seed % 4 < 2,
    hasMarks: seed % 5 !== 0,
    ...plan.shape,
  });
  if (seed % 11 === 0) for (const { disk } of cluster.nodes) disk.hasCache = false;
  if (plan.areRivals === true) delayCalls(cluster);
  const run = new Run(cluster, plan);
  const movers = new Movers(cluster, plan.areRivals === true ? [rivalKey(seed)] : KEYS, run.gapMs);
  if (plan.moving !== undefined) await cluster.time.finish(movers.prepare(run.clients));
  const trouble = new Trouble(cluster, plan.faults, 1 + (seed % 3));
  const troubled = trouble.run(run.gapMs);
  const count = plan.operationsEach;
  const work = Promise.all([
    ...Array.from({ length: plan.clients }, () => run.client()),
    ...(plan.moving === "movers" ? [movers.mover(count), movers.mover(count), movers.lister(count)] : []),
    ...(plan.moving === "operator" ? [movers.operator(count), movers.lister(count)] : []),
  ]);
  await cluster.time.finish(work, RUN_MS_MAX);
  await cluster.time.finish(Promise.all([trouble.stop(), troubled]));
  if (plan.moving === "operator") await movers.finishDrains();
  const problems = [...(await run.evaluate()), ...movers.problems];
  const histories = [...run.clients.histories].map(([key, history]) => `${key}:\n${describe(history)}`);
  return { problems, moves: movers.commits, story: [`seed ${seed}`, ...trouble.trace, ...histories].join("\n") };
}
