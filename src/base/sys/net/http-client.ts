/**
 * HTTP requests to servers that the operator configured, such as a KMS. Responses are read whole and limited in size
 * and time. Throws HttpClientError if the server cannot be reached; a response with any status is returned.
 */

import { access, constants, readFile } from "node:fs/promises";
import { OperatingError } from "#base/core/errors.ts";
import { messageOf } from "#base/core/message-of.ts";
import { Semaphore } from "#base/core/semaphore.ts";
import { openedPrivateKey } from "./private-key.ts";
import { proxyOptions } from "./proxy.ts";
import { type TrustStore, trustOptions } from "./trust-store.ts";

export interface HttpLimits {
  /** For the whole call. */
  readonly timeoutMs: number;
  /** Of a response's body. */
  readonly bytesMax: number;
  readonly redirect: "manual" | "follow";
}

const DEFAULT_LIMITS: HttpLimits = { timeoutMs: 10_000, bytesMax: 4 * 1024 * 1024, redirect: "manual" };
const CALLS_AT_ONCE = 256;

export class HttpClientError extends OperatingError<"Unreachable" | "AnswerTooLarge"> {}

export interface HttpResult {
  readonly status: number;
  readonly body: string;
}

export interface ClientFiles {
  /** Paths of PEM files, or null. */
  readonly certFile: string | null;
  readonly keyFile: string | null;
  /** Password of the key file if it is encrypted. */
  readonly keyPassword?: string | null;
  /** A file or directory of CA certificates, in addition to those of the TrustStore. */
  readonly caFile: string | null;
}

/** A client certificate and its key as PEM text. */
export interface ClientPair {
  readonly cert: string;
  readonly key: string;
}

interface HttpRequestOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | URLSearchParams;
}

export type HttpCall = (method: string, url: string, options?: HttpRequestOptions) => Promise<HttpResult>;

/** Calls without a client certificate. */
export function plainHttpCall(trust: TrustStore, limits = DEFAULT_LIMITS): HttpCall {
  return callWith(trust, {}, limits);
}

/**
 * Reads certificate and key once, and returns a call that uses them. `pair` replaces their files. Throws the system's
 * error if a file is unreadable, and PrivateKeyError if the key cannot be decrypted.
 */
export async function openHttpClient(
  files: ClientFiles,
  trust: TrustStore,
  pair: ClientPair | null = null,
): Promise<HttpCall> {
  const read = async (path: string | null): Promise<string | undefined> =>
    path === null ? undefined : await readFile(path, "utf8");
  const [cert, keyText] = await Promise.all([read(files.certFile), read(files.keyFile)]);
  if (files.caFile !== null) await access(files.caFile, constants.R_OK);

  const password = files.keyPassword ?? null;
  const key = keyText === undefined ? undefined : openedPrivateKey(keyText, password, "MINIO_KMS_KES_KEY_PASSWORD");
  const tls = {
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    ...(pair === null ? {} : { cert: pair.cert, key: pair.key }),
  };
  return callWith(files.caFile === null ? trust : trust.with(files.caFile), tls, DEFAULT_LIMITS);
}

function callWith(trust: TrustStore, tls: object, limits: HttpLimits): HttpCall {
  const slots = new Semaphore(CALLS_AT_ONCE);
  return async (method, url, options = {}) => {
    // The wait for a slot counts, so that a server that hangs cannot build up a backlog.
    const signal = AbortSignal.timeout(limits.timeoutMs);
    await slots.acquire(1);
    try {
      const { pem } = await trust.current();
      return await request(method, url, { ...options, signal }, { ...tls, ...trustOptions(pem) }, limits);
    } finally {
      slots.release(1);
    }
  };
}

async function request(
  method: string,
  url: string,
  options: HttpRequestOptions & { readonly signal: AbortSignal },
  tls: object,
  { bytesMax, redirect }: HttpLimits,
): Promise<HttpResult> {
  let response: Response;
  let body: string | null;
  try {
    response = await fetch(url, {
      method,
      headers: { ...options.headers },
      ...(options.body === undefined ? {} : { body: options.body }),
      redirect,
      signal: options.signal,
      tls,
      ...proxyOptions(url),
    });
    body = await boundedText(response, bytesMax);
  } catch (cause) {
    const reason = messageOf(cause);
    throw new HttpClientError("Unreachable", `${new URL(url).host} is unreachable: ${reason}`, {}, { cause });
  }

  if (body === null) throw tooLarge(url, bytesMax);
  return { status: response.status, body };
}

/** Reads a body as UTF-8. Returns null, and reads no further, as soon as it has more than `bytesMax`. */
async function boundedText({ body }: Response, bytesMax: number): Promise<string | null> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body ?? []) {
    bytes += piece.length;
    if (bytes > bytesMax) return null;
    pieces.push(piece);
  }
  return new TextDecoder().decode(Buffer.concat(pieces));
}

function tooLarge(url: string, bytesMax: number): HttpClientError {
  return new HttpClientError("AnswerTooLarge", `${new URL(url).host} returned more than ${bytesMax} bytes.`);
}
