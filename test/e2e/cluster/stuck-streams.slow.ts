/** Clients of live streams that never read. Filling their sockets takes several seconds. */
import { test } from "bun:test";
import { once } from "node:events";
import { connect } from "node:net";
import { requestOf, startServer } from "../../support/server.ts";

test("a shutdown does not wait for clients that have stopped reading their streams", async () => {
  const server = await startServer({ SHERD_SHUTDOWN_TIMEOUT: "1h", MINIO_PROMETHEUS_AUTH_TYPE: "public" });
  await server.call("PUT", "/bucket");
  await server.call("PUT", "/bucket/key", { body: "x" });
  const openStuck = async (path: string, query: string) => {
    const socket = connect(server.port, server.host).on("error", () => "the server has reset it");
    socket.write(requestOf(server, "GET", path, { query }).head);
    await once(socket, "data");
    return socket.pause();
  };
  const sockets = [
    await openStuck("/minio/admin/v3/trace", "s3=true"),
    await openStuck("/bucket", "events=s3%3AObjectAccessed%3AHead"),
  ];
  // A stream drops records once the socket's buffers and its queue are full.
  const droppingStreams = async (): Promise<number> => {
    const { text } = await server.call("GET", "/minio/v2/metrics/node", { anonymous: true });
    return text.match(/^sherd_live_dropped_total{.*} [1-9]/gm)?.length ?? 0;
  };
  const headers = { "user-agent": "x".repeat(7_000) };
  while ((await droppingStreams()) < sockets.length)
    for (let i = 0; i < 100; i++) await server.call("HEAD", "/bucket/key", { unsignedHeaders: headers });
  await server.stop();
  for (const socket of sockets) socket.destroy();
});
