/** Publishes events to an MQTT topic, with QoS 1 at least: QoS 0 has no acknowledgement. */
import { connect } from "mqtt";
import { type Connect, closeOnAbort, envelopeOf, splitAddress, tlsOptions } from "./connection.ts";

/** The other schemes mean TLS. */
const PROTOCOLS: Readonly<Record<string, "mqtt" | "ws" | "wss">> = { "tcp:": "mqtt", "ws:": "ws", "wss:": "wss" };

export const connectMqtt: Connect = async ({ setting, trust, signal }) => {
  const url = new URL(setting("broker"));
  const protocol = PROTOCOLS[url.protocol] ?? "mqtts";
  const client = connect({
    protocol,
    ...splitAddress(url.host, { mqtt: 1883, mqtts: 8883, ws: 80, wss: 443 }[protocol]),
    ...(protocol.startsWith("ws") ? { path: url.pathname + url.search } : {}),
    reconnectPeriod: 0,
    ...(setting("username") === "" ? {} : { username: setting("username"), password: setting("password") }),
    ...(protocol === "mqtts" || protocol === "wss" ? await tlsOptions(trust, {}) : {}),
  });
  closeOnAbort(signal, () => client.end(true));
  // The library leaves the promise of a publication pending when the connection breaks.
  let failure: Error | null = null;
  let fail: (error: Error) => void = () => undefined;
  const failed = (error: Error): void => fail((failure ??= error));
  client.on("error", failed).on("close", () => failed(new Error("the broker closed the connection")));
  const unlessBroken = (work: () => Promise<unknown>): Promise<unknown> =>
    new Promise((resolve, reject) => {
      fail = reject;
      if (failure === null) work().then(resolve, reject);
      else reject(failure);
    });
  await unlessBroken(() => new Promise((resolve) => client.once("connect", resolve)));
  const [topic, qos] = [setting("topic"), setting("qos") === "2" ? 2 : 1] as const;
  return {
    send: (messages) =>
      unlessBroken(() => Promise.all(messages.map((one) => client.publishAsync(topic, envelopeOf(one), { qos })))),
  };
};
