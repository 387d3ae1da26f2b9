/**
 * Looks up users and their groups in an LDAP server and checks their passwords. Each call opens its own connection.
 * Throws LdapError if the server cannot answer; a wrong password is not an error. Times are in milliseconds.
 */
import { isIP } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { Client, ResultCodeError } from "ldapts";
import { OperatingError } from "#base/core/errors.ts";
import { foldedDn } from "#base/core/formats/dn.ts";
import type { TrustStore } from "./trust-store.ts";

export class LdapError extends OperatingError<"Unreachable" | "Ambiguous" | "Incomplete"> {}

const TIMEOUT_MS = 10_000;
/**
 * The result codes of a bind that concern the account (RFC 4511): constraint violation, no such object, inappropriate
 * authentication, invalid credentials, insufficient access, unwilling to perform. Servers use them for locked accounts
 * too. Treated as an outage, they would reveal who exists, and would not count as failed attempts.
 */
const REFUSALS: readonly number[] = [19, 32, 48, 49, 50, 53];
/** The result codes of a search for what is not there: referral, no such object, invalid DN. */
const ABSENCES: readonly number[] = [10, 32, 34];
/** The result codes of a search that was cut short: time limit, size limit, administrative limit. */
const LIMITS: readonly number[] = [3, 4, 11];
/** The attributes that a filter compares with the user's name, such as `uid` in `(uid=%s)`. */
const NAME_ATTRIBUTE = /\(([\w.-]+)=%s\)/g;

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

interface LdapUser {
  /** The distinguished name as the server spells it. */
  readonly dn: string;
  readonly groups: readonly string[];
}

export interface LdapDirectory {
  /**
   * Looks up a user by name, and returns null if there is no such user. Throws LdapError if the server cannot be
   * queried, or if several users have the name.
   */
  find(name: string): Promise<LdapUser | null>;
  /**
   * Checks a user's password and returns the user. Returns null if there is not exactly one such user, the password is
   * wrong, or the account is locked. Throws LdapError if the server cannot be queried.
   */
  login(name: string, password: string): Promise<LdapUser | null>;
  /**
   * Returns a DN as the server spells it. Null if there is no such entry below the bases of users, or of groups. Throws
   * LdapError if the server cannot be queried.
   */
  locate(kind: "user" | "group", dn: string): Promise<string | null>;
}

/** Returns a client for one LDAP server. Nothing is connected until the first call. */
export function ldapDirectory(options: LdapOptions, trust: TrustStore): LdapDirectory {
  return {
    find: (name) => withConnection(options, trust, async (client) => await findUser(client, options, name)),
    locate: (kind, dn) =>
      withConnection(options, trust, (client) =>
        locateEntry(client, dn, kind === "user" ? options.userBases : options.groupBases),
      ),
    login: (name, password) =>
      withConnection(options, trust, async (client) => {
        // LDAP takes an empty password for an anonymous bind, which succeeds. For some servers a NUL ends a password.
        if (password === "" || password.includes("\0") || !isPlainSpelling(name)) return null;

        const [user, namesake] = await entriesNamed(client, options, name);
        const found = namesake === undefined ? user : undefined;
        // A password is checked for unknown names, too. Otherwise the response time would reveal which users exist.
        const isRight = await isPasswordOf(client, found?.dn ?? `cn=nobody,${options.userBases[0] ?? ""}`, password);
        if (!isRight || found === undefined) return null;

        await client.bind(options.lookupDn, options.lookupPassword);
        return { dn: found.dn, groups: await groupsOf(client, options, found) };
      }),
  };
}

/**
 * Whether a user name is in its normal form. Directories ignore extra blanks, invisible characters and variants of
 * letters (RFC 4518). Each such spelling of a name would get failed attempts of its own, and would escape a policy's
 * condition on the name.
 */
function isPlainSpelling(name: string): boolean {
  return name === name.normalize("NFKC").trim() && !/ {2}|[^\S ]|[\p{C}\p{Default_Ignorable_Code_Point}]/u.test(name);
}

/**
 * Returns the TLS options for the LDAP server. After StartTLS the library does not pass the host name on, so it is set
 * here.
 */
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
    if (error instanceof ResultCodeError && REFUSALS.includes(error.code)) return false;
    throw error;
  }
}

async function findUser(client: Client, options: LdapOptions, name: string): Promise<LdapUser | null> {
  const [user, namesake] = await entriesNamed(client, options, name);
  if (namesake !== undefined) {
    throw new LdapError("Ambiguous", `Several users of the LDAP server have the name ${name}.`);
  }
  return user === undefined ? null : { dn: user.dn, groups: await groupsOf(client, options, user) };
}

async function locateEntry(client: Client, dn: string, bases: readonly string[]): Promise<string | null> {
  const isBelowBase = (entry: string): boolean =>
    bases.some((base) => `,${foldedDn(entry)}`.endsWith(`,${foldedDn(base)}`));

  try {
    const { searchEntries } = await client.search(dn, { scope: "base", attributes: ["dn"] });
    return searchEntries.map((entry) => entry.dn).find(isBelowBase) ?? null;
  } catch (error) {
    if (error instanceof ResultCodeError && ABSENCES.includes(error.code)) return null;
    throw error;
  }
}

interface UserEntry {
  readonly dn: string;
  /** The name as it was given, and as the directory spells it. */
  readonly names: ReadonlySet<string>;
}

async function entriesNamed(client: Client, options: LdapOptions, name: string): Promise<UserEntry[]> {
  const filter = filterOf(options.userFilter, name);
  const attributes = [...options.userFilter.matchAll(NAME_ATTRIBUTE)].map(([, attribute = ""]) => attribute);

  const found = new Map<string, UserEntry>();
  for (const base of options.userBases) {
    for (const { dn, ...values } of await search(client, base, filter, attributes)) {
      const stored = Object.values(values).flat().map(String);
      const spellings = stored.filter((one) => one.toLowerCase() === name.toLowerCase());
      found.set(dn, { dn, names: new Set([name, ...spellings]) });
    }
  }
  return [...found.values()];
}

/**
 * Searches under each spelling of the name. `uid` ignores case, but `memberUid` does not: by signing in as "ALICE",
 * alice could otherwise leave a group whose policy denies something.
 */
async function groupsOf(client: Client, options: LdapOptions, { dn, names }: UserEntry): Promise<readonly string[]> {
  if (options.groupFilter === "") return [];
  const filters = new Set([...names].map((name) => filterOf(options.groupFilter, name, dn)));

  const groups = new Set<string>();
  for (const filter of filters) {
    for (const base of options.groupBases) {
      for (const group of await search(client, base, filter)) groups.add(group.dn);
    }
  }
  return [...groups];
}

/** Returns all entries or throws, because a group that is left out may be one with a Deny. */
async function search(client: Client, base: string, filter: string, attributes: readonly string[] = []) {
  try {
    // With a `sizeLimit`, the library would return a truncated result as if it were whole.
    const { searchEntries } = await client.search(base, { scope: "sub", filter, attributes: ["dn", ...attributes] });
    return searchEntries;
  } catch (cause) {
    if (!(cause instanceof ResultCodeError) || !LIMITS.includes(cause.code)) throw cause;
    throw new LdapError("Incomplete", `A limit of the LDAP server cut a search short: ${cause.name}`, {}, { cause });
  }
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
