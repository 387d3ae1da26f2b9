/** A wrong master key is refused, a key can be replaced, and there is a way on after its loss. */
import { afterEach, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { KeyScanLine, KeyUsage } from "#base/observe/status/key-usage.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { beginUpload, enableVersioning, KEYS, md5Header, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const keyOf = (name: string, fill: number): string => `${name}:${Buffer.alloc(32, fill).toString("base64")}`;
const OLD = keyOf("old", 1);
const NEW = keyOf("new", 2);
const ALICE = { user: "alice", secret: "alice-secret" };
const SSE = "x-amz-server-side-encryption";
const UNDER_OLD = { [SSE]: "aws:kms", [`${SSE}-aws-kms-key-id`]: "old" };
const ACCEPT = { SHERD_ACCEPT_KEY_LOSS: "on" };

let s3: S3Server;
let root: AdminClient;
afterEach(() => s3.stop());

async function startWithUser(): Promise<void> {
  s3 = await startServer({ SHERD_KMS_SECRET_KEY: OLD, SHERD_KMS_AUTO_ENCRYPTION: "on" });
  root = new AdminClient(s3);
  expect(await addUser()).toBe(200);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/key", { body: "secret" });
}

async function addUser(): Promise<number> {
  const sealed = { secretKey: ALICE.secret, status: "enabled" };
  return (await root.call("PUT", "add-user", { query: `accessKey=${ALICE.user}`, sealed })).status;
}

function restart(keys: string, more: Record<string, string> = {}): Promise<void> {
  return s3.restart(undefined, { SHERD_KMS_SECRET_KEY: keys, ...more });
}

async function problems(): Promise<string> {
  return JSON.stringify((await root.call("GET", "sherd/summary")).json.problems);
}

async function usageOfOld(operation = "key-usage"): Promise<KeyUsage | undefined> {
  const { text } = await root.call("POST", `sherd/${operation}`, { query: "key-id=old" });
  const result: KeyScanLine = JSON.parse(text.trim().split("\n").at(-1) ?? "");
  return result.keys?.find(({ name }) => name === "old");
}

function removeFromDrives(pattern: string): void {
  for (const file of new Bun.Glob(pattern).scanSync({ cwd: s3.root, dot: true })) rmSync(join(s3.root, file));
}

/** Adds a tier in the bucket `cold`, and a replication target from `bucket` to `other`. Returns the two statuses. */
async function addTierAndTarget(): Promise<number[]> {
  const endpoint = `${s3.host}:${s3.port}`;
  const backend = { Endpoint: `http://${endpoint}`, AccessKey: KEYS.user, SecretKey: KEYS.secret, Bucket: "cold" };
  const tier = { Version: "v1", Type: "minio", Name: "COLD", MinIO: backend };
  const credentials = { accessKey: KEYS.user, secretKey: KEYS.secret };
  const target = { sourcebucket: "bucket", endpoint, credentials, targetbucket: "other", type: "replication" };
  return [
    (await root.call("PUT", "tier", { sealed: tier })).status,
    (await root.call("PUT", "set-remote-target", { query: "bucket=bucket", sealed: target })).status,
  ];
}

test("another key is refused, under the same name or a new one", async () => {
  await startWithUser();
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: keyOf("old", 3) })).toContain(
    "old does not match the key of that name",
  );
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: NEW })).toContain("none of the master keys");
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: NEW, SHERD_ACCEPT_LOSS: "on" })).toContain("none of the master keys");

  await restart(OLD);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
});

test("a new key takes over users and objects, and the old one can go", async () => {
  await startWithUser();
  await restart(`${NEW},${OLD}`);
  await s3.logged(/users and settings re-encrypted/);

  await s3.call("PUT", "/bucket/kms", { body: "kms", headers: UNDER_OLD });

  const job = "keyrotate: {apiVersion: v1, bucket: bucket, encryption: {type: sse-s3}, flags: {filter: {kmskey: old}}}";
  const { id } = (await root.call("POST", "start-job", { body: job })).json;
  const isDone = async () => (await root.call("GET", "status-job", { query: `jobId=${id}` })).json.LastMetric.complete;
  await waitFor("the job", isDone);

  await restart(NEW);
  await s3.logged(/master key no longer needed/);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
  expect((await s3.call("GET", "/bucket/kms")).text).toBe("kms");
  expect(Object.keys((await root.call("GET", "list-users")).json)).toEqual([ALICE.user]);
  expect(await problems()).toBe("[]");
});

test("after the loss of the key the status says who can sign in, and one start makes room for new users", async () => {
  await startWithUser();
  await restart("", { SHERD_KMS_AUTO_ENCRYPTION: "off" });
  expect((await root.call("GET", "sherd/summary")).json.state).not.toBe("safe");
  expect(await problems()).toContain("--accept-key-loss");

  await restart(NEW, { SHERD_ACCEPT_KEY_LOSS: "on" });
  expect([await addUser(), await problems()]).toEqual([200, "[]"]);
});

test("the status names a key that was dropped before its objects were rotated", async () => {
  await startWithUser();
  await restart(`${NEW},${OLD}`);
  await s3.logged(/users and settings re-encrypted/);

  await restart(NEW);
  expect(await s3.logged(/master key missing/)).toContain("1 version");
  expect((await root.call("GET", "sherd/summary")).json.state).toBe("degraded");
  expect((await usageOfOld())?.state).toBe("missing");

  expect((await s3.call("GET", "/bucket/key")).status).toBe(400);
  expect(await problems()).toContain("the master key old");
});

