/** The operands of `sherd status`, `sherd lost`, `sherd inspect` and `sherd upgrade`. */
import type { Environment, ReadSettingFile } from "../environment-files.ts";
import { reachableHost } from "../option-values.ts";
import type { ServerOptions } from "../options.ts";
import { UsageError } from "../usage-error.ts";
import { type RemoteOperand, remoteOperandOf, rootKeys, UnknownAlias } from "./remote-operand.ts";

export interface StatusCommand {
  readonly name: "status";
  readonly options: ServerOptions;
  readonly server: RemoteOperand;
}

export interface InspectCommand {
  readonly name: "inspect";
  readonly options: ServerOptions;
  /** Its prefix is the key. */
  readonly object: RemoteOperand;
}

export interface UpgradeCommand {
  readonly name: "upgrade";
  readonly verb: "status" | "finish";
  readonly options: ServerOptions;
  readonly server: RemoteOperand;
}

interface Settings {
  readonly env: Environment;
  readonly read: ReadSettingFile;
}

/** Without an operand, the server on this machine is meant. Throws UsageError. */
export function serverOperandOf(
  command: "status" | "lost" | "clock" | "flush" | `upgrade ${UpgradeCommand["verb"]}`,
  words: readonly string[],
  options: ServerOptions,
  settings: Settings,
): RemoteOperand {
  const server = words.length > 1 ? null : operandOf(words[0] ?? localOrigin(options), options, settings);
  if (server === null || server.bucket !== "") {
    throw new UsageError(`sherd ${command} takes one alias of mc or the address of a node, such as http://node1:9000`);
  }
  return server;
}

/** An operand that starts with neither a URL nor an alias is BUCKET/KEY on this machine's server. Throws UsageError. */
export function inspectCommandOf(words: readonly string[], options: ServerOptions, settings: Settings): InspectCommand {
  const objectOf = (text: string): RemoteOperand => {
    try {
      return operandOf(text, options, settings);
    } catch (error) {
      if (!(error instanceof UnknownAlias)) throw error;
      return operandOf(`${localOrigin(options)}/${text}`, options, settings);
    }
  };

  const object = words.length === 1 ? objectOf(words[0] as string) : null;
  if (object === null || object.prefix === "") {
    throw new UsageError("sherd inspect needs one object: for example sherd inspect one/photos/2024/beach.jpg");
  }
  return { name: "inspect", options, object };
}

/** `words`: the arguments after "upgrade". Throws UsageError. */
export function upgradeCommandOf(words: readonly string[], options: ServerOptions, settings: Settings): UpgradeCommand {
  const [verb, ...rest] = words;
  if (verb !== "status" && verb !== "finish") {
    throw new UsageError("sherd upgrade has two commands: status and finish. It does not install a release");
  }
  return { name: "upgrade", verb, options, server: serverOperandOf(`upgrade ${verb}`, rest, options, settings) };
}

function localOrigin({ address }: ServerOptions): string {
  return `http://${reachableHost(address)}:${address.port}`;
}

function operandOf(text: string, options: ServerOptions, { env, read }: Settings): RemoteOperand {
  return remoteOperandOf(text, rootKeys(options), env, read);
}
