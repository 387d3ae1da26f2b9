/** Queries each drive for its state of some keys, as a node would. Unlike a GET, this triggers no read repair. */

import type { UpgradeTarget } from "#base/http/upgrade.ts";
import { type DialOptions, isSilence } from "#store/cluster/node-connections.ts";
import { clusterKey } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { XlMeta } from "#store/storage/xl-meta/xl-meta.ts";
import { decodeVersion } from "#store/storage/xl-meta/xl-meta-version.ts";
import { dialNode } from "../../support/dial-node.ts";
import type { NodeProcesses } from "../../support/node-processes.ts";
import { SECRET, USER } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";
import { peerOptions } from "../../unit/store/cluster/peer-options.ts";

const CENSUS_SECRET = "the secret of the census";
/**
 * Among themselves the nodes use the default secret. The second one admits this inspector, which is not a cluster host.
 */
export const CLUSTER_SECRETS = `${USER}:${SECRET},${CENSUS_SECRET}`;
const keys = [await clusterKey(CENSUS_SECRET)] as const;

/** By path (`/bucket/key`): what each drive of these nodes holds, as text. "" = nothing; "!" marks a defect. */
export async function census(
  nodes: NodeProcesses,
  numbers: readonly number[],
  paths: Iterable<string>,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const options = peerOptions(keys);
  using open = new DisposableStack();
  const drives: Drive[] = [];
  for (const number of numbers) {
    const own: Drive[] = [];
    for (let process = 0, processes = 1; process < processes; process++) {
      const remote = open.adopt(new RemoteNode(options), (one) => one.close());
      const target = { host: nodes.hostOf(number), port: nodes.port, trust: null };
      await connect(remote, target, { ...options, process, processes });
      processes = remote.facts.processes;
      own.push(...remote.drives);
    }
    if (own.length < nodes.foldersOf(number).length) throw new Error(`node ${number} hides a drive`);
    drives.push(...own.sort((a, b) => a.endpoint.localeCompare(b.endpoint)));
  }
  const found = new Map<string, readonly string[]>();
  for (const path of paths) found.set(path, await Promise.all(drives.map((drive) => heldBy(drive, path))));
  return found;
}

/** A busy node misses the timeout of a handshake, so this dials again, as its peers do. */
async function connect(remote: RemoteNode, target: UpgradeTarget, options: DialOptions): Promise<void> {
  await waitFor(`a connection to ${target.host}`, async () => {
    const dialled = await dialNode(remote, target, options);
    if (!dialled.ok && !isSilence(dialled.error)) throw dialled.error;
    return dialled.ok;
  });
}

async function heldBy(drive: Drive, path: string): Promise<string> {
  const [, bucket = "", ...rest] = path.split("/");
  const key = { bucket, path: rest.join("/") };
  const state = await drive.read(key);
  if (!state.ok) return `!${state.error.code}`;
  if (state.value.prev !== null) return "!in doubt";
  if (state.value.isRebuilding === true) return "!not rebuilt";
  if (state.value.meta === null) return "";
  const meta = XlMeta.decode(state.value.meta);
  const words: unknown[] = [];
  for (const { header, body } of meta.versions) {
    const version = decodeVersion(body);
    const inline = meta.inlineData(header.versionId)?.length ?? 0;
    words.push(header.modTime, inline);
    if (version.type !== 1 || version.sizeBytes === 0 || inline > 0) continue;
    for (const part of version.partNumbers) {
      const size = await drive.shardSize({ ...key, dataDir: version.dataDir, part });
      words.push((size.ok ? size.value : null) ?? "!no shard");
    }
  }
  return words.join(" ");
}
