/**
 * The table of all options. Precedence is: flag, `SHERD_*` variable, its `MINIO_*` alias, default. An empty variable
 * counts as unset. Unknown flags and `SHERD_*` variables are errors. Other `MINIO_*` variables are logged, with the
 * exceptions in `environment.ts`. A stored setting can replace a default: see `stored-options.ts`.
 */
import { z } from "zod";
import { CLUSTER_OPTIONS } from "./cluster-options.ts";
import { CONSOLE_OPTIONS } from "./console-options.ts";
import {
  ALERT_VARIABLE,
  BROWSER_VARIABLE,
  IDENTITY_VARIABLE,
  refuseCredentials,
  refuseUnknownVariables,
  TARGET_VARIABLE,
  unreadVariables,
} from "./environment.ts";
import type { Environment } from "./environment-files.ts";
import { FRONT_OPTIONS } from "./front-options.ts";
import { MAINTENANCE_OPTIONS } from "./maintenance-options.ts";
import { type OptionRow, row } from "./option-row.ts";
import {
  addressList,
  anyText,
  credentialOfLength,
  destinationList,
  domainList,
  integerBetween,
  listenAddress,
  oneOf,
  onlyDomains,
  onOff,
  optionalDurationMs,
  optionalSizeBytes,
  optionalText,
  originList,
  sizeBetween,
  spacedWords,
  storageClassText,
  timeoutMs,
  waitMs,
  wordList,
} from "./option-values.ts";
import { PROTECTION_OPTIONS } from "./protection-options.ts";
import { SFTP_OPTIONS } from "./sftp-options.ts";
import { UsageError } from "./usage-error.ts";

