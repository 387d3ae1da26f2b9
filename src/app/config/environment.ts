/**
 * Checks environment variables that no option reads. A server often gets the whole environment of an application, so
 * `MINIO_*` variables are logged and ignored. Two kinds abort startup: those with which MinIO protected data or access
 * in a way that sherd lacks, and those that look like root's credentials while root has none (ADR 0029).
 */

import { nearestOrHelp } from "#base/core/formats/nearest-name.ts";
import { variableOf } from "#features/settings/config-text.ts";
import { assessSettings, settingsOfVariables } from "#features/settings/setting-effects.ts";
import { type Environment, FILE_VARIABLES, isSetByImage, looksLikeCredentials } from "./environment-files.ts";
import { UsageError } from "./usage-error.ts";

/** Configuration of identity providers, which takes precedence over the stored one. `admin` checks its keys. */
export const IDENTITY_VARIABLE = /^MINIO_IDENTITY_(?:OPENID|LDAP|TLS)_(?!STS_TRUSTED_PROXIES$)[A-Z0-9_]+$/;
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

/** `SHERD_*` variables that are not options: the drives, the keys of `sherd import`, and settings of tests. */
const NOT_OPTIONS: readonly string[] = [
  "SHERD_VOLUMES",
  "SHERD_FROM_ACCESS_KEY",
  "SHERD_FROM_SECRET_KEY",
  "SHERD_TO_ACCESS_KEY",
  "SHERD_TO_SECRET_KEY",
  "SHERD_FIXTURES",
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

/** Names that look like credentials, and are known to be those of something else than root. */
const OF_OTHERS: readonly RegExp[] = [
  /^MINIO_(?:NOTIFY|AUDIT|LOGGER|LAMBDA|SUBNET|PROMETHEUS|LOG|ETCD|BROWSER|CONSOLE|DNS|CLIENT|APACHE|OPERATOR|KMS)_/,
  /^MINIO_(?:USERNAME|DAEMON_USER)$/, // user accounts in the images of MinIO and Bitnami
  /^MINIO_SERVER_ROOT_|_OLD$/,
];

/**
 * Variables that some release of MinIO obeys, with the reason why sherd must not start without obeying them. Variables
 * that stand for a stored setting are in `setting-effects.ts`.
 */
const UNSUPPORTED: readonly (readonly [RegExp, string])[] = [
  [/^MINIO_CONFIG$/, "YAML configuration is not supported; pass its settings as flags and variables"],
  [
    /^MINIO_KMS_(?:SERVER|ENCLAVE|API_KEY|SSE_KEY)$/,
    "MinIO's commercial KMS is not supported; the built-in one, KES and Vault are",
  ],
  [/^MINIO_(?:KMS|SSE)_MASTER_KEY(?:_FILE)?$/, "this form of a master key is not supported; see SHERD_KMS_SECRET_KEY"],
  [
    /^MINIO_(?:SSE_VAULT|KMS_VAULT_(?:APPROLE|NAMESPACE))(?:_|$)/,
    "Vault is supported only with a token and without a namespace",
  ],
  [
    /^MINIO_IAM_(?:PLUGIN|OPA)_URL$/,
    "external policy engines are not supported, and ignoring them would allow more access",
  ],
  [/^MINIO_IDENTITY_(?:OPENID|LDAP|TLS)_.*_FILE$/, "this variable cannot be read from a file"],
];

/**
 * Returns the sorted names that begin with `MINIO_`, in any case, and that are set but have no effect. `known` lists
 * the names that options read. Throws UsageError for a variable that must not be ignored.
 */
export function unreadVariables(env: Environment, known: readonly string[]): string[] {
  const variables = new Map<string, string>();
  for (const name of Object.keys(env).sort()) {
    const value = env[name] ?? "";
    if (value === "" || !/^MINIO_/i.test(name) || known.includes(name) || HARMLESS.has(name)) continue;

    const isServiceLink = SERVICE_LINK.test(name) || (name.endsWith("_PORT") && value.includes("://"));
    if (isServiceLink || isSetByImage(name, value)) continue;

    const reason = UNSUPPORTED.find(([pattern]) => pattern.test(name))?.[1];
    if (reason !== undefined) throw new UsageError(`${name}: ${reason}`);
    variables.set(name, value);
  }

  const unsupported = unsupportedSettings(variables);
  const isRead = (name: string): boolean =>
    [IDENTITY_VARIABLE, TARGET_VARIABLE, BROWSER_VARIABLE].some((read) => read.test(name));
  return [...variables.keys()].filter((name) => !isRead(name) || unsupported.includes(name));
}

/** Returns the variables of settings that sherd lacks. Throws UsageError if such a setting is a protection. */
function unsupportedSettings(variables: ReadonlyMap<string, string>): string[] {
  const names: string[] = [];
  for (const { subSystem, key, target, effect } of assessSettings(settingsOfVariables(variables))) {
    const name = variableOf(subSystem, key, target);
    if (effect.kind === "protection") {
      throw new UsageError(`${name}: ${effect.reason}. To start without this protection, remove the variable`);
    }
    if (effect.kind === "unsupported") names.push(name);
  }
  return names;
}

/**
 * Refuses a start without root credentials if a variable among `unread` seems meant to set them, by throwing
 * UsageError. One that has the default as its value misleads nobody.
 */
export function refuseCredentials(env: Environment, unread: readonly string[], byDefault: string): void {
  for (const name of unread) {
    if (env[name] === byDefault || !looksLikeCredentials(name)) continue;
    if (OF_OTHERS.some((pattern) => pattern.test(name))) continue;

    throw new UsageError(
      `${name} is not a setting, so root would have the well-known default credentials; ` +
        "set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD",
    );
  }
}

/** Refuses unknown `SHERD_*` variables. `options` are the names that options read. */
export function refuseUnknownVariables(env: Environment, options: readonly string[]): void {
  const known = [
    ...options.filter((name) => name.startsWith("SHERD_")),
    ...FILE_VARIABLES.map((name) => `SHERD_${name}`),
    ...NOT_OPTIONS,
  ];

  for (const name of Object.keys(env).sort()) {
    const upper = name.toUpperCase();
    if (name !== upper && known.includes(upper)) {
      throw new UsageError(`${name}: environment variable names are upper case: ${upper}`);
    }

    if (!name.startsWith("SHERD_") || known.includes(name)) continue;
    if (OWN_SERVICE.test(name) || SERVICE_LINK.test(name) || ALERT_VARIABLE.test(name)) continue;
    throw new UsageError(`unknown environment variable ${name}; ${nearestOrHelp(name, known)}`);
  }
}
