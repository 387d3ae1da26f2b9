/** Reads and writes the lines of the server's configuration: `name[:target] key=value …`. Pure. */
import { redactWebhook } from "#base/core/formats/url-secrets.ts";

export interface ConfigEntry {
  /** Such as "notify_kafka" or "notify_kafka:orders". */
  readonly id: string;
  readonly subSystem: string;
  readonly values: Readonly<Record<string, string>>;
  /** Key → the environment variable that overrides it. */
  readonly variables: Readonly<Record<string, string>>;
}

/** Parses the export. A line is preceded by comments with the variables that override its keys. */
export function parseEntries(text: string): ConfigEntry[] {
  const entries: ConfigEntry[] = [];
  let environment = new Map<string, string>();

  for (const line of text.split("\n").filter(Boolean)) {
    const comment = /^# (\w[^=]*)=(.*)$/.exec(line);
    if (comment !== null) {
      environment.set(comment[1] ?? "", comment[2] ?? "");
      continue;
    }

    const [id = ""] = line.split(" ");
    const [subSystem = "", target] = id.split(":");
    const values: Record<string, string> = {};
    const variables: Record<string, string> = {};

    for (const [, key = "", quoted, plain = ""] of line.matchAll(/ (\w+)=(?:"((?:[^"\\]|\\.)*)"|(\S*))/g)) {
      const variable = `MINIO_${subSystem}_${key}`.toUpperCase() + (target === undefined ? "" : `_${target}`);
      values[key] = environment.get(variable) ?? quoted?.replace(/\\(.)/g, "$1") ?? plain;
      if (environment.has(variable)) variables[key] = variable;
    }

    entries.push({ id, subSystem, values, variables });
    environment = new Map();
  }

  return entries;
}

/** Returns the line that sets these keys. */
export function lineOf(id: string, values: Readonly<Record<string, string>>): string {
  return [id, ...Object.entries(values).map(([key, value]) => `${key}="${value.replace(/["\\]/g, "\\$&")}"`)].join(" ");
}

/**
 * Returns whether an entry is enabled. A provider is enabled unless it says otherwise. The other entries always say it.
 */
export function isEnabled(values: ConfigEntry["values"]): boolean {
  return !/^(?:off|false|0|disabled)$/i.test(values["enable"] ?? "");
}

/** Whether the value of a key is, or may contain, a secret. */
export function isSecret(key: string): boolean {
  return /secret|password|token|_string$|^url$/.test(key);
}

/** The value of the key that says where a target or provider is, or "" if it has none. */
export function addressOf({ values }: ConfigEntry): string {
  const keys = "endpoint brokers broker address url config_url server_addr srv_record_name table".split(" ");
  return redactWebhook(keys.map((key) => values[key]).find(Boolean) ?? "");
}
