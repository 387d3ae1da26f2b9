/** The connection to the server: what it has said about itself, its clock, and whether it responds. */
import { CONSOLE_HEADER, type ConsoleHello } from "../../protocol.ts";
import { errorOf, networkError } from "./errors.ts";
import { Store } from "./store.ts";

/** Filled in before anything else runs. */
export const hello = new Store<ConsoleHello>({
  name: "",
  region: "",
  s3Address: null,
  s3Port: 0,
  s3Scheme: "http",
  hasAdministration: true,
  providers: [],
});
/** False from a request without a response until the next response. */
export const isReachable = new Store(true);

const BROWSER_ID_KEY = "sherd-browser";

/** The server's clock minus the browser's, in milliseconds. */
let clockOffsetMs = 0;

/** Returns the server's time in milliseconds, so that signatures are valid even if this computer's clock is wrong. */
export function serverNowMs(): number {
  return Date.now() + clockOffsetMs;
}

/** Like `fetch`, but throws ApiError if there is no response. */
export async function reach(url: string, init: RequestInit): Promise<Response> {
  try {
    const response = await fetch(url, init);

    const offsetMs = Date.parse(response.headers.get("date") ?? "") - Date.now();
    if (!Number.isNaN(offsetMs)) clockOffsetMs = Math.abs(offsetMs) > 5_000 ? offsetMs : 0;

    const isUp = response.status !== 502 || response.headers.has("cross-origin-resource-policy");
    if (isUp !== isReachable.get()) isReachable.set(isUp);
    return response;
  } catch (error) {
    if (init.signal?.aborted === true) throw error;
    isReachable.set(false);
    throw networkError();
  }
}

/**
 * Returns this browser's random id, which is kept in local storage. Unlike a cookie, local storage is not shared with
 * the other ports of the host.
 */
function browserId(): string {
  const id = localStorage.getItem(BROWSER_ID_KEY) ?? crypto.getRandomValues(new Uint32Array(4)).join("-");
  localStorage.setItem(BROWSER_ID_KEY, id);
  return id;
}

/** Calls one of the console's own endpoints, such as "hello", with JSON. Throws ApiError. */
export async function consoleCall<T>(method: string, endpoint: string, json?: unknown): Promise<T> {
  const body = json === undefined ? undefined : JSON.stringify(json);
  const response = await reach(`-/${endpoint}`, { method, body, headers: { [CONSOLE_HEADER]: browserId() } });
  if (!response.ok) throw await errorOf(response);
  return (await response.json()) as T;
}

/** Returns the URL of the S3 API for clients: the configured one, or else this host with the S3 port. */
export function s3Endpoint(): string {
  const { s3Address, s3Scheme, s3Port } = hello.get();
  return new URL(s3Address ?? `${s3Scheme}://${location.hostname}:${s3Port}`).origin;
}

/** Returns the region to sign for. */
export function region(): string {
  return hello.get().region || "us-east-1";
}
