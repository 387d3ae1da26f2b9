/** Applies SHERD_ALLOWED_DESTINATIONS to whatever the configuration makes the server call. */
import { type Destinations, notAllowed } from "#base/core/formats/destinations.ts";
import { mysqlAddress } from "#base/sys/targets/mysql.ts";
import { postgresAddress } from "#base/sys/targets/postgres.ts";
import { SettingsError } from "./errors.ts";

/** Converts an address to an HTTP URL, so that its host is normalized. Returns "" for text that would hide the host. */
function urlOf(address: string): string {
  return /[@/?#\\]/.test(address) ? "" : `http://${address.trim()}`;
}

/** The URLs that the value of a key names. */
function urlsIn(key: string, value: string): string[] {
  if (/^(?:endpoint|proxy|url|config_url|broker)$/.test(key)) return [value];
  if (/^(?:address|server|server_addr)$/.test(key)) return [urlOf(value.replace(/^rediss:\/\//, ""))];
  if (key === "brokers") return value.split(",").map(urlOf);
  if (key === "dsn_string") return [urlOf(mysqlAddress(value))];
  return key === "connection_string" ? [urlOf(postgresAddress(value))] : [];
}

/** Checks that the operator allows every address of an enabled target. Throws SettingsError otherwise. */
export function requireDestinations(destinations: Destinations, values: ReadonlyMap<string, string>): void {
  if (values.get("enable") === "off") return;

  for (const [key, value] of values) {
    const refused = value === "" ? undefined : urlsIn(key, value).find((url) => !destinations.allows(url));
    if (refused !== undefined) throw new SettingsError("XMinioConfigError", notAllowed(refused));
  }
}
