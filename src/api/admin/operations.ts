/**
 * The table of the admin API's operations: method, path, required admin action, handler. Operations marked `own` check
 * the permission in their handler, because it depends on the parameters or on whose account is meant. Operations that
 * only MinIO has answer NotImplemented. Source: docs/reference/admin.md §3.
 */

import { trimEndOf } from "#base/core/formats/trim.ts";
import {
  BATCH_METRICS,
  batchMetrics,
  cancelJob,
  describeJob,
  generateJob,
  jobStatus,
  listJobs,
  listJobTypes,
  startJob,
} from "./batch-operations.ts";
import { exportBucketMetadata } from "./bucket-export.ts";
import { importBucketMetadata } from "./bucket-import.ts";
import { getBucketQuota, setBucketQuota } from "./bucket-operations.ts";
import type { AdminCall, AdminReply } from "./call.ts";
import { acceptClock, clockStatus } from "./clock-operations.ts";
import { accountInfo, backgroundHealStatus, dataUsageInfo, serverInfo, storageInfo } from "./cluster-info.ts";
import {
  clearConfigHistory,
  deleteConfig,
  exportConfig,
  getConfig,
  helpConfig,
  importConfig,
  listConfigHistory,
  restoreConfigHistory,
  setConfig,
} from "./config-operations.ts";
import { listAlertReceivers, testAlertReceiver } from "./diagnostics/alert-operations.ts";
import { bucketSizes, keyUses, policyHistory, takeoverReport } from "./diagnostics/console-operations.ts";
import { driveTable } from "./diagnostics/drive-table.ts";
import { bucketTraffic, metricHistory, storeEvents } from "./diagnostics/history-operation.ts";
import { inspectKey } from "./diagnostics/inspect-operation.ts";
import { listQuarantine } from "./diagnostics/quarantine-operation.ts";
import { realtimeMetrics } from "./diagnostics/realtime-metrics.ts";
import { statusSummary } from "./diagnostics/status-operation.ts";
import { targetBuckets, testConfig } from "./diagnostics/target-operations.ts";
import { AdminError } from "./errors.ts";
import { heal } from "./heal-operations.ts";
import {
  changeServiceAccount,
  createServiceAccount,
  deleteServiceAccount,
  infoAccessKey,
  infoServiceAccount,
  infoTemporaryAccount,
  listAccessKeys,
  listServiceAccounts,
} from "./identities/access-keys.ts";
import { exportIam, importIam, importIamV2 } from "./identities/iam-export.ts";
import { deleteIdpConfig, getIdpConfig, listIdpConfigs, setIdpConfig, testIdpConfig } from "./identities/idp-config.ts";
import {
  addCannedPolicy,
  changePolicies,
  infoCannedPolicy,
  listCannedPolicies,
  policyEntities,
  removeCannedPolicy,
  setUserOrGroupPolicy,
} from "./identities/policy-attachment.ts";
import {
  createLdapAccessKey,
  listLdapAccessKeys,
  listLdapAccessKeysBulk,
  listOpenIdAccessKeys,
  revokeProviderTokens,
} from "./identities/provider-keys.ts";
import { createShortLink } from "./identities/short-links.ts";
import {
  addUser,
  changeGroupStatus,
  changeUserStatus,
  deleteUser,
  getGroup,
  getUserInfo,
  listGroups,
  listUsers,
  updateGroupMembers,
} from "./identities/users.ts";
import {
  createKmsKey,
  keyUsage,
  kmsKeyStatus,
  kmsStatus,
  kmsVersion,
  listKmsKeys,
  retireKey,
} from "./kms-operations.ts";
import { lifecycleStatus, previewRules, startRules } from "./lifecycle-operations.ts";
import { followLog, trace } from "./live-operations.ts";
import { topLocks } from "./lock-operations.ts";
import { listLostVersions } from "./lost-operations.ts";
import {
  cancelDecommission,
  listPools,
  poolMoves,
  poolStatus,
  rebalanceStatus,
  setMoveBandwidth,
  startDecommission,
  startRebalance,
  stopRebalance,
} from "./pool-operations.ts";
import { listRemoteTargets, removeRemoteTarget, setRemoteTarget, setWayBack } from "./remote-targets.ts";
import {
  listFailedVersions,
  listFullBacklog,
  listRecentBacklog,
  replicationStatus,
  retryFailedVersions,
} from "./replication-operations.ts";
import { flushLogs, service } from "./service-operations.ts";
import { servePeer } from "./sites/peer-operations.ts";
import {
  addSiteReplication,
  editSiteReplication,
  refuseMinioPeer,
  removeSiteReplication,
  resyncMetrics,
  resyncSite,
  siteReplicationInfo,
} from "./sites/site-operations.ts";
import { siteReplicationStatus } from "./sites/status-operation.ts";
import { discardUpload, driveSpeed, netSpeed, objectSpeed, uploadOverhead } from "./speed/speed-operations.ts";
import { addTier, checkTier, editTier, listTiers, removeTier, surveyTier, tierStats } from "./tier-operations.ts";
import { finishUpgrade, upgradeStatus } from "./upgrade-operations.ts";

