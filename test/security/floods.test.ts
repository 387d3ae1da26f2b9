/**
 * Floods of requests, connections and chunks (ADR 0047). The server runs in the process of the test, so that a whole
 * flood is there before its next turn. What each turn does is counted, and nothing is timed.
 */
import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Listener } from "../../src/sys/listener.ts";
import { bareServer, codec, nextTurn, talk } from "../unit/sys/bare-server.ts";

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

/** Counts something in all, and in the turn that has the most of it. */
class Tally {
  all = 0;
  mostInTurn = 0;
  private inTurn = 0;

  add(count = 1): void {
    if (this.inTurn === 0)
      setImmediate(() => {
        this.inTurn = 0;
      });
    this.all += count;
    this.inTurn += count;
    this.mostInTurn = Math.max(this.mostInTurn, this.inTurn);
  }

  async reaches(count: number): Promise<void> {
    while (this.all < count) await nextTurn();
  }
}

test("pipelined requests are served some in each turn, and a new client passes them", async () => {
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
    { unreadBytesMax: 3 * large.length },
  );
  for (const [i, socket] of (await connections(5, server.port)).entries()) {
    socket.pause().write(`GET /${i === 0 ? "modest" : "greedy"}?${i} HTTP/1.1\r\nHost: a\r\n\r\n`);
    await begun.reaches(i + 1);
  }
  expect(dropped).toEqual(["/greedy1", "/greedy2"]);
});

test("pipelined requests beyond the server's room are dropped, and their connections end after the response", async () => {
  const [begun, released] = [new Tally(), Promise.withResolvers<void>()];
  await using server = bareServer(
    async ({ response }) => {
      begun.add();
      await released.promise;
      await response.send(200, [], "");
    },
    { surplusBytesMax: 10 * OTHER.length },
  );
  const talks = Array.from({ length: 30 }, () => talk(server, GET + OTHER));
  await begun.reaches(30);
  released.resolve();
  await Promise.all(talks);
  expect(begun.all).toBe(40);
  expect((await talk(server, GET.repeat(9) + OTHER)).match(/200 OK/g)).toHaveLength(10);
});

test("chunks of a byte on many connections are read some in each turn", async () => {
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

test.each([
  ["chunks of a byte", `PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n${"1\r\na\r\n".repeat(5_000)}`],
  ["very long heads", `GET /${"a".repeat(30_000)}`],
])("%s are refused when the server has no room for them, and usual requests are not", async (_, request) => {
  await using server = bareServer(
    async ({ request: { body }, response }) => {
      while ((await body.next()) !== null);
      await response.send(200, [], "");
    },
    { surplusBytesMax: 0 },
  );
  expect(await talk(server, request)).not.toStartWith("HTTP/1.1 200");
  const head = `PUT / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nToken: ${"t".repeat(7_000)}\r\nTransfer-Encoding: chunked`;
  const chunks = `400\r\n${"a".repeat(1024)}\r\n`.repeat(1_000);
  expect(await talk(server, `${head}\r\n\r\n${chunks}0\r\n\r\n`)).toStartWith("HTTP/1.1 200");
});

test("connections are accepted some in each turn, and none is lost", async () => {
  const accepted = new Tally();
  const options = { host: "127.0.0.1", port: 0, tls: null, connectionsMax: 1_000, calls: codec };
  const listener = Listener.open(options, () => accepted.add());
  await connections(400, listener.port);
  await accepted.reaches(400);
  listener.close();
  expect(accepted.mostInTurn).toBeLessThanOrEqual(256);
  expect(await connections(1, listener.port).catch((error: unknown) => error)).toMatchObject({ code: "ECONNREFUSED" });
});
