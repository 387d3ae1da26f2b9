/** Starts a real MinIO server for the tests that compare sherd with MinIO or exchange drives with MinIO. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { reservePort } from "./reserve-port.ts";
import { S3Client } from "./s3-client.ts";
import { callAt, KEYS, type S3Server } from "./server.ts";
import { ServerProcess } from "./server-process.ts";
import type { Keys } from "./signer.ts";
import { waitFor } from "./wait-for.ts";

/** The path of MinIO's executable: the variable MINIO, or else `minio` on the PATH. Null if there is none. */
export const MINIO = Bun.which(process.env["MINIO"] || "minio");

export interface MinioOptions {
  /** The drive argument, `d{1...4}` by default. A relative path is in a temporary folder, which `stop` removes. */
  readonly drives?: string;
  /** The root credentials. The default is KEYS. */
  readonly keys?: Keys;
  readonly env?: Readonly<Record<string, string>>;
  /** A port from `reservePort`, for a server that must keep its address across restarts. */
  readonly port?: number;
}

export interface MinioServer extends Pick<S3Server, "call" | "port">, AsyncDisposable {
  readonly client: S3Client;
  /** Sends SIGTERM and waits for the exit. Disposing of the server does the same. */
  stop(): Promise<void>;
}

/**
 * Starts MinIO on loopback, and waits until MinIO has loaded its users and can accept writes.
 * Throws if MinIO is not installed. If MinIO exits unexpectedly, this function and `call` throw with MinIO's output.
 */
export async function startMinio(options: MinioOptions = {}): Promise<MinioServer> {
  if (MINIO === null) throw new Error("MinIO is not installed: put `minio` on the PATH, or set MINIO=FILE");

  const { drives = "d{1...4}", keys = KEYS, port = reservePort() } = options;
  const host = "127.0.0.1";
  const home = mkdtempSync(join(tmpdir(), "sherd-minio-"));
  const command = [MINIO, "server", "--quiet", "--address", `${host}:${port}`, resolve(home, drives)];
  const child = ServerProcess.spawnExactly(command, home, {
    HOME: home,
    PATH: process.env["PATH"],
    MINIO_ROOT_USER: keys.user,
    MINIO_ROOT_PASSWORD: keys.secret,
    MINIO_CI_CD: "1", // allows drives on the root file system
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
    ...options.env,
  });

  const client = new S3Client(`http://${host}:${port}`, keys.user, keys.secret);
  const stop = async (): Promise<void> => {
    await child.stop();
    rmSync(home, { recursive: true, force: true });
  };
  const call: MinioServer["call"] = async (method, path, request = {}) => {
    try {
      return await callAt({ host, port }, method, path, { keys, ...request });
    } catch (error) {
      await throwIfExited(child);
      throw error;
    }
  };

  try {
    await waitUntilReady(child, client);
  } catch (error) {
    await stop();
    throw error;
  }
  return { port, client, call, stop, [Symbol.asyncDispose]: stop };
}

async function waitUntilReady(child: ServerProcess, client: S3Client): Promise<void> {
  await waitFor("MinIO to start", async () => {
    await throwIfExited(child);

    const hasLoadedUsers = (await client.get("/minio/admin/v3/groups")).status === 200;
    return hasLoadedUsers && (await fetch(client.urlOf("/minio/health/cluster"))).ok;
  });
}

async function throwIfExited(child: ServerProcess): Promise<void> {
  if (!child.hasExited) return;

  const code = await child.exited();
  const output = [...child.lines, child.errorText.value].join("\n");
  const fromPanic = output.slice(Math.max(0, output.lastIndexOf("panic:")));
  throw new Error(`MinIO has exited with code ${code}: ${fromPanic}`);
}
