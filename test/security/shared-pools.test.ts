/**
 * Every pool in the source has a row in the table of shared resources, which names the test that attacks it, or no
 * client can hold it. Whoever adds a pool must say here which it is.
 */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "../..");
const POOL = /(?:\b(\w+)(?: =|:) )?\bnew (?:Semaphore|BlockPool|\w+Shares|TurnBudget|ClientQueue)\b/g;

/** The beginning of a row → its pools. */
const ROWS: Readonly<Record<string, readonly string[]>> = {
  "connections to the S3 port": ["http/server.ts shares", "http/tls-acceptor.ts shares"],
  "time of the thread": ["http/server.ts budget", "http/server.ts sending"],
  "buffers of reads": [
    "node/store/assemble-store.ts blocks",
    "node/store/assemble-store.ts readBlocks",
    "object/context/transforms.ts readBlocks",
    "object/context/transforms.ts writeBlocks",
    "core/memory/slow-senders.ts gathering",
  ],
  decoders: ["object/context/transforms.ts unpackBlocks"],
  "footers and pages": ["object/context/transforms.ts parquetMemory"],
  "held bodies": ["http/server.ts signed", "http/server.ts unsigned", "http/server.ts unread"],
  "reads from tiers": ["object/context/transforms.ts tierReadBlocks"],
  "lookups of read-through": ["replication/read-through.ts lookups"],
  "zip downloads": ["object/context/transforms.ts zipMemory"],
  "batch jobs": ["batch/batch-jobs.ts creating"],
  "SFTP connections before": ["sftp/ssh/admission.ts byNetwork", "sftp/ssh/admission.ts handshakes"],
  "SFTP connections |": ["sftp/ssh/admission.ts byUser"],
  "SFTP uploads": ["sftp/child.ts shares"],
  "downloads of restores": ["object/context/transforms.ts tierWorkBlocks"],
  "replication to one server": ["keys", "versionsOfKeys", "largeBodies", "largeBodies", "queues"].map(
    (name) => `replication/replication-link.ts ${name}`,
  ),
  "key derivations": ["iam/password-envelope.ts slots"],
};

/** Parts of the pools above. */
const PARTS = ["core/semaphore.ts waiting", "core/memory/block-pool.ts budget", "http/turn-budget.ts waiting"];

/** Background work takes these, or a step that waits only for drives, nodes or a server that the operator has named. */
const OF_THE_SERVER = [
  "cluster/remote-drive.ts linkSlots",
  "cluster/remote-drive.ts window",
  "codec/pool.ts keptFiles",
  "move/move-jobs.ts streams",
  "move/move-pacer.ts queue",
  "move/mover.ts files",
  "move/mover.ts roomTurn",
  "remote/copy/version-copy.ts unnamed",
  "replication/replicator.ts cleanupSlots",
  "storage/files/drive-files.ts listings",
  "storage/files/native-link.ts dialled",
  "storage/files/native-link.ts served",
  "sys/net/http-client.ts slots",
];

const textOf = (path: string): string => readFileSync(join(ROOT, path), "utf8");

test("every pool is accounted for", () => {
  const found = [...new Bun.Glob("**/*.ts").scanSync(join(ROOT, "src"))].flatMap((file) =>
    [...textOf(`src/${file}`).matchAll(POOL)].map(([, name = "unnamed"]) => `${file} ${name}`),
  );
  expect(found.sort()).toEqual([...Object.values(ROWS).flat(), ...PARTS, ...OF_THE_SERVER].sort());
});

test.each(Object.keys(ROWS))("the table has a row for %p, with a test", (beginning) => {
  const rows = textOf("docs/security.md").split("\n");
  const tests = rows.find((row) => row.startsWith(`| ${beginning}`))?.match(/test\/[^`]+/g) ?? ["no row"];
  expect(tests.filter((path) => !existsSync(join(ROOT, path)))).toEqual([]);
});

test.each(OF_THE_SERVER)("%s is not taken for a client", (pool) => {
  expect(textOf(`src/${pool.split(" ")[0]}`)).not.toMatch(/[aA]cquire\([^)]*client/);
});
