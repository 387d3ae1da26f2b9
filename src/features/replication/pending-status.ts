/**
 * Adds the replication status to a change before it is committed, so that the change and its pending status are atomic
 * (ADR 0080). Received changes are forwarded only if their sender does not know this site's targets; see `forwards`.
 */

import { assert } from "#base/core/assert.ts";
import type { ReplicationRule } from "#domain/bucket/replication-rules.ts";
import type { ProposedChange } from "#domain/object/context/commit-hooks.ts";
import { isExpiryMarker } from "#domain/object/context/marker-origin.ts";
import { keepsNullVersions } from "#domain/object/context/null-versions.ts";
import {
  isTombstone,
  REPLICA_KEY,
  SETTING_NAMES,
  SETTINGS,
  type Tombstone,
  timeOf,
  tombstoneOf,
  UPLOAD_KEY,
} from "#domain/object/context/replication-meta.ts";
import type { Sender } from "#domain/object/context/types.ts";
import { TAGGING_KEY } from "#domain/object/context/version-info.ts";
import type { StoredVersion, VersionChange } from "#store/erasure/store.ts";
import { PURGE_STATUS_KEY, STATUS_KEY } from "#store/storage/xl-meta/replication-status.ts";
import { mustFollowVersions } from "./late-versions.ts";
import type { RuleCache } from "./rule-cache.ts";
import { REMOTE_ID_KEY, StatusEdit, statusesOf } from "./status-edits.ts";

type Change<Kind> = Extract<VersionChange, { kind: Kind }>;

const NO_STATUS = { metaSys: new Map<string, Uint8Array>(), isPurged: false };
const SETTING_ENTRIES: readonly string[] = SETTING_NAMES.flatMap((name) => SETTINGS[name].names);

/** Returns the change to commit in place of the proposed one. */
export function withPendingStatus(ruleCache: RuleCache, proposed: ProposedChange, nowNs: bigint): VersionChange {
  const { bucket, key, by, origin, change, versionOf } = proposed;
  assert(proposed.cause !== "lifecycle" || origin === "server", "lifecycle's changes stay on their site");

  if (origin === "server" || change.kind === "delete-versions" || change.kind === "patch-versions") return change;

  if (origin === "replica" && isTombstone(change)) {
    // This site may have sent the version to a target after that target's own tombstone was gone.
    const held = versionOf(change.versionId, true);
    // An older null version is not purged. It lives on under another id, with its statuses.
    const isDisplaced = held?.modTimeNs !== change.modTimeNs && keepsNullVersions(bucket, key);
    const purged = held === null || isDisplaced ? NO_STATUS : held;
    const rules = ruleCache
      .match(bucket, key, null)
      .filter((rule) => rule.purges && (statusesOf(purged).has(rule.arn) || forwards(rule, by.sender)));
    return rules.length === 0 ? change : pendingPurge(change, purged, rules, nowNs);
  }

  if (isTombstone(change)) {
    // A client has deleted a version that is not here. At a target outside the group it may be somebody else's.
    const sites = ruleCache.match(bucket, key, null).filter((rule) => rule.forwardsReplicas === true);
    return pendingPurge(change, NO_STATUS, sites, nowNs);
  }

  const match = (tagging: string | null): readonly ReplicationRule[] => {
    const rules = ruleCache.match(bucket, key, tagging);
    if (origin === "client") return rules;
    return rules.filter((rule) => forwards(rule, by.sender)).map((rule) => ({ ...rule, replicaChanges: true }));
  };
  if (change.kind === "put") return pendingVersion(change, match(change.metaUsr.get(TAGGING_KEY) ?? ""));
  if (change.kind === "delete-marker") return pendingVersion(change, markerRules(ruleCache, proposed, change, nowNs));

  const version = versionOf(change.versionId);
  if (version === null || isExpiryMarker(version)) return change;

  // A target that has the version keeps getting its changes, even if the tags no longer match the filter.
  const byTags = match(taggingAfter(version, change));
  const known = match(null).filter(
    ({ arn }) => statusesOf(version).has(arn) && !byTags.some((rule) => rule.arn === arn),
  );
  const rules = [...byTags, ...known];
  if (change.kind === "patch") return pendingSettings(change, version, rules, nowNs);

  const purging = rules.filter((rule) => rule.purges);
  if (purging.length === 0) return change;

  const holdTimeNs = timeOf(version.metaSys, SETTINGS.legalHold.timeKey);
  return pendingPurge(tombstoneOf({ ...version, holdTimeNs, statuses: new Map(), nowNs }), version, purging, nowNs);
}

