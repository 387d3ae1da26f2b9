/**
 * `sherd lost`: queries a running server for the lost versions of the whole store. Exits with 1 if there may be any.
 */

import type { Call } from "#app/client/call.ts";
import type { Connection } from "#app/client/connection.ts";
import type { RemotePath } from "#app/client/places.ts";
import { setName } from "#base/observe/status/status-verdict.ts";
import { LOST_PAGE, type LostVersion } from "#base/responses/servers.ts";
import type { Print } from "./operands.ts";

const PATH = "/minio/admin/v3/lost-versions";

/** Runs `sherd lost`, and returns its exit code. */
export async function lost({ server }: RemotePath, call: Call, print: Print): Promise<number> {
  const json = call.has("json");
  const warnings = new Set<string>();
  let count = 0;

  for await (const { pool, set, readable, overflowed, versions } of pages(server)) {
    const name = setName({ pool, set });
    if (!readable) warnings.add(`${name} has no read quorum: its lost versions are unknown`);
    if (overflowed) warnings.add(`${name} has more lost versions than can be listed: see the log for the rest`);

    count += versions.length;
    for (const version of versions) print(`${json ? JSON.stringify({ ...version, pool, set }) : lineOf(version)}\n`);
  }

  for (const warning of warnings) print(`${json ? JSON.stringify({ warning }) : warning}\n`);
  if (count + warnings.size > 0) return 1;
  if (!json) print("no version is known to be lost\n");
  return 0;
}

/** Formats a lost version. The name is quoted, because a key may have control characters. */
function lineOf({ bucket, key, versionId, modTime, found }: LostVersion): string {
  const version = versionId === "" ? "no readable metadata" : `version ${versionId}  written ${modTime}`;
  return `${JSON.stringify(`${bucket}/${key}`)}  ${version}  found lost ${found}`;
}

async function* pages(server: Connection) {
  for (let marker = "0/"; marker !== ""; ) {
    const page = LOST_PAGE.parse(await server.json({ method: "GET", path: PATH, query: { marker } }));
    yield page;
    marker = page.nextMarker;
  }
}
