/**
 * Transport carries one streaming HTTP request to another server. `remote/` sends everything through it, so tests and
 * the simulator can connect deployments without sockets.
 *
 * Header names are lower case. Header values have one character for each byte (Latin-1), as in the server.
 */
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import { proxyOptions } from "./proxy.ts";
import { type TrustStore, trustOptions } from "./trust-store.ts";

/** What `fetch` holds in memory of a response that is not being read. Measured. */
export const RESPONSE_BUFFER_BYTES = 2 * 1024 * 1024;

export interface StreamedBody {
  /** The exact number of bytes that `writeTo` writes. */
  readonly length: number;
  /** Writes the body to `sink`, and is called at most once. The sink rejects when the request has ended early. */
  writeTo(sink: ByteSink): Promise<void>;
}

export interface TransportRequest {
  readonly method: string;
  /** Such as `https://host:9000`. */
  readonly origin: string;
  /** Percent-encoded path and query. */
  readonly target: string;
  /** With `host`, without `content-length`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | StreamedBody | null;
  /** Aborting it rejects the request or the next read of the response, and frees the connection. */
  readonly signal: AbortSignal;
}

export interface TransportResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  /** As sent: a Content-Encoding is not undone. Throws if the connection breaks. */
  readonly body: ByteSource;
}

/** Resolves with the response's head, whatever its status, once `writeTo` has ended. Follows no redirects. */
export type Transport = (request: TransportRequest) => Promise<TransportResponse>;

/**
 * The transport over sockets. Connections are kept alive, and TLS trusts the CAs of `trust`. "own port" is only for an
 * address on which this server listens: such a connection stays on the machine, and the certificate has other names.
 * "insecure" is for a user who asks for it.
 */
export function fetchTransport(trust: TrustStore | "own port" | "insecure"): Transport {
  const tls = async () =>
    typeof trust === "string" ? { rejectUnauthorized: false } : trustOptions((await trust.current()).pem);

  return async ({ method, origin, target, headers, body, signal }) => {
    const options = {
      method,
      signal,
      redirect: "manual",
      decompress: false,
      // The caller has a deadline without progress. Bun's own would end a response that is quiet on purpose.
      timeout: false,
      ...(origin.startsWith("https:") ? { tls: await tls() } : {}),
      // A request to the server's own port can carry the gateway token, which a proxy must never see.
      ...(trust === "own port" ? { proxy: false as const } : proxyOptions(origin)),
    } as const;

    if (body === null || body instanceof Uint8Array) {
      return responseOf(await fetch(origin + target, { ...options, headers, body }));
    }

    await using upload = uploadOf(body, signal);
    const withLength = { ...headers, "content-length": String(body.length) };
    return responseOf(await fetch(origin + target, { ...options, headers: withLength, body: upload.stream }));
  };
}

/**
 * Turns a body into a direct stream for `fetch`. A direct stream copies each block into the connection's buffer at
 * once, so the writer can reuse it. An ordinary stream would need a copy of its own, which is garbage a moment later.
 * Disposing ends the writer and waits for it.
 */
function uploadOf(body: StreamedBody, signal: AbortSignal): AsyncDisposable & { readonly stream: ReadableStream } {
  const ended = Promise.withResolvers<void>();
  let isEnded = false;
  let writing: Promise<void> | undefined;

  const pull = async (controller: ReadableStreamDirectController): Promise<void> => {
    const send = async (bytes: Uint8Array): Promise<void> => {
      await controller.write(bytes);
      await controller.flush(true);
    };
    const write = async (bytes: Uint8Array): Promise<void> => {
      // After the request has ended, the controller accepts and discards any number of bytes.
      if (!isEnded) await Promise.race([send(bytes), ended.promise]);
      signal.throwIfAborted();
      if (isEnded) throw new Error("the request has ended");
    };

    if (isEnded) return;
    writing = body.writeTo({ write });
    try {
      await writing;
    } catch (error) {
      if (!isEnded) throw error;
    }
    if (!isEnded) await controller.end();
  };

  return {
    stream: new ReadableStream({ type: "direct", pull }),
    async [Symbol.asyncDispose]() {
      isEnded = true;
      ended.resolve();
      await Promise.allSettled([writing]);
    },
  };
}

function responseOf(response: Response): TransportResponse {
  let reader: { read(): Promise<{ value?: Uint8Array | undefined }> } | undefined;
  const next = async (): Promise<Uint8Array | null> => {
    reader ??= response.body?.getReader();
    return (await reader?.read())?.value ?? null;
  };
  return { status: response.status, headers: new Map(response.headers), body: { next } };
}
