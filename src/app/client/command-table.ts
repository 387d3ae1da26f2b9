/** The table of the client's commands. Parsing and --help follow from it, and what it does not name is refused. */

import type { Call } from "./call.ts";
import {
  addKey,
  editKey,
  keyInfo,
  listKeysOfUser,
  listKeysOfUsers,
  removeKey,
  setKey,
} from "./commands/access-keys.ts";
import { listAliases, removeAlias, setAlias } from "./commands/alias.ts";
import { getAccess, getPolicy, listAccess, setAccess, setPolicy } from "./commands/anonymous.ts";
import * as batch from "./commands/batch.ts";
import * as settings from "./commands/bucket-settings.ts";
import { makeBuckets, removeBuckets, setVersioning, versioningInfo } from "./commands/buckets.ts";
import * as config from "./commands/config.ts";
import { cat, copy, pipe } from "./commands/copy.ts";
import { diskUsage } from "./commands/disk-usage.ts";
import { addEvent, listEvents, removeEvents } from "./commands/events.ts";
import { ping, ready, serverInfo, service, speedTest, topLocks } from "./commands/health.ts";
import { addRule, exportRules, importRules, listRules, removeRules } from "./commands/lifecycle.ts";
import { list, stat } from "./commands/list.ts";
import { logs, trace, watch } from "./commands/live.ts";
import { keyUsage, retireKey } from "./commands/master-keys.ts";
import { mirror } from "./commands/mirror.ts";
import { move } from "./commands/move.ts";
import * as policies from "./commands/policies.ts";
import { scrapeConfig } from "./commands/prometheus.ts";
import { remove } from "./commands/remove.ts";
import * as replication from "./commands/replication.ts";
import { find, sql } from "./commands/search.ts";
import { shareDownload, shareUpload } from "./commands/share.ts";
import * as sites from "./commands/sites.ts";
import * as tiers from "./commands/tiers.ts";
import { undo } from "./commands/undo.ts";
import * as users from "./commands/users.ts";
import type { FlagName } from "./flags.ts";

export interface ClientCommand {
  /** As in the usage line, which also says how many there may be: `[A]` is optional, and `A…` repeats. */
  readonly operands: string;
  readonly purpose: string;
  /** Reports through the call, or throws. */
  readonly run: (call: Call) => Promise<void>;
  readonly flags: readonly FlagName[];
}

