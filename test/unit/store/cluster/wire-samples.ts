/**
 * The bytes that this build sends, as the lines of the files in wire-bytes/. They are recorded between a real client
 * and a real service. `bun test/unit/store/cluster/wire-samples.ts VERSION|handshake` prints a file.
 */

import type { Build } from "#base/core/build.ts";
import { bad, good } from "#base/core/fan-out.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { NO_PEERS, PEER_TOPIC, type PeerTopic } from "#base/core/peers.ts";
import { encodeMessage } from "#base/core/rpc-topic.ts";
import type { Rng } from "#base/sys/rng.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { RemotePosition, serveFormatRpcs } from "#store/cluster/format-rpc.ts";
import type { NodeFacts } from "#store/cluster/hello.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import type { PeerNode } from "#store/cluster/peer-node.ts";
import { type ConnectionRoute, ProcessKey, type ProofOptions, proved } from "#store/cluster/proof.ts";
import { tunnelRequest } from "#store/cluster/relay.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import type { PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import { ERROR_NUMBERS } from "#store/cluster/wire/drive-error-shape.ts";
import { FRAME, type Frame } from "#store/cluster/wire/frame.ts";
import { FrameReader } from "#store/cluster/wire/frame-reader.ts";
import { FrameWriter } from "#store/cluster/wire/frame-writer.ts";
import { type Change, type Drive, DriveError, type DriveOutcome } from "#store/storage/drive/drive.ts";
import { type AnyCalls, type CallName, DRIVE_CALLS } from "#store/storage/drive/drive-calls.ts";
import type { DriveFormat, FormatReading } from "#store/storage/slot/format.ts";
import { put } from "../../drive-contract/changes.ts";
import { must, stillClock } from "../../drive-contract/drive-makers.ts";
import { EVERY_CALL } from "./every-call.ts";
import { MemoryConnection } from "./memory-connection.ts";
import { CIPHERS } from "./peer-options.ts";

const D1 = "d1111111-1111-4111-8111-111111111111";
const KEY = { bucket: "bucket", path: "key" };
const DATA = Uint8Array.of(1, 2, 3);
const CLOCK = { ...stillClock(), nowMs: () => 1_797_900_000_000, yieldNow: () => Promise.resolve() };
const BUILD: Build = {
  version: "1.0.0",
  commit: "abc",
  wire: { lowest: 10, highest: 11 },
  levels: { lowest: 1, highest: 2 },
  driveFormat: 3,
};
const FACTS: NodeFacts = {
  start: "start",
  deployment: "deployment",
  pools: (["unknown", "required", "optional"] as const).map((need) => ({
    drives: 8,
    setSize: 4,
    argument: "pool",
    hosts: [0, 1],
    need,
  })),
  settings: new Map([["region", "here"]]),
  build: BUILD,
  startedMs: 5,
  hosts: [1],
  processes: 2,
  group: "group",
  isStopping: false,
  floor: 1,
};

const PATCH = {
  kind: "patch",
  versionId: "null",
  writeStamp: 20n,
  metaUsr: new Map([["usr", "new"]]),
  metaSys: new Map([["sys", DATA]]),
} as const;
const TERMS = { stamp: 9n, prior: null, settles: [], overDamage: true, fastQuorum: 3, basis: 7 };
const BEHIND = { ...TERMS, isBehind: true };
const ACCEPTED = { accepted: true };
const refused = (reason: string): object => ({ accepted: false, reason, stamp: 8n });

type Sample = readonly [label: string, name: PlainCallName, args: readonly unknown[], answer: unknown];
const commit = (label: string, change: Change, answer: object): Sample => [
  `commit ${label}`,
  "commit",
  [KEY, change, TERMS],
  answer,
];

