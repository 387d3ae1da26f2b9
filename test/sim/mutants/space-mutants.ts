/** Bugs in the rule of a full drive (ADR 0062). Each takes away one of its parts. */
import type { Mutant } from "./mutants.ts";

const by = "test/sim/faults/full-drives.slow.ts";
const RULE = "src/store/storage/space/space-rule.ts";

export const SPACE_MUTANTS: readonly Mutant[] = [
  {
    name: "space: shards are appended without a claim",
    file: "src/store/storage/files/direct-writer.ts",
    find: "this.deps.claiming(bytes.length, write)",
    replace: "write()",
    by,
    test: "never meet ENOSPC",
  },
  {
    name: "space: drives of one file system count apart",
    file: "src/store/storage/slot/use-drive.ts",
    find: "ledger: syncs.ledgerOf(device),",
    replace: "",
    by,
    test: "never meet ENOSPC",
  },
  {
    name: "space: delete markers take the last blocks",
    file: RULE,
    find: 'return growthBytes > 0 && !precedesRemoval(change) ? "metadata" : "removal";',
    replace: 'return "removal";',
    by,
    test: "hints leave the space",
  },
  {
    name: "space: nothing is kept for an oversized key",
    file: RULE,
    find: " + LARGE_META_COPIES * oversizedBytes",
    replace: "",
    by,
    test: "larger than the reserve",
  },
  {
    name: "space: a commit never gives way to those in doubt",
    file: "src/store/storage/commit/drive-log.ts",
    find: "overlay.oldest()?.doubt != null",
    replace: "false",
    by: "test/unit/store/storage/busy-log.test.ts",
    test: "in-doubt writes fill the log",
  },
  {
    name: "space: a write in doubt pins the images after it",
    file: "src/store/storage/commit/apply-log.ts",
    find: " + images.fileBytesWithout(overlay.doubts())",
    replace: "",
    by,
    test: "stays in doubt",
  },
];
