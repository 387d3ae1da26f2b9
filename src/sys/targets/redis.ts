/** Stores events in a Redis hash (`format=namespace`) or list (`format=access`). */
import { RedisClient } from "bun";
import { type Connect, closeOnAbort, recordsOf, splitAddress, tlsOptions } from "./connection.ts";
import { probe } from "./probe.ts";

const TLS_SCHEME = "rediss://";

export const connectRedis: Connect = async ({ setting, trust, signal, onBroken }) => {
  const tls = setting("address").startsWith(TLS_SCHEME) ? await tlsOptions(trust, {}) : null;
  const address = setting("address").slice(tls === null ? 0 : TLS_SCHEME.length);
  // The client reports every failure as "Connection closed". The probe distinguishes network errors from TLS errors.
  await probe(splitAddress(address, 6379), tls, signal);
  const [user, password] = [setting("user") || "default", setting("password")].map(encodeURIComponent);
  const url = `${tls === null ? "redis://" : TLS_SCHEME}${password === "" ? "" : `${user}:${password}@`}${address}`;
  const client = new RedisClient(url, {
    autoReconnect: false,
    enableOfflineQueue: false,
    ...(tls === null ? {} : { tls }),
  });
  closeOnAbort(signal, () => client.close());
  await client.connect().catch((cause: unknown) => {
    throw new Error("Redis refused the connection: check user and password, and that it is version 6 or later", {
      cause,
    });
  });
  client.onclose = onBroken;
  const key = setting("key");
  const wanted = setting("format") === "access" ? "list" : "hash";
  const type = String(await client.send("TYPE", [key]));
  if (type !== "none" && type !== wanted)
    throw new Error(`the key ${key} is a ${type}, and the format needs a ${wanted}`);
  return {
    send: (messages) =>
      wanted === "list"
        ? client.send("RPUSH", [
            key,
            ...messages.map(({ record, time }) => `[{"Event":[${record}],"EventTime":"${time}"}]`),
          ])
        : Promise.all(
            messages.map((message) =>
              message.isRemoval
                ? client.send("HDEL", [key, message.key])
                : client.send("HSET", [key, message.key, recordsOf(message)]),
            ),
          ),
  };
};
