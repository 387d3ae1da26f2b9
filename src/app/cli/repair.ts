/**
 * `sherd drive repair`: repairs corrupt commit logs, one drive at a time. A failure on one drive does not stop the
 * others. Exits with 1 if a log is still corrupt, and with 3 if another process has locked a drive.
 */

import { isOn } from "#app/client/flags.ts";
import { expandArgument, hasEllipses } from "#app/config/endpoints.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { LOG_DEFAULTS } from "#store/storage/commit/drive-log.ts";
import { errnoText } from "#store/storage/drive/errno-text.ts";
import { clearLossFlag, readLossFlag } from "#store/storage/log/loss-flag.ts";
import { RepairError, repairLog } from "#store/storage/repair/repair-log.ts";
import { repairText } from "#store/storage/repair/repair-text.ts";
import { DriveOwners, OwnerError } from "#store/storage/slot/drive-owners.ts";
import { type RunCommand, refuseNodes, STAT_THREADS_MAX, slotsOf } from "./command.ts";

export const repair: RunCommand = async ({ endpoints, flags }, runtime, print) => {
  refuseNodes("drive repair", endpoints);
  const { clock, rng, cores, owner, driveWaitMs, absolute, progress } = runtime;
  const isDryRun = isOn(flags.get("dry-run")?.at(-1));
  const disk = new NativePool(loadCodec(), { threads: cores, threadsMax: STAT_THREADS_MAX });
  const owners = new DriveOwners({ disk, clock, rng, identity: owner });

  /** Returns whether the drive's log is intact now. */
  const repairDrive = async (root: string): Promise<boolean> => {
    progress.restart();
    const onProgress = (done: number, total: number): void => progress.show({ done, total, unit: "records" });
    const deps = { disk, clock, rng, root, size: LOG_DEFAULTS, onProgress };

    // Check without the lock first, so that a healthy drive is reported as such even while a server uses it.
    let report = await repairLog({ ...deps, dryRun: true });
    if (report.damage !== null && !isDryRun) {
      await owners.takeAll([root], driveWaitMs, (message) => print(`${message}\n`));
      report = await repairLog({ ...deps, dryRun: false });
    }

    progress.end();
    print(repairText(report));
    return report.damage === null || report.movedTo !== null;
  };

  /** Returns whether the drive's loss was acknowledged. A running server notices within a few seconds. */
  const acknowledge = async (root: string): Promise<boolean> => {
    if ((await readLossFlag(disk, root)) === "absent") {
      print(`${root}: no lost writes are recorded here\n`);
      return false;
    }

    const error = isDryRun ? 0 : await clearLossFlag(disk, root);
    const outcome = isDryRun ? "would be acknowledged" : "is acknowledged";
    print(`${root}: the loss ${error === 0 ? outcome : `cannot be acknowledged: ${errnoText(error)}`}\n`);
    return error === 0;
  };

  const action = isOn(flags.get("acknowledge")?.at(-1)) ? acknowledge : repairDrive;
  let code = 0;
  for (const argument of endpoints) {
    const drives = hasEllipses(argument) ? expandArgument(argument).endpoints : [argument];
    const slots = await Promise.all(drives.map((drive) => slotsOf(disk, drive, absolute)));
    for (const endpoint of slots.flat()) {
      try {
        if (!(await action(absolute(endpoint)))) code = 1;
      } catch (error) {
        if (!isExpected(error)) throw error;
        progress.end();
        print(`${error.message}\n`);
        code = error instanceof OwnerError ? 3 : 1;
      }
    }
  }
  return code;
};

function isExpected(error: unknown): error is Error {
  return [RepairError, OwnerError].some((kind) => error instanceof kind);
}
