/** An empty store imports the exports of settings, identities and buckets, also those of a store that MinIO wrote. */
import { afterEach, expect, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { unzipped, zipped } from "#api/admin/zip-archive.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { fixturePath } from "../../support/fixtures.ts";
import { KEYS, type S3Server, startServer } from "../../support/server.ts";

const servers: S3Server[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop();
});

async function start(env = {}, root?: string, drives = "./data"): Promise<AdminClient> {
  const server = await startServer(env, root, drives);
  servers.push(server);
  return new AdminClient(server);
}

/** Follows the restore in docs/operate/backup.md, and compares what the two stores then have. */
async function restore(from: AdminClient, to: AdminClient): Promise<void> {
  const settings = await from.call("GET", "config");
  expect(await to.call("PUT", "config", { sealed: settings.json })).toMatchObject({ status: 200 });
  expect((await to.call("GET", "config")).json).toBe(settings.json);

  const identities = await from.call("GET", "export-iam");
  expect((await to.call("PUT", "import-iam-v2", { body: identities.body })).json.failed).toEqual({});
  expect(entriesIn((await to.call("GET", "export-iam")).body)).toEqual(entriesIn(identities.body));

  const buckets = await from.call("GET", "export-bucket-metadata");
  expect((await to.call("PUT", "import-bucket-metadata", { body: buckets.body })).text).not.toContain('"error"');
  const restored = await to.call("GET", "export-bucket-metadata");
  expect([...unzipped(restored.body).keys()]).toEqual([...unzipped(buckets.body).keys()]);
}

function entriesIn(archive: Uint8Array): string[][] {
  return [...unzipped(archive).values()].map((file) => Object.keys(JSON.parse(Buffer.from(file).toString())).sort());
}

test.each([
  ["set4", { MINIO_NOTIFY_WEBHOOK_ENABLE_T1: "on", MINIO_NOTIFY_WEBHOOK_ENDPOINT_T1: "http://127.0.0.1:1" }],
  ["repl", {}],
  ["s2", { MINIO_KMS_SECRET_KEY: "s2-key:RU0/rMXQ0l5gC/sybQyUw9RGenIdAD1FmkeW4mbFC+w=" }],
])("the exports of MinIO's drive set %s are restored", async (name, env) => {
  const root = mkdtempSync(join(tmpdir(), "sherd-exports-"));
  expect(Bun.spawnSync(["tar", "xzf", fixturePath(`takeover/${name}.tar.gz`), "-C", root]).exitCode).toBe(0);

  await restore(await start(env, root, "./d{1...4}"), await start(env));
});

test("the exports of a replicated site are restored, with an offline event target and expiring keys", async () => {
  const [from] = [await start(), await start()];
  const sites = servers.map(({ port }, i) => ({
    name: `site-${i}`,
    endpoints: `http://127.0.0.1:${port}`,
    accessKey: KEYS.user,
    secretKey: KEYS.secret,
  }));
  expect(await from.call("PUT", "site-replication/add", { sealed: sites })).toMatchObject({ status: 200 });

  const sealed = "site name=rack\ncompression enable=on\nnotify_webhook:hook endpoint=http://127.0.0.1:1";
  const queue = "<Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event>";
  const body = `<NotificationConfiguration><QueueConfiguration>${queue}</QueueConfiguration></NotificationConfiguration>`;
  await from.call("PUT", "config", { sealed });
  await from.s3("PUT", "/bucket");
  expect(await from.s3("PUT", "/bucket", { query: "notification", body })).toMatchObject({ status: 200 });

  // A backup gets older, so its keys come close to their expiration and pass it.
  const keyUntil = (ms: number) => ({
    parent: KEYS.user,
    secretKey: "a-secret-key",
    name: "backup.job",
    expiration: new Date(Date.now() + ms).toISOString(),
  });
  const keys = JSON.stringify({ expired: keyUntil(-60_000), expiring: keyUntil(14 * 60_000) });
  const archive = zipped(new Map([["iam-assets/svcaccts.json", keys]]));
  expect((await from.call("PUT", "import-iam-v2", { body: archive })).json.failed).toEqual({});

  await restore(from, await start());
  const listWith = (key: string) => new AdminClient(servers[2] as S3Server, key, "a-secret-key").s3("GET", "/bucket");
  expect([(await listWith("expired")).status, (await listWith("expiring")).status]).toEqual([403, 200]);
});

test.each([
  ["no key", {}],
  ["another key", { MINIO_KMS_SECRET_KEY: `new:${Buffer.alloc(32, 1).toString("base64")}` }],
])("an encrypted bucket that is imported into a store with %s accepts no plain uploads", async (_, env) => {
  const store = await start(env);
  const key = "<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>old</KMSMasterKeyID>";
  const rule = `<Rule><ApplyServerSideEncryptionByDefault>${key}</ApplyServerSideEncryptionByDefault></Rule>`;
  const setting = `<ServerSideEncryptionConfiguration>${rule}</ServerSideEncryptionConfiguration>`;
  const body = zipped(new Map([["vault/bucket-encryption.xml", Buffer.from(setting)]]));

  expect((await store.call("PUT", "import-bucket-metadata", { body })).text).toContain("Uploads fail");
  expect((await store.s3("PUT", "/vault/key", { body: "secret" })).status).toBeGreaterThanOrEqual(400);

  await store.s3("DELETE", "/vault", { query: "encryption" });
  expect((await store.s3("PUT", "/vault/key", { body: "public" })).status).toBe(200);
});
