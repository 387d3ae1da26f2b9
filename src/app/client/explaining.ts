/** Explains why an address leads to no S3 server, in words that say what to correct. */
import { CONSOLE_HEADER } from "#api/console/protocol.ts";
import { readWhole } from "#base/core/streams/read-whole.ts";
import { RemoteError } from "#base/remote/errors.ts";
import { connectionFailureOf } from "#base/sys/net/connection-failure.ts";
import type { Transport, TransportRequest } from "#base/sys/net/transport.ts";

const HELLO_BYTES_MAX = 64 * 1024;

export interface Expectation {
  /** What must be at the address. */
  readonly expected: "sherd" | "S3 server";
  /** Where the user puts a certificate authority. */
  readonly authorities: string;
}

/** Returns a transport that throws RemoteError if the address leads to nothing, to a console or to another program. */
export function explaining(transport: Transport, expectation: Expectation): Transport {
  const { expected } = expectation;
  let isRecognized = false;

  return async (request) => {
    const response = await transport(request).catch((cause: unknown) => {
      throw new RemoteError("Unreachable", unreachableText(request.origin, cause, expectation), { cause });
    });

    const type = response.headers.get("content-type") ?? "";
    const isPlausible = expected !== "sherd" && response.status < 300 && !type.includes("html");
    isRecognized ||= isPlausible || response.headers.has("x-amz-request-id");

    // A proxy responds with 5xx while the server behind it restarts.
    if (isRecognized || response.status >= 500) return response;

    const { host, hostname, protocol } = new URL(request.origin);
    const hello = await helloText(transport, request);
    const s3 = s3AddressOfConsole(hello, hostname);
    if (s3 !== null) throw new RemoteError("BadResponse", `${host} is the web console; give the S3 address, ${s3}`);

    // A TLS port explains its refusal in the body, which the response to a HEAD lacks.
    const isPlainRefused = response.status === 400 && protocol === "http:";
    const asksForTls = isPlainRefused && /https|tls/i.test(hello);

    // A proxy may have removed the request id, and other S3 servers need not send one.
    isRecognized = (expected !== "sherd" && !asksForTls) || /json|xml|octet-stream/.test(type);
    if (isRecognized) return response;

    if (isPlainRefused) {
      throw new RemoteError("BadResponse", `${host} refuses plain HTTP; if it uses TLS, give https://${host}`);
    }

    const text = `no ${expected} at ${host}: another program responds there, with status ${response.status}`;
    throw new RemoteError("BadResponse", text);
  };
}

function unreachableText(origin: string, cause: unknown, { expected, authorities }: Expectation): string {
  const { host, protocol } = new URL(origin);
  const { kind, text } = connectionFailureOf(cause);

  if (kind === "refused") return `no ${expected} at ${host}: ${text}; start it, or give its URL`;
  if (kind === "untrusted") return `cannot trust ${host}: ${text}; authorities are read from ${authorities}`;
  if (kind === "tls") return `cannot reach ${host}: ${text}; if it has no certificate, give http://${host}`;
  if (kind === "closed" && protocol === "http:") {
    return `cannot reach ${host}: ${text}; if it uses TLS, give https://${host}`;
  }

  return `cannot reach ${host}: ${text}`;
}

/** Requests the console's greeting from the request's origin. Returns the response body, or "" after a failure. */
async function helloText(transport: Transport, request: TransportRequest): Promise<string> {
  const headers = { host: new URL(request.origin).host, [CONSOLE_HEADER]: "1" };

  try {
    const { body } = await transport({ ...request, method: "GET", target: "/-/hello", headers, body: null });
    return String((await readWhole(body, HELLO_BYTES_MAX)) ?? "");
  } catch {
    return "";
  }
}

/** Returns the S3 address that a console's greeting names, or null if `hello` is not such a greeting. */
function s3AddressOfConsole(hello: string, hostname: string): string | null {
  try {
    const { s3Scheme, s3Port } = JSON.parse(hello) as Record<string, unknown>;
    const isConsole = (s3Scheme === "http" || s3Scheme === "https") && Number.isInteger(s3Port);
    return isConsole ? `${s3Scheme}://${hostname}:${s3Port}` : null;
  } catch {
    return null;
  }
}
