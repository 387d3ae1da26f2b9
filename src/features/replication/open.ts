/** Opens the sending side of bucket replication. */
import type { Node } from "#features/node.ts";
import { addComparisons } from "./comparison/comparison-job.ts";
import { addReplicationMetrics } from "./metrics.ts";
import { Replicator } from "./replicator.ts";

/** Opens bucket replication. Commits are marked for replication from now on. Nothing is sent before the node serves. */
export function openReplication(node: Node): Replicator {
  const { objects } = node;
  const replicator = new Replicator({
    objects,
    pools: node.pools,
    nodesOf: node.nodesOf,
    register: node.register,
    peers: node.peers,
    nodeLocks: node.nodeLocks,
    transport: node.transport,
    jobs: node.jobs,
    log: node.log,
    loops: node.loops,
  });
  addComparisons(replicator, node.jobs);

  addReplicationMetrics(node.metrics, {
    facts: (ofAllNodes) => replicator.status.facts(ofAllNodes),
    hasOtherSites: () => objects.hooks.hasOtherSites(),
  });
  node.existingBuckets.listen((names) => replicator.keepBuckets(names));
  node.working.listen(() => replicator.start());
  node.stops.add("services", () => replicator.stop());
  return replicator;
}
