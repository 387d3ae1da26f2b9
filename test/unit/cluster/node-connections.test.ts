/** Nodes over real sockets on the port of the server, plain and with TLS; and others who knock there. */
import { afterAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dialNode, NodeListener, type PeerOptions } from "../../../src/cluster/node-connections.ts";
import { type ClusterKeys, clusterKey, proved } from "../../../src/cluster/proof.ts";
import { RemoteNode } from "../../../src/cluster/remote-node.ts";
import { loadCodec } from "../../../src/codec/native.ts";
import { good } from "../../../src/core/fan-out.ts";
import { SpareBuffers } from "../../../src/core/spare-buffers.ts";
import type { Drive } from "../../../src/storage/drive/drive.ts";
import { type Clock, realClock } from "../../../src/sys/clock.ts";
import { type RunningServer, startHttpServer } from "../../../src/sys/http.ts";
import { realRng } from "../../../src/sys/rng.ts";
import { CertificateFolder } from "../../../src/sys/tls.ts";
import { must } from "../../contract/drive-makers.ts";
import { MemoryConnection } from "./memory-connection.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-nodes-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const made = Bun.spawnSync(
  [
    ...["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2"],
    ...["-subj", "/CN=localhost", "-addext", "subjectAltName=IP:127.0.0.1"],
    ...["-keyout", "private.key", "-out", "public.crt"],
  ],
  { cwd: folder },
);
expect(made.exitCode).toBe(0);

const [NEW, OLD, OTHER] = await Promise.all([clusterKey("new"), clusterKey("old"), clusterKey("other")]);
const KEYS: ClusterKeys = [NEW];

function optionsWith(keys: ClusterKeys, clock: Clock = realClock()): PeerOptions {
  return { keys, clock, rng: realRng(), room: new SpareBuffers() };
}

const drive = {
  id: "id",
  endpoint: "/d",
  state: "ok",
  near: null,
  settle: () => Promise.resolve(good(undefined)),
  readFrames: (_file: unknown, frames: readonly { readonly slot: Uint8Array }[]) => {
    for (const { slot } of frames) slot.fill(7);
    return Promise.resolve(good(undefined));
  },
} as unknown as Drive;

interface Served {
  readonly server: RunningServer;
  readonly listener: NodeListener;
  readonly target: { readonly host: string; readonly port: number; readonly authorities: readonly string[] | null };
}

async function served(isTls: boolean, options: PeerOptions): Promise<Served> {
  const listener = new NodeListener({ drives: [drive] }, options);
  const tls = isTls ? ((await CertificateFolder.open(folder))?.folder ?? null) : null;
  const server = startHttpServer({
    host: "127.0.0.1",
    port: 0,
    tls,
    calls: loadCodec(),
    headerBytesMax: 64 * 1024,
    bodyIdleMs: 60_000,
    headerMs: 60_000,
    idleMs: 60_000,
    connectionsMax: 10,
    upgrade: listener,
    failed: (error) => {
      throw error;
    },
    handlerAt:
      () =>
      async ({ request, response }) => {
        let bytes = 0;
        for (let piece = await request.body.next(); piece !== null; piece = await request.body.next())
          bytes += piece.length;
        await response.send(200, [], `${request.method} ${bytes}`);
      },
  });
  const authorities = isTls ? [readFileSync(join(folder, "public.crt"), "utf8")] : null;
  return { server, listener, target: { host: "127.0.0.1", port: server.port, authorities } };
}

describe.each([false, true])("with TLS: %p", (isTls) => {
  test("a node that knows the secret uses the drives; when the server stops, they are away", async () => {
    const { server, listener, target } = await served(isTls, optionsWith(KEYS));
    const options = optionsWith(KEYS);
    const node = new RemoteNode(options);
    const dialled = await dialNode(node, target, options);
    expect([dialled.ok, listener.connections]).toEqual([true, 2]);
    const remote = node.drives[0] as Drive;
    await Promise.all(
      Array.from({ length: 100 }, (_, i) => remote.settle({ bucket: "b", path: "k" }, BigInt(i)).then(must)),
    );
    const slots = Array.from({ length: 20 }, () => new Uint8Array(new ArrayBuffer(1024 * 1024)));
    const file = { bucket: "b", path: "k", dataDir: "d", part: 1 };
    await Promise.all(slots.map((slot) => remote.readFrames(file, [{ slot, offset: 0 }]).then(must)));
    expect(slots.every((slot) => slot.every((byte) => byte === 7))).toBe(true);
    expect(await server.stop(1_000)).toBe(true);
    while (remote.state !== "faulty") await new Promise((resolve) => setImmediate(resolve));
  });

  test("another secret is refused; while one is changed, either will do", async () => {
    const { server, target } = await served(isTls, optionsWith([NEW, OLD]));
    const outcomes: boolean[] = [];
    for (const keys of [[OTHER], [OLD], [OTHER, NEW], [NEW]] as readonly ClusterKeys[]) {
      const options = optionsWith(keys);
      const node = new RemoteNode(options);
      outcomes.push((await dialNode(node, target, options)).ok);
      node.close();
    }
    expect(outcomes).toEqual([false, true, true, true]);
    await server.stop(1_000);
  });
});

