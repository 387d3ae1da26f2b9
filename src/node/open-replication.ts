/** Builds bucket replication and site replication, which supplies rules to it. */

import type { JobTable } from "../jobs/job-table.ts";
import type { ObjectContext } from "../object/context/context.ts";
import type { Log } from "../observe/log.ts";
import { Replicator } from "../replication/replicator.ts";
import { SiteReplication } from "../sites/site-replication.ts";
import type { Transport } from "../sys/net/transport.ts";
import type { OpenedIdentities } from "./open-identities.ts";
import type { OpenedStore } from "./store/open-store.ts";

export interface OpenedReplication {
  readonly replicator: Replicator;
  readonly sites: SiteReplication;
  start(): void;
  stop(): Promise<void>;
}

/** Commits are marked for replication from now on. Nothing is sent before `start`. */
export async function openReplication(
  store: OpenedStore,
  objects: ObjectContext,
  { iam, envelope }: OpenedIdentities,
  { jobs, log, transport }: { readonly jobs: JobTable; readonly log: Log; readonly transport: Transport },
): Promise<OpenedReplication> {
  const replicator = new Replicator({ ...store, objects, jobs, log, transport });
  const sites = new SiteReplication({ id: store.pools.options.deploymentId, iam, envelope, replicator });
  await sites.open();
  return {
    replicator,
    sites,
    start() {
      replicator.start();
      sites.start();
    },
    async stop() {
      await Promise.all([sites.stop(), replicator.stop()]);
    },
  };
}
