/**
 * Several nodes create, remove and fill one bucket concurrently. The history is linearizable, and an acknowledged
 * object exists as long as its bucket. Nodes are partitioned, frozen and killed meanwhile, and in-flight messages
 * arrive late.
 */
import { expect, test } from "bun:test";
import { loadCodec } from "#base/codec/native.ts";
import { QuorumError } from "#base/core/quorum-error.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { CommitHooks } from "#domain/object/context/commit-hooks.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import { ObjectError } from "#domain/object/context/errors.ts";
import { VersionWrite } from "#domain/object/write-version.ts";
import { seedsToRun } from "../../support/seeded.ts";
import { hasOrder } from "../linearizable.ts";
import { listRequest, NO_SIGNAL } from "../simulated-store.ts";
import { type FaultName, Trouble } from "./faults.ts";
import { type NodeProcess, SimulatedCluster } from "./simulated-cluster.ts";

const codec = loadCodec();
const FOUR = { nodes: 4, drivesEach: 1, parity: 2, inlineBytesMax: 4096, hasMaintenance: false } as const;
const FAULTS: readonly FaultName[] = ["reset", "cut", "deaf", "alone", "freeze", "kill", "clock", "slow"];
const RUN_MS_MAX = 3_600_000;
const name = "raced";

type Kind = "make" | "remove" | "put" | "list";
interface Operation {
  readonly kind: Kind;
  readonly key: string;
  readonly node: number;
  readonly start: number;
  end: number;
  /** "none": no such bucket. "there": it exists. "full": it is not empty. */
  outcome: "ok" | "none" | "there" | "full" | "failed" | "unknown";
  seen: string;
}

/** What is in the bucket, in order. */
type State = string;
const NO_BUCKET: State = "no bucket";

/** The state after an operation; null = it cannot have happened in this one. */
function after({ kind, key, outcome, seen }: Operation, state: State): State | null {
  const isThere = state !== NO_BUCKET;
  if (outcome === "none" || !isThere) {
    if (outcome === "none") return isThere ? null : state;
    return kind === "make" && outcome !== "there" ? "" : null;
  }
  switch (kind) {
    case "make":
      return outcome === "ok" ? null : state;
    case "remove":
      if (outcome === "full") return state === "" ? null : state;
      return state === "" ? NO_BUCKET : null;
    case "put":
      return [...state.split(" ").filter((one) => one !== ""), key].sort().join(" ");
    case "list":
      return seen === state ? state : null;
  }
}

class Run {
  readonly history: Operation[] = [];

  constructor(readonly all: SimulatedCluster) {}

  async operation(kind: Kind, key: string, node = 1 + Math.floor(this.all.rng.next() * FOUR.nodes)): Promise<void> {
    const { time } = this.all;
    const { process } = this.all.node(node);
    if (process === null) return;
    const op: Operation = { kind, key, node, start: time.now, end: Infinity, outcome: "unknown", seen: "" };
    this.history.push(op);
    try {
      const ended = process.ended.then(() => "unknown" as const);
      op.outcome = await Promise.race([this.perform(op, process), ended]);
    } catch (error) {
      if (error instanceof ObjectError && error.code === "NoSuchBucket") op.outcome = "none";
      else if (!(error instanceof QuorumError)) throw error;
      // A bucket may be made or removed in part.
      else if (error.code !== "OutcomeUnknown" && (kind === "put" || kind === "list")) op.outcome = "failed";
    }
    if (op.outcome !== "unknown") op.end = time.now;
  }

  private async perform(op: Operation, process: NodeProcess): Promise<Operation["outcome"]> {
    const { catalog, store } = process;
    if (op.kind === "make") return (await catalog.create(name)) ? "ok" : "there";
    if (op.kind === "remove") {
      const end = await catalog.remove(name);
      return end === "gone" ? "ok" : end === "missing" ? "none" : "full";
    }
    const bucket = await catalog.get(name);
    if (bucket === null) return "none";
    if (op.kind === "put") return await this.put(op.key, bucket, process);
    const { entries } = await store.pools.list({ ...listRequest({}), bucket: name });
    op.seen = entries.map(({ key }) => key).join(" ");
    return "ok";
  }

