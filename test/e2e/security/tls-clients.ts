/**
 * Tries every kind of outgoing TLS connection against one certificate chain. Each client talks to a server that knows
 * only how its protocol switches to TLS. A client has accepted the chain if it sends anything after the handshake.
 */
import { once } from "node:events";
import { type AddressInfo, createServer as createPlainServer, type Socket } from "node:net";
import { createServer, type SecureContextOptions } from "node:tls";
import { dialUpgrade } from "#base/http/upgrade.ts";
import { fetchJson } from "#base/sys/net/fetch-json.ts";
import { openHttpClient, plainHttpCall } from "#base/sys/net/http-client.ts";
import { ldapDirectory } from "#base/sys/net/ldap-directory.ts";
import { fetchTransport } from "#base/sys/net/transport.ts";
import type { TrustStore } from "#base/sys/net/trust-store.ts";
import { connectAmqp } from "#base/sys/targets/amqp.ts";
import { type ConnectOptions, ignoreError } from "#base/sys/targets/connection.ts";
import { connectElasticsearch } from "#base/sys/targets/elasticsearch.ts";
import { connectKafka } from "#base/sys/targets/kafka.ts";
import { openWebhookSink } from "#base/sys/targets/log-sinks.ts";
import { sendMail } from "#base/sys/targets/mail.ts";
import { connectMqtt } from "#base/sys/targets/mqtt.ts";
import { connectMysql } from "#base/sys/targets/mysql.ts";
import { connectNats } from "#base/sys/targets/nats.ts";
import { connectPostgres } from "#base/sys/targets/postgres.ts";
import { connectRedis } from "#base/sys/targets/redis.ts";
import { openWebhook } from "#base/sys/targets/webhook.ts";

/** What a client needs to reach the test's server. */
interface Attempt {
  readonly port: number;
  /** `host:port`. */
  readonly address: string;
  readonly url: string;
  readonly trust: TrustStore;
  readonly signal: AbortSignal;
  /** Returns the options of an event target with these settings. */
  readonly target: (settings: Readonly<Record<string, string>>) => ConnectOptions;
}

const MAIL = { subject: "subject", text: "text" };

/** A client that sends nothing by itself resolves with `true` once it is connected. */
const CLIENTS: Readonly<Record<string, (attempt: Attempt) => Promise<unknown>>> = {
  node: async ({ port, trust }) => {
    const dialled = await dialUpgrade({ host: "127.0.0.1", port, trust }, () => () => undefined);
    if (dialled.ok) dialled.value.close();
    return dialled.ok;
  },
  // Replication, sites, tiers, batch jobs, imports and `sherd client` share this transport.
  s3: ({ url, trust, signal }) =>
    fetchTransport(trust)({ method: "GET", origin: url, target: "/", headers: {}, body: null, signal }),
  openId: ({ url, trust }) => fetchJson({ timeoutMs: 600_000, bytesMax: 100 }, trust)(url),
  plugin: ({ url, trust }) => plainHttpCall(trust)("GET", url),
  kms: async ({ url, trust }) => {
    const call = await openHttpClient({ certFile: null, keyFile: null, caFile: null }, trust);
    await call("GET", url);
  },
  ldaps: (attempt) => findLdapUser(attempt, "tls"),
  ldapStartTls: (attempt) => findLdapUser(attempt, "starttls"),
  webhook: async ({ url, target }) => {
    const client = await openWebhook(target({ endpoint: url }));
    await client.post("{}");
  },
  auditLog: async ({ url, target }) => {
    const send = await openWebhookSink({ ...target({ endpoint: url }), headers: {} });
    await send(["{}"]);
  },
  mail: ({ address, target }) => sendMail(target({ server: address, security: "tls" }), MAIL),
  mailStartTls: ({ address, target }) => sendMail(target({ server: address }), MAIL),
  amqp: ({ address, target }) => connectAmqp(target({ url: `amqps://${address}` })),
  elasticsearch: ({ url, target }) => connectElasticsearch(target({ url, index: "events" })),
  kafka: ({ address, target }) => connectKafka(target({ brokers: address, topic: "events", tls: "on" })),
  mqtt: ({ address, target }) => connectMqtt(target({ broker: `ssl://${address}` })),
  mqttWebSocket: ({ address, target }) => connectMqtt(target({ broker: `wss://${address}` })),
  mysql: ({ address, target }) => connectMysql(target({ dsn_string: `a:b@tcp(${address})/c?tls=true`, table: "d" })),
  nats: ({ address, target }) => connectNats(target({ address, tls: "on" })),
  postgres: ({ address, target }) =>
    connectPostgres(target({ connection_string: `postgres://${address}/a?sslmode=verify-full`, table: "b" })),
  redis: ({ address, target }) => connectRedis(target({ address: `rediss://${address}` })),
};

