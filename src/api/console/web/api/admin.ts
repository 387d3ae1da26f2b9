/** The client of the admin API. Paths are below `/minio/admin/v3/`, or absolute. All functions throw ApiError. */
import type { ResponseOf } from "#base/responses/admin-responses.ts";
import { isSealed, seal, unseal } from "./envelope.ts";
import { sendWith, withSession } from "./request.ts";
import type { Keys, Query } from "./sign.ts";

export interface AdminOptions {
  readonly query?: Query;
  /** Sent as it is. */
  readonly body?: string | Uint8Array;
  /** Sent as JSON. */
  readonly json?: unknown;
  /** Sent encrypted: a string as it is, anything else as JSON. */
  readonly sealed?: unknown;
  readonly signal?: AbortSignal;
}

/** Sends a request with other keys than the session's. */
export async function adminWith(keys: Keys, method: string, path: string, options: AdminOptions): Promise<Response> {
  const { query, json, sealed, signal } = options;
  let body = json === undefined ? options.body : JSON.stringify(json);

  if (sealed !== undefined) {
    const text = typeof sealed === "string" ? sealed : JSON.stringify(sealed);
    body = await seal(keys.secretAccessKey, new TextEncoder().encode(text));
  }

  const absolute = path.startsWith("/") ? path : `/minio/admin/v3/${path}`;
  return await sendWith(keys, { method, path: absolute, query, body, signal, headers: { "x-sherd-envelope": "2" } });
}

/** Returns the response as it is, for archives and streams. */
export function adminResponse(method: string, path: string, options: AdminOptions = {}): Promise<Response> {
  return withSession((keys) => adminWith(keys, method, path, options));
}

/** Returns the response's text, decrypted if it is encrypted. */
export function adminText(method: string, path: string, options: AdminOptions = {}): Promise<string> {
  return withSession(async (keys) => {
    const bytes = new Uint8Array(await (await adminWith(keys, method, path, options)).arrayBuffer());
    return new TextDecoder().decode(isSealed(bytes) ? await unseal(keys.secretAccessKey, bytes) : bytes);
  });
}

/** Returns the response's JSON, decrypted if it is encrypted, or null for an empty body. */
export async function admin<M extends string, P extends string>(method: M, path: P, options: AdminOptions = {}) {
  return JSON.parse((await adminText(method, path, options)) || "null") as ResponseOf<`${M} ${P}`>;
}

/** Returns the options for `useQuery` of a GET. */
export function adminQuery<P extends string>(path: P, query: Query = {}) {
  return { queryKey: ["admin", path, query], queryFn: () => admin("GET", path, { query }) };
}

/** Yields each line of a streamed response as JSON, until it ends or `options.signal` aborts. Skips blank lines. */
export async function* adminLines<M extends string, P extends string>(
  method: M,
  path: P,
  options: AdminOptions = {},
): AsyncGenerator<ResponseOf<`${M} ${P}`>> {
  const { body } = await adminResponse(method, path, options);
  if (body === null) return;

  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";

  try {
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      const lines = (rest + piece.value).split("\n");
      rest = (lines.pop() ?? "").trimStart();
      for (const line of lines) if (line.trim() !== "") yield JSON.parse(line);
    }
    if (rest !== "") yield JSON.parse(rest);
  } finally {
    await Promise.allSettled([reader.cancel()]); // an aborted stream rejects again
  }
}
