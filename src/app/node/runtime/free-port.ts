/** Checks that the S3 port can be bound, for a node with several processes. */
import type { ListenAddress } from "#app/config/option-values.ts";
import { closeSocket, listeningSocket } from "#base/http/listener.ts";
import type { SocketCalls } from "#base/http/socket.ts";
import type { Clock } from "#base/sys/clock.ts";

/** The workers of a supervisor that was killed hold the port until the kernel has ended them. */
const BIND = { attempts: 30, everyMs: 100 } as const;

/** Binds the address exclusively, and frees it again. Returns its port. Throws HttpError CannotListen. */
export async function freePort(address: ListenAddress, calls: SocketCalls, clock: Clock): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    try {
      const socket = listeningSocket(address, calls);
      closeSocket(socket);
      return socket.port;
    } catch (error) {
      if (attempt === BIND.attempts) throw error;
      await clock.sleep(BIND.everyMs);
    }
  }
}
