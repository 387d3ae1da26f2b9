/** The operands of `sherd pool`. */
import type { Environment, ReadSettingFile } from "../environment-files.ts";
import { optionalSizeBytes } from "../option-values.ts";
import type { ServerOptions } from "../options.ts";
import { UsageError } from "../usage-error.ts";
import { type RemoteOperand, remoteOperandOf, rootKeys } from "./remote-operand.ts";

const VERBS = ["status", "drain", "cancel", "rebalance", "limit"] as const;

export interface PoolCommand {
  readonly name: "pool";
  readonly verb: (typeof VERBS)[number];
  readonly options: ServerOptions;
  readonly server: RemoteOperand;
  /** Pools by their number or their argument; for "limit", the bytes per second or "default". */
  readonly operands: readonly string[];
}

/** `words`: the arguments after "pool". Throws UsageError. */
export function poolCommandOf(
  words: readonly string[],
  options: ServerOptions,
  { env, read }: { readonly env: Environment; readonly read: ReadSettingFile },
): PoolCommand {
  const [typed, target, ...operands] = words;
  const verb = VERBS.find((known) => known === typed);
  if (verb === undefined) throw new UsageError(`sherd pool has these commands: ${VERBS.join(", ")}`);

  if (target === undefined) {
    throw new UsageError(`sherd pool ${verb} needs an alias of mc or the address of a node, such as http://node1:9000`);
  }
  const server = remoteOperandOf(target, rootKeys(options), env, read);

  if (verb === "drain" && operands.length === 0) {
    throw new UsageError(
      "sherd pool drain needs the pools, by their argument or the number that sherd pool status shows",
    );
  }
  if ((verb === "status" || verb === "rebalance") && operands.length > 0) {
    throw new UsageError(`sherd pool ${verb} takes only the server; found "${operands[0]}"`);
  }
  return { name: "pool", verb, options, server, operands: verb === "limit" ? [limitOf(operands)] : operands };
}

function limitOf([text, ...more]: readonly string[]): string {
  const bytes = text === "default" ? text : optionalSizeBytes.safeParse(text).data;
  if (bytes == null || more.length > 0) {
    throw new UsageError('sherd pool limit needs a size per second such as 200MiB, 0 for no limit, or "default"');
  }
  return String(bytes);
}
