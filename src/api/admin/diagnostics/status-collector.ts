/**
 * StatusCollector gathers the facts of `sherd status` from all nodes. It must work when the store does not, so a fact
 * that needs a lost quorum is left out instead of failing the call. Source: docs/reference/admin.md §3.11.
 *
 * `observe/status/status-verdict.ts` evaluates the facts.
 */

import { type Build, buildName, versionsText } from "#base/core/build.ts";
import { counted } from "#base/core/formats/counted.ts";
import { isStuck } from "#base/core/queue-state.ts";
import { nullIfUnavailable } from "#base/core/quorum-error.ts";
import { SharedResult } from "#base/core/shared-result.ts";
import { sum } from "#base/core/sum.ts";
import { partsOfQueues, type QueueFacts } from "#base/observe/status/queues.ts";
import type { Finding, StatusFacts, StatusSummary } from "#base/observe/status/status-summary.ts";
import { evaluateStatus, problemKinds } from "#base/observe/status/status-verdict.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { BucketCatalog } from "#domain/bucket/catalog.ts";
import type { HealthVerdict } from "#features/alerts/alert.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import { outboxFacts, targetRows } from "#features/replication/status-rows.ts";
import type { StoreLevel } from "#store/erasure/level/store-level.ts";
import type { Pools } from "#store/erasure/pools/pools.ts";
import { lacksInodes, type Spaces, StoreSpace } from "#store/erasure/pools/set-space.ts";
import { countQuarantine } from "#store/erasure/repair/quarantine-version.ts";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { setHealth } from "#store/erasure/set/health.ts";
import { isOnline, majorityOf } from "#store/erasure/set/quorum.ts";
import { type PhysicalDrive, physicalDrives, secondPositionOf } from "#store/heal/drives/physical-drives.ts";
import type { HealReports } from "#store/heal/heal-report.ts";
import { type HealingDrive, type HealStatus, healStatus } from "#store/heal/heal-status.ts";
import { recordNames } from "#store/heal/lost-records.ts";
import type { PoolMoves } from "#store/move/pool-moves.ts";
import type { Resizer } from "#store/move/resizer.ts";
import { runningMoves } from "#store/move/status-rows.ts";
import type { NodesSeen } from "../nodes-seen.ts";
import { damagedSettingsFindings, quotaFindings } from "./bucket-findings.ts";
import type { NodeSample, NodeSamples } from "./node-samples.ts";
import { ObjectBytes } from "./object-bytes.ts";
import { contentsOf, diskToleranceOf, sharedDisksOf } from "./space-facts.ts";

type Fault = NonNullable<NodeSample["faults"]>[number];
type DriveRow = StatusFacts["drives"][number];

const WORST_FIRST: readonly DriveRow["state"][] = [
  "unreachable",
  "offline",
  "damaged-log",
  "rebuilding",
  "failing",
  "full",
  "catching-up",
];

/** A drive with a damaged commit log responds, but it rejects writes and does not vote. */
const NOT_ONLINE: readonly DriveRow["state"][] = ["unreachable", "offline", "damaged-log"];

export interface StatusSources {
  readonly pools: Pools;
  readonly buckets: Pick<BucketCatalog, "list" | "stillDamaged">;
  readonly healReports: HealReports;
  readonly moves: PoolMoves;
  readonly resizer: Resizer | null;
  readonly level: StoreLevel;
  readonly replicator: Replicator;
  /** Null on a single node. */
  readonly nodes: NodesSeen | null;
  /** host:port of this node. */
  readonly endpoint: string;
  readonly build: Build;
  readonly samples: NodeSamples;
  readonly clock: Clock;
}

export class StatusCollector {
  readonly samples: NodeSamples;
  private readonly objectBytes: ObjectBytes;
  private readonly shared: SharedResult<StatusSummary>;

  constructor(private readonly sources: StatusSources) {
    const { pools, clock } = sources;
    this.samples = sources.samples;
    this.objectBytes = new ObjectBytes(pools, clock);
    this.shared = new SharedResult(() => clock.elapsedMs());
  }

  /** Returns a summary that is younger than `ageMsMax`, or the one that is being gathered. */
  summary(ageMsMax: number): Promise<StatusSummary> {
    return this.shared.get(ageMsMax, () => summarize(this.sources, this.objectBytes));
  }

