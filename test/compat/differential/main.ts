/**
 * The differential test (ADR 0055): `make test SUITE=differential`. Sends the same requests to sherd and to MinIO, and
 * fails for every difference that known-differences.ts does not explain. Each seed runs every case once, in an order,
 * on buckets and with keys of its own. SEED is the first seed, SEEDS their number; ONLY picks cases by a regular
 * expression; VERBOSE=1 prints the known differences, too. `starts.ts` also starts both with generated settings.
 */

import { Chance } from "../../fuzz/fuzz.ts";
import { MINIO, startMinio } from "../../support/minio.ts";
import { startServer } from "../../support/server.ts";
import { ACCESS_CASES } from "./access-cases.ts";
import { ADMIN_CASES } from "./admin-cases.ts";
import { BUCKET_CASES } from "./bucket-cases.ts";
import { compiled, KNOWN_DIFFERENCES } from "./known-differences.ts";
import { OBJECT_CASES } from "./object-cases.ts";
import { widenedRights } from "./rights-matrix.ts";
import { BUCKET_KINDS, type Case, Diverged, type Request, Sequence } from "./sequence.ts";
import { SETTINGS, type Server } from "./servers.ts";
import { failedStarts } from "./starts.ts";

const CASES_PER_SEQUENCE = 12;
const { SEED, SEEDS, ONLY, VERBOSE } = process.env;
const CASES = [...OBJECT_CASES, ...BUCKET_CASES, ...ACCESS_CASES, ...ADMIN_CASES].filter(({ name }) =>
  new RegExp(ONLY ?? "").test(name),
);

const PATTERNS = KNOWN_DIFFERENCES.flatMap((row) =>
  row.patterns.map((text) => ({ row, text, pattern: compiled(text) })),
);

class Run {
  requests = 0;
  /** Differences without a row, and where each was first seen. */
  readonly unexplained = new Map<string, string>();
  readonly explained = new Set<string>();
  readonly usedPatterns = new Set<string>();

  constructor(private readonly servers: { readonly sherd: Server; readonly minio: Server }) {}

  async seed(seed: number): Promise<void> {
    const chance = new Chance(2 * seed); // the generator treats an even seed and its successor as the same
    const deck = CASES.map((one) => ({ one, rank: chance.below(2 ** 30) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ one }) => one);
    for (let count = 0; deck.length > 0; count++) {
      const kind = deck[0]?.needs ?? chance.pick(BUCKET_KINDS);
      const bucket = `s${seed}-${count}`;
      const report = (difference: string, request: Request): boolean =>
        this.report(
          difference,
          `seed ${seed}, ${kind} bucket: ${request.method} ${request.path.slice(0, 60)}?${request.query?.slice(0, 60) ?? ""}`,
        );
      const sequence = new Sequence({ ...this.servers, chance, report }, bucket, kind);
      await play(sequence, deck);
      this.requests += sequence.requests;
    }
  }

  private report(difference: string, where: string): boolean {
    const known = PATTERNS.find(({ pattern }) => pattern.test(difference));
    if (known === undefined) {
      if (!this.unexplained.has(difference)) this.unexplained.set(difference, where);
      return true;
    }
    this.explained.add(difference);
    this.usedPatterns.add(known.text);
    return known.row.diverges !== true;
  }
}

/** Takes cases that fit the sequence's bucket from the deck, and runs them. */
async function play(sequence: Sequence, deck: Case[]): Promise<void> {
  await sequence.begin();
  try {
    for (let i = 0; i < CASES_PER_SEQUENCE; i++) {
      const at = deck.findIndex(({ needs }) => needs === undefined || needs === sequence.kind);
      if (at < 0) break;
      await deck.splice(at, 1)[0]?.run(sequence);
    }
    await sequence.send("ListObjectVersions", { method: "GET", path: sequence.path, query: "versions" });
  } catch (error) {
    if (!(error instanceof Diverged)) throw error;
  }
}

if (MINIO === null) {
  console.error("The differential test needs MinIO's server: put `minio` on the PATH, or name it with MINIO=FILE.");
  console.error("conda-forge has it as the package minio-server.");
  process.exit(2);
}
console.log(Bun.spawnSync([MINIO, "--version"]).stdout.toString().split("\n")[0]);
await using stack = new AsyncDisposableStack();
const sherd = stack.adopt(await startServer(SETTINGS), (server) => server.stop());
const minio = stack.use(await startMinio({ env: SETTINGS }));
const run = new Run({ sherd, minio });
const [first, seeds] = [Number(SEED || 1), Number(SEEDS || (SEED ? 1 : 3))];
for (let seed = first; seed < first + seeds; seed++) await run.seed(seed);

// No row of the known differences excuses a wider right.
if (new RegExp(ONLY ?? "").test("rights")) {
  const { lines, requests } = await widenedRights(sherd, minio);
  for (const line of lines) run.unexplained.set(line, "the matrix of rights");
  run.requests += requests;
}

if (new RegExp(ONLY ?? "").test("starts")) {
  for (const line of await failedStarts(MINIO, new Chance(2 * first))) run.unexplained.set(line, `seed ${first}`);
}

if (VERBOSE === "1") for (const difference of [...run.explained].sort()) console.log(`known: ${difference}`);
for (const [difference, where] of [...run.unexplained].sort()) console.log(`${difference}\n    ${where}`);
for (const { text } of PATTERNS) if (!ONLY && !run.usedPatterns.has(text)) console.log(`not seen in this run: ${text}`);
console.log(
  `${CASES.length} cases, ${run.requests} requests to each server; a difference reads "field: sherd | MinIO"`,
);
console.log(`${run.usedPatterns.size} passed, ${run.unexplained.size} failed, 0 skipped`);
process.exitCode = run.unexplained.size > 0 ? 1 : 0;
