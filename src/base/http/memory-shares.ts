/**
 * MemoryShares bounds memory that connections hold and that only closing them can free. Above the limit, the client
 * that holds the most loses a connection: an expendable one if possible, and otherwise the one that has held its bytes
 * the longest. Sizes are in bytes.
 */

export interface MemoryHolder {
  /** True if its request has not begun, has stopped making progress, or has lost its reservation. */
  readonly isExpendable?: boolean;
  /** Closes its connection. */
  drop(): void;
}

interface Share {
  bytes: number;
  /** Holder → its bytes, the oldest first. */
  readonly holders: Map<MemoryHolder, number>;
}

export class MemoryShares {
  private readonly byClient = new Map<string, Share>();
  private bytes = 0;

  constructor(private readonly bytesMax: number) {}

  /**
   * Records what `holder` currently holds, and drops other holders if necessary. A holder is never dropped by its own
   * call.
   */
  set(client: string, holder: MemoryHolder, bytes: number): void {
    this.remove(client, holder);
    if (bytes === 0) return;

    while (this.bytes > 0 && this.bytes + bytes > this.bytesMax) {
      const [owner, dropped] = this.nextToDrop();
      this.remove(owner, dropped);
      dropped.drop();
    }

    const share = this.byClient.get(client) ?? { bytes: 0, holders: new Map() };
    this.byClient.set(client, share);
    share.holders.set(holder, bytes);
    share.bytes += bytes;
    this.bytes += bytes;
  }

  private nextToDrop(): [client: string, holder: MemoryHolder] {
    const largest = this.byClient.entries().reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
    const [largestClient, largestShare] = largest;

    // A client with a single request takes no more than its part, so the expendable requests of others go first.
    const candidates = largestShare.holders.size > 1 ? [largest] : [largest, ...this.byClient];
    for (const [client, { holders }] of candidates) {
      const expendable = holders.keys().find(({ isExpendable }) => isExpendable === true);
      if (expendable !== undefined) return [client, expendable];
    }

    return [largestClient, largestShare.holders.keys().next().value as MemoryHolder];
  }

  /** Whether more than half of the limit is in use. Holders that can do with less should then. */
  get isUnderPressure(): boolean {
    return this.bytes > this.bytesMax / 2;
  }

  /** What all holders of a client hold. */
  bytesOf(client: string): number {
    return this.byClient.get(client)?.bytes ?? 0;
  }

  remove(client: string, holder: MemoryHolder): void {
    const share = this.byClient.get(client);
    const bytes = share?.holders.get(holder);
    if (share === undefined || bytes === undefined) return;

    share.holders.delete(holder);
    share.bytes -= bytes;
    this.bytes -= bytes;
    if (share.holders.size === 0) this.byClient.delete(client);
  }
}
