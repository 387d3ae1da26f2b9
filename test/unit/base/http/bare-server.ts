/** The HTTP server by itself, in the process of the test, and a client that sends bytes as they are. */
import { connect } from "node:net";
import { loadCodec } from "#base/codec/native.ts";
import { type HttpHandler, type HttpServerOptions, type RunningServer, startHttpServer } from "#base/http/server.ts";

export const codec = loadCodec();

export interface BareServer extends RunningServer, AsyncDisposable {
  /** What handlers threw. */
  readonly failures: unknown[];
}

export function bareServer(handler: HttpHandler, options: Partial<HttpServerOptions> = {}): BareServer {
  const failures: unknown[] = [];
  const server = startHttpServer({
    host: "127.0.0.1",
    port: 0,
    tls: null,
    calls: codec,
    headerBytesMax: 64 * 1024,
    bodyIdleMs: 600_000,
    headerMs: 600_000,
    idleMs: 600_000,
    connectionsMax: 1_000,
    failed: (error) => failures.push(error),
    handlerAt: () => handler,
    ...options,
  });
  return { ...server, failures, [Symbol.asyncDispose]: () => server.stop(0).then(() => undefined) };
}

export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Sends each piece in a turn of its own. Returns all that comes until the server closes, a character for each byte. */
export async function talk({ port }: RunningServer, ...pieces: readonly string[]): Promise<string> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  const received: Buffer[] = [];
  socket.on("data", (chunk: Buffer) => received.push(chunk)).on("error", () => socket.destroy());
  const closed = new Promise((resolve) => socket.on("close", resolve));
  for (const piece of pieces) {
    await new Promise((resolve) => socket.write(piece, "latin1", resolve));
    await nextTurn();
  }
  await closed;
  return Buffer.concat(received).toString("latin1");
}
