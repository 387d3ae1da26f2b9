/**
 * Decides what each of MinIO's settings does in sherd. Startup, `sherd plan`, the check of the environment, `config
 * set`, export and import all call `assessSettings`, so they cannot disagree. Source: docs/reference/admin.md §4.
 */
import { COMMENT_KEY, DEFAULT_TARGET, SUB_SYSTEMS } from "./config-table.ts";
import { variableOf } from "./config-text.ts";
import { asSwitch } from "./config-values.ts";

/** Sub-system → target → key → value. */
export type Settings = ReadonlyMap<string, ReadonlyMap<string, ReadonlyMap<string, string>>>;

export type Effect =
  /** A feature reads the value from the ConfigStore. */
  | { readonly kind: "read" }
  /** At startup the value replaces the default of the server option with this variable. */
  | { readonly kind: "option"; readonly variable: string; readonly canBeEmpty?: true }
  /** The value tunes MinIO's internals, or only accompanies another key. It is stored without a warning. */
  | { readonly kind: "harmless" }
  /** sherd lacks the feature. The server starts with a warning. */
  | { readonly kind: "unsupported"; readonly reason: string }
  /** sherd lacks the feature, and the feature controls access. The server refuses to start. */
  | { readonly kind: "protection"; readonly reason: string };

const READ: Effect = { kind: "read" };
const HARMLESS: Effect = { kind: "harmless" };
const option = (variable: string): Effect => ({ kind: "option", variable });
const unsupported = (reason: string): Effect => ({ kind: "unsupported", reason });
const protection = (reason: string): Effect => ({ kind: "protection", reason });

const NO_SUCH_SETTING = unsupported("sherd has no such setting");
const POLICY_ENGINE = protection(
  "external policy engines are not supported, and ignoring them would allow more access",
);

/** The row `sub-system key` takes precedence over the row `sub-system`. Known keys without either row are READ. */
const EFFECTS: ReadonlyMap<string, Effect> = new Map([
  ["site name", option("SHERD_SITE_NAME")],
  ["site region", option("SHERD_REGION")],
  ["region name", option("SHERD_REGION")],

  ["api", HARMLESS],
  ["api root_access", option("SHERD_API_ROOT_ACCESS")],
  ["api cors_allow_origin", option("SHERD_API_CORS_ALLOW_ORIGIN")],
  ["api stale_uploads_expiry", option("SHERD_API_STALE_UPLOADS_EXPIRY")],
  ["api requests_max", unsupported("sherd limits connections instead of requests; see SHERD_CONNECTIONS_MAX")],
  ["api object_max_versions", unsupported("limit the number of versions with a lifecycle rule")],
  ["api gzip_objects", unsupported("sherd does not compress responses")],

  ["storage_class standard", option("SHERD_STORAGE_CLASS_STANDARD")],
  ["storage_class rrs", option("SHERD_STORAGE_CLASS_RRS")],
  ["storage_class optimize", option("SHERD_STORAGE_CLASS_OPTIMIZE")],
  ["storage_class inline_block", option("SHERD_STORAGE_CLASS_INLINE_BLOCK")],

  ["compression enable", option("SHERD_COMPRESSION_ENABLE")],
  ["compression allow_encryption", option("SHERD_COMPRESSION_ALLOW_ENCRYPTION")],
  // Two empty lists select every object.
  ["compression extensions", { kind: "option", variable: "SHERD_COMPRESSION_EXTENSIONS", canBeEmpty: true }],
  ["compression mime_types", { kind: "option", variable: "SHERD_COMPRESSION_MIME_TYPES", canBeEmpty: true }],

  ["scanner", HARMLESS],
  ["scanner speed", option("SHERD_SCANNER_SPEED")],
  ["heal", HARMLESS],
  ["heal bitrotscan", unsupported("sherd verifies all shards by default; SHERD_SCRUB_DAYS sets the period")],
  ["drive", HARMLESS],
  ["batch", HARMLESS],
  ["ilm", HARMLESS],
  ["subnet", HARMLESS],
  ["callhome", HARMLESS],
  ["callhome enable", unsupported("sherd sends no reports to a vendor")],

  ["policy_plugin", HARMLESS],
  ["policy_plugin url", POLICY_ENGINE],
  ["policy_opa", HARMLESS],
  ["policy_opa url", POLICY_ENGINE],
  ["etcd", HARMLESS],
  ["etcd endpoints", protection("users and policies in etcd are not supported, and those on the drives may be stale")],
  ["identity_plugin", HARMLESS],
  ["identity_plugin url", protection("identity plug-ins are not supported; OpenID, LDAP and client certificates are")],

  ["identity_openid vendor", protection("sherd does not revoke the access keys of users that Keycloak has disabled")],
  ["identity_openid keycloak_realm", HARMLESS],
  ["identity_openid keycloak_admin_url", HARMLESS],
  ["identity_ldap srv_record_name", unsupported("name the LDAP server itself in server_addr")],
  ["identity_tls skip_verify", unsupported("sherd always verifies client certificates")],

  ["lambda_webhook", HARMLESS],
  ["lambda_webhook endpoint", unsupported("sherd does not transform objects")],
  ["notify_nsq", HARMLESS],
  ["notify_nsq nsqd_address", unsupported("NSQ targets are not supported")],
]);