export const OPTIONS = {
  address: row({
    flag: "address",
    env: "ADDRESS",
    schema: listenAddress,
    fallback: ":9000",
    value: "HOST:PORT",
    help: "listen address for S3, health checks and metrics",
  }),
  ...CONSOLE_OPTIONS,
  certsDir: row({
    flag: "certs-dir",
    env: "CERTS_DIR",
    isOurs: true,
    schema: optionalText,
    fallback: "",
    value: "DIR",
    help:
      "TLS certificates in MinIO's layout: public.crt, private.key, " +
      "and a subdirectory for each additional host name",
  }),
  json: row({
    flag: "json",
    env: "JSON",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "log in JSON format",
  }),
  quiet: row({
    flag: "quiet",
    env: "QUIET",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "suppress the startup banner and informational log lines",
  }),
  debug: row({
    flag: "debug",
    env: "DEBUG",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: null,
    help: "also log each refused write, fence and rollback, and background passes that find nothing",
  }),
  allowRootDrive: row({
    flag: "allow-root-drive",
    env: "ALLOW_ROOT_DRIVE",
    isOurs: true,
    aliases: ["MINIO_CI_CD", "CI"],
    schema: onOff,
    fallback: "off",
    ifInvalid: "on",
    value: null,
    help: "allow formatting directories on the root file system, which are otherwise treated as unmounted drives",
  }),
  rootUser: row({
    flag: null,
    env: "ROOT_USER",
    aliases: ["SHERD_ACCESS_KEY", "MINIO_ACCESS_KEY"],
    schema: credentialOfLength(3),
    fallback: "minioadmin",
    value: "NAME",
    help: "access key of the administrator",
  }),
  rootPassword: row({
    flag: null,
    env: "ROOT_PASSWORD",
    aliases: ["SHERD_SECRET_KEY", "MINIO_SECRET_KEY"],
    schema: credentialOfLength(8),
    fallback: "minioadmin",
    value: "SECRET",
    help: "secret key of the administrator",
    secret: true,
  }),
  rootAccess: row({
    flag: null,
    env: "API_ROOT_ACCESS",
    schema: onOff,
    fallback: "on",
    ifInvalid: "off",
    value: "on|off",
    help: "whether root, root's access keys and root's sessions can sign in",
  }),
  ignoredProtections: row({
    flag: null,
    env: "IGNORE_PROTECTIONS",
    isOurs: true,
    schema: wordList,
    fallback: "",
    value: "SUB-SYSTEM,…",
    help: "start even though MinIO's stored settings enable these unsupported security features, such as policy_plugin",
  }),
  stsDurationMs: row({
    flag: null,
    env: "STS_DURATION",
    schema: optionalDurationMs,
    fallback: "",
    ifInvalid: "1h",
    value: "DURATION",
    help: "maximum lifetime of temporary credentials, at least 15m; longer requests are shortened to this value",
  }),
  domains: row({
    flag: null,
    env: "DOMAIN",
    schema: domainList,
    fallback: "",
    ifInvalid: onlyDomains,
    value: "NAME,…",
    help: "domains for virtual-host-style requests (BUCKET.DOMAIN)",
  }),
  websiteDomains: row({
    flag: null,
    env: "WEBSITE_DOMAIN",
    isOurs: true,
    schema: domainList,
    fallback: "",
    value: "NAME,…",
    help: "domains under which buckets are served as static websites (BUCKET.DOMAIN)",
  }),
  region: row({
    flag: null,
    env: "REGION",
    aliases: ["MINIO_SITE_REGION", "MINIO_REGION_NAME"],
    schema: anyText,
    fallback: "",
    value: "NAME",
    help: "region that requests must be signed for; empty accepts any",
  }),
  objectOwnership: row({
    flag: null,
    env: "OBJECT_OWNERSHIP",
    isOurs: true,
    schema: oneOf(["BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"]),
    fallback: "BucketOwnerEnforced",
    value: "RULE",
    help:
      "default object ownership: BucketOwnerEnforced disables ACLs; BucketOwnerPreferred enables ACLs; " +
      "ObjectWriter also makes each user a separate account",
  }),
  versionActions: row({
    flag: null,
    env: "VERSION_ACTIONS",
    isOurs: true,
    schema: oneOf(["either", "aws"]),
    fallback: "either",
    value: "RULE",
    help:
      "permission for requests with a version ID: aws requires a version action such as s3:GetObjectVersion; " +
      "either also accepts the plain action, such as s3:GetObject",
  }),
  replicationWildcard: row({
    flag: null,
    env: "REPLICATION_WILDCARD",
    isOurs: true,
    schema: oneOf(["off", "unlocked", "on"]),
    fallback: "unlocked",
    value: "off|unlocked|on",
    help: "whether s3:* includes the permission to send replicas; unlocked means only to buckets without object lock",
  }),
  tierCompliance: row({
    flag: null,
    env: "TIER_COMPLIANCE",
    isOurs: true,
    schema: onOff,
    fallback: "off",
    value: "on|off",
    help: "whether versions under COMPLIANCE retention may move to a tier, where no lock protects them",
  }),
  allowedDestinations: row({
    flag: null,
    env: "ALLOWED_DESTINATIONS",
    isOurs: true,
    schema: destinationList,
    fallback: "",
    value: "HOST[:PORT],…",
    help:
      "allowlist of servers for batch jobs and for new targets, tiers and identity providers; " +
      "by default, any server is allowed",
  }),
  leadingSlashes: row({
    flag: null,
    env: "LEADING_SLASHES",
    isOurs: true,
    schema: oneOf(["keep", "drop"]),
    fallback: "drop",
    value: "keep|drop",
    help: "leading slashes of keys: keep them as AWS does, or drop them as MinIO does",
  }),
  signatureV2: row({
    flag: null,
    env: "SIGNATURE_V2",
    isOurs: true,
    schema: onOff,
    fallback: "on",
    value: "on|off",
    help: "accept Signature Version 2, which old clients need",
  }),
  defaultChecksum: row({
    flag: null,
    env: "DEFAULT_CHECKSUM",
    isOurs: true,
    schema: onOff,
    fallback: "on",
    value: "on|off",
    help: "add a CRC64NVME checksum to uploads without one, as AWS does; MinIO does not",
  }),
  corsOrigins: row({
    flag: null,
    env: "API_CORS_ALLOW_ORIGIN",
    schema: originList,
    fallback: "*",
    value: "ORIGIN,…",
    help: "origins allowed for buckets without their own CORS rules; each may contain one *",
  }),
  standardClass: row({
    flag: null,
    env: "STORAGE_CLASS_STANDARD",
    schema: storageClassText,
    fallback: "",
    value: "EC:N",
    help: "parity of new objects; the default depends on the set size",
  }),
  reducedClass: row({
    flag: null,
    env: "STORAGE_CLASS_RRS",
    schema: storageClassText,
    fallback: "",
    value: "EC:N",
    help:
      "parity of objects stored as REDUCED_REDUNDANCY; " +
      "the default is EC:1, or in a cluster enough to lose one node",
  }),
  storageClassOptimize: row({
    flag: null,
    env: "STORAGE_CLASS_OPTIMIZE",
    schema: oneOf(["availability", "capacity"]),
    fallback: "availability",
    ifInvalid: "availability",
    value: "availability|capacity",
    help:
      "extra parity for writes while drives are offline: availability adds one shard per offline drive, " +
      "and capacity adds the minimum",
  }),
  inlineBlockBytes: row({
    flag: null,
    env: "STORAGE_CLASS_INLINE_BLOCK",
    schema: optionalSizeBytes,
    fallback: "",
    value: "SIZE",
    help: "largest shard that is stored inline in xl.meta; default 128KiB",
  }),
  setDriveCount: row({
    flag: null,
    env: "ERASURE_SET_DRIVE_COUNT",
    schema: integerBetween(0, 16),
    fallback: "0",
    value: "N",
    help: "drives in an erasure set; 0 chooses the largest possible size",
  }),
  resizeFrom: row({
    flag: "resize-from",
    env: "RESIZE_FROM",
    isOurs: true,
    schema: spacedWords,
    fallback: "",
    value: "OLD",
    help: "move all objects to the drives named now; OLD is the previous drive arguments, separated by spaces",
  }),
  codecThreads: row({
    flag: "codec-threads",
    env: "CODEC_THREADS",
    isOurs: true,
    schema: integerBetween(0, 256),
    fallback: "0",
    value: "N",
    help: "threads for hashing and erasure coding; 0 means one per core; drive I/O uses additional threads",
  }),
  codecIsa: row({
    flag: "codec-isa",
    env: "CODEC_ISA",
    isOurs: true,
    schema: oneOf(["auto", "portable", "avx2", "avx512", "neon"]),
    fallback: "auto",
    value: "ISA",
    help: "highest instruction set that the codec may use: auto, portable, avx2, avx512, neon",
  }),
  metricsAuth: row({
    flag: null,
    env: "PROMETHEUS_AUTH_TYPE",
    schema: z
      .string()
      .toLowerCase()
      .pipe(oneOf(["jwt", "public"])),
    fallback: "jwt",
    ifInvalid: "jwt",
    value: "jwt|public",
    help: "whether the metrics paths need a bearer token",
  }),
  ...FRONT_OPTIONS,
  ...CLUSTER_OPTIONS,
  ...MAINTENANCE_OPTIONS,
  ...PROTECTION_OPTIONS,
  ...SFTP_OPTIONS,
  connectionsMax: row({
    flag: null,
    env: "CONNECTIONS_MAX",
    isOurs: true,
    schema: integerBetween(1, 1_000_000),
    fallback: "16384",
    value: "N",
    help:
      "maximum open connections, if memory and file descriptors allow; " +
      "above this limit, idle connections are closed",
  }),
  trustedProxies: row({
    flag: "trusted-proxies",
    env: "TRUSTED_PROXIES",
    isOurs: true,
    aliases: ["MINIO_API_TRUSTED_PROXIES"], // Silo's
    schema: addressList,
    fallback: "",
    value: "ADDRESS,…",
    help: "addresses and networks of proxies whose forwarding headers are trusted",
  }),
  proxyHeader: row({
    flag: "proxy-header",
    env: "PROXY_HEADER",
    isOurs: true,
    schema: z
      .string()
      .toLowerCase()
      .pipe(oneOf(["x-forwarded-for", "x-real-ip", "forwarded"])),
    fallback: "x-forwarded-for",
    value: "NAME",
    help: "header that carries the client address from trusted proxies: x-forwarded-for, x-real-ip or forwarded",
  }),
  headerMs: row({
    flag: "read-header-timeout",
    env: "READ_HEADER_TIMEOUT",
    schema: timeoutMs,
    fallback: "30s",
    ifInvalid: "30s",
    value: "DURATION",
    help: "timeout for receiving the request headers",
  }),
  idleMs: row({
    flag: "idle-timeout",
    env: "IDLE_TIMEOUT",
    schema: timeoutMs,
    fallback: "75s",
    ifInvalid: "75s",
    value: "DURATION",
    help: "timeout for an idle keep-alive connection",
  }),
  bodyIdleMs: row({
    flag: null,
    env: "BODY_IDLE_TIMEOUT",
    isOurs: true,
    schema: timeoutMs,
    fallback: "60s",
    value: "DURATION",
    help: "timeout for a stalled request body; a stalled response gets five times as long",
  }),
  drainTimeoutMs: row({
    flag: "shutdown-timeout",
    env: "SHUTDOWN_TIMEOUT",
    schema: waitMs,
    fallback: "30s",
    ifInvalid: "30s",
    value: "DURATION",
    help: "how long SIGTERM waits for requests in flight",
  }),
  driveWaitMs: row({
    flag: "drive-wait",
    env: "DRIVE_WAIT",
    isOurs: true,
    schema: optionalDurationMs,
    fallback: "",
    value: "DURATION",
    help:
      "how long to wait for drives that another process has locked; " +
      "the default is --shutdown-timeout plus 30s for the server, 5s for drive repair, and otherwise 0s",
  }),
  logSizeBytes: row({
    flag: "log-size",
    env: "LOG_SIZE",
    isOurs: true, // MinIO's variable is the size of a log file
    schema: sizeBetween("48MiB", "4GiB"),
    fallback: "128MiB",
    value: "SIZE",
    help: "commit log size per drive (less on drives below 4 GiB); a larger log needs more memory and startup time",
  }),
  memoryLimitBytes: row({
    flag: "memlimit",
    env: "MEMLIMIT",
    schema: optionalSizeBytes,
    fallback: "",
    value: "SIZE",
    help: "memory limit, at least 256MiB; a lower cgroup limit also applies",
  }),
  applyAfterMs: row({
    flag: "apply-after",
    env: "APPLY_AFTER",
    isOurs: true,
    schema: waitMs,
    fallback: "1m",
    value: "DURATION",
    help:
      "how long a small write stays only in the commit log; " +
      "no file is created for an object that is deleted or overwritten sooner",
  }),
} as const;

