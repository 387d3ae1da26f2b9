/**
 * A BulkSender copies large parts of responses to their sockets off the JavaScript thread (ADR 0143). No thread ever
 * blocks on a client: whatever the kernel does not accept immediately is left to the caller.
 */
import { type Disk, step } from "#base/sys/disk.ts";
import type { Socket, SocketCalls } from "./socket.ts";

/** Below this size, writing directly is cheaper than handing off to a thread. */
const BULK_BYTES_MIN = 256 * 1024;

/**
 * Sends a prefix of `bytes` and resolves to its length, or returns null to decline. Until it resolves, nothing else may
 * be written and the bytes must not change, even if the socket is closed. It never rejects: the next write detects a
 * broken connection.
 */
export type BulkSender = (socket: Socket, bytes: Uint8Array) => Promise<number> | null;

/** Leaves all bytes to `Socket.write`. */
export const NO_BULK_SENDER: BulkSender = () => null;

/** Returns a BulkSender that sends on the codec's threads. It declines TLS sockets and small writes. */
export function threadSender(calls: SocketCalls, threads: Disk): BulkSender {
  return ({ descriptor, unsentBytes }, bytes) => {
    if (descriptor === null || unsentBytes > 0 || bytes.length < BULK_BYTES_MIN) return null;

    // Give the task its own descriptor, because Bun may close the socket's at any time and the number may be reused.
    const own = calls.duplicate(descriptor);
    if (own < 0) return null;
    return threads.run([step.use(own, true), step.send(bytes)]).then(({ results }) => results[1] ?? 0);
  };
}
