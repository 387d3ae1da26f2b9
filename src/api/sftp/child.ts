/** The SFTP process. The server decides each login, and the session is then an S3 client with the user's keys. */
import { messageOf } from "#base/core/message-of.ts";
import { withTimeout } from "#base/core/timeout.ts";
import { MemoryShares } from "#base/http/memory-shares.ts";
import { RemoteClient } from "#base/remote/client.ts";
import { connectToParent } from "#base/sys/child-process.ts";
import type { Clock } from "#base/sys/clock.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import { FROM_CHILD, type FromChild, type LoginGrant, type ToChild } from "./messages.ts";
import { Session } from "./session.ts";
import { SessionMemory, SFTP_MEMORY_BYTES } from "./session-memory.ts";
import { listenSftp, type SftpListenerOptions } from "./ssh/listener.ts";

/** How long open uploads may take to be aborted. */
const STOP_MS = 2_000;

/** Serves until the server ends or asks it to. */
export async function runSftpChild(clock: Clock): Promise<void> {
  const settings = Promise.withResolvers<Extract<ToChild, { kind: "listen" }> | null>();
  const logins = new Map<number, (grant: LoginGrant | null) => void>();
  /** Login id → the function that ends its connection. */
  const sessions = new Map<number, () => void>();

  const parent = connectToParent((received) => {
    const message = received as ToChild;
    if (message.kind === "listen") settings.resolve(message);
    else if (message.kind === "revoke") sessions.get(message.id)?.();
    else logins.get(message.id)?.(message.grant);
  });
  const send = (message: FromChild): void => parent.send(message);

  const transport = fetchTransport("own port");
  const shares = new MemoryShares(SFTP_MEMORY_BYTES);
  let lastId = 0;
  const login: SftpListenerOptions["login"] = async (user, proof, address, disconnect) => {
    lastId++;
    const request = { kind: "login", id: lastId, user, proof, address } as const;
    if (!FROM_CHILD.safeParse(request).success) return null;

    const grant = await new Promise<LoginGrant | null>((resolve) => {
      logins.set(request.id, resolve);
      send(request);
    });
    logins.delete(request.id);
    if (grant === null) return null;

    sessions.set(request.id, disconnect);
    const client = new RemoteClient(grant.endpoint, { transport, clock }, grant.headers);
    return new Session(client, new SessionMemory(shares, grant.user, disconnect), () => {
      sessions.delete(request.id);
      send({ kind: "logout", id: request.id });
    });
  };

  send({ kind: "ready" });
  const given = await Promise.race([settings.promise, parent.disconnected]);
  if (given == null) return;

  const onConnections = (count: number): void => send({ kind: "connections", count });
  const listener = await listenSftp({ ...given, clock, login, onConnections }).catch((error: unknown) => {
    send({ kind: "failed", message: messageOf(error) });
    return null;
  });
  if (listener !== null) send({ kind: "listening", port: listener.port });

  await parent.disconnected;
  for (const resolve of logins.values()) resolve(null);
  // The server is stopping, and a new one needs the port.
  if (listener !== null) await withTimeout(clock, STOP_MS, listener.stop());
}
