/** The table of the flags that are no settings of the server. A command's row says which of them it takes. */
import { UsageError } from "../config/usage-error.ts";

export interface FlagRow {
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
  summarize: { help: "end with the number of objects and their size" },
  force: { help: "confirm that much may be removed" },
  dangerous: { help: "confirm that all buckets are meant" },
  "dry-run": { also: ["fake"], help: "show what would be done, and change nothing" },
  "older-than": { value: "AGE", help: "only what is older, such as 7d or 1d12h" },
  "newer-than": { value: "AGE", help: "only what is newer" },
  attr: { value: "'A=1;B=2'", help: "headers and metadata of the new objects" },
  tags: { value: "'A=1&B=2'", help: "tags of the objects" },
  "storage-class": { also: ["sc"], value: "NAME", help: "storage class of the new objects" },
  overwrite: { help: "replace what has another size, or is older than the source" },
  remove: { help: "remove what the source does not have" },
  exclude: { value: "PATTERN", help: "leave these keys alone; may be repeated" },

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
  event: { value: "LIST", help: "of put, delete, get, replica, ilm and scanner; default put,delete,get" },

  user: { also: ["u"], value: "NAME", help: "a user" },
  group: { also: ["g"], value: "NAME", help: "a group" },
  policy: { value: "POLICY", help: "a policy: for a key its file, else its name" },
  "access-key": { value: "KEY", help: "default: a random one" },
  "secret-key": { value: "SECRET", help: "for a new key, the default is a random one" },
  name: { value: "TEXT", help: "a name for the key" },
  description: { also: ["comment"], value: "TEXT", help: "what the key is for" },
  expiry: { value: "TIME", help: "when the key ends, such as 2030-01-02 or 2030-01-02T15:04:05Z" },
  "expiry-duration": { value: "AGE", help: "how long the key lasts, such as 90d or 12h" },

  // Of the commands of `sherd` itself.
  "certs-dir": { value: "DIR", help: "also trust the certificate authorities in DIR/CAs" },
  watch: { help: "refresh every two seconds until interrupted" },
  accept: { help: "believe the clock, after showing what expires then" },
  deep: { help: "also read and verify the content" },
  follow: { help: "keep copying changes, deletes too, until interrupted" },
  final: { help: "copy and delete until both sides are equal, then apply lifecycle rules and quotas" },
  since: {
    value: "TIME",
    help: "with --final, after clients have switched: copy only versions written from this time on",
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
