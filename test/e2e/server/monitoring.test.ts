/** A real server exports every metric that the alerts of docs/operate/alerts.yaml ask for, under valid names. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { sealedWith } from "../../support/admin-client.ts";
import type { S3Client } from "../../support/s3-client.ts";
import { SECRET, ServerProcess, USER } from "../../support/server-process.ts";
import { sha256 } from "../../support/signer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { makeDrives } from "../resize/stores.ts";
import { makePair } from "./certificate-pair.ts";

const ALERTS = join(import.meta.dir, "../../../docs/operate/alerts.yaml");
const ENABLED = "<Status>Enabled</Status>";

const cwd = mkdtempSync(join(tmpdir(), "sherd-monitoring-"));
let server: ServerProcess;

/** The server has TLS, a KMS, lifecycle, replication and a resize. */
beforeAll(async () => {
  makeDrives(cwd, "d1", "d2", "d3", "d4");
  {
    await using first = await ServerProcess.start({ cwd, endpoints: ["d1"], flags: ["--allow-root-drive"] });
    await addRules(first.client);
    expect(await first.stop()).toBe(0);
  }

  makePair(join(cwd, "certs"), "main", "IP:127.0.0.1");
  makePair(join(cwd, "certs/other"), "other", "DNS:other.test");
  server = await ServerProcess.start({
    cwd,
    endpoints: ["d{1...4}"],
    flags: ["--allow-root-drive", "--resize-from", "d1", "--certs-dir", "certs"],
    env: { SHERD_PROMETHEUS_AUTH_TYPE: "public", SHERD_KMS_SECRET_KEY: `key:${btoa("k".repeat(32))}` },
  });
});

afterAll(async () => {
  await server.kill();
  rmSync(cwd, { recursive: true, force: true });
});

async function addRules(client: S3Client): Promise<void> {
  const put = async (path: string, query = "", body: string | Uint8Array = ""): Promise<string> => {
    const headers = { "x-amz-content-sha256": sha256(body) };
    const { status, text } = await client.call("PUT", path, { query, body, headers });
    expect({ status, text }).toMatchObject({ status: 200 });
    return text;
  };
  for (const bucket of ["/source", "/replica"]) {
    await put(bucket);
    await put(bucket, "versioning", `<VersioningConfiguration>${ENABLED}</VersioningConfiguration>`);
  }

  const expiry = `<Rule>${ENABLED}<Filter></Filter><Expiration><Days>1</Days></Expiration></Rule>`;
  await put("/source", "lifecycle", `<LifecycleConfiguration>${expiry}</LifecycleConfiguration>`);

  const target = await sealedWith(SECRET, {
    endpoint: new URL(client.endpoint).host,
    credentials: { accessKey: USER, secretKey: SECRET },
    targetbucket: "replica",
    type: "replication",
  });
  const arn: string = JSON.parse(await put("/minio/admin/v3/set-remote-target", "bucket=source", target));
  const markers = `<DeleteMarkerReplication>${ENABLED}</DeleteMarkerReplication>`;
  const rule = `<Rule>${ENABLED}<Filter></Filter>${markers}<Destination><Bucket>${arn}</Bucket></Destination></Rule>`;
  await put("/source", "replication", `<ReplicationConfiguration>${rule}</ReplicationConfiguration>`);
}

async function scrape(path: string): Promise<string> {
  const { status, text } = await server.client.get(`/minio/${path}`);
  expect(status).toBe(200);
  return text;
}

test("the documented endpoint has every metric of the alerts", async () => {
  const asked = new Set(readFileSync(ALERTS, "utf8").match(/\b(?:minio|sherd)_\w+/g));
  expect(asked.size).toBeGreaterThan(20);

  // Some appear only when a job has run.
  for (const name of asked)
    await waitFor(name, async () => (await scrape("v2/metrics/cluster")).includes(`\n${name}{`));
});

test("each certificate has its own expiry", async () => {
  const rows = (await scrape("v2/metrics/node")).matchAll(/^sherd_certificate_expiry\w+\{folder=".*?\/(certs[^"]*)"/gm);
  expect(Array.from(rows, ([, folder]) => folder)).toEqual(["certs", "certs/other"]);
});

test.skipIf(Bun.which("promtool") === null)(
  "the lint objects only to MinIO's names (needs promtool) [slow]",
  async () => {
    await server.client.get("/source");
    await server.client.get("/minio/admin/v3/info");

    const paths = ["v2/metrics/cluster", "v2/metrics/node", "v2/metrics/bucket", "v2/metrics/resource", "metrics/v3"];
    for (const path of paths) {
      const { stderr } = Bun.spawnSync(["promtool", "check", "metrics"], { stdin: Buffer.from(await scrape(path)) });
      const remarks = stderr.toString().split("\n");
      expect(remarks.filter((line) => line !== "" && !line.startsWith("minio_"))).toEqual([]);
    }
  },
);