export const ALL_CLIENTS = Object.keys(CLIENTS);

/** A HandshakeV10 packet whose capabilities include CLIENT_SSL. Source: MySQL's client/server protocol. */
const MYSQL_GREETING = Buffer.from(
  "\x49\0\0\0\x0a8.0.0\0\x01\0\0\0saltsalt\0\xff\xff\x21\x02\0\x0f\0\x15\0\0\0\0\0\0\0\0\0\0" +
    "saltsaltsalt\0mysql_native_password\0",
  "latin1",
);
const MYSQL_SSL_REQUEST_BYTES = 36;

/** The server's part of the unencrypted exchange, for the clients that do not begin with the TLS handshake. */
const PREAMBLES: Readonly<Record<string, (socket: Socket) => unknown>> = {
  ldapStartTls: async (socket) => {
    // An ExtendedResponse "success" with the id of the request (RFC 4511 §4.14).
    const request = await receive(socket);
    socket.write(Buffer.from([0x30, 12, 2, 1, request[4] as number, 0x78, 7, 10, 1, 0, 4, 0, 4, 0]));
  },
  mailStartTls: async (socket) => {
    socket.write("220 ready\r\n");
    await receive(socket);
    socket.write("250-hello\r\n250 STARTTLS\r\n");
    await receive(socket);
    socket.write("220 go ahead\r\n");
  },
  mysql: async (socket) => {
    socket.write(MYSQL_GREETING);
    await receive(socket, MYSQL_SSL_REQUEST_BYTES);
  },
  nats: (socket) => socket.write('INFO {"version":"2.10.0","proto":1,"tls_required":true}\r\n'),
  postgres: async (socket) => {
    await receive(socket);
    socket.write("S");
  },
};

/** Returns the names of the clients that accept a server on 127.0.0.1 with the certificate chain and key of `pair`. */
export async function clientsThatConnect(pair: SecureContextOptions, trust: TrustStore): Promise<string[]> {
  const results = await Promise.all(ALL_CLIENTS.map((name) => connects(name, pair, trust)));
  return ALL_CLIENTS.filter((_, index) => results[index]);
}

async function connects(name: string, pair: SecureContextOptions, trust: TrustStore): Promise<boolean> {
  const { promise: verdict, resolve: decide } = Promise.withResolvers<boolean>();
  const secure = createServer(pair, (socket) => {
    if (name === "mail") socket.write("220 ready\r\n");
    socket.on("error", ignoreError);
    socket.once("data", () => {
      decide(true);
      socket.destroy();
    });
  });

  const plain = createPlainServer((socket) => {
    socket.on("error", ignoreError);
    Promise.resolve(PREAMBLES[name]?.(socket)).then(() => secure.emit("connection", socket), ignoreError);
  });
  await once(plain.listen(0, "127.0.0.1"), "listening");

  const { port } = plain.address() as AddressInfo;
  const address = `127.0.0.1:${port}`;
  const abort = new AbortController();
  const { signal } = abort;
  const onBroken = (): void => decide(false);
  const target: Attempt["target"] = (settings) => ({
    setting: (key) => settings[key] ?? "",
    trust,
    signal,
    onBroken,
    hash: (data) => data,
  });

  const attempt = { port, address, url: `https://${address}`, trust, signal, target };
  CLIENTS[name]?.(attempt).then((result) => decide(result === true), onBroken);
  const isConnected = await verdict;

  abort.abort();
  plain.close();
  return isConnected;
}

/** Reads `bytes` bytes, or by default whatever arrives next. Later bytes stay in the socket for the handshake. */
async function receive(socket: Socket, bytes?: number): Promise<Buffer> {
  for (;;) {
    const data = socket.read(bytes) as Buffer | null;
    if (data !== null) return data;
    await once(socket, "readable");
  }
}

function findLdapUser({ address, trust }: Attempt, transport: "tls" | "starttls"): Promise<unknown> {
  const lookup = { lookupDn: "cn=a", lookupPassword: "b" };
  const searches = { userFilter: "", groupFilter: "", userBases: [], groupBases: [] };
  const settings = { ...lookup, ...searches, verifiesCertificate: true, transport, server: address };
  return ldapDirectory(settings, trust).find("a");
}
