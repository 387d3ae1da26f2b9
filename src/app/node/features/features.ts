/** The features of a node, for the server and for the simulator of sites. A new feature is one line here. */

import type { StatusCollector } from "#api/admin/diagnostics/status-collector.ts";
import { type OpenedAccess, openAccess } from "#api/s3/auth/open.ts";
import { openLogTargets, warnIfUnaudited } from "#base/observe/targets/open.ts";
import { TARGET_TYPES } from "#base/sys/targets/target-types.ts";
import { isReservedForSites } from "#domain/iam/key-parent.ts";
import { type OpenedIdentities, openIdentities } from "#domain/iam/open.ts";
import type { Alerts } from "#features/alerts/alerts.ts";
import { openAlerts } from "#features/alerts/open.ts";
import type { BatchJobs } from "#features/batch/batch-jobs.ts";
import { openBatch } from "#features/batch/open.ts";
import type { Notifier } from "#features/events/notifier.ts";
import { openEvents } from "#features/events/open.ts";
import { openLifecycle } from "#features/lifecycle/open.ts";
import { openReplication } from "#features/replication/open.ts";
import type { Replicator } from "#features/replication/replicator.ts";
import type { ConfigStore } from "#features/settings/config-store.ts";
import { openSettings, providerSettingsOf } from "#features/settings/open.ts";
import { openSites } from "#features/sites/open.ts";
import type { SiteReplication } from "#features/sites/site-replication.ts";
import { openTiers } from "#features/tiers/open.ts";
import type { Tiers } from "#features/tiers/tiers.ts";
import type { BuiltNode } from "../assembly/build-node.ts";
import { findingsOf, watchKms } from "../diagnostics/findings.ts";
import { openStatus } from "../diagnostics/status.ts";
import { KeyRotation } from "./key-rotation.ts";
import { MasterKeys } from "./master-keys.ts";

/** The features that the APIs call. */
export interface Features {
  readonly tiers: Tiers;
  readonly keyRotation: KeyRotation;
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

/**
 * Opens all features, in the order in which their commit hooks run. Throws SettingsError for an invalid variable,
 * KmsError for a wrong key.
 */
export async function openFeatures(node: BuiltNode, targetTypes = TARGET_TYPES): Promise<Features> {
  const { options } = node;
  const budget = node.store.queueBudget;

  const masterKeys = await MasterKeys.open(node);
  const tiers = await openTiers(node, budget);
  const keyRotation = new KeyRotation(node, tiers);
  masterKeys.start(keyRotation);

  const config = openSettings(node, options);
  // The keys of peer sites belong to root, but replication must continue while root is turned off.
  const admitsRootKey = (key: string): boolean => options.rootAccess || isReservedForSites(key);
  const identityOptions = { ...options, sessionsOfUser: node.facilities.budget.sessionsOfUser };
  const identities = await openIdentities(node, identityOptions, () => providerSettingsOf(config), admitsRootKey);
  const { iam } = identities;

  if (options.readOnly) await warnIfUnaudited(node, config);
  else await openLogTargets(node, config, budget);
  const notifier = await openEvents(node, config, budget, options.readOnly ? [] : targetTypes);

  const replicator = openReplication(node);
  const sites = await openSites(node, iam, replicator, () => access.facts.hasAccounts);
  const access = openAccess(node, iam, options, (accessKey) => sites.isPeerKey(accessKey));

  const lifecycle = openLifecycle(node, budget);
  const batch = openBatch(node, iam, access.rightsOf);

  const watched = [masterKeys, watchKms(node), sites, lifecycle];
  const findings = () => [...findingsOf(node, iam), ...watched.flatMap((part) => part?.findings() ?? [])];
  const status = openStatus(node, replicator, findings);
  const alerts = openAlerts(node, config, options.siteName ?? "", () => status.verdict());

  return { tiers, keyRotation, config, identities, notifier, replicator, sites, access, batch, status, alerts };
}
