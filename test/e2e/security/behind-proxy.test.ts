/** Clients behind a trusted proxy. The test is the proxy: it comes from loopback, and names the clients. */
import { expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { loadCodec } from "#base/codec/native.ts";
import { type IpRange, parseIpRange } from "#base/core/formats/ip-range.ts";
import { PROXY_HEADERS, type ProxyHeader } from "#base/http/forwarded.ts";
import { type RunningServer, startHttpServer } from "#base/http/server.ts";

const CONNECTIONS_MAX = 20;

/** Answers with the client's address and scheme, when the body has come. */
function serverWith(proxyHeader: ProxyHeader, began: () => void = () => undefined): RunningServer {
  return startHttpServer({
    host: "127.0.0.1",
    port: 0,
    tls: null,
    calls: loadCodec(),
    headerBytesMax: 64 * 1024,
    bodyIdleMs: 600_000,
    headerMs: 600_000,
    idleMs: 600_000,
    connectionsMax: CONNECTIONS_MAX,
    trustedProxies: [parseIpRange("127.0.0.1") as IpRange],
    proxyHeader,
    failed: () => undefined,
    handlerAt:
      () =>
      async ({ request, response }) => {
        began();
        await request.body.next();
        await response.send(200, [], `${request.remoteAddress} ${request.isTls}`);
      },
  });
}

test.each([...PROXY_HEADERS])("T20: of a proxy that sets %s, no other header counts", async (proxyHeader) => {
  const server = serverWith(proxyHeader);
  const headers = {
    "x-forwarded-for": "10.0.0.1",
    "x-real-ip": "10.0.0.1",
    "x-forwarded-scheme": "https",
    forwarded: "for=10.0.0.1;proto=https",
    ...(proxyHeader === "forwarded"
      ? { forwarded: "for=10.0.0.1;proto=https, for=192.0.2.7", "x-forwarded-proto": "https" }
      : { [proxyHeader]: "192.0.2.7" }),
  };
  expect(await (await fetch(`http://127.0.0.1:${server.port}/`, { headers })).text()).toBe("192.0.2.7 false");
  await server.stop(0);
});

test("T21: slow requests of one client of a proxy take no connections from its other clients", async () => {
  let began = Promise.withResolvers<void>();
  const server = serverWith("x-forwarded-for", () => began.resolve());
  const answerOf = async (socket: Socket): Promise<string> => String(await once(socket, "data")).slice(9, 12);
  const post = (client: string): Socket => {
    began = Promise.withResolvers();
    const socket = connect(server.port, "127.0.0.1").on("error", () => undefined);
    socket.write(`POST / HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: ${client}\r\nContent-Length: 1\r\n\r\n`);
    return socket;
  };
  const oldest = post("192.0.2.1");
  await began.promise;
  for (let i = 1; i < CONNECTIONS_MAX; i++) {
    post("203.0.113.66");
    await began.promise;
  }
  expect(await answerOf(post("203.0.113.66"))).toBe("503");
  for (const socket of [post("192.0.2.2"), post("192.0.2.3"), oldest]) {
    socket.write("x");
    expect(await answerOf(socket)).toBe("200");
  }
  await server.stop(0);
});
