/**
 * Floods of requests, connections and chunks (ADR 0047). The server runs in the process of the test, so that a whole
 * flood is there before its next turn. What each turn does is counted, and nothing is timed.
 */
import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { PortListener } from "#base/http/listener.ts";
import { bareServer, codec, nextTurn, talk } from "../../unit/base/http/bare-server.ts";
import { Tally } from "./tally.ts";

const GET = "GET /flood HTTP/1.1\r\nHost: a\r\n\r\n";
const OTHER = "GET /other HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";

const sockets: Socket[] = [];
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});

async function connections(count: number, port: number): Promise<Socket[]> {
  const made = Array.from({ length: count }, () => connect(port, "127.0.0.1").on("error", () => undefined));
  sockets.push(...made);
  await Promise.all(made.map((socket) => once(socket, "connect")));
  return made;
}

test("pipelined requests are served a few per turn, and a new client overtakes them", async () => {
  const served = new Tally();
  let servedBeforeOther = 0;
  await using server = bareServer(({ request, response }) => {
    if (request.rawPath === "/other") servedBeforeOther = served.all;
    else served.add();
    return response.send(200, [], "");
  });
  for (const socket of await connections(400, server.port)) socket.resume().write(GET.repeat(10));
  await served.reaches(800);
  const servedBefore = served.all;
  expect(await talk(server, OTHER)).toStartWith("HTTP/1.1 200");
  expect(servedBeforeOther - servedBefore).toBeLessThan(400);
  await served.reaches(4_000);
  expect(served.mostInTurn).toBeLessThanOrEqual(96);
});

test("fewer requests with long queries are served in a turn", async () => {
  const served = new Tally();
  await using server = bareServer(({ response }) => {
    served.add();
    return response.send(200, [], "");
  });
  const long = `GET /?${"a&".repeat(2_000)} HTTP/1.1\r\nHost: a\r\n\r\n`;
  for (const socket of await connections(100, server.port)) socket.resume().write(long);
  await served.reaches(100);
  expect(served.mostInTurn).toBeLessThan(16);
});

test("a client that reads no responses gets no more than its buffers hold", async () => {
  const served = new Tally();
  const large = new Uint8Array(4 * 1024 * 1024);
  await using server = bareServer(({ response }) => {
    served.add();
    return response.send(200, [], large);
  });
  for (const socket of await connections(1, server.port)) socket.pause().write(GET.repeat(100));
  await served.reaches(1);
  for (let turn = 0; turn < 1_000; turn++) await nextTurn();
  expect(served.all).toBeLessThan(20);
});

test("of responses that nobody reads, the client with the most loses its oldest", async () => {
  const large = new Uint8Array(32 * 1024 * 1024);
  const [begun, dropped] = [new Tally(), [] as string[]];
  await using server = bareServer(
    async (exchange) => {
      const { rawPath, rawQuery } = exchange.request;
      exchange.signedBy(rawPath);
      begun.add();
      await exchange.response.send(200, [], large);
      dropped.push(rawPath + rawQuery);
    },
    { heldBytesMax: { unread: 3 * large.length } },
  );
  for (const [i, socket] of (await connections(5, server.port)).entries()) {
    socket.pause().write(`GET /${i === 0 ? "modest" : "greedy"}?${i} HTTP/1.1\r\nHost: a\r\n\r\n`);
    await begun.reaches(i + 1);
  }
  expect(dropped).toEqual(["/greedy1", "/greedy2"]);
});

test.each(["small", "chunked"])("%s responses that nobody reads count against the same limit", async (kind) => {
  const piece = new Uint8Array(32 * 1024);
  const dropped = new Tally();
  await using server = bareServer(
    async ({ response }) => {
      if (kind === "small") return await response.send(200, [], piece);
      const sink = response.start(200, [], null);
      while (!response.clientLeft) await sink.write(piece).catch(() => undefined);
    },
    { heldBytesMax: { unread: piece.length / 2 }, cutOff: () => dropped.add() },
  );
  for (const socket of await connections(2, server.port)) socket.pause().write(GET.repeat(500));
  await dropped.reaches(1);
});

test("one-byte chunks on many connections are read a few per turn", async () => {
  const read = new Tally();
  await using server = bareServer(async ({ request: { body }, response }) => {
    for (let piece = await body.next(); piece !== null; piece = await body.next()) read.add(piece.length);
    await response.send(200, [], "");
  });
  const put = `PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n${"1\r\na\r\n".repeat(10_000)}0\r\n\r\n`;
  for (const socket of await connections(40, server.port)) socket.write(put);
  await read.reaches(400_000);
  expect(read.mostInTurn).toBeLessThan(50_000);
});

const put = (path: string): string =>
  `PUT ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 30000\r\n\r\n${"a".repeat(30_000)}`;

test.each([
  ["pipelined requests", GET.repeat(1_000)],
  ["bodies that nobody reads", put("/flood")],
  ["heads without an end", `GET /${"a".repeat(30_000)}`],
])("%s share one memory limit, and take no memory from a signed upload", async (_, request) => {
  const [begun, dropped, released] = [new Tally(), new Tally(), Promise.withResolvers<void>()];
  await using server = bareServer(
    async (exchange) => {
      if (exchange.request.rawPath === "/signed") exchange.signedBy("user");
      begun.add();
      await released.promise;
      await exchange.response.send(200, [], "");
    },
    { heldBytesMax: { unsigned: 100_000 }, cutOff: () => dropped.add() },
  );
  const upload = talk(server, put("/signed"));
  await begun.reaches(1);
  for (const socket of await connections(20, server.port)) socket.write(request);
  await dropped.reaches(17);
  released.resolve();
  expect(await upload).toStartWith("HTTP/1.1 200");
});

test("connections are accepted a few per turn, and none is lost", async () => {
  const accepted = new Tally();
  const options = { host: "127.0.0.1", port: 0, tls: null, connectionsMax: 1_000, calls: codec };
  const listener = PortListener.open(options, () => accepted.add());
  await connections(400, listener.port);
  await accepted.reaches(400);
  listener.close();
  expect(accepted.mostInTurn).toBeLessThanOrEqual(256);
  expect(await connections(1, listener.port).catch((error: unknown) => error)).toMatchObject({ code: "ECONNREFUSED" });
});
