/** Opens the alerts about the store's health. */
import type { Node } from "#features/node.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import type { HealthVerdict } from "./alert.ts";
import { Alerts } from "./alerts.ts";
import { addAlertMetrics } from "./metrics.ts";
import { checkValues, networkSender } from "./receivers.ts";

/**
 * Opens the node's alerts. `verdict` gathers the health of all nodes. Throws SettingsError if a variable has an invalid
 * value.
 */
export function openAlerts(
  node: Node,
  config: ConfigStore,
  site: string,
  verdict: () => Promise<HealthVerdict>,
): Alerts {
  checkValues(config.effectiveOfEnvironment());

  const alerts = new Alerts({
    config,
    verdict,
    documents: node.pools,
    peers: node.peers,
    send: networkSender(node.trust, node.destinations),
    origin: { site, deploymentId: node.deploymentId, node: node.endpoint },
    clock: node.clock,
    rng: node.rng,
    log: node.log,
    loops: node.loops,
  });

  addAlertMetrics(node.metrics, () => alerts.facts());
  node.working.listen(() => alerts.start());
  // Otherwise a node that stops would report what its own stop does to the store.
  node.stops.add("before drain", () => alerts.stop());
  return alerts;
}
