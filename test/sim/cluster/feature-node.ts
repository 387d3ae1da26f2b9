/** A Node on a simulated process, for tests that open single features. `sites/deployment.ts` builds a whole one. */
import { Stops } from "../../../src/core/stops.ts";
import type { Node } from "../../../src/feature/node.ts";
import { Observers } from "../../../src/observe/live/observers.ts";
import { Metrics } from "../../../src/observe/metrics/metrics.ts";
import { Queues } from "../../../src/observe/status/queues.ts";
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
