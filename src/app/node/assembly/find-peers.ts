/** Builds a node's view of its peers from the options. */

import { EndpointsError, type PoolLayout } from "#app/config/endpoints.ts";
import { type NodeEndpoints, nodeEndpoints } from "#app/config/node-endpoints.ts";
import { reachableHost } from "#app/config/option-values.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { checkStorageClasses } from "#app/config/storage-class.ts";
import { BUILD } from "#app/config/version.ts";
import { NativeRecordCiphers } from "#base/codec/record-cipher.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { OwnProcesses } from "#store/cluster/cluster.ts";
import type { NodeFacts } from "#store/cluster/hello.ts";
import { type ClusterKeys, clusterKey, ProcessKey } from "#store/cluster/proof.ts";
import type { Facilities } from "../facilities/facilities.ts";
import type { WorkerPosition } from "../runtime/messages.ts";
import { groupSecret } from "../runtime/supervisor-channel.ts";
import { PeerNodes } from "../store/peer-nodes.ts";
import { wantedPools } from "../store/store-shape.ts";

/**
 * Creates the PeerNodes through which this process reaches other nodes and processes. Returns null if this process owns
 * all drives. `connected` is called when a peer connects or starts serving more drives. Throws EndpointsError if the
 * URL scheme and the TLS setup differ.
 */
export async function peerNodesOf(
  options: ServerOptions,
  layouts: readonly PoolLayout[],
  facilities: Facilities,
  connected: () => void,
): Promise<PeerNodes | null> {
  const cluster = nodeEndpoints(
    layouts.flatMap((layout) => layout.endpoints),
    options.address.port,
  );
  const { clock, rng, log, certificates, threads, runtime } = facilities;
  const own = runtime.worker && ownProcesses(runtime.worker.place);
  if (cluster === null && own === undefined) return null;

  const nodes = cluster ?? singleNode(options, facilities);
  if (nodes.isTls !== (certificates !== null)) {
    throw new EndpointsError(
      "BadEndpoints",
      nodes.isTls
        ? "the endpoints use https, but this node has no certificate: see --certs-dir"
        : "the endpoints use http, but this node has a certificate: use https, or remove it from --certs-dir",
    );
  }

  return new PeerNodes({
    clock,
    rng,
    log,
    connected,
    stop: runtime.stop,
    layouts,
    endpoints: nodes,
    hosts: nodes.hosts,
    own,
    ownName: cluster === null ? (nodes.hosts[0]?.name ?? null) : options.node,
    keys: cluster === null && own !== undefined ? own.keys : await keysOf(options),
    build: BUILD,
    processKey: new ProcessKey(rng),
    ciphers: new NativeRecordCiphers(threads.codec),
    links: { native: threads.links, allowsClear: options.trustedNetwork, rootOf: nodes.pathOf },
    hostOfDrive: (endpoint) => nodes.hostOf(endpoint).name,
    spareBuffers: new SpareBuffers(facilities.budget.spareBytes),
    traffic: { sentBytes: 0, receivedBytes: 0 },
    facts: factsOf(options, layouts, nodes),
    trust: nodes.isTls ? facilities.trust : null,
  });
}

function ownProcesses(place: WorkerPosition): OwnProcesses {
  const { index, ports, group } = place;
  return { index, ports, group, keys: [{ bytes: groupSecret(place, "handshake"), isOfRoot: false }] };
}

/** Describes a single node with several processes as a cluster of one host. */
function singleNode({ address }: ServerOptions, { runtime, certificates }: Facilities): NodeEndpoints {
  const host = { name: `${reachableHost(address)}:${address.port}`, ...address };
  return { isTls: certificates !== null, hosts: [host], hostOf: () => host, pathOf: runtime.absolute };
}

async function keysOf({ clusterSecret, rootUser, rootPassword }: ServerOptions): Promise<ClusterKeys> {
  const ofRoot = `${rootUser}:${rootPassword}`;
  const [secret, old] = clusterSecret ?? [ofRoot];
  const first = await clusterKey(secret, secret === ofRoot);
  return old === undefined ? [first] : [first, await clusterKey(old, old === ofRoot)];
}

export function factsOf(
  options: ServerOptions,
  layouts: readonly PoolLayout[],
  { hosts, hostOf }: NodeEndpoints,
): Pick<NodeFacts, "pools" | "settings"> {
  checkStorageClasses(wantedPools(layouts), { standard: options.standardClass, reduced: options.reducedClass });

  const named = wantedPools(layouts).map(({ argument }) => argument);
  const masterKey = options.kesKeyName ?? options.vaultKeyName ?? options.kmsSecretKey?.split(":")[0] ?? "none";
  return {
    pools: layouts.map(({ argument, endpoints, setSize, resize }) => ({
      drives: endpoints.length,
      setSize: resize?.isSource === true ? 0 : setSize,
      argument,
      hosts: [...new Set(endpoints.map((endpoint) => hosts.indexOf(hostOf(endpoint))))],
      need: "unknown",
    })),
    settings: new Map([
      ["drives", named.join(" ")],
      // As configured: the parities depend on the pools, and those differ during a rolling restart.
      ["storage classes", `${options.standardClass || "default"}, reduced ${options.reducedClass || "default"}`],
      ["region", options.region],
      ["master key", masterKey],
      ["trusted network", options.trustedNetwork ? "on" : "off"],
      // Only the names: the values may be secrets.
      ["identity providers", [...options.identityEnvironment.keys()].sort().join(" ") || "none"],
    ]),
  };
}
