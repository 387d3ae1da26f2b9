/** NodeSamples collects what only each node knows about itself: its drives, network, scanner, queues and loops. */
import { z } from "zod";
import { PEER_TOPIC, type Peers } from "#base/core/peers.ts";
import { RpcTopic } from "#base/core/rpc-topic.ts";
import { DISK, FINDING, INDEX_BUILD, QUEUE_KIND } from "#base/observe/status/status-summary.ts";
import type { Clock } from "#base/sys/clock.ts";

const count = z.number();
const text = z.string();
const COUNTERS = z.record(text, count);
const TIMED = z.object({ count, ms: count });

const PARTS = {
  /** Drives that are not in order. `advice` is "" if the reason includes it. */
  faults: z.array(
    z.object({
      driveId: text,
      reason: text,
      advice: text,
      disk: DISK.optional(),
      hasDamagedLog: z.boolean().optional(),
    }),
  ),
  details: z.array(z.object({ driveId: text, disk: DISK.optional(), errors: count, latencyMs: count.nullable() })),
  stuckQueues: z.array(
    z.object({
      kind: QUEUE_KIND.catch("unknown"),
      target: text,
      length: count,
      ageMs: count,
      failure: text.nullable(),
      stalledMs: count,
    }),
  ),
  stuckLoops: z.array(z.object({ name: text, forMs: count, failure: text.nullable() })),
  findings: z.array(FINDING),
  indexing: z.array(INDEX_BUILD),
  drives: z.array(z.object({ driveId: text, iostats: COUNTERS.nullable() })),
  net: z.object({ name: text, counters: COUNTERS }).nullable(),
  scanner: z.object({
    /** Since the start of the node. */
    totals: z.object({ objects: count, directories: count, versions: count, buckets: count, rounds: count }),
    lastMinute: z.object({ objects: TIMED, versions: TIMED }),
    /** The sets that this node scans. `position` is the last key visited, or "" between two passes. */
    sets: z.array(z.object({ round: count, startedMs: count, endedMs: z.array(count), position: text.nullable() })),
  }),
};

const SAMPLE = z.object(PARTS).partial();
export type NodeSample = z.infer<typeof SAMPLE>;
export type SamplePart = keyof typeof PARTS;

/** Measures each part on this node. */
export type Samplers = { readonly [Part in SamplePart]: () => Promise<NodeSample[Part]> | NodeSample[Part] };

const SAMPLE_RPC = new RpcTopic(PEER_TOPIC.sampleNode, {
  request: z.object({ parts: z.array(text) }),
  response: SAMPLE,
});

export class NodeSamples {
  constructor(
    private readonly peers: Peers,
    private readonly clock: Clock,
    private readonly samplers: Samplers,
  ) {
    SAMPLE_RPC.handle(peers, ({ parts }) => this.own(parts));
  }

  /** Returns the samples by node name, this node's first. Null stands for a node that did not respond in a second. */
  async collect(ownName: string, parts: readonly SamplePart[]): Promise<ReadonlyMap<string, NodeSample | null>> {
    const { others } = this.peers;
    const [own, responses] = await Promise.all([
      this.own(parts),
      SAMPLE_RPC.broadcast(others, { parts: [...parts] }, this.clock),
    ]);

    const byNode = new Map<string, NodeSample | null>([[ownName, own]]);
    for (const [i, { name }] of others.entries()) byNode.set(name, merged(byNode.get(name), responses[i]));
    return byNode;
  }

  private async own(parts: readonly string[]): Promise<NodeSample> {
    const wanted = Object.entries(this.samplers).filter(([part]) => parts.includes(part));
    return Object.fromEntries(await Promise.all(wanted.map(async ([part, sample]) => [part, await sample()])));
  }
}

/** Combines the samples of two processes of one node. They share the network interface, and only the first scans. */
function merged(a: NodeSample | null = null, b: NodeSample | null = null): NodeSample | null {
  if (a === null || b === null) return a ?? b;
  return {
    ...((b.scanner?.sets.length ?? 0) > 0 ? b : a),
    faults: a.faults?.concat(b.faults ?? []),
    details: a.details?.concat(b.details ?? []),
    stuckQueues: a.stuckQueues?.concat(b.stuckQueues ?? []),
    stuckLoops: a.stuckLoops?.concat(b.stuckLoops ?? []),
    findings: a.findings?.concat(b.findings ?? []),
    indexing: a.indexing?.concat(b.indexing ?? []),
    drives: a.drives?.concat(b.drives ?? []),
  };
}
