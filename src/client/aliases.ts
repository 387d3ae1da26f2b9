/** Aliases name servers and their keys. They are in the variables MC_HOST_ALIAS, and in the config.json of `mc`. */
import { join } from "node:path";
import { aliasInEnvironment } from "../config/operands/alias-variable.ts";
import { readSettingFile } from "../sys/setting-files.ts";
import { replaceFile } from "../sys/user-files.ts";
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

const FILE_VERSION = "10";
/** Exists without being set. */
export const LOCAL = { url: "http://localhost:9000", accessKey: "", secretKey: "", api: "S3v4", path: "auto" } as const;

export function configFolder(call: Call): string {
  const { program, shell } = call;
  const given = call.text("config-dir");
  return given || shell.env["MC_CONFIG_DIR"] || join(shell.homeFolder(), program === "mcli" ? ".mcli" : ".mc");
}

export function configPath(call: Call): string {
  return join(configFolder(call), "config.json");
}

/** A variable comes first, and then the file is not read. */
export function findAlias(call: Call, name: string): Alias | undefined {
  const value = call.shell.env[`MC_HOST_${name}`] ?? "";
  if (/^https?:\/\/[^@]+$/.test(value)) return { url: value };

  return aliasInEnvironment(name, call.shell.env) ?? savedAliases(call).get(name);
}

export function savedAliases(call: Call): Map<string, Alias> {
  return new Map([["local", LOCAL], ...Object.entries(readConfig(call).aliases)]);
}

/** Null removes the alias. Fields that this client does not know are kept. */
export async function saveAlias(call: Call, name: string, alias: Alias | null): Promise<void> {
  const config = readConfig(call);
  const aliases = new Map(Object.entries(config.aliases));

  // The token belongs to the keys that are replaced.
  const { sessionToken: _, ...before } = aliases.get(name) ?? { url: "" };
  if (alias === null) aliases.delete(name);
  else aliases.set(name, { ...before, ...alias });

  const text = JSON.stringify({ ...config, aliases: Object.fromEntries(aliases) }, null, "\t");
  const path = configPath(call);
  await replaceFile(path, [Buffer.from(`${text}\n`)], { rng: call.shell.rng, mode: 0o600 }).catch((error: Error) => {
    throw new ClientError(`cannot write ${path} (${error.message}); set MC_CONFIG_DIR, or MC_HOST_${name} instead`);
  });
}

function readConfig(call: Call): Fields & { readonly aliases: Readonly<Record<string, Alias>> } {
  const path = configPath(call);
  const file = readSettingFile(path);
  if (file.kind === "absent") return { version: FILE_VERSION, aliases: {} };
  if (file.kind === "unreadable") throw new ClientError(`${path} ${file.why}`);

  const config = jsonIn(file.text, path);
  if (config["version"] !== FILE_VERSION) throw new ClientError(`${path} is not of version ${FILE_VERSION}`);
  return { ...config, aliases: (config["aliases"] ?? {}) as Record<string, Alias> };
}
