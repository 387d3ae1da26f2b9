/**
 * Runs a command of `sherd` that calls a server, and reads its operands: `ALIAS[/BUCKET[/PREFIX]]`, or a URL or
 * `HOST:PORT` with such a path. Secrets come from the alias or the environment, never from the argument, which every
 * user of the machine sees.
 */
import { resolve } from "node:path";
import { z } from "zod";
import { type FoundAlias, findSetAlias } from "#app/client/aliases.ts";
import { Call, ClientError } from "#app/client/call.ts";
import { Connection } from "#app/client/connection.ts";
import type { Expectation } from "#app/client/explaining.ts";
import type { GivenFlags } from "#app/client/flags.ts";
import type { RemotePath } from "#app/client/places.ts";
import type { Environment } from "#app/config/environment-files.ts";
import { reachableHost } from "#app/config/option-values.ts";
import { type GivenFlags as GivenSettings, readOption } from "#app/config/options.ts";
import { UsageError } from "#app/config/usage-error.ts";
import {
  type FolderDeps,
  type FolderOptions,
  hasCertificate,
  trustedPaths,
} from "#app/node/facilities/certificate-watch.ts";
import { withEscapedControls } from "#base/core/formats/visible-name.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { Interrupted, type Shell } from "#base/sys/shell.ts";

export interface RemoteCommand {
  readonly run: RunRemote;
  /** The operands of the usage line. */
  readonly usage: string;
  /** The message for operands that do not fit it. */
  readonly misuse: string;
  readonly operands: readonly string[];
  readonly flags: GivenFlags;
  /** Only those settings of the server are read that say how to reach it. */
  readonly settings: GivenSettings;
  /** With the variables from setting files. */
  readonly env: Environment;
}

/** Writes to standard output. */
export type Print = (text: string) => void;

/** Returns the exit code. Throws UsageError or OperatingError. */
export type RunRemote = (command: RemoteCommand, call: Call, print: Print) => Promise<number>;

/** Like RunRemote. `place` is what the first operand names. */
export type RunOnServer = (place: RemotePath, call: Call, print: Print) => Promise<number>;

/** The credentials that go with a URL, and the variables that set them. */
export type UrlKeys = Omit<FoundAlias, "url">;

const OPERAND = /^((?:https?:\/\/)?[^/]+)(?:\/([^/]*)(?:\/([\s\S]*))?)?$/;
const LOOPBACK = /^(?:127\.0\.0\.1|\[::1\]|localhost)$/;

class UnknownAlias extends UsageError {}

/**
 * Returns the exit code. Throws OperatingError for a failure other than a usage or client error, such as a failed
 * request.
 */
export async function runRemote(command: RemoteCommand, shell: Shell, print: Print): Promise<number> {
  const call = new Call("sherd", { ...shell, env: command.env }, command.operands, command.flags);

  try {
    return await command.run(command, call, print);
  } catch (error) {
    if (shell.signal.reason instanceof Interrupted) return shell.signal.reason.exitCode;
    if (!(error instanceof UsageError || error instanceof ClientError)) throw error;

    shell.writeError(`sherd: ${withEscapedControls(error.message)}\n`);
    return 2;
  } finally {
    call.progress.end();
  }
}

export function onOneServer(run: RunOnServer): RunRemote {
  return async (command, call, print) => {
    const place = firstPlace(command, call);
    return await run(place, call, print).catch(explainRefusal(place.server));
  };
}

