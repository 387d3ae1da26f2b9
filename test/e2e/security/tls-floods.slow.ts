/** Floods over TLS (ADR 0047), counted as in floods.test.ts. */

import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { BlockPool } from "#base/core/memory/block-pool.ts";
import { SlowClients } from "#base/core/memory/slow-clients.ts";
import type { HttpResponder } from "#base/http/response.ts";
import type { SocketCalls } from "#base/http/socket.ts";
import { CertificateFolder } from "#base/http/tls.ts";
import { bareServer, codec, nextTurn } from "../../unit/base/http/bare-server.ts";
import { Tally } from "./tally.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-tls-floods-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));
const NEW_PAIR = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=a";
Bun.spawnSync(["openssl", ...NEW_PAIR.split(" "), "-keyout", "private.key", "-out", "public.crt"], { cwd: root });
const tls = (await CertificateFolder.open(root))?.folder ?? null;

async function secured(port: number): Promise<TLSSocket> {
  const socket = connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false }).on("error", () => undefined);
  await once(socket, "secureConnect");
  return socket;
}

const put = (bytes: number): string => `PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`;

test("one-byte records on many connections are decrypted a few per turn", async () => {
  const [begun, read] = [new Tally(), new Tally()];
  await using server = bareServer(
    async ({ request: { body } }) => {
      begun.add();
      for (let piece = await body.next(); piece !== null; piece = await body.next()) read.add(piece.length);
    },
    { tls },
  );
  const sockets = await Promise.all(Array.from({ length: 40 }, () => secured(server.port)));
  for (const socket of sockets) socket.write(put(100_000));
  await begun.reaches(40);
  // The socket below the stream makes a record of each write at once.
  for (const { _handle } of sockets as unknown as { _handle: Bun.Socket }[])
    for (let i = 0; i < 1_500; i++) _handle.write("a");
  await read.reaches(60_000);
  expect(read.mostInTurn).toBeLessThan(30_000);
});

test("a body that is not read stays with its client, and comes whole later", async () => {
  const [read, released, dropped] = [new Tally(), Promise.withResolvers<void>(), new Tally()];
  const bytes = 32 * 1024 * 1024;
  await using server = bareServer(
    async ({ request: { body } }) => {
      await released.promise;
      for (let piece = await body.next(); piece !== null; piece = await body.next()) read.add(piece.length);
    },
    { tls, heldBytesMax: { unsigned: bytes / 8 }, cutOff: () => dropped.add() },
  );
  for (const socket of [await secured(server.port), await secured(server.port)])
    socket.write(put(bytes) + "a".repeat(bytes));
  for (let turn = 0; turn < 1_000; turn++) await nextTurn();
  expect(dropped.all).toBe(0);
  released.resolve();
  await read.reaches(2 * bytes);
});

test("handshakes that never end are evicted for a new one, and a refused request closes its connection", async () => {
  await using server = bareServer(() => Promise.resolve(), { tls, connectionsMax: 4 });
  const closed = new Tally();
  for (let i = 0; i < 100; i++)
    connect(server.port, "127.0.0.1")
      .on("error", () => undefined)
      .on("close", () => closed.add())
      .resume();
  await closed.reaches(60);
  const socket = await secured(server.port);
  socket.write("no request\r\n\r\n");
  expect(Buffer.concat(await socket.toArray()).toString()).toStartWith("HTTP/1.1 400");
  expect(closed.all).toBeLessThan(100);
});

test.each(["plain", "TLS"])(
  "the kernel takes little of a long response until its %s client has read some",
  async (kind) => {
    const [piece, pieces] = [new Uint8Array(64 * 1024), 64];
    const limits: { bytes: number; errno: number; sentBytes: number }[] = [];
    let sentBytes = 0;
    const calls: SocketCalls = {
      duplicate: (descriptor) => codec.duplicate(descriptor),
      setBacklog: (descriptor, connections) => codec.setBacklog(descriptor, connections),
      unacknowledgedBytes: (descriptor) => codec.unacknowledgedBytes(descriptor),
      limitUnsent: (descriptor, bytes) =>
        limits.push({ bytes, errno: codec.symbols.sherd_limit_unsent(descriptor, bytes), sentBytes }),
    };
    await using server = bareServer(
      async ({ response }) => {
        const sink = response.start(200, [], pieces * piece.length);
        for (; sentBytes < pieces * piece.length; sentBytes += piece.length) await sink.write(piece);
        await response.end();
      },
      { calls, tls: kind === "TLS" ? tls : null },
    );
    const socket = kind === "TLS" ? await secured(server.port) : connect(server.port, "127.0.0.1");
    socket.write("GET / HTTP/1.0\r\n\r\n");
    expect(Buffer.concat(await socket.toArray()).length).toBeGreaterThan(pieces * piece.length);
    expect(limits).toEqual([
      { bytes: 128 * 1024, errno: 0, sentBytes: 0 },
      { bytes: 0, errno: 0, sentBytes: 1024 * 1024 },
    ]);
  },
);

const BLOCK = Uint8Array.from({ length: 256 * 1024 }, (_, i) => i % 251);
const BODY_BYTES = 32 * BLOCK.length;

/** The ways to send a long body. */
const SENDERS = {
  async copies(response: HttpResponder): Promise<void> {
    response.start(200, [], BODY_BYTES);
    await response.stream(async (sink) => {
      while (response.bytesSent < BODY_BYTES) await sink.write(BLOCK);
    });
  },
  async blocks(response: HttpResponder): Promise<void> {
    const sink = response.start(200, [], BODY_BYTES);
    while (response.bytesSent < BODY_BYTES) await sink.write(BLOCK);
  },
};

test.each([
  ["plain", "copies"],
  ["TLS", "copies"],
  ["TLS", "blocks"],
] as const)("stalled %s downloads of %s share one memory limit, and another user's is complete", async (kind, way) => {
  const pool = new BlockPool(BLOCK.length);
  using _ = await pool.acquire(BLOCK.length); // puts the pool under pressure
  const [begun, dropped] = [new Tally(), [] as string[]];
  await using server = bareServer(
    async (exchange) => {
      exchange.signedBy(exchange.request.rawPath);
      begun.add();
      await SENDERS[way](exchange.response).catch(() => undefined);
      await exchange.response.end();
    },
    {
      tls: kind === "TLS" ? tls : null,
      slowClients: new SlowClients([pool]),
      heldBytesMax: { unread: 1024 * 1024 },
      cutOff: ({ user }) => dropped.push(user),
    },
  );
  const stalled = async (path: string) => {
    const socket = kind === "TLS" ? await secured(server.port) : connect(server.port, "127.0.0.1");
    const before = begun.all;
    socket.on("error", () => undefined).pause();
    socket.write(`GET ${path} HTTP/1.0\r\n\r\n`);
    await begun.reaches(before + 1);
    return socket;
  };

  const greedy = [];
  while (dropped.length === 0 && greedy.length < 70) greedy.push(await stalled("/greedy"));
  const modest = await stalled("/modest");
  const received = Buffer.concat(await modest.toArray());

  expect(new Set(dropped)).toEqual(new Set(["/greedy"]));
  expect(greedy.length).toBeGreaterThan(9); // more than would fit without small pieces
  expect(received.subarray(-BODY_BYTES).equals(Buffer.concat(Array(32).fill(BLOCK)))).toBe(true);
  for (const socket of greedy) socket.destroy();
});
