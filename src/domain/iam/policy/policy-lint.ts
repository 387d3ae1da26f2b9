/**
 * Rejects new policies with elements that can never match. Such an element is a mistake, and in a Deny it leaves open
 * what the author believes is closed. Stored policies are not checked, so that MinIO's keep working. Throws
 * PolicyError. Source: docs/reference/s3.md §4.15.
 */
import { Glob } from "#base/core/formats/glob.ts";
import type { Policy, Statement } from "./policy.ts";
import { malformed } from "./policy-error.ts";
import { reachOf, S3_ACTION_NAMES } from "./s3-actions.ts";

const named = (service: string, names: string): string[] => names.split(/\s+/).map((name) => `${service}:${name}`);

/** Also the actions of operations that only MinIO has, because policies move between the two. */
const OTHER_ACTIONS: readonly string[] = [
  ...named(
    "admin",
    `AddUserToGroup AttachUserOrGroupPolicy BandwidthMonitor CancelBatchJob ChangeMyPassword ConfigUpdate ConsoleLog
    CreatePolicy CreateServiceAccount CreateUser DataUsageInfo Decommission DeletePolicy DeleteUser DescribeBatchJob
    DisableGroup DisableUser EnableGroup EnableUser ExportBucketMetadata ExportIAM ForceUnlock GenerateBatchJob
    GetBucketQuota GetBucketTarget GetGroup GetPolicy GetUser Heal ImportBucketMetadata ImportIAM InspectData
    KMSCreateKey KMSKeyStatus LicenseInfo ListBatchJobs ListGroups ListServiceAccounts ListTemporaryAccounts ListTier
    ListUserPolicies ListUsers OBDInfo Profiling Prometheus Rebalance RemoveServiceAccount RemoveUserFromGroup
    ReplicationDiff ServerInfo ServerTrace ServerUpdate ServiceCordon ServiceFreeze ServiceRestart ServiceStop
    SetBucketQuota SetBucketTarget SetTier SiteReplicationAdd SiteReplicationDisable SiteReplicationInfo
    SiteReplicationOperation SiteReplicationRemove SiteReplicationResync StartBatchJob StorageInfo TopLocksInfo
    UpdatePolicyAssociation UpdateServiceAccount`,
  ),
  ...named(
    "kms",
    `API AssignPolicy AuditLog CreateKey Decrypt DeleteIdentity DeleteKey DeletePolicy DescribeIdentity DescribeKey
    DescribePolicy DescribeSelfIdentity Encrypt ErrorLog GenerateDataKey GetPolicy ImportKey KeyStatus ListIdentities
    ListKeys ListPolicies Metrics SetPolicy Status Version`,
  ),
  ...named("sts", "AssumeRole AssumeRoleWithWebIdentity"),
  ...named("s3express", "CreateSession"),
];

/** All actions that a policy may name, as they are spelled. */
export const ACTION_NAMES: readonly string[] = [...S3_ACTION_NAMES, ...OTHER_ACTIONS];

/**
 * The condition keys that requests can have, in lower case. AWS's keys for VPCs, organizations, services, access points
 * and tags of principals are left out, because sherd cannot know their values.
 */
export const CONDITION_KEYS: ReadonlySet<string> = new Set(
  [
    ...named(
      "aws",
      `CurrentTime EpochTime FederatedProvider groups MultiFactorAuthPresent PrincipalAccount PrincipalArn
      PrincipalIsAWSService PrincipalType Referer RequestedRegion ResourceAccount SecureTransport SourceIp
      TokenIssueTime UserAgent userid username ViaAWSService`,
    ),
    ...named(
      "s3",
      `authType delimiter if-match if-none-match LocationConstraint max-keys object-lock-legal-hold object-lock-mode
      object-lock-remaining-retention-days object-lock-retain-until-date ObjectCreationOperation prefix
      RequestObjectTagKeys ResourceAccount signatureAge signatureversion TlsVersion versionid`,
    ),
    ...named("ldap", "groups user username"),
    "sts:durationseconds",
    "svc:durationseconds",
  ].map((key) => key.toLowerCase()),
);
/** The prefixes of condition keys that end with the name of a claim, a header or a tag. */
export const CONDITION_KEY_PREFIXES = ["jwt:", "s3:x-amz-", "s3:existingobjecttag/", "s3:requestobjecttag/"];
/** A resource that stands for all objects of a bucket. The group is the bucket's own. */
export const BELOW_BUCKET = /^([^/]*)\/\**$/;
const RESOURCE_STARTS = ["arn:aws:s3:::", "arn:minio:kms:::"];
/** A pattern with `?` is slow to compare with all known actions, and real policies hardly use it. */
const SLOW_PATTERNS_MAX = 32;

