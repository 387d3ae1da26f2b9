/**
 * Limits for connections, headers and bodies that come too slowly. The limits are short here, and only the server
 * measures time.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { connect, type Socket } from "node:net";
import { sendAllThenRead } from "../raw-http.ts";
import { requestOf, type S3Server, startServer } from "../server.ts";

let s3: S3Server;
/** A server that allows three connections. */
let full: S3Server;
beforeAll(async () => {
  full = await startServer({ SHERD_CONNECTIONS_MAX: "3" });
  await full.call("PUT", "/bucket");
  s3 = await startServer({
    SHERD_READ_HEADER_TIMEOUT: "300ms",
    SHERD_IDLE_TIMEOUT: "1s",
    SHERD_BODY_IDLE_TIMEOUT: "300ms",
    MINIO_PROMETHEUS_AUTH_TYPE: "public",
  });
  await s3.call("PUT", "/bucket");
});
afterAll(async () => {
  await full.stop();
  await s3.stop();
});

/** Everything that comes until the connection is closed. */
function untilClosed(server: S3Server, ...pieces: (string | Uint8Array)[]): Promise<string> {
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
  expect(await untilClosed(s3, "GET /bucket HTTP/1.1\r\nHost: a\r\nX-Slow")).toStartWith("HTTP/1.1 408");
});

test("a stalled body times out, and nothing is stored", async () => {
  const { head } = requestOf(s3, "PUT", "/bucket/slow", { body: "x".repeat(1000) });
  const answer = await untilClosed(s3, head, "xxx");
  expect(answer).toContain("<Code>RequestTimeout</Code>");
  expect((await s3.call("HEAD", "/bucket/slow")).status).toBe(404);
});

/** Bytes of blocks that answers hold. */
async function heldByReaders(): Promise<number> {
  const { text } = await s3.call("GET", "/minio/v2/metrics/node", { anonymous: true });
  const lent = [...text.matchAll(/^sherd_block_pool_used_bytes\{[^}]*reads?"[^}]*\} (\d+)/gm)];
  expect(lent.length).toBe(1);
  return Number(lent[0]?.[1]);
}

test("a response that nobody reads times out, and its memory is released", async () => {
  const size = 48 * 1024 * 1024;
  expect((await s3.call("PUT", "/bucket/long", { body: Buffer.alloc(size) })).status).toBe(200);
  const { head } = requestOf(s3, "GET", "/bucket/long", {});
  const received = await new Promise<number>((resolve) => {
    const socket = connect(s3.port, s3.host);
    let bytes = 0;
    let isClosed = false;
    socket.on("connect", () => socket.write(head));
    socket.once("data", (chunk: Buffer) => {
      bytes += chunk.length;
      socket.pause();
      // The connection counts until the server closes it. It is then read up to where it broke.
      const inspect = async (): Promise<void> => {
        while (!isClosed && (await heldByReaders()) > 0);
        socket.on("data", (more: Buffer) => {
          bytes += more.length;
        });
        socket.resume();
      };
      inspect().then(undefined, () => socket.destroy());
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      isClosed = true;
      resolve(bytes);
    });
  });
  expect(received).toBeLessThan(size);
});

/** The server notices closed connections a moment later. */
async function again<T>(work: () => Promise<T>): Promise<T> {
  for (let left = 200; ; left--) {
    try {
      return await work();
    } catch (error) {
      if (left === 0) throw error;
    }
  }
}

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
  const held = [await again(begun), await again(begun), await again(begun)];
  const health = "GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n";
  expect(await untilClosed(full, health)).toStartWith("HTTP/1.1 503");
  const body = Buffer.alloc(12 * 1024 * 1024);
  const head = `PUT /bucket/k HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`;
  expect(await sendAllThenRead(connect(full.port, full.host), [head, body])).toStartWith("HTTP/1.1 503");
  await Promise.all(held.map((socket) => new Promise((resolve) => socket.destroy().once("close", resolve))));
  const served = async (): Promise<void> => {
    if ((await full.call("HEAD", "/bucket")).status !== 200) throw new Error("still full");
  };
  await again(served);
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
  while (closed.length < 3) expect((await full.call("HEAD", "/bucket")).status).toBe(200);
  expect(closed.slice(0, 3)).toEqual([0, 1, 2]);
  for (const socket of sockets) socket.destroy();
});
