/**
 * RemoteClient sends signed requests to one S3 server, with streaming bodies in both directions (ADR 0084). It makes
 * one attempt: callers know whether a request may be repeated, and when.
 *
 * Header names are lower case. Header values have one character for each byte (Latin-1); see `headerValue`.
 */
import { assert } from "#base/core/assert.ts";
import { FormatError } from "#base/core/format-error.ts";
import { textOf, type XmlElement } from "#base/core/formats/xml.ts";
import { readXml, readXmlInPieces } from "#base/core/formats/xml-reader.ts";
import { Pace } from "#base/core/pace.ts";
import {
  canonicalQuery,
  canonicalRequestAt,
  EMPTY_SHA256,
  encodeS3,
  type Scope,
  scopeText,
  sha256Hex,
  signCanonical,
  signingKey,
  UNSIGNED_PAYLOAD,
} from "#base/core/sigv4.ts";
import type { ByteSink, ByteSource } from "#base/core/streams/byte-stream.ts";
import { readWhole } from "#base/core/streams/read-whole.ts";
import type { Clock } from "#base/sys/clock.ts";
import { connectionFailureOf } from "#base/sys/net/connection-failure.ts";
import type { StreamedBody, Transport, TransportResponse } from "#base/sys/net/transport.ts";
import { RemoteError } from "./errors.ts";

const TIMEOUT_MS = 60_000;
/** A streamed body up to this size is collected first: a stream costs more than the copy. */
const COLLECTED_BYTES_MAX = 256 * 1024;
/** For listings and the admin API. */
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;
/** For all other responses, of which a sender awaits dozens at once. It fits 1,000 parts with their checksums. */
const SHORT_RESPONSE_BYTES_MAX = 1024 * 1024;
/** Version ids, upload ids and ETags are kept in memory for each part, and stored in xl.meta. */
const ID_LENGTH_MAX = 1024;
const ERROR_BYTES_MAX = 64 * 1024;
const ERROR_MESSAGE_MAX = 300;
const DOT_SEGMENT = /(?:^|\/)\.\.?(?:\/|$)/;
const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;

export interface Credentials {
  readonly accessKey: string;
  readonly secretKey: string;
  /** Empty unless the credentials are temporary. */
  readonly sessionToken: string;
}

export interface RemoteEndpoint {
  /** Such as `https://host:9000`. Buckets are addressed by path. */
  readonly origin: string;
  /** Empty means us-east-1. */
  readonly region: string;
  /** Requests without an access key are not signed. */
  readonly credentials: Credentials;
}

export interface RemoteDeps {
  readonly transport: Transport;
  readonly clock: Clock;
}

/** A bucket or an object, or a path outside of S3 such as that of the admin API. */
type Resource = { readonly bucket: string; readonly key?: string } | { readonly path: string };

export type RemoteRequest = Resource & {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Parameters that are undefined are left out, and a list repeats its parameter. */
  readonly query?: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Bytes are covered by the signature. A streamed body is not: protect it by Content-MD5 or a checksum. */
  readonly body?: Uint8Array | StreamedBody | undefined;
  /** Aborting it rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** How long the server may make no progress. Default: 60 s. */
  readonly timeoutMs?: number | undefined;
};

/** What a typed call leaves to its caller. */
export type CallOptions = Pick<RemoteRequest, "headers" | "signal" | "timeoutMs">;

/** Read the body to its end or dispose of the response, or its connection stays open. */
export interface StreamedResponse extends TransportResponse, Disposable {}

export interface WholeResponse {
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Buffer;
}

export class RemoteClient {
  readonly host: string;
  readonly clock: Clock;
  // A private field of the language, so that logging or inspecting a client cannot show the secret.
  readonly #endpoint: RemoteEndpoint;
  #signer: { readonly scope: Scope; readonly key: Buffer } | null = null;
  private readonly origin: string;
  private readonly transport: Transport;