  /** Returns the verdict for alerts. It leaves out the errors of queues, loops and findings, which may name keys. */
  async verdict(): Promise<HealthVerdict> {
    const summary = await this.summary(0);
    const findings = summary.findings.map((one) => ({ ...one, text: one.headline, action: "Run sherd status." }));
    const stuckQueues = summary.stuckQueues.map(withoutFailure);
    const stuckLoops = summary.stuckLoops.map(withoutFailure);

    const verdict = evaluateStatus({ ...summary, stuckQueues, stuckLoops, findings });
    return { ...verdict, drives: summary.drives, kinds: problemKinds(summary, verdict.state) };
  }
}

/**
 * Reports the versions in quarantine. Such a version may be only the remains of a delete, so the finding does not
 * change the store's state.
 */
async function quarantineFindings(sets: readonly ErasureSet[]): Promise<Finding[]> {
  const counts = await Promise.all(sets.map((set) => unlessNoQuorum(countQuarantine(set))));
  const count = sum(counts, (ofSet) => ofSet ?? 0);
  if (count === 0) return [];

  const text = `The quarantine holds the remains of ${counted(count, "object version")} that may be lost.`;
  const action = "sherd quarantine lists the versions. Restore the objects from a backup, and then drop the remains.";
  return [{ state: "safe", headline: text, text, action }];
}

function withoutFailure<T extends { readonly failure: string | null }>(stuck: T): T {
  return stuck.failure === null ? stuck : { ...stuck, failure: "see sherd status." };
}

async function summarize(sources: StatusSources, counter: ObjectBytes): Promise<StatusSummary> {
  const { pools, healReports, moves, replicator, nodes, level } = sources;
  const sets = pools.activeSets;
  const [heal, { space, sampled }, objectBytes, lost, quarantine, poolFacts, replication, upgrade] = await Promise.all([
    unlessNoQuorum(healStatus(pools, healReports)),
    measureDrives(sources),
    counter.get(),
    Promise.all(sets.map((set) => unlessNoQuorum(recordNames(set)))),
    quarantineFindings(sets),
    pools.options.pools.length === 1 ? null : unlessNoQuorum(moves.status()),
    unlessNoQuorum(replicator.status.facts(true)),
    level.isBelowBuild ? level.facts(sources.endpoint) : undefined,
  ]);

  // If the size of all objects is known, so is the usage of every bucket.
  const quotas = objectBytes === null ? await unlessNoQuorum(quotaFindings(pools, sources.buckets)) : null;
  const damagedSettings = await damagedSettingsFindings(sources.buckets);

  const reported = [...sampled.values()].flatMap((sample) => sample?.faults ?? []);
  const faults = new Map(reported.map((fault) => [fault.driveId, fault]));
  const drives = sets.map((set) => troubledDrives(sources, set, { spaces: space.fileSystemsOf(set), heal, faults }));
  const physical = physicalDrives(pools, nodes);
  const routineWork = heal?.belowFull === 0 ? undefined : heal?.routineWork;
  // A drive that catches up as a matter of routine is in order, but it still lowers the tolerance of its set.
  const troubled = onePerDrive(physical, new Map(sets.map((set, i) => [set, drives[i] ?? []]))).filter(
    ({ state }) => state !== "catching-up" || routineWork === undefined,
  );

  const others = nodes?.others() ?? [];
  const offline = others.filter(({ name, isConnected }) => !isConnected && heal?.silentNodes.includes(name) !== false);
  const online = 1 + others.filter(({ isConnected }) => isConnected).length;

  const ofNodes = [...sampled.values()].flatMap((sample) => sample?.stuckQueues ?? []);
  const outboxes = (replication?.targets ?? []).map(outboxFacts).filter(isStuck);
  const usable = space.usable();
  const resize = poolFacts === null ? undefined : sources.resizer?.facts(poolFacts);

  const facts: StatusFacts = {
    sets: sets.map((set, i) => setRow(set, drives[i] ?? [], space)),
    drives: troubled,
    driveCounts: driveCountsOf(physical, troubled),
    nodes: { online, all: online + offline.length, offline: offline.map(({ name }) => name) },
    builds: buildRows([
      { name: sources.endpoint, build: sources.build },
      ...others.filter(({ isConnected }) => isConnected),
    ]),
    incompatible: others.flatMap(({ name, incompatibility: reason }) =>
      reason === null ? [] : [{ node: name, reason }],
    ),
    belowFullRedundancy: heal?.belowFull ?? null,
    secondsLeft: heal?.secondsLeft ?? null,
    routineWork,
    indexing: [...sampled.values()].flatMap((sample) => sample?.indexing ?? []).sort((a, b) => a.keys - b.keys),
    lostVersions: sum(lost, (records) => records?.names.length ?? 0),
    usedBytes: usable.totalBytes - usable.freeBytes,
    usableBytes: usable.totalBytes,
    space: objectBytes === null ? undefined : contentsOf(space, objectBytes),
    sharedDisks: sharedDisksOf(sets, space),
    moves: resize === undefined ? (poolFacts ?? []).flatMap(runningMoves) : [],
    resize,
    level: level.current,
    upgrade,
    replication: replication === null ? [] : targetRows(replication),
    stuckQueues: partsOfQueues([...ofNodes, ...outboxes]).map(queueRow),
    stuckLoops: loopRows(sampled),
    findings: [...findingsOf(sampled), ...quarantine, ...damagedSettings, ...(quotas ?? [])],
  };
  return { ...evaluateStatus(facts), ...facts };
}