export interface AdminOperation {
  readonly method: string;
  /** Path below the version. `*` stands for one segment, which is a name. A second segment `**` is all the rest. */
  readonly path: readonly string[];
  /** The required action, without "admin:". Null if the handler checks the permission. */
  readonly action: string | null;
  readonly run: (call: AdminCall) => Promise<AdminReply>;
  /** Decides which front ends reach the operation (`node/ports/router.ts`). */
  readonly api: "admin" | "account" | "sites";
  /** The name in the trace and the audit log, if it does not follow from the path. */
  readonly minioName?: string;
}

const own = null;

/** A handler must return the shape that `base/responses/` has for its route. */
type Handler<Route extends string> = (call: AdminCall) => Promise<AdminReply<Route>>;

function op<M extends string, P extends string>(
  method: M,
  path: P,
  action: string | null,
  run: Handler<`${M} ${P}`>,
): AdminOperation {
  return { method, path: path.split("/"), action, run, api: "admin" };
}

/** An operation that a console without administration needs. There it acts only on the caller's own account. */
function ofAccount<M extends string, P extends string>(method: M, path: P, run: Handler<`${M} ${P}`>): AdminOperation {
  return { ...op(method, path, own, run), api: "account" };
}

/** An operation that only other sites call. */
function ofSites(method: string, path: string, action: string, run: AdminOperation["run"]): AdminOperation {
  return { ...op(method, path, action, run), api: "sites" };
}

function ofKms<M extends string, P extends string>(method: M, path: P, run: Handler<`${M} /minio/kms/v1/${P}`>) {
  return op<string, string>(method, path, own, run);
}

function notImplemented(): Promise<AdminReply> {
  throw new AdminError("NotImplemented", "This admin operation is not implemented.");
}

/**
 * Streams the metrics that the parameter `types` selects. `types` is a set of bits. Clients ask for the progress of a
 * job with its bit alone.
 */
function liveMetrics(call: AdminCall): Promise<AdminReply> {
  if (call.optional("types") === "16") return resyncMetrics(call);
  if (call.optional("types") === BATCH_METRICS) return batchMetrics(call);
  return realtimeMetrics(call);
}

/** Refuses an update. MinIO's operator continues only after this error code. */
function noUpdate(): Promise<AdminReply> {
  throw new AdminError("MethodNotAllowed", "The server does not replace itself: update the package or the image.");
}

/** An operation that sherd leaves out on purpose. */
function refused(method: string, path: string, action: string, reason: string): AdminOperation {
  return op(method, path, action, () => {
    throw new AdminError("NotImplemented", reason);
  });
}

const NO_INSPECT =
  "The files of a drive are not exported. sherd inspect BUCKET/KEY shows an object's state on each drive.";
const NO_DIAGNOSTICS = "This report is for the vendor of MinIO. sherd status --json describes the store.";