function row(
  usage: string,
  purpose: string,
  run: ClientCommand["run"],
  flags: readonly FlagName[] = [],
): [string, ClientCommand] {
  const at = usage.search(/ [A-Z[]/);
  return [usage.slice(0, at), { operands: usage.slice(at + 1), purpose, run, flags }];
}

const AGE: readonly FlagName[] = ["older-than", "newer-than"];
const NEW_OBJECT: readonly FlagName[] = ["attr", "tags", "storage-class"];
const EVENT: readonly FlagName[] = ["event", "prefix", "suffix"];
const KEY: readonly FlagName[] = ["secret-key", "policy", "name", "description", "expiry", "expiry-duration"];
const RULE: readonly FlagName[] = [
  "id",
  "prefix",
  "tags",
  "size-lt",
  "size-gt",
  "expire-days",
  "expire-delete-marker",
  "noncurrent-expire-days",
  "noncurrent-expire-newer",
  "transition-days",
  "transition-tier",
  "noncurrent-transition-days",
  "noncurrent-transition-tier",
  "abort-upload-days",
];
const VERSION: readonly FlagName[] = ["version-id", "rewind"];
const COPY: readonly FlagName[] = ["recursive", "preserve", ...VERSION, ...AGE, ...NEW_OBJECT];
const SEARCH: readonly FlagName[] = ["name-pattern", "path-pattern", "ignore", "regex", "larger", "smaller", ...AGE];
const REPLICA: readonly FlagName[] = [
  "id",
  "remote-bucket",
  "replicate",
  "priority",
  "tags",
  "storage-class",
  "bandwidth",
];
const NEW_REPLICA: readonly FlagName[] = [...REPLICA, "region", "disable", "disable-proxy"];
const TIER_KEYS: readonly FlagName[] = ["access-key", "secret-key"];
const TIER: readonly FlagName[] = ["endpoint", "bucket", "prefix", "region", "storage-class", "force", ...TIER_KEYS];
const TRACE: readonly FlagName[] = ["call", "errors", "verbose", "response-duration", "path-pattern", "method"];
const HOLDER: readonly FlagName[] = ["user", "group"];

/** Binds the verb of a function that serves several commands. */
function withVerb<Verb>(run: (call: Call, verb: Verb) => Promise<void>, verb: NoInfer<Verb>): ClientCommand["run"] {
  return (call) => run(call, verb);
}

export const COMMAND_TABLE: ReadonlyMap<string, ClientCommand> = new Map([
  row(
    "alias set ALIAS URL [ACCESS_KEY] [SECRET_KEY]",
    "save a server's address and credentials under a name",
    setAlias,
    ["api", "path"],
  ),
  row("alias ls [ALIAS]", "show aliases with their keys", listAliases),
  row("alias rm ALIAS", "remove an alias", removeAlias),
  row("ready ALIAS", "wait until the server accepts writes", ready, ["cluster-read", "maintenance"]),
  row("ping ALIAS", "check repeatedly whether the server is running", ping, [
    "count",
    "error-count",
    "exit",
    "interval",
  ]),

  row("mb TARGET…", "create buckets", makeBuckets, ["ignore-existing", "region", "with-lock", "with-versioning"]),
  row("rb TARGET…", "remove buckets", removeBuckets, ["force", "dangerous"]),
  row("ls [TARGET…]", "list buckets, objects or files", list, [
    "recursive",
    "versions",
    "rewind",
    "summarize",
    "incomplete",
  ]),
  row("du TARGET…", "show the total size of a bucket or folder", diskUsage, [
    "depth",
    "each-folder",
    "versions",
    "rewind",
  ]),
  row("stat TARGET…", "show the metadata of objects or buckets", stat, VERSION),
  row("cp SOURCE… TARGET", "copy files and objects", copy, COPY),
  row("mv SOURCE… TARGET", "move files and objects", move, ["recursive", "preserve", ...AGE, ...NEW_OBJECT]),
  row("cat TARGET…", "print objects", cat, VERSION),
  row("pipe TARGET", "store standard input as an object", pipe, NEW_OBJECT),
  row("mirror SOURCE TARGET", "synchronize a target folder with a source folder", mirror, [
    "keep-mirroring",
    "overwrite",
    "remove",
    "exclude",
    "preserve",
    "dry-run",
    ...AGE,
  ]),
  row("rm TARGET…", "remove objects", remove, [
    "recursive",
    "force",
    "dangerous",
    "versions",
    "version-id",
    "incomplete",
    "dry-run",
    ...AGE,
  ]),
  row("undo TARGET", "revert the last upload or delete in a versioned bucket", undo, [
    "recursive",
    "force",
    "last-changes",
    "action",
    "dry-run",
  ]),

  row("find TARGET", "search for objects or files by name, size or age", find, SEARCH),
  row("sql TARGET…", "run an SQL statement over CSV, JSON or Parquet", sql, ["query"]),
  row("share download TARGET…", "print presigned download URLs", shareDownload, ["expire", "recursive", "version-id"]),
  row("share upload TARGET…", "print a curl command that uploads without credentials", shareUpload, [
    "expire",
    "recursive",
    "content-type",
  ]),
  row("watch TARGET", "show events as they happen", watch, EVENT),

  row("anonymous set PERMISSION TARGET", "set anonymous access: private, download, upload or public", setAccess, [
    "recursive",
  ]),
  row("anonymous get TARGET", "show the anonymous access to a bucket or prefix", getAccess),
  row("anonymous ls TARGET", "list the prefixes that allow anonymous access", listAccess),
  row("anonymous set-json FILE TARGET", "replace the policy of a bucket", setPolicy),
  row("anonymous get-json TARGET", "print the policy of a bucket", getPolicy),
  row(
    "anonymous block TARGET",
    "block public access to a bucket, overriding policies and ACLs",
    settings.blockPublicAccess,
  ),
  row(
    "anonymous unblock TARGET",
    "remove a bucket's public access block",
    withVerb(settings.clearSetting, "publicAccessBlock"),
  ),

  row("version enable TARGET", "enable versioning for a bucket", withVerb(setVersioning, "enable")),
  row("version suspend TARGET", "suspend versioning; existing versions are kept", withVerb(setVersioning, "suspend")),
  row("version info TARGET", "show whether a bucket keeps versions", versioningInfo),

  row("quota set TARGET", "limit the size of a bucket", settings.setQuota, ["size"]),
  row("quota info TARGET", "show a bucket's quota", settings.quotaInfo),
  row("quota clear TARGET", "remove a bucket's quota", (call) => settings.putQuota(call, 0)),
  row(
    "tag set TARGET TAGS",
    "replace the tags of a bucket or object; TAGS is like 'A=1&B=2'",
    withVerb(settings.changeTags, "set"),
    ["version-id"],
  ),
  row("tag ls TARGET", "show the tags of a bucket or object", settings.listTags, ["version-id"]),
  row("tag rm TARGET", "remove the tags of a bucket or object", withVerb(settings.changeTags, "remove"), [
    "version-id",
  ]),
  row("encrypt set TYPE [KEY] TARGET", "encrypt new objects: sse-s3, or sse-kms with a key", settings.setEncryption),
  row("encrypt info TARGET", "show how new objects are encrypted", settings.encryptionInfo),
  row("encrypt clear TARGET", "stop encrypting new objects", withVerb(settings.clearSetting, "encryption")),
  row(
    "retention set MODE VALIDITY TARGET",
    "set a bucket's default retention, such as governance 30d",
    withVerb(settings.retention, "set"),
    ["default"],
  ),
  row("retention info TARGET", "show a bucket's default retention", withVerb(settings.retention, "info"), ["default"]),
  row("retention clear TARGET", "remove a bucket's default retention", withVerb(settings.retention, "clear"), [
    "default",
  ]),
  row("cors set TARGET FILE", "replace the CORS rules from an XML file", settings.setCors),
  row("cors get TARGET", "print the CORS rules", settings.getCors),
  row("cors rm TARGET", "remove the CORS rules", withVerb(settings.clearSetting, "cors")),

  row("ilm rule add TARGET", "add a lifecycle rule", addRule, RULE),
  row("ilm rule ls TARGET", "list the lifecycle rules", listRules),
  row("ilm rule rm TARGET", "remove lifecycle rules", removeRules, ["id", "all", "force"]),
  row("ilm rule export TARGET", "print the lifecycle rules as JSON", exportRules),
  row("ilm rule import TARGET", "replace the lifecycle rules with JSON from standard input", importRules),

  row("ilm tier add TYPE ALIAS TIER", "add a remote tier; TYPE is minio or s3", tiers.add, TIER),
  row("ilm tier ls ALIAS", "list the tiers", tiers.list),
  row("ilm tier info ALIAS [TIER]", "show how much data each tier stores", tiers.info),
  row(
    "ilm tier check ALIAS TIER",
    "test a tier by writing, reading and deleting an object",
    withVerb(tiers.change, "check"),
  ),
  row("ilm tier update ALIAS TIER", "replace a tier's credentials", withVerb(tiers.change, "update"), TIER_KEYS),
  row("ilm tier rm ALIAS TIER", "remove a tier that is empty", withVerb(tiers.change, "rm"), ["force", "dangerous"]),
  row("ilm restore TARGET", "restore a temporary local copy of a tiered object", tiers.restore, ["days", "version-id"]),

  row("replicate add TARGET", "replicate a bucket or prefix to another server", replication.add, NEW_REPLICA),
  row("replicate update TARGET", "change a replication rule or its target", replication.update, [...REPLICA, "state"]),
  row("replicate ls TARGET", "list the replication rules", replication.list),
  row("replicate rm TARGET", "remove replication rules", replication.remove, ["id", "all", "force"]),
  row("replicate backlog TARGET", "list the versions that are not replicated yet", replication.backlog, ["full"]),
  row(
    "replicate resync start TARGET",
    "resend all versions that a target lacks",
    withVerb(replication.resync, "start"),
    ["remote-bucket"],
  ),
  row("replicate resync status TARGET", "show the progress of a resync", withVerb(replication.resync, "status"), [
    "remote-bucket",
  ]),

  row(
    "batch generate ALIAS TYPE",
    "print a job template; TYPE is expire, keyrotate or replicate",
    withVerb(batch.printYaml, "generate"),
  ),
  row("batch start ALIAS FILE", "start a batch job", batch.start),
  row("batch ls ALIAS", "list batch jobs", batch.list, ["type"]),
  row("batch status ALIAS ID", "follow a job until it ends", batch.status),
  row("batch describe ALIAS ID", "print the definition of a job", withVerb(batch.printYaml, "describe")),
  row("batch cancel ALIAS ID", "stop a job", batch.cancel),

  row("event add TARGET ARN", "send a bucket's events to a target", addEvent, [...EVENT, "ignore-existing"]),
  row("event ls TARGET [ARN]", "list where events are sent", listEvents),
  row("event rm TARGET [ARN]", "stop sending events", removeEvents, [...EVENT, "force"]),

  row("admin info ALIAS", "show nodes, drives and usage", serverInfo),
  row("admin prometheus generate ALIAS", "print a Prometheus scrape configuration, with a bearer token", scrapeConfig),
  row("admin service restart ALIAS", "restart all nodes", withVerb(service, "restart"), ["wait", "dry-run"]),
  row("admin service stop ALIAS", "stop all nodes", withVerb(service, "stop")),
  row("admin trace ALIAS", "show requests as they complete", trace, TRACE),
  row("admin logs ALIAS [NODE]", "show and follow the server log", logs, ["last"]),
  row("admin kms key status ALIAS [KEY]", "test a master key", config.kmsKeyStatus),
  row("admin kms key usage ALIAS [KEY]", "show what needs each master key; fail if KEY is needed", keyUsage),
  row("admin kms key retire ALIAS KEY", "move everything from a master key to the default key", retireKey),
  row("support top locks ALIAS", "list the oldest locks between nodes", topLocks, ["count", "dev"]),
  row("support perf drive ALIAS", "measure the drives", withVerb(speedTest, "drive"), ["filesize", "serial", "dev"]),
  row("support perf net ALIAS", "measure the network between the nodes", withVerb(speedTest, "net"), [
    "duration",
    "dev",
  ]),
  row("support perf object ALIAS", "measure PUT and GET", withVerb(speedTest, "object"), [
    "duration",
    "size",
    "concurrent",
    "dev",
  ]),

  row(
    "admin config set ALIAS [SUBSYSTEM] [KEY=VALUE…]",
    "change settings; without values, list the keys",
    config.setConfig,
  ),
  row("admin config get ALIAS SUBSYSTEM…", "show settings", config.getConfig),
  row(
    "admin config reset ALIAS SUBSYSTEM [KEY…]",
    "reset settings to their defaults, or remove a target",
    config.resetConfig,
  ),
  row("admin config export ALIAS", "print all settings, with their secrets", config.exportConfig),
  row("admin config import ALIAS", "replace all settings from standard input", config.importConfig),
  row("admin config history ALIAS", "list recent configuration changes", config.configHistory, ["count", "clear"]),
  row("admin config restore ALIAS ID", "reapply a change from the configuration history", config.restoreConfig),
  row(
    "admin cluster iam export ALIAS",
    "save users, groups, policies and keys",
    withVerb(config.exportArchive, "iam"),
    ["output"],
  ),
  row(
    "admin cluster iam import ALIAS FILE",
    "import users, groups, policies and keys from an export",
    config.importIdentities,
  ),
  row("admin cluster bucket export TARGET", "save the settings of buckets", withVerb(config.exportArchive, "bucket"), [
    "output",
  ]),
  row(
    "admin cluster bucket import TARGET FILE",
    "import buckets and their settings from an export",
    config.importBuckets,
  ),

  row("admin replicate add ALIAS ALIAS…", "set up site replication, or add sites", sites.add, ["replicate-ilm-expiry"]),
  row("admin replicate info ALIAS", "list the sites", sites.info),
  row("admin replicate status ALIAS", "show whether the sites are in sync", sites.status),
  row("admin replicate update ALIAS", "change a site", sites.update, [
    "deployment-id",
    "endpoint",
    "bucket-bandwidth",
    "enable-ilm-expiry-replication",
    "disable-ilm-expiry-replication",
  ]),
  row("admin replicate rm ALIAS [SITE…]", "remove sites; they keep their data", sites.remove, ["all", "force"]),
  row(
    "admin replicate resync start ALIAS SITE",
    "resend all versions that a site lacks",
    withVerb(sites.resync, "start"),
  ),
  row("admin replicate resync status ALIAS SITE", "show the progress of a site resync", sites.resyncStatus),
  row("admin replicate resync cancel ALIAS SITE", "cancel a site resync", withVerb(sites.resync, "cancel")),

  row("admin user add ALIAS USER [SECRET_KEY]", "add a user, or change a user's secret key", users.addUser),
  row("admin user ls ALIAS", "list users", users.listUsers),
  row("admin user info ALIAS USER", "show a user", users.userInfo),
  row("admin user enable ALIAS USER", "enable a user", withVerb(users.setUser, "enabled")),
  row("admin user disable ALIAS USER", "disable a user", withVerb(users.setUser, "disabled")),
  row("admin user rm ALIAS USER", "remove a user", users.removeUser),

  row("admin group add ALIAS GROUP USER…", "add users to a group, creating the group if needed", users.addMembers),
  row("admin group ls ALIAS", "list groups", users.listGroups),
  row("admin group info ALIAS GROUP", "show a group", users.groupInfo),
  row("admin group enable ALIAS GROUP", "enable a group", withVerb(users.setGroup, "enabled")),
  row("admin group disable ALIAS GROUP", "disable a group", withVerb(users.setGroup, "disabled")),
  row("admin group rm ALIAS GROUP [USER…]", "remove members, or an empty group", users.removeMembers),

  row("admin policy create ALIAS POLICY FILE", "add or replace a policy", policies.create),
  row("admin policy ls ALIAS", "list policies", policies.list),
  row("admin policy info ALIAS POLICY", "print a policy", policies.info),
  row("admin policy rm ALIAS POLICY", "remove a policy", policies.remove),
  row("admin policy attach ALIAS POLICY…", "attach policies to a user or group", policies.attach, HOLDER),
  row("admin policy detach ALIAS POLICY…", "detach policies from a user or group", policies.detach, HOLDER),
  row("admin policy set ALIAS POLICIES HOLDER", "replace the policies of user=NAME or group=NAME", policies.replace),
  row("admin policy entities ALIAS", "show who has which policy", policies.entities, ["user", "group", "policy"]),

  row("admin accesskey create ALIAS [USER]", "create an access key", addKey, ["access-key", ...KEY]),
  row("admin accesskey ls ALIAS [USER…]", "list the access keys of users", listKeysOfUsers, ["all"]),
  row("admin accesskey info ALIAS KEY…", "show access keys", keyInfo),
  row("admin accesskey edit ALIAS KEY", "change an access key", editKey, KEY),
  row("admin accesskey enable ALIAS KEY", "enable an access key", withVerb(setKey, "on")),
  row("admin accesskey disable ALIAS KEY", "disable an access key", withVerb(setKey, "off")),
  row("admin accesskey rm ALIAS KEY", "remove an access key", removeKey),

  row(
    "idp ldap policy attach ALIAS POLICY…",
    "attach policies to an LDAP user or group",
    withVerb(policies.attach, "ldap"),
    HOLDER,
  ),
  row(
    "idp ldap policy detach ALIAS POLICY…",
    "detach policies from an LDAP user or group",
    withVerb(policies.detach, "ldap"),
    HOLDER,
  ),
  row("idp ldap accesskey create ALIAS [USER]", "create an access key for an LDAP user", withVerb(addKey, "ldap"), [
    "access-key",
    ...KEY,
  ]),
  row("idp ldap accesskey ls ALIAS [USER…]", "list the access keys of LDAP users", withVerb(listKeysOfUsers, "ldap"), [
    "all",
  ]),

  row("admin user svcacct add ALIAS USER", "same as admin accesskey create", addKey, ["access-key", ...KEY]),
  row("admin user svcacct ls ALIAS USER", "list the access keys of a user", listKeysOfUser),
  row("admin user svcacct info ALIAS KEY", "same as admin accesskey info", keyInfo),
  row("admin user svcacct edit ALIAS KEY", "same as admin accesskey edit", editKey, KEY),
  row("admin user svcacct enable ALIAS KEY", "same as admin accesskey enable", withVerb(setKey, "on")),
  row("admin user svcacct disable ALIAS KEY", "same as admin accesskey disable", withVerb(setKey, "off")),
  row("admin user svcacct rm ALIAS KEY", "same as admin accesskey rm", removeKey),
]);

export const SAME_WORDS: ReadonlyMap<string, string> = new Map([
  ["list", "ls"],
  ["remove", "rm"],
]);

/** Other names, mostly of earlier releases of `mc`. Scripts still have them, because they pin its image. */
export const OLD_BEGINNINGS: ReadonlyMap<string, string> = new Map([
  ["config host", "alias"],
  ["alias add", "alias set"],
  ["policy", "anonymous"],
  ["admin policy add", "admin policy create"],
  ["admin user svcacct set", "admin user svcacct edit"],
  ...["info", "edit", "enable", "disable", "rm"].map(
    (verb) => [`idp ldap accesskey ${verb}`, `admin accesskey ${verb}`] as const,
  ),
  ["ilm tier edit", "ilm tier update"],
  ...["add", "ls", "rm", "export", "import"].map((verb) => [`ilm ${verb}`, `ilm rule ${verb}`] as const),
]);
