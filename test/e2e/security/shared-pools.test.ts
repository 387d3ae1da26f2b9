/**
 * Every pool in the source has a row in the table of shared resources, which names the test that attacks it, or no
 * client can hold it. Whoever adds a pool must say here which it is.
 */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const POOL = /(?:\b(\w+)(?: =|:) )?\bnew (?:Semaphore|BlockPool|\w+Shares|TurnBudget|ClientQueue)\b/g;

/** The beginning of a row → its pools. */
const ROWS: Readonly<Record<string, readonly string[]>> = {
  "connections to the S3 port": ["base/http/shared-limits.ts connections", "base/http/tls-acceptor.ts unnamed"],
  "event loop time for reading": ["base/http/server.ts budget", "base/http/server.ts sending"],
  "event loop time for evaluating": ["domain/iam/policy/policy-turns.ts waiting", "base/sys/shared-turns.ts waiting"],
  "buffers of reads": [
    "app/node/store/assemble-store.ts blocks",
    "app/node/store/assemble-store.ts readBlocks",
    "domain/object/context/transforms.ts readBlocks",
    "domain/object/context/transforms.ts writeBlocks",
    "base/core/memory/slow-senders.ts gathering",
  ],
  decoders: ["domain/object/context/transforms.ts unpackBlocks"],
  "footers and pages": ["domain/object/context/transforms.ts parquetMemory"],
  "pages of listings": ["domain/object/context/transforms.ts listingMemory"],
  "reads of an upload's parts": ["domain/object/context/transforms.ts partReads"],
  "held bodies": ["signed", "unsigned", "unread"].map((name) => `base/http/shared-limits.ts ${name}`),
  "uploads in progress": ["base/http/shared-limits.ts signedBodies", "base/http/shared-limits.ts unsignedBodies"],
  "reads from tiers": ["domain/object/context/transforms.ts tierReadBlocks"],
  "lookups of read-through": ["features/replication/read-through.ts lookups"],
  "zip downloads": ["domain/object/context/transforms.ts zipMemory"],
  "batch jobs": ["features/batch/batch-jobs.ts creating"],
  "SFTP connections before": ["api/sftp/ssh/admission.ts byNetwork", "api/sftp/ssh/admission.ts handshakes"],
  "SFTP connections |": ["api/sftp/ssh/admission.ts byUser"],
  "SFTP uploads": ["api/sftp/child.ts shares"],
  "downloads of restores": ["domain/object/context/transforms.ts tierWorkBlocks"],
  "replication to one server": ["keys", "versionsOfKeys", "largeBodies", "largeBodies", "queues"].map(
    (name) => `features/replication/target-state.ts ${name}`,
  ),
  "key derivations": ["domain/iam/password-envelope.ts slots"],
};

/** Parts of the pools above. */
const PARTS = [
  "base/core/semaphore.ts waiting",
  "base/core/memory/block-pool.ts budget",
  "base/http/turn-budget.ts waiting",
];

/** Background work takes these, or a step that waits only for drives, nodes or a server that the operator has named. */
const OF_THE_SERVER = [
  "store/cluster/remote-drive.ts linkSlots",
  "store/cluster/remote-drive.ts window",
  "base/codec/pool.ts keptFiles",
  "store/move/move-jobs.ts streams",
  "store/move/move-pacer.ts queue",
  "store/move/mover.ts files",
  "store/move/mover.ts roomLock",
  "base/remote/copy/version-copy.ts unnamed",
  "features/replication/replicator.ts cleanupSlots",
  "store/storage/files/drive-files.ts listings",
  "store/storage/files/native-link.ts dialled",
  "store/storage/files/native-link.ts served",
  "base/sys/net/http-client.ts slots",
];

const textOf = (path: string): string => readFileSync(join(ROOT, path), "utf8");

test("every pool is accounted for", () => {
  const found = [...new Bun.Glob("**/*.ts").scanSync(join(ROOT, "src"))].flatMap((file) =>
    [...textOf(`src/${file}`).matchAll(POOL)].map(([, name = "unnamed"]) => `${file} ${name}`),
  );
  expect(found.sort()).toEqual([...Object.values(ROWS).flat(), ...PARTS, ...OF_THE_SERVER].sort());
});

test.each(Object.keys(ROWS))("the table has a row for %p, with a test", (beginning) => {
  const rows = textOf("docs/internals/scheduling.md").split("\n");
  const tests = rows.find((row) => row.startsWith(`| ${beginning}`))?.match(/test\/[^`]+/g) ?? ["no row"];
  expect(tests.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test.each(OF_THE_SERVER)("%s is not taken for a client", (pool) => {
  expect(textOf(`src/${pool.split(" ")[0]}`)).not.toMatch(/[aA]cquire\([^)]*client/);
});