export type OptionName = keyof typeof OPTIONS;

export type ServerOptions = {
  readonly [Name in OptionName]: z.output<(typeof OPTIONS)[Name]["schema"]>;
} & {
  /** Whether the well-known default root credentials are in use, implicitly or explicitly. */
  readonly rootIsDefault: boolean;
  /** `MINIO_*` variables that are set and have no effect, sorted. */
  readonly ignoredEnvironment: readonly string[];
  /** MinIO's variables whose value was replaced by their row's `ifInvalid`. */
  readonly invalidEnvironment: readonly string[];
  /** Flags of MinIO that were given and have no effect. */
  readonly ignoredFlags: readonly string[];
  /** The flags as they were given, for command lines that messages suggest. */
  readonly givenFlags: GivenFlags["flags"];
  /** The options that a flag or variable sets: `SHERD_…` name → the name that was used, such as `MINIO_REGION`. */
  readonly givenAs: ReadonlyMap<string, string>;
  /** `MINIO_IDENTITY_…` variables, which take precedence over the stored configuration. */
  readonly identityEnvironment: ReadonlyMap<string, string>;
  /** `MINIO_NOTIFY_…`, `MINIO_AUDIT_…` and `MINIO_LOGGER_…` variables, and those of alerts and of `browser`. */
  readonly targetEnvironment: ReadonlyMap<string, string>;
};

