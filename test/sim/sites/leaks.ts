/** Finds what a site at rest still stores without an owner. Unlike the oracle, it reads the drives. */
import { remoteDataOf } from "#domain/object/context/remote-data.ts";
import { hasOutstanding } from "#features/replication/status-edits.ts";
import { JOURNAL_FOLDERS } from "#features/tiers/journal.ts";
import type { Deployment } from "./deployment.ts";
import { BUCKET } from "./site.ts";
import type { TierHost } from "./tier-host.ts";

/** Uploads are not checked: the scanner removes stale ones only after more uptime than a run has. */
const SHARD = new RegExp(`^${BUCKET}/.*/part\\.\\d+$`);

/** One line for each tombstone, mark, shard, tier object and record of the tier journal that nothing needs. */
export async function leaksOf(site: Deployment, keys: readonly string[], tier: TierHost): Promise<string[]> {
  const leaks: string[] = [];
  const dataDirs = new Set<string>();
  const remotes = new Set<string>();

  for (const key of keys)
    for (const version of await site.entries(key)) {
      if (version.isPurged) leaks.push(`tombstone ${key}?${version.versionId}`);
      if (hasOutstanding(version)) leaks.push(`mark of ${key}?${version.versionId}`);

      const remote = remoteDataOf(version);
      if (remote === null) dataDirs.add(`${BUCKET}/${key}/${version.dataDir}/`);
      else remotes.add(`${site.name}/${remote.name}`);
    }

  const { targets, tombstones } = await site.do(site.server.replicator.status.lag(null));
  if (targets.length + tombstones > 0) leaks.push("entries of the outbox");

  for (const [name] of tier.objectsOf(site)) if (!remotes.has(name)) leaks.push(`tier object ${name}`);
  for (const folder of JOURNAL_FOLDERS) leaks.push(...(await site.do(site.parts.store.pools.listDocuments(folder))));

  for (const node of site.cluster.nodes) {
    await site.do(site.cluster.store(node.number).flush());
    for (const drive of node.endpoints)
      for (const path of node.disk.tree(drive))
        if (SHARD.test(path) && !dataDirs.has(path.replace(/part\.\d+$/, ""))) leaks.push(`shard ${drive}/${path}`);
  }
  return leaks;
}
