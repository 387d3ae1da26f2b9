/** `sherd replicate failed` and `sherd replicate retry`: the versions that a replication target has refused. */
import { z } from "zod";
import type { Command } from "../config/command-line.ts";
import type { ByteSource } from "../core/streams/byte-stream.ts";
import type { CommandRuntime } from "./command.ts";
import { clientOf } from "./endpoint.ts";

/** The server queues all failed versions before it responds. */
const RETRY_TIMEOUT_MS = 3_600_000;

const FailedVersion = z.looseObject({
  key: z.string(),
  versionId: z.string(),
  kind: z.string(),
  arn: z.string(),
  reason: z.string(),
});

/** Returns the exit code. Throws RemoteError. */
export async function failedOrRetry(
  { name, options, bucket: operand }: Extract<Command, { name: "replicate failed" | "replicate retry" }>,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const client = clientOf(operand, options, runtime);
  const query = { bucket: operand.bucket, prefix: operand.prefix };

  if (name === "replicate retry") {
    const path = "/minio/admin/v3/replication/retry";
    const { body } = await client.call({ method: "POST", path, query, timeoutMs: RETRY_TIMEOUT_MS });
    const { queued } = z.object({ queued: z.number() }).parse(JSON.parse(body.toString()));
    print(options.json ? `${JSON.stringify({ queued })}\n` : `Failed versions queued again: ${queued}\n`);
    return 0;
  }

  using response = await client.send({ method: "GET", path: "/minio/admin/v3/replication/failed", query });
  let count = 0;
  for await (const line of linesOf(response.body)) {
    const { key, versionId, kind, arn, reason } = FailedVersion.parse(JSON.parse(line));
    print(options.json ? `${line}\n` : `${JSON.stringify(key)}, ${kind} ${versionId}, to ${arn}\n  ${reason}\n`);
    count++;
  }

  if (!options.json) print(`Failed versions: ${count}\n`);
  return count === 0 ? 0 : 1;
}

async function* linesOf(source: ByteSource): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for (let bytes = await source.next(); bytes !== null; bytes = await source.next()) {
    const lines = (rest + decoder.decode(bytes, { stream: true })).split("\n");
    rest = lines.pop() ?? "";
    yield* lines;
  }
}
