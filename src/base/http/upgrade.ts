/**
 * Connections on the server's port that use a protocol other than HTTP from their first byte. An `Upgrade` header is
 * not used, because it would pass through proxies, which these connections must not (ADR 0068).
 */
import { isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { bad, good, type Outcome } from "#base/core/fan-out.ts";
import { connectionFailureOf } from "#base/sys/net/connection-failure.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { HttpError } from "./error.ts";
import type { Socket } from "./socket.ts";
import { SocketConnection } from "./socket-connection.ts";
import { StreamSocket } from "./stream-socket.ts";
import { dialTcp } from "./tcp-socket.ts";

export interface Upgrade {
  /** The byte that the protocol begins with. No HTTP request may begin with it. */
  readonly firstByte: number;
  /** Takes over the connection. Calling `exempt` removes it from the client connection limit. */
  accept(connection: SocketConnection, exempt: () => void): void;
}

export interface UpgradeTarget {
  readonly host: string;
  readonly port: number;
  /** Verifies the server's certificate. Null for a connection without TLS. */
  readonly trust: TrustStore | null;
}

/** Connects to a server. `startTimeout` starts the connect timeout and returns a function that cancels it. */
export function dialUpgrade(
  target: UpgradeTarget,
  startTimeout: (giveUp: () => void) => () => void,
): Promise<Outcome<SocketConnection, HttpError>> {
  const { host, port, trust } = target;
  const { promise, resolve } = Promise.withResolvers<Outcome<SocketConnection, HttpError>>();
  const ending = new AbortController();

  const fail = (why: string, code: HttpError["code"] = "Unreachable"): void => {
    resolve(bad(new HttpError(code, why, { host, port })));
    ending.abort();
  };
  const cancelTimeout = startTimeout(() => fail("it is not responding"));

  const connected = (socket: Socket): void => {
    if (ending.signal.aborted) socket.close();
    else resolve(good(new SocketConnection(socket, [])));
  };

  const dialled = trust === null ? dialTcp(host, port) : dialTls(target, trust, ending.signal);
  dialled.then(connected, (error: unknown) => {
    const { kind, text } = connectionFailureOf(error);
    fail(text, kind === "untrusted" || kind === "tls" ? "Untrusted" : "Unreachable");
  });
  return promise.finally(cancelTimeout);
}

/** Connects and verifies the server's certificate. `ending` aborts a handshake in progress. */
async function dialTls({ host, port }: UpgradeTarget, trust: TrustStore, ending: AbortSignal): Promise<Socket> {
  const { context: secureContext } = await trust.current();
  ending.throwIfAborted();

  const name = isIP(host) === 0 ? { servername: host } : {};
  const stream = connectTls({ host, port, secureContext, ...name });
  ending.addEventListener("abort", () => stream.destroy());

  return await new Promise((resolve, reject) => {
    stream.on("error", reject);
    stream.on("close", () => reject(new Error("it closed the connection")));
    stream.once("secureConnect", () => resolve(new StreamSocket(stream)));
  });
}
