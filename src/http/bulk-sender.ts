/**
 * A BulkSender copies large parts of responses into their sockets outside of the JavaScript thread (ADR 0048). No
 * thread waits for a client: what the kernel does not take at once is left to the caller.
 */
import { type Disk, step } from "../sys/disk.ts";
import type { Socket, SocketCalls } from "./socket.ts";

/** Fewer bytes cost less to write than to hand over. */
const BULK_BYTES_MIN = 256 * 1024;

/**
 * Sends the beginning of `bytes`, and resolves to how many that were. Returns null if it declines. Until it resolves,
 * nothing else may be written and the bytes must not change, even if the socket is closed. It never rejects: the next
 * write finds a broken connection.
 */
export type BulkSender = (socket: Socket, bytes: Uint8Array) => Promise<number> | null;

/** Leaves all bytes to `Socket.write`. */
export const NO_BULK_SENDER: BulkSender = () => null;

export function threadSender(calls: SocketCalls, threads: Disk): BulkSender {
  return ({ descriptor, unsentBytes }, bytes) => {
    if (descriptor === null || unsentBytes > 0 || bytes.length < BULK_BYTES_MIN) return null;
    // The task gets a descriptor of its own. Bun may close the socket's at any time, and its number is used again.
    const own = calls.duplicate(descriptor);
    if (own < 0) return null;
    return threads.run([step.use(own, true), step.send(bytes)]).then(({ results }) => results[1] ?? 0);
  };
}
