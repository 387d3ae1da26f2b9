/**
 * `bun test/protocol/schedules/count-503.ts CASE FROM TO` counts the writes that end with 503 while eight clients
 * change one key, in the simulator of a cluster. In the "slow" cases single calls are held back. In the "dead" ones a
 * node is down.
 */
import { loadCodec } from "#base/codec/native.ts";
import { Run } from "../../sim/cluster/cluster-run.ts";
import { delayCalls } from "../../sim/cluster/faults.ts";
import { canBe, describe, type KeyOperation } from "../../sim/cluster/key-history.ts";
import { SimulatedCluster } from "../../sim/cluster/simulated-cluster.ts";

const CASES = ["calm", "calm-dead", "slow", "slow-dead"] as const;
type Case = (typeof CASES)[number];

/** Each is used for five seeds in a row, which cover both kinds of key. */
const LAYOUTS = [
  { nodes: 4, drivesEach: 1, parity: 2 },
  { nodes: 4, drivesEach: 2, parity: 4 },
  { nodes: 3, drivesEach: 1, parity: 1 },
  { nodes: 6, drivesEach: 1, parity: 3 },
  { nodes: 4, drivesEach: 1, parity: 1 },
] as const;
const CLIENTS = 8;
const NOTICE_MS = 10_000;
const RUN_MS_MAX = 3_600_000;

const codec = loadCodec();

export interface Count {
  readonly writes: number;
  /** The writes that ended with 503. */
  readonly unavailable: readonly KeyOperation[];
  readonly isLinearizable: boolean;
  /** The nodes' log lines about heals that have failed. */
  readonly failedHeals: readonly string[];
}

export async function count503(name: Case, seed: number, operationsEach = 12): Promise<Count> {
  const layout = LAYOUTS[Math.floor(seed / 5) % LAYOUTS.length] as (typeof LAYOUTS)[number];
  const cluster = await SimulatedCluster.start(codec, seed, {
    ...layout,
    inlineBytesMax: 131_072,
    hasMaintenance: true,
  });
  if (name.startsWith("slow")) delayCalls(cluster);

  const writers = cluster.nodes.map(({ number }) => number);
  if (name.endsWith("dead")) cluster.node(writers.pop() as number).kill();
  // With odd seeds, the others have not noticed the death yet.
  await cluster.time.pass(seed % 2 === 0 ? NOTICE_MS : 0);

  const run = new Run(cluster, { faults: [], clients: CLIENTS, operationsEach, areRivals: true, writers });
  await cluster.time.finish(Promise.all(Array.from({ length: CLIENTS }, () => run.client())), RUN_MS_MAX);

  const histories = [...run.clients.histories].flatMap(([key, history]) => (key === "other-bucket" ? [] : [history]));
  const writes = histories.flat().filter(({ action }) => action.kind !== "get");
  const unavailable = writes.filter(({ outcome }) => outcome === "unknown" || outcome === "failed");
  const failedHeals = cluster.log.filter((line) => /heal failed|background job failed on a key/.test(line));
  return { writes: writes.length, unavailable, failedHeals, isLinearizable: histories.every(canBe) };
}

async function main([given, from = "1", to = "25"]: readonly string[]): Promise<boolean> {
  const name = CASES.find((known) => known === given);
  if (name === undefined) throw new Error(`name one of the cases ${CASES.join(", ")}`);

  const totals = { writes: 0, unavailable: 0, notLinearizable: 0 };
  for (let seed = Number(from); seed <= Number(to); seed++) {
    const { writes, unavailable, isLinearizable } = await count503(name, seed);
    if (unavailable.length > 0) console.log(`seed ${seed}:\n${describe(unavailable)}`);
    if (!isLinearizable) console.log(`seed ${seed} is not linearizable`);

    totals.writes += writes;
    totals.unavailable += unavailable.length;
    if (!isLinearizable) totals.notLinearizable++;
  }

  console.log(`${name}: ${totals.unavailable} of ${totals.writes} writes ended with 503`);
  return totals.notLinearizable === 0;
}

if (import.meta.main) process.exit((await main(process.argv.slice(2))) ? 0 : 1);
