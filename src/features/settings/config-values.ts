/**
 * Checks values of the configuration. For most keys the default tells the kind of value; KINDS names the others. Values
 * that MinIO could not read are refused, because MinIO may be started on the drives again. Throws SettingsError, which
 * never contains the value, because it may be a secret. Source: docs/reference/admin.md §4.
 */

import { DEFAULT_TARGET, SUB_SYSTEMS } from "./config-table.ts";
import { SettingsError } from "./errors.ts";

interface Kind {
  /** Completes the message "… must be". */
  readonly what: string;
  readonly takes: (value: string) => boolean;
}

const ON = new Set(["on", "true", "1", "t", "enabled"]);
const OFF = new Set(["off", "false", "0", "f", "disabled"]);
const SWITCH: Kind = {
  what: "on or off",
  takes: (value) => ON.has(value.toLowerCase()) || OFF.has(value.toLowerCase()),
};
const TEXT: Kind = {
  what: "text without control characters",
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression finds control characters
  takes: (value) => !/[\u0000-\u001f\u007f]/.test(value),
};
const DURATION: Kind = {
  what: "a time with its unit, as in 500ms, 10s or 24h",
  takes: (value) => value === "0" || /^(?:\d{1,18}(?:\.\d{1,9})?(?:ns|us|µs|ms|s|m|h))+$/.test(value),
};
const HTTP_URL = urlOf("http:", "https:");
const PATH: Kind = { what: "an absolute path", takes: (value) => value.startsWith("/") && TEXT.takes(value) };
const HOST: Kind = { what: "a host with its port", takes: (value) => isHost(value, true) };
const HOSTS: Kind = {
  what: "hosts with their ports, separated by commas",
  takes: (value) => value.split(",").every((host) => isHost(host.trim(), true)),
};
const REGION: Kind = {
  what: "letters, digits, - and _, starting with a letter",
  takes: (value) => /^[A-Za-z][A-Za-z0-9_-]{1,63}$/.test(value),
};
const MAIL_ADDRESS: Kind = {
  what: "a mail address",
  takes: (value) => TEXT.takes(value) && /^[^\s@,;<>"]{1,64}@[^\s@,;<>"]{1,255}$/.test(value),
};

function whole(min: number, max = Number.POSITIVE_INFINITY): Kind {
  const what = `a whole number from ${min}${Number.isFinite(max) ? ` to ${max}` : ""}`;
  return { what, takes: (value) => /^\d{1,19}$/.test(value) && Number(value) >= min && Number(value) <= max };
}

function oneOf(...values: readonly string[]): Kind {
  return { what: `one of ${values.join(", ")}`, takes: (value) => values.includes(value) };
}

function urlOf(...schemes: readonly string[]): Kind {
  const what = `a URL that begins with ${schemes.map((scheme) => `${scheme}//`).join(" or ")}`;
  return { what, takes: (value) => TEXT.takes(value) && schemes.includes(URL.parse(value)?.protocol ?? "") };
}

function listOf(kind: Kind): Kind {
  return {
    what: `${kind.what}, or several with commas`,
    takes: (value) => value.split(",").every((v) => kind.takes(v.trim())),
  };
}

function isHost(text: string, needsPort: boolean): boolean {
  const match = /^(\[[0-9a-fA-F:.]{2,45}\]|[A-Za-z0-9._-]{1,253})(?::(\d{1,5}))?$/.exec(text);
  return match !== null && (match[2] === undefined ? !needsPort : Number(match[2]) > 0 && Number(match[2]) < 65_536);
}

function isOrigin(text: string): boolean {
  return /^[!-~]+$/.test(text) && text.split("*").length <= 2;
}

const CLASS = /^EC:(\d{1,2})$/;
function storageClass(parityMax: number): Kind {
  return {
    what: `EC: and a number of parity drives from 0 to ${parityMax}`,
    takes: (value) => Number(CLASS.exec(value)?.[1] ?? Number.NaN) <= parityMax,
  };
}

