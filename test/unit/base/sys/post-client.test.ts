/** The HTTP client of webhooks: where a response ends, and when a connection is used again. */
import { expect, test } from "bun:test";
import { createServer } from "node:net";
import { PostClient, parseResponse } from "#base/sys/targets/post-client.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const CHUNKED = `${OK}Transfer-Encoding: chunked\r\n\r\n`;

test.each([
  [`${OK}Content-Length: 2\r\n\r\nok`, "200 reached"],
  [`${OK}content-length: 2\r\n\r\no`, "200 open"],
  [`${OK}Content-Length: 2\r\n\r\nokay`, "200 unknown"],
  [`${OK}Content-Length: 0\r\nConnection: close\r\n\r\n`, "200 unknown"],
  [`${OK}\r\n`, "200 unknown"],
  ["HTTP/1.0 500 No\nContent-Length: 0\n\n", "500 unknown"],
  ["HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204\r\n\r\n", "204 reached"],
  [`${CHUNKED}5\r\n0\r\n\r\n\r\n0\r\n\r\n`, "200 reached"],
  [`${CHUNKED}5\r\n0\r\n\r\n`, "200 open"],
  [`${CHUNKED}0\r\nTrailer: a\r\n\r\n`, "200 unknown"],
  ["HTTP/1.1 100 Continue\r\n\r\n", null],
  ["HTT", null],
  ["SSH-2.0\r\n", "invalid"],
])("%j is %p", (text, expected) => {
  const parsed = parseResponse(text);
  expect(parsed === null || parsed === "invalid" ? parsed : `${parsed.status} ${parsed.end}`).toBe(expected);
});

test("a connection is reused, and a request is repeated once if the server has closed it", async () => {
  const seen: string[] = [];
  let connections = 0;
  const server = createServer((socket) => {
    const number = ++connections;
    socket.on("error", () => "the client has gone");
    socket.on("data", (bytes) => {
      const body = bytes.toString().split("\r\n\r\n")[1];
      seen.push(`${number} ${body}`);
      if (body === "never" || (body === "ü" && number === 1)) socket.destroy();
      else socket.write(`${OK}Content-Length: 0\r\n\r\n`);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const abort = new AbortController();
  const url = new URL(`http://127.0.0.1:${(server.address() as { port: number }).port}/`);
  const client = new PostClient(url, {}, null, abort.signal);
  const statuses = [await client.post("a"), await client.post("ü"), await client.post("never").catch(() => 0)];
  abort.abort();
  server.close();
  expect([statuses, seen]).toEqual([
    [200, 200, 0],
    ["1 a", "1 ü", "2 ü", "2 never", "3 never"],
  ]);
});