  private async put(key: string, bucket: Bucket, { store, catalog }: NodeProcess): Promise<"ok"> {
    await using staged = await store.pools.stage({
      bucket: name,
      key,
      body: sourceOf(Buffer.from(key)),
      sizeBytes: key.length,
      digests: 1,
      storageClass: "STANDARD",
      inline: "unversioned",
      signal: NO_SIGNAL,
    });
    const ctx = { store: store.pools, buckets: catalog, hooks: new CommitHooks() } as unknown as ObjectContext;
    const target = { bucket: name, key, by: { accessKey: "root", signal: NO_SIGNAL } };
    const put = { kind: "put", versionId: "null", staged, metaUsr: new Map(), metaSys: new Map() } as const;
    await new VersionWrite(ctx, bucket, target).commit("none", () => put);
    return "ok";
  }
}

async function race(seed: number): Promise<string> {
  const all = await SimulatedCluster.start(codec, seed, { ...FOUR, hasKeyLocks: seed % 4 >= 2 });
  const run = new Run(all);
  const pause = (ms: number): Promise<void> =>
    new Promise((resolve) => void all.time.after(all.rng.next() * ms, resolve));
  const client = async (number: number): Promise<void> => {
    for (let i = 0; i < 4; i++) {
      const kinds = ["make", "remove", "remove", "put", "put"] as const;
      await run.operation(kinds[Math.floor(all.rng.next() * kinds.length)] as Kind, `${number}.${i}`);
      await pause(20);
    }
  };
  await all.time.finish(run.operation("make", ""));
  const trouble = new Trouble(all, seed % 2 === 0 ? FAULTS : ["reset"], 1 + (seed % 3));
  const troubled = trouble.run(60);
  await all.time.finish(Promise.all([1, 2, 3].map(client)), RUN_MS_MAX);
  await all.time.finish(Promise.all([trouble.stop(), troubled]), RUN_MS_MAX);
  await all.time.pass(30_000);
  await all.time.finish(run.operation("list", ""));
  const reported = run.history.filter(({ outcome }) => outcome !== "failed");
  const isValid = reported.at(-1)?.outcome !== "unknown" && hasOrder<Operation, State>(reported, NO_BUCKET, after);
  return isValid ? "" : `seed ${seed}:\n${run.history.map(wordsOf).join("\n")}`;
}

function wordsOf({ start, end, node, kind, key, outcome, seen }: Operation): string {
  return `${start.toFixed(1)}-${end.toFixed(1)} ms node ${node}: ${kind} ${key} ${outcome} ${seen}`;
}

test("a bucket that several nodes create, remove and fill concurrently is linearizable", async () => {
  for (const seed of seedsToRun(8)) expect(await race(seed)).toBe("");
});

/** A bucket that exists. Node 1 begins `first`, and node 2 does `between` when node 1 has made its first `step`. */
async function interleaved(
  step: "removeBucket" | "changeDocument",
  first: (run: Run) => Promise<unknown>,
  between: Kind,
): Promise<string[]> {
  const all = await SimulatedCluster.start(codec, 1, FOUR);
  const run = new Run(all);
  await all.time.finish(run.operation("make", "", 3));
  const { pools } = all.store(1);
  const plain = pools[step].bind(pools) as (...given: unknown[]) => Promise<unknown>;
  const paused = async (...given: unknown[]): Promise<unknown> => {
    Object.assign(pools, { [step]: plain });
    const answer = await plain(...given);
    await all.node(1).clock.sleep(50);
    await run.operation(between, "k", 2);
    return answer;
  };
  Object.assign(pools, { [step]: paused });
  await all.time.finish(first(run));
  await all.time.finish(run.operation("list", "", 4));
  return run.history.map(({ kind, outcome }) => `${kind} ${outcome}`);
}

test("a write into a bucket whose directories are just removed makes the removal fail", async () => {
  const reported = await interleaved("removeBucket", (run) => run.operation("remove", "", 1), "put");
  expect(reported).toEqual(["make ok", "remove full", "put ok", "list ok"]);
});

test("directories that are made after the removal of their bucket do not bring it back", async () => {
  const keep = ({ all }: Run): Promise<unknown> => (all.node(1).process as NodeProcess).catalog.keep(name);
  expect(await interleaved("changeDocument", keep, "remove")).toEqual(["make ok", "remove ok", "list none"]);
});
