/** A revocation ends the uploads and downloads that are in flight with the key, without any move of their client. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { AdminClient, type AdminOptions } from "../s3/admin-client.ts";
import { KEYS, requestOf, type S3Server, startServer } from "../s3/server.ts";
import { waitFor } from "../wait-for.ts";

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
async function begin(user: string, method: string, headers = {}): Promise<Socket> {
  const { head } = requestOf(s3, method, "/bucket/large", { headers, keys: { ...KEYS, user, secret: SECRET } });
  const socket = connect(s3.port, s3.host).on("error", () => undefined);
  socket.write(head);
  await once(socket, "readable");
  return socket;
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
  const upload = await begin(key, "PUT", { "content-length": "1000000", expect: "100-continue" });
  expect(String(upload.read())).toStartWith("HTTP/1.1 100");
  expect((await root.call(method, path, optionsFor(user))).status).toBeLessThan(300);

  expect(String(await once(upload, "data"))).toStartWith("HTTP/1.1 403");
  upload.destroy();

  // A flow keeps the socket until its loan ends, so a client that reads at once might still get the rest.
  await waitFor("the download to be reset", () => {
    download.write("\r\n");
    return download.destroyed;
  });
  expect(download.bytesRead).toBeLessThan(LARGE.length);
});
