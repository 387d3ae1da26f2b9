/** Stores events as documents in an index of Elasticsearch 7 or later, or of OpenSearch. */
import { proxyOptions } from "../net/proxy.ts";
import { type Connect, type Message, recordsOf, splitCredentials, tlsOptions } from "./connection.ts";
import { discardBody, rejection } from "./webhook.ts";

export const connectElasticsearch: Connect = async ({ setting, trust, signal, hash }) => {
  const { url, authorization: ofUrl } = splitCredentials(setting("url"));
  const pair = Buffer.from(`${setting("username")}:${setting("password")}`).toString("base64");
  const authorization = setting("username") === "" ? ofUrl : `Basic ${pair}`;
  const headers = {
    "Content-Type": "application/json",
    ...(authorization === "" ? {} : { Authorization: authorization }),
  };

  const tls = url.protocol === "https:" ? { tls: await tlsOptions(trust, {}) } : {};
  const proxy = proxyOptions(url.origin);
  const index = `${url.origin}${url.pathname.replace(/\/$/, "")}/${encodeURIComponent(setting("index"))}`;
  const call = async (method: string, path: string, body: string | null, allowed = 200): Promise<boolean> => {
    const response = await fetch(index + path, { method, headers, body, signal, redirect: "manual", ...tls, ...proxy });
    await discardBody(response);
    if (!response.ok && response.status !== allowed) throw rejection(response.status);
    return response.ok;
  };

  // 400 means that the name is invalid, or that another node has just created the index.
  const isThere = (await call("HEAD", "", null, 404)) || (await call("PUT", "", null, 400));
  if (!isThere) await call("HEAD", "", null);

  const isNamespace = setting("format") !== "access";
  return {
    sendsSingly: true,
    send(messages) {
      const message = messages[0] as Message;
      if (!isNamespace) return call("POST", "/_doc", recordsOf(message));

      // The id is MinIO's, so that its documents are replaced and removed.
      const path = `/_doc/${Buffer.from(hash(Buffer.from(message.key))).toString("base64url")}=`;
      return message.isRemoval ? call("DELETE", path, null, 404) : call("PUT", path, recordsOf(message));
    },
  };
};
