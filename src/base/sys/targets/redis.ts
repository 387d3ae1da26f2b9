/** Stores events in a Redis hash (`format=namespace`) or list (`format=access`). */
import { RedisClient } from "bun";
import { type Connect, closeOnAbort, type Message, recordsOf, splitAddress, tlsOptions } from "./connection.ts";
import { probe } from "./probe.ts";

const TLS_SCHEME = "rediss://";

export const connectRedis: Connect = async ({ setting, trust, signal, onBroken }) => {
  const tls = setting("address").startsWith(TLS_SCHEME) ? await tlsOptions(trust, {}) : null;
  const address = setting("address").slice(tls === null ? 0 : TLS_SCHEME.length);
  // The client reports every failure as "Connection closed". The probe distinguishes network errors from TLS errors.
  await probe(splitAddress(address, 6379), tls, signal);

  const user = encodeURIComponent(setting("user") || "default");
  const password = encodeURIComponent(setting("password"));
  const login = password === "" ? "" : `${user}:${password}@`;
  const url = `${tls === null ? "redis://" : TLS_SCHEME}${login}${address}`;
  const client = new RedisClient(url, {
    autoReconnect: false,
    enableOfflineQueue: false,
    ...(tls === null ? {} : { tls }),
  });
  closeOnAbort(signal, () => client.close());

  await client.connect().catch((cause: unknown) => {
    const message = "Redis refused the connection: check user and password, and that it is version 6 or later";
    throw new Error(message, { cause });
  });
  client.onclose = onBroken;

  const key = setting("key");
  const wanted = setting("format") === "access" ? "list" : "hash";
  const type = String(await client.send("TYPE", [key]));
  if (type !== "none" && type !== wanted) {
    throw new Error(`the key ${key} is a ${type}, and the format needs a ${wanted}`);
  }

  if (wanted === "list") return { send: (messages) => client.send("RPUSH", [key, ...messages.map(listItemOf)]) };

  const updateHash = (message: Message): Promise<unknown> =>
    message.isRemoval
      ? client.send("HDEL", [key, message.key])
      : client.send("HSET", [key, message.key, recordsOf(message)]);
  return { send: (messages) => Promise.all(messages.map(updateHash)) };
};

function listItemOf({ record, time }: Message): string {
  return `[{"Event":[${record}],"EventTime":"${time}"}]`;
}
