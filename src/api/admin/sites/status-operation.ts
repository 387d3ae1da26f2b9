/**
 * `mc admin replicate status`. mc counts as in sync whatever the response does not list, so everything is listed that
 * differs, that has unconfirmed objects, or that a site has not confirmed. Source: docs/reference/admin.md §3.4.
 */
import { documentName } from "#domain/iam/iam-state.ts";
import { addAmounts } from "#features/replication/target-stats.ts";
import { BUCKET_PREFIX, EXISTS, unscoped } from "#features/sites/bucket-fields.ts";
import { RULE_PREFIX } from "#features/sites/expiry-rules.ts";
import { areEqual, type Hashes } from "#features/sites/records.ts";
import type { SiteGroup } from "#features/sites/site-group.ts";
import { isSiteArn } from "#features/sites/site-rules.ts";
import { type GroupStatus, groupStatus, type SubjectStatus } from "#features/sites/site-status.ts";
import { type AdminCall, type AdminReply, jsonReply } from "../call.ts";
import { NEVER, peerInfo } from "./site-operations.ts";

type Kind = "bucket" | "user" | "group" | "policy";

/** A row of mc's tables: a subject, and for users and groups also their policy mapping. */
interface Entity {
  main?: SubjectStatus;
  mapping?: SubjectStatus;
}

interface ExpiryRule {
  readonly bucket: string;
  readonly id: string;
  /** In the order of the sites. */
  readonly isHeld: readonly boolean[];
  readonly isInSync: boolean;
}

/** The settings that mc has a column for: field, name of its mismatch, name of its presence. */
const BUCKET_COLUMNS = [
  ["tagging", "TagMismatch", "HasTagsSet"],
  ["policy", "PolicyMismatch", "HasPolicySet"],
  ["objectLock", "OLockConfigMismatch", "HasOLockConfigSet"],
  ["encryption", "SSEConfigMismatch", "HasSSECfgSet"],
  ["quota", "QuotaCfgMismatch", "HasQuotaCfgSet"],
  ["cors", "CorsCfgMismatch", "HasCorsCfgSet"],
] as const;
const COUNTED = {
  bucket: ["ReplicatedBuckets", "TotalBucketsCount"],
  user: ["ReplicatedUsers", "TotalUsersCount"],
  group: ["ReplicatedGroups", "TotalGroupsCount"],
  policy: ["ReplicatedIAMPolicies", "TotalIAMPoliciesCount"],
} as const;

export async function siteReplicationStatus(call: AdminCall): Promise<AdminReply<"GET site-replication/status">> {
  const { group } = call.context.sites;
  if (group === null) return jsonReply({ Enabled: false });

  const status = await groupStatus(call.context.sites);
  const entities = entitiesOf(status);
  const rules = expiryRulesOf(entities.bucket);
  const ids = status.views.map(({ site }) => site.id);

  const statsOf = (kind: Kind) => {
    const isRequested = (name: string): boolean =>
      call.optional("entity") === kind && call.optional("entityvalue") === name;
    const listed = [...entities[kind]].filter(([name, entity]) => !isInSync(entity) || isRequested(name));
    const bySite = (entity: Entity) => ids.map((id, i) => [id, { DeploymentID: id, ...rowOf(kind, entity, i) }]);
    return Object.fromEntries(listed.map(([name, entity]) => [name, Object.fromEntries(bySite(entity))]));
  };

  return jsonReply({
    Enabled: true,
    InSync: status.isInSync,
    Errors: Object.fromEntries(status.views.flatMap(({ site, error }) => (error === "" ? [] : [[site.name, error]]))),
    Comparisons: Object.fromEntries(status.views.map(({ site, report }) => [site.id, report?.comparison])),
    MaxBuckets: entities.bucket.size,
    MaxUsers: entities.user.size,
    MaxGroups: entities.group.size,
    MaxPolicies: entities.policy.size,
    MaxILMExpiryRules: rules.length,
    Sites: Object.fromEntries(status.views.map(({ site }) => [site.id, peerInfo(site, group.membership)])),
    StatsSummary: Object.fromEntries(
      ids.map((id, i) => [id, { ...summaryOf(entities, i), ...expirySummaryOf(rules, i) }]),
    ),
    BucketStats: statsOf("bucket"),
    UserStats: statsOf("user"),
    GroupStats: statsOf("group"),
    PolicyStats: statsOf("policy"),
    ILMExpiryStats: expiryStatsOf(call, rules, ids),
    Metrics: await metricsOf(call, group, status),
  });
}