  /** Creates a client for one server, without connecting. Throws RemoteError Unsendable if the origin is not a URL. */
  constructor(
    endpoint: RemoteEndpoint,
    deps: RemoteDeps,
    private readonly commonHeaders: Readonly<Record<string, string>> = {},
  ) {
    const url = URL.parse(endpoint.origin);
    if (url === null || !/^https?:$/.test(url.protocol)) {
      throw new RemoteError("Unsendable", "the endpoint is not an http or https URL");
    }

    this.host = url.host;
    this.origin = url.origin;
    this.#endpoint = endpoint;
    this.clock = deps.clock;
    this.transport = deps.transport;
  }

  /** Returns a client for the same server that signs for another region. */
  inRegion(region: string): RemoteClient {
    const deps = { transport: this.transport, clock: this.clock };
    return new RemoteClient({ ...this.#endpoint, region }, deps, this.commonHeaders);
  }

  /** Returns a client for the same server that adds these headers to every request. */
  withHeaders(headers: Readonly<Record<string, string>>): RemoteClient {
    const deps = { transport: this.transport, clock: this.clock };
    return new RemoteClient(this.#endpoint, deps, { ...this.commonHeaders, ...headers });
  }

  /**
   * Sends a request and returns a 2xx response with its body unread. Throws RemoteError, also while the body is read.
   * An error of the request body's `writeTo` is rethrown unchanged, and the server then never has the whole body.
   */
  async send(request: RemoteRequest): Promise<StreamedResponse> {
    const { method } = request;
    const path = pathOf(request);
    const query = pairsOf(request);

    const given = request.body ?? null;
    const isSmall = given !== null && !(given instanceof Uint8Array) && given.length <= COLLECTED_BYTES_MAX;
    const body = isSmall ? await collect(given) : given;

    const payloadHash = payloadHashOf(given);
    const headers = this.sign({ method, path: path.signed, query, payloadHash }, request.headers ?? {});
    const target = query.length === 0 ? path.sent : `${path.sent}?${canonicalQuery(query)}`;

    const attempt = new Attempt(this, request);
    const watched = body === null || body instanceof Uint8Array ? body : attempt.watchBody(body);
    const { origin } = this;
    const { signal } = attempt;
    const head = await attempt.wait(() => this.transport({ method, origin, target, headers, body: watched, signal }));

    const response = attempt.watchResponse(head);
    const hasLongId = ["etag", "x-amz-version-id"].some((name) => isLongId(response.headers.get(name)));
    if (response.status >= 200 && response.status < 300 && !hasLongId) return response;

    using refusal = response;
    if (hasLongId) throw this.longId();
    throw this.refused(refusal, (await readWhole(refusal.body, ERROR_BYTES_MAX)) ?? Buffer.alloc(0));
  }

  /**
   * Sends a request and reads the whole response. Throws like `send`, and RemoteError BadResponse if the body exceeds
   * `bytesMax`.
   */
  async call(request: RemoteRequest, bytesMax = responseBytesMax(request)): Promise<WholeResponse> {
    using response = await this.send(request);
    const body = await readWhole(response.body, bytesMax);
    if (body === null) throw new RemoteError("BadResponse", `${this.host} sent more than ${bytesMax} bytes`);
    return { status: response.status, headers: response.headers, body };
  }

  /**
   * Sends a request and parses the response as an XML document with this root. Throws like `call`. Also throws
   * RemoteError Refused for an error document in a successful response, and BadResponse for any other body.
   */
  async callXml(request: RemoteRequest, root: string | RegExp): Promise<WholeResponse & { readonly xml: XmlElement }> {
    const response = await this.call(request);
    const xml = await longDocumentIn(response.body, new Pace(this.clock));
    if (xml !== null && (typeof root === "string" ? xml.name === root : root.test(xml.name))) {
      if (isLongId(textOf(xml, "UploadId"))) throw this.longId();
      return { ...response, xml };
    }

    // CopyObject and CompleteMultipartUpload report a late failure in the body of a 200.
    const code = errorIn(response.body).code;
    if (code === "") throw new RemoteError("BadResponse", `${this.host} did not send a ${root} document`);
    throw this.refused({ status: statusOfLateError(code), headers: response.headers }, response.body);
  }

  private longId(): RemoteError {
    return new RemoteError("BadResponse", `${this.host} sent an id of more than ${ID_LENGTH_MAX} characters`);
  }

  private refused({ status, headers }: Omit<TransportResponse, "body">, body: Buffer): RemoteError {
    const error = errorIn(body);
    // The response to a HEAD has no body. MinIO and sherd repeat its content in headers.
    const s3Code = printable(error.code || (headers.get("x-minio-error-code") ?? ""));
    const reason = printable(error.message || (headers.get("x-minio-error-desc") ?? ""));
    const message = `${this.host} responded ${status}${s3Code && ` ${s3Code}`}${reason && `: ${reason}`}`;
    return new RemoteError("Refused", message, { refusal: { status, s3Code, headers } });
  }

  private sign(
    request: { method: string; path: string; query: [string, string][]; payloadHash: string },
    given: Readonly<Record<string, string>>,
  ): Record<string, string> {
    const { accessKey, secretKey, sessionToken } = this.#endpoint.credentials;
    const date = `${new Date(this.clock.nowMs()).toISOString().slice(0, 19).replace(/[-:]/g, "")}Z`;
    const day = date.slice(0, 8);

    if (this.#signer?.scope.day !== day) {
      const scope = { accessKey, day, region: this.#endpoint.region || "us-east-1", service: "s3" };
      this.#signer = { scope, key: signingKey(scope, secretKey) };
    }
    const { scope, key } = this.#signer;

    const headers = new Map(Object.entries({ ...this.commonHeaders, ...given }));
    headers.set("host", this.host).set("x-amz-date", date).set("x-amz-content-sha256", request.payloadHash);
    if (sessionToken !== "") headers.set("x-amz-security-token", sessionToken);
    for (const [name, value] of headers) {
      if (!HEADER_NAME.test(name) || !HEADER_VALUE.test(value)) {
        throw new RemoteError("Unsendable", `the header ${JSON.stringify(name)} has characters that HTTP cannot carry`);
      }
    }

    if (accessKey === "") return Object.fromEntries(headers);

    const signedHeaders = [...headers.keys()].sort();
    const canonical = canonicalRequestAt(request.path, { ...request, headers, signedHeaders });
    const authorization =
      `AWS4-HMAC-SHA256 Credential=${headerValue(accessKey)}/${scopeText(scope)}, ` +
      `SignedHeaders=${signedHeaders.join(";")}, Signature=${signCanonical(canonical, scope, date, key)}`;
    return { ...Object.fromEntries(headers), authorization };
  }
}

/** Converts text to a header value: its UTF-8 bytes, one character each. */
export function headerValue(text: string): string {
  return Buffer.byteLength(text) === text.length ? text : Buffer.from(text, "utf8").toString("latin1");
}

/** The abort signal and the deadline of one request. The deadline runs only while the server is waited for. */
class Attempt {
  private readonly controller = new AbortController();
  readonly signal = this.controller.signal;
  private cancelTimer: (() => void) | null = null;
  private isOver = false;
  private readonly onAbort = (): void => this.controller.abort(this.request.signal?.reason);

  constructor(
    private readonly client: RemoteClient,
    private readonly request: RemoteRequest,
  ) {
    request.signal?.throwIfAborted();
    request.signal?.addEventListener("abort", this.onAbort);
  }

  async wait<T>(step: () => Promise<T>): Promise<T> {
    this.startTimer();
    try {
      return await step();
    } catch (cause) {
      const error: unknown = this.signal.aborted ? this.signal.reason : this.unreachable(cause);
      this.end(true);
      throw error;
    } finally {
      this.stopTimer();
    }
  }

  /** Wraps a connection failure in a RemoteError, unless the transport has done so already. */
  private unreachable(cause: unknown): RemoteError {
    if (cause instanceof RemoteError) return cause;
    const { text } = connectionFailureOf(cause);
    return new RemoteError("Unreachable", `cannot reach ${this.client.host}: ${text}`, { cause });
  }

  watchBody(body: StreamedBody): StreamedBody {
    const writeTo = async (sink: ByteSink): Promise<void> => {
      let left = body.length;
      let lastByte = new Uint8Array(0);
      let isSinkClosed = false;
      const write = async (bytes: Uint8Array): Promise<void> => {
        if (bytes.length === 0) return;

        left -= bytes.length;
        if (left < 0) throw wrongLength(body);
        // The last byte is held back: a writer that finds its data damaged at the end must not have completed the body.
        if (left === 0) lastByte = Uint8Array.from(bytes.subarray(-1));
        const block = left === 0 ? bytes.subarray(0, -1) : bytes;

        this.startTimer();
        isSinkClosed = true;
        if (block.length > 0) await sink.write(block);
        isSinkClosed = false;
        this.stopTimer();
      };

      this.stopTimer();
      try {
        await body.writeTo({ write });
        if (left !== 0) throw wrongLength(body);
      } catch (error) {
        // After an early response the sink rejects, and that response is the result.
        if (!isSinkClosed) this.controller.abort(error);
        throw error;
      }

      this.startTimer();
      await sink.write(lastByte);
    };

    return { length: body.length, writeTo };
  }

  watchResponse({ status, headers, body }: TransportResponse): StreamedResponse {
    const isEmpty = this.request.method === "HEAD" || status === 204 || headers.get("content-length") === "0";
    if (isEmpty) this.end(false);

    const next: ByteSource["next"] = async () => {
      if (isEmpty) return null;
      const bytes = await this.wait(() => body.next());
      if (bytes === null) this.end(false);
      return bytes;
    };

    return { status, headers, body: { next }, [Symbol.dispose]: () => this.end(true) };
  }

  private end(abort: boolean): void {
    if (this.isOver) return;

    this.isOver = true;
    this.stopTimer();
    this.request.signal?.removeEventListener("abort", this.onAbort);
    if (abort) this.controller.abort(new RemoteError("Unreachable", `the request to ${this.client.host} was closed`));
  }

  private startTimer(): void {
    this.stopTimer();
    if (this.isOver) return;

    const ms = this.request.timeoutMs ?? TIMEOUT_MS;
    this.cancelTimer = this.client.clock.after(ms, () =>
      this.controller.abort(new RemoteError("Timeout", `${this.client.host} made no progress for ${ms / 1000} s`)),
    );
  }

  private stopTimer(): void {
    this.cancelTimer?.();
    this.cancelTimer = null;
  }
}

function pairsOf({ query = {} }: RemoteRequest): [string, string][] {
  const pairs: [string, string][] = [];
  for (const [name, value] of Object.entries(query)) {
    if (typeof value === "string") pairs.push([name, value]);
    else for (const one of value ?? []) pairs.push([name, one]);
  }
  return pairs;
}

function payloadHashOf(body: Uint8Array | StreamedBody | null): string {
  if (body === null) return EMPTY_SHA256;
  return body instanceof Uint8Array ? sha256Hex(body) : UNSIGNED_PAYLOAD;
}

async function collect(body: StreamedBody): Promise<Uint8Array> {
  const whole = Buffer.allocUnsafe(body.length);
  let length = 0;

  await body.writeTo({
    write(bytes) {
      if (length + bytes.length > whole.length) return Promise.reject(wrongLength(body));
      whole.set(bytes, length);
      length += bytes.length;
      return Promise.resolve();
    },
  });

  if (length !== whole.length) throw wrongLength(body);
  return whole;
}

function wrongLength(body: StreamedBody): RemoteError {
  return new RemoteError("Unsendable", `the content does not have the declared size of ${body.length} bytes`);
}

/**
 * Returns the path to sign and the path to send. URL parsers resolve `.` and `..` segments, so the key `../other/x`
 * would reach another bucket. The slashes of such a key are therefore sent as %2F, which servers decode before they
 * check the signature.
 */
function pathOf(resource: Resource): { readonly signed: string; readonly sent: string } {
  if ("path" in resource) {
    assert(resource.path.startsWith("/") && !DOT_SEGMENT.test(resource.path), "a path is absolute and normal");
    const path = encodeS3(resource.path, true);
    return { signed: path, sent: path };
  }

  const { bucket, key } = resource;
  if (bucket === "" || bucket.includes("/") || DOT_SEGMENT.test(bucket)) {
    throw new RemoteError("Unsendable", `${JSON.stringify(bucket)} is not a bucket name`);
  }
  // An empty key would turn a request for an object into one for its bucket.
  if (key === "" || key?.isWellFormed() === false) {
    throw new RemoteError("Unsendable", "the key is empty or not Unicode");
  }

  const base = `/${encodeS3(bucket, false)}`;
  const signed = key === undefined ? base : `${base}/${encodeS3(key, true)}`;
  if (key === undefined || !DOT_SEGMENT.test(key)) return { signed, sent: signed };
  return { signed, sent: key.includes("/") ? `${base}/${encodeS3(key, false)}` : `${base}%2F${key}` };
}

function responseBytesMax(request: RemoteRequest): number {
  if ("path" in request) return RESPONSE_BYTES_MAX;

  const isShort = request.query?.["versioning"] !== undefined || request.query?.["uploadId"] !== undefined;
  return request.method === "GET" && !isShort ? RESPONSE_BYTES_MAX : SHORT_RESPONSE_BYTES_MAX;
}

function statusOfLateError(code: string): number {
  if (code === "PreconditionFailed") return 412;
  return /^(?:InternalError|ServiceUnavailable|SlowDown)/.test(code) ? 503 : 400;
}

function isLongId(id: string | undefined): boolean {
  return id !== undefined && id.length > ID_LENGTH_MAX;
}

/**
 * Returns the text of a body from its first "<" on. Servers keep a slow response alive with white space, also before
 * the XML declaration.
 */
function xmlTextOf(body: Buffer): string {
  return body.toString("utf8", Math.max(0, body.indexOf("<")));
}

async function longDocumentIn(body: Buffer, pace: Pace): Promise<XmlElement | null> {
  try {
    return await readXmlInPieces(xmlTextOf(body), () => pace.pause());
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

function errorDocumentIn(body: Buffer): XmlElement | null {
  try {
    const xml = readXml(xmlTextOf(body));
    return xml.name === "Error" ? xml : null;
  } catch (error) {
    if (error instanceof FormatError) return null;
    throw error;
  }
}

/** Reads an error of S3 (XML) or of the admin API (JSON). The fields are empty if the body is neither. */
function errorIn(whole: Buffer): { readonly code: string; readonly message: string } {
  const body = whole.subarray(-ERROR_BYTES_MAX);
  const xml = errorDocumentIn(body);
  if (xml !== null) return { code: textOf(xml, "Code") ?? "", message: textOf(xml, "Message") ?? "" };

  try {
    const { Code, Message } = JSON.parse(body.toString()) as Record<string, unknown>;
    return { code: typeof Code === "string" ? Code : "", message: typeof Message === "string" ? Message : "" };
  } catch {
    return { code: "", message: "" };
  }
}

/** Bounds a text from another server, and keeps its control characters out of logs and terminals. */
function printable(text: string): string {
  return text.slice(0, ERROR_MESSAGE_MAX).replace(/\p{Cc}/gu, " ");
}
