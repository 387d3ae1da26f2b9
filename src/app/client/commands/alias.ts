/** The commands `alias set`, `alias ls` and `alias rm`. */
import { UsageError } from "#app/config/usage-error.ts";
import { credentialsProblem, RemoteError } from "#base/remote/errors.ts";
import { type Alias, configPath, findAlias, saveAlias, savedAliases } from "../aliases.ts";
import { type Call, ClientError, type Fields } from "../call.ts";
import { Connection } from "../connection.ts";
import { ALIAS_NAME } from "../places.ts";

export async function setAlias(call: Call): Promise<void> {
  const name = call.operand(0).replace(/\/$/, "");
  if (!ALIAS_NAME.test(name)) throw new UsageError("an alias is a letter, followed by letters, digits, - and _");

  const url = URL.parse(call.operand(1));
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`) {
    throw new UsageError("the URL must be http://HOST[:PORT] or https://HOST[:PORT], without keys or a path");
  }

  const api = call.text("api") ?? "s3v4";
  const path = call.text("path") ?? "auto";
  if (api.toLowerCase() !== "s3v4") throw new UsageError("--api can only be S3v4");
  if (!/^(?:auto|on)$/i.test(path)) throw new UsageError("--path can only be auto or on");

  const [accessKey = "", secretKey = ""] = await keysOf(call, call.operands.slice(2));
  const alias = { url: url.origin, accessKey, secretKey, api, path };
  if (call.text("api") === undefined) await tryKeys(new Connection(call, name, { ...alias, source: "the alias" }));

  await saveAlias(call, name, alias);
  await call.say(`Added \`${name}\` successfully.`, fieldsOf(name, alias));
}

/** Reads the access key and the secret key, if they are not given. That keeps them out of the list of processes. */
export async function keysOf(call: Call, given: readonly string[]): Promise<string[]> {
  const { ask } = call.shell;
  const questions = ["Access key (not shown): ", "Secret key (not shown): "].slice(given.length);
  if (questions.length === 0) return [...given];
  if (ask === null) return [...given, ...(await call.document("-")).split(/\r?\n/)];

  const keys = [...given];
  for (const question of questions) keys.push(await ask(question));
  return keys;
}

/**
 * Checks that the server accepts the keys. Scripts repeat `alias set` until the server is up. Keys that may not list
 * buckets are good keys all the same.
 */
async function tryKeys(server: Connection): Promise<void> {
  try {
    await server.xml({ method: "GET", path: "/" }, "ListAllMyBucketsResult");
  } catch (error) {
    if (!(error instanceof RemoteError)) throw error;
    if (error.s3Code !== "AccessDenied") throw new ClientError(credentialsProblem(error) ?? error.message);
  }
}

export async function listAliases(call: Call): Promise<void> {
  const variables = Object.keys(call.shell.env).flatMap((name) => /^MC_HOST_(.+)/.exec(name)?.[1] ?? []);
  const all = new Set([...savedAliases(call).keys(), ...variables]);

  for (const name of call.operands.length > 0 ? call.operands : [...all].sort()) {
    const alias = findAlias(call, name);
    if (alias === undefined) throw new ClientError(`there is no alias "${name}"`);

    const src = variables.includes(name) ? "env" : configPath(call);
    const { url, accessKey, secretKey, api, path } = alias;
    const shown = { URL: url, AccessKey: accessKey, SecretKey: secretKey, API: api, Path: path, Src: src };
    const lines = Object.entries(shown).map(([label, value]) => `  ${label.padEnd(10)}: ${value ?? ""}`);
    await call.say([name, ...lines, ""], { ...fieldsOf(name, alias), src });
  }
}

export async function removeAlias(call: Call): Promise<void> {
  const name = call.operand(0);
  if (!savedAliases(call).has(name)) throw new ClientError(`there is no alias "${name}"`);

  await saveAlias(call, name, null);
  await call.say(`Removed \`${name}\` successfully.`, { alias: name, URL: "" });
}

function fieldsOf(alias: string, { url, accessKey, secretKey, api, path }: Alias): Fields {
  return { alias, URL: url, accessKey, secretKey, api, path };
}
