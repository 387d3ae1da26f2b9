/** Sends each event as an HTTP POST. */
import {
  type Connect,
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

export const connectWebhook: Connect = async ({ setting, trust, signal }) => {
  const { url, authorization: basic } = splitCredentials(setting("endpoint"));
  const files = { cert: setting("client_cert"), key: setting("client_key") };
  const tls = url.protocol === "https:" ? await tlsOptions(trust, files) : null;
  await probe(splitAddress(url.host, tls === null ? 80 : 443), tls, signal);
  const token = setting("auth_token").trim();
  const authorization = token === "" ? basic : token.includes(" ") ? token : `Bearer ${token}`;
  const headers = {
    "User-Agent": "sherd",
    "Content-Type": "application/json",
    ...(authorization === "" ? {} : { Authorization: authorization }),
  };
  const client = new PostClient(url, headers, tls, signal);
  return {
    sendsSingly: true,
    async send([message]) {
      const status = await client.post(envelopeOf(message as Message));
      if (status >= 300) throw rejection(status);
    },
  };
};

/** Describes a status that is not 2xx. */
export function rejection(status: number, permanent = PERMANENT_STATUSES): MessageRejected {
  const message = `the server responded with status ${status}`;
  return new MessageRejected(message, permanent.includes(status), OVERLOAD_STATUSES.includes(status));
}

/** Reads a short body, so that the connection can be reused, and cancels any other. */
export async function discardBody(response: Response): Promise<void> {
  const length = response.headers.get("content-length");
  if (length !== null && Number(length) <= 65_536 && !response.headers.has("content-encoding")) await response.bytes();
  else await response.body?.cancel();
}
