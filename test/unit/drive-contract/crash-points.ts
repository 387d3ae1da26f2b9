/**
 * Power cuts on one drive. A history runs once for each of its durable steps and is cut before that step. Unsynced
 * changes are lost in seeded ways, and the drive that opens afterwards is checked. A checker returns what is wrong, so
 * that a test can show that it finds a mutant.
 */

import { loadCodec } from "#base/codec/native.ts";
import type { Disk } from "#base/sys/disk.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { LocalDrive } from "#store/storage/local/local-drive.ts";
import { SimulatedDisk } from "../../sim/simulated-disk.ts";
import type { CrashOrder } from "../../sim/simulated-files.ts";
import { seededRng } from "../../support/seeded.ts";
import { must, SMALL_LOG, stillClock } from "./drive-makers.ts";

export const ROOT = "/drive";
const codec = loadCodec();
const STEPS_MAX = 300;
const CUTS_EACH = 24;

export interface History {
  /** Done and synced before the part that is cut. */
  prepare(drive: Drive): Promise<void>;
  /** The part that is cut at every step. It reports each acknowledged operation by name through the callback. */
  run(drive: Drive, onResponded: (what: string) => void): Promise<void>;
  /** Returns what is wrong with the drive that opened after the cut, or []. */
  evaluate(drive: Drive, onResponded: ReadonlySet<string>): Promise<readonly string[]>;
}

/** How a drive is opened: the real way, or as a mutant. */
export type Opener = (disk: SimulatedDisk, seed: number) => Promise<Drive>;

export function openerWith(mutate: (disk: SimulatedDisk) => Disk): Opener {
  return async (disk, seed) =>
    must(
      await LocalDrive.open({
        id: "id",
        root: ROOT,
        endpoint: ROOT,
        disk: mutate(disk),
        rng: seededRng(seed),
        clock: stillClock(),
        warn: () => undefined,
        log: SMALL_LOG,
      }),
    );
}
export const openRight: Opener = openerWith((disk) => disk);

/** Cuts `history` before every step, a few times each. Returns the number of steps and the violations. */
export async function cutEverywhere(
  history: History,
  order: CrashOrder,
  open: Opener = openRight,
): Promise<{ readonly steps: number; readonly wrong: readonly string[] }> {
  const wrong: string[] = [];
  const start = await preparedDisk(history);
  for (let step = 0; step < STEPS_MAX; step++) {
    const disk = start.fork(step + 1);
    const drive = await open(disk, step + 2);
    const onResponded = new Set<string>();
    disk.crashAt(step);
    const done = history.run(drive, (what) => onResponded.add(what));
    await Promise.race([done, disk.crashed]);
    const ended = !disk.hasCrashed;
    for (let cut = 0; cut < CUTS_EACH; cut++) {
      const after = disk.afterCrash(step * CUTS_EACH + cut, order);
      for (const what of await checked(history, onResponded, () => open(after, step + 3)))
        wrong.push(`cut before step ${step}, ${order}, ${cut}: ${what}`);
    }
    if (ended) return { steps: step, wrong };
  }
  throw new Error(`the history has more than ${STEPS_MAX} steps`);
}

/**
 * Cuts the power after `history`, and fails each step of the next start in turn. That start may give up, but the one
 * after it must find all that was acknowledged. Returns the violations.
 */
export async function failRecoveryEverywhere(history: History, errno: number, seed: number): Promise<string[]> {
  const disk = (await preparedDisk(history)).fork(seed);
  const responded = new Set<string>();
  await history.run(await openRight(disk, 2), (what) => responded.add(what));

  const wrong: string[] = [];
  const steps = await stepsOfStart(disk.afterCrash(seed, "any"));
  for (let skip = 0; skip < steps; skip++) {
    const cut = disk.afterCrash(seed, "any");
    cut.fail({ prefix: ROOT, effect: errno, skip, times: 1 });
    await openRight(cut, 3).catch(() => null);

    const found = await checked(history, responded, () => openRight(cut.afterCrash(skip, "any"), 4));
    wrong.push(...found.map((what) => `step ${skip} fails: ${what}`));
  }
  return wrong;
}

async function stepsOfStart(disk: SimulatedDisk): Promise<number> {
  let steps = 0;
  const count = (): Promise<void> => {
    steps++;
    return Promise.resolve();
  };

  disk.fail({ prefix: ROOT, effect: count });
  await openRight(disk, 3);
  return steps;
}

async function preparedDisk(history: History): Promise<SimulatedDisk> {
  const disk = SimulatedDisk.create(codec, 1, [ROOT]);
  const drive = await openRight(disk, 1);
  must(await drive.makeBucket("bucket"));
  await history.prepare(drive);
  return disk;
}

/** A drive that does not open, or bytes that do not decode, are wrong too. */
async function checked(
  history: History,
  onResponded: ReadonlySet<string>,
  open: () => Promise<Drive>,
): Promise<readonly string[]> {
  try {
    return await history.evaluate(await open(), onResponded);
  } catch (error) {
    return [String(error)];
  }
}
