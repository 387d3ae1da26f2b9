/** Publishes events to an MQTT topic, with QoS 1 at least: QoS 0 has no acknowledgement. */
import { connect } from "mqtt";
import { type Connect, closeOnAbort, envelopeOf, splitAddress, tlsOptions } from "./connection.ts";

/** The other schemes mean TLS. */
const PROTOCOLS: Readonly<Record<string, "mqtt" | "ws" | "wss">> = { "tcp:": "mqtt", "ws:": "ws", "wss:": "wss" };

export const connectMqtt: Connect = async ({ setting, trust, signal, onBroken }) => {
  const url = new URL(setting("broker"));
  const protocol = PROTOCOLS[url.protocol] ?? "mqtts";
  const tls = protocol === "mqtts" || protocol === "wss" ? await tlsOptions(trust, {}) : {};
  const client = connect({
    protocol,
    ...splitAddress(url.host, { mqtt: 1883, mqtts: 8883, ws: 80, wss: 443 }[protocol]),
    ...(protocol.startsWith("ws") ? { path: url.pathname + url.search } : {}),
    reconnectPeriod: 0,
    ...(setting("username") === "" ? {} : { username: setting("username"), password: setting("password") }),
    ...tls,
    // The library passes only some of the TLS options on to a WebSocket.
    wsOptions: tls,
  });

  closeOnAbort(signal, () => client.end(true));
  client.on("error", onBroken).on("close", () => onBroken(new Error("the broker closed the connection")));
  await new Promise((resolve) => client.once("connect", resolve));

  const topic = setting("topic");
  const qos = setting("qos") === "2" ? 2 : 1;
  return {
    send: (messages) => Promise.all(messages.map((one) => client.publishAsync(topic, envelopeOf(one), { qos }))),
  };
};
