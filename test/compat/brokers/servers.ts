/** How to start each type of target with TLS and a password, how to configure it, and how to read what it holds. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import { Consumer, Producer, stringDeserializers } from "@platformatic/kafka";
import { connect as connectAmqp } from "amqplib";
import { RedisClient, SQL } from "bun";
import { connectAsync } from "mqtt";
import { type Envelope, WebhookReceiver } from "../../support/webhook-receiver.ts";
import { freePort, isInstalled, LOGIN, type Sandbox } from "./real-server.ts";

const { user, password } = LOGIN;
const AS_NOBODY = process.getuid?.() === 0 ? "setpriv --reuid=65534 --regid=65534 --clear-groups" : "";
/** A directory with the jars of org.apache.kafka:kafka_2.13 and its dependencies. */
const KAFKA_LIBS = process.env["KAFKA_LIBS"] ?? "";

export interface Running {
  readonly port: number;
  /** The records that have arrived, in the format `access` if there are formats. */
  records(): Promise<Envelope[]>;
  /** The keys that the format `namespace` holds. */
  keys?(): Promise<string[]>;
  /** Runs an SQL statement. */
  run?(statement: string): Promise<unknown>;
  close(): unknown;
}

export interface TargetServer {
  /** As in the ARN. */
  readonly type: string;
  /** What must be installed; null if nothing is missing. */
  readonly missing: string | null;
  /** `publicPort`: where sherd reaches the server. */
  start(box: Sandbox, publicPort: number): Promise<Running>;
  /** A line for `mc admin config set`. `name` is the target's id, and its format if there are formats. */
  setting(name: string, at: { readonly host: string; readonly port: number; readonly password: string }): string;
}

const needs = (program: string): string | null => (isInstalled(program) ? null : program);
const recordIn = (json: unknown): Envelope => (typeof json === "string" ? JSON.parse(json) : json).Records[0];
const serverTls = (box: Sandbox) => ({ cert: Bun.file(box.certFile), key: Bun.file(box.keyFile) });

const webhook: TargetServer = {
  type: "webhook",
  missing: null,
  setting: (name, at) => `notify_webhook:${name} endpoint=https://${at.host}:${at.port}/ auth_token=${at.password}`,
  start(box) {
    const hook = new WebhookReceiver(serverTls(box));
    hook.respond = () => (hook.headers.get("authorization") === `Bearer ${password}` ? 200 : 401);
    const records = () => Promise.resolve(hook.events.map(recordIn));
    return Promise.resolve({ port: Number(new URL(hook.url).port), records, close: () => hook[Symbol.asyncDispose]() });
  },
};

const redis: TargetServer = {
  type: "redis",
  missing: needs("redis-server"),
  setting: (name, at) =>
    `notify_redis:${name} address=rediss://${at.host}:${at.port} key=${name} format=${name} user=${user} password=${at.password}`,
  async start(box) {
    const port = await freePort();
    const client = await box.start(
      `redis-server --bind 127.0.0.1 --port 0 --save '' --tls-port ${port} --tls-cert-file server.crt --tls-key-file server.key ` +
        `--tls-auth-clients no --user default off --user ${user} on '>${password}' '~*' +@all`,
      async () => {
        const url = `rediss://${user}:${password}@localhost:${port}`;
        const one = new RedisClient(url, { tls: { ca: box.ca }, autoReconnect: false });
        await one.connect();
        return one;
      },
    );
    return {
      port,
      records: async () =>
        (await client.send("LRANGE", ["access", "0", "-1"])).map((text: string) => JSON.parse(text)[0].Event[0]),
      keys: () => client.hkeys("namespace"),
      close: () => client.close(),
    };
  },
};

