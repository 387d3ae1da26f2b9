/** Connections to the receivers of audit and log entries. They never retry, queue or time out by themselves. */
import { proxyOptions } from "../net/proxy.ts";
import { type ConnectOptions, splitCredentials, tlsOptions } from "./connection.ts";
import { discardBody, rejection } from "./webhook.ts";

interface SinkOptions extends Omit<ConnectOptions, "hash" | "onBroken"> {
  /** Sent with every HTTP request. */
  readonly headers: Readonly<Record<string, string>>;
}

/** Sends JSON texts. Resolves when the receiver has acknowledged all. */
export type SendEntries = (entries: readonly string[]) => Promise<void>;
export type OpenSink = (options: SinkOptions) => Promise<SendEntries>;

/** Posts the entries, one on each line. Unlike for events, MinIO sends `auth_token` without adding "Bearer". */
export const openWebhookSink: OpenSink = async ({ setting, trust, signal, headers: common }) => {
  const { url, authorization: basic } = splitCredentials(setting("endpoint"));
  const files = { cert: setting("client_cert"), key: setting("client_key") };
  const authorization = setting("auth_token") || basic;
  // The error of `fetch` for an invalid header would quote the token.
  if (/[^ -~]/.test(authorization)) throw new Error("auth_token has characters that a header cannot carry");

  const options = {
    method: "POST",
    signal,
    redirect: "manual",
    ...(url.protocol === "https:" ? { tls: await tlsOptions(trust, files) } : {}),
    ...(setting("proxy") === "" ? proxyOptions(url.origin) : { proxy: setting("proxy") }),
  } as const;
  const fixed = { ...common, "Content-Type": "application/json", ...(authorization === "" ? {} : { authorization }) };

  return async (entries) => {
    const headers = { ...fixed, "X-Minio-Webhook-Payload-Count": String(entries.length) };
    const response = await fetch(url.href, { ...options, headers, body: `${entries.join("\n")}\n` }).catch(withoutUrl);
    await discardBody(response);

    const { ok, status } = response;
    // A receiver that is set up wrongly often answers 400 to everything, so only the size makes a rejection final.
    if (!ok) throw rejection(status, [413]);
  };
};

/**
 * Rethrows an error without the URLs in its message. Some errors of `fetch` quote the URL, whose path or query can hold
 * a secret.
 */
function withoutUrl(cause: Error): never {
  throw new Error(cause.message.replace(/https?:\/\/[^\s"]+/g, "the endpoint"), { cause });
}

/** Produces one message for each entry. The client is loaded on first use. */
export const openKafkaSink: OpenSink = async (options) => {
  const { openProducer } = await import("./kafka.ts");
  const produce = await openProducer(options);

  let batches = 0;
  return (entries) => {
    // The key only spreads the batches over the partitions.
    const key = String(batches);
    batches++;
    return produce(entries.map((value) => ({ key, value })));
  };
};
