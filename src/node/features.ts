/** The features of a node, for the server and for the simulator of sites. A new feature is one line here. */

import type { StatusCollector } from "../admin/diagnostics/status-collector.ts";
import type { Alerts } from "../alerts/alerts.ts";
import { openAlerts } from "../alerts/open.ts";
import type { BatchJobs } from "../batch/batch-jobs.ts";
import { openBatch } from "../batch/open.ts";
import type { Notifier } from "../events/notifier.ts";
import { openEvents } from "../events/open.ts";
import { type OpenedIdentities, openIdentities } from "../iam/open.ts";
import { openLifecycle } from "../lifecycle/open.ts";
import { openLogTargets } from "../observe/targets/open.ts";
import { openReplication } from "../replication/open.ts";
import type { Replicator } from "../replication/replicator.ts";
import { type OpenedAccess, openAccess } from "../s3/auth/open.ts";
import type { ConfigStore } from "../settings/config-store.ts";
import { openSettings, providerSettingsOf } from "../settings/open.ts";
import { openSites } from "../sites/open.ts";
import type { SiteReplication } from "../sites/site-replication.ts";
import { TARGET_TYPES } from "../sys/targets/target-types.ts";
import { openTiers } from "../tiers/open.ts";
import type { Tiers } from "../tiers/tiers.ts";
import type { BuiltNode } from "./build-node.ts";
import { findingsOf } from "./diagnostics/findings.ts";
import { openStatus } from "./diagnostics/status.ts";
import { MasterKeys } from "./master-keys.ts";

/** The features that the APIs call. */
export interface Features {
  readonly tiers: Tiers;
  readonly config: ConfigStore;
  readonly identities: OpenedIdentities;
  readonly notifier: Notifier;
  readonly replicator: Replicator;
  readonly sites: SiteReplication;
  readonly access: OpenedAccess;
  readonly batch: BatchJobs;
  readonly status: StatusCollector;
  readonly alerts: Alerts;
}

/** The commit hooks run in this order too. Throws SettingsError for an invalid variable, KmsError for a wrong key. */
export async function openFeatures(node: BuiltNode, targetTypes = TARGET_TYPES): Promise<Features> {
  const { options } = node;
  const budget = node.store.queueBudget;

  const masterKeys = await MasterKeys.open(node);
  const tiers = await openTiers(node, budget);
  masterKeys.start(tiers);

  const config = openSettings(node, options);
  const identities = await openIdentities(node, options, () => providerSettingsOf(config));
  const { iam } = identities;

  if (!options.readOnly) await openLogTargets(node, config, budget);
  const notifier = await openEvents(node, config, budget, options.readOnly ? [] : targetTypes);

  const replicator = openReplication(node);
  const sites = await openSites(node, iam, replicator);
  const access = openAccess(node, iam, options, (accessKey) => sites.isPeerKey(accessKey));

  openLifecycle(node, budget);
  const batch = openBatch(node, iam, access.rightsOf);

  const status = openStatus(node, replicator, () => [...findingsOf(node, iam), ...masterKeys.findings()]);
  const alerts = openAlerts(node, config, options.siteName ?? "", () => status.verdict());

  return { tiers, config, identities, notifier, replicator, sites, access, batch, status, alerts };
}
