/**
 * SessionMemory counts what one connection holds against its user's share of the process's memory. Above the limit, the
 * user who holds the most loses a connection (ADR 0040).
 */
import type { MemoryHolder, MemoryShares } from "#base/http/memory-shares.ts";

/** Uploads, pages of directories and unread responses of all connections together. */
export const SFTP_MEMORY_BYTES = 512 * 1024 * 1024;

export class SessionMemory {
  /** Each thing is a holder of its own. A holder never drops itself, so one for all could grow without a limit. */
  private readonly holders = new Map<object, MemoryHolder>();

  constructor(
    private readonly shares: MemoryShares,
    readonly user: string,
    private readonly disconnect: () => void,
  ) {}

  /** What all connections of the user hold. */
  get bytesOfUser(): number {
    return this.shares.bytesOf(this.user);
  }

  /** Records what `thing` holds now. */
  set(thing: object, bytes: number): void {
    const holder = this.holders.get(thing) ?? { drop: this.disconnect };
    if (bytes === 0) this.holders.delete(thing);
    else this.holders.set(thing, holder);

    this.shares.set(this.user, holder, bytes);
  }

  clear(): void {
    for (const thing of this.holders.keys()) this.set(thing, 0);
  }
}