async function openSql(
  box: Sandbox,
  command: string,
  options: SQL.PostgresOrMySQLOptions & { port: number },
  keyColumn: string,
): Promise<Running> {
  const tls = { ca: box.ca, serverName: "localhost" };
  const sql = await box.start(command, () =>
    new SQL({ ...options, hostname: "127.0.0.1", username: user, password, tls, max: 1 }).connect(),
  );
  const column = async (query: string): Promise<string[]> =>
    (await sql.unsafe(query).values()).map(([value]: [string]) => value);
  return {
    port: options.port,
    records: async () => (await column("SELECT event_data FROM t_access")).map(recordIn),
    keys: () => column(`SELECT ${keyColumn} FROM t_namespace`),
    run: async (statement) => await sql.unsafe(statement),
    close: () => sql.close(),
  };
}

const postgresql: TargetServer = {
  type: "postgresql",
  missing: needs("initdb"),
  setting: (name, at) =>
    `notify_postgres:${name} table=t_${name} format=${name} connection_string="host=${at.host} port=${at.port} ` +
    `user=${user} password='${at.password}' dbname=postgres sslmode=verify-full"`,
  async start(box) {
    const port = await freePort();
    writeFileSync(join(box.dir, "password"), password, { mode: 0o644 });
    box.run(`${AS_NOBODY} initdb -N -D pg -E UTF8 --no-locale -U ${user} -A scram-sha-256 --pwfile password`);
    box.run(`${AS_NOBODY} install -m 600 server.key server.crt pg/`);
    const command = `${AS_NOBODY} postgres -D pg -F -h 127.0.0.1 -p ${port} -k ${box.dir} -c ssl=on`;
    return await openSql(box, command, { adapter: "postgres", port, database: "postgres" }, "key");
  },
};

const mysql: TargetServer = {
  type: "mysql",
  missing: needs("mariadbd"),
  setting: (name, at) =>
    `notify_mysql:${name} table=t_${name} format=${name} dsn_string=${user}:${at.password}@tcp(${at.host}:${at.port})/events?tls=true`,
  async start(box) {
    const port = await freePort();
    const common = `--no-defaults --datadir=${box.dir}/my --user=${box.run("id -un").trim()} --innodb-log-file-size=8M`;
    box.run(`mariadb-install-db ${common} --skip-test-db`);
    const init = `CREATE DATABASE events;\nGRANT ALL ON events.* TO ${user}@'%' IDENTIFIED BY '${password}' REQUIRE SSL;\n`;
    writeFileSync(join(box.dir, "init.sql"), init);
    const command =
      `mariadbd ${common} --bind-address=127.0.0.1 --port=${port} --socket=${box.dir}/my.sock ` +
      `--ssl-cert=${box.certFile} --ssl-key=${box.keyFile} --init-file=${box.dir}/init.sql`;
    return await openSql(box, command, { adapter: "mysql", port, database: "events" }, "key_name");
  },
};

function nats(isJetStream: boolean): TargetServer {
  return {
    type: "nats",
    missing: needs("nats-server"),
    setting: (name, at) =>
      `notify_nats:${name} address=${at.host}:${at.port} subject=events tls=on username=${user} password=${at.password} ` +
      `jetstream=${isJetStream ? "on" : "off"}`,
    async start(box) {
      const port = await freePort();
      const client = await box.start(
        `nats-server -a 127.0.0.1 -p ${port} -js -sd nats --user ${user} --pass ${password} --tls --tlscert server.crt --tlskey server.key`,
        () => connectNats({ servers: `localhost:${port}`, user, pass: password, tls: { ca: box.ca } }),
      );
      if (isJetStream) await (await jetstreamManager(client)).streams.add({ name: "events", subjects: ["events"] });
      const seen: Envelope[] = [];
      client.subscribe("events", { callback: (_, message) => void seen.push(recordIn(message.string())) });
      await client.flush();
      return { port, records: () => Promise.resolve(seen), close: () => client.close() };
    },
  };
}