/** The branches that the samples of EVERY_CALL do not take. */
const VARIANTS: readonly Sample[] = [
  commit("inline", put(20n, "tag", { data: { kind: "inline", bytes: DATA } }), ACCEPTED),
  commit("bulk", put(20n, "tag", { data: { kind: "inline", bytes: new Uint8Array(20_000) } }), ACCEPTED),
  commit("none", put(20n, "tag", { data: { kind: "none" } }), ACCEPTED),
  commit("staged", put(20n, "tag", { dataDir: D1, data: { kind: "staged", op: "op1" } }), ACCEPTED),
  commit(
    "attempts",
    put(20n, "tag", { dataDir: D1, data: { kind: "upload", path: "multipart/p", keepParts: [1], attempts: [2n] } }),
    ACCEPTED,
  ),
  commit("delete-version", { kind: "delete-version", versionId: "null" }, refused("missing")),
  commit("delete-versions", { kind: "delete-versions", versionIds: ["null"] }, refused("stale")),
  ["commit behind", "commit", [KEY, { kind: "delete-version", versionId: "null" }, BEHIND], ACCEPTED],
  commit("patch", PATCH, refused("doubt")),
  commit("patch-versions", { kind: "patch-versions", patches: [PATCH] }, ACCEPTED),
  ["read settled", "read", [KEY], { meta: null, stamp: 1n, prev: null, promised: 2n, isRebuilding: true }],
  ["read in doubt", "read", [KEY], { ...EVERY_CALL.read.answer, fastQuorum: 3, basis: 7 }],
  ["read restored", "read", [KEY], { meta: null, stamp: 1n, prev: null, promised: 2n, isRestored: true }],
  ["doubts after", "doubts", [KEY], []],
  ["space in full", "space", [], { ...EVERY_CALL.space.answer, fileSystem: "xfs", disk: "sda", isOnRoot: true }],
  ["makeBucket stamped", "makeBucket", ["bucket", 5n], undefined],
  ["removeBucket stamped", "removeBucket", ["bucket", 5n], undefined],
  ["usageSum known", "usageSum", [["bucket"]], EVERY_CALL.usage.answer],
  ["readNote present", "readNote", ["note"], DATA],
];

/** Hexadecimal, but with readable text in quotes, and a long run of zeros counted. */
function shown(bytes: Uint8Array): string {
  const pieces =
    Buffer.from(bytes)
      .toString("latin1")
      .match(/[\w/.:-]{3,}|\0{12,}|./gs) ?? [];
  const show = (piece: string): string => {
    if (piece.length === 1) return piece.charCodeAt(0).toString(16).padStart(2, "0");
    return piece.startsWith("\0") ? `(00*${piece.length})` : `"${piece}"`;
  };
  return pieces.map(show).join("");
}

function tap(connection: MemoryConnection, see: (bytes: Uint8Array) => void): void {
  const write = connection.write.bind(connection);
  connection.write = (bytes) => {
    see(bytes);
    write(bytes);
  };
}

/** A client and a service, with a line for each frame between them. */
class Recording {
  readonly lines = new Set<string>();
  readonly handlers = new PeerHandlers();
  readonly node = new RemoteNode({ clock: CLOCK, spareBuffers: new SpareBuffers() });
  /** What every call of the served drive returns. */
  private outcome: DriveOutcome<unknown> = good(undefined);
  private label = "";

  async connect(wireVersion: number): Promise<Drive> {
    const answer = (): Promise<unknown> => Promise.resolve(this.outcome);
    const names = [...Object.keys(EVERY_CALL), ...Object.keys(DRIVE_CALLS)];
    const calls = Object.fromEntries(names.map((name) => [name, answer]));
    const drives = [
      ["ok", "ok"],
      ["suspect", "slow"],
      ["faulty", "stalled"],
    ].map(
      ([state, progress], i) =>
        ({
          ...calls,
          maintenance: calls,
          id: `id${i}`,
          endpoint: "/dir",
          state,
          progress,
          local: null,
        }) as unknown as Drive,
    );

    const self = { drives, facts: FACTS, handlers: this.handlers };
    const options = {
      clock: CLOCK,
      spareBuffers: new SpareBuffers(),
      wireVersion,
      self,
      linkOffer: { key: DATA, allowsClear: true },
    };
    const pairs = [MemoryConnection.pair(), MemoryConnection.pair()] as const;
    for (const connection of pairs.flat()) this.listen(connection);
    for (const [, accepted] of pairs) new DriveService(accepted, options);

    must(await this.node.attach(pairs[0][0], pairs[1][0], wireVersion));
    return this.node.drives[0] as Drive;
  }