export const OPTION_ROWS = Object.entries(OPTIONS) as readonly [OptionName, OptionRow][];

/** The options given on the command line. */
export interface GivenFlags {
  readonly flags: ReadonlyMap<OptionName, { readonly flag: string; readonly text: string }>;
  /** Flags of MinIO that were given and have no effect. */
  readonly ignored: readonly string[];
}

/** Returns an option's environment variables, in order of precedence. */
export const namesOf = ({ env, isOurs, aliases = [] }: OptionRow): readonly string[] => [
  `SHERD_${env}`,
  ...(isOurs === true ? [] : [`MINIO_${env}`]),
  ...aliases,
];

/** Returns the text of an option and the name of its source for messages. */
function sourceOf(
  name: OptionName,
  given: GivenFlags,
  env: Environment,
): { readonly from: string; readonly text: string } {
  const flag = given.flags.get(name);
  if (flag !== undefined) return { from: `--${flag.flag}`, text: flag.text };

  const option: OptionRow = OPTIONS[name];
  const variable = namesOf(option).find((candidate) => (env[candidate] ?? "") !== "");
  if (variable === undefined) return { from: "default", text: option.fallback };
  return { from: variable, text: env[variable] ?? "" };
}

/**
 * Parses a value that was written for MinIO. An invalid value is replaced by the row's `ifInvalid`, if there is one.
 */
export function parseMinioValue({ schema, ifInvalid }: OptionRow, text: string): z.ZodSafeParseResult<unknown> {
  const parsed = schema.safeParse(text);
  if (parsed.success || ifInvalid === undefined) return parsed;
  return schema.safeParse(typeof ifInvalid === "string" ? ifInvalid : ifInvalid(text));
}

/**
 * Parses the text of an option, and throws UsageError if that fails. `wasInvalid` in the result means that the value is
 * what MinIO would use in place of the invalid text.
 */
function parsedValue(name: OptionName, { from, text }: ReturnType<typeof sourceOf>) {
  const option: OptionRow = OPTIONS[name];
  let parsed = option.schema.safeParse(text);

  const wasInvalid = !parsed.success;
  if (wasInvalid && !/^(?:--|SHERD_)/.test(from)) parsed = parseMinioValue(option, text);
  if (parsed.success) return { value: parsed.data, wasInvalid };

  const shown = option.secret === true ? "" : ` "${text}"`;
  throw new UsageError(`${from}${shown}: ${parsed.error.issues.map((issue) => issue.message).join("; ")}`);
}