const mqtt: TargetServer = {
  type: "mqtt",
  missing: needs("mosquitto"),
  setting: (name, at) =>
    `notify_mqtt:${name} broker=ssl://${at.host}:${at.port} topic=events username=${user} password=${at.password}`,
  async start(box) {
    const port = await freePort();
    box.run(`mosquitto_passwd -c -b passwords ${user} ${password}`);
    const lines = [`listener ${port} 127.0.0.1`, `certfile ${box.certFile}`, `keyfile ${box.keyFile}`];
    lines.push(`password_file ${box.dir}/passwords`, "max_queued_messages 0", `user ${box.run("id -un").trim()}`);
    writeFileSync(join(box.dir, "mqtt.conf"), `${lines.join("\n")}\n`);
    const options = { protocol: "mqtts", host: "localhost", port, username: user, password, ca: box.ca } as const;
    const client = await box.start("mosquitto -c mqtt.conf", () => connectAsync({ ...options, reconnectPeriod: 0 }));
    const seen: Envelope[] = [];
    client.on("message", (_, body) => seen.push(recordIn(body.toString())));
    await client.subscribeAsync("events", { qos: 1 });
    return { port, records: () => Promise.resolve(seen), close: () => client.end(true) };
  },
};

const amqp: TargetServer = {
  type: "amqp",
  missing: needs("rabbitmq-server"),
  setting: (name, at) =>
    `notify_amqp:${name} url=amqps://${user}:${at.password}@${at.host}:${at.port} exchange=events exchange_type=fanout durable=on`,
  async start(box) {
    const [port, epmd, peers] = [await freePort(), await freePort(), await freePort()];
    const lines = [
      "listeners.tcp = none",
      `listeners.ssl.1 = 127.0.0.1:${port}`,
      `ssl_options.certfile = ${box.certFile}`,
    ];
    lines.push(`ssl_options.keyfile = ${box.keyFile}`, `default_user = ${user}`, `default_pass = ${password}`);
    writeFileSync(join(box.dir, "rabbit.conf"), `${lines.join("\n")}\ndistribution.listener.interface = 127.0.0.1\n`);
    // Otherwise RabbitMQ starts an epmd that outlives it.
    await box.start(`epmd -address 127.0.0.1 -port ${epmd}`, () =>
      Promise.resolve(box.run(`epmd -port ${epmd} -names`)),
    );
    const connection = await box.start(
      `env HOME=${box.dir} ERL_EPMD_PORT=${epmd} RABBITMQ_DIST_PORT=${peers} RABBITMQ_NODENAME=sherd@localhost ` +
        `RABBITMQ_CONFIG_FILE=${box.dir}/rabbit.conf RABBITMQ_MNESIA_BASE=${box.dir}/rabbit RABBITMQ_LOG_BASE=${box.dir} ` +
        `RABBITMQ_ENABLED_PLUGINS_FILE=${box.dir}/none rabbitmq-server`,
      () => connectAmqp(`amqps://${user}:${password}@localhost:${port}`, { ca: [box.ca] }),
    );
    const channel = await connection.createChannel();
    await channel.assertExchange("events", "fanout", { durable: true });
    await channel.bindQueue((await channel.assertQueue("events")).queue, "events", "");
    const seen: Envelope[] = [];
    await channel.consume("events", (message) => seen.push(recordIn(message?.content.toString())), { noAck: true });
    return { port, records: () => Promise.resolve(seen), close: () => connection.close() };
  },
};

