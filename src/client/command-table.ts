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
import { makeBuckets, removeBuckets, setVersioning, versioningInfo } from "./commands/buckets.ts";
import { cat, copy, pipe } from "./commands/copy.ts";
import { addEvent, listEvents, removeEvents } from "./commands/events.ts";
import { ready, serverInfo } from "./commands/health.ts";
import { addRule, exportRules, importRules, listRules, removeRules } from "./commands/lifecycle.ts";
import { list, stat } from "./commands/list.ts";
import { mirror } from "./commands/mirror.ts";
import * as policies from "./commands/policies.ts";
import { scrapeConfig } from "./commands/prometheus.ts";
import { remove } from "./commands/remove.ts";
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
];

export const COMMAND_TABLE: ReadonlyMap<string, ClientCommand> = new Map([
  row("alias set ALIAS URL [ACCESS_KEY] [SECRET_KEY]", "give a server and its keys a name", setAlias, ["api", "path"]),
  row("alias ls [ALIAS]", "show aliases with their keys", listAliases),
  row("alias rm ALIAS", "forget an alias", removeAlias),
  row("ready ALIAS", "wait until the server takes writes", ready, ["cluster-read", "maintenance"]),

  row("mb TARGET…", "make buckets", makeBuckets, ["ignore-existing", "region", "with-lock", "with-versioning"]),
  row("rb TARGET…", "remove buckets", removeBuckets, ["force", "dangerous"]),
  row("ls [TARGET…]", "list buckets, objects or files", list, ["recursive", "versions", "summarize"]),
  row("stat TARGET…", "show the metadata of objects or buckets", stat, ["version-id"]),
  row("cp SOURCE… TARGET", "copy files and objects", copy, ["recursive", "version-id", ...AGE, ...NEW_OBJECT]),
  row("cat TARGET…", "print objects", cat, ["version-id"]),
  row("pipe TARGET", "store standard input as an object", pipe, NEW_OBJECT),
  row("mirror SOURCE TARGET", "copy what a folder lacks", mirror, [
    "overwrite",
    "remove",
    "exclude",
    "dry-run",
    ...AGE,
  ]),
  row("rm TARGET…", "remove objects", remove, [
    "recursive",
    "force",
    "dangerous",
    "versions",
    "version-id",
    "dry-run",
    ...AGE,
  ]),

  row("anonymous set PERMISSION TARGET", "allow anyone: private, download, upload or public", setAccess, ["recursive"]),
  row("anonymous get TARGET", "show what anyone may do", getAccess),
  row("anonymous ls TARGET", "list the prefixes that are open to anyone", listAccess),
  row("anonymous set-json FILE TARGET", "replace the policy of a bucket", setPolicy),
  row("anonymous get-json TARGET", "print the policy of a bucket", getPolicy),

  row("version enable TARGET", "keep the versions of a bucket's objects", (call) => setVersioning(call, "enable")),
  row("version suspend TARGET", "make no further versions", (call) => setVersioning(call, "suspend")),
  row("version info TARGET", "show whether a bucket keeps versions", versioningInfo),

  row("ilm rule add TARGET", "add a lifecycle rule", addRule, RULE),
  row("ilm rule ls TARGET", "list the lifecycle rules", listRules),
  row("ilm rule rm TARGET", "remove one rule, or all", removeRules, ["id", "all", "force"]),
  row("ilm rule export TARGET", "print the rules as JSON", exportRules),
  row("ilm rule import TARGET", "replace the rules by the JSON on standard input", importRules),

  row("event add TARGET ARN", "send a bucket's events to a target", addEvent, [...EVENT, "ignore-existing"]),
  row("event ls TARGET [ARN]", "list where events are sent", listEvents),
  row("event rm TARGET [ARN]", "stop sending events", removeEvents, [...EVENT, "force"]),

  row("admin info ALIAS", "show nodes, drives and usage", serverInfo),
  row("admin prometheus generate ALIAS", "print a scrape configuration, with a token of the alias", scrapeConfig),

  row("admin user add ALIAS USER [SECRET_KEY]", "add a user, or change the secret", users.addUser),
  row("admin user ls ALIAS", "list users", users.listUsers),
  row("admin user info ALIAS USER", "show a user", users.userInfo),
  row("admin user enable ALIAS USER", "let a user in again", (call) => users.setUser(call, "enabled")),
  row("admin user disable ALIAS USER", "lock a user out", (call) => users.setUser(call, "disabled")),
  row("admin user rm ALIAS USER", "remove a user", users.removeUser),

  row("admin group add ALIAS GROUP USER…", "add users to a group, which may be new", users.addMembers),
  row("admin group ls ALIAS", "list groups", users.listGroups),
  row("admin group info ALIAS GROUP", "show a group", users.groupInfo),
  row("admin group enable ALIAS GROUP", "let a group's policies count", (call) => users.setGroup(call, "enabled")),
  row("admin group disable ALIAS GROUP", "suspend a group's policies", (call) => users.setGroup(call, "disabled")),
  row("admin group rm ALIAS GROUP [USER…]", "remove members, or an empty group", users.removeMembers),

  row("admin policy create ALIAS POLICY FILE", "add or replace a policy", policies.create),
  row("admin policy ls ALIAS", "list policies", policies.list),
  row("admin policy info ALIAS POLICY", "print a policy", policies.info),
  row("admin policy rm ALIAS POLICY", "remove a policy", policies.remove),
  row("admin policy attach ALIAS POLICY…", "give policies to a user or group", policies.attach, ["user", "group"]),
  row("admin policy detach ALIAS POLICY…", "take policies away", policies.detach, ["user", "group"]),
  row("admin policy set ALIAS POLICIES HOLDER", "replace the policies of user=NAME or group=NAME", policies.replace),
  row("admin policy entities ALIAS", "show who has which policy", policies.entities, ["user", "group", "policy"]),

  row("admin accesskey create ALIAS [USER]", "make an access key", addKey, ["access-key", ...KEY]),
  row("admin accesskey ls ALIAS [USER…]", "list the access keys of users", listKeysOfUsers, ["all"]),
  row("admin accesskey info ALIAS KEY…", "show access keys", keyInfo),
  row("admin accesskey edit ALIAS KEY", "change an access key", editKey, KEY),
  row("admin accesskey enable ALIAS KEY", "let a key in again", (call) => setKey(call, "on")),
  row("admin accesskey disable ALIAS KEY", "lock a key out", (call) => setKey(call, "off")),
  row("admin accesskey rm ALIAS KEY", "remove an access key", removeKey),

  row("admin user svcacct add ALIAS USER", "as accesskey create", addKey, ["access-key", ...KEY]),
  row("admin user svcacct ls ALIAS USER", "list the access keys of a user", listKeysOfUser),
  row("admin user svcacct info ALIAS KEY", "as accesskey info", keyInfo),
  row("admin user svcacct edit ALIAS KEY", "as accesskey edit", editKey, KEY),
  row("admin user svcacct enable ALIAS KEY", "as accesskey enable", (call) => setKey(call, "on")),
  row("admin user svcacct disable ALIAS KEY", "as accesskey disable", (call) => setKey(call, "off")),
  row("admin user svcacct rm ALIAS KEY", "as accesskey rm", removeKey),
]);

export const SAME_WORDS: ReadonlyMap<string, string> = new Map([
  ["list", "ls"],
  ["remove", "rm"],
]);

/** Spellings of earlier releases of `mc`. Scripts still have them, because they pin its image. */
export const OLD_BEGINNINGS: ReadonlyMap<string, string> = new Map([
  ["config host", "alias"],
  ["alias add", "alias set"],
  ["policy", "anonymous"],
  ["admin policy add", "admin policy create"],
  ["admin user svcacct set", "admin user svcacct edit"],
  ...["add", "ls", "rm", "export", "import"].map((verb) => [`ilm ${verb}`, `ilm rule ${verb}`] as const),
]);