/**
 * Groups the subjects by bucket, user, group and policy. Access keys count as users. Sessions only do while they
 * differ.
 */
function entitiesOf({ subjects }: GroupStatus): Record<Kind, Map<string, Entity>> {
  const entities: Record<Kind, Map<string, Entity>> = {
    bucket: new Map(),
    user: new Map(),
    group: new Map(),
    policy: new Map(),
  };
  const add = (kind: Kind, name: string, part: Entity): void => {
    entities[kind].set(name, { ...entities[kind].get(name), ...part });
  };

  for (const one of subjects) {
    const name = documentName(one.subject);
    if (name === null) add("bucket", one.subject.slice(BUCKET_PREFIX.length), { main: one });
    else if (name.type === "mapping") add(name.kind === "group" ? "group" : "user", name.name, { mapping: one });
    else if (name.type !== "identity") add(name.type, name.name, { main: one });
    else if (name.kind !== "sts" || !one.isInSync) add("user", name.name, { main: one });
  }
  return entities;
}

function isInSync({ main, mapping }: Entity): boolean {
  return main?.isInSync !== false && mapping?.isInSync !== false;
}

function has(subject: SubjectStatus | undefined, site: number): boolean {
  return (subject?.hashes[site]?.size ?? 0) > 0;
}

function rowOf(kind: Kind, { main, mapping }: Entity, site: number): object {
  const isThere = has(main ?? mapping, site);
  const differs = main?.isInSync === false;
  const policies = { HasPolicyMapping: has(mapping, site), PolicyMismatch: mapping?.isInSync === false };

  if (kind === "user") return { HasUser: isThere, UserInfoMismatch: differs, ...policies };
  if (kind === "group") return { HasGroup: isThere, GroupDescMismatch: differs, ...policies };
  if (kind === "policy" || main === undefined) return { HasPolicy: isThere, PolicyMismatch: differs };
  return bucketRow(main, site);
}

/**
 * Returns the status of a bucket on one site. Unconfirmed objects, and settings without a column of their own, are
 * shown in the replication column.
 */
function bucketRow({ hashes: scoped, isBehind }: SubjectStatus, site: number): object {
  const hashes = scoped.map(unscoped);
  const differs = (field: string): boolean => hashes.some((one) => one.get(field) !== hashes[0]?.get(field));
  const rest = (one: Hashes): Hashes =>
    new Map([...one].filter(([field]) => !BUCKET_COLUMNS.some(([f]) => f === field)));

  const columns = BUCKET_COLUMNS.flatMap(([field, mismatch, present]) => [
    [mismatch, differs(field)],
    [present, hashes[site]?.has(field) === true],
  ]);

  return {
    HasBucket: hashes[site]?.has(EXISTS) === true,
    VersioningConfigMismatch: differs("versioning"),
    HasReplicationCfg: true,
    ReplicationCfgMismatch:
      isBehind.includes(true) || hashes.some((one) => !areEqual(rest(one), rest(hashes[0] as Hashes))),
    ...Object.fromEntries(columns),
  };
}

function summaryOf(entities: Record<Kind, Map<string, Entity>>, site: number): Record<string, number> {
  const counts = Object.entries(COUNTED).flatMap(([kind, [replicated, total]]) => {
    const held = [...entities[kind as Kind].values()].filter(({ main, mapping }) => has(main ?? mapping, site));
    return [
      [replicated, held.filter(isInSync).length],
      [total, held.length],
    ];
  });
  return Object.fromEntries(counts);
}