/** Kinds of values by `sub-system.key`, or by the key alone if it means the same everywhere. */
const KINDS: Readonly<Record<string, Kind>> = {
  enable: SWITCH,
  endpoint: HTTP_URL,
  proxy: HTTP_URL,
  url: HTTP_URL,
  config_url: HTTP_URL,
  redirect_uri: HTTP_URL,
  keycloak_admin_url: HTTP_URL,
  queue_dir: PATH,
  format: oneOf("namespace", "access"),
  tls_client_auth: whole(0, 4),
  version: { what: "a version such as 2.8.0", takes: (value) => /^\d{1,5}(?:\.\d{1,5}){1,3}$/.test(value) },
  brokers: HOSTS,
  compression_codec: oneOf("none", "gzip", "snappy", "lz4", "zstd"),
  compression_level: { what: "a whole number", takes: (value) => /^-?\d{1,5}$/.test(value) },
  "api.cors_allow_origin": {
    what: "origins, separated by commas, each with one * at most",
    takes: (value) => TEXT.takes(value) && value.split(",").every((origin) => isOrigin(origin.trim())),
  },
  "api.list_quorum": oneOf("strict", "optimal", "reduced", "disk", "auto"),
  "api.replication_priority": oneOf("auto", "fast", "slow"),
  "api.replication_max_workers": whole(1, 500),
  "api.replication_max_lrg_workers": whole(1, 10),
  "api.transition_workers": whole(1),
  "api.object_max_versions": whole(1),
  "scanner.speed": oneOf("default", "fastest", "fast", "slow", "slowest"),
  "storage_class.optimize": oneOf("availability", "capacity"),
  "storage_class.inline_block": {
    what: "a size such as 128KiB",
    takes: (value) => /^\d{1,12}(?:\.\d{1,3})? ?(?:[kmgt]i?)?b?$/i.test(value),
  },
  "heal.bitrotscan": {
    what: "on, off, or a number of months such as 12m",
    takes: (value) => SWITCH.takes(value) || /^\d{1,4}m$/.test(value),
  },
  "heal.drive_workers": whole(1),
  "ilm.transition_workers": whole(1),
  "ilm.expiration_workers": whole(1),
  "browser.referrer_policy": oneOf(
    "no-referrer",
    "no-referrer-when-downgrade",
    "origin",
    "origin-when-cross-origin",
    "same-origin",
    "strict-origin",
    "strict-origin-when-cross-origin",
    "unsafe-url",
  ),
  "site.region": REGION,
  "region.name": REGION,
  "site.name": {
    what: "lower-case letters, digits and -, starting with a letter",
    takes: (value) => /^[a-z][a-z0-9-]{1,63}$/.test(value),
  },
  "etcd.endpoints": listOf(HTTP_URL),
  "identity_ldap.server_addr": { what: "a host with an optional port", takes: (value) => isHost(value, false) },
  "notify_amqp.url": urlOf("amqp:", "amqps:"),
  "notify_amqp.delivery_mode": whole(0, 2),
  "notify_mqtt.broker": urlOf("tcp:", "tcps:", "ssl:", "tls:", "ws:", "wss:"),
  "notify_mqtt.qos": whole(0, 2),
  "notify_nats.address": HOST,
  "notify_nsq.nsqd_address": HOST,
  "notify_redis.address": {
    what: "a host with its port, after rediss:// for TLS",
    takes: (value) => HOST.takes(value.replace(/^rediss:\/\//, "")),
  },
  "alert_mail.server": HOST,
  "alert_mail.security": oneOf("starttls", "tls", "none"),
  "alert_mail.from": MAIL_ADDRESS,
  "alert_mail.to": listOf(MAIL_ADDRESS),
  "logger_webhook.queue_size": whole(1),
  "audit_webhook.queue_size": whole(1),
};

/** Keys that a target needs before it can be enabled. */
const NEEDED: Readonly<Record<string, readonly string[]>> = {
  identity_openid: ["config_url", "client_id"],
  identity_ldap: ["server_addr"],
  identity_plugin: ["url", "role_policy"],
  logger_webhook: ["endpoint"],
  audit_webhook: ["endpoint"],
  audit_kafka: ["brokers", "topic"],
  alert_webhook: ["endpoint"],
  alert_mail: ["server", "from", "to"],
  lambda_webhook: ["endpoint"],
  notify_webhook: ["endpoint"],
  notify_kafka: ["brokers"],
  notify_amqp: ["url"],
  notify_mqtt: ["broker", "topic"],
  notify_nats: ["address", "subject"],
  notify_nsq: ["nsqd_address", "topic"],
  notify_mysql: ["dsn_string", "table"],
  notify_postgres: ["connection_string", "table"],
  notify_redis: ["address", "key"],
  notify_elasticsearch: ["url", "index"],
};

/** Sub-systems that are enabled by being configured: they have no `enable` key, or an empty one means on. */
const IS_USED_WHEN_SET: ReadonlySet<string> = new Set(["identity_openid", "identity_ldap", "identity_plugin"]);

function kindOf(subSystem: string, key: string, parityMax: number): Kind {
  if (subSystem === "storage_class" && (key === "standard" || key === "rrs")) return storageClass(parityMax);

  const named = KINDS[`${subSystem}.${key}`] ?? KINDS[key];
  if (named !== undefined) return named;

  const fallback = SUB_SYSTEMS.get(subSystem)?.keys[key] ?? "";
  if (fallback === "on" || fallback === "off") return SWITCH;
  if (/^\d+$/.test(fallback)) return whole(0);
  return /^\d+(?:ms|s|m|h)$/.test(fallback) ? DURATION : TEXT;
}

/** Whether `checkedValue` accepts the value on sets that are large enough for any parity. */
export function isValidValue(subSystem: string, key: string, value: string): boolean {
  if (value === "" || value === SUB_SYSTEMS.get(subSystem)?.keys[key]) return true;
  return kindOf(subSystem, key, Number.POSITIVE_INFINITY).takes(value);
}

/**
 * Checks a value and returns it as it is stored. An empty value means the default. `parityMax` is the highest parity
 * that is possible in any set. Throws SettingsError for an invalid value.
 */
export function checkedValue(subSystem: string, key: string, value: string, parityMax: number): string {
  // An export has the defaults too, even a parity that a single drive cannot have.
  if (value === "" || value === SUB_SYSTEMS.get(subSystem)?.keys[key]) return value;

  const kind = kindOf(subSystem, key, parityMax);
  if (!kind.takes(value)) {
    throw new SettingsError("XMinioAdminConfigBadJSON", `${subSystem}: the value of '${key}' must be ${kind.what}`);
  }
  return kind === SWITCH ? asSwitch(value) : value;
}

/** Lowers the parity in a value of `storage_class` to what the sets allow. Returns other values unchanged. */
export function withPossibleParity(subSystem: string, value: string, parityMax: number): string {
  const parity = subSystem === "storage_class" ? Number(CLASS.exec(value)?.[1] ?? 0) : 0;
  if (parity <= parityMax) return value;

  // A stored EC:0 would still apply after a resize to several drives.
  return parityMax === 0 ? "" : `EC:${parityMax}`;
}

/** Returns "on" or "off" for any spelling of them, and other text as it is. */
export function asSwitch(value: string): string {
  const word = value.toLowerCase();
  if (ON.has(word)) return "on";
  return OFF.has(word) ? "off" : value;
}

/**
 * Checks the effective values of a target together. Called after a change. Throws SettingsError if a required key is
 * empty or the values contradict each other.
 */
export function requireComplete(subSystem: string, target: string, values: ReadonlyMap<string, string>): void {
  const needed = NEEDED[subSystem] ?? [];
  const enable = values.get("enable");
  const isConfigured = IS_USED_WHEN_SET.has(subSystem) && values.get(needed[0] ?? "") !== "";
  const isUsed = enable === "on" || (isConfigured && enable !== "off");

  const missing = isUsed ? needed.find((key) => values.get(key) === "") : undefined;
  if (missing !== undefined) {
    const named = target === DEFAULT_TARGET ? subSystem : `${subSystem}:${target}`;
    throw new SettingsError("XMinioConfigError", `${named}: '${missing}' is not optional`);
  }

  if (subSystem !== "storage_class") return;
  const parityOf = (key: string): number => Number(CLASS.exec(values.get(key) ?? "")?.[1] ?? 0);
  if (parityOf("standard") > 0 && parityOf("rrs") > parityOf("standard")) {
    const message = "storage_class: 'rrs' must have no more parity than 'standard'";
    throw new SettingsError("XMinioAdminConfigBadJSON", message);
  }
}
