/**
 * Connections that begin as a request on the server's port and go on as something else. Other upgrades stay requests:
 * clients offer HTTP/2 with theirs.
 */
import { isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { bad, good, type Outcome } from "../core/fan-out.ts";
import { messageOf } from "../core/message-of.ts";
import { HttpError } from "./http-error.ts";
import { type Socket, UNHEARD } from "./socket.ts";
import { SocketConnection } from "./socket-connection.ts";
import { StreamSocket } from "./stream-socket.ts";
import { dialTcp } from "./tcp-socket.ts";

const ANSWER_BYTES_MAX = 4_096;

export interface Upgrade {
  /** As the `Upgrade` header names it. */
  readonly protocol: string;
  /** `exempt`: the connection counts no more among those of clients. */
  accept(connection: SocketConnection, exempt: () => void): void;
}

export interface UpgradeTarget {
  readonly host: string;
  readonly port: number;
  /** Authorities (PEM) for its certificate; null = it does not speak TLS. */
  readonly authorities: readonly string[] | null;
}

/** Dials a server and changes to the protocol; `after` gives it up when the other side is silent. */
export function dialUpgrade(
  target: UpgradeTarget,
  protocol: string,
  after: (giveUp: () => void) => () => void,
): Promise<Outcome<SocketConnection, HttpError>> {
  const { host, port } = target;
  const { promise, resolve } = Promise.withResolvers<Outcome<SocketConnection, HttpError>>();
  const ending = new AbortController();
  const fail = (why: string): void => {
    resolve(bad(new HttpError("Unreachable", `${host}:${port}: ${why}`, { host, port })));
    ending.abort();
  };
  const stop = after(() => fail("it does not answer"));
  const ask = (socket: Socket): void => {
    if (ending.signal.aborted) socket.close();
    ending.signal.addEventListener("abort", () => socket.close());
    let answer = Buffer.alloc(0);
    const received = (bytes: Uint8Array): void => {
      answer = Buffer.concat([answer, bytes]);
      const end = answer.indexOf("\r\n\r\n");
      if (end < 0 && answer.length <= ANSWER_BYTES_MAX) return;
      if (end < 0 || !answer.toString("latin1", 0, end).startsWith("HTTP/1.1 101 ")) fail("it does not speak to nodes");
      else resolve(good(new SocketConnection(socket, [answer.subarray(end + 4)])));
    };
    socket.events = { ...UNHEARD, received, closed: () => fail("it closed the connection") };
    const name = isIP(host) === 6 ? `[${host}]` : host;
    socket.write(
      Buffer.from(`GET / HTTP/1.1\r\nHost: ${name}:${port}\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`),
    );
  };
  const dialled = target.authorities === null ? dialTcp(host, port) : dialTls(target, ending.signal);
  dialled.then(ask, (error: unknown) => fail(messageOf(error)));
  return promise.finally(stop);
}

/** Connects and verifies the server's certificate. `ending` gives up a handshake that is under way. */
function dialTls({ host, port, authorities }: UpgradeTarget, ending: AbortSignal): Promise<Socket> {
  const name = isIP(host) === 0 ? { servername: host } : {};
  const stream = connectTls({ host, port, ca: [...(authorities ?? [])], ...name });
  ending.addEventListener("abort", () => stream.destroy());
  return new Promise((resolve, reject) => {
    stream.on("error", reject);
    stream.on("close", () => reject(new Error("it closed the connection")));
    stream.once("secureConnect", () => resolve(new StreamSocket(stream)));
  });
}