/**
 * Measures the free space, and then collects the nodes' samples. Measuring finds the drives that have just gone, so the
 * nodes are asked for the causes after it.
 */
async function measureDrives({ pools, samples, endpoint }: StatusSources) {
  const space = await StoreSpace.measure(pools);
  const sampled = await samples.collect(endpoint, ["faults", "stuckQueues", "stuckLoops", "findings", "indexing"]);
  return { space, sampled };
}

function unlessNoQuorum<T>(work: Promise<T>): Promise<T | null> {
  return work.catch(nullIfUnavailable);
}

function troubledDrives(
  { nodes, endpoint: ownName }: StatusSources,
  set: ErasureSet,
  known: { readonly spaces: Spaces; readonly heal: HealStatus | null; readonly faults: ReadonlyMap<string, Fault> },
): DriveRow[] {
  return set.drives.flatMap((drive, position): DriveRow[] => {
    const endpoint = drive?.endpoint ?? "";
    const place = nodes?.placeOf(endpoint) ?? { node: ownName, path: endpoint };
    // After a crash all drives are compared. That alone does not mean that any of them is behind.
    const healing = known.heal?.drives.find(
      (one) => one.set === set && one.position === position && (one.isRebuilt || one.total > 0),
    );

    const { reason = "", advice, disk, hasDamagedLog } = known.faults.get(drive?.id ?? "") ?? {};

    const stateOf = (): DriveRow["state"] | null => {
      if (nodes?.others().some(({ name, isConnected }) => name === place.node && !isConnected)) return "unreachable";
      if (!isOnline(drive)) return "offline";
      if (hasDamagedLog === true) return "damaged-log";
      if (healing?.isRebuilt === true || set.rebuilding.has(position)) return "rebuilding";
      // A busy node's drives are also "suspect" after two late heartbeats. If the node stays silent, it is unreachable.
      if (drive?.state === "suspect" && drive.isUnresponsive !== true) return "failing";
      if (known.spaces[position]?.freeBytes === 0) return "full";
      return healing === undefined ? null : "catching-up";
    };

    const state = stateOf();
    if (state === null) return [];

    const progress = healing === undefined || state === "damaged-log" ? null : progressOf(healing);
    const space = known.spaces[position] ?? null;
    const cause = state === "full" && space !== null && lacksInodes(space) ? { lacksInodes: true } : {};
    const slot = { pool: set.poolIndex, set: set.setIndex, position };
    return [{ endpoint, ...place, ...slot, state, reason, advice, ...cause, disk, progress }];
  });
}

/** Returns a row for each troubled physical drive, with its worst state. `rows` has the troubled slots of each set. */
function onePerDrive(drives: readonly PhysicalDrive[], rows: ReadonlyMap<ErasureSet, readonly DriveRow[]>): DriveRow[] {
  return drives.flatMap((drive): DriveRow[] => {
    const { endpoint, path, slots } = drive;
    const troubles = slots.flatMap(
      ({ set, position }) => rows.get(set)?.find((row) => row.position === position) ?? [],
    );
    const [worst] = troubles.sort((a, b) => WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state));
    if (worst === undefined) return [];

    // The slot at the root knows best what is wrong with the drive: the other only misses its folder.
    const cause = troubles.find((row) => row.state === worst.state && row.path === path) ?? worst;
    const [{ set, position }] = slots;
    return [
      { ...cause, endpoint, path, pool: set.poolIndex, set: set.setIndex, position, alsoAt: secondPositionOf(drive) },
    ];
  });
}

