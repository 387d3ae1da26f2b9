/** Opens batch jobs. */

import { gatewayHeaders } from "#base/http/forwarded.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import type { IamStore } from "#domain/iam/iam-store.ts";
import type { Node } from "#features/node.ts";
import { BatchJobs } from "./batch-jobs.ts";
import { addBatchMetrics } from "./metrics.ts";
import type { OwnerDeps } from "./owner.ts";

export function openBatch(node: Node, iam: IamStore, rightsOf: OwnerDeps["rightsOf"]): BatchJobs {
  const batch = new BatchJobs({
    objects: node.objects,
    register: node.register,
    documents: node.documents,
    jobs: node.jobs,
    loops: node.loops,
    log: node.log,
    transport: node.transport,
    destinations: node.destinations,
    own: {
      origin: node.url,
      transport: fetchTransport("own port"),
      headersFor: ({ address, isTls, connection }) => gatewayHeaders(node.gatewayToken, address, isTls, connection),
    },
    findOwner: (accessKey) => iam.find(accessKey ?? iam.options.root.accessKey),
    rightsOf,
  });

  addBatchMetrics(node.metrics, () => batch.facts());
  node.stops.add("before drain", () => batch.stop());
  return batch;
}
