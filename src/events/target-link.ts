/** TargetLink owns the connection to one target: it connects on demand, applies timeouts, and tracks the status. */
import { messageOf } from "../core/message-of.ts";
import type { Clock } from "../sys/clock.ts";
import { type Connection, type Message, MessageRejected } from "../sys/targets/connection.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const SEND_TIMEOUT_MS = 30_000;
/** Concurrent requests to a target that takes one event per request. Their number grows with the backlog. */
const LANES = { min: 4, max: 32, eventsEach: 8 };

/** Aborting the signal closes the connection. */
export type Connector = (signal: AbortSignal, onBroken: (error: Error) => void) => Promise<Connection>;

/** Receives the result for the message at an index. A message without a result was not sent, or its fate is unknown. */
export type OnResult = (index: number, rejection: MessageRejected | null) => void;

export class TargetLink {
  private connection: Connection | null = null;
  private abort = new AbortController();

  constructor(
    private readonly connector: Connector,
    private readonly clock: Clock,
  ) {}

  /** Closes the connection, and fails the running call. The next call connects again. */
  close(reason = new Error("the connection was closed")): void {
    this.abort.abort(reason);
    this.abort = new AbortController();
    this.connection = null;
  }

  /** Throws the reason if the target cannot be reached. */
  async connect(): Promise<Connection> {
    this.connection ??= await this.within(CONNECT_TIMEOUT_MS, async (signal) => {
      const connection = await this.connector(signal, (error) => signal.aborted || this.close(error));
      signal.throwIfAborted();
      return connection;
    });
    return this.connection;
  }

  /** Sends messages, those of one key in order. Throws if the connection fails. */
  async send(messages: readonly Message[], onResult: OnResult): Promise<void> {
    const connection = await this.connect();
    await this.within(SEND_TIMEOUT_MS, async (signal, progress) => {
      const report: OnResult = (index, rejection) => {
        signal.throwIfAborted();
        progress();
        onResult(index, rejection);
      };
      const lanes = Math.min(LANES.max, Math.max(LANES.min, Math.ceil(messages.length / LANES.eventsEach)));
      if (connection.sendsSingly === true) return await sendSingly(connection, messages, lanes, report);
      const rejection = await rejectionOf(connection, messages);
      if (rejection === null || messages.length === 1) for (const index of messages.keys()) report(index, rejection);
      else await sendSingly(connection, messages, 1, report); // to find the message that is at fault
    });
  }

  /** Fails `work` and closes the connection after `timeoutMs` without progress, also if `work` never ends. */
  private async within<T>(
    timeoutMs: number,
    work: (signal: AbortSignal, progress: () => void) => Promise<T>,
  ): Promise<T> {
    const { clock } = this;
    const { signal } = this.abort;
    const aborted = Promise.withResolvers<never>();
    const onAbort = (): void => aborted.reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    let progressMs = clock.elapsedMs();
    const check = (): void => {
      const leftMs = progressMs + timeoutMs - clock.elapsedMs();
      if (leftMs > 0) cancel = clock.after(Math.ceil(leftMs), check);
      else this.close(new Error(`no response within ${timeoutMs / 1000} s`));
    };
    let cancel = clock.after(timeoutMs, check);
    try {
      return await Promise.race([work(signal, () => (progressMs = clock.elapsedMs())), aborted.promise]);
    } catch (error) {
      if (!signal.aborted) this.close();
      throw error;
    } finally {
      cancel();
      signal.removeEventListener("abort", onAbort);
    }
  }
}

async function rejectionOf(connection: Connection, messages: readonly Message[]): Promise<MessageRejected | null> {
  try {
    await connection.send(messages);
    return null;
  } catch (error) {
    if (error instanceof MessageRejected) return error;
    throw error;
  }
}

/** A rejection ends the messages of its key. One that blames the server also ends its lane, to spare that server. */
async function sendSingly(
  connection: Connection,
  messages: readonly Message[],
  lanes: number,
  report: OnResult,
): Promise<void> {
  const keys = Map.groupBy(messages.keys(), (index) => (messages[index] as Message).key);
  const groups = keys.values();
  const lane = async (): Promise<void> => {
    for (let next = groups.next(); next.done !== true; next = groups.next())
      for (const index of next.value) {
        const rejection = await rejectionOf(connection, [messages[index] as Message]);
        report(index, rejection);
        if (rejection?.isPermanent === false) return;
        if (rejection !== null) break;
      }
  };
  const running = Array.from({ length: Math.min(lanes, keys.size) }, lane);
  await Promise.allSettled(running); // aborting the other requests would send their events twice
  await Promise.all(running);
}

/** Describes a failure of a connection. Some have no message, such as those of a host with several addresses. */
export function reasonOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return reasonOf(error.errors[0]);
  return messageOf(error) || String((error as { readonly code?: unknown }).code ?? "the connection failed");
}
