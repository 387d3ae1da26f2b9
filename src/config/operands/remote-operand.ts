/**
 * Reads an operand that names a running server: `ALIAS[/BUCKET[/PREFIX]]` with an alias of `mc`, or a URL or
 * `HOST:PORT` with such a path. Secrets come from the alias or the environment, never from the argument, which every
 * user of the machine sees.
 */
import { z } from "zod";
import type { Environment, ReadSettingFile } from "../environment-files.ts";
import { UsageError } from "../usage-error.ts";
import { aliasInEnvironment } from "./alias-variable.ts";

export interface OperandKeys {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly sessionToken: string;
}

export interface RemoteOperand {
  /** The alias or the origin, for messages. */
  readonly name: string;
  readonly origin: string;
  readonly credentials: OperandKeys;
  /** Where the credentials are from, for messages. */
  readonly credentialsFrom: string;
  /** Folders in which `mc` keeps the certificate authorities that it trusts. */
  readonly caFolders: readonly string[];
  /** Empty if the operand names the whole server. */
  readonly bucket: string;
  readonly prefix: string;
}

/** The credentials that go with a URL, and the variables that set them. */
export interface UrlKeys {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly from: string;
}

export class UnknownAlias extends UsageError {}

const MC_CONFIG = z.object({
  aliases: z.record(
    z.string(),
    z.object({ url: z.string(), accessKey: z.string(), secretKey: z.string(), sessionToken: z.string().default("") }),
  ),
});
const OPERAND = /^((?:https?:\/\/)?[^/]+)(?:\/([^/]*)(?:\/([\s\S]*))?)?$/;

/** The root credentials, for the commands that send them to a URL. */
export function rootKeys(options: { readonly rootUser: string; readonly rootPassword: string }): UrlKeys {
  const from = "SHERD_ROOT_USER and SHERD_ROOT_PASSWORD";
  return { accessKey: options.rootUser, secretKey: options.rootPassword, from };
}

/** Throws UsageError. No message repeats a secret. */
export function remoteOperandOf(
  typed: string,
  urlKeys: UrlKeys,
  env: Environment,
  read: ReadSettingFile,
): RemoteOperand {
  const text = withScheme(typed);
  if (/^https?:\/\/(?:[^/]*@|[^/:]*:(?!\d+(?:\/|$))[\s\S]*@)/.test(text)) {
    throw new UsageError(
      `credentials in an argument are visible to other users: use an alias of mc, or ${urlKeys.from}`,
    );
  }

  const [, server = "", bucket = "", prefix = ""] = OPERAND.exec(text) ?? [];
  if (server === "" || (bucket === "" && prefix !== "")) {
    throw new UsageError(`"${text}" is neither ALIAS[/BUCKET] nor http[s]://HOST:PORT[/BUCKET]`);
  }

  const folders = mcFolders(env);
  const place = { bucket, prefix, caFolders: folders.map((folder) => `${folder}/certs/CAs`) };
  if (!/^https?:\/\//.test(server)) return { ...place, name: server, ...aliasOf(server, folders, env, read) };

  const { accessKey, secretKey, from } = urlKeys;
  const origin = originOf(server, `"${server}"`);
  return {
    ...place,
    name: origin,
    origin,
    credentials: { accessKey, secretKey, sessionToken: "" },
    credentialsFrom: from,
  };
}

/** No alias has a port or an `@`. `:PORT` is this machine, as in `--address`. */
function withScheme(typed: string): string {
  if (/^:\d+(?:\/|$)/.test(typed)) return `http://127.0.0.1${typed}`;
  return /^[^/]*(?::\d+(?:\/|$)|@)/.test(typed) ? `http://${typed}` : typed;
}

function mcFolders(env: Environment): string[] {
  if (env["MC_CONFIG_DIR"]) return [env["MC_CONFIG_DIR"]];
  // Distributions install the client as `mcli`.
  return env["HOME"] ? [`${env["HOME"]}/.mc`, `${env["HOME"]}/.mcli`] : [];
}

function aliasOf(
  alias: string,
  folders: readonly string[],
  env: Environment,
  read: ReadSettingFile,
): Pick<RemoteOperand, "origin" | "credentials" | "credentialsFrom"> {
  const variable = `MC_HOST_${alias}`;
  const given = aliasInEnvironment(alias, env);
  if (given !== null) {
    const { url, ...credentials } = given;
    return { origin: originOf(url, variable), credentials, credentialsFrom: variable };
  }

  for (const path of folders.map((folder) => `${folder}/config.json`)) {
    const file = read(path);
    if (file.kind === "unreadable") throw new UsageError(`${path} ${file.why}`);
    const entry = file.kind === "text" ? aliasesIn(path, file.text).get(alias) : undefined;
    if (entry === undefined) continue;

    const { url, ...credentials } = entry;
    const credentialsFrom = `the alias "${alias}" in ${path}`;
    return { origin: originOf(url, credentialsFrom), credentials, credentialsFrom };
  }
  throw new UnknownAlias(
    `unknown alias "${alias}": run "sherd client alias set", set ${variable}, or give HOST:PORT or a URL`,
  );
}

function aliasesIn(path: string, text: string): ReadonlyMap<string, z.infer<typeof MC_CONFIG>["aliases"][string]> {
  try {
    return new Map(Object.entries(MC_CONFIG.parse(JSON.parse(text)).aliases));
  } catch {
    // The parser's message could quote a secret.
    throw new UsageError(`${path} is not a configuration of mc`);
  }
}

function originOf(text: string, where: string): string {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) throw new UsageError(`${where} has no valid http or https URL`);
  return url.origin;
}
