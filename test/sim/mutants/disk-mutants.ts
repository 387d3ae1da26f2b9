/** Mutants that remove the defences against disks that lose synced bytes or fail a writeback. */
import type { Mutant } from "./mutants.ts";

const STORAGE = "src/store/storage";
const DIRECTED = { by: "test/sim/storage/lost-records.test.ts", test: "" };
const GENERATED = "test/sim/storage/disk-faults.slow.ts";
const WRITEBACK = { by: GENERATED, test: "a writeback fails", seeds: 80 };
const RESPELLED = { file: `${STORAGE}/files/spellings.ts`, by: "test/sim/storage/spellings.test.ts", test: "3 and 3" };
const UNCOVERED = { file: `${STORAGE}/files/drive-sync.ts`, by: "test/sim/storage/drive-sync.test.ts", test: "" };
const NO_END_MARK = {
  file: `${STORAGE}/log/log-replay.ts`,
  find: "    if (mark.sequence >= expected) return lostEndText(expected - 1, mark.sequence);\n",
  replace: "",
  by: GENERATED,
};

export const DISK_MUTANTS: readonly Mutant[] = [
  {
    name: "disk: replaced data are removed before the settle is durable",
    file: `${STORAGE}/commit/key-writes.ts`,
    find: "await log.settleDurably(sequences)",
    replace: "null",
    ...DIRECTED,
  },
  {
    name: "disk: a settle waits for the next batch",
    file: `${STORAGE}/log/commit-log.ts`,
    find: "const SETTLE_AFTER_MS = 100;",
    replace: "const SETTLE_AFTER_MS = 60_000;",
    ...DIRECTED,
  },
  {
    name: "disk: an image is applied without a check",
    file: `${STORAGE}/commit/tree-writes.ts`,
    find: "steps.push(step.verifyRecord(image.recordOffset, image.sequence));",
    replace: "",
    ...DIRECTED,
  },
  {
    name: "disk: a checkpoint syncs through a new descriptor",
    file: `${STORAGE}/commit/drive-log.ts`,
    find: "segments.all[0]?.descriptor",
    replace: "",
    ...WRITEBACK,
  },
  {
    name: "disk: a log continues behind a batch that only the page cache has",
    file: `${STORAGE}/commit/drive-log.ts`,
    find: "await segments.rewriteEnd(end.segment, BATCH_BYTES)",
    replace: "0",
    ...WRITEBACK,
  },
  {
    name: "disk: a single drive does not report a short log",
    ...NO_END_MARK,
    test: "single drive is damaged after a kill",
    seeds: 3,
  },
  {
    name: "disk: a drive with a short log votes",
    ...NO_END_MARK,
    test: "bare quorum is damaged after a kill",
    seeds: 4,
  },
  {
    name: "disk: a truncated segment passes for a torn batch",
    file: `${STORAGE}/log/log-replay.ts`,
    find: "bytesOf(mark.segment) < mark.segmentBytes",
    replace: "false",
    by: GENERATED,
    test: "single drive is damaged after a power failure",
    seeds: 8,
  },
  {
    name: "disk: spelling: the cache keeps a name that the replay has removed",
    find: "!isHidden && one.op === Op.place",
    replace: "false",
    ...RESPELLED,
  },
  {
    name: "disk: spelling: an empty parent outlasts the replay",
    find: "one.op === Op.rmdirUp",
    replace: "false",
    ...RESPELLED,
  },
  {
    name: "disk: spelling: a checkpoint frees a record that a request is copying",
    file: `${STORAGE}/commit/apply-log.ts`,
    find: 'const tree = this.treeLock.take("")',
    replace: 'const tree = this.treeLock.take("other")',
    by: "test/sim/storage/apply-races.test.ts",
    test: "still copying",
  },
  {
    name: "disk: syncfs is trusted on every file system",
    find: " && types.every((type) => LOCAL_TYPES.has(type))",
    replace: "",
    ...UNCOVERED,
  },
  {
    name: "disk: syncfs is trusted if the log is on another file system",
    find: " && devices.size === 1",
    replace: "",
    ...UNCOVERED,
  },
  {
    name: "disk: the fsync of a directory is trusted on FUSE",
    find: "if (mayHaveFuse) await this.syncMachine(MACHINE_SYNC_MS);",
    replace: "",
    ...UNCOVERED,
  },
  {
    name: "disk: a key's folder is taken to be on the drive's file system",
    find: "await folders.includeForeign(results);",
    replace: "",
    ...UNCOVERED,
    file: `${STORAGE}/commit/tree-writes.ts`,
  },
  {
    name: "disk: tmp is cleared before a killed process's moves are durable",
    find: "driveSync.includeRenameInto(files.objectDirectory(move.key));",
    replace: "",
    ...UNCOVERED,
    file: `${STORAGE}/commit/log-recovery.ts`,
  },
];
