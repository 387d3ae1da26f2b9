/** `sherd flush`: has a running store write all that it has acknowledged to the drives' folders. */
import { z } from "zod";
import type { Command } from "../config/command-line.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";

const RESPONSE = z.object({ failures: z.array(z.string()) });
/** A full log takes minutes on a hard disk. */
const TIMEOUT_MS = 30 * 60_000;

/** Returns the exit code. Throws RemoteError. */
export async function flushServer(
  { server, options }: Extract<Command, { name: "flush" }>,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const request = { method: "POST", path: "/minio/admin/v3/sherd/flush", timeoutMs: TIMEOUT_MS } as const;
  const { body } = await clientOf(server, options, runtime).call(request);
  const { failures } = RESPONSE.parse(JSON.parse(body.toString()));

  print(`${failures.join("\n") || "All that was acknowledged is in the drives' folders."}\n`);
  return failures.length === 0 ? 0 : 1;
}
