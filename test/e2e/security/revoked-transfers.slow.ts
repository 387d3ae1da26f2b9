/** A revocation ends the uploads and downloads that are in flight with the key, without any move of their client. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { AdminClient, type AdminOptions } from "../../support/admin-client.ts";
import { KEYS, type Options, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";

const SECRET = "secret-of-a-user";
/** More than the buffers of a connection take. */
const LARGE = Buffer.alloc(24 * 1024 * 1024);
let s3: S3Server;
let root: AdminClient;

beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/bucket/large", { body: LARGE, payload: "UNSIGNED-PAYLOAD" });
});
afterAll(() => s3.stop());

/** Sends a head, and returns when the server has begun to respond, or asks for the body. */
async function begin(user: string, method: string, options: Options = {}, path = "/bucket/large"): Promise<Socket> {
  const { head, body } = requestOf(s3, method, path, { ...options, keys: { ...KEYS, user, secret: SECRET } });
  const socket = connect(s3.port, s3.host).on("error", () => undefined);
  socket.write(Buffer.concat([Buffer.from(head), body]));
  await once(socket, "readable");
  return socket;
}

async function expectReset(download: Socket): Promise<void> {
  // A flow keeps the socket until its loan ends, so a client that reads at once might still get the rest.
  await waitFor("the download to be reset", () => {
    download.write("\r\n");
    return download.destroyed;
  });
  expect(download.bytesRead).toBeLessThan(LARGE.length);
}

const REVOCATIONS: readonly [string, string, string, (user: string) => AdminOptions][] = [
  ["user-disabled", "PUT", "set-user-status", (user) => ({ query: `accessKey=${user}&status=disabled` })],
  ["user-removed", "DELETE", "remove-user", (user) => ({ query: `accessKey=${user}` })],
  ["key-removed", "DELETE", "delete-service-account", (user) => ({ query: `accessKey=k-${user}` })],
  [
    "key-disabled",
    "POST",
    "update-service-account",
    (user) => ({ query: `accessKey=k-${user}`, sealed: { newStatus: "off" } }),
  ],
  [
    "key-rekeyed",
    "POST",
    "update-service-account",
    (user) => ({ query: `accessKey=k-${user}`, sealed: { newSecretKey: "another-secret" } }),
  ],
];

test.each(REVOCATIONS)("transfers end with their key: %s", async (user, method, path, optionsFor) => {
  const key = `k-${user}`;
  await root.call("PUT", "add-user", {
    query: `accessKey=${user}`,
    sealed: { secretKey: SECRET, policy: "readwrite" },
  });
  await root.call("PUT", "add-service-account", { sealed: { targetUser: user, accessKey: key, secretKey: SECRET } });

  const download = await begin(key, "GET");
  const upload = await begin(key, "PUT", { headers: { "content-length": "1000000", expect: "100-continue" } });
  expect(String(upload.read())).toStartWith("HTTP/1.1 100");
  expect((await root.call(method, path, optionsFor(user))).status).toBeLessThan(300);

  expect(String(await once(upload, "data"))).toStartWith("HTTP/1.1 403");
  upload.destroy();

  await expectReset(download);
});

const policy = (...Statement: object[]) => ({ Version: "2012-10-17", Statement });
const READING = { Effect: "Allow", Action: ["s3:GetObject"], Resource: ["arn:aws:s3:::bucket/*"] };
const ELSEWHERE = { ...READING, Resource: ["arn:aws:s3:::bucket/other"] };
const setPolicy = (name: string, plain: object) =>
  root.call("PUT", "add-canned-policy", { query: `name=${name}`, plain });
const setBucketPolicy = (statement: object) =>
  s3.call("PUT", "/bucket", { query: "policy", body: JSON.stringify(policy(statement)) });

async function readingKey(user: string): Promise<string> {
  await setPolicy(user, policy(READING));
  await root.call("PUT", "add-user", { query: `accessKey=${user}`, sealed: { secretKey: SECRET, policy: user } });
  await root.call("PUT", "add-service-account", {
    sealed: { targetUser: user, accessKey: `k-${user}`, secretKey: SECRET },
  });
  return `k-${user}`;
}

const LOSSES: Readonly<Record<string, (user: string) => Promise<{ status: number }>>> = {
  detached: (user) => root.call("POST", "idp/builtin/policy/detach", { sealed: { user, policies: [user] } }),
  narrowed: (user) => setPolicy(user, policy(ELSEWHERE)),
  "key-narrowed": (user) =>
    root.call("POST", "update-service-account", {
      query: `accessKey=k-${user}`,
      sealed: { newPolicy: policy(ELSEWHERE) },
    }),
  "denied-by-bucket": (user) => setBucketPolicy({ ...READING, Effect: "Deny", Principal: { AWS: [user] } }),
};

test.each(Object.entries(LOSSES))("downloads end with the right to them, and no others: %s", async (user, lose) => {
  const key = await readingKey(user);
  const other = await begin(await readingKey(`not-${user}`), "GET");
  const download = await begin(key, "GET");
  const zip = await begin(key, "POST", { query: "x-sherd-archive", body: 'names=["large"]' }, "/bucket");
  expect(String(zip.read(12))).toBe("HTTP/1.1 200");

  expect((await lose(user)).status).toBeLessThan(300);
  await Promise.all([download, zip].map(expectReset));

  other.resume();
  await waitFor("the other download", () => other.bytesRead > LARGE.length || other.destroyed);
  expect(other.bytesRead).toBeGreaterThan(LARGE.length);
  other.destroy();
});

test("an anonymous download ends when the bucket is no longer public", async () => {
  await setBucketPolicy({ ...READING, Principal: "*" });
  const download = await begin("", "GET", { anonymous: true });
  expect(String(download.read(12))).toBe("HTTP/1.1 200");

  await s3.call("DELETE", "/bucket", { query: "policy" });
  await expectReset(download);
});
