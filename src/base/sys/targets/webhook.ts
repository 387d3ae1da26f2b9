/** Sends each event as an HTTP POST. */
import {
  type Connect,
  type ConnectOptions,
  envelopeOf,
  type Message,
  MessageRejected,
  splitAddress,
  splitCredentials,
  tlsOptions,
} from "./connection.ts";
import { PostClient } from "./post-client.ts";
import { probe } from "./probe.ts";

/** Statuses that blame the message rather than the server. */
const PERMANENT_STATUSES: readonly number[] = [400, 413, 422];
const OVERLOAD_STATUSES: readonly number[] = [429, 503];

export const connectWebhook: Connect = async (options) => {
  const client = await openWebhook(options);
  return {
    sendsSingly: true,
    async send([message]) {
      const status = await client.post(envelopeOf(message as Message));
      if (status >= 300) throw rejection(status);
    },
  };
};

/** Returns a client that posts JSON to the target's `endpoint`. Throws if that accepts no connection. */
export async function openWebhook({
  setting,
  trust,
  signal,
}: Pick<ConnectOptions, "setting" | "trust" | "signal">): Promise<PostClient> {
  const { url, authorization: basic } = splitCredentials(setting("endpoint"));
  const files = { cert: setting("client_cert"), key: setting("client_key") };
  const tls = url.protocol === "https:" ? await tlsOptions(trust, files) : null;
  await probe(splitAddress(url.host, tls === null ? 80 : 443), tls, signal);

  const token = setting("auth_token").trim();
  const ofToken = token.includes(" ") ? token : `Bearer ${token}`;
  const authorization = token === "" ? basic : ofToken;
  const headers = {
    "User-Agent": "sherd",
    "Content-Type": "application/json",
    ...(authorization === "" ? {} : { Authorization: authorization }),
  };
  return new PostClient(url, headers, tls, signal);
}

/** Describes a status that is not 2xx. */
export function rejection(status: number, permanent = PERMANENT_STATUSES): MessageRejected {
  const message = `the server responded with status ${status}`;
  return new MessageRejected(message, permanent.includes(status), OVERLOAD_STATUSES.includes(status));
}

/** Reads a short body, so that the connection can be reused, and cancels any other. */
export async function discardBody(response: Response): Promise<void> {
  const length = response.headers.get("content-length");
  const isShort = length !== null && Number(length) <= 65_536 && !response.headers.has("content-encoding");
  if (isShort) await response.bytes();
  else await response.body?.cancel();
}
