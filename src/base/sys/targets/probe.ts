/** Checks that a server accepts connections, without sending a request. */
import { connect, isIP } from "node:net";
import { connect as connectTls } from "node:tls";
import { closeOnAbort, type TlsOptions } from "./connection.ts";

/** Opens and closes a TCP connection, with a TLS handshake unless `tls` is null. Throws the reason of a failure. */
export async function probe(
  { host, port }: { readonly host: string; readonly port: number },
  tls: TlsOptions | null,
  signal: AbortSignal,
): Promise<void> {
  const name = isIP(host) === 0 ? { servername: host } : {};
  const socket = tls === null ? connect({ host, port }) : connectTls({ host, port, ...name, ...tls });

  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.on("error", reject).once(tls === null ? "connect" : "secureConnect", resolve);
  socket.once("close", () => reject(new Error(`${host}:${port} closed the connection`)));
  closeOnAbort(signal, () => socket.destroy());
  await promise.finally(() => socket.destroy());
}