/** Other MinIO releases store keys that sherd does not know. A value in one of these keys turns a feature on. */
const ACTIVATING_KEYS = ["enable", "endpoint", "endpoints", "url", "drives", "jwks_url"];

export interface AssessedSetting {
  readonly subSystem: string;
  readonly target: string;
  readonly key: string;
  /** May be a secret. */
  readonly value: string;
  /** For messages, such as `api root_access` or `notify_nsq:orders nsqd_address`. */
  readonly name: string;
  readonly effect: Effect;
}

/** Returns what a key does when its value is not the default. */
export function effectOf(subSystem: string, key: string): Effect {
  if (key === COMMENT_KEY) return HARMLESS;

  const known = SUB_SYSTEMS.get(subSystem);
  if (known !== undefined && Object.hasOwn(known.keys, key)) {
    return EFFECTS.get(`${subSystem} ${key}`) ?? EFFECTS.get(subSystem) ?? READ;
  }

  // MinIO adds `enable=on` to sub-systems that have no such key.
  if (known !== undefined && key === "enable") return HARMLESS;
  return ACTIVATING_KEYS.includes(key) ? NO_SUCH_SETTING : HARMLESS;
}

/** Returns the settings that differ from their defaults, each with its effect. Disabled targets are left out. */
export function assessSettings(settings: Settings): AssessedSetting[] {
  return [...settings].flatMap(([subSystem, targets]) =>
    [...targets].flatMap(([target, values]) => assessTarget(subSystem, target, values)),
  );
}

function assessTarget(subSystem: string, target: string, values: ReadonlyMap<string, string>): AssessedSetting[] {
  const defaults = SUB_SYSTEMS.get(subSystem)?.keys;
  const hasSwitch = defaults === undefined || "enable" in defaults;
  const isDisabled = hasSwitch && asSwitch(values.get("enable") ?? "") === "off";
  const prefix = target === DEFAULT_TARGET ? subSystem : `${subSystem}:${target}`;

  const assessed: AssessedSetting[] = [];
  for (const [key, value] of values) {
    const effect = effectOf(subSystem, key);
    const isOption = effect.kind === "option";

    // A variable can turn compression on, and the other stored keys then apply.
    if (isDisabled && !isOption) continue;
    if (value === "" && !(isOption && effect.canBeEmpty === true)) continue;
    if (value === defaults?.[key] || asSwitch(value) === defaults?.[key]) continue;

    assessed.push({ subSystem, target, key, value, name: `${prefix} ${key}`, effect });
  }
  return assessed;
}

/** Returns the settings that variables of the form `MINIO_<SUB-SYSTEM>_<KEY>[_<TARGET>]` make. */
export function settingsOfVariables(variables: ReadonlyMap<string, string>): Settings {
  const settings = new Map<string, Map<string, Map<string, string>>>();
  for (const [subSystem, { keys, hasTargets }] of SUB_SYSTEMS) {
    const targets = new Map<string, Map<string, string>>();
    settings.set(subSystem, targets);

    // Longest first, so that `…_TLS_SKIP_VERIFY` is not the key `tls` of a target `SKIP_VERIFY`.
    const candidates = Object.keys(keys)
      .sort((a, b) => b.length - a.length)
      .map((key) => ({ key, plain: variableOf(subSystem, key, DEFAULT_TARGET) }));

    for (const [name, value] of variables) {
      const match = candidates.find(({ plain }) => name === plain || (hasTargets && name.startsWith(`${plain}_`)));
      if (match === undefined) continue;

      const target = name.slice(match.plain.length + 1) || DEFAULT_TARGET;
      targets.set(target, (targets.get(target) ?? new Map<string, string>()).set(match.key, value));
    }
  }
  return settings;
}
