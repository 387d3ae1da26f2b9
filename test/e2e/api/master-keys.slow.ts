/** A wrong master key is refused, a key can be replaced, and there is a way on after its loss. */
import { afterEach, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { AdminClient } from "../../support/admin-client.ts";
import { enableVersioning, KEYS, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const keyOf = (name: string, fill: number): string => `${name}:${Buffer.alloc(32, fill).toString("base64")}`;
const OLD = keyOf("old", 1);
const NEW = keyOf("new", 2);
const ALICE = { user: "alice", secret: "alice-secret" };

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

test("another key is refused, under the same name or a new one", async () => {
  await startWithUser();
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: keyOf("old", 3) })).toContain(
    "old is not the one that these drives know",
  );
  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: NEW })).toContain("none of the master keys");

  await restart(OLD);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
});

test("a new key takes over users and objects, and the old one can go", async () => {
  await startWithUser();
  await restart(`${NEW},${OLD}`);
  await s3.logged(/are under the first master key/);

  const job = "keyrotate: {apiVersion: v1, bucket: bucket, encryption: {type: sse-s3}}";
  const { id } = (await root.call("POST", "start-job", { body: job })).json;
  const isDone = async () => (await root.call("GET", "status-job", { query: `jobId=${id}` })).json.LastMetric.complete;
  await waitFor("the job", isDone);

  await restart(NEW);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
  expect(Object.keys((await root.call("GET", "list-users")).json)).toEqual([ALICE.user]);
  expect(await problems()).toBe("[]");
});

test("after the loss of the key the status says who can sign in, and one start makes room for new users", async () => {
  await startWithUser();
  await restart(NEW, { SHERD_ACCEPT_LOSS: "on" });
  expect((await root.call("GET", "sherd/summary")).json.state).not.toBe("safe");
  expect(await problems()).toContain("--accept-key-loss");

  await restart(NEW, { SHERD_ACCEPT_KEY_LOSS: "on" });
  expect([await addUser(), await problems()]).toEqual([200, "[]"]);
});

test("the status names a key that was dropped before its objects were rotated", async () => {
  await startWithUser();
  await restart(`${NEW},${OLD}`);
  await s3.logged(/are under the first master key/);

  await restart(NEW);
  expect((await s3.call("GET", "/bucket/key")).status).toBe(400);
  expect(await problems()).toContain("the master key old");
});

test("on drives without a check value or sealed settings, the objects show that a key is wrong", async () => {
  s3 = await startServer();
  await restart(OLD, { SHERD_KMS_AUTO_ENCRYPTION: "on" });
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/key", { body: "secret" });
  await s3.halt();
  for (const check of new Bun.Glob("**/sherd-master-keys.json/xl.meta").scanSync({ cwd: s3.root, dot: true })) {
    rmSync(join(s3.root, check));
  }

  expect(await s3.refusal({ SHERD_KMS_SECRET_KEY: keyOf("old", 3) })).toContain("old is not the one");
  await restart(OLD);
  expect((await s3.call("GET", "/bucket/key")).text).toBe("secret");
});

test("after the loss of the key, tiers and replication targets can be added again", async () => {
  await startWithUser();
  await s3.call("PUT", "/other");
  for (const bucket of ["bucket", "other"]) await enableVersioning(s3, bucket);
  await s3.call("PUT", "/cold");

  const addBoth = async (): Promise<number[]> => {
    const endpoint = `${s3.host}:${s3.port}`;
    const backend = { Endpoint: `http://${endpoint}`, AccessKey: KEYS.user, SecretKey: KEYS.secret, Bucket: "cold" };
    const tier = { Version: "v1", Type: "minio", Name: "COLD", MinIO: backend };
    const credentials = { accessKey: KEYS.user, secretKey: KEYS.secret };
    const target = { sourcebucket: "bucket", endpoint, credentials, targetbucket: "other", type: "replication" };
    return [
      (await root.call("PUT", "tier", { sealed: tier })).status,
      (await root.call("PUT", "set-remote-target", { query: "bucket=bucket", sealed: target })).status,
    ];
  };
  expect(await addBoth()).toEqual([204, 200]);

  await restart(NEW, { SHERD_ACCEPT_KEY_LOSS: "on" });
  expect(await addBoth()).toEqual([204, 200]);
});
