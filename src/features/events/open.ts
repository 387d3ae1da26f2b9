/** Opens bucket notifications. */
import { HASH_BYTES } from "#base/codec/bitrot.ts";
import { REAL_QUEUE_DIRS } from "#base/sys/targets/queue-dir.ts";
import type { TargetType } from "#base/sys/targets/target-types.ts";
import type { Node } from "#features/node.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { messageOfEvent } from "./event.ts";
import { hasHappened } from "./has-happened.ts";
import { addEventMetrics } from "./metrics.ts";
import { Notifier } from "./notifier.ts";
import { Targets } from "./targets.ts";

/** Opens bucket notifications. Changes are journaled from now on, and delivery begins. */
export async function openEvents(
  node: Node,
  config: ConfigStore,
  budget: { readonly eventLaneBytes: number },
  types: readonly TargetType[],
): Promise<Notifier> {
  const { objects, codec } = node;
  const deployment = { id: node.deploymentId, region: objects.region, hostId: node.hostId };

  const targets = new Targets({
    config,
    types,
    store: node.pools,
    peers: node.peers,
    trust: node.trust,
    clock: objects.clock,
    time: objects.time,
    rng: node.rng,
    log: node.log,
    loops: node.loops,
    queueDirs: REAL_QUEUE_DIRS,
    laneBytes: budget.eventLaneBytes,
    messageOf: (event) => messageOfEvent(event, deployment),
    hasHappened: (intent) => hasHappened(node.pools, intent),
    decompress: (block) => codec.decodeS2Block(block),
    hash(data) {
      const digest = new Uint8Array(HASH_BYTES);
      codec.hash(data, digest);
      return digest;
    },
  });

  const origin = `${node.scheme}://${node.endpoint}`;
  const notifier = new Notifier({ targets, feeds: node.observers.feeds, clock: objects.clock, deployment, origin });
  objects.hooks.useEvents(notifier);

  addEventMetrics(node.metrics, () => notifier.facts());
  node.queues.add(() => notifier.queueFacts());
  node.stops.add("targets", () => targets.stop());

  await notifier.targets.start();
  return notifier;
}
