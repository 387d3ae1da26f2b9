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
import { probe } from "./probe.ts";

/** Statuses that blame the message rather than the server. */
const PERMANENT_STATUSES: readonly number[] = [400, 413, 422];

export const connectWebhook: Connect = async ({ setting, trust, signal }) => {
  const { url, authorization: basic } = splitCredentials(setting("endpoint"));
  const files = { cert: setting("client_cert"), key: setting("client_key") };
  const tls = url.protocol === "https:" ? await tlsOptions(trust, files) : null;
  await probe(splitAddress(url.host, tls === null ? 80 : 443), tls, signal);
  const token = setting("auth_token").trim();
  const authorization = token === "" ? basic : token.includes(" ") ? token : `Bearer ${token}`;
  const headers = {
    "Content-Type": "application/json",
    ...(authorization === "" ? {} : { Authorization: authorization }),
  };
  const request = { method: "POST", headers, signal, redirect: "manual", ...(tls === null ? {} : { tls }) } as const;
  return {
    sendsSingly: true,
    async send([message]) {
      const response = await fetch(url.href, { ...request, body: envelopeOf(message as Message) });
      await discardBody(response);
      if (!response.ok) throw rejection(response);
    },
  };
};

/** Describes a response that is not 2xx. */
export function rejection({ status }: Response): MessageRejected {
  return new MessageRejected(`the server responded with status ${status}`, PERMANENT_STATUSES.includes(status));
}

/** Reads a short body, so that the connection can be reused, and cancels any other. */
export async function discardBody(response: Response): Promise<void> {
  const length = response.headers.get("content-length");
  if (length === "0") return;
  if (length !== null && Number(length) <= 65_536 && !response.headers.has("content-encoding")) await response.bytes();
  else await response.body?.cancel();
}
