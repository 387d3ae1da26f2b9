/**
 * ConnectionShares decides which connections are closed when the limit is exceeded. The address with the most
 * connections loses its oldest idle one. If it has none that is idle, it loses its oldest one, provided that it has
 * more than twice as many as the address of the new connection. Otherwise the new connection is refused.
 *
 * While a connection of a trusted proxy carries a request, it counts for the client that the proxy names.
 */

/** Connections beyond the limit that get a response (503) before they are closed. */
const REFUSED_MAX = 64;

export interface SharedConnection {
  /** The client's address, or its network if it has many. */
  readonly network: string;
  /** Whether it comes from a trusted proxy, so that only its requests say whose it is. */
  readonly isOfProxy?: boolean;
  /** Whether a request is under way. */
  readonly isBusy: boolean;
  close(): void;
}

export class ConnectionShares {
  /** Address → its connections, oldest first. */
  private readonly byAddress = new Map<string, Set<SharedConnection>>();
  /** The clients for which connections of proxies count now. */
  private readonly lentTo = new WeakMap<SharedConnection, string>();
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
    const siblings = this.file(connection);
    if (this.open <= this.connectionsMax || this.closeIdle(connection, siblings)) return;
    if (connection.isOfProxy !== true && this.closeBusy(siblings)) return;
    if (this.open > this.connectionsMax + REFUSED_MAX) connection.close();
    else this.refused.add(connection);
  }

  /** A request of this client begins on a connection of a proxy. One that was refused so far may be served now. */
  lend(connection: SharedConnection, client: string): void {
    if (!this.remove(connection)) return;
    this.lentTo.set(connection, client);
    const siblings = this.file(connection);
    if (this.refused.has(connection) && (this.open <= this.connectionsMax || this.closeBusy(siblings)))
      this.refused.delete(connection);
  }

  /** The request has ended, and the connection counts for its proxy again. */
  takeBack(connection: SharedConnection): void {
    if (!this.remove(connection)) return;
    this.lentTo.delete(connection);
    this.file(connection);
  }

  /**
   * The connection counts no more, and is not closed for another one. Must be called when a connection closes. Returns
   * whether it counted.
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

  /** Returns all connections of its address. */
  private file(connection: SharedConnection): ReadonlySet<SharedConnection> {
    const address = this.addressOf(connection);
    const siblings = this.byAddress.get(address) ?? new Set();
    this.byAddress.set(address, siblings.add(connection));
    this.open++;
    return siblings;
  }

  private most(siblings: ReadonlySet<SharedConnection>): ReadonlySet<SharedConnection> {
    let most = siblings;
    for (const others of this.byAddress.values()) if (others.size > most.size) most = others;
    return most;
  }

  /** Closes an idle connection in favour of `newcomer`. Returns false if none may be closed. */
  private closeIdle(newcomer: SharedConnection, siblings: ReadonlySet<SharedConnection>): boolean {
    const mayGo = (one: SharedConnection): boolean => one !== newcomer && !one.isBusy && !this.awaitsClient(one);
    const idle =
      this.most(siblings).values().find(mayGo) ??
      (newcomer.isOfProxy === true ? siblings.values().find(mayGo) : undefined);
    idle?.close();
    return idle !== undefined;
  }

  /** Such a connection has taken nobody's place. Closing it would let a flood through the proxy cut off its others. */
  private awaitsClient(connection: SharedConnection): boolean {
    return (
      connection.isOfProxy === true && this.refused.has(connection) && this.open <= this.connectionsMax + REFUSED_MAX
    );
  }

  /** Closes a connection in favour of the address that has `siblings`. Returns false if none may be closed. */
  private closeBusy(siblings: ReadonlySet<SharedConnection>): boolean {
    const most = this.most(siblings);
    const [oldest] = most;
    if (oldest === undefined || most.size <= 2 * siblings.size) return false;
    this.cutOff?.(
      this.addressOf(oldest),
      `it has ${most.size} connections with requests under way, and others have few`,
    );
    oldest.close();
    return true;
  }
}
