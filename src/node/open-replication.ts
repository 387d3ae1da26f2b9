/** Builds bucket replication and site replication, which supplies rules to it. */
import type { ObjectContext } from "../object/context/context.ts";
import type { Log } from "../observe/log.ts";
import { Replicator } from "../replication/replicator.ts";
import { SiteReplication } from "../sites/site-replication.ts";
import { fetchTransport } from "../sys/net/transport.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import type { OpenedIdentities } from "./open-identities.ts";
import type { OpenedStore } from "./open-store.ts";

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
  { log, trust }: { readonly log: Log; readonly trust: TrustStore },
): Promise<OpenedReplication> {
  const replicator = new Replicator({ ...store, objects, log, transport: fetchTransport(trust) });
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
