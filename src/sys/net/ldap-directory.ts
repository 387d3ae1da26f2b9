/**
 * Looks up users and their groups in an LDAP server and checks their passwords. Each call opens its own connection.
 * Throws LdapError if the server cannot answer; a wrong password is not an error. Times are in milliseconds.
 */
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { Client, InvalidCredentialsError, NoSuchObjectError, type SearchResult } from "ldapts";
import { OperatingError } from "../../core/errors.ts";
import type { TrustStore } from "./trust-store.ts";

export class LdapError extends OperatingError<"Unreachable" | "Ambiguous"> {}

const TIMEOUT_MS = 10_000;
const ENTRIES_MAX = 1000;

export interface LdapOptions {
  /** host[:port] */
  readonly server: string;
  readonly transport: "tls" | "starttls" | "plain";
  readonly verifiesCertificate: boolean;
  readonly lookupDn: string;
  readonly lookupPassword: string;
  readonly userBases: readonly string[];
  /** `%s` stands for the user's name. */
  readonly userFilter: string;
  readonly groupBases: readonly string[];
  /** `%s` stands for the user's name, `%d` for the DN. "" means that groups are not looked up. */
  readonly groupFilter: string;
}

export interface LdapUser {
  /** The distinguished name as the server spells it. */
  readonly dn: string;
  readonly groups: readonly string[];
}

export interface LdapDirectory {
  /** Returns null if there is no such user. */
  find(name: string): Promise<LdapUser | null>;
  /** Returns null if there is no such user or the password is wrong. */
  login(name: string, password: string): Promise<LdapUser | null>;
}

/** Returns a client for one LDAP server. Nothing is connected until the first call. */
export function ldapDirectory(options: LdapOptions, trust: TrustStore): LdapDirectory {
  return {
    find: (name) => withConnection(options, trust, async (client) => await findUser(client, options, name)),
    login: (name, password) =>
      withConnection(options, trust, async (client) => {
        if (password === "") return null; // LDAP takes an empty password for an anonymous bind, which succeeds
        const dn = await findDn(client, options, name);
        // A password is checked for unknown names, too. Otherwise the response time would reveal which users exist.
        if (!(await isPasswordOf(client, dn ?? `cn=nobody,${options.userBases[0] ?? ""}`, password))) return null;
        if (dn === null) return null;
        await client.bind(options.lookupDn, options.lookupPassword);
        return { dn, groups: await groupsOf(client, options, name, dn) };
      }),
  };
}

/** After StartTLS the library does not pass the host name on, so it is set here. */
async function tlsOptionsOf(
  { server, verifiesCertificate }: LdapOptions,
  trust: TrustStore,
): Promise<ConnectionOptions> {
  const host = (URL.parse(`ldap://${server}`)?.hostname ?? server).replace(/^\[|\]$/g, "");
  const name = isIP(host) === 0 ? { servername: host } : {};
  return { host, ...name, rejectUnauthorized: verifiesCertificate, secureContext: (await trust.current()).context };
}

async function withConnection<T>(
  options: LdapOptions,
  trust: TrustStore,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const tlsOptions = options.transport === "plain" ? {} : await tlsOptionsOf(options, trust);
  const scheme = options.transport === "tls" ? "ldaps" : "ldap";
  const client = new Client({
    url: `${scheme}://${options.server}`,
    timeout: TIMEOUT_MS,
    connectTimeout: TIMEOUT_MS,
    strictDN: false,
    ...(options.transport === "tls" ? { tlsOptions } : {}),
  });
  try {
    if (options.transport === "starttls") await client.startTLS(tlsOptions);
    await client.bind(options.lookupDn, options.lookupPassword);
    return await work(client);
  } catch (cause) {
    if (cause instanceof LdapError) throw cause;
    const why = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    throw new LdapError("Unreachable", `The LDAP server cannot be queried: ${why}`, {}, { cause });
  } finally {
    await client.unbind();
  }
}

async function isPasswordOf(client: Client, dn: string, password: string): Promise<boolean> {
  try {
    await client.bind(dn, password);
    return true;
  } catch (error) {
    if (error instanceof InvalidCredentialsError || error instanceof NoSuchObjectError) return false;
    throw error;
  }
}

async function findUser(client: Client, options: LdapOptions, name: string): Promise<LdapUser | null> {
  const dn = await findDn(client, options, name);
  return dn === null ? null : { dn, groups: await groupsOf(client, options, name, dn) };
}

/** Returns null if there is no such user. */
async function findDn(client: Client, options: LdapOptions, name: string): Promise<string | null> {
  const filter = filterOf(options.userFilter, name);
  const found: string[] = [];
  for (const base of options.userBases) found.push(...(await dnsOf(client, base, filter)));
  const dns = [...new Set(found)];
  if (dns.length > 1) throw new LdapError("Ambiguous", `Several users of the LDAP server have the name ${name}.`);
  return dns[0] ?? null;
}

async function groupsOf(client: Client, options: LdapOptions, name: string, dn: string): Promise<readonly string[]> {
  const groups: string[] = [];
  if (options.groupFilter !== "") {
    const groupFilter = filterOf(options.groupFilter, name, dn);
    for (const base of options.groupBases) groups.push(...(await dnsOf(client, base, groupFilter)));
  }
  return [...new Set(groups)];
}

async function dnsOf(client: Client, base: string, filter: string): Promise<string[]> {
  const result: SearchResult = await client.search(base, {
    scope: "sub",
    filter,
    attributes: ["dn"],
    sizeLimit: ENTRIES_MAX,
  });
  return result.searchEntries.map((entry) => entry.dn);
}

/** Fills in `%s` and `%d` in one pass, so that nothing in a name or a DN is taken for a part of the filter. */
export function filterOf(template: string, name: string, dn = "%d"): string {
  return template.replace(/%[sd]/g, (mark) => escapedValue(mark === "%s" ? name : dn));
}

/** Escapes a value for a filter (RFC 4515). */
function escapedValue(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: NUL is one of those to be escaped
  return text.replace(/[\\*()\u0000]/g, (c) => `\\${c.charCodeAt(0).toString(16).padStart(2, "0")}`);
}
