/** The life of one worker: it starts a server on its share of the node, and stops it when the supervisor says so. */

import { once } from "node:events";
import type { ServerOptions } from "#app/config/options.ts";
import { crash } from "#base/core/assert.ts";
import { checkStore } from "../assembly/join-store.ts";
import { hasBanner } from "../banner/banner.ts";
import type { Assignment } from "../runtime/messages.ts";
import type { Runtime } from "../runtime/runtime.ts";
import type { SupervisorChannel } from "../runtime/supervisor-channel.ts";
import { startServer } from "../server.ts";
import { memoryShare, workerOptions } from "./process-count.ts";

/** Runs a worker process, and resolves when the worker may exit. Throws like `startServer`. */
export async function runWorker(
  { options, endpoints }: { readonly options: ServerOptions; readonly endpoints: readonly string[] },
  runtime: Runtime,
  supervisor: SupervisorChannel,
  place: Assignment["place"],
): Promise<void> {
  if (place === null) return await checkStore(options, endpoints, runtime);

  const processes = place.ports.length;
  const server = await startServer(workerOptions(options, place.index, processes, place.s3Port), endpoints, {
    ...runtime,
    memoryLimitBytes: memoryShare(runtime.memoryLimitBytes ?? Number.POSITIVE_INFINITY, processes),
    worker: { place, supervisor },
  });

  supervisor.hangups.listen(() => server.inspectCertificates());
  const store = hasBanner(options) ? await server.describe() : null;
  supervisor.send({ kind: "serving", url: server.url, consoleUrl: server.consoleUrl, store });
  server.serviceRequested.then((reason) => supervisor.send({ kind: "stopNode", reason }), crash);

  if (!supervisor.stop.aborted) await once(supervisor.stop, "abort");
  supervisor.send({ kind: "stopped", isFinished: await server.stop() });
}
