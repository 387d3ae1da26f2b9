/**
 * SpeedTests runs one measurement on all nodes at once. The coordinator polls each node, and the first poll starts the
 * test there. A test that is no longer polled is cancelled, so it ends with its client or its coordinator.
 */
import { z } from "zod";
import { messageOf } from "#base/core/message-of.ts";
import { PEER_TOPIC, type Peer, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import type { Clock } from "#base/sys/clock.ts";

const POLL_MS = 200;
const LEASE_MS = 5_000;

const KIB = 2 ** 10;
const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** The ranges of a speed test's parameters, which size its buffers and loops. They apply to clients and to peers. */
export const SPEED_RANGES = {
  blockBytes: { min: 4 * KIB, max: 64 * MIB },
  fileBytes: { min: 4 * KIB, max: 1024 * GIB },
  sizeBytes: { min: 1, max: 5 * GIB },
  workers: { min: 1, max: 256 },
  /** The maximum bounds the time that the cleanup takes. */
  keysEach: { min: 1, max: 1_000 },
} as const;
export const DURATION_MS_MAX = 600_000;

const count = z.number().nonnegative();
const text = z.string();
const durationMs = count.max(DURATION_MS_MAX);

function integerIn({ min, max }: { readonly min: number; readonly max: number }): z.ZodInt {
  return z.int().min(min).max(max);
}

const SPEC = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("drive"),
    blockBytes: integerIn(SPEED_RANGES.blockBytes),
    fileBytes: integerIn(SPEED_RANGES.fileBytes),
    isSerial: z.boolean(),
  }),
  z.object({ kind: z.literal("net"), durationMs }),
  z.object({
    kind: z.literal("object"),
    bucket: text,
    sizeBytes: integerIn(SPEED_RANGES.sizeBytes),
    workers: integerIn(SPEED_RANGES.workers),
    keysEach: integerIn(SPEED_RANGES.keysEach),
    durationMs,
  }),
]);
export type SpeedSpec = z.infer<typeof SPEC>;

/** `latenciesMs` is a sample of the operations. */
const PHASE = z.object({ objectsPerSecond: count, latenciesMs: z.array(count), firstBytesMs: z.array(count) });
export type Phase = z.infer<typeof PHASE>;

/** Rates are in bytes per second. */
const RESULT = z
  .object({
    error: text,
    drives: z.array(z.object({ path: text, write: count, read: count, error: text.optional() })),
    net: z.object({ sent: count, received: count }),
    objects: z.object({ put: PHASE, get: PHASE }),
  })
  .partial();
export type SpeedResult = z.infer<typeof RESULT>;

const POLL = new RpcTopic(PEER_TOPIC.speedTest, {
  request: z.object({ id: text, spec: SPEC, cancel: z.boolean() }),
  response: z.object({ result: RESULT.nullable() }),
});

export interface SpeedTestsOptions {
  readonly peers: Peers;
  readonly clock: Clock;
  /** Runs a test on this node. */
  readonly measure: (spec: SpeedSpec, signal: AbortSignal) => Promise<SpeedResult>;
  /** Makes the shutdown wait for a test, which must then end soon. */
  readonly track: (work: Promise<void>) => void;
  readonly isStopping: () => boolean;
}

interface Running {
  readonly id: string;
  /** A cancellation sets it to minus infinity, which ends the lease. */
  polledMs: number;
  result: SpeedResult | null;
}

export class SpeedTests {
  private current: Running | null = null;

  constructor(private readonly options: SpeedTestsOptions) {
    POLL.handle(options.peers, (poll) => ({ result: this.poll(poll) }));
  }

  /**
   * Returns the results by node name, this node's first. A node that fails has a result with `error`. A cancelled
   * test is still polled until every node has cleaned up.
   */
  async run(
    ownName: string,
    id: string,
    spec: SpeedSpec,
    isCancelled: () => boolean,
  ): Promise<ReadonlyMap<string, SpeedResult>> {
    const { peers, clock } = this.options;
    const resultOf = async (peer: Peer | null): Promise<SpeedResult> => {
      let respondedMs = clock.elapsedMs();
      for (;;) {
        const poll = { id, spec, cancel: isCancelled() || this.options.isStopping() };
        const response = peer === null ? { result: this.poll(poll) } : await POLL.call(peer, poll);
        if (response?.result != null) return response.result;

        if (response !== null) {
          respondedMs = clock.elapsedMs();
        } else if (peer?.isConnected !== true || clock.elapsedMs() - respondedMs > LEASE_MS) {
          return { error: "the node did not respond" };
        }
        await clock.sleep(POLL_MS);
      }
    };

    const nodes = [null, ...peers.others];
    const results = await Promise.all(
      nodes.map(async (peer) => [peer?.name ?? ownName, await resultOf(peer)] as const),
    );

    const byNode = new Map<string, SpeedResult>();
    for (const [name, result] of results) byNode.set(name, added(byNode.get(name) ?? {}, result));
    return byNode;
  }

  private poll({ id, spec, cancel }: z.infer<typeof POLL.schemas.request>): SpeedResult | null {
    const { clock, isStopping } = this.options;
    if (this.current?.id !== id) {
      if (isStopping()) return { error: "the node is stopping" };
      if (this.current?.result === null) return { error: "another speed test is running" };
      this.current = { id, polledMs: clock.elapsedMs(), result: null };
      this.options.track(this.execute(this.current, spec));
    }

    this.current.polledMs = cancel ? Number.NEGATIVE_INFINITY : clock.elapsedMs();
    return this.current.result;
  }

  private async execute(running: Running, spec: SpeedSpec): Promise<void> {
    const { clock, measure, isStopping } = this.options;
    const controller = new AbortController();
    const watch = (): void => {
      const isAbandoned = isStopping() || clock.elapsedMs() - running.polledMs > LEASE_MS;
      if (isAbandoned) controller.abort(new Error("the test was cancelled"));
      else if (running.result === null) clock.after(POLL_MS, watch);
    };

    watch();
    running.result = await measure(spec, controller.signal).catch((error: unknown) => ({ error: messageOf(error) }));
  }
}

/** Adds up the results of two processes of one node. */
function added(a: SpeedResult, b: SpeedResult): SpeedResult {
  const phase = (x: Phase, y: Phase): Phase => ({
    objectsPerSecond: x.objectsPerSecond + y.objectsPerSecond,
    latenciesMs: [...x.latenciesMs, ...y.latenciesMs],
    firstBytesMs: [...x.firstBytesMs, ...y.firstBytesMs],
  });

  const sum = { ...a, ...b };
  if (a.drives && b.drives) sum.drives = [...a.drives, ...b.drives];
  if (a.net && b.net) sum.net = { sent: a.net.sent + b.net.sent, received: a.net.received + b.net.received };
  if (a.objects && b.objects) {
    sum.objects = { put: phase(a.objects.put, b.objects.put), get: phase(a.objects.get, b.objects.get) };
  }
  return sum;
}
