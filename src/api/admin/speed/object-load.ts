/**
 * The object speed test on one node: writes objects, reads them, and deletes them. It calls the object layer directly,
 * because an HTTP client in this process would compete with the server for its one JavaScript thread.
 */
import { NO_LOCK } from "#domain/bucket/object-lock.ts";
import type { ObjectContext } from "#domain/object/context/context.ts";
import type { Caller, ObjectBody } from "#domain/object/context/types.ts";
import { deleteObject } from "#domain/object/delete-object.ts";
import { openObject } from "#domain/object/get-object.ts";
import { putObject } from "#domain/object/put-object.ts";
import type { Phase, SpeedResult, SpeedSpec } from "./speed-tests.ts";

const CHUNK_BYTES = 1024 * 1024;
const LATENCIES_MAX = 10_000;

type ObjectSpec = Extract<SpeedSpec, { kind: "object" }>;
/** Runs a worker's nth operation. Resolves with the monotonic time of the first byte read, if any. */
type Operation = (worker: number, n: number) => Promise<number | undefined>;

/**
 * Runs this node's part of the object speed test. `node` keeps the keys of the nodes apart. Each worker overwrites its
 * keys once it has written `keysEach`. Throws the error of a failed write or read.
 */
export async function measureObjects(
  ctx: ObjectContext,
  spec: ObjectSpec,
  node: number,
  signal: AbortSignal,
): Promise<SpeedResult> {
  const { bucket, sizeBytes, keysEach } = spec;
  const by: Caller = { accessKey: null, signal };

  const chunk = new Uint8Array(CHUNK_BYTES);
  ctx.rng.fill(chunk);

  const written = new Array<number>(spec.workers).fill(0);
  const keyOf = (worker: number, n: number): string => `${node}/${worker}/${n}`;
  const plain = { metadata: new Map(), tagging: "", storageClass: "STANDARD", lock: NO_LOCK, conditions: {} };

  try {
    const put = await runPhase(ctx, spec, signal, async (worker, n) => {
      written[worker] = Math.min(keysEach, n + 1);
      await putObject(ctx, { ...plain, bucket, key: keyOf(worker, n % keysEach), by, body: bodyOf(chunk, sizeBytes) });
      return undefined;
    });

    const get = await runPhase(ctx, spec, signal, async (worker, n) => {
      await using object = await openObject(ctx, {
        bucket,
        key: keyOf(worker, n % (written[worker] ?? 1)),
        conditions: {},
      });

      let firstByteMs: number | undefined;
      const write = (): Promise<void> => {
        firstByteMs ??= ctx.clock.elapsedMs();
        return Promise.resolve();
      };
      await object.stream({ write }, 0, sizeBytes);
      return firstByteMs;
    });

    return { objects: { put, get } };
  } finally {
    const cleanup = {
      bucket,
      by: { ...by, signal: new AbortController().signal },
      bypassGovernance: false,
      conditions: {},
    };
    await allWorkers(spec, async (worker) => {
      for (let n = 0; n < (written[worker] ?? 0); n++) await deleteObject(ctx, { ...cleanup, key: keyOf(worker, n) });
    });
  }
}

async function runPhase(
  { clock }: ObjectContext,
  spec: ObjectSpec,
  signal: AbortSignal,
  operation: Operation,
): Promise<Phase> {
  const latenciesMs: number[] = [];
  const firstBytesMs: number[] = [];
  const beganMs = clock.elapsedMs();
  let done = 0;

  await allWorkers(spec, async (worker) => {
    for (let n = 0; n === 0 || clock.elapsedMs() - beganMs < spec.durationMs; n++) {
      // Reads from memory never wait, and would starve clients and heartbeats.
      await clock.yieldNow();
      signal.throwIfAborted();

      const startedMs = clock.elapsedMs();
      const firstByteMs = await operation(worker, n);

      const slot = done % LATENCIES_MAX;
      done++;
      latenciesMs[slot] = clock.elapsedMs() - startedMs;
      if (firstByteMs !== undefined) firstBytesMs[slot] = firstByteMs - startedMs;
    }
  });

  return { objectsPerSecond: (1000 * done) / (clock.elapsedMs() - beganMs), latenciesMs, firstBytesMs };
}

/** Runs the workers concurrently. Waits for all workers before it throws, so that no write follows the cleanup. */
async function allWorkers({ workers }: ObjectSpec, work: (worker: number) => Promise<void>): Promise<void> {
  const outcomes = await Promise.allSettled(Array.from({ length: workers }, (_, worker) => work(worker)));
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}

function bodyOf(chunk: Uint8Array, sizeBytes: number): ObjectBody {
  let left = sizeBytes;
  const next = (): Promise<Uint8Array | null> => {
    const piece = chunk.subarray(0, left);
    left -= piece.length;
    return Promise.resolve(piece.length === 0 ? null : piece);
  };
  return { next, sizeBytes, digests: 0, declares: null, verify: () => undefined, checksum: () => null };
}
