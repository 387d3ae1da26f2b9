/**
 * SftpAdmission shares the SFTP process among its clients: by network before the login, by user after it (ADR 0040).
 * Strangers never displace a connection that has logged in.
 */
import { ClientQueue } from "#base/core/client-queue.ts";
import { ConnectionShares, type SharedConnection } from "#base/core/connection-shares.ts";
import type { Clock } from "#base/sys/clock.ts";

export const SFTP_LIMITS = {
  /** Connections that have not logged in yet. */
  pending: 128,
  loggedIn: 256,
  /** Between the starts of two key exchanges. Each takes a few milliseconds of the thread that all sessions share. */
  handshakeGapMs: 20,
} as const;

export interface Applicant {
  readonly network: string;
  /** Begins the key exchange. */
  start(): void;
  disconnect(): void;
}

export class SftpAdmission {
  private readonly byNetwork = new ConnectionShares(SFTP_LIMITS.pending);
  private readonly byUser = new ConnectionShares(SFTP_LIMITS.loggedIn);
  /** The oldest first. */
  private readonly pending = new Map<Applicant, SharedConnection>();
  private readonly loggedIn = new Map<Applicant, SharedConnection>();
  private readonly handshakes = new ClientQueue<Applicant>();
  private isInGap = false;

  constructor(private readonly clock: Pick<Clock, "after">) {}

  /** Takes a new connection. Above the limit, the network with the most loses its oldest. */
  add(applicant: Applicant): void {
    const entry = this.entryOf(applicant, applicant.network, false);
    this.pending.set(applicant, entry);
    this.byNetwork.add(entry);
    // Every network has one. They must not keep a newcomer out until their logins time out.
    if (this.byNetwork.isRefused(entry)) this.pending.values().next().value?.close();

    this.handshakes.add(applicant, { user: applicant.network, address: "" });
    if (!this.isInGap) this.startNext();
  }

  /**
   * Returns whether the connection may stay. Above the limit it takes the place of the oldest one of the user with the
   * most, if that user has more than twice as many.
   */
  logIn(applicant: Applicant, user: string): boolean {
    if (!this.pending.has(applicant)) return false;
    this.remove(applicant);

    const entry = this.entryOf(applicant, user, true);
    this.loggedIn.set(applicant, entry);
    this.byUser.add(entry);
    if (!this.byUser.isRefused(entry)) return true;

    this.remove(applicant);
    return false;
  }

  /** Frees the place of a connection. Must be called when the connection closes. */
  remove(applicant: Applicant): void {
    const pending = this.pending.get(applicant);
    if (pending !== undefined) this.byNetwork.remove(pending);
    this.pending.delete(applicant);

    const loggedIn = this.loggedIn.get(applicant);
    if (loggedIn !== undefined) this.byUser.remove(loggedIn);
    this.loggedIn.delete(applicant);
  }

  private entryOf(applicant: Applicant, owner: string, isBusy: boolean): SharedConnection {
    const close = (): void => {
      this.remove(applicant);
      applicant.disconnect();
    };
    return { network: owner, isBusy, close };
  }

  /** Starts the next waiting handshake. Networks take turns. */
  private startNext(): void {
    let next = this.handshakes.take(() => "now");
    while (next !== undefined && !this.pending.has(next)) next = this.handshakes.take(() => "now");

    this.isInGap = next !== undefined;
    if (next === undefined) return;
    this.clock.after(SFTP_LIMITS.handshakeGapMs, () => this.startNext());
    next.start();
  }
}
