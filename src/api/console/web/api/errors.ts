/** ApiError: a request that the server refused, or that did not reach it. */
import { findText, parseXml } from "./xml.ts";

export class ApiError extends Error {
  constructor(
    /** The HTTP status, or 0 if there was no response. */
    readonly status: number,
    /** The server's error code, such as "NoSuchKey". */
    readonly code: string,
    message: string,
    readonly requestId = "",
  ) {
    super(message);
  }

  /** Whether a retention or a legal hold has refused it. S3 gives that the code of a missing permission. */
  get isLocked(): boolean {
    return this.code === "AccessDenied" && this.message.endsWith("protected by object lock.");
  }

  /** Whether the same request may succeed later. */
  get isTransient(): boolean {
    return [0, 408, 429, 500, 502, 503, 504].includes(this.status) || this.code === "RequestTimeout";
  }
}

/** Returns the error for a request without a response. */
export function networkError(): ApiError {
  return new ApiError(0, "NetworkError", "The server cannot be reached.");
}

/** Returns the error for a request that was not sent, because the person's policies do not allow it. */
export function notPermitted(message = "Your policies do not allow this."): ApiError {
  return new ApiError(403, "AccessDenied", message);
}

/** Reads an error response of the S3, STS or admin API, or of a proxy. */
export async function errorOf(response: Response): Promise<ApiError> {
  const { status, headers } = response;
  const field = fieldsOf(await response.text());
  const code = field("Code") || (headers.get("x-minio-error-code") ?? `HTTP ${status}`);
  const fallback = status === 403 ? "Access denied." : `The server responded with status ${status}.`;
  return new ApiError(status, code, field("Message") || fallback, headers.get("x-amz-request-id") ?? "");
}

function fieldsOf(body: string): (name: string) => string {
  try {
    if (body.trimStart().startsWith("<?xml")) {
      const root = parseXml(body);
      return (name) => findText(root, name);
    }

    const fields = JSON.parse(body) as Record<string, unknown>;
    return (name) => String(fields?.[name] ?? "");
  } catch {
    return () => ""; // an empty body, or a proxy's error page
  }
}

/** Resolves to `fallback` if the work fails with one of these codes, such as "NoSuchBucketPolicy". */
export async function orElse<T, F>(work: Promise<T>, fallback: F, ...codes: string[]): Promise<T | F> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof ApiError && codes.includes(error.code)) return fallback;
    throw error;
  }
}

/** Returns the text of anything that was thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
