/**
 * ConnectionShares decides which connections are closed when the limit is exceeded. The address with the most
 * connections loses its oldest idle one. If it has none that is idle, it loses its oldest one, provided that it has
 * more than twice as many as the address of the new connection. Otherwise the new connection is refused.
 */

/** Connections beyond the limit that get a response (503) before they are closed. */
const REFUSED_MAX = 64;

export interface SharedConnection {
  /** The client's address, or its network if it has many. */
  readonly network: string;
  /** Whether a request is under way. */
  readonly isBusy: boolean;
  close(): void;
}

export class ConnectionShares {
  /** Address → its connections, oldest first. */
  private readonly byAddress = new Map<string, Set<SharedConnection>>();
  private readonly refused = new WeakSet<SharedConnection>();
  private open = 0;

  /** `cutOff` is called when a connection is closed in the middle of a request. */
  constructor(
    private readonly connectionsMax: number,
    private readonly cutOff?: (address: string, why: string) => void,
  ) {}

  /** Whether requests on this connection are answered with 503. */
  isRefused(connection: SharedConnection): boolean {
    return this.refused.has(connection);
  }

  add(connection: SharedConnection): void {
    const siblings = this.byAddress.get(connection.network) ?? new Set();
    this.byAddress.set(connection.network, siblings.add(connection));
    this.open++;
    if (this.open <= this.connectionsMax || this.makeRoom(connection, siblings)) return;
    if (this.open > this.connectionsMax + REFUSED_MAX) connection.close();
    else this.refused.add(connection);
  }

  /** The connection counts no more, and is not closed for another one. Must be called when a connection closes. */
  remove(connection: SharedConnection): void {
    const siblings = this.byAddress.get(connection.network);
    if (siblings?.delete(connection) !== true) return;
    this.open--;
    if (siblings.size === 0) this.byAddress.delete(connection.network);
  }

  /** Closes a connection in favour of `newcomer`. Returns false if none may be closed. */
  private makeRoom(newcomer: SharedConnection, siblings: ReadonlySet<SharedConnection>): boolean {
    let most = siblings;
    for (const others of this.byAddress.values()) if (others.size > most.size) most = others;
    for (const connection of most)
      if (connection !== newcomer && !connection.isBusy) {
        connection.close();
        return true;
      }
    const [oldest] = most;
    if (oldest === undefined || most.size <= 2 * siblings.size) return false;
    this.cutOff?.(oldest.network, `it has ${most.size} connections with requests under way, and others have few`);
    oldest.close();
    return true;
  }
}