/** Refuses, with MalformedPolicy, a policy whose actions would take too long to check. */
export function requireFewSlowPatterns({ statements }: Policy): void {
  const patterns = statements.flatMap(({ actionNames }) => actionNames).filter((name) => name.includes("?"));
  if (patterns.length > SLOW_PATTERNS_MAX) {
    throw malformed(`Policy has more than ${SLOW_PATTERNS_MAX} actions with the wildcard "?"`);
  }
}

/** Checks a policy's actions, resources and condition keys. Throws MalformedPolicy if any is invalid. */
export function lintPolicy(policy: Policy): void {
  requireFewSlowPatterns(policy);
  for (const action of new Set(policy.statements.flatMap(({ actionNames }) => actionNames))) requireAction(action);
  for (const statement of policy.statements) {
    for (const { source } of statement.resources?.list ?? []) requireResource(source);
    for (const { key } of statement.conditions) requireKey(key);
    if (statement.effect === "Deny") requireDenial(statement);
  }
}

function isOther(action: string): boolean {
  const pattern = Glob.of(action.toLowerCase());
  return OTHER_ACTIONS.some((name) => pattern.matches(name.toLowerCase()));
}

function requireAction(action: string): void {
  const { buckets, objects } = reachOf(action);
  if (!buckets && !objects && !isOther(action)) throw malformed(`Policy has invalid action ${quoted(action)}`);
}

function requireResource(source: string): void {
  const wild = source.search(/[*?]/);
  const fits = (start: string): boolean =>
    (source.startsWith(start) && source.length > start.length) ||
    (wild >= 0 && start.startsWith(source.slice(0, wild)));
  if (!RESOURCE_STARTS.some(fits)) throw malformed(`Policy has invalid resource ${quoted(source)}`);
}

function requireKey(key: string): void {
  const hasPrefix = CONDITION_KEY_PREFIXES.some((prefix) => key.startsWith(prefix) && key !== prefix);
  if (!hasPrefix && !CONDITION_KEYS.has(key)) {
    throw malformed(`Policy has an invalid condition key ${quoted(key)}: no request to sherd has a value for it`);
  }
}

/**
 * Checks that a Deny statement can match a request. An Allow that matches nothing is noticed on first use, and MinIO
 * accepts it. A Deny that matches nothing is never noticed.
 */
function requireDenial({ actions, actionNames, principals, resources, conditions }: Statement): void {
  for (const key of conditions.flatMap(({ needs }) => needs)) requireKey(key);
  if (resources === null) return;

  for (const key of resources.list.flatMap(({ variables }) => variables)) requireKey(key);
  if (actions.negated || resources.negated) return;

  const namesBucket = (source: string): boolean =>
    !source.includes("/") || (principals === null && BELOW_BUCKET.test(source));
  const hasBuckets = resources.list.some(({ source }) => namesBucket(source));
  const hasObjects = resources.list.some(({ source }) => /[/*?$]/.test(source));
  const applies = (action: string): boolean => {
    const { buckets, objects } = reachOf(action);
    return (buckets && hasBuckets) || (objects && hasObjects) || isOther(action);
  };
  if (!actionNames.some(applies)) throw malformed("Action does not apply to any resource(s) in statement");
}

function quoted(text: string): string {
  return JSON.stringify(text.slice(0, 128));
}
