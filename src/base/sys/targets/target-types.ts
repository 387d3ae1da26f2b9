/** The types of event targets. Each client is loaded on first use, so that a server without it pays nothing. */
import type { Connect } from "./connection.ts";

export interface TargetType {
  /** The last field of the target's ARN. */
  readonly name: string;
  /** Its section of the server's configuration. */
  readonly subSystem: string;
  readonly connect: Connect;
}

function lazy(name: string, load: () => Promise<Connect>, subSystem = `notify_${name}`): TargetType {
  const connect: Connect = async (options) => {
    const loaded = await load();
    return await loaded(options);
  };
  return { name, subSystem, connect };
}

export const TARGET_TYPES: readonly TargetType[] = [
  lazy("webhook", async () => (await import("./webhook.ts")).connectWebhook),
  lazy("kafka", async () => (await import("./kafka.ts")).connectKafka),
  lazy("amqp", async () => (await import("./amqp.ts")).connectAmqp),
  lazy("nats", async () => (await import("./nats.ts")).connectNats),
  lazy("mqtt", async () => (await import("./mqtt.ts")).connectMqtt),
  lazy("redis", async () => (await import("./redis.ts")).connectRedis),
  lazy("postgresql", async () => (await import("./postgres.ts")).connectPostgres, "notify_postgres"),
  lazy("mysql", async () => (await import("./mysql.ts")).connectMysql),
  lazy("elasticsearch", async () => (await import("./elasticsearch.ts")).connectElasticsearch),
];
