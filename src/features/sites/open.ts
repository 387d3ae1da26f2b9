/** Opens site replication, which supplies rules to bucket replication. */

import type { IamStore } from "#domain/iam/iam-store.ts";
import type { Node } from "#features/node.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import { addSiteMetrics } from "./metrics.ts";
import { SiteReplication } from "./site-replication.ts";

/** Reads the list of sites. No site is contacted before the node serves. */
export async function openSites(
  node: Node,
  iam: IamStore,
  replicator: Replicator,
  hasAccounts: () => boolean,
): Promise<SiteReplication> {
  const sites = new SiteReplication({
    id: node.deploymentId,
    iam,
    replicator,
    hasAccounts,
    objects: node.objects,
    pools: node.pools,
    documents: node.documents,
    register: node.register,
    peers: node.peers,
    envelope: node.envelope,
    transport: node.transport,
    clock: node.clock,
    rng: node.rng,
    log: node.log,
    loops: node.loops,
  });

  addSiteMetrics(node.metrics, () => sites.facts());
  node.working.listen(() => sites.start());
  node.stops.add("services", () => sites.stop());

  await sites.open();
  return sites;
}
