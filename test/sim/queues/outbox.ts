/**
 * The outbox of replication: the worker, its handler and the targetState that ship. The rows of the key index are a
 * list, and the sending of one key is the world's. test/sim/sites/stuck-queues.slow.ts has the whole of it, with fewer
 * items.
 */
import { spyOn } from "bun:test";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { Loops } from "#base/observe/loops.ts";
import { RemoteError } from "#base/remote/errors.ts";
import type { Clock } from "#base/sys/clock.ts";
import * as delivery from "#features/replication/delivery.ts";
import { OutboxHandler } from "#features/replication/queue-handlers.ts";
import { QueueWorker } from "#features/replication/queue-worker.ts";
import { ServerSlots, TargetState } from "#features/replication/target-state.ts";
import * as index from "#store/erasure/list/outbox-queues.ts";
import { type QueueEntry, queuePosition } from "#store/storage/xl-meta/outbox-queue.ts";
import { type Queue, type Subject, silentLog, type World } from "./subject.ts";

const PAGE_ROWS = 250;
const ARN = "arn";
const ENDPOINT = {
  origin: "http://target",
  region: "",
  credentials: { accessKey: "a", secretKey: "s", sessionToken: "" },
};
const VERSIONED = Buffer.from("<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
const REFUSAL = new RemoteError("Refused", "500", {
  refusal: { status: 500, s3Code: "InternalError", headers: new Map() },
});

/** Its spies stay until the test restores them. */
export const OUTBOX: Subject = {
  name: "the outbox of replication",
  retries: true,
  isDurable: true,
  fixedBytes: 5 * 1024 * 1024, // 4,096 entries with a backoff
  install(world) {
    const rows: (QueueEntry & { readonly key: string })[] = [];
    serveRows(world, rows);
    spyOn(delivery, "deliverKey").mockImplementation(async ({ key, targetState, isFirstAttempt }) => {
      try {
        await world.take(key);
      } catch {
        await targetState.isTransient(REFUSAL, key, isFirstAttempt);
        return "retry";
      }
      targetState.succeeded();
      return "progress";
    });

    return (clock) => {
      const queue = startWorker(clock);
      const add = (key: string): void => {
        const position = queuePosition({ dueNs: BigInt(rows.length), versionId: "null", key });
        rows.push({ key, position, bytes: 1 });
        queue.add(key);
      };
      return { ...queue, add };
    };
  },
};

/** The time of a row is its index. */
function serveRows(world: World, rows: readonly (QueueEntry & { readonly key: string })[]): void {
  spyOn(index, "readQueue").mockImplementation((_sets, _name, after) => {
    const entries: QueueEntry[] = [];
    for (let at = after === "" ? 0 : Number.parseInt(after, 10) + 1; entries.length < PAGE_ROWS; at++) {
      const row = rows[at];
      if (row === undefined) break;
      if (!world.done.has(row.key)) entries.push(row);
    }
    return Promise.resolve({ entries, next: entries[PAGE_ROWS - 1]?.position ?? null, isComplete: true });
  });
}

/** Its `add` only wakes the worker. */
function startWorker(clock: Clock): Queue {
  const stopper = new AbortController();
  const stopping = stopper.signal;
  const log = silentLog(clock);
  const transport = () => Promise.resolve({ status: 200, headers: new Map(), body: sourceOf(VERSIONED) });
  const target = { arn: ARN, bucket: "copy", endpoint: ENDPOINT } as never;
  const targetState = new TargetState("bucket", target, new ServerSlots(), {
    transport,
    clock,
    log,
    stopping,
    share: () => 1,
  });

  const objects = { clock, buckets: { get: () => ({ name: "bucket" }) } };
  const ruleCache = { lacksRuleFor: () => false, rules: () => [{ arn: ARN, isEnabled: true }] };
  const deps = { objects, ruleCache, log, targetStates: { of: () => new Map([[ARN, targetState]]) } } as never;
  const handler = new OutboxHandler({ bucket: "bucket", state: "pending", arn: ARN }, deps);
  const lanes = { use: () => ({ [Symbol.dispose]() {} }), leaseFor: () => stopping } as never;

  const root = { targetState, worker: null as QueueWorker | null, running: Promise.resolve() };
  const loops = new Loops(clock, log);
  const wake = (): void => {
    root.worker?.wake();
    if (root.worker !== null) return;

    const worker: QueueWorker = new QueueWorker("", handler, {
      pools: { activeSets: [] },
      lanes,
      clock,
      loops,
      stopping,
      onEnd() {
        root.worker = null;
        root.running = worker.stop();
      },
      onFailure(error) {
        throw error;
      },
    });
    root.worker = worker;
    worker.start();
  };
  wake();

  const stop = (): Promise<void> => {
    stopper.abort();
    return root.worker?.stop() ?? root.running;
  };
  return { root, add: wake, stop };
}
