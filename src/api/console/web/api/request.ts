/** Sends signed requests through the gateway with the session's keys. `s3.ts` and `admin.ts` build on this. */
import { type ApiError, errorOf, networkError, notPermitted } from "./errors.ts";
import { permissionFor } from "./guarded-reads.ts";
import { reach } from "./server.ts";
import { currentKeys, keysRefused } from "./session.ts";
import { type ApiRequest, gatewayUrl, type Keys, signedHeaders } from "./sign.ts";
import { Store } from "./store.ts";

/** AccessDenied is not among them: a missing permission never ends a session. */
const SESSION_ENDED = ["ExpiredToken", "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId"];

/** Whether an error means that the server no longer knows the session's keys. */
function endsSession(error: ApiError): boolean {
  return SESSION_ENDED.includes(error.code);
}

export interface SendOptions {
  /** Called with the number of bytes of the body that have been sent. */
  readonly onProgress?: (bytes: number) => void;
}

/** Says why the signed-in person may not do something, or returns undefined. `account.ts` keeps it up to date. */
export const whyDenied = new Store<(action: string, resource: string) => string | undefined>(() => undefined);

/** Sends one request with the given keys. Throws ApiError unless it succeeds. */
export async function sendWith(keys: Keys, request: ApiRequest, { onProgress }: SendOptions = {}): Promise<Response> {
  const needed = permissionFor(request);
  const denial = needed === null ? undefined : whyDenied.get()(needed.action, needed.resource);
  if (denial !== undefined) throw notPermitted(denial);

  const { method, signal } = request;
  const init = { method, signal, headers: await signedHeaders(keys, request), body: request.body as BodyInit };
  const url = gatewayUrl(request.path, request.query);

  const response = await (onProgress === undefined ? reach(url, init) : upload(url, init, onProgress));
  if (!response.ok) throw await errorOf(response);
  return response;
}

/** Runs `work` with the session's keys. If the session has ended, it is repeated after the next sign-in. */
export async function withSession<T>(work: (keys: Keys) => Promise<T>): Promise<T> {
  for (;;) {
    const keys = await currentKeys();
    try {
      return await work(keys);
    } catch (error) {
      if (!endsSession(error as ApiError)) throw error;
      await keysRefused(keys);
    }
  }
}

/** Sends a request as the signed-in person. Throws ApiError unless it succeeds. */
export function send(request: ApiRequest, options?: SendOptions): Promise<Response> {
  return withSession((keys) => sendWith(keys, request, options));
}

/** Like `reach`, with the progress of the body, which only XMLHttpRequest reports. */
export function upload(
  url: string,
  init: { method: string; headers: Record<string, string>; body: BodyInit; signal: AbortSignal | undefined },
  onProgress: (bytes: number) => void,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    init.signal?.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const abort = (): void => xhr.abort();

    xhr.open(init.method, url);
    for (const [name, value] of Object.entries(init.headers)) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = ({ loaded }) => onProgress(loaded);

    xhr.onloadend = () => {
      init.signal?.removeEventListener("abort", abort);
      if (xhr.status === 0) return reject(init.signal?.aborted === true ? init.signal.reason : networkError());

      const header = (name: string): [string, string] => [name, xhr.getResponseHeader(name) ?? ""];
      const headers = [header("etag"), header("x-amz-request-id")];
      resolve(new Response(xhr.responseText || null, { status: xhr.status, headers }));
    };

    init.signal?.addEventListener("abort", abort);
    xhr.send(init.body as XMLHttpRequestBodyInit);
  });
}
