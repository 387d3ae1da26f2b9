/**
 * MemoryShares bounds memory that connections hold and that only closing them can free. Above the limit, the client
 * that holds the most loses the connection that has held its bytes the longest. Sizes are in bytes.
 */

export interface MemoryHolder {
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
      const [largest, { holders }] = this.byClient.entries().reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a));
      const oldest = holders.keys().next().value as MemoryHolder;
      this.remove(largest, oldest);
      oldest.drop();
    }

    const share = this.byClient.get(client) ?? { bytes: 0, holders: new Map() };
    this.byClient.set(client, share);
    share.holders.set(holder, bytes);
    share.bytes += bytes;
    this.bytes += bytes;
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
