/** A simulated store with a hint store and hint replay, as in a server, and helpers that check what drives lack. */

import { loadCodec } from "#base/codec/native.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import type { HintStore } from "#store/erasure/repair/hint-store.ts";
import { inspectKey } from "#store/erasure/repair/inspect-key.ts";
import { HealJobs, type HealSettings } from "#store/heal/heal-jobs.ts";
import { JobTable } from "#store/jobs/job-table.ts";
import type { TaskRunnerDeps } from "#store/jobs/task-runner.ts";
import type { IndexOptions } from "#store/storage/index/drive-index.ts";
import { seededRng } from "../support/seeded.ts";
import type { SimulatedDisk } from "./simulated-disk.ts";
import { type SimulatedStore, simulatedStore } from "./simulated-store.ts";

export const codec = loadCodec();
export const clock = realClock();
export const signal = new AbortController().signal;
export const quietLog = createLog({ json: true, quiet: true, clock, write: () => undefined });

export interface ManagedStore extends SimulatedStore {
  readonly hintStore: HintStore;
  readonly maintenance: HealJobs;
  /** Replays missed writes, and then compares the drives if that is needed. */
  readonly replay: { round(signal: AbortSignal): Promise<void> };
}
export interface KeptOptions {
  /** The size limit of the hint store, in bytes. */
  readonly bytesMax?: number;
  readonly index?: IndexOptions;
  readonly without?: readonly number[];
  readonly clock?: Clock;
}

export async function managedStore(
  disk: SimulatedDisk,
  seed: number,
  options: KeptOptions = {},
): Promise<ManagedStore> {
  const { bytesMax, index, without = [] } = options;
  const outside = { clock: options.clock ?? clock, rng: seededRng(seed), ...(index === undefined ? {} : { index }) };
  const shape = { without, ...(bytesMax === undefined ? {} : { hintBytesMax: bytesMax }) };
  const store = await simulatedStore(codec, disk, outside, shape);
  const { hintStore } = store.kept;
  const maintenance = upkeepOf(store);
  const round = async (end: AbortSignal): Promise<void> => {
    maintenance.replay.wake("forced");
    await maintenance.replay.round(end);
    await maintenance.comparison.round(end);
  };
  return { ...store, hintStore, maintenance, replay: { round } };
}

/** The table of jobs of a single node without clients. */
export function jobTableOf(pools: TaskRunnerDeps["pools"], time: Clock, deps: Partial<TaskRunnerDeps> = {}): JobTable {
  return new JobTable({
    pools,
    log: quietLog,
    loops: new Loops(time, quietLog),
    lease: () => signal,
    clockOf: () => time,
    load: { inFlight: 0, begun: 0 },
    eventLoopLag: () => 0,
    ...deps,
  });
}

/** The jobs that heal the drives of a server without clients. They are not started. */
export function upkeepOf(
  store: SimulatedStore,
  settings: Partial<HealSettings> = {},
  deps: Partial<TaskRunnerDeps> = {},
): HealJobs & Pick<JobTable, "start" | "stop"> {
  const scan = { scanSpeed: "fastest", scanIntervalMs: 0, scanGraceMs: 0, staleUploadMs: 2 ** 52 } as const;
  const table = jobTableOf(store.pools, store.set.clock, deps);
  const jobs = new HealJobs(table, {
    store: store.pools,
    sets: store.keptSets,
    locks: store.pools.locks,
    log: quietLog,
    settings: { ...scan, scrubDays: 30, scrubBytesPerSecond: 2 ** 40, ...settings },
  });
  return Object.assign(jobs, { start: () => table.start(), stop: () => table.stop() });
}

/** Keys that some drive lacks, or has more of than the others. */
export async function unlike({ set }: SimulatedStore, keys: Iterable<string>): Promise<string[]> {
  const out: string[] = [];
  for (const path of keys) {
    const { lacking, dangling } = await inspectKey(set, { bucket: "bucket", path }, { deep: true });
    if (lacking.length + dangling.length > 0) out.push(path);
  }
  return out;
}

/** The number of keys with a hint for some drive; null = unknown. */
export function keysWithHints({ hintStore }: Pick<ManagedStore, "hintStore">): number | null {
  return hintStore.facts().some(({ position }) => hintStore.needsComparison(position))
    ? null
    : new Set(hintStore.hintedNames()).size;
}
