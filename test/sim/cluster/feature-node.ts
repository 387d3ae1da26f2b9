/** A Node on a simulated process, for tests that open single features. `sites/deployment.ts` builds a whole one. */
import { Stops } from "#base/core/stops.ts";
import { Observers } from "#base/observe/live/observers.ts";
import { Metrics } from "#base/observe/metrics/metrics.ts";
import { Queues } from "#base/observe/status/queues.ts";
import type { Node } from "#features/node.ts";
import type { NodeProcess } from "./simulated-cluster.ts";

/** It has the store and the registries. `more` has what else the feature needs. */
export function featureNodeOf({ store, clock }: NodeProcess, more: Partial<Node>): Node {
  const { pools, peers, register, loops } = store;
  const node: Partial<Node> = {
    deploymentId: pools.options.deploymentId,
    clock,
    pools,
    peers,
    register,
    loops,
    queues: new Queues(),
    metrics: new Metrics({ server: "" }),
    observers: new Observers(clock),
    stops: new Stops(),
    ...more,
  };
  return node as Node;
}
