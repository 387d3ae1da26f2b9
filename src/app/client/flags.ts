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
  "config-dir": { also: ["C"], value: "DIR", help: "the folder of config.json and certs/CAs; also MC_CONFIG_DIR" },
  json: { help: "print a line of JSON for each result; also MC_JSON" },
  quiet: { also: ["q"], help: "show no progress bar; also MC_QUIET" },
  insecure: { help: "accept any TLS certificate; also MC_INSECURE" },
  "no-color": { also: ["disable-pager", "dp"], help: "the output never has colours or a pager" },
  help: { also: ["h"], help: "show this text" },

  api: { value: "S3v4", help: "save the alias without trying it" },
  path: { value: "auto|on", help: "buckets are always addressed by path" },
  "cluster-read": { help: "wait only until reads are served" },
  maintenance: { help: "wait until this node can be stopped" },

  "ignore-existing": { also: ["p"], help: "succeed if it exists" },
  region: { value: "NAME", help: "the region of the bucket" },
  "with-lock": { also: ["l"], help: "allow object locks; this enables versioning" },
  "with-versioning": { help: "enable versioning" },

  recursive: { also: ["r"], help: "everything below the folder" },
  versions: { help: "all versions and delete markers" },
  "version-id": { also: ["vid"], value: "ID", help: "only this version" },
  rewind: { value: "TIME", help: "as it was at a time such as 2030.01.02T15:04, or at an age such as 7d" },
  preserve: { also: ["a"], help: "keep the permissions and time of a file, and the tags of an object" },
  summarize: { help: "end with the number of objects and their size" },
  force: { help: "confirm a change that may affect many objects" },
  dangerous: { help: "confirm that all buckets are meant, or that data may be lost" },
  "dry-run": { also: ["fake"], help: "show what would be done, and change nothing" },
  "older-than": { value: "AGE", help: "only what is older, such as 7d or 1d12h" },
  "newer-than": { value: "AGE", help: "only what is newer" },
  attr: { value: "'A=1;B=2'", help: "headers and metadata of the new objects" },
  tags: { value: "'A=1&B=2'", help: "tags of the objects" },
  "storage-class": { also: ["sc"], value: "NAME", help: "storage class of the new objects" },
  overwrite: { help: "replace what has another size, or is older than the source" },
  remove: { help: "remove what the source does not have" },
  exclude: { value: "PATTERN", help: "leave these keys alone; may be repeated" },
  "keep-mirroring": { spelled: "watch", also: ["w"], help: "keep copying changes until interrupted" },
  incomplete: { also: ["I"], help: "unfinished multipart uploads instead of objects" },
  depth: { also: ["d"], value: "N", help: "print totals for N levels of folders; default 1" },
  "each-folder": { spelled: "recursive", also: ["r"], help: "print a total for every folder" },
  "last-changes": { spelled: "last", value: "N", help: "revert the last N changes of each object; default 1" },
  action: { value: "PUT|DELETE", help: "only objects whose last change is of this kind" },

  id: { value: "ID", help: "the name of the rule" },
  all: { help: "all of them" },
  prefix: { value: "TEXT", help: "only keys that begin so" },
  suffix: { value: "TEXT", help: "only keys that end so" },
  "size-lt": { value: "SIZE", help: "only smaller objects" },
  "size-gt": { value: "SIZE", help: "only larger objects" },
  "expire-days": { also: ["expiry-days"], value: "N", help: "delete objects at this age" },
  "expire-delete-marker": { also: ["expired-object-delete-marker"], help: "remove markers that hide no version" },
  "noncurrent-expire-days": {
    also: ["noncurrentversion-expiration-days"],
    value: "N",
    help: "remove versions so long after they were replaced",
  },
  "noncurrent-expire-newer": { value: "N", help: "keep so many replaced versions" },
  "transition-days": { value: "N", help: "move objects to a tier at this age" },
  "transition-tier": { value: "TIER", help: "that tier" },
  "noncurrent-transition-days": { value: "N", help: "move versions so long after they were replaced" },
  "noncurrent-transition-tier": { value: "TIER", help: "their tier" },
  "abort-upload-days": { value: "N", help: "abort unfinished uploads at this age" },
  event: {
    also: ["events"],
    value: "LIST",
    help: "of put, delete, get, replica, ilm and scanner; default put,delete,get",
  },

  user: { also: ["u"], value: "NAME", help: "a user" },
  group: { also: ["g"], value: "NAME", help: "a group" },
  policy: { value: "POLICY", help: "a policy: for a key its file, else its name" },
  "access-key": { value: "KEY", help: "for a new key, the default is a random one" },
  "secret-key": { value: "SECRET", help: "for a new key, the default is a random one" },
  name: { value: "TEXT", help: "a name for the key" },
  description: { also: ["comment"], value: "TEXT", help: "what the key is for" },
  expiry: { value: "TIME", help: "when the key ends, such as 2030-01-02 or 2030-01-02T15:04:05Z" },
  "expiry-duration": { value: "AGE", help: "how long the key lasts, such as 90d or 12h" },

  "name-pattern": { spelled: "name", value: "PATTERN", help: "only these names, such as '*.csv'" },
  "path-pattern": { spelled: "path", value: "PATTERN", help: "only these paths, such as 'photos/*'" },
  ignore: { value: "PATTERN", help: "not these paths; may be repeated" },
  regex: { value: "REGEX", help: "only paths that match" },
  larger: { value: "SIZE", help: "only larger objects" },
  smaller: { value: "SIZE", help: "only smaller objects" },
  query: { also: ["e"], value: "SQL", help: "default: select * from S3Object" },
  expire: { also: ["E"], value: "AGE", help: "how long it works; 7d at most, which is the default" },
  "content-type": { also: ["T"], value: "TYPE", help: "the type that the object gets" },
  size: { value: "SIZE", help: "such as 64MiB or 5GB" },
  default: { help: "for new versions in the bucket" },

  "remote-bucket": { value: "TARGET", help: "ALIAS/BUCKET or https://KEY:SECRET@HOST/BUCKET; for a resync the ARN" },
  replicate: { value: "LIST", help: "of delete-marker, delete, existing-objects and metadata-sync; default all" },
  priority: { value: "N", help: "unique; of a target's matching rules, the highest decides" },
  bandwidth: { value: "SIZE", help: "bytes per second to the target" },
  disable: { help: "add the rule, but leave it off" },
  "disable-proxy": { help: "never read from the target what is missing here" },
  state: { value: "enable|disable", help: "resume or pause the rule" },
  full: { help: "the list is always complete" },
  "replicate-ilm-expiry": { help: "share the lifecycle rules that expire objects" },
  "enable-ilm-expiry-replication": { help: "share them from now on" },
  "disable-ilm-expiry-replication": { help: "stop sharing them" },
  "deployment-id": { value: "ID", help: 'the site, as "admin replicate info" shows it' },
  "bucket-bandwidth": { value: "SIZE", help: "bytes per second to that site, for each bucket" },
  endpoint: { value: "URL", help: "the address of the other server" },
  bucket: { value: "NAME", help: "the bucket there" },
  days: { value: "N", help: "how long the copy stays; default 1" },
  type: { value: "TYPE", help: "only jobs of this type" },

  count: { also: ["c", "n"], value: "N", help: "so many at most" },
  "error-count": { also: ["e"], value: "N", help: "give up after so many failures in a row" },
  exit: { also: ["x"], help: "end at the first success" },
  interval: { also: ["i"], value: "SECONDS", help: "between requests; default 1" },
  wait: { also: ["w"], help: "wait until the server takes writes again" },
  clear: { help: "remove all entries" },
  output: { also: ["o"], value: "FILE", help: "the file to write" },
  call: { value: "KIND", help: "s3 (default), internal, storage, scanner, healing, ilm, decommission, rebalance" },
  errors: { also: ["e"], help: "only failures" },
  verbose: { also: ["v"], help: "with headers and the error" },
  "response-duration": { value: "TIME", help: "only what takes longer, such as 500ms" },
  method: { value: "METHOD", help: "only such requests; may be repeated" },
  last: { also: ["l"], value: "N", help: "so many earlier entries of each node" },
  duration: { value: "TIME", help: "of each part of the test; default 10s" },
  concurrent: { value: "N", help: "requests at once in each process; default 32" },
  filesize: { value: "SIZE", help: "of the file on each drive; default 1GiB" },
  serial: { help: "one drive after the other" },
  dev: { also: ["airgap"], help: "no subscription is needed anyway" },

  // Of the commands of `sherd` itself.
  "certs-dir": { value: "DIR", help: "also trust the certificate authorities in DIR/CAs" },
  watch: { help: "refresh every two seconds until interrupted" },
  accept: { help: "believe the clock, after showing what expires then" },
  acknowledge: { help: "repair nothing, and remove the report of lost writes from sherd status" },
  deep: { help: "also read and verify the content" },
  follow: { help: "keep copying changes, deletes too, until interrupted" },
  final: { help: "copy and delete until both sides are equal, then apply lifecycle rules and quotas" },
  since: {
    value: "TIME",
    help: "with --final, after clients have switched: copy the versions written from this time on, add locks, and name other differences",
  },
  workers: { value: "N", help: "keys that are processed at once (default 16)" },
  detach: { help: "start it, and do not wait for it to finish" },
  "leave-quarantine": { help: "let it end although versions in quarantine stay on the pool's drives" },
  rules: { value: "FILE", help: "try these rules, in S3's XML or the JSON of `mc` or the AWS CLI" },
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

/** `--dry-run=yes` must not count as off. Throws UsageError. */
export function refuseOddSwitches(flags: GivenFlags): void {
  for (const [flag, texts] of flags) {
    const { value }: FlagRow = FLAGS[flag];
    const isClear = texts.every((text) => isOn(text) || /^(?:0|false|off)$/i.test(text));
    if (value === undefined && !isClear) throw new UsageError(`--${flag} is true or false`);
  }
}
