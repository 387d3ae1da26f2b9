/** The client of `src/base/remote` against a real server, and against servers that misbehave. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { createServer, type Socket } from "node:net";
import { inspect } from "node:util";
import type { ByteSink } from "#base/core/streams/byte-stream.ts";
import { headerValue, RemoteClient } from "#base/remote/client.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { realClock } from "#base/sys/clock.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { KEYS, type S3Server } from "../../support/server.ts";
import { borrowServer } from "../../support/shared-server.ts";

const bucket = "remote";
const MIB = 1024 * 1024;
let server: S3Server;
let client: RemoteClient;

function clientAt(port: number, secretKey = KEYS.secret): RemoteClient {
  const clock = realClock();
  return new RemoteClient(
    {
      origin: `http://127.0.0.1:${port}`,
      region: "",
      credentials: { accessKey: KEYS.user, secretKey, sessionToken: "" },
    },
    { transport: fetchTransport(new TrustStore(clock, {}, [])), clock },
  );
}

const failureOf = (call: Promise<unknown>): Promise<RemoteError> =>
  call.then(
    () => Promise.reject(new Error("the call succeeded")),
    (error: RemoteError) => error,
  );

/** Writes blocks from one buffer that it overwrites, as the store does. */
const blocks = (count: number) => async (sink: ByteSink) => {
  const block = Buffer.alloc(MIB);
  for (let i = 0; i < count; i++) await sink.write(block.fill(i));
};

async function withRawServer(onData: (socket: Socket) => void, run: (client: RemoteClient) => Promise<void>) {
  const sockets: Socket[] = [];
  const raw = createServer((socket) => {
    sockets.push(socket.on("error", () => {}).once("data", () => onData(socket)));
  });
  await new Promise<void>((resolve) => raw.listen(0, "127.0.0.1", resolve));
  try {
    await run(clientAt((raw.address() as { port: number }).port));
  } finally {
    for (const socket of sockets) socket.destroy();
    raw.close();
  }
}

beforeAll(async () => {
  server = await borrowServer();
  client = clientAt(server.port);
  await client.call({ method: "PUT", bucket });
});
afterAll(() => server.stop());

test("a key reaches its own bucket under its own name, whatever it looks like", async () => {
  const keys = [
    "..",
    ".",
    "../other/x",
    "a/./b",
    "a/..",
    "a//b",
    "100%",
    "%2E%2E/x",
    "a\\..\\b",
    "ü +&?#=",
    "dir/",
    "\n",
  ];
  for (const key of keys) await client.call({ method: "PUT", bucket, key, body: Buffer.from(key) });
  for (const key of keys) expect((await client.call({ method: "GET", bucket, key })).body.toString()).toBe(key);
  const { text } = await server.call("GET", `/${bucket}`, { query: "encoding-type=url" });
  const listed = [...text.matchAll(/<Key>([^<]*)/g)].map(([, key = ""]) =>
    decodeURIComponent(key.replaceAll("+", " ")),
  );
  expect(listed.sort()).toEqual(keys.sort());
  expect((await failureOf(client.call({ method: "DELETE", bucket, key: "" }))).code).toBe("Unsendable");
});

test("a streamed body and headers beyond ASCII arrive unchanged, and an encoding is not undone", async () => {
  const headers = { "x-amz-meta-a": headerValue("grün  €"), "content-encoding": "gzip" };
  await client.call({ method: "PUT", bucket, key: "big", headers, body: { length: 12 * MIB, writeTo: blocks(12) } });
  const got = await client.call({ method: "GET", bucket, key: "big" });
  expect(got.body.equals(Buffer.concat(Array.from({ length: 12 }, (_, i) => Buffer.alloc(MIB, i))))).toBe(true);
  expect(got.headers.get("x-amz-meta-a")).toBe("=?UTF-8?q?gr=C3=BCn__=E2=82=AC?=");
});

test("a writer that fails after its last byte leaves no object", async () => {
  const damage = new Error("damaged");
  const writeTo = (sink: ByteSink) => blocks(2)(sink).then(() => Promise.reject(damage));
  const put = client.call({ method: "PUT", bucket, key: "damaged", body: { length: 2 * MIB, writeTo } });
  expect<Error>(await failureOf(put)).toBe(damage);
  const short = client.call({ method: "PUT", bucket, key: "damaged", body: { length: 2 * MIB, writeTo: blocks(1) } });
  expect((await failureOf(short)).code).toBe("Unsendable");
  expect((await failureOf(client.call({ method: "HEAD", bucket, key: "damaged" }))).status).toBe(404);
});

test("an early refusal ends the writer and is the result", async () => {
  const body = { length: 500 * MIB, writeTo: blocks(500) };
  const error = await failureOf(client.call({ method: "PUT", bucket: "missing", key: "k", body }));
  expect([error.s3Code, error.isRetryable]).toEqual(["NoSuchBucket", false]);
});

test("errors say whether to retry, and show no secret", async () => {
  const stranger = clientAt(server.port, "not-the-secret");
  const denied = await failureOf(stranger.call({ method: "GET", bucket }));
  expect([denied.s3Code, denied.isRetryable]).toEqual(["SignatureDoesNotMatch", true]);
  expect(inspect([denied, stranger], { depth: 9 })).not.toContain("not-the-secret");
  const down = await failureOf(clientAt(1).call({ method: "GET", bucket }));
  expect([down.code, down.isRetryable]).toEqual(["Unreachable", true]);
  await withRawServer(
    (socket) => socket.end("HTTP/1.1 503 X\r\nRetry-After: 7\r\nContent-Length: 0\r\n\r\n"),
    async (busy) => expect((await failureOf(busy.call({ method: "GET", bucket }))).retryAfterMs).toBe(7_000),
  );
});

test("a server that stalls times out: before its head, within its body, and while it does not read", async () => {
  const request = { method: "PUT", bucket, key: "k", timeoutMs: 30 } as const;
  let taken = 0;
  const counted = (sink: ByteSink) => blocks(500)({ write: (bytes) => sink.write(bytes).then(() => void taken++) });
  const body = { length: 500 * MIB, writeTo: counted };
  const timesOut = (more: object) => async (stalled: RemoteClient) =>
    expect((await failureOf(stalled.call({ ...request, ...more }))).code).toBe("Timeout");
  await withRawServer(() => {}, timesOut({}));
  await withRawServer((socket) => socket.write("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc"), timesOut({}));
  await withRawServer((socket) => socket.pause(), timesOut({ body }));
  expect(taken, "only the buffers of the sockets are filled").toBeLessThan(100);
});

test("an error in the body of a 200 is an error", async () => {
  const text = "  <Error><Code>InternalError</Code></Error>";
  await withRawServer(
    (socket) => socket.end(`HTTP/1.1 200 OK\r\nContent-Length: ${text.length}\r\n\r\n${text}`),
    async (late) => {
      const error = await failureOf(late.callXml({ method: "POST", bucket, key: "k" }, "CopyObjectResult"));
      expect([error instanceof RemoteError, error.s3Code, error.isRetryable]).toEqual([true, "InternalError", true]);
    },
  );
});
