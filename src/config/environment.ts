/**
 * Checks environment variables that no option reads. Unknown `MINIO_*` variables are logged and ignored. Those whose
 * names suggest credentials, keys, certificates or identities abort startup instead, because ignoring them could leave
 * the server unprotected.
 */
import { type Environment, FILE_VARIABLES, isSetByImage } from "./environment-files.ts";
import { nearestOrHelp } from "./nearest-name.ts";
import { UsageError } from "./usage-error.ts";

/** Configuration of identity providers, which takes precedence over the stored one. `admin` checks its keys. */
export const IDENTITY_VARIABLE = /^MINIO_IDENTITY_(?:OPENID|LDAP|TLS)_[A-Z0-9_]+$/;
/** Configuration of event, audit and log targets, which also takes precedence over the stored one. */
export const TARGET_VARIABLE =
  /^MINIO_(?:NOTIFY_(?:WEBHOOK|KAFKA|AMQP|NATS|MQTT|REDIS|POSTGRES|MYSQL|ELASTICSEARCH)|AUDIT_(?:WEBHOOK|KAFKA)|LOGGER_WEBHOOK)_./;
/** The keys of `alert_webhook` and `alert_mail`, with or without the name of a receiver. */
export const ALERT_VARIABLE =
  /^SHERD_ALERT_(?:(?:WEBHOOK|MAIL)_(?:ENABLE|DELAY)|WEBHOOK_(?:ENDPOINT|AUTH_TOKEN)|MAIL_(?:SERVER|SECURITY|USERNAME|PASSWORD|FROM|TO))(?:_\w+)?(?<!_FILE)$/;
/** The keys of the stored `browser` settings. */
export const BROWSER_VARIABLE = /^MINIO_BROWSER_(?:HSTS_(?:SECONDS|INCLUDE_SUBDOMAINS|PRELOAD)|REFERRER_POLICY)$/;

/**
 * Variables that Kubernetes and old Docker links set for each service, such as `MINIO_TLS_SERVICE_HOST` and
 * `MINIO_PORT_9000_TCP_ADDR`.
 */
