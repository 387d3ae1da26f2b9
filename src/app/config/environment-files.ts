/**
 * Reads settings from files. A `…_FILE` variable names a file that holds a secret. `CONFIG_ENV_FILE` names a file of
 * variables, which override the process environment. Every `MINIO_` name is also accepted with `SHERD_`.
 *
 * A missing, unreadable or empty file is a UsageError, because the server would otherwise run with the default password
 * or without its master key. Those that MinIO's images name by default may be missing. So may the files of root's
 * credentials if variables give them too: the name is then probably an application's.
 *
 * All file access goes through the `read` argument.
 */
import { UsageError } from "./usage-error.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

export type SettingFile =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "absent" }
  | { readonly kind: "unreadable"; readonly why: string };

export type ReadSettingFile = (path: string) => SettingFile;

const SECRETS_FOLDER = "/run/secrets/";
const PREFIXES = ["MINIO_", "SHERD_"] as const;
const CONFIG_FILE = "CONFIG_ENV_FILE";

/**
 * Variable that names a file → variable that receives its content. If two have the same target, the later one wins, as
 * in MinIO.
 */
const SECRET_FILES = {
  ACCESS_KEY_FILE: "ROOT_USER",
  SECRET_KEY_FILE: "ROOT_PASSWORD",
  ROOT_USER_FILE: "ROOT_USER",
  ROOT_PASSWORD_FILE: "ROOT_PASSWORD",
  KMS_SECRET_KEY_FILE: "KMS_SECRET_KEY",
  KMS_KES_API_KEY_FILE: "KMS_KES_API_KEY",
  KMS_KES_KEY_PASSWORD_FILE: "KMS_KES_KEY_PASSWORD",
  KMS_VAULT_TOKEN_FILE: "KMS_VAULT_TOKEN",
  CERT_PASSWD_FILE: "CERT_PASSWD",
  CLUSTER_SECRET_FILE: "CLUSTER_SECRET",
} as const;

/** Variables that MinIO's images always set. Their files may be missing. */
const SET_BY_IMAGE: ReadonlySet<string> = new Set([
  "MINIO_ACCESS_KEY_FILE=access_key",
  "MINIO_SECRET_KEY_FILE=secret_key",
  "MINIO_ROOT_USER_FILE=access_key",
  "MINIO_ROOT_PASSWORD_FILE=secret_key",
  "MINIO_KMS_SECRET_KEY_FILE=kms_master_key",
  "MINIO_KMS_MASTER_KEY_FILE=kms_master_key",
  "MINIO_SSE_MASTER_KEY_FILE=sse_master_key",
  "MINIO_CONFIG_ENV_FILE=config.env",
]);

export const FILE_VARIABLES: readonly string[] = [CONFIG_FILE, ...Object.keys(SECRET_FILES)];

export function isSetByImage(name: string, value: string): boolean {
  return SET_BY_IMAGE.has(`${name}=${value}`);
}

const CREDENTIALS =
  /(?:^|_)(?:USER|USERNAME|LOGIN|PW|PWD|PASS|KEY|KEY_ID)(?:_FILE)?$|PASS?W|SECRET(?!S)|CRED|ROOT_?USER|ACCESS_?KEY/i;

/** Whether the name of a variable suggests that it holds a user's name or secret. */
export function looksLikeCredentials(name: string): boolean {
  return CREDENTIALS.test(name);
}

/**
 * Returns the environment with the settings from files in the place of the variables that name those files. Throws
 * UsageError if a required file is missing, unreadable or empty, or contradicts a variable.
 */
export function withSettingFiles(env: Environment, read: ReadSettingFile): Environment {
  const ofProcess = withSecrets(env, read);
  const file = PREFIXES.map((prefix) => prefix + CONFIG_FILE)
    .reverse()
    .find((name) => (env[name] ?? "") !== "");
  if (file === undefined) return ofProcess;

  const text = textOf(file, env[file] ?? "", read, isOptional(file, ofProcess));
  if (text === null) return ofProcess;

  const inFile = parseEnvironmentFile(text, `${file} ${env[file]}`);
  const setsAny = Object.keys(inFile).some((name) => PREFIXES.some((prefix) => name.startsWith(prefix)));
  if (setsAny) return { ...ofProcess, [file]: undefined, ...withSecrets(inFile, read) };

  if (isOptional(file, ofProcess)) return ofProcess;
  throw new UsageError(
    `${file}: the file ${env[file]} sets nothing: it has no names that begin with ${PREFIXES.join(" or ")}`,
  );
}