export const ADMIN_OPERATIONS: readonly AdminOperation[] = [
  { ...op("GET", "info", "ServerInfo", serverInfo), minioName: "ServerInfo" },
  op("GET", "storageinfo", "StorageInfo", storageInfo),
  op("GET", "datausageinfo", "DataUsageInfo", dataUsageInfo),
  ofAccount("GET", "accountinfo", accountInfo),
  op("POST", "service", own, service),
  op("POST", "heal/**", "Heal", heal),
  op("POST", "background-heal/status", "Heal", backgroundHealStatus),
  op("GET", "lost-versions", "Heal", listLostVersions),
  op("GET", "top/locks", "TopLocksInfo", topLocks),
  op("GET", "trace", "ServerTrace", trace),
  op("GET", "log", "ConsoleLog", followLog),
  ofAccount("GET", "sherd/summary", statusSummary),
  op("GET", "sherd/drives", "ServerInfo", driveTable),
  op("GET", "sherd/history", own, metricHistory),
  ofAccount("GET", "sherd/bucket-sizes", bucketSizes),
  ofAccount("GET", "sherd/key-uses", keyUses),
  ofAccount("POST", "sherd/links", createShortLink),
  op("GET", "sherd/policy-history", "GetPolicy", policyHistory),
  op("POST", "sherd/test-config", "ConfigUpdate", testConfig),
  op("GET", "sherd/target-buckets", "ConfigUpdate", targetBuckets),
  op("GET", "sherd/takeover", "ServerInfo", takeoverReport),
  op("GET", "sherd/inspect", "InspectData", inspectKey),
  op("GET", "sherd/bucket-traffic", own, bucketTraffic),
  op("GET", "sherd/events", "ConsoleLog", storeEvents),
  op("GET", "sherd/alerts", "ConfigUpdate", listAlertReceivers),
  op("POST", "sherd/alerts/test", "ConfigUpdate", testAlertReceiver),
  op("GET", "sherd/quarantine", "Heal", listQuarantine),
  op("GET", "sherd/upgrade", own, upgradeStatus),
  op("POST", "sherd/upgrade/finish", "ServerUpdate", finishUpgrade),
  op("POST", "sherd/flush", "Heal", flushLogs),
  op("GET", "sherd/clock", "ServerInfo", clockStatus),
  op("POST", "sherd/clock/accept", "ConfigUpdate", acceptClock),

  op("PUT", "site-replication/add", "SiteReplicationAdd", addSiteReplication),
  op("GET", "site-replication/info", "SiteReplicationInfo", siteReplicationInfo),
  op("GET", "site-replication/status", "SiteReplicationInfo", siteReplicationStatus),
  op("PUT", "site-replication/edit", "SiteReplicationAdd", editSiteReplication),
  op("PUT", "site-replication/remove", "SiteReplicationRemove", removeSiteReplication),
  op("PUT", "site-replication/resync/op", "SiteReplicationResync", resyncSite),
  op("GET", "metrics", "ServerInfo", liveMetrics),
  ofSites("POST", "site-replication/sherd/*", "SiteReplicationOperation", servePeer),
  ...["GET", "PUT"].flatMap((method) =>
    ["site-replication/*", "site-replication/peer/*"].map((path) =>
      ofSites(method, path, "SiteReplicationInfo", refuseMinioPeer),
    ),
  ),

  op("GET", "pools/list", own, listPools),
  op("GET", "pools/status", own, poolStatus),
  op("GET", "pools/moves", own, poolMoves),
  op("POST", "pools/decommission", "Decommission", startDecommission),
  op("POST", "pools/cancel", "Decommission", cancelDecommission),
  op("POST", "pools/bandwidth", own, setMoveBandwidth),
  op("POST", "rebalance/start", "Rebalance", startRebalance),
  op("GET", "rebalance/status", "Rebalance", rebalanceStatus),
  op("POST", "rebalance/stop", "Rebalance", stopRebalance),

  op("GET", "get-config-kv", "ConfigUpdate", getConfig),
  op("PUT", "set-config-kv", "ConfigUpdate", setConfig),
  op("DELETE", "del-config-kv", "ConfigUpdate", deleteConfig),
  op("GET", "help-config-kv", "ConfigUpdate", helpConfig),
  op("GET", "list-config-history-kv", "ConfigUpdate", listConfigHistory),
  op("PUT", "restore-config-history-kv", "ConfigUpdate", restoreConfigHistory),
  op("DELETE", "clear-config-history-kv", "ConfigUpdate", clearConfigHistory),
  op("GET", "config", "ConfigUpdate", exportConfig),
  op("PUT", "config", "ConfigUpdate", importConfig),
  op("GET", "idp-config/*", "ConfigUpdate", listIdpConfigs),
  op("GET", "idp-config/*/*", "ConfigUpdate", getIdpConfig),
  op("PUT", "idp-config/*/*", "ConfigUpdate", setIdpConfig("add")),
  op("POST", "idp-config/*/*", "ConfigUpdate", setIdpConfig("update")),
  op("POST", "idp-config/*/*/test", "ConfigUpdate", testIdpConfig),
  op("DELETE", "idp-config/*/*", "ConfigUpdate", deleteIdpConfig),

  ofAccount("PUT", "add-user", addUser),
  op("DELETE", "remove-user", "DeleteUser", deleteUser),
  op("GET", "list-users", "ListUsers", listUsers),
  op("GET", "user-info", own, getUserInfo),
  op("PUT", "set-user-status", own, changeUserStatus),
  op("PUT", "update-group-members", own, updateGroupMembers),
  op("GET", "group", "GetGroup", getGroup),
  op("GET", "groups", "ListGroups", listGroups),
  op("PUT", "set-group-status", own, changeGroupStatus),
  op("PUT", "add-canned-policy", "CreatePolicy", addCannedPolicy),
  op("GET", "info-canned-policy", "GetPolicy", infoCannedPolicy),
  op("GET", "list-canned-policies", "ListUserPolicies", listCannedPolicies),
  op("DELETE", "remove-canned-policy", "DeletePolicy", removeCannedPolicy),
  op("PUT", "set-user-or-group-policy", "AttachUserOrGroupPolicy", setUserOrGroupPolicy),
  op("POST", "idp/builtin/policy/attach", own, changePolicies("attach", "builtin")),
  op("POST", "idp/builtin/policy/detach", own, changePolicies("detach", "builtin")),
  op("GET", "idp/builtin/policy-entities", own, policyEntities),
  op("POST", "idp/ldap/policy/attach", own, changePolicies("attach", "ldap")),
  op("POST", "idp/ldap/policy/detach", own, changePolicies("detach", "ldap")),
  op("GET", "idp/ldap/policy-entities", own, policyEntities),

  ofAccount("PUT", "add-service-account", createServiceAccount),
  op("POST", "update-service-account", own, changeServiceAccount),
  ofAccount("GET", "info-service-account", infoServiceAccount),
  ofAccount("GET", "list-service-accounts", listServiceAccounts),
  ofAccount("DELETE", "delete-service-account", deleteServiceAccount),
  op("GET", "info-access-key", own, infoAccessKey),
  op("GET", "temporary-account-info", "ListTemporaryAccounts", infoTemporaryAccount),
  op("GET", "list-access-keys-bulk", own, listAccessKeys),
  op("PUT", "idp/ldap/add-service-account", own, createLdapAccessKey),
  op("GET", "idp/ldap/list-access-keys", own, listLdapAccessKeys),
  op("GET", "idp/ldap/list-access-keys-bulk", own, listLdapAccessKeysBulk),
  op("GET", "idp/openid/list-access-keys-bulk", own, listOpenIdAccessKeys),
  ofAccount("POST", "revoke-tokens/*", revokeProviderTokens),
  op("GET", "export-iam", "ExportIAM", exportIam),
  op("PUT", "import-iam", "ImportIAM", importIam),
  op("PUT", "import-iam-v2", "ImportIAM", importIamV2),

  op("POST", "lifecycle/preview", "DataUsageInfo", previewRules),
  op("GET", "lifecycle/status", "DataUsageInfo", lifecycleStatus),
  op("POST", "lifecycle/start", "ConfigUpdate", startRules),
  op("GET", "get-bucket-quota", "GetBucketQuota", getBucketQuota),
  op("PUT", "set-bucket-quota", "SetBucketQuota", setBucketQuota),
  op("GET", "list-remote-targets", "GetBucketTarget", listRemoteTargets),
  op("DELETE", "remove-remote-target", "SetBucketTarget", removeRemoteTarget),
  op("PUT", "set-remote-target", "SetBucketTarget", setRemoteTarget),
  op("PUT", "replication/back", "SetBucketTarget", setWayBack),
  op("POST", "replication/diff", "ReplicationDiff", listFullBacklog),
  op("GET", "replication/mrf", "ReplicationDiff", listRecentBacklog),
  op("GET", "replication/failed", "ReplicationDiff", listFailedVersions),
  op("GET", "replication/status", "ReplicationDiff", replicationStatus),
  op("POST", "replication/retry", "SetBucketTarget", retryFailedVersions),
  op("GET", "export-bucket-metadata", "ExportBucketMetadata", exportBucketMetadata),
  op("PUT", "import-bucket-metadata", "ImportBucketMetadata", importBucketMetadata),

  op("POST", "update", "ServerUpdate", noUpdate),
  op("POST", "speedtest", "OBDInfo", objectSpeed),
  op("POST", "speedtest/object", "OBDInfo", objectSpeed),
  op("POST", "speedtest/drive", "OBDInfo", driveSpeed),
  op("POST", "speedtest/net", "OBDInfo", netSpeed),
  op("POST", "speedtest/client/devnull", "BandwidthMonitor", discardUpload),
  op("POST", "speedtest/client/devnull/extratime", "BandwidthMonitor", uploadOverhead),

  refused(
    "POST",
    "speedtest/site",
    "OBDInfo",
    "The links between sites are not tested. sherd replicate status shows their rate.",
  ),
  refused(
    "POST",
    "force-unlock",
    "ForceUnlock",
    "Locks cannot be broken. A lock expires two seconds after its holder dies.",
  ),
  refused("GET", "inspect-data", "InspectData", NO_INSPECT),
  refused("POST", "inspect-data", "InspectData", NO_INSPECT),
  refused("POST", "profile", "Profiling", "sherd is not written in Go, and has no pprof profiles."),
  refused("GET", "healthinfo", "OBDInfo", NO_DIAGNOSTICS),
  refused("GET", "obdinfo", "OBDInfo", NO_DIAGNOSTICS),
  refused("GET", "scanner/status/*", "ServerInfo", "The scanner works by set, not by bucket. Leave out --bucket."),

  op("GET", "generate-job", "GenerateBatchJob", generateJob),
  op("GET", "list-supported-job-types", "ListBatchJobs", listJobTypes),
  op("POST", "start-job", "StartBatchJob", startJob),
  op("GET", "list-jobs", "ListBatchJobs", listJobs),
  op("GET", "status-job", "ListBatchJobs", jobStatus),
  op("GET", "describe-job", "DescribeBatchJob", describeJob),
  op("DELETE", "cancel-job", "CancelBatchJob", cancelJob),

  op("PUT", "tier", "SetTier", addTier),
  op("GET", "tier", "ListTier", listTiers),
  op("GET", "tier-stats", "ListTier", tierStats),
  op("GET", "tier/*", "ListTier", checkTier),
  op("POST", "tier/*", "SetTier", editTier),
  op("DELETE", "tier/*", "SetTier", removeTier),
  op("POST", "tier/*/verify", "SetTier", surveyTier("verify")),
  op("POST", "tier/*/recall", "SetTier", surveyTier("recall")),

  op("POST", "kms/status", "KMSKeyStatus", kmsStatus),
  op("POST", "kms/key/create", "KMSCreateKey", createKmsKey),
  op("GET", "kms/key/status", "KMSKeyStatus", kmsKeyStatus),
  op("POST", "sherd/key-usage", "KMSKeyStatus", keyUsage),
  op("POST", "sherd/retire-key", "KMSCreateKey", retireKey),
];

