/**
 * Parses and writes the text form of the configuration. Each line is a sub-system: `name[:target] key=value key="value
 * with blanks"`. Lines with `#` are comments. Throws SettingsError. Source: docs/reference/admin.md §4.
 */

import { COMMENT_KEY, DEFAULT_TARGET, isOwnSubSystem, isSecret, SUB_SYSTEMS, type SubSystem } from "./config-table.ts";
import { SettingsError } from "./errors.ts";

const TARGET = /^[A-Za-z0-9_.-]{1,64}$/;
/** Keys whose values contain `=` after blanks, as in `host=db port=5432` or `cn=Our Admins,dc=example`. */
const FREE_TEXT = /^(comment|connection_string|auth_token)$|_(dn|filter)$/;

export interface ConfigLine {
  readonly subSystem: string;
  readonly target: string;
  readonly values: ReadonlyMap<string, string>;
  /** Keys without a value. */
  readonly keys: readonly string[];
}

/** Returns a configuration sub-system. Throws SettingsError if it is unknown. */
export function subSystemNamed(name: string): SubSystem {
  const found = SUB_SYSTEMS.get(name);
  if (found === undefined) throw new SettingsError("XMinioConfigError", `unknown sub-system '${name}'`);
  return found;
}

/** Splits `name[:target]`. Throws SettingsError for an unknown sub-system or an invalid target name. */
export function parseTarget(text: string): { readonly subSystem: string; readonly target: string } {
  const colon = text.indexOf(":");
  const subSystem = colon < 0 ? text : text.slice(0, colon);
  const target = colon < 0 ? DEFAULT_TARGET : text.slice(colon + 1);

  const { hasTargets } = subSystemNamed(subSystem);
  if (target !== DEFAULT_TARGET && (!hasTargets || !TARGET.test(target))) {
    throw new SettingsError("XMinioConfigError", `sub-system '${subSystem}' has no target '${target}'`);
  }
  return { subSystem, target };
}

function linesOf(text: string): string[] {
  return text
    .split(/\r?\n/)
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
}

/** Parses lines of configuration. Throws SettingsError if the text is empty or a line is invalid. */
export function parseConfigText(text: string): ConfigLine[] {
  const lines = linesOf(text);
  if (lines.length === 0) throw new SettingsError("XMinioConfigError", "the configuration is empty");
  return lines.map(parseLine);
}

function parseLine(line: string): ConfigLine {
  const space = line.search(/\s/);
  const { subSystem, target } = parseTarget(space < 0 ? line : line.slice(0, space));

  const values = new Map<string, string>();
  const keys: string[] = [];
  let rest = space < 0 ? "" : line.slice(space).trim();
  while (rest !== "") {
    const match = /^([A-Za-z0-9_]+)(=("((?:[^"\\]|\\.)*)"|[^\s"]*))?(?:\s+|$)/.exec(rest);
    if (match === null) throw new SettingsError("XMinioConfigError", `'${subSystem}': a key or value cannot be read`);
    const [, key = "", assignment, , quoted] = match;
    requireKey(subSystem, key);

    let { length } = match[0];
    if (assignment === undefined) {
      keys.push(key);
    } else if (quoted !== undefined) {
      values.set(key, quoted.replace(/\\(.)/g, "$1"));
    } else {
      length += continuationOf(subSystem, key, rest.slice(length));
      values.set(key, rest.slice(key.length + 1, length).trim());
    }
    rest = rest.slice(length);
  }

  return { subSystem, target, values, keys };
}

/**
 * How many characters of `rest` still belong to the unquoted value of `key`. mc sends its arguments without the shell's
 * quotes, so a value with blanks ends only at the next key. A word like `name=…` is taken for a misspelled key, and
 * refused, unless the value is free text.
 */
function continuationOf(subSystem: string, key: string, rest: string): number {
  for (const { 0: word, index } of rest.matchAll(/\S+/g)) {
    const [name = "", value] = word.split("=");
    const isNextKey = isKey(subSystem, name) ? value !== undefined || !FREE_TEXT.test(key) : looksLikeKey(key, word);
    if (isNextKey) return index;
  }
  return rest.length;
}

function looksLikeKey(after: string, word: string): boolean {
  return !FREE_TEXT.test(after) && /^\w+=/.test(word);
}

function isKey(subSystem: string, name: string): boolean {
  return name === COMMENT_KEY || Object.hasOwn(subSystemNamed(subSystem).keys, name);
}

function requireKey(subSystem: string, key: string): void {
  if (!isKey(subSystem, key)) {
    throw new SettingsError("XMinioConfigError", `found invalid keys (${key}) for '${subSystem}' sub-system`);
  }
}

/** Returns the name of the variable that overrides a key. For the default target it has no suffix. */
export function variableOf(subSystem: string, key: string, target: string): string {
  const suffix = target === DEFAULT_TARGET ? "" : `_${target}`;
  const prefix = isOwnSubSystem(subSystem) ? "SHERD" : "MINIO";
  return `${prefix}_${subSystem.toUpperCase()}_${key.toUpperCase()}${suffix}`;
}

export function formatLine(subSystem: string, target: string, values: ReadonlyMap<string, string>): string {
  const name = target === DEFAULT_TARGET ? subSystem : `${subSystem}:${target}`;
  const pairs = [...values].map(([key, value]) => `${key}=${/[\s"]/.test(value) ? JSON.stringify(value) : value} `);
  return `${name} ${pairs.join("")}\n`;
}

/** Returns lines of configuration with REDACTED in place of each secret. Lines that cannot be read lose all values. */
export function withoutSecrets(text: string): string {
  const redactLine = (line: string): string => {
    try {
      const { subSystem, target, values } = parseLine(line);
      if (![...values].some(([key, value]) => isSecret(key, value, subSystem))) return line;

      const shown = [...values].map(
        ([key, value]) => [key, isSecret(key, value, subSystem) ? "REDACTED" : value] as const,
      );
      return formatLine(subSystem, target, new Map(shown)).trimEnd();
    } catch (error) {
      if (!(error instanceof SettingsError)) throw error;
      return `${/^[\w:.-]*/.exec(line)?.[0]} REDACTED`; // MinIO knows more keys
    }
  };

  return linesOf(text).map(redactLine).join("\n");
}
