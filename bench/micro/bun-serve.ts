/**
 * Checks whether the reasons for not using Bun's HTTP servers still hold (ARCHITECTURE.md, ADR 0047).
 * Run it with any release: `bun bench/micro/bun-serve.ts`.
 */
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";

/** Sends `request` and returns everything that the server sends until it closes the connection or pauses. */
async function exchange(port: number, request: string): Promise<string> {
  let response = "";
  const socket = connect(port, "127.0.0.1", () => socket.write(request));
  socket.on("data", (bytes) => (response += bytes));
  await Bun.sleep(300);
  socket.destroy();
  return response;
}

async function* slowBody(): AsyncGenerator<string> {
  yield "ab";
  await Bun.sleep(20);
  yield "cd";
}

await using server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch(request) {
    if (request.method === "PUT") return new Response("", { status: 403 });
    if (request.url.endsWith("/stream")) return new Response(slowBody(), { headers: { "Content-Length": "4" } });
    return new Response(request.url);
  },
});
const send = (head: string): Promise<string> => exchange(server.port as number, `${head}\r\nHost: h\r\n\r\n`);

/** The most pipelined requests that node:http hands over in one turn of the event loop. */
async function requestsPerTurn(): Promise<number> {
  let [inTurn, most] = [0, 0];
  const http = createServer((_, response) => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0));
    most = Math.max(most, ++inTurn);
    response.end();
  });
  await new Promise<void>((resolve) => http.listen(0, "127.0.0.1", resolve));
  const { port } = http.address() as AddressInfo;
  await Promise.all(Array.from({ length: 40 }, () => exchange(port, "GET / HTTP/1.1\r\nHost: h\r\n\r\n".repeat(200))));
  http.close();
  return most;
}

console.log(`Bun ${Bun.version}`);
console.table({
  "Bun.serve keeps the Content-Length of a stream": /content-length: 4/i.test(await send("GET /stream HTTP/1.1")),
  "Bun.serve keeps a/../b in the path": (await send("GET /a/../b HTTP/1.1")).includes("a/../b"),
  "Bun.serve can refuse before 100 Continue": !(
    await send("PUT /k HTTP/1.1\r\nContent-Length: 9\r\nExpect: 100-continue")
  ).includes("100 Continue"),
  "node:http requests in one turn, of 8,000": await requestsPerTurn(),
  "Bun.file's writer can fsync": "sync" in Object.getPrototypeOf(Bun.file("/dev/null").writer()),
});
