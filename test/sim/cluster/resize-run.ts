/**
 * One seeded resize of a simulated cluster, with the clients, the faults and the checks of cluster-run.ts. Afterwards
 * the drives must be plain, and every version must be listed once and have the redundancy of the wanted shape.
 */

import { defaultParity } from "#app/config/storage-class.ts";
import type { Codec } from "#base/codec/native.ts";
import { healKey } from "#store/erasure/repair/heal-version.ts";
import { RESIZE_FOLDER } from "#store/storage/drive/paths.ts";
import { listRequest } from "../simulated-store.ts";
import { KEYS, Run, type Verdict } from "./cluster-run.ts";
import { FAULT_NAMES, LOCAL_FAULT_NAMES, Trouble } from "./faults.ts";
import type { KeyClients } from "./key-clients.ts";
import { describe } from "./key-history.ts";
import { Movers, STILL } from "./movers.ts";
import { ResizeOperator } from "./resize-operator.ts";
import { drivesOf, poolOf, type Resize, ServerCluster } from "./server-cluster.ts";

/** The seed picks one. */
export const RESIZES: readonly Resize[] = [
  { from: "/d1", to: "/d{1...4}" },
  { from: "/d{1...4}", to: "/d{1...5}" },
  { from: "/d{1...6}", to: "/d{1...5}" },
  { from: "/d{1...4}", to: "http://n{1...4}/d{1...2}" },
  { from: "http://n{1...4}/d{1...2}", to: "http://n{1...5}/d{1...2}" },
  { from: "http://n{1...3}/d{1...2}", to: "http://n{1...3}/d{1...3}" },
];

const OPERATIONS_EACH = 14;
/** The longest pause of the clients that work throughout, and of those that race with the movers. */
const GAP_MS = { steady: 6_000, racing: 600 } as const;
/** How long the racing clients wait for the move. Faults may keep it from beginning. */
const BEGIN_MS = 60_000;
const RUN_MS_MAX = 3_600_000;

export async function runResize(codec: Codec, seed: number): Promise<Pick<Verdict, "problems" | "story">> {
  const resize = RESIZES[seed % RESIZES.length] as Resize;
  const round = Math.floor(seed / RESIZES.length);
  const shape = { inlineBytesMax: round % 2 === 0 ? 4096 : 131_072, moveBytesPerSecond: round % 5 < 3 ? 3_000 : 0 };
  const cluster = await ServerCluster.before(codec, seed, resize, shape);
  const { time, ledger } = cluster;

  const faults = cluster.nodes.length > 1 ? FAULT_NAMES : LOCAL_FAULT_NAMES;
  const run = new Run(cluster, { faults, clients: 4, operationsEach: OPERATIONS_EACH, layout: { pools: 2, sets: 1 } });
  const movers = new Movers(cluster, KEYS, GAP_MS.steady / 6);
  await time.finish(movers.prepare(run.clients));
  for (const key of STILL) ledger.kept.add(key);

  const operator = new ResizeOperator(cluster);
  const trouble = new Trouble(cluster, faults, 1 + (round % 3));
  const troubled = trouble.run(round % 4 === 0 ? 500 : 2_000);
  cluster.crashShare = 0.25;

  const steady = [operator.run(), run.client(GAP_MS.steady), run.client(GAP_MS.steady), movers.lister(30)];
  await time.run(() => operator.hasBegun, BEGIN_MS);
  await time.finish(Promise.all([...steady, run.client(GAP_MS.racing), run.client(GAP_MS.racing)]), RUN_MS_MAX);
  await time.finish(Promise.all([trouble.stop(), troubled]));
  cluster.tell("the faults have ended");

  const failure = await operator.finish();
  const problems = failure === null ? await evaluate(cluster, run, movers, operator) : [failure];
  problems.push(...cluster.problems, ...ledger.problems, ...movers.problems);

  const events = [...cluster.trace, ...trouble.trace].sort((a, b) => Number.parseFloat(a) - Number.parseFloat(b));
  const histories = [...run.clients.histories].map(([key, history]) => `${key}:\n${describe(history)}`);
  const story = [`seed ${seed}: ${resize.from} to ${resize.to}`, ...events, ...histories, ...cluster.log].join("\n");
  return { problems, story };
}

async function evaluate(cluster: ServerCluster, run: Run, movers: Movers, operator: ResizeOperator): Promise<string[]> {
  const { time } = cluster;
  const wanted = operator.wanted.to;
  await cluster.endCrashes();

  const problems = await time.finish(checkListing(cluster, run.clients));
  await time.finish(movers.lister(1));
  problems.push(...(await run.evaluate()));
  problems.push(...(await time.finish(checkRedundancy(cluster, wanted))));

  const mayStay = (name: string): boolean =>
    operator.hasLeftQuarantine && (name.endsWith("/") || name.includes("/sherd/quarantine/"));
  for (const { node, path } of drivesOf(wanted)) {
    const tree = cluster.node(node).disk.tree(path);
    const left = tree.findLast((name) => name.startsWith(RESIZE_FOLDER) && !mayStay(name));
    if (left !== undefined) problems.push(`${path} of node ${node} is not plain: it has ${left}`);
    if (!tree.includes(".minio.sys/format.json")) problems.push(`${path} of node ${node} has no format at its root`);
  }
  return problems;
}

/** A listing shows the versions that can be read, each once. These reads join the histories, which have the others. */
async function checkListing(cluster: ServerCluster, clients: KeyClients): Promise<string[]> {
  const { entries } = await cluster.store(1).pools.list(listRequest({ allVersions: true }));
  const problems: string[] = [];

  for (const key of [...KEYS, ...STILL]) {
    const readable: string[] = [];
    for (const id of new Set(clients.idsOf(key))) {
      const seen = await clients.get({ node: 1, key }, { id });
      if (seen?.content !== 0) readable.push(id);
      if (seen === null) problems.push(`${key}?${id} cannot be read in the end`);
    }

    const versions = entries.filter((entry) => entry.key === key).flatMap((entry) => entry.versions);
    const listed = versions.filter(({ isDeleteMarker }) => !isDeleteMarker).map(({ versionId }) => versionId);
    if (listed.sort().join() !== readable.sort().join()) problems.push(`${key} lists ${listed}, and has ${readable}`);
  }
  return problems;
}

/**
 * Every version is coded for the wanted sets, with more parity if a node was offline (ADR 0057), and a heal that reads
 * all shards finds nothing to do.
 */
async function checkRedundancy(cluster: ServerCluster, wanted: string): Promise<string[]> {
  const { pools } = cluster.store(1);
  const { setSize } = poolOf(wanted);
  const parity = defaultParity(setSize);
  const problems: string[] = [];

  for (const path of [...KEYS, ...STILL]) {
    const versions = await pools.readAllVersions("bucket", path);
    for (const { versionId, dataShards, parityShards } of versions.filter(({ isDeleteMarker }) => !isDeleteMarker)) {
      if (parityShards >= parity && dataShards + parityShards === setSize) continue;
      problems.push(`${path}?${versionId} has ${dataShards} data shards and ${parityShards} of parity`);
    }

    const key = { bucket: "bucket", path };
    for (const set of pools.setsOf(key)) {
      const { healed, lacking, silent } = await healKey(set, key, pools.locks, { deep: true });
      const behind = [...healed, ...lacking, ...silent];
      if (behind.length > 0) problems.push(`the drives at ${behind} lack ${path}`);
    }
  }
  return problems;
}
