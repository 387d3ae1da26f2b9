/** Aliases name servers and their keys. They are in the variables MC_HOST_ALIAS, and in the config.json of `mc`. */
import { join } from "node:path";
import { readSettingFile } from "#base/sys/setting-files.ts";
import { replaceFile } from "#base/sys/user-files.ts";
import { type Call, ClientError, type Fields, jsonIn } from "./call.ts";

/** As it is stored. */
export interface Alias {
  readonly url: string;
  readonly accessKey?: string;
  readonly secretKey?: string;
  readonly sessionToken?: string;
  readonly api?: string;
  readonly path?: string;
}

export interface FoundAlias extends Alias {
  /** Where it is set, for messages. */
  readonly source: string;
}

/** The part of a Call that says where the aliases are. */
type AliasSource = Pick<Call, "program" | "text"> & { readonly shell: Pick<Call["shell"], "env" | "homeFolder"> };

const FILE_VERSION = "10";
/** As `mc` reads it: the keys are optional and not percent-encoded, and the secret may contain `/` and `@`. */
const MC_HOST = /^(https?:\/\/)(?:([^:]*):([^:]*)(?::(.*))?@)?([^@]+)$/s;
/** Exists without being set. */
export const LOCAL = { url: "http://localhost:9000", accessKey: "", secretKey: "", api: "S3v4", path: "auto" } as const;

/**
 * Returns the folders that may have aliases. Aliases are saved in the first. `sherd` also finds those of `mcli`, as
 * distributions call the client.
 */
export function configFolders(call: AliasSource): [string, ...string[]] {
  const { program, shell } = call;
  const given = call.text("config-dir") || shell.env["MC_CONFIG_DIR"];
  if (given) return [given];

  const home = shell.homeFolder();
  return program.startsWith("sherd") ? [join(home, ".mc"), join(home, ".mcli")] : [join(home, `.${program}`)];
}

export function configPath(call: Call): string {
  return join(configFolders(call)[0], "config.json");
}

/** Like `findSetAlias`, and `local` exists without being set. */
export function findAlias(call: Call, name: string): FoundAlias | undefined {
  return findSetAlias(call, name) ?? (name === "local" ? { ...LOCAL, source: 'the alias "local"' } : undefined);
}

/**
 * Looks up an alias in its MC_HOST_ variable, or else in the configuration files. Throws ClientError, which repeats no
 * secret, if the variable or a file is invalid.
 */
export function findSetAlias(call: AliasSource, name: string): FoundAlias | undefined {
  const variable = `MC_HOST_${name}`;
  const value = call.shell.env[variable];
  if (value) return aliasInUrl(variable, value);

  for (const path of configFolders(call).map((folder) => join(folder, "config.json"))) {
    const alias = new Map(Object.entries(readConfig(path).aliases)).get(name);
    if (alias !== undefined) return { ...alias, source: `the alias "${name}" in ${path}` };
  }
  return undefined;
}

/** Reads `https://ACCESS_KEY:SECRET_KEY@HOST`. Throws ClientError, which names only the source. */
export function aliasInUrl(source: string, value: string): FoundAlias {
  const [, scheme, accessKey = "", secretKey = "", sessionToken = "", host] = MC_HOST.exec(value) ?? [];
  if (host === undefined) throw new ClientError(`${source} must have the form https://ACCESS_KEY:SECRET_KEY@HOST:PORT`);
  return { url: `${scheme}${host}`, accessKey, secretKey, sessionToken, source };
}

/** Returns `local` and the aliases in the configuration file. Throws ClientError if the file cannot be read. */
export function savedAliases(call: Call): Map<string, Alias> {
  return new Map([["local", LOCAL], ...Object.entries(readConfig(configPath(call)).aliases)]);
}

/**
 * Saves an alias, or removes it if `alias` is null. Fields that this client does not know are kept. Throws ClientError
 * if the configuration file cannot be read or written.
 */
export async function saveAlias(call: Call, name: string, alias: Alias | null): Promise<void> {
  const path = configPath(call);
  const config = readConfig(path);
  const aliases = new Map(Object.entries(config.aliases));

  // The token belongs to the keys that are replaced.
  const { sessionToken: _, ...before } = aliases.get(name) ?? { url: "" };
  if (alias === null) aliases.delete(name);
  else aliases.set(name, { ...before, ...alias });

  const text = JSON.stringify({ ...config, aliases: Object.fromEntries(aliases) }, null, "\t");
  await replaceFile(path, [Buffer.from(`${text}\n`)], { rng: call.shell.rng, mode: 0o600 }).catch((error: Error) => {
    throw new ClientError(`cannot write ${path} (${error.message}); set MC_CONFIG_DIR, or MC_HOST_${name} instead`);
  });
}

function readConfig(path: string): Fields & { readonly aliases: Readonly<Record<string, Alias>> } {
  const file = readSettingFile(path);
  if (file.kind === "absent") return { version: FILE_VERSION, aliases: {} };
  if (file.kind === "unreadable") throw new ClientError(`${path} ${file.why}`);

  const config = jsonIn(file.text, path);
  const { version = FILE_VERSION } = config;
  if (version !== FILE_VERSION) throw new ClientError(`${path} is not of version ${FILE_VERSION}`);
  return { ...config, version, aliases: (config["aliases"] ?? {}) as Record<string, Alias> };
}
