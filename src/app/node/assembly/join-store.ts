/** Opens the store for a server: with its peers, and with its port bound before anything is written to a drive. */
import { EndpointsError } from "#app/config/endpoints.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { Emitter } from "#base/core/emitter.ts";
import { type StopCause, Stops } from "#base/core/stops.ts";
import { type Facilities, openFacilities } from "../facilities/facilities.ts";
import { checkArguments } from "../preflight/check-arguments.ts";
import { withoutUsedOverrides } from "../preflight/overrides.ts";
import { freePort } from "../runtime/free-port.ts";
import type { Runtime } from "../runtime/runtime.ts";
import { isOfCluster, lockDrives, type OpenedStore, openLocked, shapeOfNode } from "../store/open-store.ts";
import type { PeerNodes } from "../store/peer-nodes.ts";
import type { JoinedStore } from "./build-node.ts";
import { peerNodesOf } from "./find-peers.ts";
import type { HttpServers } from "./http-servers.ts";
import { adoptRetiredHints } from "./retired-hints.ts";
import { type ServerListener, serverListenerOf } from "./server-listener.ts";

/**
 * Opens the store. `inEffect` in the result is `options` without the overrides that an earlier start has used. Throws
 * an OperatingError for locked or unusable drives, or an address that cannot be bound.
 */
export async function joinStore(
  options: ServerOptions,
  endpoints: readonly string[],
  facilities: Facilities,
  servers: HttpServers,
): Promise<{ readonly joined: JoinedStore; readonly listener: ServerListener; readonly inEffect: ServerOptions }> {
  const { runtime, threads, stops } = facilities;

  const shape = await shapeOfNode(options, endpoints, runtime, threads.native);
  if (options.readOnly && isOfCluster(shape)) {
    throw new EndpointsError(
      "BadEndpoints",
      "--read-only serves local drives: mount those of all nodes on one machine",
    );
  }

  const reconnects = new Emitter();
  const peerNodes = await peerNodesOf(options, shape.layouts, facilities, () => reconnects.emit());
  if (peerNodes !== null) addClusterStops(peerNodes, stops);

  // Nodes find each other, and themselves, on the S3 port.
  const listener = serverListenerOf(options, facilities, peerNodes, servers);
  await peerNodes?.find();
  facilities.log.quietWhile(() => peerNodes?.cluster.isSettling === true);

  const drives = await lockDrives(shape, runtime, { threads, peerNodes });
  stops.add("process", () => drives.owners.releaseAll());
  await checkArguments(options, endpoints, drives, runtime);
  const port = listener.bind();

  const inEffect = await withoutUsedOverrides(options, drives, runtime);
  const store = await openLocked(inEffect, drives, runtime);
  stops.add("store", (cause) => closeStore(store, runtime, cause));
  if (runtime.worker !== undefined) requireCaseSensitive(store);
  reconnects.listen(() => store.reconnects.emit());
  await adoptRetiredHints(store);

  const scheme = facilities.certificates === null ? "http" : "https";
  return { joined: { store, peerNodes, scheme, port }, listener, inEffect };
}

/**
 * Refuses case-insensitive drives on a node with several processes, by throwing EndpointsError. SpellingGuard would see
 * only the writes of the process that owns the drive.
 */
function requireCaseSensitive({ sets }: OpenedStore): void {
  const slot = sets.flatMap(({ slots }) => slots).find(({ drive }) => drive?.spellings != null);
  if (slot === undefined) return;

  throw new EndpointsError(
    "BadEndpoints",
    `${slot.endpoint} ignores the case of names, so only one process can serve it. Start with --processes 1`,
  );
}

function addClusterStops({ cluster }: PeerNodes, stops: Stops): void {
  // A start that fails is a failure, which the peers should report.
  stops.add("announcement", (cause) => (cause === "shutdown" ? cluster.announceStop() : undefined));
  stops.add("process", () => cluster.stop());
}

async function closeStore(store: OpenedStore, { worker }: Runtime, cause: StopCause): Promise<void> {
  // The other workers are not stopping when this one fails to start, so it would wait for them for ever.
  if (worker === undefined || cause === "failed start") return await store.close();

  // The workers of a node use each other's drives: first for their requests and jobs, then to close their stores.
  await worker.supervisor.barrier();
  await store.close(() => worker.supervisor.barrier());
}

/** Validates the settings, and opens and closes the store of a single node, as a start would. Throws like it. */
export async function checkStore(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<void> {
  const stops = new Stops();
  try {
    const { threads } = await openFacilities(options, runtime, stops);
    const shape = await shapeOfNode(options, endpoints, runtime, threads.native);
    if (isOfCluster(shape)) return;

    const drives = await lockDrives(shape, runtime, { threads, peerNodes: null });
    stops.add("process", () => drives.owners.releaseAll());
    await checkArguments(options, endpoints, drives, runtime);
    await freePort(options.address, threads.codec, runtime.clock);

    const inEffect = await withoutUsedOverrides(options, drives, runtime);
    const store = await openLocked(inEffect, drives, runtime);
    stops.add("store", () => store.close());
    requireCaseSensitive(store);
  } finally {
    await stops.run("shutdown");
  }
}
