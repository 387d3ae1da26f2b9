/**
 * Lets test files that run one after the other in a process use the same server. Starting a server and warming up its
 * code costs more than most files of API tests do.
 */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { type S3Server, startServer, texts } from "./server.ts";

/** A folder for the drives. The runner sets the variable in `make test`, and cleans up when all files have ended. */
const FOLDER = process.env["SHARED_SERVERS"];
/** No hook runs after the last file of a test process, so Bun has to kill the server when that process exits. */
const ENDS_WITH_PARENT = { BUN_FEATURE_FLAG_NO_ORPHANS: "1" };

const idleServers: S3Server[] = [];

/**
 * Returns a server with default settings and no buckets. Call `stop` to return the server.
 *
 * Use `startServer` instead if the test changes anything outside of buckets, such as users or settings, or if the test
 * looks at the server's log, metrics or drives. Outside of `make test` every call starts a new server.
 */
export async function borrowServer(): Promise<S3Server> {
  if (FOLDER === undefined) return await startServer();

  const server = idleServers.pop() ?? (await startServer(ENDS_WITH_PARENT, mkdtempSync(join(FOLDER, "server-"))));
  const stop = async (): Promise<void> => {
    if (await deleteAllBuckets(server)) idleServers.push(server);
    else await server.stop();
  };
  return { ...server, stop };
}

/** Returns false if a bucket remains, for example because the bucket has locked objects. */
async function deleteAllBuckets(server: S3Server): Promise<boolean> {
  const listing = await server.call("GET", "/");
  if (listing.status !== 200) return false;

  for (const bucket of texts(listing.text, "Name")) {
    const { status } = await server.call("DELETE", `/${bucket}`, { headers: { "x-minio-force-delete": "true" } });
    if (status !== 204) return false;
  }
  return true;
}
