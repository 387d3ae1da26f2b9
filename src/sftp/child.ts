/** The SFTP process. The server decides each login, and the session is then an S3 client with the user's keys. */
import { messageOf } from "../core/message-of.ts";
import { RemoteClient } from "../remote/client.ts";
import { connectToParent } from "../sys/child-process.ts";
import type { Clock } from "../sys/clock.ts";
import { type ListenerOptions, listenSftp } from "../sys/net/sftp-listener.ts";
import { fetchTransport } from "../sys/net/transport.ts";
import { FROM_CHILD, type FromChild, type Grant, type ToChild } from "./messages.ts";
import { Session } from "./session.ts";
import { UploadBudget } from "./upload.ts";

/** How long open uploads may take to be aborted. */
const STOP_MS = 2_000;

/** Serves until the server ends or asks it to. */
export async function runSftpChild(clock: Clock): Promise<void> {
  const settings = Promise.withResolvers<Extract<ToChild, { kind: "listen" }> | null>();
  const logins = new Map<number, (grant: Grant | null) => void>();
  const parent = connectToParent((received) => {
    const message = received as ToChild;
    if (message.kind === "listen") settings.resolve(message);
    else logins.get(message.id)?.(message.grant);
  });
  const send = (message: FromChild): void => parent.send(message);
  const [transport, budget] = [fetchTransport("own port"), new UploadBudget()];
  let lastId = 0;
  const login: ListenerOptions["login"] = async (user, proof, address) => {
    const request = { kind: "login", id: ++lastId, user, proof, address } as const;
    if (!FROM_CHILD.safeParse(request).success) return null;
    const grant = await new Promise<Grant | null>((resolve) => {
      logins.set(request.id, resolve);
      send(request);
    });
    logins.delete(request.id);
    return grant && new Session(new RemoteClient(grant.endpoint, { transport, clock }, grant.headers), budget);
  };
  send({ kind: "ready" });
  const given = await Promise.race([settings.promise, parent.disconnected]);
  if (given == null) return;
  const onConnections = (count: number): void => send({ kind: "connections", count });
  const listener = await listenSftp({ ...given, login, onConnections }).catch((error: unknown) => {
    send({ kind: "failed", message: messageOf(error) });
    return null;
  });
  if (listener !== null) send({ kind: "listening", port: listener.port });
  await parent.disconnected;
  for (const resolve of logins.values()) resolve(null);
  // The server is stopping, and a new one needs the port.
  await Promise.race([listener?.stop(), clock.sleep(STOP_MS)]);
}
