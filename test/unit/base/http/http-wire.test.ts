/** Where requests and responses begin and end on a connection (RFC 9112). */
import { afterAll, expect, test } from "bun:test";
import type { HttpHandler } from "#base/http/server.ts";
import { bareServer, talk } from "./bare-server.ts";

const HEAD = "HTTP/1.1\r\nHost: h\r\n";
const CHUNKED = `PUT /a ${HEAD}Transfer-Encoding: chunked\r\n\r\n`;
const LAST = `GET /last ${HEAD}Connection: close\r\n\r\n`;

const echo = bareServer(async ({ request, response }) => {
  let text = "";
  try {
    for (let piece = await request.body.next(); piece !== null; piece = await request.body.next())
      text += Buffer.from(piece).toString("latin1");
  } catch {
    return await response.send(400, [], "");
  }
  await response.send(200, [], `[${request.rawPath} ${text}]`);
});
afterAll(() => echo.stop(0));

const statuses = (text: string): number[] => Array.from(text.matchAll(/HTTP\/1\.1 (\d+)/g), ([, n]) => Number(n));

test("non-ASCII bytes are encoded in each request line and nowhere else, wherever the network cuts them", async () => {
  const put = `PUT /\xc3\xbc ${HEAD}Content-Length: 2\r\n\r\n\xc3\xbc`;
  const all = `${put}\r\n${put}${LAST}`;
  const expected = ["[/%C3%BC ü]", "[/%C3%BC ü]", "[/last ]"];

  const cuts = Array.from(all, (_, at) => [all.slice(0, at), all.slice(at)]);
  for (const pieces of [...cuts, all.split("")]) {
    const received = Buffer.from(await talk(echo, ...pieces), "latin1").toString("utf8");
    const echoed = received.match(/\[.*?\]/g)?.map((text) => Buffer.from(text, "latin1").toString("utf8"));
    expect(echoed).toEqual(expected);
  }
});

test("a non-ASCII byte is no separator in the request line", async () => {
  for (const byte of ["\x85", "\x8a", "\x8d", "\xa0"]) {
    for (const line of [
      `GET${byte}/a HTTP/1.1`,
      `GET /a${byte}HTTP/1.1`,
      `GET /a HTTP/1.1${byte}`,
      `${byte}GET /a HTTP/1.1`,
    ]) {
      expect([line, statuses(await talk(echo, `${line}\r\nHost: h\r\n\r\n${LAST}`))]).toEqual([line, [400]]);
    }
  }
});

test("requests are the same wherever the network cuts them", async () => {
  const all = `${CHUNKED}2;x=y\r\nab\r\n1\r\nc\r\n0\r\nA: b\r\n\r\nPUT /b ${HEAD}Content-Length: 2\r\n\r\nde\r\n${LAST}`;
  const cuts = Array.from(all, (_, at) => [all.slice(0, at), all.slice(at)]);
  for (const pieces of [...cuts, all.split("")])
    expect((await talk(echo, ...pieces)).match(/\[.*?\]/g)).toEqual(["[/a abc]", "[/b de]", "[/last ]"]);
});

test("a head with many headers keeps its target, and so does the next one", async () => {
  const text = await talk(echo, `GET /many ${HEAD}${"a: b\r\n".repeat(100)}\r\n${LAST}`);
  expect(text.match(/\[.*?\]/g)).toEqual(["[/many ]", "[/last ]"]);
});

test.each([
  [400, "a length and chunks", `PUT / ${HEAD}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n`],
  [400, "chunks twice", `PUT / ${HEAD}${"Transfer-Encoding: chunked\r\n".repeat(2)}\r\n0\r\n\r\n`],
  [400, "an empty coding", `PUT / ${HEAD}Transfer-Encoding:\r\n\r\n`],
  [400, "chunks in HTTP/1.0", "PUT / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"],
  [400, "a signed length", `PUT / ${HEAD}Content-Length: +1\r\n\r\na`],
  [400, "no host", "GET / HTTP/1.1\r\n\r\n"],
  [400, "a bare LF in its head", "GET / HTTP/1.1\nHost: h\n\n"],
  [400, "a bare LF in an extension", `${CHUNKED}1;\na\r\nb\r\n0\r\n\r\n`],
  [400, "a bare CR behind a size", `${CHUNKED}1\rxa\r\n0\r\n\r\n`],
  [400, "a size with 0x", `${CHUNKED}0x1\r\na\r\n0\r\n\r\n`],
  [400, "a size beyond 2^53", `${CHUNKED}ffffffffffffffff\r\n`],
  [400, "a chunk that is too long", `${CHUNKED}1\r\nab\r\n0\r\n\r\n`],
  [400, "a request for a trailer", `${CHUNKED}0\r\n`],
  [400, "endless trailers", `${CHUNKED}0\r\n${"a: b\r\n".repeat(5_000)}\r\n`],
  [417, "an unknown expectation", `GET / ${HEAD}Expect: more\r\n\r\n`],
  [431, "too many headers", `GET / ${HEAD}${"a: b\r\n".repeat(600)}\r\n`],
  [431, "too long a header", `GET / ${HEAD}a: ${"b".repeat(70_000)}\r\n\r\n`],
  [431, "endless empty lines", "\r\n".repeat(40_000)],
])("%d answers a request with %s, and nothing after it is served", async (status, _, request) => {
  expect(statuses(await talk(echo, request + LAST))).toEqual([status]);
});

test("a body that nobody reads is not mistaken for a request", async () => {
  await using server = bareServer(({ request, response }) => response.send(403, [], `[${request.rawPath}]`));
  const hidden = `GET /hidden ${HEAD}\r\n`;
  const text = await talk(server, `PUT /a ${HEAD}Content-Length: ${hidden.length}\r\n\r\n`, hidden + LAST);
  expect(text.match(/\[.*?\]/g)).toEqual(["[/a]", "[/last]"]);
});

const streaming =
  (length: number | null): HttpHandler =>
  async ({ response }) => {
    const sink = response.start(200, [], length);
    for (const piece of ["ab", "", "c"]) await sink.write(Buffer.from(piece));
    await response.end();
  };

test("a body of unknown length comes in chunks, or for HTTP/1.0 up to the end of the connection", async () => {
  await using server = bareServer(streaming(null));
  expect(await talk(server, LAST)).toEndWith("\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n");
  expect(await talk(server, "GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")).toEndWith("close\r\n\r\nabc");
});

test.each([2, 4])("a body of 3 bytes whose head says %d breaks the connection", async (length) => {
  await using server = bareServer(streaming(length));
  expect(statuses(await talk(server, `GET / ${HEAD}\r\n${LAST}`)).length).toBeLessThan(2);
});

test("large pieces of a body are freed by the next read, also one that arrived with the head", async () => {
  const large: Uint8Array[] = [];
  await using server = bareServer(async ({ request, response }) => {
    for (let piece = await request.body.next(); piece !== null; piece = await request.body.next())
      if (piece.length > 16 * 1024) large.push(piece);
    await response.send(200, [], "");
  });

  const head = `PUT / ${HEAD}Connection: close\r\nContent-Length: 40000\r\n\r\n`;
  expect(statuses(await talk(server, head + "x".repeat(40_000)))).toEqual([200]);
  expect(new Set(large.map(({ length }) => length))).toEqual(new Set([0]));
});
