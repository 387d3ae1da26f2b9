/** Bugs in the detection of a damaged or stale key index (ADR 0007). Each mutant removes one check. */
import type { Mutant } from "./mutants.ts";

const DAMAGE = { by: "test/sim/storage/index-damage.slow.ts", seeds: 2 };
const CHECKPOINTS = "src/base/sys/sqlite-checkpoints.ts";
const DRIVE_INDEX = "src/store/storage/index/drive-index.ts";

export const INDEX_MUTANTS: readonly Mutant[] = [
  {
    name: "index: the reader does not verify page checksums",
    file: "src/base/sys/sqlite-tables.ts",
    find: '"read", cached.layer)',
    replace: '"read", "unix-excl")',
    ...DAMAGE,
    test: "after a flipped bit",
  },
  {
    name: "index: any WAL fits any database",
    file: CHECKPOINTS,
    find: "!endsAtCheckpoint && !followsCheckpoint",
    replace: "false",
    ...DAMAGE,
    test: "after an older copy",
  },
  {
    name: "index: an interrupted checkpoint needs no WAL",
    file: CHECKPOINTS,
    find: 'state !== "complete" && this.walPages() === 0',
    replace: "false",
    ...DAMAGE,
    test: "after a missing file",
  },
  {
    name: "index: a checkpoint begins without a label",
    file: CHECKPOINTS,
    find: 'this.writeLabel(id, "partial");',
    replace: "",
    ...DAMAGE,
    test: "after a missing file",
  },
  {
    name: "index: the position is not compared with the log after a clean stop",
    file: DRIVE_INDEX,
    find: "if (!lacksChanges) {",
    replace: 'if (!lacksChanges || note.includes("clean")) {',
    ...DAMAGE,
    test: "an earlier clean stop",
  },
  {
    name: "index: a clean note fits any copy of the index",
    file: DRIVE_INDEX,
    find: 'state === "open" ? text',
    replace: "true ? text",
    ...DAMAGE,
    test: "an earlier clean stop",
  },
  {
    name: "index: a change that arrives as the writing ends is not written",
    file: "src/store/storage/index/key-index.ts",
    find: "    this.done();\n  }\n",
    replace: "    await Promise.resolve();\n    this.done();\n  }\n",
    by: "test/unit/store/storage/key-index.test.ts",
    test: "just as the writing ends",
  },
];
