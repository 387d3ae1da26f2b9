/**
 * ConnectionShares decides which connection to close when the limit is exceeded. The address with the most connections
 * loses its oldest idle one. If it has no idle one, it loses its oldest, provided that it has more than twice as many
 * connections as the new connection's address. Otherwise the new connection is refused.
 *
 * While a trusted proxy's connection carries a request, it is accounted to the forwarded client.
 */

/** Connections beyond the limit that get a response (503) before they are closed. */
const REFUSED_MAX = 64;

export interface SharedConnection {
  /** The client's address, or its network if it has many. */
  readonly network: string;
  /** Whether it comes from a trusted proxy, in which case the client is known only per request. */
  readonly isOfProxy?: boolean;
  /** Whether a request is in flight. */
  readonly isBusy: boolean;
  close(): void;
}

export class ConnectionShares {
  /** Address → its connections, oldest first. */
  private readonly byAddress = new Map<string, Set<SharedConnection>>();
  /** Proxy connection → the client to which it is currently accounted. */
  private readonly lentTo = new WeakMap<SharedConnection, string>();
  private readonly refused = new WeakSet<SharedConnection>();
  private open = 0;

  /**
   * Creates a limit of `connectionsMax` connections, which all client addresses share. `cutOff` is called when a
   * connection is closed in the middle of a request.
   */
  constructor(
    private readonly connectionsMax: number,
    private readonly cutOff?: (address: string, why: string) => void,
  ) {}

  /** Whether requests on this connection get 503. */
  isRefused(connection: SharedConnection): boolean {
    return this.refused.has(connection);
  }

  add(connection: SharedConnection): void {
    const siblings = this.count(connection);
    if (this.open <= this.connectionsMax || this.closeIdle(connection, siblings)) return;
    if (connection.isOfProxy !== true && this.closeBusy(siblings)) return;

    if (this.open > this.connectionsMax + REFUSED_MAX) connection.close();
    else this.refused.add(connection);
  }

  /**
   * Accounts a proxy's connection to `client` for one request. A connection that was refused so far may now be served.
   */
  lend(connection: SharedConnection, client: string): void {
    if (!this.remove(connection)) return;

    this.lentTo.set(connection, client);
    const siblings = this.count(connection);
    if (!this.refused.has(connection)) return;

    if (this.open <= this.connectionsMax || this.closeBusy(siblings)) this.refused.delete(connection);
  }

  /** Counts a connection for its proxy again, after its request has ended. */
  reclaim(connection: SharedConnection): void {
    if (!this.remove(connection)) return;

    this.lentTo.delete(connection);
    this.count(connection);
  }

  /**
   * Stops counting the connection, which exempts it from eviction. Must be called when a connection closes. Returns
   * whether it was counted.
   */
  remove(connection: SharedConnection): boolean {
    const address = this.addressOf(connection);
    const siblings = this.byAddress.get(address);
    if (siblings?.delete(connection) !== true) return false;

    this.open--;
    if (siblings.size === 0) this.byAddress.delete(address);
    return true;
  }

  private addressOf(connection: SharedConnection): string {
    return this.lentTo.get(connection) ?? connection.network;
  }

  /** Adds the connection, and returns all connections of its address. */
  private count(connection: SharedConnection): ReadonlySet<SharedConnection> {
    const address = this.addressOf(connection);
    const siblings = this.byAddress.get(address) ?? new Set();
    this.byAddress.set(address, siblings.add(connection));
    this.open++;
    return siblings;
  }

  /** The connections of the address that has the most. `siblings` win a tie. */
  private largestShare(siblings: ReadonlySet<SharedConnection>): ReadonlySet<SharedConnection> {
    let largest = siblings;
    for (const others of this.byAddress.values()) if (others.size > largest.size) largest = others;
    return largest;
  }

  /** Closes an idle connection in favour of `newcomer`. Returns false if none may be closed. */
  private closeIdle(newcomer: SharedConnection, siblings: ReadonlySet<SharedConnection>): boolean {
    const mayGo = (one: SharedConnection): boolean => one !== newcomer && !one.isBusy && !this.awaitsClient(one);
    let idle = this.largestShare(siblings).values().find(mayGo);
    if (newcomer.isOfProxy === true) idle ??= siblings.values().find(mayGo);

    idle?.close();
    return idle !== undefined;
  }

  /**
   * Whether a proxy's connection above the limit may stay open until its client is known. Such a connection has
   * displaced no other. Closing it would let one client's flood through the proxy cut off the proxy's other clients.
   */
  private awaitsClient(connection: SharedConnection): boolean {
    return (
      connection.isOfProxy === true && this.refused.has(connection) && this.open <= this.connectionsMax + REFUSED_MAX
    );
  }

  /** Closes a connection in favour of the address that has `siblings`. Returns false if none may be closed. */
  private closeBusy(siblings: ReadonlySet<SharedConnection>): boolean {
    const most = this.largestShare(siblings);
    const [oldest] = most;
    if (oldest === undefined || most.size <= 2 * siblings.size) return false;

    this.cutOff?.(this.addressOf(oldest), `it has ${most.size} busy connections, far more than other clients`);
    oldest.close();
    return true;
  }
}