/** Returns the expiry rules of all buckets. There are none unless the group replicates expiry rules. */
function expiryRulesOf(buckets: ReadonlyMap<string, Entity>): ExpiryRule[] {
  return [...buckets].flatMap(([bucket, { main }]) => {
    const sites = main?.hashes.map(unscoped) ?? [];
    const fields = new Set(
      sites.flatMap((hashes) => [...hashes.keys()].filter((name) => name.startsWith(RULE_PREFIX))),
    );
    return [...fields].map((field) => ({
      bucket,
      id: field.slice(RULE_PREFIX.length),
      isHeld: sites.map((hashes) => hashes.has(field)),
      isInSync: new Set(sites.map((hashes) => hashes.get(field))).size === 1,
    }));
  });
}

function expirySummaryOf(rules: readonly ExpiryRule[], site: number) {
  const held = rules.filter(({ isHeld }) => isHeld[site]);
  return {
    ReplicatedILMExpiryRules: held.filter((rule) => rule.isInSync).length,
    TotalILMExpiryRulesCount: held.length,
  };
}

/**
 * Returns the status, by site, of the expiry rules that differ or were requested. Rules of different buckets can have
 * the same id, so the bucket is named too, unless the id was asked for.
 */
function expiryStatsOf(call: AdminCall, rules: readonly ExpiryRule[], ids: readonly string[]) {
  const requested = call.optional("entity") === "ilm-expiry-rule" ? call.optional("entityvalue") : null;
  const stats = new Map<string, Record<string, Record<string, unknown>>>();
  for (const rule of rules) {
    const name = rule.id === requested ? rule.id : `${rule.bucket}/${rule.id}`;
    if (rule.isInSync && (name !== requested || stats.has(name))) continue;

    const row = (site: number) => ({ HasILMExpiryRules: rule.isHeld[site], ILMExpiryRuleMismatch: !rule.isInSync });
    stats.set(name, Object.fromEntries(ids.map((id, site) => [id, { DeploymentID: id, ...row(site) }])));
  }
  return Object.fromEntries(stats);
}

/** This site's transfer counters and backlog. */
async function metricsOf({ context }: AdminCall, group: SiteGroup, { views }: GroupStatus): Promise<object> {
  const nodes = await context.replicator.status.traffic(null);
  const [own, ...peers] = views;
  const backlog = own?.report?.backlog ?? [];
  const received = addAmounts(nodes.flatMap((node) => node.received.map(({ amount }) => amount)));
  const queued = addAmounts(backlog.map(({ pending }) => pending));

  const replMetrics = peers.map(({ site, report, latencyMs }) => {
    const peer = group.peers.filter((one) => one.site.id === site.id);
    const links = nodes.flatMap((node) => node.links).filter(({ arn, bucket }) => isSiteArn(arn, bucket, peer));
    const sent = addAmounts(links.map(({ traffic }) => traffic.sent));
    const errors = (period: "lastMinute" | "lastHour" | "totals") =>
      addAmounts(links.map(({ traffic }) => traffic.errors[period]));

    const lastOnlineMs = peer[0]?.lastOnlineMs ?? null;
    const latencyNs = Math.round(latencyMs * 1e6);
    const metrics = {
      deploymentID: site.id,
      endpoint: new URL(site.endpoint).host,
      isOnline: report !== null,
      lastOnline: lastOnlineMs === null ? NEVER : new Date(lastOnlineMs).toISOString(),
      latency: { curr: latencyNs, avg: latencyNs, max: latencyNs },
      replicatedSize: sent.bytes,
      replicatedCount: sent.count,
      failed: { lastMinute: errors("lastMinute"), lastHour: errors("lastHour"), totals: errors("totals") },
    };
    return [site.id, metrics];
  });

  return {
    replicaSize: received.bytes,
    replicaCount: received.count,
    queued: { curr: queued, avg: queued, max: queued },
    replMetrics: Object.fromEntries(replMetrics),
    uptime: Math.floor((nodes[0]?.uptimeMs ?? 0) / 1000),
  };
}
