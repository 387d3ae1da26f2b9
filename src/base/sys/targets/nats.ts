/** Publishes events to a NATS subject. JetStream acknowledges each; core NATS only confirms that it has read them. */
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { type Connect, closeOnAbort, envelopeOf, MessageRejected, tlsOptions } from "./connection.ts";

export const connectNats: Connect = async ({ setting, trust, signal, onBroken }) => {
  if (setting("streaming") === "on") throw new Error("NATS Streaming is not supported: use jetstream=on");

  const tls = await tlsOptions(trust, {
    ca: setting("cert_authority"),
    cert: setting("client_cert"),
    key: setting("client_key"),
    skipVerify: setting("tls_skip_verify") === "on",
  });
  const login = setting("username") === "" ? {} : { user: setting("username"), pass: setting("password") };
  const client = await connect({
    servers: setting("address"),
    name: "sherd",
    reconnect: false,
    ...(setting("token") === "" ? login : { token: setting("token") }),
    ...(setting("tls") === "on" || setting("cert_authority") !== "" ? { tls } : {}),
  });
  closeOnAbort(signal, () => client.close());

  const subject = setting("subject");
  const stream = setting("jetstream") === "on" ? jetstream(client, { timeout: 30_000 }) : null;

  // The server reports a denied publication with an error of its own, which precedes the response to the flush.
  const firstError = async (): Promise<Error> => {
    for await (const status of client.status()) if (status.type === "error") return status.error;
    return new Error("the server closed the connection");
  };
  firstError().then(onBroken, onBroken);
  client.closed().then((error) => onBroken(error ?? new Error("the server closed the connection")), onBroken);

  return {
    async send(messages) {
      const bodies = messages.map((message) => Buffer.from(envelopeOf(message)));
      if (bodies.some(({ length }) => length > (client.info?.max_payload ?? length))) {
        throw new MessageRejected("the event is larger than the server's max_payload", true);
      }

      if (stream !== null) return await Promise.all(bodies.map((body) => stream.publish(subject, body)));
      for (const body of bodies) client.publish(subject, body);
      await client.flush();
      return await new Promise(setImmediate); // lets `firstError` report first
    },
  };
};
