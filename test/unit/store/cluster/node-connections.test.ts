/** Nodes over real sockets on the port of the server, plain and with TLS; and unauthorized connections to that port. */
import { afterAll, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { good } from "#base/core/fan-out.ts";
import { type RunningServer, startHttpServer } from "#base/http/server.ts";
import { CertificateFolder } from "#base/http/tls.ts";
import { type Clock, realClock } from "#base/sys/clock.ts";
import { TrustStore } from "#base/sys/net/trust-store.ts";
import { NodeListener, type NodeListenerOptions } from "#store/cluster/node-connections.ts";
import { type ClusterKeys, clusterKey, FIRST_BYTE, proved } from "#store/cluster/proof.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { Relay } from "../../../e2e/security/relay.ts";
import { dialNode } from "../../../support/dial-node.ts";
import { waitFor } from "../../../support/wait-for.ts";
import { must } from "../../drive-contract/drive-makers.ts";
import { MemoryConnection } from "./memory-connection.ts";
import { peerOptions } from "./peer-options.ts";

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

const drive = {
  id: "id",
  endpoint: "/d",
  state: "ok",
  local: null,
  settle: () => Promise.resolve(good(undefined)),
  readFrames: (_file: unknown, frames: readonly { readonly slot: Uint8Array }[]) => {
    for (const { slot } of frames) slot.fill(7);
    return Promise.resolve(good(undefined));
  },
} as unknown as Drive;

interface Served {
  readonly server: RunningServer;
  readonly listener: NodeListener;
  readonly target: { readonly host: string; readonly port: number; readonly trust: TrustStore | null };
}

async function served(isTls: boolean, options: NodeListenerOptions): Promise<Served> {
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
  const trust = isTls ? new TrustStore(options.clock, {}, [folder]) : null;
  return { server, listener, target: { host: "127.0.0.1", port: server.port, trust } };
}

describe.each([false, true])("with TLS: %p", (isTls) => {
  test("a node that knows the secret uses the drives; when the server stops, they are offline [slow]", async () => {
    const { server, listener, target } = await served(isTls, peerOptions(KEYS));
    const options = peerOptions(KEYS);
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
    await waitFor("the drive to be offline", () => remote.state === "faulty");
  });

  test("another secret is refused; while one is changed, either will do", async () => {
    const { server, target } = await served(isTls, peerOptions([NEW, OLD]));
    const outcomes: boolean[] = [];
    for (const keys of [[OTHER], [OLD], [OTHER, NEW], [NEW]] as readonly ClusterKeys[]) {
      const options = peerOptions(keys);
      const node = new RemoteNode(options);
      outcomes.push((await dialNode(node, target, options)).ok);
      node.close();
    }
    expect(outcomes).toEqual([false, true, true, true]);
    await server.stop(1_000);
  });
});

/** Sends the next piece at first, and whenever bytes have come. Returns all that came until it was cut off. */
async function knock(port: number, pieces: Uint8Array[]): Promise<Buffer> {
  const sendNext = (): void => {
    const piece = pieces.shift();
    if (piece !== undefined) socket.write(piece);
  };
  const socket: Socket = connect(port, "127.0.0.1", sendNext);
  let received = Buffer.alloc(0);
  socket.on("error", () => socket.destroy());
  socket.on("data", (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    sendNext();
  });
  await new Promise((resolve) => socket.on("close", resolve)); // reset or ended
  return received;
}

const GREETING = Buffer.concat([Buffer.from("\xf5sherd\0\x03\0\x0a\0\x0a", "latin1"), Buffer.alloc(32, 5)]);

test("a peer that floods the port or sends a wrong greeting is disconnected silently", async () => {
  const { server, listener } = await served(false, peerOptions(KEYS));
  const wrong = [Buffer.alloc(8 * 1024 * 1024, FIRST_BYTE), Buffer.alloc(44, FIRST_BYTE)];
  for (const bytes of [...wrong, Buffer.concat([GREETING, GREETING])])
    expect((await knock(server.port, [bytes])).length).toBe(0);
  expect(listener.connections).toBe(0);
  await server.stop(1_000);
});

test("a captured proof cannot be replayed on another connection", async () => {
  const { server, listener, target } = await served(false, peerOptions(KEYS));
  using proxy = await Relay.open(target);
  const options = peerOptions(KEYS);
  const node = new RemoteNode(options);
  expect((await dialNode(node, { ...target, port: proxy.port }, options)).ok).toBe(true);
  node.close();
  const [greeting, proof] = [44, 130].map((length) => proxy.seen.find((bytes) => bytes.length === length));
  const heard = await knock(server.port, [greeting, proof] as Buffer[]);
  expect(heard.length).toBe(78); // greeting, versions, nonce and public key, and no proof
  await waitFor("all connections to close", () => listener.connections === 0);
  await server.stop(1_000);
});

test("a proof is invalid if a man in the middle terminates TLS on both sides", async () => {
  const outcomes = async (bindings: readonly [number, number]): Promise<boolean[]> => {
    const forged = (): void => undefined;
    const [dialled, accepted] = MemoryConnection.pair();
    const links = await Promise.all([
      proved(dialled, { ...peerOptions(KEYS), forged, role: "dialler", binding: new Uint8Array(32).fill(bindings[0]) }),
      proved(accepted, {
        ...peerOptions(KEYS),
        forged,
        role: "acceptor",
        binding: new Uint8Array(32).fill(bindings[1]),
      }),
    ]);
    return links.map((link) => link.ok);
  };
  expect([await outcomes([1, 1]), await outcomes([1, 2])]).toEqual([
    [true, true],
    [false, false],
  ]);
});

test("the key of a process cannot be borrowed, and a machine without AES is understood", async () => {
  const host = peerOptions([await clusterKey("root", true)]);
  const isHost = (id: string): Promise<boolean> => Promise.resolve(id === host.processKey.id);
  const { server, target } = await served(false, { ...peerOptions(host.keys), isHost });
  const borrower = peerOptions(host.keys);
  Object.assign(borrower.processKey, { publicKey: host.processKey.publicKey });
  const ciphers = { hasAes: false, create: host.ciphers.create.bind(host.ciphers) };
  const outcomes: boolean[] = [];
  for (const options of [host, { ...host, ciphers }, peerOptions(host.keys), borrower]) {
    const node = new RemoteNode(options);
    outcomes.push((await dialNode(node, target, options)).ok);
    node.close();
  }
  expect(outcomes).toEqual([true, true, false, false]);
  await server.stop(1_000);
});

test("a peer that stalls in the handshake is disconnected after a timeout", async () => {
  const clock = realClock();
  const hasty: Clock = { ...clock, after: (ms, run) => clock.after(ms / 100, run) };
  const { server } = await served(false, peerOptions(KEYS, hasty));
  expect((await knock(server.port, [Buffer.of(FIRST_BYTE)])).length).toBe(0);
  await server.stop(1_000);
});

test("a request that offers HTTP/2 stays a request", async () => {
  const { server } = await served(false, peerOptions(KEYS));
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
