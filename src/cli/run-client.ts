/** Runs the commands that are clients of one running server, so that all of them explain a failure in the same way. */

import type { Command } from "../config/command-line.ts";
import type { RemoteOperand } from "../config/operands/remote-operand.ts";
import { clock } from "./clock.ts";
import type { CommandRuntime } from "./command.ts";
import { explainRefusal } from "./endpoint.ts";
import { flushServer } from "./flush-server.ts";
import { inspect } from "./inspect.ts";
import { lifecycle } from "./lifecycle.ts";
import { lost } from "./lost.ts";
import { pool } from "./pool.ts";
import { failedOrRetry } from "./replicate.ts";
import { replicateStatus } from "./replicate-status.ts";
import { status } from "./status.ts";
import { tier } from "./tier.ts";
import { upgrade } from "./upgrade.ts";

type ClientCommand = Extract<
  Command,
  { server: RemoteOperand } | { object: RemoteOperand } | { bucket: RemoteOperand }
>;
type Print = (text: string) => void;

/** Returns the exit code. Throws OperatingError. */
export async function runClient(command: ClientCommand, runtime: CommandRuntime, print: Print): Promise<number> {
  return await run(command, runtime, print).catch(explainRefusal(operandOf(command)));
}

function operandOf(command: ClientCommand): RemoteOperand {
  if ("server" in command) return command.server;
  return "object" in command ? command.object : command.bucket;
}

function run(command: ClientCommand, runtime: CommandRuntime, print: Print): Promise<number> {
  switch (command.name) {
    case "status":
      return status(command, runtime, print);
    case "inspect":
      return inspect(command, runtime, print);
    case "pool":
      return pool(command, runtime, print);
    case "upgrade":
      return upgrade(command, runtime, print);
    case "lifecycle":
      return lifecycle(command, runtime, print);
    case "tier":
      return tier(command, runtime, print);
    case "clock":
      return clock(command, runtime, print);
    case "flush":
      return flushServer(command, runtime, print);
    case "lost":
      return lost(command, runtime, print);
    case "replicate status":
      return replicateStatus(command, runtime, print);
    case "replicate failed":
    case "replicate retry":
      return failedOrRetry(command, runtime, print);
  }
}