/** Whether the file that this variable names may give nothing: MinIO starts without it, and root has a password. */
function isOptional(name: string, env: Environment): boolean {
  const hasPassword = Boolean(env["MINIO_ROOT_PASSWORD"] || env["SHERD_ROOT_PASSWORD"] || env["MINIO_SECRET_KEY"]);
  return hasPassword && /^MINIO_(?:ROOT|ACCESS|SECRET|CONFIG)_/.test(name);
}

function withSecrets(env: Environment, read: ReadSettingFile): Environment {
  const found: Record<string, string | undefined> = { ...env };
  for (const prefix of PREFIXES) {
    for (const [suffix, target] of Object.entries(SECRET_FILES)) {
      const path = env[prefix + suffix] ?? "";
      if (path === "") continue;

      const mayBeEmpty = isOptional(prefix + suffix, env);
      const secret = textOf(prefix + suffix, path, read, mayBeEmpty)?.trim();
      if (secret === undefined || (secret === "" && mayBeEmpty)) continue;

      if (secret === "") throw new UsageError(`${prefix}${suffix}: the file ${path} is empty`);
      if (target === "KMS_SECRET_KEY" && ![undefined, "", secret].includes(env[prefix + target])) {
        throw new UsageError(`${prefix}${target} and ${prefix}${suffix} give different keys: leave one of them out`);
      }
      found[prefix + target] = secret;
      found[prefix + suffix] = undefined;
    }
  }
  return found;
}

/**
 * Returns the content of a secret file, or null if it is missing and optional, or only named by MinIO's image. A
 * relative path is tried in the container's secrets directory first.
 */
function textOf(name: string, path: string, read: ReadSettingFile, mayBeMissing = false): string | null {
  for (const candidate of path.startsWith("/") ? [path] : [SECRETS_FOLDER + path, path]) {
    const file = read(candidate);
    if (file.kind === "text") return file.text;
    if (file.kind === "unreadable") throw new UsageError(`${name}: ${candidate} ${file.why}`);
  }

  if (mayBeMissing || isSetByImage(name, path)) return null;
  if (path.startsWith("/")) throw new UsageError(`${name}: there is no file ${path}`);
  throw new UsageError(`${name}: there is no file ${path}, nor ${SECRETS_FOLDER}${path}`);
}

/**
 * Parses lines `KEY=value` or `export KEY="value"`, comments and empty lines as MinIO does. Quotes around a whole value
 * are removed; the rest of the value stays as it is. A line that MinIO and shells read differently is refused if it
 * is about credentials or has a `SHERD_` name. `where` names the file in messages.
 */
export function parseEnvironmentFile(text: string, where: string): Environment {
  const found: Record<string, string> = {};
  for (const [index, raw] of text.split("\n").entries()) {
    const line = raw.trim();
    if (line === "" || line.startsWith("#")) continue;

    const fail = (why: string): UsageError => new UsageError(`${where}, line ${index + 1}: ${why}`);
    const assignment = line.replace(/^export\s+/, "");
    const equals = assignment.indexOf("=");
    if (equals < 0) throw fail("expected KEY=value");

    const name = assignment.slice(0, equals);
    const value = assignment.slice(equals + 1);
    const mustBeClear = name.includes("SHERD_") || (name.includes("MINIO_") && looksLikeCredentials(name.trim()));
    const doubt = mustBeClear ? whyUnclear(name, value) : null;
    if (doubt !== null) throw fail(doubt);

    found[name] = unquoted(value) ?? value;
  }
  return found;
}

function whyUnclear(name: string, value: string): string | null {
  if (/\s$/.test(name) || /^\s/.test(value)) {
    return `${name.trim().split(/\s/)[0]}: spaces are not allowed around the equals sign`;
  }
  if (!/^[A-Za-z_][A-Za-z0-9_.-]*$/.test(name)) return "the text before the equals sign is not a variable name";
  return unquoted(value) === null ? `${name}: there is text after the closing quote` : null;
}

/**
 * Removes the quotes around a value. Returns null if text follows the closing quote, which MinIO and shells read
 * differently.
 */
function unquoted(value: string): string | null {
  const quote = value[0];
  if (value.length < 2 || (quote !== '"' && quote !== "'")) return value;
  if (value.endsWith(quote)) return value.slice(1, -1);
  return value.includes(quote, 1) ? null : value;
}