const ASK = "GET / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: sherd-rpc\r\n\r\n";

/** Sends each piece when so many bytes have come; how many came until it was cut off. */
async function knock(port: number, sends: (received: Buffer) => Uint8Array | null): Promise<Buffer> {
  const socket: Socket = connect(port, "127.0.0.1", () => socket.write(ASK));
  let received = Buffer.alloc(0);
  socket.on("error", () => socket.destroy());
  socket.on("data", (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    const answer = sends(received);
    if (answer !== null) socket.write(answer);
  });
  await new Promise((resolve) => socket.on("close", resolve)); // reset or ended
  return received.subarray(received.indexOf("\r\n\r\n") + 4);
}

const GREETING = Buffer.concat([Buffer.from("sherd\0\0\x01"), Buffer.alloc(32, 5)]);

test("who floods the port, or greets wrong, is cut off without a word", async () => {
  const { server, listener } = await served(false, optionsWith(KEYS));
  let isFirst = true;
  const once = (bytes: Uint8Array) => (): Uint8Array | null => {
    const now = isFirst ? bytes : null;
    isFirst = false;
    return now;
  };
  for (const bytes of [Buffer.alloc(8 * 1024 * 1024, 1), Buffer.alloc(40, 1), Buffer.concat([GREETING, GREETING])]) {
    isFirst = true;
    expect((await knock(server.port, once(bytes))).length).toBe(0);
  }
  expect(listener.connections).toBe(0);
  await server.stop(1_000);
});

test("a proof that was overheard is worth nothing on another connection", async () => {
  const { server, listener, target } = await served(false, optionsWith(KEYS));
  // Somebody who passes on what a node says, and keeps it.
  const said: Buffer[] = [];
  const proxy = Bun.listen<{ to: Socket }>({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      open(socket) {
        const to = connect(target.port, target.host);
        to.on("data", (bytes) => socket.write(bytes));
        to.on("error", () => to.destroy());
        socket.data = { to };
      },
      data(socket, bytes) {
        said.push(Buffer.from(bytes));
        socket.data.to.write(bytes);
      },
      close: (socket) => {
        socket.data.to.destroy();
      },
    },
  });
  const options = optionsWith(KEYS);
  const node = new RemoteNode(options);
  expect((await dialNode(node, { ...target, port: proxy.port }, options)).ok).toBe(true);
  node.close();
  const greeting = said.find((bytes) => bytes.length === 40) as Buffer;
  const proof = said.find((bytes) => bytes.length === 64) as Buffer;
  let step = 0;
  const heard = await knock(server.port, () => [greeting, proof][step++] ?? null);
  expect(heard.length).toBe(32); // a number, and no proof
  while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
  proxy.stop(true);
  await server.stop(1_000);
});

test("a proof is worth nothing where somebody stands in between who speaks TLS with both", async () => {
  const outcomes = async (bindings: readonly [number, number]): Promise<boolean[]> => {
    const [dialled, accepted] = MemoryConnection.pair();
    const links = await Promise.all([
      proved(dialled, { ...optionsWith(KEYS), role: "dialler", binding: new Uint8Array(32).fill(bindings[0]) }),
      proved(accepted, { ...optionsWith(KEYS), role: "acceptor", binding: new Uint8Array(32).fill(bindings[1]) }),
    ]);
    return links.map((link) => link !== null);
  };
  expect([await outcomes([1, 1]), await outcomes([1, 2])]).toEqual([
    [true, true],
    [false, false],
  ]);
});

test("who upgrades and says nothing is cut off after a while", async () => {
  const clock = realClock();
  const hasty: Clock = { ...clock, after: (ms, run) => clock.after(ms / 100, run) };
  const { server } = await served(false, optionsWith(KEYS, hasty));
  expect((await knock(server.port, () => null)).length).toBe(0);
  await server.stop(1_000);
});

test("a request that offers HTTP/2 stays a request", async () => {
  const { server } = await served(false, optionsWith(KEYS));
  const socket = connect(server.port, "127.0.0.1");
  socket.write("PUT / HTTP/1.1\r\nHost: h\r\nConnection: Upgrade, HTTP2-Settings, close\r\nUpgrade: h2c\r\n");
  socket.write("HTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\nContent-Length: 5\r\n\r\nhello");
  let answer = "";
  socket.on("data", (bytes) => {
    answer += bytes.toString();
  });
  await once(socket, "close");
  expect(answer).toStartWith("HTTP/1.1 200 ");
  expect(answer).toEndWith("PUT 5");
  await server.stop(1_000);
});
