/** Makes the client for a server that an operand of a command names. Its errors say what to correct in the operand. */
import { z } from "zod";
import type { RemoteOperand } from "../config/operands/remote-operand.ts";
import type { ServerOptions } from "../config/options.ts";
import { CONSOLE_HEADER } from "../console/protocol.ts";
import { readWhole } from "../core/streams/read-whole.ts";
import { trustStoreOf } from "../node/ports/certificate-watch.ts";
import { RemoteClient } from "../remote/client.ts";
import { RemoteError } from "../remote/errors.ts";
import { connectionFailureOf } from "../sys/net/connection-failure.ts";
import { fetchTransport, type Transport, type TransportRequest } from "../sys/net/transport.ts";
import type { CommandRuntime } from "./command.ts";

const HELLO = z.object({ s3Scheme: z.enum(["http", "https"]), s3Port: z.int() });
const HELLO_BYTES_MAX = 64 * 1024;

/**
 * The client trusts the authorities of the system, of `--certs-dir` and of `mc`. `expected` is what the operand must
 * be, for messages.
 */
export function clientOf(
  operand: RemoteOperand,
  options: ServerOptions,
  runtime: CommandRuntime,
  expected: Expected = "sherd",
): RemoteClient {
  const trust = operand.caFolders.reduce((store, folder) => store.with(folder), trustStoreOf(options, runtime));
  return new RemoteClient(
    { origin: operand.origin, region: options.region, credentials: operand.credentials },
    { transport: explaining(fetchTransport(trust), expected), clock: runtime.clock },
  );
}

type Expected = "sherd" | "S3 server";

/** Returns a transport that throws RemoteError if the address leads to nothing, to a console or to another program. */
function explaining(transport: Transport, expected: Expected): Transport {
  let isRecognized = false;

  return async (request) => {
    const response = await transport(request).catch((cause: unknown) => {
      throw new RemoteError("Unreachable", unreachableText(request.origin, cause, expected), { cause });
    });

    // A proxy responds with 5xx while the server behind it restarts.
    isRecognized ||= response.headers.has("x-amz-request-id");
    if (isRecognized || response.status >= 500) return response;

    const { host, hostname, protocol } = new URL(request.origin);
    const hello = await consoleAt(transport, request);
    if (hello !== null) {
      const s3 = `${hello.s3Scheme}://${hostname}:${hello.s3Port}`;
      throw new RemoteError("BadResponse", `${host} is the web console; give the S3 address, ${s3}`);
    }

    // A proxy may have removed the request id, and other S3 servers need not send one.
    isRecognized = expected !== "sherd" || /json|xml|octet-stream/.test(response.headers.get("content-type") ?? "");
    if (isRecognized) return response;

    if (response.status === 400 && protocol === "http:") {
      throw new RemoteError("BadResponse", `${host} refuses plain HTTP; if it uses TLS, give https://${host}`);
    }

    const text = `no ${expected} at ${host}: another program responds there, with status ${response.status}`;
    throw new RemoteError("BadResponse", text);
  };
}

function unreachableText(origin: string, cause: unknown, expected: Expected): string {
  const { host, protocol } = new URL(origin);
  const { kind, text } = connectionFailureOf(cause);

  if (kind === "refused") return `no ${expected} at ${host}: ${text}; start it, or give its URL`;
  if (kind === "untrusted") return `cannot trust ${host}: ${text}; authorities are read from CAs in --certs-dir`;
  if (kind === "tls") return `cannot reach ${host}: ${text}; if it has no certificate, give http://${host}`;
  if (kind === "closed" && protocol === "http:") {
    return `cannot reach ${host}: ${text}; if it uses TLS, give https://${host}`;
  }

  return `cannot reach ${host}: ${text}`;
}

/** Returns where the console at the request's origin has its S3 port, or null if no console is there. */
async function consoleAt(transport: Transport, request: TransportRequest): Promise<z.infer<typeof HELLO> | null> {
  const headers = { host: new URL(request.origin).host, [CONSOLE_HEADER]: "1" };
  try {
    const { body } = await transport({ ...request, method: "GET", target: "/-/hello", headers, body: null });
    return HELLO.parse(JSON.parse(String(await readWhole(body, HELLO_BYTES_MAX))));
  } catch {
    return null;
  }
}

/** Returns a rejection handler that rewords the failures that an operator can fix, and rethrows. */
export function explainRefusal({ name, credentialsFrom }: RemoteOperand): (error: unknown) => never {
  return (error) => {
    if (error instanceof SyntaxError || error instanceof z.ZodError) {
      throw new RemoteError("BadResponse", `cannot read the response of ${name}: it is no sherd, or another version`);
    }
    if (!(error instanceof RemoteError)) throw error;

    if (error.status === 403) {
      throw new RemoteError("BadResponse", `${error.message} (the credentials are from ${credentialsFrom})`);
    }
    if (error.status === 426 || error.s3Code === "NoSuchAdminOperation") {
      throw new RemoteError("BadResponse", `${name} does not know this command: it is MinIO, or an older sherd`);
    }
    throw error;
  };
}
