/** A client that has logged in chooses the sizes of its channel, and must not turn them into work for the server. */
import { afterAll, expect, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { type EventEmitter, once } from "node:events";
import type { Socket } from "node:net";
import * as ssh2 from "ssh2";
import { realClock } from "../../../src/sys/clock.ts";
import { listenSftp, STATUS, UNREAD_RESPONSES_MAX } from "../../../src/sys/net/sftp-listener.ts";
import { waitFor } from "../../wait-for.ts";

interface Sftp {
  opendir(path: string, done: (error?: Error) => void): void;
  realpath(path: string, done: (error?: Error) => void): void;
  readlink(path: string, done: (error?: Error) => void): void;
}

interface Client extends EventEmitter {
  readonly _protocol: {
    session(id: number, windowBytes: number, packetBytes: number): void;
    channelWindowAdjust(): void;
    rekey(): void;
  };
  readonly _sock: Socket;
  connect(config: object): void;
  sftp(opened: (error: Error | undefined, sftp: Sftp) => void): void;
  destroy(): void;
}

const LARGE = Buffer.alloc(128 * 1024);
/** The users whose connection the server has closed. */
const ended = new Set<string>();

const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const listener = await listenSftp({
  address: { host: "127.0.0.1", port: 0 },
  hostKey: privateKey.export({ type: "sec1", format: "pem" }).toString(),
  methods: ["password"],
  algorithms: { key: [], kex: [], cipher: [], mac: [] },
  clock: { ...realClock(), elapsedMs: () => 0 },
  onConnections: () => undefined,
  login: async (user) => ({
    user,
    setUnread: () => undefined,
    handle: async (request) => (request === "OPENDIR" ? { data: LARGE } : { status: STATUS.failure }),
    close: async () => void ended.add(user),
  }),
});
afterAll(() => listener.stop());

/** Opens a channel whose window is never renewed. `sftp` is null if the server refuses. */
async function open(windowBytes: number, packetBytes: number, username = "user") {
  const client = new (ssh2 as unknown as { Client: new () => Client }).Client();
  const closed = new Promise<null>((resolve) => client.on("close", () => resolve(null)));
  client.on("error", () => undefined);
  client.connect({ host: "127.0.0.1", port: listener.port, username, password: "secret" });
  await once(client, "ready");

  const protocol = client._protocol;
  const session = protocol.session.bind(protocol);
  protocol.session = (id) => session(id, windowBytes, packetBytes);
  protocol.channelWindowAdjust = () => undefined;

  const opened = new Promise<Sftp | null>((resolve) => client.sftp((error, sftp) => resolve(error ? null : sftp)));
  return { sftp: await Promise.race([opened, closed]), client, [Symbol.dispose]: () => client.destroy() };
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
  const ask = (): void => channel.sftp?.[name]("/", () => undefined);
  for (let sent = 0; sent < UNREAD_RESPONSES_MAX + 100; sent++) ask();

  await waitFor("the server to disconnect", () => {
    ask();
    return ended.has(name);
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

  await waitFor("the server to disconnect", () => ended.has("rekeying"));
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