/** Checks the first operand against its form in the usage line. Where SERVER is left out, this machine's is meant. */
function firstPlace(command: RemoteCommand, call: Call): RemotePath {
  const [form = ""] = command.usage.split(" ");
  const placeAt = (text: string): RemotePath => serverPlaceOf(text, command, call, () => rootKeys(command), "sherd");
  const localPlace = (path: string): RemotePath =>
    serverPlaceOf(`${localOrigin(command, call)}${path}`, command, call, () => rootKeys(command), "sherd", "implied");

  let place: RemotePath;
  try {
    place = call.operands.length === 0 ? localPlace("") : placeAt(call.operand(0));
  } catch (error) {
    if (!(error instanceof UnknownAlias && form.startsWith("[SERVER/]"))) throw error;
    place = localPlace(`/${call.operand(0)}`);
  }

  const required = form.replace(/\[\/.*/, "");
  const fits = (given: string, word: RegExp): boolean => (given === "" ? !word.test(required) : word.test(form));
  if (!fits(place.bucket, /BUCKET/) || !fits(place.key, /KEY|PREFIX/)) throw new UsageError(command.misuse);
  return place;
}

/** Returns the origin at which a server with the command's settings would listen. */
function localOrigin(command: RemoteCommand, call: Call): string {
  const address = readOption("address", command.settings, command.env);
  const scheme = hasCertificate(folderOptions(command), folderDeps(call)) ? "https" : "http";
  return `${scheme}://${reachableHost(address)}:${address.port}`;
}

function folderOptions({ settings, env }: RemoteCommand): FolderOptions {
  return { certsDir: readOption("certsDir", settings, env), configDir: readOption("configDir", settings, env) };
}

function folderDeps(call: Call): FolderDeps {
  return { absolute: resolve, homeFolder: call.shell.homeFolder() };
}

export function rootKeys({ settings, env }: RemoteCommand): UrlKeys {
  return {
    accessKey: readOption("rootUser", settings, env),
    secretKey: readOption("rootPassword", settings, env),
    source: "SHERD_ROOT_USER and SHERD_ROOT_PASSWORD",
  };
}

/**
 * Returns the server, bucket and key that an operand names. `naming` is "implied" if the user has left the server out.
 * Throws UsageError or ClientError. No message repeats a secret.
 */
export function serverPlaceOf(
  typed: string,
  command: RemoteCommand,
  call: Call,
  urlKeys: () => UrlKeys,
  expected: Expectation["expected"],
  naming: "typed" | "implied" = "typed",
): RemotePath {
  const text = withScheme(typed);
  if (/^https?:\/\/(?:[^/]*@|[^/:]*:(?!\d+(?:\/|$))[\s\S]*@)/.test(text)) {
    throw new UsageError(`credentials in an argument are visible to other users: use an alias, or ${urlKeys().source}`);
  }

  const [, server = "", bucket = "", key = ""] = OPERAND.exec(text) ?? [];
  if (server === "" || (bucket === "" && key !== "")) {
    throw new UsageError(`"${text}" is neither ALIAS[/BUCKET] nor http[s]://HOST:PORT[/BUCKET]`);
  }

  const origin = /^https?:\/\//.test(server) ? originOf(server) : null;
  const alias = origin === null ? findSetAlias(call, server) : { ...urlKeys(), url: origin };
  if (alias === undefined) {
    throw new UnknownAlias(
      `unknown alias "${server}": run "sherd client alias set", set MC_HOST_${server}, or give HOST:PORT or a URL`,
    );
  }

  const trusted = trustedPaths(folderOptions(command), folderDeps(call));
  const isOwnPort = naming === "implied" && LOOPBACK.test(new URL(alias.url).hostname);

  // These commands report on a server, so they say at once that it is down.
  const options = { expected, authorities: "CAs in --certs-dir", trusted, isOwnPort, retries: false };
  return { kind: "remote", server: new Connection(call, origin ?? server, alias, options), bucket, key };
}

/**
 * Adds `http://` to an operand that is an address rather than an alias. No alias has a port or an `@`. `:PORT` is this
 * machine, as in `--address`.
 */
function withScheme(typed: string): string {
  if (/^:\d+(?:\/|$)/.test(typed)) return `http://127.0.0.1${typed}`;
  return /^[^/]*(?::\d+(?:\/|$)|@)/.test(typed) ? `http://${typed}` : typed;
}

function originOf(text: string): string {
  const url = URL.parse(text);
  if (url === null) throw new UsageError(`"${text}" has no valid http or https URL`);
  return url.origin;
}

/** Returns a rejection handler that rewords the failures that an operator can fix, and rethrows. */
function explainRefusal({ name, alias }: Connection): (error: unknown) => never {
  return (error) => {
    if (error instanceof SyntaxError || error instanceof z.ZodError) {
      throw new RemoteError(
        "BadResponse",
        `cannot read the response of ${name}: the server is not sherd, or runs another version`,
      );
    }
    if (!(error instanceof RemoteError)) throw error;

    if (error.status === 403) {
      throw new RemoteError("BadResponse", `${error.message} (the credentials are from ${alias.source})`);
    }
    if (error.status === 426 || error.s3Code === "NoSuchAdminOperation") {
      throw new RemoteError("BadResponse", `${name} does not know this command: it is MinIO, or an older sherd`);
    }
    throw error;
  };
}
