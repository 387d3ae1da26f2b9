/**
 * sherd is a drop-in replacement for MinIO's executable. A real server gets the unchanged command lines and variables
 * of MinIO's image, chart, operator and unit, and of Bitnami's image. Only ports and paths are the test's own.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { notifySocket } from "./notify-socket.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-front-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const NO_CREDENTIALS = { SHERD_ROOT_USER: undefined, SHERD_ROOT_PASSWORD: undefined };
/** Always set in MinIO's image. */
const IMAGE = {
  MINIO_ACCESS_KEY_FILE: "access_key",
  MINIO_SECRET_KEY_FILE: "secret_key",
  MINIO_ROOT_USER_FILE: "access_key",
  MINIO_ROOT_PASSWORD_FILE: "secret_key",
  MINIO_KMS_SECRET_KEY_FILE: "kms_master_key",
  MINIO_UPDATE_MINISIGN_PUBKEY: "RWTx5Zr1tiHQLwG9keckT0c45M3AGeHD6IvimQHpyRywVWGbP1aVSGav",
  MINIO_CONFIG_ENV_FILE: "config.env",
  MC_CONFIG_DIR: "/tmp/.mc",
};

function folder(name: string, files: Readonly<Record<string, string>> = {}): string {
  const path = join(root, name);
  mkdirSync(path, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), text);
  return path;
}

/** The configured credentials are accepted, and the well-known defaults are not. */
async function expectOpenTo(server: ServerProcess, user: string, secret: string): Promise<void> {
  expect((await new S3Client(server.url, user, secret).put("/first", "")).status).toBe(200);
  expect((await new S3Client(server.url, "minioadmin", "minioadmin").put("/second", "")).status).toBe(403);
}

test("MinIO's chart names a folder of certificates that is empty", async () => {
  const cwd = folder("chart");
  const certs = folder("chart/certs");
  await using server = await ServerProcess.start({
    cwd,
    endpoints: [join(cwd, "export")],
    flags: ["-S", certs, "--address", ":0", "--console-address", ":9001", "--anonymous", "--log-size=10485760"],
    env: { ...NO_CREDENTIALS, ...IMAGE, MINIO_ROOT_USER: "chart-root", MINIO_ROOT_PASSWORD: "chart-secret" },
  });
  expect(server.url).toStartWith("http://");
  const { port } = new URL(server.url);
  for (const host of ["127.0.0.1", "[::1]"])
    expect((await fetch(`http://${host}:${port}/minio/health/live`)).status).toBe(200);
  await expectOpenTo(server, "chart-root", "chart-secret");
  const logged = server.log().find((line) => line.event === "ignored flags");
  expect(logged?.["names"]).toBe("--anonymous --log-size");
});

test("MinIO's operator sets drives and credentials in a file of variables", async () => {
  const cwd = folder("operator");
  folder("operator/minio", {
    "config.env": [
      `export MINIO_ARGS="${cwd}/export{0...3}"`,
      'export MINIO_PROMETHEUS_JOB_ID="minio-job"',
      'export MINIO_ROOT_PASSWORD="tenant-secret"',
      'export MINIO_ROOT_USER="tenant-root"',
      'export MINIO_SERVER_URL="https://minio.ns.svc.cluster.local:443"',
      'export MINIO_UPDATE="on"',
      'export MINIO_UPDATE_MINISIGN_PUBKEY="RWTx5Zr1tiHQLwG9keckT0c45M3AGeHD6IvimQHpyRywVWGbP1aVSGav"',
      "",
    ].join("\n"),
  });
  const supervisor = notifySocket(join(cwd, "notify"));
  await using server = await ServerProcess.start({
    cwd,
    endpoints: [],
    flags: ["--certs-dir", folder("operator/certs"), "--console-address", ":9443"],
    env: {
      ...NO_CREDENTIALS,
      ...IMAGE,
      MINIO_CONFIG_ENV_FILE: join(cwd, "minio/config.env"),
      NOTIFY_SOCKET: join(cwd, "notify"),
    },
  });
  expect(supervisor.received().at(-1)).toStartWith("READY=1\n");
  await expectOpenTo(server, "tenant-root", "tenant-secret");
});

test("MinIO's unit sets variables in the environment and on the command line, and systemd is notified", async () => {
  const cwd = folder("unit");
  const supervisor = notifySocket(`@sherd-test-${process.pid}`);
  const [volumes, options] = [`${cwd}/disk{1...4}/minio`, "--console-address :9001 --address [::1]:0"];
  await using server = await ServerProcess.start({
    cwd,
    endpoints: volumes.split(" "),
    flags: options.split(" "),
    env: {
      ...NO_CREDENTIALS,
      MINIO_VOLUMES: volumes,
      MINIO_OPTS: options,
      MINIO_ROOT_USER: "unit-root",
      MINIO_ROOT_PASSWORD: "unit-secret",
      NOTIFY_SOCKET: `@sherd-test-${process.pid}`,
    },
  });

  // A slow start extends the timeout several times.
  const states = supervisor.received();
  expect(states.pop()).toStartWith("READY=1\n");
  expect(states.length).toBeGreaterThan(0);
  for (const state of states) expect(state).toContain("EXTEND_TIMEOUT_USEC=");

  await expectOpenTo(server, "unit-root", "unit-secret");
  expect(await server.stop()).toBe(0);
  expect(supervisor.received().join("\n")).toStartWith("STOPPING=1\n");
});

test("Bitnami's image sets everything in variables, twice, and makes buckets", async () => {
  const cwd = folder("bitnami", { "root-user": "bitnami-root\n", "root-password": "bitnami-secret\n" });
  await using server = await ServerProcess.start({
    cwd,
    endpoints: [join(cwd, "data")],
    flags: ["--certs-dir", join(cwd, "certs"), "--console-address", ":9001", "--address", ":0"],
    env: {
      ...NO_CREDENTIALS,
      BITNAMI_DEBUG: "false",
      MINIO_API_PORT_NUMBER: "9000",
      MINIO_BROWSER: "off",
      MINIO_CERTS_DIR: join(cwd, "certs"),
      MINIO_CONSOLE_PORT_NUMBER: "9001",
      MINIO_DAEMON_USER: "minio",
      MINIO_DATA_DIR: join(cwd, "data"),
      MINIO_DEFAULT_BUCKETS: "one,two:download",
      MINIO_DISTRIBUTED_MODE_ENABLED: "no",
      MINIO_FORCE_NEW_KEYS: "no",
      MINIO_ROOT_USER_FILE: join(cwd, "root-user"),
      MINIO_ROOT_PASSWORD_FILE: join(cwd, "root-password"),
      MINIO_SCHEME: "http",
      MINIO_SECRETS_DIR: "/opt/bitnami/minio/secrets",
      MINIO_SERVER_ROOT_USER: "bitnami-root",
      MINIO_SERVER_ROOT_PASSWORD: "bitnami-secret",
      MINIO_SERVER_URL: "http://localhost:9000",
      MINIO_SKIP_CLIENT: "no",
      MINIO_STARTUP_TIMEOUT: "10",
    },
  });
  await expectOpenTo(server, "bitnami-root", "bitnami-secret");
  const statuses = ["one", "two", "three"].map(
    async (name) => (await fetch(`${server.url}/${name}?list-type=2`)).status,
  );
  expect(await Promise.all(statuses)).toEqual([403, 200, 404]);
});
