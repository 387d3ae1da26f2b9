/** Publishes events to an exchange of an AMQP 0-9-1 broker such as RabbitMQ, always with publisher confirms. */
import { connect } from "amqplib";
import { type Connect, closeOnAbort, envelopeOf, tlsOptions } from "./connection.ts";

export const connectAmqp: Connect = async ({ setting, trust, signal, onBroken }) => {
  const isOn = (key: string): boolean => setting(key) === "on";
  const tls = setting("url").startsWith("amqps:") ? await tlsOptions(trust, {}) : {};
  // The signal reaches the socket, which an orderly close would leave open as long as the broker is frozen.
  const socket = { ...tls, signal, noDelay: true };
  const connection = await connect(setting("url"), socket);
  connection.on("error", onBroken).on("close", () => onBroken(new Error("the broker closed the connection")));
  closeOnAbort(signal, () => connection.close());

  const channel = await connection.createConfirmChannel();
  channel.on("error", onBroken);

  const exchange = setting("exchange");
  if (exchange !== "" && setting("exchange_type") === "") {
    await channel.checkExchange(exchange);
  } else if (exchange !== "") {
    await channel.assertExchange(exchange, setting("exchange_type"), {
      durable: isOn("durable"),
      autoDelete: isOn("auto_deleted"),
      internal: isOn("internal"),
    });
  }

  // A mandatory message without a queue is returned, and then confirmed nonetheless.
  let isReturned = false;
  channel.on("return", () => {
    isReturned = true;
  });

  const properties = {
    contentType: "application/json",
    mandatory: isOn("mandatory"),
    persistent: setting("delivery_mode") !== "1",
  };
  return {
    async send(messages) {
      for (const message of messages) {
        const headers = { "minio-bucket": message.bucket, "minio-event": message.eventName };
        channel.publish(exchange, setting("routing_key"), Buffer.from(envelopeOf(message)), { ...properties, headers });
      }
      await channel.waitForConfirms();
      if (isReturned) throw new Error("no queue is bound to the routing key");
    },
  };
};