/** The rules under which a new delete marker is sent. */
function markerRules(
  ruleCache: RuleCache,
  { bucket, key, by, origin, versionOf }: ProposedChange,
  { modTimeNs }: Change<"delete-marker">,
  nowNs: bigint,
): readonly ReplicationRule[] {
  const rules = ruleCache.match(bucket, key, "").filter((rule) => rule.deleteMarkers);
  if (origin === "client" || rules.length === 0) return rules;

  const versions = versionOf.all();
  return rules.filter(
    (rule) => forwards(rule, by.sender) || mustFollowVersions(modTimeNs ?? nowNs, versions, rule.arn, nowNs),
  );
}

/**
 * Whether a received change is forwarded to the rule's target. An import knows no targets, and a server outside the
 * group knows only one of its sites. What is forwarded comes from a rule or a site, so it cannot loop.
 */
function forwards(rule: ReplicationRule, sender: Sender | undefined): boolean {
  if (sender?.kind === "import") return rule.existingObjects;
  return sender?.kind === "rule" && rule.forwardsReplicas === true;
}

function taggingAfter(version: StoredVersion, change: Change<"patch" | "delete-version">): string {
  const patched = change.kind === "patch" ? change.metaUsr?.get(TAGGING_KEY) : undefined;
  return (patched === undefined ? version.metaUsr.get(TAGGING_KEY) : patched) ?? "";
}

function pendingVersion(change: Change<"put" | "delete-marker">, rules: readonly ReplicationRule[]): VersionChange {
  if (rules.length === 0) return change;

  const statuses = new StatusEdit(NO_STATUS);
  for (const { arn } of rules) statuses.pending(arn);
  const metaSys = statuses.appliedTo(change.metaSys);

  assert(metaSys.has(STATUS_KEY), "a version and the duty to replicate it are one commit");
  return { ...change, metaSys };
}

function pendingSettings(
  change: Change<"patch">,
  version: StoredVersion,
  rules: readonly ReplicationRule[],
  nowNs: bigint,
): VersionChange {
  if (!SETTING_ENTRIES.some((name) => change.metaUsr?.has(name) === true)) return change;

  const statuses = new StatusEdit(version);
  for (const { arn, replicaChanges } of rules) {
    if (replicaChanges || !version.metaSys.has(REPLICA_KEY)) statuses.pending(arn, nowNs);
  }
  return { ...change, metaSys: new Map([...(change.metaSys ?? []), ...statuses.entries]) };
}

function pendingPurge(
  tombstone: Tombstone,
  purged: Pick<StoredVersion, "metaSys">,
  rules: readonly ReplicationRule[],
  nowNs: bigint,
): VersionChange {
  const statuses = new StatusEdit({ metaSys: tombstone.metaSys, isPurged: true });
  for (const { arn } of rules) statuses.pending(arn, nowNs);
  const metaSys = statuses.appliedTo(tombstone.metaSys);

  // The purge needs them to find the version, or its unfinished upload, at the target.
  for (const name of [REMOTE_ID_KEY, UPLOAD_KEY]) {
    const entry = purged.metaSys.get(name);
    if (entry !== undefined) metaSys.set(name, entry.slice());
  }

  assert(metaSys.has(PURGE_STATUS_KEY), "a purge and the duty to replicate it are one commit");
  return { ...tombstone, metaSys };
}
