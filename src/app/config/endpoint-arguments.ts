/**
 * Determines the drives from the arguments or an environment variable. Paths that contain quotes, variables or
 * wildcards are rejected, because the server would create directories with those literal names.
 */
import type { Environment } from "./environment-files.ts";
import { UsageError } from "./usage-error.ts";

/** MinIO's variables for the drives, in order of precedence. */
const OF_MINIO = ["MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"] as const;
const QUOTES = /^["'“”‘’`]|["'“”‘’`]$/;

/**
 * Returns the endpoints on the command line or, if there are none, the space-separated ones in an environment variable.
 * Throws UsageError if there are none at all or one is malformed.
 */
export function endpointsOf(command: string, positional: readonly string[], env: Environment): readonly string[] {
  const [name, endpoints] = positional.length > 0 ? ["", positional] : ofVariable(["SHERD_VOLUMES", ...OF_MINIO], env);
  if (endpoints.length === 0) {
    if (command === "heal") {
      throw new UsageError(
        "sherd heal needs a server or drives: for example sherd heal prod, or sherd heal ./data{1...4}",
      );
    }
    throw new UsageError(`sherd ${command} needs the drives: for example sherd ${command} ./data{1...4}`);
  }

  const source = name === "" ? "" : `${name}: `;
  for (const endpoint of endpoints) {
    if (QUOTES.test(endpoint)) {
      throw new UsageError(
        `${source}the quotes in ${endpoint} would be part of the directory name: remove them; ` +
          "values in files for docker's --env-file are written without quotes",
      );
    }

    const reason = notExpanded(endpoint);
    if (reason !== null) throw new UsageError(`${source}${JSON.stringify(endpoint)} ${reason}`);

    if (name !== "" && endpoint.startsWith("-")) {
      throw new UsageError(
        `${source}${endpoint} is a flag, but the variable names drives only: give flags on the command line`,
      );
    }
  }
  return endpoints;
}

/**
 * Returns why the endpoint looks like unexpanded shell syntax, or null. Without this check the server would create a
 * directory with that name and start a new, empty deployment in it.
 */
function notExpanded(endpoint: string): string | null {
  if (endpoint.trim() === "") return "is not a directory name: was a variable in it empty?";
  if (/\p{Cc}/u.test(endpoint)) return "contains a control character, such as a Windows line ending";
  if (/[$]/.test(endpoint)) return "contains an unexpanded variable: write the full path";
  if (/^~(?:[/]|$)/.test(endpoint)) return "begins with ~, which only a shell expands: write the full path";
  if (/[*?]/.test(endpoint)) return "contains a wildcard: name the drives, for example /mnt/disk{1...4}";
  return /,\.{0,2}[/]/.test(endpoint) ? "contains commas: separate the drives with spaces" : null;
}

/**
 * Refuses, with UsageError, a variable that lists the drives in quotes. Shells and systemd strip quotes, but docker's
 * --env-file keeps them. The variable is rejected even if it is unused, because its author evidently meant a different
 * value.
 */
export function refuseQuotedVariables(env: Environment): void {
  for (const name of ["SHERD_VOLUMES", ...OF_MINIO]) {
    const value = (env[name] ?? "").trim();
    if (value.length > 1 && /^["']/.test(value) && value.endsWith(value[0] as string)) {
      throw new UsageError(
        `${name}: the quotes around ${value} are part of the value: write it without them in files for --env-file`,
      );
    }
  }
}

/**
 * Returns a message if MinIO would serve other drives than the command line names: its environment variables take
 * precedence. Null if it would not. Neither choice is safe to guess, because the wrong drives may be a new, empty
 * deployment.
 */
export function otherDrives(positional: readonly string[], env: Environment): string | null {
  const [name, endpoints] = ofVariable(OF_MINIO, env);
  if (positional.length === 0 || endpoints.length === 0 || endpoints.join(" ") === positional.join(" ")) return null;
  return (
    `the command line names the drives ${positional.join(" ")}, but ${name} names ${endpoints.join(" ")}, ` +
    "which MinIO would serve: remove one of the two"
  );
}

function ofVariable(names: readonly string[], env: Environment): readonly [name: string, endpoints: readonly string[]] {
  for (const name of names) {
    const endpoints = (env[name] ?? "").split(/\s+/).filter((text) => text !== "");
    if (endpoints.length > 0) return [name, endpoints];
  }
  return ["", []];
}
