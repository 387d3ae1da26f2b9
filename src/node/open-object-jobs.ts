/** Builds the background jobs that change objects: tiers, lifecycle and batch jobs. */

import { BatchJobs } from "../batch/batch-jobs.ts";
import { gatewayHeaders } from "../http/forwarded.ts";
import type { IamStore } from "../iam/iam-store.ts";
import { Lifecycle } from "../lifecycle/lifecycle.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { Log } from "../observe/log.ts";
import { fetchTransport, type Transport } from "../sys/net/transport.ts";
import { Tiers } from "../tiers/tiers.ts";
import type { Maintenance } from "./maintenance.ts";
import type { OpenedAccess } from "./open-access.ts";
import type { OpenedStore } from "./store/open-store.ts";

export interface ObjectJobsOptions {
  readonly store: OpenedStore;
  readonly objects: ObjectContext;
  readonly maintenance: Maintenance;
  readonly identities: { readonly iam: IamStore };
  readonly access: OpenedAccess;
  readonly gatewayToken: string;
  readonly log: Log;
  readonly transport: Transport;
  /** The URL of this node, once it listens. */
  readonly origin: () => string;
}

/** The jobs start with the maintenance. */
export function openObjectJobs(parts: ObjectJobsOptions) {
  const { store, objects, maintenance, identities, log, transport, origin } = parts;
  const { iam } = identities;
  const { pools, register, queueBudget } = store;
  const shared = { objects, pools, register, jobs: maintenance.jobs, log, transport };
  const tiers = new Tiers({
    ...shared,
    cluster: store,
    queueBytes: queueBudget.tierBytes,
    surveyBytes: queueBudget.tierSurveyBytes,
  });
  const lifecycle = new Lifecycle({ ...shared, store, recentKeyBytes: queueBudget.recentKeyBytes });
  tiers.work.failures.shareWith(store.peers);
  const batch = new BatchJobs({
    ...shared,
    loops: store.loops,
    documents: iam.options.documents,
    own: {
      origin,
      transport: fetchTransport("own port"),
      headersFor: ({ address, isTls }) => gatewayHeaders(parts.gatewayToken, address, isTls),
    },
    findOwner: (accessKey) => iam.find(accessKey ?? iam.options.root.accessKey),
    rightsOf: parts.access.rightsOf,
    destinations: parts.access.destinations,
  });
  return { tiers, lifecycle, batch };
}
