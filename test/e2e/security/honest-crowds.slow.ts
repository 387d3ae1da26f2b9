/**
 * More honest clients than the server has room for: the newcomers wait or are refused, and no transfer that is making
 * progress is disconnected. A slow client moves one piece in each round of `waitFor`, about ten times a second.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { errorCodeOf } from "#api/s3/wire/error-reply.ts";
import { S3_ERRORS } from "#api/s3/wire/errors.ts";
import type { HttpExchange } from "#base/http/server.ts";
import type { SocketCalls } from "#base/http/socket.ts";
import { reservePort } from "../../support/reserve-port.ts";
import { ONE_PROCESS, type Options, requestOf, type S3Server, startServer, texts } from "../../support/server.ts";
import { waitFor } from "../../support/wait-for.ts";
import { bareServer, codec } from "../../unit/base/http/bare-server.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const CONNECTIONS_MAX = 400;
const CONTENT = Buffer.alloc(1.25 * MIB, "a");
const LARGE_BYTES = 12 * MIB;

const consolePort = reservePort();
const sockets: Socket[] = [];
let s3: S3Server;

beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS,
    SHERD_MEMLIMIT: "256MiB",
    SHERD_CONNECTIONS_MAX: String(CONNECTIONS_MAX),
    SHERD_BROWSER: "on",
    SHERD_CONSOLE_ADDRESS: `127.0.0.1:${consolePort}`,
    SHERD_BODY_IDLE_TIMEOUT: "10m",
    MINIO_KMS_SECRET_KEY: `k:${Buffer.alloc(32, 7).toString("base64")}`,
  });
  const anybody = { Effect: "Allow", Principal: "*", Action: "s3:PutObject", Resource: "arn:aws:s3:::room/*" };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [anybody] });
  await s3.call("PUT", "/room");
  await s3.call("PUT", "/room", { query: "policy", body: policy });
});
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});
afterAll(() => s3.stop());

function send(port: number, text: string): Socket {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  sockets.push(socket);
  socket.write(text);
  return socket;
}

/** Resolves to the status of the next response, or to 0 if the connection closes first. */
function statusOf(socket: Socket): Promise<number> {
  return new Promise((resolve) => {
    socket.once("data", (chunk: Buffer) => resolve(Number(chunk.toString("latin1", 9, 12))));
    socket.once("close", () => resolve(0));
  });
}

