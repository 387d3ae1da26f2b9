/**
 * Starts a server: opens the store, builds the node on it, opens each feature with the node, and serves. Each part
 * registers its stop when it starts. `core/stops.ts` has the order in which they run.
 */

import { openSftp, startSftp } from "#api/sftp/open.ts";
import type { ServerOptions } from "#app/config/options.ts";
import { AssertionError } from "#base/core/assert.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Stops } from "#base/core/stops.ts";
import { type BuiltNode, buildNode } from "./assembly/build-node.ts";
import { HttpServers } from "./assembly/http-servers.ts";
import { joinStore } from "./assembly/join-store.ts";
import { servedStoreOf } from "./banner/banner.ts";
import { openHistory } from "./diagnostics/history.ts";
import { openFacilities } from "./facilities/facilities.ts";
import { openFeatures } from "./features/features.ts";
import { makeInitialBuckets } from "./initial-buckets.ts";
import { checkDescriptorLimit } from "./limits/descriptors.ts";
import { frontOf } from "./ports/front.ts";
import { openPorts } from "./ports/open-ports.ts";
import { recordOverrides } from "./preflight/overrides.ts";
import type { StopReason } from "./runtime/messages.ts";
import { isFirstProcess, type Runtime } from "./runtime/runtime.ts";
import type { ServedStore } from "./runtime/served-store.ts";
import { applyStoredSettings, followRootAccess } from "./takeover/stored-settings.ts";
import { startTakeoverNotice } from "./takeover/takeover-notice.ts";

export interface RunningSherd {
  readonly url: string;
  /** Null if the console is turned off or could not listen. */
  readonly consoleUrl: string | null;
  /**
   * Resolves when an administrator requests a restart or stop, when the node mistook itself for another host, when
   * another process has taken a drive despite its lock, or when the store is at a level that this build lacks.
   */
  readonly serviceRequested: Promise<StopReason>;
  /** Finishes the requests in flight and stops. Returns whether all of them finished before the drain timeout. */
  stop(): Promise<boolean>;
  /** Checks for renewed certificates immediately. */
  inspectCertificates(): void;
  /** Returns the facts for the banner. Call it only for a server that has one. */
  describe(): Promise<ServedStore>;
}

/**
 * Starts a node, and resolves once clients are served. Throws an OperatingError for invalid settings, locked or
 * unusable drives, or an address that cannot be bound. It has then stopped what it had started.
 */
export async function startServer(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
): Promise<RunningSherd> {
  const stops = new Stops();
  try {
    return await start(options, endpoints, runtime, stops);
  } catch (error) {
    // A stop writes to the drives, and after a failed assertion nothing in memory can be trusted.
    if (error instanceof AssertionError) throw error;

    await stops.run("failed start").catch((failure: unknown) => {
      runtime.log.error("cleanup after a failed start failed", { message: messageOf(failure) });
    });
    throw error;
  }
}

async function start(
  options: ServerOptions,
  endpoints: readonly string[],
  runtime: Runtime,
  stops: Stops,
): Promise<RunningSherd> {
  // Whatever can fail for a wrong setting comes before the drives are touched.
  const facilities = await openFacilities(options, runtime, stops);
  const sftp = await startSftp(facilities, options);
  if (isFirstProcess(runtime)) checkDescriptorLimit(options, facilities.log);

  const servers = new HttpServers(options, facilities);
  const { joined, listener, inEffect } = await joinStore(options, endpoints, facilities, servers);
  const settings = await applyStoredSettings(inEffect, facilities, joined.store);
  const node = buildNode(settings.options, facilities, joined);

  const features = await openFeatures(node);
  if (settings.refusal !== null) throw settings.refusal;

  const { identities, config, tiers } = features;
  await followRootAccess(inEffect, facilities, node.store, config);
  if (sftp !== null) openSftp(node, sftp, identities);
  await node.copyGuard.check(node.objects, node.log);
  if (!options.readOnly) await node.clockAlarm.start();
  if (!options.readOnly) await makeInitialBuckets(node.objects, options.initialBuckets, node.log);
  await recordOverrides(options, node.store);
  const history = openHistory(node, identities.iam.keyUse);
  const takeover = startTakeoverNotice(node, config, () => tiers.registry.detect());

  const requested = Promise.withResolvers<"restart" | "stop">();
  const handler = frontOf(node, features, { history, takeover, control: requested.resolve });
  const ports = openPorts(node, features, { handler, endpoints, listener, servers });
  node.serving.emit();

  return {
    url: node.url,
    consoleUrl: ports.consoleUrl,
    serviceRequested: Promise.race([requested.promise, identities.wantsRestart, settings.wantsRestart, mustStop(node)]),
    inspectCertificates: ports.inspectCertificates,
    describe: () => servedStoreOf(node.store, node.peerNodes, node.clock),
    async stop() {
      await stops.run("shutdown");
      return servers.isDrained;
    },
  };
}

/** Resolves when this process turns out to have no right to its drives, to its name, or to the store. */
function mustStop({ store, peerNodes, log }: BuiltNode): Promise<StopReason> {
  const driveTaken = store.owners.lost.then((message): StopReason => {
    log.error("drive lock lost", { message });
    return "drive lock lost";
  });

  const refusals = peerNodes === null ? [store.level.refusal] : [store.level.refusal, peerNodes.cluster.levelRefused];
  const wrongLevel = Promise.race(refusals).then((message): StopReason => {
    log.error("release too old for the store", { message });
    return "wrong level";
  });

  const oldCopies = Promise.race(store.sets.map(({ hintStore }) => hintStore.refusal)).then((message): StopReason => {
    log.error("stale drives detected", { message });
    return "old copies";
  });

  const reasons = [driveTaken, wrongLevel, oldCopies];
  return Promise.race(peerNodes === null ? reasons : [...reasons, peerNodes.identityMismatched]);
}