  async record<T>(label: string, call: () => Promise<T>, outcome: DriveOutcome<unknown> = good(undefined)): Promise<T> {
    this.label = label;
    this.outcome = outcome;
    return await call();
  }

  private listen(connection: MemoryConnection): void {
    const reader = new FrameReader({ boundOf: () => 1e6, onFrame: (frame) => this.add(frame) }, new SpareBuffers());
    tap(connection, (bytes) => reader.push(bytes));
  }

  private add({ kind, number, fields, region }: Frame): void {
    const name = Object.entries(FRAME).find(([, one]) => one === kind)?.[0];
    const label = kind === FRAME.hello || kind === FRAME.ping || kind === FRAME.pong ? "link" : this.label;
    const bulk = region === null ? "" : ` + ${region.length} bytes`;
    this.lines.add(
      `${label}, ${name} = ${number} ${shown(fields.bytes.subarray(fields.offset, fields.end))}${bulk}`.trim(),
    );
  }
}

async function recordPlainCalls(recording: Recording, drive: Drive): Promise<void> {
  const samples = Object.entries(EVERY_CALL).map(
    ([name, { args, answer }]): Sample => [name, name as PlainCallName, args, answer],
  );

  for (const [label, name, [a, b, c, d], answer] of [...samples, ...VARIANTS]) {
    const calls = (name in DRIVE_CALLS ? drive : drive.maintenance) as unknown as AnyCalls;
    await recording.record(label, () => calls[name as CallName](a, b, c, d), good(answer));
  }

  const error = new DriveError("NoSpace", "full", { endpoint: "/dir", errno: 28, isMissing: true });
  await recording.record("space failing", () => drive.space(), bad(error));
}

async function recordOtherCalls(recording: Recording, drive: Drive): Promise<void> {
  const done = (): Promise<unknown> => Promise.resolve(good(undefined));
  const stage = () =>
    recording.record("stage", () => drive.stage("op1", D1, 2), good({ write: done, close: done, abort: done }));

  const first = must(await stage());
  await recording.record("write", () => first.write(DATA, 4096));
  await recording.record("close", () => first.close());
  const second = must(await stage());
  await recording.record("abort", () => second.abort());

  const frames = [{ slot: new Uint8Array(40), offset: 80 }];
  await recording.record("stageWhole", () => drive.stageWhole("op1", D1, 2, DATA));
  await recording.record("readFrames", () => drive.readFrames({ ...KEY, dataDir: D1, part: 2 }, frames));

  const node = drive.node as NonNullable<Drive["node"]>;
  await recording.record("node settle", () => node.settle([drive], KEY, 9n));
  await recording.record("node copyMetas", () => node.copyMetas([drive], KEY, 500));
  const hold = await recording.record("node hold", () => Promise.resolve(node.hold([drive], KEY)));
  await hold.granted;
  await recording.record("node release", () => hold.release());
}

async function recordRequests(recording: Recording): Promise<void> {
  const { handlers, node } = recording;
  const request = (topic: PeerTopic, bytes: Uint8Array) =>
    node.calls?.request(topic, { request: bytes, from: "node", isQuick: true });
  const format: DriveFormat = { deploymentId: D1, driveId: D1, sets: [[D1]], distribution: "SIPMOD+PARITY" };

  let reading: FormatReading = { kind: "offline" };
  const places = { readFormat: () => Promise.resolve(reading), prepareFormat: () => Promise.resolve("why not") };
  serveFormatRpcs({ ...NO_PEERS, handle: (topic, handler) => handlers.set(topic, handler) }, places, CLOCK);
  const position = (known?: DriveFormat) =>
    new RemotePosition({ request } as unknown as PeerNode, { pool: 1, position: 2, endpoint: "", known });

  const readings: FormatReading[] = [
    { kind: "offline" },
    { kind: "unformatted" },
    { kind: "corrupt", reason: "why" },
    { kind: "format", format },
  ];
  for (reading of readings) await recording.record(`readFormat ${reading.kind}`, () => position().readFormat());
  await recording.record("readFormat known", () => position(format).readFormat());
  await recording.record("prepareFormat", () => position().prepareFormat(format));

  recording.lines.add(
    `message of a topic = ${shown(encodeMessage({ text: "abc", list: [1, -1, 0.5, null], flag: true }))}`,
  );
}

