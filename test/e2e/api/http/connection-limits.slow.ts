/**
 * Limits for connections, headers and bodies that come too slowly. Only the server measures time. No request that
 * must succeed is subject to a short limit, which a busy machine could make it miss.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type Socket } from "node:net";
import { ONE_PROCESS, requestOf, type S3Server, startServer } from "../../../support/server.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { sendAllThenRead } from "../raw-http.ts";

const LONG_BYTES = 32 * 1024 * 1024;

/** A server that hardly waits for bodies. */
let s3: S3Server;
/** A server that allows three connections. */
let full: S3Server;
beforeAll(async () => {
  // Each process has its own share of the connections, and the kernel chooses the process.
  full = await startServer({ ...ONE_PROCESS, SHERD_CONNECTIONS_MAX: "3" });
  await full.call("PUT", "/bucket");

  s3 = await startServer({ MINIO_PROMETHEUS_AUTH_TYPE: "public" });
  await s3.call("PUT", "/bucket");
  expect((await s3.call("PUT", "/bucket/long", { body: Buffer.alloc(LONG_BYTES) })).status).toBe(200);
  await s3.restart(undefined, { SHERD_BODY_IDLE_TIMEOUT: "100ms" });
});
afterAll(async () => {
  await full.stop();
  await s3.stop();
});

/** Everything that comes until the connection is closed. */
function receivedFrom(server: S3Server, ...pieces: (string | Uint8Array)[]): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(server.port, server.host);
    let text = "";
    socket.on("connect", () => {
      for (const piece of pieces) socket.write(piece);
    });
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString("latin1");
    });
    socket.on("error", () => resolve(text));
    socket.on("close", () => resolve(text));
  });
}

test("a request whose headers do not end is answered 408, and its connection is closed", async () => {
  const impatient = await startServer({ SHERD_READ_HEADER_TIMEOUT: "300ms" });
  const answer = await receivedFrom(impatient, "GET /bucket HTTP/1.1\r\nHost: a\r\nX-Slow");
  await impatient.stop();
  expect(answer).toStartWith("HTTP/1.1 408");
});

test("a stalled body times out, and nothing is stored", async () => {
  const { head } = requestOf(s3, "PUT", "/bucket/slow", { body: "x".repeat(1000) });
  const answer = await receivedFrom(s3, head, "xxx");
  expect(answer).toContain("<Code>RequestTimeout</Code>");
  expect((await s3.call("HEAD", "/bucket/slow")).status).toBe(404);
});

async function metrics(): Promise<string> {
  return (await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true })).text;
}

test("a response that nobody reads times out, and its memory is released", async () => {
  const socket = connect(s3.port, s3.host).on("error", () => undefined);
  const closed = new Promise((resolve) => socket.on("close", resolve));
  socket.write(requestOf(s3, "GET", "/bucket/long", {}).head);
  const first = await new Promise((resolve) => socket.once("data", resolve));
  socket.pause();
  expect(String(first)).toStartWith("HTTP/1.1 200");

  const ended = /^minio_s3_requests_total\{api="getobject"\S* 1$/m;
  const released = /^sherd_block_pool_used_bytes\{[^}]*reads?"[^}]*\} 0$/m;
  await waitFor("the timeout", async () => ended.test(await metrics()));
  await waitFor("the release of its blocks", async () => released.test(await metrics()));

  socket.resume();
  await closed;
  expect(socket.bytesRead).toBeLessThan(LONG_BYTES);
});

test("a connection beyond the limit is refused while all others have requests", async () => {
  const begun = (): Promise<Socket> =>
    new Promise((resolve, reject) => {
      const socket = connect(full.port, full.host);
      const head = requestOf(full, "PUT", "/bucket/k", {
        headers: { expect: "100-continue", "content-length": "9" },
      }).head;
      socket.on("connect", () => socket.write(head));
      socket.once("data", () => resolve(socket)); // the server requests its body
      socket.on("error", reject);
      socket.once("close", () => reject(new Error("closed")));
    });
  // The server notices closed connections a moment later.
  const admitted = (): Promise<Socket> => waitFor("a free connection", () => begun().catch(() => null));
  const held = [await admitted(), await admitted(), await admitted()];
  const health = "GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n";
  expect(await receivedFrom(full, health)).toStartWith("HTTP/1.1 503");
  const body = Buffer.alloc(12 * 1024 * 1024);
  const head = `PUT /bucket/k HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`;
  expect(await sendAllThenRead(connect(full.port, full.host), [head, body])).toStartWith("HTTP/1.1 503");
  await Promise.all(held.map((socket) => new Promise((resolve) => socket.destroy().once("close", resolve))));
  await waitFor("a free connection", async () => {
    const answer = await full.call("HEAD", "/bucket").catch(() => null);
    return answer?.status === 200;
  });
});

test("idle connections are closed for new ones, the oldest first", async () => {
  const closed: number[] = [];
  const idle = async (i: number): Promise<Socket> => {
    const socket = connect(full.port, full.host);
    const answered = new Promise((resolve) => socket.once("data", resolve));
    socket.once("close", () => closed.push(i));
    socket.write("GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n");
    await answered;
    return socket;
  };
  const sockets: Socket[] = [];
  for (let i = 0; i < 6; i++) sockets.push(await idle(i));
  await waitFor("three connections to be closed", () => closed.length >= 3);
  expect((await full.call("HEAD", "/bucket")).status).toBe(200);
  expect(closed.slice(0, 3)).toEqual([0, 1, 2]);
  for (const socket of sockets) socket.destroy();
});