/** Returns the value of one option, whatever is wrong with the others. Throws UsageError if this option is invalid. */
export function readOption<Name extends OptionName>(
  name: Name,
  given: GivenFlags,
  env: Environment,
): ServerOptions[Name] {
  return parsedValue(name, sourceOf(name, given, withoutOldCredentials(env))).value as ServerOptions[Name];
}

/** Returns the values of all options. Throws UsageError for the first invalid one. */
export function readOptions(given: GivenFlags, environment: Environment): ServerOptions {
  const names = OPTION_ROWS.flatMap(([, option]) => namesOf(option));
  refuseUnknownVariables(environment, names);
  const env = withoutOldCredentials(environment);

  const values: Record<string, unknown> = {};
  const givenAs = new Map<string, string>();
  const invalid: string[] = [];
  for (const [name, option] of OPTION_ROWS) {
    const source = sourceOf(name, given, env);
    const { value, wasInvalid } = parsedValue(name, source);

    values[name] = value;
    if (source.from !== "default") givenAs.set(`SHERD_${option.env}`, source.from);
    if (wasInvalid) invalid.push(source.from);
  }

  const userGiven = givenAs.has("SHERD_ROOT_USER");
  const passwordGiven = givenAs.has("SHERD_ROOT_PASSWORD");
  if (userGiven !== passwordGiven) {
    const have = userGiven ? "user" : "password";
    const lack = userGiven ? "password" : "user";
    throw new UsageError(
      `the root ${have} is set, but the root ${lack} is not; set SHERD_ROOT_${lack.toUpperCase()} too`,
    );
  }

  const { rootUser, rootPassword } = OPTIONS;
  const unread = unreadVariables(environment, names);
  if (!userGiven) {
    refuseEmptyCredentials(environment);
    refuseCredentials(environment, unread, rootPassword.fallback);
  }

  values["rootIsDefault"] =
    values["rootUser"] === rootUser.fallback && values["rootPassword"] === rootPassword.fallback;
  values["ignoredEnvironment"] = unread;
  values["invalidEnvironment"] = invalid;
  values["ignoredFlags"] = given.ignored;
  values["givenFlags"] = given.flags;
  values["givenAs"] = givenAs;

  const matching = (pattern: RegExp) =>
    new Map(Object.entries(env).filter(([name, value]) => pattern.test(name) && (value ?? "") !== ""));
  values["identityEnvironment"] = matching(IDENTITY_VARIABLE);
  values["targetEnvironment"] = new Map(
    [TARGET_VARIABLE, ALERT_VARIABLE, BROWSER_VARIABLE].flatMap((one) => [...matching(one)]),
  );

  // Each value was parsed by its row's schema, so it matches the mapped type.
  return values as ServerOptions;
}

const ROOT_VARIABLE = /^(?:SHERD|MINIO)_ROOT_(?:USER|PASSWORD)$/;
const OLD_ROOT_VARIABLE = /^(?:SHERD|MINIO)_(?:ACCESS|SECRET)_KEY$/;

/**
 * Drops the legacy root credential variables if a current one is set. As in MinIO, old and new names are never mixed.
 */
function withoutOldCredentials(env: Environment): Environment {
  const set = Object.entries(env).filter(([, value]) => (value ?? "") !== "");
  const [current] = set.find(([name]) => ROOT_VARIABLE.test(name)) ?? [];
  if (current === undefined) return env;

  // Whoever sets one with SHERD_ expects it to win over a default of an image.
  const [own] = set.find(([name]) => OLD_ROOT_VARIABLE.test(name) && name.startsWith("SHERD_")) ?? [];
  if (own !== undefined && current.startsWith("MINIO_")) {
    throw new UsageError(
      `${own} would be ignored because ${current} is set: set SHERD_ROOT_USER and SHERD_ROOT_PASSWORD`,
    );
  }

  return Object.fromEntries(set.filter(([name]) => !OLD_ROOT_VARIABLE.test(name)));
}

/** Refuses empty root credentials, as from `MINIO_ROOT_PASSWORD=${PASSWORD}` without a PASSWORD. */
function refuseEmptyCredentials(env: Environment): void {
  const empty = Object.keys(env).find(
    (name) => env[name] === "" && (ROOT_VARIABLE.test(name) || OLD_ROOT_VARIABLE.test(name)),
  );
  if (empty !== undefined) {
    throw new UsageError(`${empty} is set and empty: the server would run with the well-known default password`);
  }
}
