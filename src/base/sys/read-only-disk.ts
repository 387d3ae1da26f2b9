/** A Disk that changes nothing: a task with a step that would fails with EROFS, and none of its steps runs. */
import { type Disk, type DriveDisk, Errno, Op, type SharedDisk, type Step, step } from "./disk.ts";

const CHANGING: ReadonlySet<number> = new Set([
  Op.pwrite,
  Op.writeDirect,
  Op.writeFile,
  Op.truncate,
  Op.place,
  Op.mkdir,
  Op.mkdirPath,
  Op.rename,
  Op.link,
  Op.unlink,
  Op.rmdir,
  Op.rmdirUp,
  Op.removeTree,
  Op.chmod,
  Op.unrelatedChildren,
]);
const READ_WRITE = step.openReadWrite("").a[1];

export function readOnlyDisk(disk: SharedDisk): SharedDisk {
  const lane = (): DriveDisk => {
    const inner = disk.lane();
    return {
      ...guarded(inner),
      get ended() {
        return inner.ended;
      },
    };
  };
  return { ...guarded(disk), lane };
}

function guarded(disk: Disk): Disk {
  return {
    ...(disk.keptFiles === undefined ? {} : { keptFiles: disk.keptFiles }),
    readCached: (path, into, root) => disk.readCached?.(path, into, root) ?? -Errno.EAGAIN,
    preadCached: (descriptor, into, at, bytes) => disk.preadCached?.(descriptor, into, at, bytes) ?? -Errno.EAGAIN,

    run(given, light) {
      const steps = given.map(forReading);
      const failedStep = steps.findIndex(({ op, a }) => CHANGING.has(op) || (op === Op.open && a[1] !== 0));
      if (failedStep < 0) return disk.run(steps, light);
      return Promise.resolve({ error: Errno.EROFS, failedStep, results: steps.map(() => 0) });
    },
  };
}

/**
 * Turns a step that opens a file for reading and writing into a read-only open, so that files such as the segments of
 * the commit log can still be read.
 */
function forReading(one: Step): Step {
  return one.op === Op.open && one.a[1] === READ_WRITE ? step.openRead(one.a[0] as string, one.flags) : one;
}
