/** Builds the alerts about the store's health. */
import { Alerts } from "../alerts/alerts.ts";
import { checkValues, networkSender } from "../alerts/receivers.ts";
import type { ServerOptions } from "../config/options.ts";
import type { Observers } from "../observe/live/observers.ts";
import type { ConfigStore } from "../settings/config-store.ts";
import type { TrustStore } from "../sys/net/trust-store.ts";
import type { Runtime } from "./runtime.ts";
import type { OpenedStore } from "./store/open-store.ts";

export interface AlertParts {
  readonly store: OpenedStore;
  readonly runtime: Runtime;
  readonly observers: Observers;
  readonly trust: TrustStore;
}

/** Returns alerts that have not started. Throws SettingsError if a variable has an invalid value. */
export function openAlerts(options: ServerOptions, config: ConfigStore, parts: AlertParts): Alerts {
  const { store, runtime, observers, trust } = parts;
  const destinations = options.allowedDestinations;
  checkValues(config.effectiveOfEnvironment());

  return new Alerts({
    config,
    destinations,
    documents: store.pools,
    peers: store.peers,
    send: networkSender(trust, destinations),
    origin: () => ({ site: options.siteName ?? "", deploymentId: observers.deploymentId, node: observers.node }),
    clock: runtime.clock,
    rng: runtime.rng,
    log: runtime.log,
    loops: store.loops,
  });
}
