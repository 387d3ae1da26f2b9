/** Configuration of the LDAP provider. Source: docs/reference/admin.md §4, docs/reference/s3.md §6.3. */
import type { LdapOptions } from "#base/sys/net/ldap-directory.ts";

/** Reads the options from the values of the sub-system `identity_ldap`. Returns null if LDAP is not configured. */
export function ldapOptions(values: ReadonlyMap<string, string>): LdapOptions | null {
  const value = (key: string): string => values.get(key) ?? "";
  const isOn = (key: string): boolean => value(key) === "on" || value(key) === "true";
  const bases = (key: string): string[] =>
    value(key)
      .split(";")
      .map((base) => base.trim())
      .filter((base) => base !== "");

  if (value("server_addr") === "" || value("enable") === "off") return null;

  const encryption = isOn("server_starttls") ? "starttls" : "tls";
  return {
    server: value("server_addr"),
    transport: isOn("server_insecure") ? "plain" : encryption,
    verifiesCertificate: !isOn("tls_skip_verify"),
    lookupDn: value("lookup_bind_dn"),
    lookupPassword: value("lookup_bind_password"),
    userBases: bases("user_dn_search_base_dn"),
    userFilter: value("user_dn_search_filter"),
    groupBases: bases("group_search_base_dn"),
    groupFilter: value("group_search_filter"),
  };
}
