/** Starts the two servers of the differential test, each on four fresh folders, with the same root user and KMS key. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { reservePort } from "../../support/reserve-port.ts";
import { callAt, KEYS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

export type Server = Pick<S3Server, "call" | "stop" | "port">;

const SETTINGS = { MINIO_KMS_SECRET_KEY: `test-key:${Buffer.alloc(32, 7).toString("base64")}` };

/** Returns the path of MinIO's executable: the variable MINIO, or `minio` on the PATH. Null if there is none. */
export function findMinio(): string | null {
  return Bun.which(process.env["MINIO"] || "minio");
}

export function startSherd(): Promise<Server> {
  return startServer(SETTINGS);
}

export async function startMinio(program: string, environment: Readonly<Record<string, string>> = {}): Promise<Server> {
  const root = mkdtempSync(join(tmpdir(), "sherd-differential-"));
  const at = { host: "127.0.0.1", port: reservePort() };
  const child = Bun.spawn([program, "server", "--quiet", "--address", `${at.host}:${at.port}`, `${root}/d{1...4}`], {
    env: {
      ...SETTINGS,
      HOME: root,
      PATH: process.env["PATH"],
      MINIO_ROOT_USER: KEYS.user,
      MINIO_ROOT_PASSWORD: KEYS.secret,
      MINIO_CI_CD: "1",
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
      ...environment,
    },
    stdout: "ignore",
    stderr: Bun.file(join(root, "log")),
  });
  const server: Server = {
    port: at.port,
    call: (method, path, options = {}) =>
      callAt(at, method, path, options).catch(async (error: unknown) => {
        if (child.exitCode === null && child.signalCode === null) throw error;
        const log = await Bun.file(join(root, "log")).text();
        throw new Error(
          `MinIO has ended (${child.exitCode ?? child.signalCode}): ${log.slice(Math.max(0, log.lastIndexOf("panic:")))}`,
        );
      }),
    async stop() {
      child.kill("SIGKILL");
      await child.exited;
      rmSync(root, { recursive: true, force: true });
    },
  };
  const isReady = (): Promise<boolean> =>
    server.call("GET", "/minio/admin/v3/groups").then(
      ({ status }) => status === 200,
      () => false,
    );
  await waitFor("MinIO to start", async () => {
    if (child.exitCode !== null) throw new Error(`MinIO did not start: ${await Bun.file(join(root, "log")).text()}`);
    return await isReady();
  });
  return server;
}
