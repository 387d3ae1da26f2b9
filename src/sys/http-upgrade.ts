/**
 * Connections that begin as a request on the server's port and go on as something else. Other upgrades stay requests:
 * clients offer HTTP/2 with theirs.
 */
import { connect, isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { bad, good, type Outcome } from "../core/fan-out.ts";
import { HttpError } from "./http-error.ts";
import { SocketConnection } from "./socket-connection.ts";
import { StreamSocket } from "./stream-socket.ts";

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
  const { host, port, authorities } = target;
  const name = isIP(host) === 0 ? { servername: host } : {};
  const socket =
    authorities === null ? connect({ host, port }) : connectTls({ host, port, ca: [...authorities], ...name });
  const { promise, resolve } = Promise.withResolvers<Outcome<SocketConnection, HttpError>>();
  const fail = (why: string): void => {
    socket.destroy();
    resolve(bad(new HttpError("Unreachable", `${host}:${port}: ${why}`, { host, port })));
  };
  const stop = after(() => fail("it does not answer"));
  let answer = Buffer.alloc(0);
  const received = (bytes: Buffer): void => {
    answer = Buffer.concat([answer, bytes]);
    const end = answer.indexOf("\r\n\r\n");
    if (end < 0 && answer.length <= ANSWER_BYTES_MAX) return;
    socket.off("data", received);
    socket.pause();
    if (end < 0 || !answer.toString("latin1", 0, end).startsWith("HTTP/1.1 101 ")) fail("it does not speak to nodes");
    else resolve(good(new SocketConnection(new StreamSocket(socket), [answer.subarray(end + 4)])));
  };
  socket.on("data", received);
  socket.on("error", (error) => fail(error.message));
  socket.on("close", () => fail("it closed the connection"));
  socket.once(authorities === null ? "connect" : "secureConnect", () =>
    socket.write(
      `GET / HTTP/1.1\r\nHost: ${isIP(host) === 6 ? `[${host}]` : host}:${port}\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`,
    ),
  );
  return promise.finally(stop);
}
