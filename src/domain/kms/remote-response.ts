/**
 * Reads responses of KMS servers. They are JSON objects; everything else becomes a KmsError. Messages contain no
 * secrets of a response.
 */
import { type HttpCall, HttpClientError, type HttpResult } from "#base/sys/net/http-client.ts";
import { contextText, type KmsContext, KmsError, type KmsErrorCode } from "./kms.ts";

export type KmsResponse = Readonly<Record<string, unknown>>;

/** Tries the endpoints in order and returns the first response. */
export async function fromFirst(
  endpoints: readonly string[],
  request: (endpoint: string) => Promise<HttpResult>,
): Promise<HttpResult> {
  let last: unknown = null;
  for (const endpoint of endpoints) {
    try {
      return await request(endpoint);
    } catch (error) {
      if (!(error instanceof HttpClientError)) throw error;
      last = error;
    }
  }

  const reason = last instanceof Error ? last.message : "none is configured";
  throw new KmsError("Unavailable", `No KMS server can be reached: ${reason}`, {}, { cause: last });
}

export function jsonOf({ status, body }: HttpResult, codes: Readonly<Record<number, KmsErrorCode>>): KmsResponse {
  if (status >= 200 && status < 300) return body === "" ? {} : parsed(body);

  const code = codes[status] ?? (status === 401 || status === 403 ? "AccessDenied" : "Unavailable");
  throw new KmsError(code, `The KMS responded with ${status}${reasonOf(body)}.`, { status });
}

function parsed(body: string): KmsResponse {
  try {
    const value: unknown = JSON.parse(body);
    if (typeof value === "object" && value !== null) return value as KmsResponse;
  } catch (cause) {
    throw new KmsError("Unavailable", "The KMS response is not JSON.", {}, { cause });
  }
  throw new KmsError("Unavailable", "The KMS response is not a JSON object.");
}

const REASON_MAX = 200;

function reasonOf(body: string): string {
  let value: unknown;
  try {
    value = JSON.parse(body);
  } catch {
    return "";
  }

  const { message, error, errors } = (value ?? {}) as KmsResponse;
  const reason = message ?? error ?? (Array.isArray(errors) ? (errors as unknown[])[0] : undefined);
  return typeof reason === "string" ? `: ${reason.slice(0, REASON_MAX)}` : "";
}

export function base64Of(value: unknown, bytes: number | null): Uint8Array {
  const decoded = typeof value === "string" ? new Uint8Array(Buffer.from(value, "base64")) : new Uint8Array(0);
  if (decoded.length === 0 || (bytes !== null && decoded.length !== bytes)) {
    throw new KmsError("Unavailable", "The KMS response has no key of the right size.");
  }
  return decoded;
}

export async function isOnline(call: HttpCall, url: string, headers: Record<string, string>) {
  try {
    const { status } = await call("GET", url, { headers });
    const online = status < 500 && status !== 401 && status !== 403;
    return { online, reason: online ? "" : `status ${status}` };
  } catch (error) {
    if (error instanceof HttpClientError) return { online: false, reason: error.message };
    throw error;
  }
}

export function contextBase64(context: KmsContext): string {
  return Buffer.from(contextText(context)).toString("base64");
}
