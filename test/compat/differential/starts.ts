/**
 * What starts MinIO starts sherd. Both get the same generated environments, on a folder that exists, and without
 * MINIO_CI_CD. Over the rounds of a seed each variable takes each of its values once, beside other values of the rest.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Chance } from "../../fuzz/fuzz.ts";
import { PROGRAM } from "../../support/program.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { callAt, KEYS } from "../../support/server.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

type Variables = Record<string, string>;

const DURATIONS = ["720h", "1.5h", "0", "2h45m30.5s", "+90s", ".5m", "30000000us", "876000h", "-1s"];
const SWITCHES = ["on", "off", "true", "FALSE", "1", "0", "Enabled", "disabled"];
const LAX_SWITCHES = [...SWITCHES, "sometimes"];

/** MinIO starts with each of these. It obeys some, and passes over others. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  MINIO_API_STALE_UPLOADS_EXPIRY: [...DURATIONS, "7d"],
  MINIO_API_STALE_UPLOADS_CLEANUP_INTERVAL: ["720h", "1.5h"],
  MINIO_API_REQUESTS_MAX: ["0", "1600"],
  MINIO_API_CORS_ALLOW_ORIGIN: [
    "*",
    "https://a.example,https://*.b.example",
    "http://localhost:3000, http://localhost",
  ],
  MINIO_API_ROOT_ACCESS: ["on"],
  MINIO_API_SECURE_CIPHERS: ["on", "off"],
  MINIO_IDLE_TIMEOUT: DURATIONS,
  MINIO_READ_HEADER_TIMEOUT: DURATIONS,
  MINIO_SHUTDOWN_TIMEOUT: DURATIONS,
  MINIO_STS_DURATION: ["12h"],
  MINIO_BROWSER: SWITCHES,
  MINIO_BROWSER_REDIRECT: LAX_SWITCHES,
  MINIO_BROWSER_REDIRECT_URL: ["http://localhost:9001", "https://example.org/console/"],
  MINIO_BROWSER_SESSION_DURATION: ["365d"],
  MINIO_SERVER_URL: ["http://localhost:9000", "https://s3.example.org/"],
  MINIO_DOMAIN: ["localhost", "my_store", "s3.example.org.", "localhost:9000", "http://minio:9000", "a.test,b.example"],
  MINIO_SITE_NAME: ["rack-1"],
  MINIO_REGION_NAME: ["us-east-1"],
  MINIO_COMPRESSION_ENABLE: LAX_SWITCHES,
  MINIO_COMPRESSION_ALLOW_ENCRYPTION: LAX_SWITCHES,
  MINIO_COMPRESSION_EXTENSIONS: [".txt,.csv", "*", "txt"],
  MINIO_KMS_AUTO_ENCRYPTION: ["off", "never"],
  MINIO_PROMETHEUS_AUTH_TYPE: ["public", "PUBLIC", "jwt", "none"],
  MINIO_SCANNER_SPEED: ["slowest", "fast", "off"],
  MINIO_STORAGE_CLASS_STANDARD: ["", "EC:0"],
  MINIO_STORAGE_CLASS_RRS: ["EC:0", "EC:1"],
  MINIO_STORAGE_CLASS_OPTIMIZE: ["capacity", "availability", "Capacity"],
  MINIO_STORAGE_CLASS_INLINE_BLOCK: ["64KiB", "128 kb", "1MiB"],
  MINIO_MEMLIMIT: ["1GiB", "2g", "0"],
  MINIO_UPDATE: ["off"],
  MINIO_OPTS: ['"--console-address :9001"'],
  MINIO_ROOT_PASSWORD_FILE: ["", "/run/secrets/of-the-application"],
  MINIO_CONFIG_ENV_FILE: ["", "/no/such/file", "application.env"],
};

const APPLICATION_FILE = `# The application's own settings.
DATABASE_URL = postgres://db/app
GREETING="hello" # shown at the first start
MINIO_BUCKET="files" # made by the application
`;

/** An application's names are MINIO_ and one or two of these. Some are names of sherd's own options. */
const WORDS = [
  ..."USER PASSWORD USE_SSL SSL SECURE TLS HOST PORT ENDPOINT URL BUCKET ACCESS_KEY_ID APP_SECRET TOKEN".split(" "),
  ..."ADMIN_USER CERT CA_FILE POLICY_NAME DEBUG JSON QUIET CERTS_DIR TRUSTED_PROXIES WEBSITE_DOMAIN".split(" "),
];
const TEXTS = ["false", "true", "a-long-secret", "9000", "http://minio:9000", "./some/path", "two words"];
const ROUNDS = Math.max(...Object.values(VALUES).map(({ length }) => length));

/** Returns a line for each environment with which one of the servers did not start. */
export async function failedStarts(minio: string, chance: Chance): Promise<string[]> {
  const offsets = new Map(Object.keys(VALUES).map((name) => [name, chance.below(ROUNDS)]));
  const lines: string[] = [];

  for (let round = 0; round < ROUNDS; round++) {
    const env: Variables = { MINIO_ROOT_USER: KEYS.user, MINIO_ROOT_PASSWORD: KEYS.secret };
    for (const [name, values] of Object.entries(VALUES)) {
      env[name] = values[(round + (offsets.get(name) ?? 0)) % values.length] ?? "";
    }
    for (const word of WORDS) {
      env[`MINIO_${word}`] = chance.pick(TEXTS);
      env[`MINIO_${word}_${chance.pick(WORDS)}`] = chance.pick(TEXTS);
    }

    const [ofMinio, ofSherd] = await Promise.all([whyNotStarted([minio], env), whyNotStarted(PROGRAM, env)]);
    if (ofMinio !== null) lines.push(`MinIO does not start, so the table of values is wrong: ${ofMinio}`);
    else if (ofSherd !== null) lines.push(`sherd does not start where MinIO does: ${ofSherd}`);
  }

  console.log(`both servers started with ${ROUNDS - lines.length} of ${ROUNDS} generated environments`);
  return lines;
}

/** Returns the end of the output, or null if the server has let root store an object. */
async function whyNotStarted(program: readonly string[], env: Variables): Promise<string | null> {
  const home = mkdtempSync(join(tmpdir(), "sherd-starts-"));
  mkdirSync(join(home, "data"));
  writeFileSync(join(home, "application.env"), APPLICATION_FILE);

  const at = { host: "127.0.0.1", port: reservePort() };
  const addresses = ["--address", `${at.host}:${at.port}`, "--console-address", `${at.host}:${reservePort()}`];
  const command = [...program, "server", ...addresses, join(home, "data")];
  const server = ServerProcess.spawnExactly(command, home, { ...env, HOME: home, PATH: process.env["PATH"] });

  const statusOf = (path: string): Promise<number> =>
    callAt(at, "PUT", path, {}).then(
      ({ status }) => status,
      () => 503,
    );

  try {
    await waitFor(`${program[0]} to start or end`, async () => server.hasExited || (await statusOf("/bucket")) !== 503);
    if (!server.hasExited && (await statusOf("/bucket/key")) === 200) return null;
  } finally {
    await server.kill();
    rmSync(home, { recursive: true, force: true });
  }

  await server.exited();
  return server.errorText.value.trim().slice(-400);
}