const SERVICE_LINK = /_SERVICE_(?:HOST|PORT(?:_[A-Z0-9_]+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_(?:PROTO|PORT|ADDR))?$/;

/** `SHERD_*` variables that are not options: the drives, and settings of tests. */
const NOT_OPTIONS: readonly string[] = [
  "SHERD_VOLUMES",
  "SHERD_FIXTURES",
  "SHERD_SIM_SEED",
  "SHERD_FUZZ_SECONDS",
  "SHERD_FUZZ_SEED",
  "SHERD_ARM64",
  "SHERD_BIN",
  "SHERD_COMPAT_DIR",
  "SHERD_COMPAT_ENDPOINT",
  "SHERD_COMPAT_MC",
  "SHERD_COMPAT_MC_TESTS",
  "SHERD_COMPAT_MINIO_GO",
];
/** Variables that Kubernetes sets if a service is called "sherd". */
const OWN_SERVICE = /^SHERD_(?:SERVICE|PORT)(?:_|$)/;

/** Variables for MinIO's updates and images, which are safe to ignore. */
const HARMLESS: ReadonlySet<string> = new Set([
  "MINIO_UPDATE",
  "MINIO_UPDATE_MINISIGN_PUBKEY",
  "MINIO_OPTS",
  "MINIO_ARGS",
  "MINIO_VOLUMES",
  "MINIO_ENDPOINTS",
]);

/**
 * Prefixes of features that sherd does not have. Their secrets are for servers that MinIO connects to, and do not
 * protect MinIO itself.
 */
const OTHER_SERVERS = new RegExp(
  "^MINIO_(?:NOTIFY|AUDIT|LOGGER|LAMBDA|SUBNET|CALLHOME|PROMETHEUS|LOG|ETCD|BROWSER|CONSOLE|DNS|CLIENT|APACHE|" +
    "OPERATOR)_",
);

/** Variables that look like secrets but protect nothing. Images and operators set them alongside the real ones. */
const PROTECTING_NOTHING: ReadonlySet<string> = new Set([
  "MINIO_CONN_USER_TIMEOUT",
  "MINIO_USERNAME", // user account in MinIO's image
  "MINIO_DAEMON_USER", // user account in Bitnami's image
  "MINIO_SECRETS_DIR",
  "MINIO_FORCE_NEW_KEYS",
  "MINIO_SERVER_ROOT_USER",
  "MINIO_SERVER_ROOT_PASSWORD",
  "MINIO_ROOT_USER_OLD",
  "MINIO_ROOT_PASSWORD_OLD",
  "MINIO_ACCESS_KEY_OLD",
  "MINIO_SECRET_KEY_OLD",
  "MINIO_KES_IDENTITY", // used by MinIO's operator for its KES
  "MINIO_KMS_REPLICATE_KEYID",
]);

/** A name with one of these words is security-related. */
const PROTECTING = new RegExp(
  "(?:^|_)(?:ROOT|ADMIN|USER|USERNAME|LOGIN|PW|PWD|PASS|KEYS?|ACCESS|AUTH|KMS|KES|SSE|ENCRYPT|ENCRYPTION|" +
    "TLS|SSL|HTTPS|CA|CAS|CAPATH|IDENTITY|IDP|IAM|LDAP|OPENID|OIDC|SSO|POLICY|OPA|STS_TOKEN)(?:_|$)|" +
    "PASSW|SECRET|CRED|TOKEN|CERT|ROOT_?USER|ACCESS_?KEY",
);

const REASONS: readonly (readonly [RegExp, string])[] = [
  [
    /^MINIO_KMS_(?:SERVER|ENCLAVE|API_KEY|SSE_KEY)$/,
    "MinIO's commercial KMS is not supported; the built-in one, KES and Vault are",
  ],
  [
    /^MINIO_(?:POLICY|IAM)_(?:PLUGIN|OPA)_/,
    "external policy engines are not supported, and ignoring them would allow more access",
  ],
  [/^MINIO_IDENTITY_PLUGIN_/, "identity plug-ins are not supported; OpenID, LDAP and client certificates are"],
  [/^MINIO_IDENTITY_.*_FILE$/, "this variable cannot be read from a file"],
];

/**
 * Returns the sorted `MINIO_*` variables that are set but have no effect. `known` lists the names that options read.
 * Throws UsageError for an unknown security-related variable.
 */
export function ignoredEnvironment(env: Environment, known: readonly string[]): string[] {
  const read = new Set([...known, ...FILE_VARIABLES.map((name) => `MINIO_${name}`)]);
  const ignored: string[] = [];

  for (const name of Object.keys(env).sort()) {
    const value = env[name] ?? "";
    if (value === "" || read.has(name) || HARMLESS.has(name)) continue;
    if (!name.startsWith("MINIO_")) {
      refuseOtherCase(name, read);
      continue;
    }

    const isServiceLink = SERVICE_LINK.test(name) || (name.endsWith("_PORT") && value.includes("://"));
    if (isServiceLink || isSetByImage(name, value)) continue;

    if (name === "MINIO_CONFIG") {
      throw new UsageError(
        "MINIO_CONFIG: YAML configuration is not supported; pass its settings as flags and variables",
      );
    }
    if (name === "MINIO_API_ROOT_ACCESS" && /^(?:off|false|f|0|disabled?)$/i.test(value)) {
      throw new UsageError("MINIO_API_ROOT_ACCESS: sherd cannot turn root off, so root would stay usable");
    }

    if (IDENTITY_VARIABLE.test(name) && !name.endsWith("_FILE")) continue;
    if (TARGET_VARIABLE.test(name) || BROWSER_VARIABLE.test(name)) continue;
    if (isProtecting(name)) throw notUnderstood(name, known);
    ignored.push(name);
  }
  return ignored;
}

/**
 * Rejects wrong-case names such as `minio_root_password`, whose author would wrongly believe the server to be
 * protected.
 */
function refuseOtherCase(name: string, known: ReadonlySet<string>): void {
  const upper = name.toUpperCase();
  if (known.has(upper) && name !== upper) {
    throw new UsageError(`${name}: environment variable names are upper case: ${upper}`);
  }
}

function isProtecting(name: string): boolean {
  if (name === "MINIO_API_ROOT_ACCESS" || PROTECTING_NOTHING.has(name) || OTHER_SERVERS.test(name)) return false;
  return PROTECTING.test(name.slice("MINIO_".length));
}

function notUnderstood(name: string, known: readonly string[]): UsageError {
  const reason = REASONS.find(([pattern]) => pattern.test(name))?.[1];
  if (reason !== undefined) return new UsageError(`${name}: ${reason}`);

  const names = [...known.filter((one) => one.startsWith("MINIO_")), ...FILE_VARIABLES.map((one) => `MINIO_${one}`)];
  return new UsageError(
    `${name} looks like a setting for credentials, keys or identities, but is unknown; ${nearestOrHelp(name, names)}`,
  );
}

/** Refuses unknown `SHERD_*` variables. `options` are the names that options read. */
export function refuseUnknownVariables(env: Environment, options: readonly string[]): void {
  const known = [
    ...options.filter((name) => name.startsWith("SHERD_")),
    ...FILE_VARIABLES.map((name) => `SHERD_${name}`),
    ...NOT_OPTIONS,
  ];

  for (const name of Object.keys(env).sort()) {
    if (!name.startsWith("SHERD_") || known.includes(name)) continue;
    if (OWN_SERVICE.test(name) || SERVICE_LINK.test(name) || ALERT_VARIABLE.test(name)) continue;
    throw new UsageError(`unknown environment variable ${name}; ${nearestOrHelp(name, known)}`);
  }
}
