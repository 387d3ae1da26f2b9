/** `sherd replicate failed` and `sherd replicate retry`: the versions that a replication target has refused. */

import { z } from "zod";
import type { Call } from "#app/client/call.ts";
import { jsonLines } from "#app/client/json-lines.ts";
import type { RemotePath } from "#app/client/places.ts";
import { FAILED_VERSION, QUEUED } from "#base/responses/buckets.ts";
import type { Print } from "./operands.ts";

/** The server queues all failed versions before it responds. */
const RETRY_TIMEOUT_MS = 3_600_000;

const PATH = "/minio/admin/v3/replication";

export async function retryFailed({ server, bucket, key }: RemotePath, call: Call, print: Print): Promise<number> {
  const request = { method: "POST", path: `${PATH}/retry`, query: { bucket, prefix: key } } as const;
  const { queued } = QUEUED.parse(await server.json({ ...request, timeoutMs: RETRY_TIMEOUT_MS }));

  print(call.has("json") ? `${JSON.stringify({ queued })}\n` : `Failed versions queued again: ${queued}\n`);
  return 0;
}

/** Returns the exit code: 1 if there are any. */
export async function listFailed(place: RemotePath, call: Call, print: Print): Promise<number> {
  const query = { bucket: place.bucket, prefix: place.key };
  using response = await place.server.send({ method: "GET", path: `${PATH}/failed`, query });

  let count = 0;
  for await (const line of jsonLines(response.body, z.unknown())) {
    const { key, versionId, kind, arn, reason } = FAILED_VERSION.parse(line);
    const text = `${JSON.stringify(key)}, ${kind} ${versionId}, to ${arn}\n  ${reason}`;
    print(`${call.has("json") ? JSON.stringify(line) : text}\n`);
    count++;
  }

  if (!call.has("json")) print(`Failed versions: ${count}\n`);
  return count === 0 ? 0 : 1;
}
