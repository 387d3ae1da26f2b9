/**
 * UnreadBodies bounds the memory of responses that are made whole, such as listings and inline objects, while their
 * clients do not read them. Beyond the limit, the client that holds the most loses its oldest. Sizes are in bytes.
 */
import type { Client } from "../core/client-queue.ts";

const UNREAD_BYTES_MAX = 256 * 1024 * 1024;

export interface UnreadBody {
  readonly client: Client;
  readonly bytes: number;
  /** Closes its connection. */
  drop(): void;
}

interface Share {
  bytes: number;
  /** The oldest first. */
  readonly bodies: Set<UnreadBody>;
}

export class UnreadBodies {
  private readonly byUser = new Map<string, Share>();
  private bytes = 0;

  constructor(private readonly bytesMax = UNREAD_BYTES_MAX) {}

  add(body: UnreadBody): void {
    // Room is made first, so that a body is never dropped for its own size.
    while (this.bytes > 0 && this.bytes + body.bytes > this.bytesMax) {
      const most = this.byUser.values().reduce((a, b) => (b.bytes > a.bytes ? b : a));
      const oldest = most.bodies.values().next().value as UnreadBody;
      this.remove(oldest);
      oldest.drop();
    }
    const share = this.byUser.get(body.client.user) ?? { bytes: 0, bodies: new Set() };
    this.byUser.set(body.client.user, share);
    share.bodies.add(body);
    share.bytes += body.bytes;
    this.bytes += body.bytes;
  }

  remove(body: UnreadBody): void {
    const share = this.byUser.get(body.client.user);
    if (share?.bodies.delete(body) !== true) return;
    share.bytes -= body.bytes;
    this.bytes -= body.bytes;
    if (share.bodies.size === 0) this.byUser.delete(body.client.user);
  }
}
