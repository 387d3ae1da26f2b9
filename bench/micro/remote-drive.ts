/**
 * Micro benchmark of drive RPCs: the CPU time of one call to a remote drive over loopback, both sides together. The
 * drive responds from memory, so only the round trip is measured. `bun bench/micro/remote-drive.ts`; a profile: `bun
 * --cpu-prof --cpu-prof-dir=DIR bench/micro/remote-drive.ts commit`.
 */
import { once } from "node:events";
import { type AddressInfo, createServer, connect as dial, type Socket } from "node:net";
import { good } from "#base/core/fan-out.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { SocketConnection } from "#base/http/socket-connection.ts";
import { StreamSocket } from "#base/http/stream-socket.ts";
import { realClock } from "#base/sys/clock.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { Change, CommitTerms, Drive, KeyState } from "#store/storage/drive/drive.ts";
import { encodeObjectVersion } from "#store/storage/xl-meta/xl-meta-version.ts";

const ROUNDS = 5;
const STAMP = 1_797_900_000_123_456_789n;
const KEY = { bucket: "backups-of-may", path: "hosts/alpha/2026/05/17/segment-000123.tar" };
const state: KeyState = { meta: new Uint8Array(1_100), stamp: STAMP, prev: null, promised: STAMP };
const DATA_DIR = "b3d1f0ce-52a6-4a4f-8e30-0f6d2a9b7c55";

const body = encodeObjectVersion({
  type: 1,
  versionId: "0b7e4f9a-3c52-4c0e-9d5f-4f6a3f0d8f11",
  dataDir: DATA_DIR,
  dataShards: 12,
  parityShards: 4,
  blockSizeBytes: 1024 * 1024,
  erasureIndex: 1,
  distribution: Array.from({ length: 16 }, (_, i) => i + 1),
  partNumbers: [1],
  partEtags: null,
  partSizes: [4096],
  partActualSizes: [4096],
  partIndices: null,
  sizeBytes: 4096,
  modTime: STAMP,
  metaSys: new Map([["x-minio-internal-inline-data", new TextEncoder().encode("true")]]),
  metaUsr: new Map([
    ["etag", "5d41402abc4b2a76b9719d911017c592"],
    ["content-type", "binary/octet-stream"],
  ]),
});
const change: Change = {
  kind: "put",
  body,
  versionId: "0b7e4f9a-3c52-4c0e-9d5f-4f6a3f0d8f11",
  dataDir: DATA_DIR,
  data: { kind: "inline", bytes: new Uint8Array(374) },
};
const terms: CommitTerms = { stamp: STAMP, prior: null, settles: [STAMP - 5n] };

const accepted = good({ accepted: true } as const);
const done = good(undefined);
const access = {
  readNow: () => state,
  copyNow: () => -1,
  commitNow: (
    _key: unknown,
    _change: unknown,
    _terms: unknown,
    waiter: { onResponded(outcome: typeof accepted): void },
  ) => {
    queueMicrotask(() => waiter.onResponded(accepted));
    return true;
  },
};
const writer = {
  write: () => Promise.resolve(done),
  close: () => Promise.resolve(done),
  abort: () => Promise.resolve(),
};
const local = {
  id: "id",
  endpoint: "/d",
  state: "ok",
  local: access,
  stage: () => Promise.resolve(good(writer)),
  readFrames: () => Promise.resolve(done),
} as unknown as Drive;

async function loopback(): Promise<readonly [SocketConnection, SocketConnection]> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const dialled = dial((server.address() as AddressInfo).port, "127.0.0.1");
  const [[accepted]] = await Promise.all([once(server, "connection"), once(dialled, "connect")]);
  server.close();
  const over = (stream: Socket): SocketConnection => new SocketConnection(new StreamSocket(stream), []);
  return [over(dialled), over(accepted as Socket)];
}

async function connect(): Promise<Drive> {
  const options = { clock: realClock(), spareBuffers: new SpareBuffers() };
  const [calls, data] = [await loopback(), await loopback()];
  for (const [, accepting] of [calls, data]) new DriveService(accepting, { ...options, self: { drives: [local] } });
  const node = new RemoteNode(options);
  const attached = await node.attach(calls[0], data[0]);
  if (!attached.ok) throw attached.error;
  return node.drives[0] as Drive;
}

/** Microseconds of CPU per call at this concurrency: the minimum of several rounds. */
async function measure(name: string, calls: number, call: () => Promise<unknown>): Promise<void> {
  if (!name.startsWith(process.argv[2] ?? "")) return;
  const costs: string[] = [];
  let perSecond = 0;
  for (const atOnce of [1, 16, 64]) {
    let least = Number.POSITIVE_INFINITY;
    for (let round = 0; round < ROUNDS; round++) {
      const [began, start] = [process.cpuUsage(), performance.now()];
      const client = async (): Promise<void> => {
        for (let i = 0; i < calls / atOnce; i++) await call();
      };
      await Promise.all(Array.from({ length: atOnce }, client));
      const { user, system } = process.cpuUsage(began);
      least = Math.min(least, (user + system) / calls);
      perSecond = Math.max(perSecond, (calls / (performance.now() - start)) * 1000);
    }
    costs.push(least.toFixed(1).padStart(7));
  }
  console.log(
    `${name.padEnd(24)} µs a call, with 1, 16, 64 at once: ${costs.join(" ")}; ${Math.round(perSecond)} a second`,
  );
}

const drive = await connect();
const slot = new Uint8Array(new ArrayBuffer(87_414));
const file = { ...KEY, dataDir: DATA_DIR, part: 1 };
const staged = await drive.stage("op", DATA_DIR, 1);
if (!staged.ok) throw staged.error;
const region = new Uint8Array(new ArrayBuffer(4096 * 22));
await measure("commit of 4 KiB", 20_000, () => drive.commit(KEY, change, terms));
await measure("read", 20_000, () => drive.read(KEY));
await measure("read a shard of 87 KB", 3_000, () => drive.readFrames(file, [{ slot, offset: 0 }]));
await measure("write a shard of 90 KB", 3_000, () => staged.value.write(region, 0));
process.exit(0);
