/**
 * TargetConnection is the interface to one event target: a webhook, a message broker or a database. A connection never
 * reconnects, queues or times out by itself. After an error or a timeout its owner closes it and opens a new one.
 */
import { readFile } from "node:fs/promises";
import { type TrustOptions, type TrustStore, trustOptions } from "../net/trust-store.ts";

export interface Message {
  /** Such as `s3:ObjectCreated:Put`. */
  readonly eventName: string;
  readonly bucket: string;
  /** `bucket/key`, not encoded. */
  readonly key: string;
  /** RFC 3339. */
  readonly time: string;
  /** The event record as JSON. */
  readonly record: string;
  /** Whether a target with `format=namespace` removes the key. */
  readonly isRemoval: boolean;
}

export interface TargetConnection {
  /** True if every message is a request of its own. `send` then gets one message, and is called concurrently. */
  readonly sendsSingly?: boolean;
  /** Resolves when the target has acknowledged all messages. Throws MessageRejected, or any error of the connection. */
  send(messages: readonly Message[]): Promise<unknown>;
}

/** The target is reachable, and has rejected a message. */
export class MessageRejected extends Error {
  /**
   * Describes why a target has rejected a message. `isPermanent`: the message itself is at fault, for example by its
   * size. `isOverload`: the target asks for fewer requests.
   */
  constructor(
    message: string,
    readonly isPermanent: boolean,
    readonly isOverload = false,
  ) {
    super(message);
  }
}

export interface ConnectOptions {
  /** Returns the value of a key of the target's sub-system; "" if it has none. */
  readonly setting: (key: string) => string;
  readonly trust: TrustStore;
  /** Aborting it closes the connection, also while it is being opened. */
  readonly signal: AbortSignal;
  /** Reports a broken connection, which fails the running call: some libraries would leave it pending. */
  readonly onBroken: (error: Error) => void;
  /** HighwayHash-256 with MinIO's key. */
  readonly hash: (data: Uint8Array) => Uint8Array;
}

/** Connects, authenticates, and creates the table, index or exchange. Error messages contain no secrets. */
export type Connect = (options: ConnectOptions) => Promise<TargetConnection>;

/** The body that webhooks and brokers receive. */
export function envelopeOf({ eventName, key, record }: Message): string {
  return `{"EventName":"${eventName}","Key":${JSON.stringify(key)},"Records":[${record}]}`;
}

/** The value that databases store. */
export function recordsOf({ record }: Message): string {
  return `{"Records":[${record}]}`;
}

/** Runs `close` when the signal is aborted, or now if it already is. Errors of a broken connection are ignored. */
export function closeOnAbort(signal: AbortSignal, close: () => unknown): void {
  const run = (): unknown => Promise.try(close).catch(ignoreError);
  if (signal.aborted) run();
  else signal.addEventListener("abort", run, { once: true });
}

/**
 * Ignores an "error" event. An "error" event without a listener would end the process. The same error also rejects the
 * pending call.
 */
export function ignoreError(): void {}

/** Splits `host:port` or `[address]:port`. */
export function splitAddress(address: string, defaultPort: number): { host: string; port: number } {
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:]*))(?::(\d+))?$/.exec(address) ?? [];
  return { host: (bracketed ?? plain) || "localhost", port: port === undefined ? defaultPort : Number(port) };
}

/** Returns the URL without credentials, and the credentials as an Authorization header or "". */
export function splitCredentials(text: string): { url: URL; authorization: string } {
  const url = new URL(text);
  const pair = `${decodeURIComponent(url.username)}:${decodeURIComponent(url.password)}`;
  url.username = "";
  url.password = "";
  return { url, authorization: pair === ":" ? "" : `Basic ${Buffer.from(pair).toString("base64")}` };
}

export interface TlsOptions extends TrustOptions {
  readonly cert?: string;
  readonly key?: string;
  readonly rejectUnauthorized: boolean;
}

/** `ca`, `cert` and `key` are paths of PEM files. `ca` is trusted besides the trust store. */
interface TlsFiles {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly skipVerify?: boolean;
}

/**
 * Returns the options for a TLS client. Throws if a file is unreadable, or if only one of the client certificate and
 * its key is set.
 */
export async function tlsOptions(trust: TrustStore, files: TlsFiles): Promise<TlsOptions> {
  const { ca = "", cert = "", key = "", skipVerify = false } = files;
  if ((cert === "") !== (key === "")) throw new Error("a client certificate and its key must be set together");

  const { pem } = await trust.current();
  return {
    ...trustOptions(ca === "" ? pem : `${pem}\n${await readFile(ca, "latin1")}`),
    ...(cert === "" ? {} : { cert: await readFile(cert, "latin1"), key: await readFile(key, "latin1") }),
    rejectUnauthorized: !skipVerify,
  };
}
