/**
 * The limits that all HTTP ports of a process share. Memory and file descriptors belong to the process, so one port
 * may use all of them, and a second port adds none. Sizes are in bytes.
 */
import { ConnectionShares } from "#base/core/connection-shares.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { MemoryShares } from "./memory-shares.ts";
import { handshakeShares } from "./tls-acceptor.ts";

export interface SharedLimits {
  readonly connections: ConnectionShares;
  readonly handshakes: ConnectionShares;
  /** What signed requests, unsigned requests and unread responses hold. */
  readonly signed: MemoryShares;
  readonly unsigned: MemoryShares;
  readonly unread: MemoryShares;
  /** What large bodies have reserved of `signed` and `unsigned`. See BodyAdmission. */
  readonly signedBodies: Semaphore;
  readonly unsignedBodies: Semaphore;
}

/** Creates the limits. `cutOff` is called when the connection limit closes a connection in the middle of a request. */
export function sharedLimits(
  connectionsMax: number,
  heldBytesMax: (kind: "signed" | "unsigned" | "unread") => number,
  cutOff: (address: string, why: string) => void,
): SharedLimits {
  return {
    connections: new ConnectionShares(connectionsMax, cutOff),
    handshakes: handshakeShares(connectionsMax),
    signed: new MemoryShares(heldBytesMax("signed")),
    unsigned: new MemoryShares(heldBytesMax("unsigned")),
    unread: new MemoryShares(heldBytesMax("unread")),
    signedBodies: new Semaphore(heldBytesMax("signed")),
    unsignedBodies: new Semaphore(heldBytesMax("unsigned")),
  };
}
