/**
 * HeadParser parses the request line and headers of successive requests, and determines where the body ends (RFC 9112
 * §6). llhttp checks the syntax in strict mode. A request whose length a proxy could interpret differently (request
 * smuggling) is rejected.
 */
import { HTTPParser, methods } from "node:_http_common";
import { RequestLineEncoder } from "./request-line.ts";
import { absoluteTarget, hostOf } from "./request-target.ts";

const HEADERS_MAX = 500;
/** The callback return value that makes llhttp stop after the headers. */
const STOP = 2;

export interface RequestHead {
  readonly kind: "head";
  readonly method: string;
  /** Path and query as they were sent, except that non-ASCII bytes are percent-encoded. */
  readonly target: string;
  /** Lower-case name → value, with one character for each byte. The values of repeated headers are joined with ",". */
  readonly headers: ReadonlyMap<string, string>;
  /** Length of the body in bytes, or null if it is chunked. */
  readonly bodyBytes: number | null;
  readonly isHttp10: boolean;
  /** Whether another request may follow on the connection. */
  readonly keepsAlive: boolean;
  /** Whether the client waits for `100 Continue` before it sends the body. */
  readonly expectsContinue: boolean;
}

/** The request is refused before any handler sees it. */
interface HeadRefusal {
  readonly kind: "refusal";
  readonly status: 400 | 405 | 417 | 431;
}

type HeadOutcome = RequestHead | HeadRefusal | { readonly kind: "incomplete" };

const INCOMPLETE: HeadOutcome = { kind: "incomplete" };

type Completion = [
  major: number,
  minor: number,
  headers: readonly string[] | undefined,
  method: number,
  target: string | undefined,
  status: unknown,
  reason: unknown,
  isUpgrade: boolean,
  keepsAlive: boolean,
];

export class HeadParser {
  /** Bytes consumed by the last `push`. The remainder follows the head. */
  usedBytes = 0;
  /** Bytes of an incomplete head that were read. */
  headBytes = 0;
  private readonly parser = new HTTPParser();
  private readonly requestLine = new RequestLineEncoder();
  private headerCount = 0;
  private headers = new Map<string, string>();
  private target = "";
  private outcome: HeadOutcome = INCOMPLETE;

  /** Creates a parser for request heads. `headBytesMax` bounds the request line and all headers together. */
  constructor(private readonly headBytesMax: number) {
    this.parser[HTTPParser.kOnHeaders] = (raw: readonly string[], target: string): void => this.add(raw, target);
    this.parser[HTTPParser.kOnHeadersComplete] = (...completion: Completion): number => {
      this.outcome = this.evaluate(completion);
      return STOP;
    };
  }

  /** Reads the first `usedBytes` of the next bytes. Push the rest again. Nothing may be pushed after a refusal. */
  push(bytes: Uint8Array): HeadOutcome {
    const { parser, headBytesMax } = this;
    if (this.headBytes === 0) parser.initialize(HTTPParser.REQUEST, this, headBytesMax, HTTPParser.kLenientNone);

    const encoded = this.requestLine.encode(bytes);
    const used = parser.execute(encoded?.bytes ?? bytes);
    if (typeof used !== "number") return refusal(used.code === "HPE_HEADER_OVERFLOW" ? 431 : 400);

    this.usedBytes = encoded?.usedBytes ?? used;
    this.headBytes += used;
    if (this.headBytes > headBytesMax || this.headerCount > HEADERS_MAX) return refusal(431);

    const { outcome } = this;
    if (outcome.kind === "incomplete") return outcome;

    this.headBytes = 0;
    this.requestLine.reset();
    this.headerCount = 0;
    this.headers = new Map();
    this.target = "";
    this.outcome = INCOMPLETE;
    return outcome;
  }

  /** Frees llhttp's memory. */
  close(): void {
    this.parser.close();
  }

  /**
   * Adds headers and a piece of the request target, and joins repeated headers with commas. `raw` holds names and
   * values alternately.
   */
  private add(raw: readonly string[], target: string): void {
    this.target += target;
    this.headerCount += raw.length / 2;
    for (let i = 0; i + 1 < raw.length; i += 2) {
      const name = (raw[i] as string).toLowerCase();
      const value = raw[i + 1] as string;
      const known = this.headers.get(name);
      this.headers.set(name, known === undefined ? value : `${known},${value}`);
    }
  }

  private evaluate([major, minor, raw, number, url, , , , keepsAlive]: Completion): RequestHead | HeadRefusal {
    this.add(raw ?? [], url ?? "");

    const { headers } = this;
    const method = methods[number];
    const isHttp10 = minor === 0;
    if (method === undefined || major !== 1 || (!isHttp10 && !headers.has("host"))) return refusal(400);
    if (method === "CONNECT") return refusal(405);

    const target = this.target.startsWith("/") ? this.target : pathOf(this.target, headers);
    if (target === null) return refusal(400);

    const coding = headers.get("transfer-encoding");
    const length = headers.get("content-length");
    if (isLengthAmbiguous(coding, length, isHttp10)) return refusal(400);
    const bodyBytes = coding === undefined ? Number(length ?? 0) : null;

    const expectation = isHttp10 ? undefined : headers.get("expect");
    if (expectation !== undefined && expectation.toLowerCase() !== "100-continue") return refusal(417);

    return {
      kind: "head",
      method,
      target,
      headers,
      bodyBytes,
      isHttp10,
      keepsAlive: keepsAlive && !isHttp10,
      expectsContinue: expectation !== undefined,
    };
  }
}

function refusal(status: HeadRefusal["status"]): HeadRefusal {
  return { kind: "refusal", status };
}

/** Takes the values of Transfer-Encoding and Content-Length. */
function isLengthAmbiguous(coding: string | undefined, length: string | undefined, isHttp10: boolean): boolean {
  if (coding === undefined) return !Number.isSafeInteger(Number(length ?? 0));
  return coding.toLowerCase() !== "chunked" || length !== undefined || isHttp10;
}

/** Returns path and query of an absolute URL, whose host replaces the Host header. Null for any other target. */
function pathOf(target: string, headers: Map<string, string>): string | null {
  const absolute = absoluteTarget(target);
  if (absolute === null) return null;

  const host = hostOf(absolute.authority, headers.get("host"));
  if (host !== undefined) headers.set("host", host);
  return absolute.path;
}
