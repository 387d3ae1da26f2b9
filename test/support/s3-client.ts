/**
 * S3Client: sends signed requests as the test gives them, once, and returns the response unchanged. A broken connection
 * has status 0. Signature V4, with UNSIGNED-PAYLOAD or the x-amz-content-sha256 of the caller.
 */
import { amzDate, sha256, sign } from "./signer.ts";

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Buffer;
  readonly text: string;
  /** `<Code>` of an error. */
  readonly code: string;
}

export interface CallOptions {
  /** Encoded, as it goes on the wire. */
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | ReadableStream<Uint8Array>;
  readonly signal?: AbortSignal;
}

const REGION = "us-east-1";

export class S3Client {
  constructor(
    readonly endpoint: string,
    private readonly user: string,
    private readonly secret: string,
  ) {}

  /** `path`: encoded, from "/". */
  async call(method: string, path: string, options: CallOptions = {}): Promise<Answer> {
    try {
      const answer = await fetch(this.urlOf(path, options.query), this.requestOf(method, path, options));
      const bytes = Buffer.from(await answer.arrayBuffer());
      const text = bytes.length < 1_000_000 ? bytes.toString() : "";
      return {
        status: answer.status,
        headers: answer.headers,
        bytes,
        text,
        code: /<Code>([^<]*)/.exec(text)?.[1] ?? "",
      };
    } catch (error) {
      return { status: 0, headers: new Headers(), bytes: Buffer.alloc(0), text: String(error), code: "" };
    }
  }

  put(path: string, body: string | Uint8Array, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
    return this.call("PUT", path, { body, headers });
  }
  get(path: string, query = ""): Promise<Answer> {
    return this.call("GET", path, { query });
  }
  delete(path: string, query = ""): Promise<Answer> {
    return this.call("DELETE", path, { query });
  }

  /** Calls an operation of the admin API, which requires a signed body. */
  adminGet(operation: string): Promise<Answer> {
    return this.call("GET", `/minio/admin/v3/${operation}`, { headers: { "x-amz-content-sha256": sha256("") } });
  }

  urlOf(path: string, query = ""): string {
    return `${this.endpoint}${path}${query === "" ? "" : `?${query}`}`;
  }

  requestOf(method: string, path: string, options: CallOptions = {}): RequestInit {
    const headers = this.sign(method, path, options);
    return {
      method,
      headers,
      ...(options.body === undefined ? {} : { body: options.body }),
      ...(options.signal === undefined ? {} : { signal: options.signal }),
      // Servers of tests make their own certificates.
      ...(this.endpoint.startsWith("https:") ? { tls: { rejectUnauthorized: false } } : {}),
    };
  }

  /** The headers of a request, signed. */
  sign(method: string, path: string, options: CallOptions = {}): Record<string, string> {
    const date = amzDate(Date.now());
    const payload = options.headers?.["x-amz-content-sha256"] ?? "UNSIGNED-PAYLOAD";
    const headers: Record<string, string> = {
      host: new URL(this.endpoint).host,
      "x-amz-content-sha256": payload,
      "x-amz-date": date,
      ...options.headers,
    };

    const keys = { user: this.user, secret: this.secret, region: REGION };
    const request = { method, path, query: options.query ?? "", headers, payload, date };
    const { scope, signedHeaders, signature } = sign(keys, request);
    headers["authorization"] =
      `AWS4-HMAC-SHA256 Credential=${this.user}/${scope}, SignedHeaders=${signedHeaders}, Signature=${signature}`;
    return headers;
  }
}