function driveCountsOf(drives: readonly PhysicalDrive[], troubled: readonly DriveRow[]): StatusFacts["driveCounts"] {
  if (drives.every(({ slots }) => slots.length === 1)) return undefined;

  const offline = troubled.filter(({ state }) => NOT_ONLINE.includes(state));
  return { online: drives.length - offline.length, all: drives.length };
}

function progressOf({ done, total, failed, bytes, ms, secondsLeft }: HealingDrive): DriveRow["progress"] {
  const bytesPerSecond = ms > 0 ? Math.round((1000 * bytes) / ms) : 0;
  return { done, total: total === 0 ? null : total, failed, bytesPerSecond, secondsLeft };
}

function setRow(set: ErasureSet, troubled: readonly DriveRow[], space: StoreSpace): StatusFacts["sets"][number] {
  const count = (...states: DriveRow["state"][]): number =>
    sum(troubled, ({ state }) => Number(states.includes(state)));
  const { writeQuorum, readQuorum } = setHealth(set);
  const online = set.size - count(...NOT_ONLINE);
  const rebuilding = count("rebuilding");
  // If most drives of a set need a rebuild, they serve reads meanwhile (`trustReplacedDrives`).
  const areTrusted = rebuilding >= majorityOf(set.size) && set.rebuilding.size < majorityOf(set.size);
  const intact = areTrusted ? Math.min(online - set.rebuilding.size, readQuorum) : online - rebuilding;

  // A write that a drive missed has fewer shards, but it was acknowledged with at least one to spare (ADR 0057).
  const ofMissedWrites = Math.max(intact - count("catching-up") - readQuorum, intact === set.size ? 1 : 0);
  const readTolerance = Math.min(intact - readQuorum, ofMissedWrites);

  return {
    pool: set.poolIndex,
    set: set.setIndex,
    drives: set.size,
    parity: set.standardParity,
    online,
    rebuilding,
    writeTolerance: online - writeQuorum,
    readTolerance,
    diskTolerance: diskToleranceOf(space.sharedDisksOf(set), readTolerance),
  };
}

function buildRows(nodes: readonly { readonly name: string; readonly build: Build }[]): StatusFacts["builds"] {
  const rows = new Map<string, Build & { nodes: string[] }>();
  for (const { name, build } of nodes) {
    const key = `${buildName(build)} ${versionsText(build)}`;
    const row = rows.get(key) ?? { ...build, nodes: [] };
    row.nodes.push(name);
    rows.set(key, row);
  }
  return [...rows.values()];
}

function queueRow(parts: readonly [QueueFacts, ...QueueFacts[]]): StatusFacts["stuckQueues"][number] {
  const [{ kind, target, ageMs, failure }] = parts;
  return { kind, target, length: sum(parts, ({ length }) => length), oldestSeconds: Math.round(ageMs / 1000), failure };
}

/** One row for each name, with the loop that has been stuck longest. */
function loopRows(sampled: ReadonlyMap<string, NodeSample | null>): StatusFacts["stuckLoops"] {
  const loops = [...sampled].flatMap(([node, sample]) => (sample?.stuckLoops ?? []).map((loop) => ({ ...loop, node })));
  const rows = new Map<string, StatusFacts["stuckLoops"][number]>();

  for (const { name, node, forMs, failure } of loops.toSorted((a, b) => b.forMs - a.forMs)) {
    const row = rows.get(name) ?? { name, nodes: [], seconds: Math.round(forMs / 1000), failure };
    if (!row.nodes.includes(node)) row.nodes.push(node);
    rows.set(name, row);
  }
  return [...rows.values()];
}

/** Returns the findings of all nodes and processes, without duplicates. */
function findingsOf(sampled: ReadonlyMap<string, NodeSample | null>): StatusFacts["findings"] {
  const all = [...sampled.values()].flatMap((sample) => sample?.findings ?? []);
  return [...new Map(all.map((finding) => [finding.text, finding])).values()];
}