const kafka: TargetServer = {
  type: "kafka",
  missing: KAFKA_LIBS === "" ? "kafka" : needs("java"),
  setting: (name, at) =>
    `notify_kafka:${name} brokers=${at.host}:${at.port} topic=events tls=on compression_codec=lz4 ` +
    `sasl=on sasl_mechanism=sha512 sasl_username=${user} sasl_password=${at.password}`,
  async start(box, publicPort) {
    const [port, controller, plain] = [await freePort(), await freePort(), await freePort()];
    const properties = `
      process.roles=broker,controller
      node.id=1
      controller.quorum.voters=1@127.0.0.1:${controller}
      controller.listener.names=CONTROLLER
      listeners=SASL_SSL://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controller},PLAINTEXT://127.0.0.1:${plain}
      advertised.listeners=SASL_SSL://localhost:${publicPort},PLAINTEXT://127.0.0.1:${plain}
      listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
      inter.broker.listener.name=PLAINTEXT
      log.dirs=${box.dir}/kafka
      num.partitions=3
      offsets.topic.num.partitions=1
      offsets.topic.replication.factor=1
      group.initial.rebalance.delay.ms=0
      ssl.keystore.type=PEM
      ssl.keystore.location=${box.dir}/both.pem
      sasl.enabled.mechanisms=SCRAM-SHA-512
      listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;`;
    writeFileSync(join(box.dir, "kafka.properties"), properties);
    const java = `java -Xmx400m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp '${KAFKA_LIBS}/*'`;
    box.run(
      `cat server.key server.crt > both.pem && ${java} kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAg ` +
        `-c kafka.properties --add-scram 'SCRAM-SHA-512=[name=${user},password=${password}]'`,
    );
    const client = { clientId: "trial", bootstrapBrokers: [`127.0.0.1:${plain}`] };
    await box.start(`${java} kafka.Kafka kafka.properties`, async () => {
      const producer = new Producer(client);
      try {
        await producer.metadata({ topics: ["events"], autocreateTopics: true });
      } finally {
        await producer.close();
      }
    });
    const consumer = new Consumer({ ...client, groupId: "trial", deserializers: stringDeserializers, retries: 60 });
    const seen: Envelope[] = [];
    const stream = await consumer.consume({ topics: ["events"], mode: "earliest", maxWaitTime: 100 });
    stream.on("data", ({ value }) => seen.push(recordIn(value))).on("error", () => "the broker is being stopped");
    return { port, records: () => Promise.resolve(seen), close: () => consumer.close(true) };
  },
};

/** No distribution packages Elasticsearch. This stand-in has the requests of its document API that sherd uses. */
const elasticsearch: TargetServer = {
  type: "elasticsearch",
  missing: null,
  setting: (name, at) =>
    `notify_elasticsearch:${name} url=https://${at.host}:${at.port} index=${name} format=${name} username=${user} password=${at.password}`,
  start(box) {
    const indexes = new Map<string, Map<string, Envelope>>();
    const respond = async (request: Request): Promise<number> => {
      if (request.headers.get("authorization") !== `Basic ${btoa(`${user}:${password}`)}`) return 401;
      const [, name = "", kind, id = crypto.randomUUID()] = new URL(request.url).pathname.split("/");
      const index = indexes.get(name);
      if (kind === undefined && request.method === "PUT")
        return index === undefined && indexes.set(name, new Map()) ? 200 : 400;
      if (index === undefined || request.method === "HEAD") return index === undefined ? 404 : 200;
      if (request.method === "DELETE") return index.delete(id) ? 200 : 404;
      index.set(id, recordIn(await request.text()));
      return 201;
    };
    const fetch = async (request: Request) => Response.json({}, { status: await respond(request) });
    const server = Bun.serve({ hostname: "127.0.0.1", port: 0, tls: serverTls(box), fetch });
    const all = (name: string): Envelope[] => [...(indexes.get(name)?.values() ?? [])];
    return Promise.resolve({
      port: server.port as number,
      records: () => Promise.resolve(all("access")),
      keys: () =>
        Promise.resolve(all("namespace").map(({ s3 }) => `${s3.bucket.name}/${decodeURIComponent(s3.object.key)}`)),
      close: () => server.stop(true),
    });
  },
};

export const SERVERS: Readonly<Record<string, TargetServer>> = {
  ...{ webhook, redis, postgresql, nats: nats(false), jetstream: nats(true), mqtt, elasticsearch },
  ...{ mysql, amqp, kafka },
};