/** Operations of the KMS API, below `/minio/kms/v1/`. */
export const KMS_OPERATIONS: readonly AdminOperation[] = [
  ofKms("GET", "status", kmsStatus),
  ofKms("GET", "version", kmsVersion),
  ofKms("GET", "metrics", notImplemented),
  ofKms("GET", "apis", notImplemented),
  ofKms("POST", "key/create", createKmsKey),
  ofKms("GET", "key/list", listKmsKeys),
  ofKms("GET", "key/status", kmsKeyStatus),
];

type Table = ReadonlyMap<string, readonly AdminOperation[]>;

const byLength = (operations: readonly AdminOperation[]): Table =>
  Map.groupBy(operations, (operation) => `${operation.method} ${operation.path.length}`);

const TABLES: Readonly<Record<"admin" | "kms", Table>> = {
  admin: byLength(ADMIN_OPERATIONS),
  kms: byLength(KMS_OPERATIONS),
};

/** Finds the operation of a path below the version, and the names in the path. Returns null if there is none. */
export function findAdminOperation(
  method: string,
  path: string,
  api: "admin" | "kms" = "admin",
): { readonly operation: AdminOperation; readonly names: readonly string[] } | null {
  const segments = trimEndOf(path, "/").split("/");
  const open = TABLES[api].get(`${method} 2`)?.find((one) => one.path[1] === "**" && one.path[0] === segments[0]);
  if (open !== undefined) return { operation: open, names: [path.split("/").slice(1).join("/")] };

  for (const operation of TABLES[api].get(`${method} ${segments.length}`) ?? []) {
    const isMatch = operation.path.every((wanted, i) => (wanted === "*" ? segments[i] !== "" : wanted === segments[i]));
    if (isMatch) return { operation, names: segments.filter((_, i) => operation.path[i] === "*") };
  }
  return null;
}
