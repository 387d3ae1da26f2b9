/**
 * `sherd lost`: queries a running server for the lost versions of the whole store. Exits with 1 if there may be any.
 */
import { z } from "zod";
import { trustStoreOf } from "../../background/certificate-watch.ts";
import type { Command } from "../../config/command-line.ts";
import { OperatingError } from "../../core/errors.ts";
import { RemoteClient } from "../../remote/client.ts";
import { RemoteError } from "../../remote/errors.ts";
import { fetchTransport } from "../../sys/net/transport.ts";
import type { CommandRuntime } from "./command.ts";

const PATH = "/minio/admin/v3/lost-versions";
const text = z.string();
const PAGE = z.object({
  pool: z.number(),
  set: z.number(),
  readable: z.boolean(),
  overflowed: z.boolean(),
  versions: z.array(z.object({ bucket: text, key: text, versionId: text, modTime: text, found: text, reason: text })),
  nextMarker: text,
});
type Page = z.infer<typeof PAGE>;
type LostCommand = Extract<Command, { name: "lost" }>;

class LostError extends OperatingError<"Refused"> {}

/** Runs `sherd lost`, and returns its exit code. */
export async function lost(
  command: LostCommand,
  runtime: CommandRuntime,
  print: (text: string) => void,
): Promise<number> {
  const { json } = command.options;
  const warnings = new Set<string>();
  let count = 0;
  for await (const { pool, set, readable, overflowed, versions } of pages(command, runtime)) {
    if (!readable) warnings.add(`pool ${pool}, set ${set} has no read quorum: its lost versions are unknown`);
    if (overflowed)
      warnings.add(`pool ${pool}, set ${set} has more lost versions than can be listed: see the log for the rest`);
    count += versions.length;
    for (const version of versions) print(`${json ? JSON.stringify({ ...version, pool, set }) : lineOf(version)}\n`);
  }
  for (const warning of warnings) print(`${json ? JSON.stringify({ warning }) : warning}\n`);
  if (count + warnings.size > 0) return 1;
  if (!json) print("no version is known to be lost\n");
  return 0;
}

/** The name is quoted, because a key may have control characters. */
function lineOf({ bucket, key, versionId, modTime, found }: Page["versions"][number]): string {
  const version = versionId === "" ? "no readable metadata" : `version ${versionId}  written ${modTime}`;
  return `${JSON.stringify(`${bucket}/${key}`)}  ${version}  found lost ${found}`;
}

async function* pages({ url, options }: LostCommand, runtime: CommandRuntime): AsyncGenerator<Page> {
  const credentials = { accessKey: options.rootUser, secretKey: options.rootPassword, sessionToken: "" };
  const client = new RemoteClient(
    { origin: url.origin, region: options.region, credentials },
    { transport: fetchTransport(trustStoreOf(options, runtime)), clock: runtime.clock },
  );
  for (let marker = "0/"; marker !== ""; ) {
    const { body } = await client.call({ method: "GET", path: PATH, query: { marker } }).catch((error: unknown) => {
      if (!(error instanceof RemoteError) || error.code !== "Refused") throw error;
      const advice = error.status === 403 ? ": set SHERD_ROOT_USER and SHERD_ROOT_PASSWORD as for the server" : "";
      throw new LostError("Refused", `${url.origin} returned ${error.status}${advice}`);
    });
    const page = PAGE.parse(JSON.parse(body.toString()));
    yield page;
    marker = page.nextMarker;
  }
}
