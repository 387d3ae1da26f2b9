/** The table of the flags that are no settings of the server. A command's row says which of them it takes. */
import { UsageError } from "#app/config/usage-error.ts";

export interface FlagRow {
  /** Its spelling, if that is not its key: two commands may give one spelling different meanings. */
  readonly spelled?: string;
  /** Other spellings. */
  readonly also?: readonly string[];
  /** What its value is. A flag without it is a switch. */
  readonly value?: string;
  readonly help: string;
}

export const FLAGS = {
  "config-dir": { also: ["C"], value: "DIR", help: "directory with config.json and certs/CAs; also MC_CONFIG_DIR" },
  json: { help: "print a line of JSON for each result; also MC_JSON" },
  quiet: { also: ["q"], help: "show no progress bar; also MC_QUIET" },
  insecure: { help: "accept any TLS certificate; also MC_INSECURE" },
  "no-color": { also: ["disable-pager", "dp"], help: "accepted for compatibility; the output is always plain" },
  help: { also: ["h"], help: "show this text" },

  api: { value: "S3v4", help: "save the alias without testing the connection" },
  path: { value: "auto|on", help: "accepted for compatibility; requests always use path style" },
  "cluster-read": { help: "wait only until reads are served" },
  maintenance: { help: "wait until this node can be stopped" },

  "ignore-existing": { also: ["p"], help: "succeed if the bucket or rule already exists" },
  region: { value: "NAME", help: "the region of the bucket" },
  "with-lock": { also: ["l"], help: "allow object locks; this enables versioning" },
  "with-versioning": { help: "enable versioning" },

  recursive: { also: ["r"], help: "include everything below the folder" },
  versions: { help: "include all versions and delete markers" },
  "version-id": { also: ["vid"], value: "ID", help: "only this version" },
  rewind: { value: "TIME", help: "use the versions of a past time, such as 2030.01.02T15:04 or 7d (ago)" },
  preserve: { also: ["a"], help: "keep the permissions and time of a file, and the tags of an object" },
  summarize: { help: "end with the number of objects and their size" },
  force: { help: "confirm a change that may affect many objects" },
  dangerous: { help: "confirm a change that affects all buckets or can lose data" },
  "dry-run": { also: ["fake"], help: "show what would be done, and change nothing" },
  "older-than": { value: "AGE", help: "only objects older than AGE, such as 7d or 1d12h" },
  "newer-than": { value: "AGE", help: "only objects newer than AGE" },
  attr: { value: "'A=1;B=2'", help: "headers and metadata of the new objects" },
  tags: { value: "'A=1&B=2'", help: "tags of the objects" },
  "storage-class": { also: ["sc"], value: "NAME", help: "storage class of the new objects" },
  overwrite: { help: "replace objects that differ in size or are older than the source" },
  remove: { help: "remove objects from the target that are not in the source" },
  exclude: { value: "PATTERN", help: "skip keys that match PATTERN; may be repeated" },
  "keep-mirroring": { spelled: "watch", also: ["w"], help: "keep copying changes until interrupted" },
  incomplete: { also: ["I"], help: "act on unfinished multipart uploads instead of objects" },
  depth: { also: ["d"], value: "N", help: "print totals for N levels of folders; default 1" },
  "each-folder": { spelled: "recursive", also: ["r"], help: "print a total for every folder" },
  "last-changes": { spelled: "last", value: "N", help: "revert the last N changes of each object; default 1" },
  action: { value: "PUT|DELETE", help: "only objects whose last change is of this kind" },

  id: { value: "ID", help: "the name of the rule" },
  all: { help: "act on all rules, sites or users" },
  prefix: { value: "TEXT", help: "key prefix, such as photos/" },
  suffix: { value: "TEXT", help: "key suffix, such as .jpg" },
  "size-lt": { value: "SIZE", help: "only objects smaller than SIZE" },
  "size-gt": { value: "SIZE", help: "only objects larger than SIZE" },
  "expire-days": { also: ["expiry-days"], value: "N", help: "delete objects N days after their creation" },
  "expire-delete-marker": {
    also: ["expired-object-delete-marker"],
    help: "remove delete markers that have no versions left",
  },
  "noncurrent-expire-days": {
    also: ["noncurrentversion-expiration-days"],
    value: "N",
    help: "remove versions N days after they become noncurrent",
  },
  "noncurrent-expire-newer": { value: "N", help: "keep the newest N noncurrent versions" },
  "transition-days": { value: "N", help: "move objects to a tier N days after their creation" },
  "transition-tier": { value: "TIER", help: "destination tier for --transition-days" },
  "noncurrent-transition-days": { value: "N", help: "move versions to a tier N days after they become noncurrent" },
  "noncurrent-transition-tier": { value: "TIER", help: "destination tier for --noncurrent-transition-days" },
  "abort-upload-days": { value: "N", help: "abort unfinished uploads N days after they began" },
  event: {
    also: ["events"],
    value: "LIST",
    help: "any of put, delete, get, replica, ilm and scanner; default put,delete,get",
  },

  user: { also: ["u"], value: "NAME", help: "user name" },
  group: { also: ["g"], value: "NAME", help: "group name" },
  policy: { value: "POLICY", help: "policy file for an access key, or policy name for other commands" },
  "access-key": { value: "KEY", help: "access key; when you create a key, the default is random" },
  "secret-key": { value: "SECRET", help: "secret key; when you create a key, the default is random" },
  name: { value: "TEXT", help: "a name for the key" },
  description: { also: ["comment"], value: "TEXT", help: "what the key is for" },
  expiry: { value: "TIME", help: "when the key expires, such as 2030-01-02 or 2030-01-02T15:04:05Z" },
  "expiry-duration": { value: "AGE", help: "how long the key is valid, such as 90d or 12h" },

  "name-pattern": { spelled: "name", value: "PATTERN", help: "only these names, such as '*.csv'" },
  "path-pattern": { spelled: "path", value: "PATTERN", help: "only these paths, such as 'photos/*'" },
  ignore: { value: "PATTERN", help: "skip paths that match PATTERN; may be repeated" },
  regex: { value: "REGEX", help: "only paths that match REGEX" },
  larger: { value: "SIZE", help: "only objects larger than SIZE" },
  smaller: { value: "SIZE", help: "only objects smaller than SIZE" },
  query: { also: ["e"], value: "SQL", help: "statement to run; default: select * from S3Object" },
  expire: { also: ["E"], value: "AGE", help: "how long the URL is valid; default and maximum 7d" },
  "content-type": { also: ["T"], value: "TYPE", help: "content type of the uploaded object" },
  size: { value: "SIZE", help: "size of the quota or test object, such as 64MiB or 5GB" },
  default: { help: "act on the bucket's default retention (required)" },

  "remote-bucket": { value: "TARGET", help: "ALIAS/BUCKET or https://KEY:SECRET@HOST/BUCKET; for a resync the ARN" },
  replicate: { value: "LIST", help: "any of delete-marker, delete, existing-objects and metadata-sync; default all" },
  priority: { value: "N", help: "unique rule priority; the highest wins where rules overlap" },
  bandwidth: { value: "SIZE", help: "maximum bytes per second to the target" },
  disable: { help: "add the rule in the disabled state" },
  "disable-proxy": { help: "do not proxy reads of missing objects to the target" },
  state: { value: "enable|disable", help: "resume or pause the rule" },
  full: { help: "accepted for compatibility; the list is always complete" },
  "replicate-ilm-expiry": { help: "also replicate lifecycle expiry rules" },
  "enable-ilm-expiry-replication": { help: "start replicating lifecycle expiry rules" },
  "disable-ilm-expiry-replication": { help: "stop replicating lifecycle expiry rules" },
  "deployment-id": { value: "ID", help: 'deployment ID of the site, from "admin replicate info"' },
  "bucket-bandwidth": { value: "SIZE", help: "maximum bytes per second to the site, for each bucket" },
  endpoint: { value: "URL", help: "the address of the other server" },
  bucket: { value: "NAME", help: "the bucket on the other server" },
  days: { value: "N", help: "days to keep the restored copy; default 1" },
  type: { value: "TYPE", help: "only jobs of this type" },

  count: { also: ["c", "n"], value: "N", help: "maximum number of requests or entries" },
  "error-count": { also: ["e"], value: "N", help: "stop after N consecutive failures" },
  exit: { also: ["x"], help: "exit after the first success" },
  interval: { also: ["i"], value: "SECONDS", help: "pause between requests; default 1" },
  wait: { also: ["w"], help: "wait until the server accepts writes again" },
  clear: { help: "clear the history" },
  output: { also: ["o"], value: "FILE", help: "the file to write" },
  call: {
    value: "KIND",
    help: "what to trace: s3 (default), internal, storage, scanner, healing, ilm, decommission, rebalance",
  },
  errors: { also: ["e"], help: "only failures" },
  verbose: { also: ["v"], help: "also show headers and errors" },
  "response-duration": { value: "TIME", help: "only calls slower than TIME, such as 500ms" },
  method: { value: "METHOD", help: "only requests with this HTTP method; may be repeated" },
  last: { also: ["l"], value: "N", help: "begin with the last N entries of each node" },
  duration: { value: "TIME", help: "duration of each test phase; default 10s" },
  concurrent: { value: "N", help: "concurrent requests in each process; default 32" },
  filesize: { value: "SIZE", help: "size of the test file on each drive; default 1GiB" },
  serial: { help: "test one drive at a time" },
  dev: { also: ["airgap"], help: "accepted for compatibility; has no effect" },

  // Of the commands of `sherd` itself.
  "certs-dir": { value: "DIR", help: "also trust the certificate authorities in DIR/CAs" },
  watch: { help: "refresh every two seconds until interrupted" },
  accept: { help: "show what will expire, and then trust the clock" },
  acknowledge: { help: "clear the report of lost writes from sherd status; repairs nothing" },
  deep: { help: "also read and verify the content" },
  follow: { help: "keep copying changes, including deletes, until interrupted" },
  final: { help: "copy and delete until both sides are equal, then apply lifecycle rules and quotas" },
  since: {
    value: "TIME",
    help:
      "with --final, after clients have switched: copy versions written since TIME, add missing object locks, " +
      "and report other differences",
  },
  workers: { value: "N", help: "number of keys to process concurrently (default 16)" },
  detach: { help: "start the operation, and do not wait for it to finish" },
  "leave-quarantine": { help: "finish the drain even if quarantined versions remain in the pool" },
  rules: { value: "FILE", help: "preview the rules in FILE (S3 XML, or JSON from `mc` or the AWS CLI)" },
  at: { value: "DATE", help: "show what is due on this date instead of now" },
  content: { help: "also download every object, and check it against its hashes" },
  restore: { value: "ID", help: "restore this version" },
  drop: { value: "ID", help: "delete this version permanently" },
} as const satisfies Readonly<Record<string, FlagRow>>;

export type FlagName = keyof typeof FLAGS;

/** The values of each flag that was given, in their order. */
export type GivenFlags = ReadonlyMap<FlagName, readonly string[]>;

/** Every command of the client takes these. */
export const GLOBAL_FLAGS: readonly FlagName[] = ["config-dir", "json", "quiet", "insecure", "no-color", "help"];

export function isOn(text: string | undefined): boolean {
  return /^(?:1|true|on)$/i.test(text ?? "");
}

/** Refuses, with UsageError, a switch that is neither true nor false: `--dry-run=yes` must not count as off. */
export function refuseOddSwitches(flags: GivenFlags): void {
  for (const [flag, texts] of flags) {
    const { value }: FlagRow = FLAGS[flag];
    const isClear = texts.every((text) => isOn(text) || /^(?:0|false|off)$/i.test(text));
    if (value === undefined && !isClear) throw new UsageError(`--${flag} must be true or false`);
  }
}
