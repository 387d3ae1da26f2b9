/** Produces messages to a Kafka topic, acknowledged by all in-sync replicas. */
import { Producer, stringSerializers } from "@platformatic/kafka";
import {
  type Connect,
  type ConnectOptions,
  closeOnAbort,
  envelopeOf,
  ignoreError,
  MessageRejected,
  tlsOptions,
} from "./connection.ts";

const MECHANISMS = { sha256: "SCRAM-SHA-256", sha512: "SCRAM-SHA-512" } as const;
const CODECS = ["gzip", "snappy", "lz4", "zstd"] as const;

export type Produce = (messages: readonly { readonly key: string; readonly value: string }[]) => Promise<void>;

export const connectKafka: Connect = async (options) => {
  const produce = await openProducer(options);
  return { send: (messages) => produce(messages.map((message) => ({ key: message.key, value: envelopeOf(message) }))) };
};

/** Connects with the settings of `notify_kafka` or `audit_kafka`. The result behaves like `TargetConnection.send`. */
export async function openProducer({
  setting,
  trust,
  signal,
}: Pick<ConnectOptions, "setting" | "trust" | "signal">): Promise<Produce> {
  const topic = setting("topic");
  if (topic === "") throw new Error("the topic is not set");

  const skipVerify = setting("tls_skip_verify") === "on";
  const files = { cert: setting("client_tls_cert"), key: setting("client_tls_key"), skipVerify };
  const mechanism = MECHANISMS[setting("sasl_mechanism") as keyof typeof MECHANISMS] ?? "PLAIN";
  const sasl = { mechanism, username: setting("sasl_username"), password: setting("sasl_password") } as const;

  const producer = new Producer({
    clientId: "sherd",
    bootstrapBrokers: setting("brokers")
      .split(",")
      .map((broker) => broker.trim()),
    serializers: stringSerializers,
    partitioner: ({ key = "" }) => partitionHash(key),
    compression: CODECS.find((codec) => codec === setting("compression_codec")) ?? "none",
    autocreateTopics: true,
    // A topic that was just created has no leader for a moment.
    retries: 3,
    retryDelay: 250,
    ...(setting("tls") === "on" ? { tls: await tlsOptions(trust, files), tlsServerName: true } : {}),
    ...(setting("sasl") === "on" ? { sasl } : {}),
  });
  producer.on("error", ignoreError);
  closeOnAbort(signal, () => producer.close(true));

  await producer.metadata({ topics: [topic], autocreateTopics: true }).catch(explain);
  return async (messages) => {
    await producer.send({ acks: -1, messages: messages.map((message) => ({ topic, ...message })) }).catch(explain);
  };
}

/** FNV-1a as MinIO's Kafka client applies it, so that a key stays in its partition after a takeover. */
function partitionHash(key: string): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(key)) hash = Math.imul(hash ^ byte, 0x01000193);
  return Math.abs(hash);
}

/** Unwraps an error and throws its innermost cause, because the outer errors only say that all attempts have failed. */
function explain(error: Error): never {
  const inner: unknown = error instanceof AggregateError ? error.errors.at(-1) : error.cause;
  if (inner instanceof Error) explain(inner);

  const { apiId } = error as { readonly apiId?: string };
  const isTooLarge = apiId === "MESSAGE_TOO_LARGE" || apiId === "RECORD_LIST_TOO_LARGE";
  throw isTooLarge ? new MessageRejected(error.message, true) : error;
}
