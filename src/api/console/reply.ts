/** Small JSON requests and responses of the console's own endpoints, and the headers that all its responses carry. */

import type { z } from "zod";
import { OperatingError } from "#base/core/errors.ts";
import { validated } from "#base/core/formats/validated.ts";
import { readText } from "#base/core/streams/read-whole.ts";
import type { HeaderList } from "#base/http/response.ts";
import type { HttpExchange, HttpRequest } from "#base/http/server.ts";

const BODY_BYTES_MAX = 16 * 1024;

export const ERROR_STATUS = {
  InvalidRequest: 400,
  AccessDenied: 403,
  NotFound: 404,
  Throttling: 429,
  ProviderUnavailable: 502,
  ServiceUnavailable: 503,
} as const;

export class ConsoleError extends OperatingError<keyof typeof ERROR_STATUS> {}

export const COMMON_HEADERS: HeaderList = [
  ["X-Content-Type-Options", "nosniff"],
  ["X-Frame-Options", "DENY"],
  ["Referrer-Policy", "no-referrer"],
  ["Cross-Origin-Resource-Policy", "same-origin"],
];

/** For everything but the application itself. A document under this policy has no origin and runs no script. */
export const INERT_HEADERS: HeaderList = [
  ...COMMON_HEADERS,
  ["Content-Security-Policy", "sandbox; default-src 'none'"],
  // A proxy that compresses would change the ETag and the encoding, which a copy of the object repeats.
  ["Cache-Control", "no-store, no-transform"],
];

/** Sends `value` as JSON that is never cached. */
export function sendJson({ response }: HttpExchange, status: number, value: unknown, more: HeaderList = []) {
  const headers: HeaderList = [["Content-Type", "application/json"], ...INERT_HEADERS, ...more];
  return response.send(status, headers, JSON.stringify(value));
}

/** Reads and validates a JSON body of at most 16 KiB. Throws ConsoleError InvalidRequest. */
export async function readJson<T>(request: HttpRequest, schema: z.ZodType<T>): Promise<T> {
  const body = await readText(request.body, BODY_BYTES_MAX, request.signal);
  if (body === null) throw new ConsoleError("InvalidRequest", "The request is too large.");

  try {
    return validated(schema, JSON.parse(Buffer.from(body).toString()));
  } catch (cause) {
    throw new ConsoleError("InvalidRequest", "The request is malformed.", {}, { cause });
  }
}
