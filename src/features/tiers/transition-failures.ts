/**
 * TransitionFailures remembers which transitions fail, by bucket, for `sherd lifecycle status`. A lifecycle pass only
 * queues them, and any node may have queued one after a write. So each process keeps its own, and the status asks all.
 */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { FAILING_TRANSITIONS, type FailingTransitions } from "#base/responses/lifecycle.ts";
import type { Clock } from "#base/sys/clock.ts";
import type { KeyName } from "#domain/object/context/remote-data.ts";

/** A transition that still fails is tried again sooner. One that is not was moved by another node, or deleted. */
const FORGET_MS = 15 * 60_000;
/** Of one bucket. Only hashes of the keys are kept. */
const KEYS_MAX = 100;
/** Bounds a response between nodes. */
const BUCKETS_MAX = 1_000;
const MESSAGE_MAX = 300;

const REPORT = new RpcTopic(PEER_TOPIC.failingTransitions, {
  request: z.object({ bucket: z.string().nullable() }),
  response: z.array(FAILING_TRANSITIONS.extend({ bucket: z.string() })),
});
type Report = FailingTransitions & { readonly bucket: string };

/** Elapsed times. */
interface FailedKey {
  readonly dueMs: number;
  readonly failedMs: number;
}

export class TransitionFailures {
  private readonly buckets = new Map<string, { readonly keys: Map<number, FailedKey>; failure: string }>();

  constructor(
    private readonly clock: Clock,
    private readonly peers: Peers,
  ) {
    REPORT.handle(peers, ({ bucket }) => this.own(bucket).slice(0, BUCKETS_MAX));
  }

  /** Records a failed transition. `ageMs` is how long the version has been due. */
  failed({ bucket, key }: KeyName, ageMs: number, message: string): void {
    const nowMs = this.clock.elapsedMs();
    const failing = this.buckets.get(bucket) ?? { keys: new Map<number, FailedKey>(), failure: "" };
    this.buckets.set(bucket, failing);
    failing.failure = message.slice(0, MESSAGE_MAX);
    failing.keys.set(Bun.hash.crc32(key), { dueMs: nowMs - ageMs, failedMs: nowMs });

    if (failing.keys.size <= KEYS_MAX) return;
    this.forgetStale(bucket);
    const [youngest] = [...failing.keys].sort(([, a], [, b]) => b.dueMs - a.dueMs);
    if (youngest !== undefined && failing.keys.size > KEYS_MAX) failing.keys.delete(youngest[0]);
  }

  /** Forgets the failure of a key that has moved, or is not due any more. */
  settled({ bucket, key }: KeyName): void {
    const keys = this.buckets.get(bucket)?.keys;
    keys?.delete(Bun.hash.crc32(key));
    if (keys?.size === 0) this.buckets.delete(bucket);
  }

  /** Forgets the failures of all other buckets. */
  keepBuckets(names: ReadonlySet<string>): void {
    for (const name of this.buckets.keys()) if (!names.has(name)) this.buckets.delete(name);
  }

  /** Returns the failing transitions of all nodes, for one bucket or for all. Buckets without failures are absent. */
  async ofAllNodes(bucket: string | null): Promise<ReadonlyMap<string, FailingTransitions>> {
    const others = await REPORT.broadcast(this.peers.others, { bucket }, this.clock);

    const merged = new Map<string, FailingTransitions>();
    for (const report of [...this.own(bucket), ...others.flatMap((reports) => reports ?? [])]) {
      const known = merged.get(report.bucket) ?? report;
      // No sum, because two nodes may have queued the same key.
      const keys = Math.max(known.keys, report.keys);
      merged.set(report.bucket, { keys, ageMs: Math.max(known.ageMs, report.ageMs), failure: known.failure });
    }
    return merged;
  }

  private own(only: string | null): Report[] {
    const names = only === null ? [...this.buckets.keys()] : [only];
    return names.flatMap((bucket) => {
      this.forgetStale(bucket);
      const failing = this.buckets.get(bucket);
      if (failing === undefined) return [];

      const oldestMs = Math.min(...Array.from(failing.keys.values(), ({ dueMs }) => dueMs));
      return [{ bucket, keys: failing.keys.size, ageMs: this.clock.elapsedMs() - oldestMs, failure: failing.failure }];
    });
  }

  private forgetStale(bucket: string): void {
    const keys = this.buckets.get(bucket)?.keys;
    if (keys === undefined) return;

    const nowMs = this.clock.elapsedMs();
    for (const [hash, { failedMs }] of keys) if (nowMs - failedMs > FORGET_MS) keys.delete(hash);
    if (keys.size === 0) this.buckets.delete(bucket);
  }
}
