/** The extraction of an archive that decodes to gigabytes ends when nobody wants it, and frees its decoder. */

import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { zstdCompressSync } from "node:zlib";
import type { Call } from "#api/s3/call/call.ts";
import { whileWanted } from "#api/s3/operations/extract-archive.ts";
import { AdminClient } from "../../support/admin-client.ts";
import { KEYS, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { bareServer, talk } from "../../unit/base/http/bare-server.ts";

const ZEROS = zstdCompressSync(Buffer.alloc(16 * 1024 * 1024));

let s3: S3Server;
let root: AdminClient;
beforeAll(async () => {
  s3 = await startServer();
  root = new AdminClient(s3);
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

/** Returns when the server skips a member of an unknown type. `missingBytes` of the body are never sent. */
async function begin(user: string, missingBytes: number) {
  const keys = { ...KEYS, user, secret: "secret-of-a-user" };
  await root.call("PUT", "add-service-account", { sealed: { accessKey: user, secretKey: keys.secret } });

  const start = tarOf([{ name: user }, { name: "endless", type: "Z", records: { size: `${2 ** 40}` } }]);
  const zeros = Array.from({ length: 1000 }, () => ZEROS);
  const body = Buffer.concat([zstdCompressSync(start), ...zeros]);
  const headers = { "x-amz-meta-snowball-auto-extract": "true" };
  const payload = missingBytes > 0 ? { payload: "UNSIGNED-PAYLOAD" } : {};
  const { head } = requestOf(s3, "PUT", "/bucket/archive", { keys, headers, body, ...payload });

  const socket = connect(s3.port, s3.host).on("error", () => undefined);
  socket.write(Buffer.concat([Buffer.from(head), body.subarray(0, body.length - missingBytes)]));
  await waitFor("the first member", async () => (await s3.call("HEAD", `/bucket/${user}`)).status === 200);
  return socket;
}

test.each([0, 1])("it ends with its key, while %d bytes of the body are missing", async (missingBytes) => {
  const socket = await begin(`removed-${missingBytes}`, missingBytes);
  const response = once(socket, "data");
  await root.call("DELETE", "delete-service-account", { query: `accessKey=removed-${missingBytes}` });

  expect(String(await response)).toStartWith("HTTP/1.1 403");
  socket.destroy();
});

test("a handler that is cut off within its body learns it from its signal", async () => {
  await using server = bareServer(async ({ request: { signal } }) => {
    signal.client?.request?.cutOff("others need its decoder");
    signal.throwIfAborted();
  });

  await talk(server, "PUT / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 2\r\n\r\na");
  expect(server.failures).toMatchObject([{ code: "BodyTimeout" }]);
});

test("nothing more is decoded after the client has left", async () => {
  const client = new AbortController();
  const call = { objects: { clock: { elapsedMs: () => 0 } }, request: { signal: client.signal } } as unknown as Call;
  const content = whileWanted(call, { next: () => Promise.resolve(ZEROS) });

  expect(await content.next()).toBe(ZEROS);
  client.abort(new Error("gone"));
  await expect(content.next()).rejects.toThrow("gone");
});
