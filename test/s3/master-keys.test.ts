/** A wrong master key is refused, a key can be replaced, and there is a way on after its loss. */
import { afterEach, expect, test } from "bun:test";
import { waitFor } from "../wait-for.ts";
import { AdminClient } from "./admin-client.ts";
import { type S3Server, startServer } from "./server.ts";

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
