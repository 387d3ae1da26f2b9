/** A single node on a simulated disk that starts like a server: from its arguments, its flag and its drives' notes. */

import { Maintenance } from "#app/node/assembly/maintenance.ts";
import { type AssembledStore, assembleStore } from "#app/node/store/assemble-store.ts";
import { makeDrivesPlain } from "#app/node/store/resize-keeper.ts";
import type { StoreDeps } from "#app/node/store/store-deps.ts";
import { findShape } from "#app/node/store/store-shape.ts";
import type { Codec } from "#base/codec/native.ts";
import { createLog } from "#base/observe/log.ts";
import { Loops } from "#base/observe/loops.ts";
import { driveOf } from "#store/storage/drive/paths.ts";
import { seededRng } from "../support/seeded.ts";
import { NodeClock, SimulatedTime } from "./cluster/simulated-time.ts";
import { SimulatedDisk } from "./simulated-disk.ts";
import { SimulatedFlows } from "./simulated-flows.ts";

const BLOCKS_BYTES_MAX = 16 * 1024 * 1024;
const SETTINGS = {
  classes: { standard: "", reduced: "" },
  inlineBytesMax: 1024,
  parityGrows: false,
  writeBytesMax: BLOCKS_BYTES_MAX,
  readBytesMax: BLOCKS_BYTES_MAX,
};
const JOBS = {
  scanSpeed: "fastest",
  scanIntervalMs: 3_600_000,
  scanGraceMs: 3_600_000,
  scrubDays: 0,
  moveBytesPerSecond: 0,
  scrubBytesPerSecond: null,
  staleUploadMs: 86_400_000,
} as const;

export interface Machine {
  readonly codec: Codec;
  readonly disk: SimulatedDisk;
  readonly time: SimulatedTime;
  /** Those that its release runs. Default: those of the build. */
  readonly levels?: StoreDeps["levels"];
}

/** Its drives have a size, because a drain needs to know that there is room. */
export function newMachine(codec: Codec, seed: number, drives: readonly string[]): Machine {
  const disk = SimulatedDisk.create(codec, seed, drives);
  for (const drive of drives) disk.fileSystem(drive).totalBytes = 2 ** 30;
  return { codec, disk, time: new SimulatedTime() };
}

/** Starts the background work, and runs until a pool is drained. */
export async function untilDrained({ time }: Machine, { maintenance, log }: ResizingNode): Promise<void> {
  maintenance.start();
  const isDrained = await time.run(() => log.includes("info a pool is drained"), 120_000);
  if (!isDrained) throw new Error(`no pool is drained: ${log.join(", ")}`);
}

export interface ResizingNode {
  readonly store: AssembledStore;
  /** It has not been started. */
  readonly maintenance: Maintenance;
  /** Each line as "level event". */
  readonly log: readonly string[];
  /** Closes the store, and leaves out the last renames. */
  close(): Promise<void>;
}

export async function startNode({ codec, disk, time, levels }: Machine, to: string, from = ""): Promise<ResizingNode> {
  const clock = new NodeClock(time);
  const lines: string[] = [];
  const write = (line: string): void => {
    const { level, event } = JSON.parse(line) as Record<string, string>;
    lines.push(`${level} ${event}`);
  };
  const log = createLog({ json: true, quiet: false, clock, write });

  const absolute = (path: string): string => path;
  const resizeFrom = from === "" ? [] : [from];
  const options = { resizeFrom, setDriveCount: 0, address: { host: "", port: 9000 }, node: null };
  const { layouts, note } = await findShape([to], { options, absolute, disk, clock, levels });

  const deps: StoreDeps = {
    codec,
    disk,
    flows: new SimulatedFlows(codec),
    clock,
    rng: seededRng(clock.nowMs() % 1_000_000_007),
    log,
    loops: new Loops(clock, log),
    absolute,
    resizeNote: note,
    levels,
    owners: null,
    allowRootDrive: true,
    commitLog: { segmentBytes: 65_536, totalBytes: 262_144, retryMs: 0 },
  };
  const roots = new Set(layouts.flatMap(({ endpoints }) => endpoints.map(driveOf)));
  if (note !== null) await makeDrivesPlain([...roots], note, deps);

  const store = await assembleStore(layouts, deps, SETTINGS);
  const maintenance = new Maintenance({ store, settings: JOBS, clock, clockOf: () => clock, log });
  const close = async (): Promise<void> => {
    await maintenance.stop();
    await store.close();
    await clock.sleep(1); // the next start has other random numbers
  };
  return { store, maintenance, log: lines, close };
}