/** The lines for one wire version. */
export async function frameLines(wireVersion: number): Promise<string[]> {
  const recording = new Recording();
  const drive = await recording.connect(wireVersion);
  await recordPlainCalls(recording, drive);
  await recordOtherCalls(recording, drive);
  await recordRequests(recording);
  recording.node.close();

  const numbers = (what: string, table: object): string[] =>
    Object.entries(table).map(([name, number]) => `${what} ${name} = ${number}`);
  return [
    ...numbers("frame", FRAME),
    ...numbers("error", ERROR_NUMBERS),
    ...numbers("topic", PEER_TOPIC),
    ...recording.lines,
  ];
}

function proofOptions(role: ProofOptions["role"], more: Partial<ProofOptions>): ProofOptions {
  const rng = { fill: (bytes: Uint8Array) => bytes.fill(role === "dialler" ? 0x11 : 0x12) } as Rng;
  const key = { bytes: new Uint8Array(32).fill(7), isOfRoot: false };
  return {
    role,
    rng,
    clock: CLOCK,
    build: BUILD,
    keys: [key],
    linkKey: key,
    processKey: new ProcessKey(rng),
    ciphers: { hasAes: false, create: (bytes, isAes) => CIPHERS.create(bytes, isAes) },
    binding: new Uint8Array(0),
    forged: () => undefined,
    ...more,
  };
}

/** The messages of a handshake, and the first bytes that the dialler sends after it. */
async function handshake(
  label: string,
  ofDialler: Partial<ProofOptions>,
  ofAcceptor: Partial<ProofOptions> = {},
): Promise<string[]> {
  const lines: string[] = [];
  const [dialled, accepted] = MemoryConnection.pair();
  tap(dialled, (bytes) => lines.push(`${label} ${lines.length + 1}, dialler = ${shown(bytes)}`));
  tap(accepted, (bytes) => lines.push(`${label} ${lines.length + 1}, acceptor = ${shown(bytes)}`));

  const [peer] = await Promise.all([
    proved(dialled, proofOptions("dialler", ofDialler)),
    proved(accepted, proofOptions("acceptor", ofAcceptor)),
  ]);
  if (peer.ok && peer.value.linkKeys === null) peer.value.connection.write(DATA);
  if (peer.ok && peer.value.linkKeys !== null) lines.push(`${label} key = ${shown(peer.value.linkKeys.sendKey)}`);
  dialled.close();
  return lines;
}

/** The lines that are the same for all versions. */
export async function handshakeLines(): Promise<string[]> {
  const routes: ConnectionRoute[] = ["direct", "tunnel", "relayed", "link"];
  const tls = { binding: new Uint8Array(32).fill(9) };
  const handshakes = await Promise.all([
    ...routes.map((route) => handshake(route, { route })),
    handshake("tls", tls, tls),
    handshake("other process", { process: 1 }, { processes: 2 }),
    handshake("no such process", { process: 1 }),
    handshake("no common version", { build: { ...BUILD, wire: { lowest: 12, highest: 300 } } }),
  ]);

  const [dialled] = MemoryConnection.pair();
  const head: string[] = [];
  tap(dialled, (bytes) => head.push(`whole frame = ${shown(bytes)}`));
  new FrameWriter(dialled, (run) => run()).send({ kind: 1, id: 2, number: 3, drive: 4, place: 5 }, null, DATA);

  return [...handshakes.flat(), `tunnel request = ${shown(tunnelRequest("node:9000"))}`, ...head];
}

if (import.meta.main) {
  const [, , name] = process.argv;
  console.log((await (name === "handshake" ? handshakeLines() : frameLines(Number(name)))).join("\n"));
}
