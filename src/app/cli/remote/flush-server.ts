/** `sherd flush`: has a running store write all that it has acknowledged to the drives' folders. */

import type { Call } from "#app/client/call.ts";
import type { RemotePath } from "#app/client/places.ts";
import { FLUSHED } from "#base/responses/servers.ts";
import type { Print } from "./operands.ts";

/** A full log takes minutes on a hard disk. */
const TIMEOUT_MS = 30 * 60_000;

/** Returns the exit code. Throws RemoteError. */
export async function flushServer({ server }: RemotePath, _: Call, print: Print): Promise<number> {
  const request = { method: "POST", path: "/minio/admin/v3/sherd/flush", timeoutMs: TIMEOUT_MS } as const;
  const { failures } = FLUSHED.parse(await server.json(request));

  print(`${failures.join("\n") || "All acknowledged writes are in the drives' folders."}\n`);
  return failures.length === 0 ? 0 : 1;
}
