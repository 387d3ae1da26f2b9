/** TargetConnector owns the connections to one target: it connects on demand, and applies the timeouts. */
import { messageOf } from "#base/core/message-of.ts";
import type { Clock } from "../clock.ts";
import { MessageRejected } from "./connection.ts";

/** An open connection. It never retries or times out by itself. */
export interface Channel<E> {
  /** Entries in one request. */
  readonly batchMax: number;
  /** Requests at once. */
  readonly requestsMax: number;
  /** Resolves when the target has acknowledged all entries. Throws MessageRejected, or any error of the connection. */
  send(entries: readonly E[]): Promise<unknown>;
}

/** Aborting the signal closes the connection. `onBroken` fails its running calls. */
export type Connector<E> = (signal: AbortSignal, onBroken: (error: Error) => void) => Promise<Channel<E>>;

export interface Timeouts {
  readonly connectMs: number;
  readonly sendMs: number;
}

interface Session<E> {
  readonly abort: AbortController;
  /** Null while it connects. */
  channel: Channel<E> | null;
  /** Each fails a running call. */
  readonly calls: Set<(reason: unknown) => void>;
}

export class TargetConnector<E> {
  private current: Session<E> | null = null;
  /** The current session, and those that have had an error and still have running calls. */
  private readonly sessions = new Set<Session<E>>();

  constructor(
    private readonly connector: Connector<E>,
    private readonly clock: Pick<Clock, "after">,
    private readonly timeouts: Timeouts,
  ) {}

  /** The open channel. Null until `connect` has succeeded, and again after an error other than a rejection. */
  get channel(): Channel<E> | null {
    return this.current?.channel ?? null;
  }

  /** Opens a channel to the target. Throws the reason if the target cannot be reached. Calls must not overlap. */
  async connect(): Promise<void> {
    const session: Session<E> = { abort: new AbortController(), channel: null, calls: new Set() };
    this.current = session;
    this.sessions.add(session);

    try {
      const connect = () => this.connector(session.abort.signal, (error) => this.end(session, error));
      session.channel = await this.call(session, this.timeouts.connectMs, connect);
    } catch (error) {
      this.end(session, error);
      throw error;
    }
  }

  /** Sends entries over the open channel. Throws like `Channel.send`, on a timeout, and if there is no channel. */
  async send(entries: readonly E[]): Promise<void> {
    const { current: session, channel } = this;
    if (session === null || channel === null) throw new Error("the connection was closed");

    try {
      await this.call(session, this.timeouts.sendMs, () => channel.send(entries));
    } catch (error) {
      if (!(error instanceof MessageRejected) && this.current === session) this.current = null;
      throw error;
    } finally {
      // Not earlier: aborting the other requests would send their entries twice.
      if (this.current !== session && session.calls.size === 0) this.end(session, new Error("it has had an error"));
    }
  }

  /** Closes all connections, and fails the running calls. */
  close(): void {
    for (const session of this.sessions) this.end(session, new Error("the connection was closed"));
  }

  private end(session: Session<E>, reason: unknown): void {
    if (!this.sessions.delete(session)) return;
    if (this.current === session) this.current = null;

    for (const fail of session.calls) fail(reason);
    session.abort.abort(reason);
  }

  /** Runs `work` with a timeout, because some libraries leave a promise pending when their server dies. */
  private async call<T>(session: Session<E>, timeoutMs: number, work: () => Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const cancel = this.clock.after(timeoutMs, () => reject(new Error(`no response within ${timeoutMs / 1000} s`)));
    session.calls.add(reject);
    Promise.try(work).then(resolve, reject);

    try {
      return await promise;
    } finally {
      cancel();
      session.calls.delete(reject);
    }
  }
}

/** Describes a failure of a connection. Some have no message, such as those of a host with several addresses. */
export function reasonOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return reasonOf(error.errors[0]);
  return messageOf(error) || String((error as { readonly code?: unknown }).code ?? "the connection failed");
}
