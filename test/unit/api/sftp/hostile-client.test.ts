/** A client that has logged in chooses the sizes of its channel, and must not turn them into work for the server. */
import { afterAll, afterEach, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { type EventEmitter, once } from "node:events";
import type { Socket } from "node:net";
import * as ssh2 from "ssh2";
import { STALL_MS, UNREAD_HIGH_WATER } from "#api/sftp/ssh/channel.ts";
import { LOGIN_MS, listenSftp, STATUS, UNREAD_RESPONSES_MAX } from "#api/sftp/ssh/listener.ts";
import { realClock } from "#base/sys/clock.ts";
import { waitFor } from "../../../support/wait-for.ts";

interface Sftp {
  end(): void;
  readonly outgoing: { readonly id: number; readonly window: number };
  opendir(path: string, done: (error?: Error) => void): void;
  realpath(path: string, done: (error?: Error) => void): void;
  readlink(path: string, done: (error?: Error) => void): void;
}

interface Client extends EventEmitter {
  readonly _protocol: {
    session(id: number, windowBytes: number, packetBytes: number): void;
    channelWindowAdjust(id: number, bytes: number): void;
    channelData(id: number, data: Buffer): void;
    ping(): void;
    rekey(): void;
  };
  readonly _sock: Socket;
  connect(config: object): void;
  sftp(opened: (error: Error | undefined, sftp: Sftp) => void): void;
  destroy(): void;
}

const MIB = 1024 * 1024;
const LARGE = Buffer.alloc(128 * 1024);
/** The users whose connection the server has closed. */
const ended = new Set<string>();
/** By user: the requests that were served, and the bytes that were last reported as buffered. */
const served = new Map<string, number>();
const buffered = new Map<string, number>();
/** The timers of the channels that wait for their client. */
const stalls = new Set<() => void>();

/** The gaps between handshakes end at once, and a login never times out. */
function after(ms: number, run: () => void): () => void {
  if (ms === STALL_MS) stalls.add(run);
  else if (ms !== LOGIN_MS) setImmediate(run);
  return () => stalls.delete(run);
}

const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const listener = await listenSftp({
  address: { host: "127.0.0.1", port: 0 },
  hostKey: privateKey.export({ type: "sec1", format: "pem" }).toString(),
  methods: ["password"],
  algorithms: { key: [], kex: [], cipher: [], mac: [] },
  clock: { ...realClock(), elapsedMs: () => 0, after },
  onConnections: () => undefined,
  login: async (user) => ({
    user,
    setBuffered: (bytes) => void buffered.set(user, bytes),
    async handle(request) {
      served.set(user, (served.get(user) ?? 0) + 1);
      return request === "OPENDIR" ? { data: LARGE } : { status: STATUS.failure };
    },
    close: async () => void ended.add(user),
  }),
});
afterAll(() => listener.stop());
afterEach(() => waitFor("the timers of closed connections to end", () => stalls.size === 0));

const untilStalled = () => waitFor("the server to stop answering", () => stalls.size > 0);

async function expectTimeout(user: string): Promise<void> {
  await waitFor("the server to disconnect", () => {
    for (const expire of stalls) expire();
    return ended.has(user);
  });
}

/** Opens a channel whose window is renewed only by `grant`. `sftp` is null if the server refuses. */
async function open(windowBytes: number, packetBytes: number, username = "user") {
  const client = new (ssh2 as unknown as { Client: new () => Client }).Client();
  const closed = new Promise<null>((resolve) => client.on("close", () => resolve(null)));
  client.on("error", () => undefined);
  client.connect({ host: "127.0.0.1", port: listener.port, username, password: "secret" });
  await once(client, "ready");

  const protocol = client._protocol;
  const session = protocol.session.bind(protocol);
  protocol.session = (id) => session(id, windowBytes, packetBytes);
  const grant = protocol.channelWindowAdjust.bind(protocol);
  protocol.channelWindowAdjust = () => undefined;

  const opened = new Promise<Sftp | null>((resolve) => client.sftp((error, sftp) => resolve(error ? null : sftp)));
  return { sftp: await Promise.race([opened, closed]), client, grant, [Symbol.dispose]: () => client.destroy() };
}

test("a channel with tiny packets is refused", async () => {
  for (const packetBytes of [1024, 1, 0]) {
    using channel = await open(1 << 20, packetBytes);
    expect(channel.sftp !== null).toBe(packetBytes === 1024);
  }
});

// The package answers READLINK by itself.
test.each(["realpath", "readlink"] as const)("a client that reads no response to %s is disconnected", async (name) => {
  using channel = await open(64, 32_768, name);
  for (let sent = 0; sent < UNREAD_RESPONSES_MAX + 100; sent++) channel.sftp?.[name]("/", () => undefined);

  await untilStalled();
  expect(served.get(name) ?? 0).toBeLessThan(UNREAD_HIGH_WATER.responses + 10);
  await expectTimeout(name);
});

test("a client that asks for 37 MiB at once is answered as it reads", async () => {
  using channel = await open(64, 32_768, "prefetching");
  const sftp = channel.sftp as Sftp;
  const { _sock } = channel.client;
  for (let sent = 0; sent < 300; sent++) sftp.opendir("/", () => undefined);

  await untilStalled();
  expect(served.get("prefetching")).toBe(UNREAD_HIGH_WATER.bytes / LARGE.length);

  // It does not hold up another channel of the connection.
  const other = await new Promise<Sftp>((resolve) => channel.client.sftp((_, opened) => resolve(opened)));
  await new Promise((resolve) => other.realpath("/", resolve));

  // Now only the socket holds the server back. The bytes are counted without the cost of decrypting them.
  let receivedBytes = 0;
  _sock.removeAllListeners("data").on("data", ({ length }: Buffer) => {
    receivedBytes += length;
  });
  channel.grant(sftp.outgoing.id, 2 ** 30);
  await waitFor("all responses", () => receivedBytes > 300 * LARGE.length);
  expect(buffered.get("prefetching")).toBeLessThan(2 * UNREAD_HIGH_WATER.bytes);
});

test("a client that closes a channel with waiting requests keeps its connection", async () => {
  using channel = await open(64, 32_768, "impatient");
  for (let sent = 0; sent < 20; sent++) channel.sftp?.opendir("/", () => undefined);
  await untilStalled();

  channel.sftp?.end();
  await waitFor("the requests to be served", () => served.get("impatient") === 20);
  expect(await new Promise((resolve) => channel.client.sftp(resolve))).toBeFalsy();
});

test("requests that wait close the window, count for their user, and are served later", async () => {
  using channel = await open(64, 32_768, "flooding");
  const sftp = channel.sftp as Sftp;
  for (let sent = 0; sent < 16; sent++) sftp.opendir("/", () => undefined);
  await untilStalled();

  const path = "x".repeat(32_000);
  for (let sent = 0; sent < 200; sent++) sftp.realpath(path, () => undefined);
  await waitFor("the requests to count", () => (buffered.get("flooding") ?? 0) > 5 * MIB);

  // After a round trip, every adjustment of the window has arrived. After a second one, all that it allowed.
  for (let trip = 0; trip < 2; trip++) await new Promise((resolve) => channel.client.sftp(resolve));
  expect(sftp.outgoing.window).toBe(0);
  expect(buffered.get("flooding")).toBeLessThan(7.1 * MIB);

  channel.client._protocol.channelWindowAdjust = channel.grant;
  channel.grant(sftp.outgoing.id, 2 ** 30);
  await waitFor("all requests to be served", () => served.get("flooding") === 216);
});

test("a client that gets past the high-water mark on several channels is disconnected at once", async () => {
  using channel = await open(64, 32_768, "bursting");
  const { client } = channel;
  const other = await new Promise<Sftp>((resolve) => client.sftp((_, opened) => resolve(opened)));

  // One packet of READLINK requests for "/", which the package answers all at once.
  const request = Buffer.from([0, 0, 0, 10, 19, 0, 0, 0, 1, 0, 0, 0, 1, 47]);
  const burst = Buffer.alloc(request.length * (UNREAD_RESPONSES_MAX / 2 + 100), request);
  for (const sftp of [channel.sftp as Sftp, other]) client._protocol.channelData(sftp.outgoing.id, burst);

  await waitFor("the server to disconnect", () => {
    client._protocol.ping();
    return ended.has("bursting");
  });
});

test("responses that wait for an unfinished key exchange count as unread", async () => {
  using channel = await open(2 ** 31, 32_768, "rekeying");
  const { _sock, _protocol } = channel.client;

  // In one piece, so that the exchange has begun before the first response.
  _sock.pause().cork();
  for (let sent = 0; sent < 300; sent++) channel.sftp?.opendir("/", () => undefined);
  _protocol.rekey();
  _sock.uncork();

  await untilStalled();
  expect(served.get("rekeying")).toBeLessThan(150);
  await expectTimeout("rekeying");
});

test("a client that exchanges keys again and again is disconnected", async () => {
  using channel = await open(1 << 20, 32_768, "restless");
  let exchanges = 0;
  const { client } = channel;
  client.on("handshake", () => ++exchanges < 10 && setImmediate(() => client._protocol.rekey()));
  client._protocol.rekey();

  await waitFor("the server to disconnect", () => ended.has("restless"));
  expect(exchanges).toBeWithin(2, 5);
});