test("on drives without a check value or sealed settings, the objects show that a key is wrong", async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await restart(OLD, { SHERD_KMS_AUTO_ENCRYPTION: "on" });
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/key", { body: "secret" });
  await s3.halt();
  removeFromDrives("**/sherd-master-keys.json/xl.meta");

  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: keyOf("old", 3) })).toContain("old does not match");
  await restart(NEW);
  await s3.logged(/master key missing/);
  expect(await problems()).toContain("the master key old, which is needed by 1 version");

  await restart(OLD);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
});

test("after the loss of the key, tiers and replication targets can be added again", async () => {
  await startWithUser();
  await s3.call("PUT", "/other");
  for (const bucket of ["bucket", "other"]) await enableVersioning(s3, bucket);
  await s3.call("PUT", "/cold");

  expect(await addTierAndTarget()).toEqual([204, 200]);

  await restart(NEW, { SHERD_ACCEPT_KEY_LOSS: "on" });
  expect(await addTierAndTarget()).toEqual([204, 200]);
});

test("retiring a key covers every kind of use, and the start without the key is quiet", async () => {
  await startWithUser();
  await s3.call("PUT", "/other", { headers: { "x-amz-bucket-object-lock-enabled": "true" } });
  await s3.call("PUT", "/cold");
  await enableVersioning(s3, "bucket");
  expect(await addTierAndTarget()).toEqual([204, 200]);
  expect((await root.call("DELETE", "tier/COLD")).status).toBe(204); // leaves an empty document, which is sealed

  const rule = "<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>arn:aws:kms:old</KMSMasterKeyID>";
  const byDefault = `<Rule><ApplyServerSideEncryptionByDefault>${rule}</ApplyServerSideEncryptionByDefault></Rule>`;
  const body = `<ServerSideEncryptionConfiguration>${byDefault}</ServerSideEncryptionConfiguration>`;
  await s3.call("PUT", "/other", { query: "encryption", body });

  const held = { "x-amz-object-lock-legal-hold": "ON", ...md5Header("") };
  const kinds = [{ [SSE]: "AES256" }, { ...UNDER_OLD, [`${SSE}-context`]: btoa('{"a":"b"}') }, held];
  const versions = [{ path: "/bucket/key", id: "null" }];
  for (const path of ["/other/a", "/other/a/nested", "/other/deleted"]) {
    for (const headers of kinds) {
      const put = await s3.call("PUT", path, { headers, body: headers === held ? "" : path });
      versions.push({ path, id: put.headers.get("x-amz-version-id") ?? "" });
    }
  }
  await s3.call("DELETE", "/other/deleted");
  const uploadId = await beginUpload(s3, "/other/open");

  const read = async ({ path, id }: (typeof versions)[number]) => {
    const { status, text, headers } = await s3.call("GET", path, { query: `versionId=${id}` });
    const kept = ["etag", "last-modified", SSE, `${SSE}-context`, "x-amz-object-lock-legal-hold"];
    return [status, text, ...kept.map((name) => headers.get(name))];
  };
  const before = await Promise.all(versions.map(read));
  expect((await root.call("POST", "sherd/retire-key", { query: "key-id=old" })).text).toContain("default key");

  await restart(`${NEW},${OLD}`);
  await s3.logged(/users and settings re-encrypted/);
  expect(await usageOfOld()).toMatchObject({ state: "needed", versions: 10, uploads: 1, bucketDefaults: 1 });

  const onlyUpload = { state: "needed", versions: 0, uploads: 1, bucketDefaults: 0, documents: 0 };
  expect(await usageOfOld("retire-key")).toMatchObject(onlyUpload);
  await s3.call("DELETE", "/other/open", { query: `uploadId=${uploadId}` });
  expect((await usageOfOld("retire-key"))?.state).toBe("unused");

  await restart(NEW);
  expect(await s3.logged(/master key/)).toContain("no longer needed");
  expect(await problems()).toBe("[]");
  expect(await Promise.all(versions.map(read))).toEqual(before);
  expect((await s3.call("PUT", "/other/later", { body: "x" })).status).toBe(200);

  // Neither the retirement nor the quiet start vouches for what a client writes afterwards.
  await restart(`${NEW},${OLD}`);
  await usageOfOld("retire-key");
  await s3.call("PUT", "/other/late", { body: "x", headers: UNDER_OLD });
  await restart(NEW);
  await s3.logged(/master key missing/);
  expect(await problems()).toContain("the master key old, which is needed by 1 version");
});

test("a key does not count as unused while an object cannot be checked", async () => {
  await startWithUser();
  await s3.halt();
  for (const drive of ["d1", "d2", "d3", "d4"]) await Bun.write(join(s3.root, drive, "bucket/key/xl.meta"), "damaged");

  await restart(`${NEW},${OLD}`);
  expect((await usageOfOld("retire-key"))?.state).toBe("unknown");

  await restart(NEW);
  await s3.logged(/master key may be missing/);
  expect(await problems()).toContain("the master key old");
});

test("an --accept-key-loss that is left in place is harmless, and does not accept the next loss", async () => {
  await startWithUser();
  await restart(NEW, ACCEPT);
  await addUser();

  const third = keyOf("third", 3);
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: keyOf("new", 3), ...ACCEPT })).toContain("new does not match");
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: third, ...ACCEPT })).toContain("none of the master keys");

  await restart(NEW, ACCEPT);
  expect(Object.keys((await root.call("GET", "list-users")).json)).toEqual([ALICE.user]);
  expect(await problems()).toBe("[]");

  await s3.refusal({ SHERD_KMS_SECRET_KEY: third });
  await restart(third, ACCEPT);
  expect([await addUser(), await problems()]).toEqual([200, "[]"]);
});