const field = (name: string): string => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n`;
const FORM: Options = {
  anonymous: true,
  headers: { "content-type": "multipart/form-data; boundary=b" },
  body: `${field("key")}k\r\n${field("file")}${"a".repeat(900 * KIB)}\r\n--b--\r\n`,
};

test.each<[string, string, string, Options, number]>([
  ["uploads", "PUT", "/room/k", { body: CONTENT }, 200],
  [
    "encrypted uploads",
    "PUT",
    "/room/k",
    { body: CONTENT, headers: { "x-amz-server-side-encryption": "AES256" } },
    200,
  ],
  ["forms", "POST", "/room", FORM, 204],
])("more slow %s than memory holds all succeed", async (_, method, path, options, status) => {
  const { head, body } = requestOf(s3, method, path, options);
  const statuses = Array.from({ length: 100 }, () => statusOf(send(s3.port, head)));
  const messages = new Set<string>();
  for (const socket of sockets) socket.on("data", (chunk) => messages.add(texts(String(chunk), "Message").join()));

  let sentBytes = 0;
  await waitFor("the last piece", () => {
    const piece = body.subarray(sentBytes, sentBytes + 48 * KIB);
    for (const socket of sockets) socket.write(piece);
    sentBytes += piece.length;
    return sentBytes === body.length;
  });

  expect(new Set(await Promise.all(statuses)), [...messages].join("\n")).toEqual(new Set([status]));
});

test("more slow zip downloads than there is room for all arrive whole", async () => {
  await s3.call("PUT", "/room/large", { body: Buffer.alloc(LARGE_BYTES) });
  const body = 'names=["large"]';
  const { head } = requestOf(s3, "POST", "/room", { query: "x-sherd-archive", body });
  let isPausing = true;
  const readers = Array.from({ length: 9 }, () => send(s3.port, head.replace("HTTP/1.1", "HTTP/1.0") + body));
  for (const socket of readers) socket.once("data", () => isPausing && socket.pause());
  const closed = readers.map((socket) => once(socket, "close"));

  // To the server, a steady reader looks like this: its buffers fill, and then nothing moves for several seconds.
  let rounds = 0;
  await waitFor("a pause of some seconds", async () => {
    await s3.call("HEAD", "/room");
    rounds++;
    return rounds === 60;
  });

  isPausing = false;
  for (const socket of readers) socket.resume();
  await Promise.all(closed);
  for (const socket of readers) expect(socket.bytesRead).toBeGreaterThan(LARGE_BYTES);
});

test("the console's port may use all connections, and shares their limit with the S3 port", async () => {
  const get = "GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n";
  for (let i = 0; i < 300; i++) await statusOf(send(consolePort, get));
  expect(sockets.filter((socket) => socket.destroyed).length).toBe(0);

  for (let i = 0; i < 150; i++) await statusOf(send(s3.port, get));
  await waitFor("idle connections to close", () => sockets.filter((one) => !one.destroyed).length <= CONNECTIONS_MAX);
});

/** Reads the body as the user that the path names. */
async function receive(exchange: HttpExchange): Promise<void> {
  const { request, response } = exchange;
  exchange.signedBy(request.rawPath);
  try {
    while ((await request.body.next()) !== null);
    await response.send(200, [], "");
  } catch (error) {
    await response.send(S3_ERRORS[errorCodeOf(error)].status, [], "");
  }
}

const ROOM_FOR_EIGHT = { heldBytesMax: { signed: 10 * MIB } };
const put = (user: string, bytes = 100 * MIB): string =>
  `PUT /${user} HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: ${bytes}\r\n\r\n`;

test("uploads that send nothing lose their reservations, and can still finish", async () => {
  await using server = bareServer(receive, ROOM_FOR_EIGHT);
  for (let i = 0; i < 10; i++) expect(await statusOf(send(server.port, put("a", CONTENT.length)))).toBe(100);

  for (const socket of sockets) {
    socket.write(CONTENT);
    expect(await statusOf(socket)).toBe(200);
  }
});

test("two users whose uploads make progress cannot keep a third out", async () => {
  await using server = bareServer(receive, ROOM_FOR_EIGHT);
  for (const user of "aaaabbbb") await statusOf(send(server.port, put(user)));
  const hoarders = [...sockets];

  const status = statusOf(send(server.port, put("c")));
  await waitFor("the third user's turn", () => {
    for (const socket of hoarders) socket.write(CONTENT.subarray(0, 16 * KIB));
    return Bun.peek.status(status) !== "pending";
  });
  expect(await status).toBe(100);
  expect(hoarders.some((socket) => socket.destroyed)).toBe(false);
});

test("an upload that gets no turn is refused before its body and leaves the queue; a small one never waits", async () => {
  await using server = bareServer(receive, { ...ROOM_FOR_EIGHT, bodyIdleMs: 100 });
  const pool = server.limits.signedBodies;
  await pool.acquire(pool.capacity);

  expect(await statusOf(send(server.port, put("a")))).toBe(503);
  expect(pool.isAwaited).toBe(false);
  expect(await statusOf(send(server.port, put("a", 64 * KIB)))).toBe(100);
});

test.each([
  [0, true],
  [20_000, false],
])("a reader who takes %d bytes a second from the kernel's buffer has stopped: %p", async (rate, hasStopped) => {
  // The buffer seems larger than all that was written, so only its decrease can count as progress.
  const realBytes: number[] = [];
  const calls: SocketCalls = {
    duplicate: (descriptor) => codec.duplicate(descriptor),
    setBacklog: (descriptor, connections) => codec.setBacklog(descriptor, connections),
    limitUnsent: (descriptor, bytes) => codec.limitUnsent(descriptor, bytes),
    unacknowledgedBytes(descriptor) {
      realBytes.push(codec.unacknowledgedBytes(descriptor));
      return 2 * LARGE_BYTES - rate * realBytes.length;
    },
  };

  const served = Promise.withResolvers<HttpExchange>();
  const handle = (exchange: HttpExchange): Promise<void> => {
    served.resolve(exchange);
    return exchange.response.send(200, [], new Uint8Array(LARGE_BYTES));
  };
  await using server = bareServer(handle, { calls });
  send(server.port, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").pause();

  const { request } = await served.promise;
  await waitFor("the initial credit to pass", () => realBytes.length >= 3);
  await waitFor("the verdict", () => request.signal.client?.request?.hasStopped === hasStopped);
  expect(realBytes.at(-1)).toBeGreaterThan(0);
});
