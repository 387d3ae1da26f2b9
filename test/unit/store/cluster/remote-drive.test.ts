/** A remote drive when things go wrong: lost and silent connections, late responses, peers that break the rules. */
import { expect, test } from "bun:test";
import { good } from "#base/core/fan-out.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import { PEER_TOPIC } from "#base/core/peers.ts";
import { untilNextTick } from "#base/sys/clock.ts";
import type { CallClient } from "#store/cluster/call-client.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { type Heartbeat, type Hello, NO_FACTS } from "#store/cluster/hello.ts";
import { PeerHandlers } from "#store/cluster/peer-handlers.ts";
import { RemoteNode } from "#store/cluster/remote-node.ts";
import { PLAIN_CALLS, type PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import { DATA_CALL, WINDOW_BYTES } from "#store/cluster/wire/data-calls.ts";
import { FRAME } from "#store/cluster/wire/frame.ts";
import { FrameWriter } from "#store/cluster/wire/frame-writer.ts";
import { reasonsOf } from "#store/erasure/set/drive-reasons.ts";
import { type Drive, DriveError, type DriveOutcome, whenBuffersFreed } from "#store/storage/drive/drive.ts";
import { DRIVE_CALLS } from "#store/storage/drive/drive-calls.ts";
import { SimulatedClock } from "../../../support/seeded.ts";
import { must } from "../../drive-contract/drive-makers.ts";
import { EVERY_CALL } from "./every-call.ts";
import { MemoryConnection, type PairOptions } from "./memory-connection.ts";

const KEY = { bucket: "bucket", path: "key" };
const DIR = "d1111111-1111-4111-8111-111111111111";

/** Timers wait for `advance`; turns of the event loop pass as they do. */
class TestClock extends SimulatedClock {
  override yieldNow(): Promise<void> {
    return new Promise((resolve) => setImmediate(resolve));
  }
  /** Advances in steps, and lets their effects run. */
  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 50) {
      await this.advance(Math.min(left, 50));
      await turnsOver();
    }
  }
}

async function turnsOver(): Promise<void> {
  for (let i = 0; i < 12; i++) await new Promise((resolve) => setImmediate(resolve));
}

interface Setting {
  readonly node: RemoteNode;
  readonly drive: Drive;
  readonly clock: TestClock;
  readonly calls: MemoryConnection;
  readonly data: MemoryConnection;
}

/** `answers`: the methods of the drive that is served. */
async function connected(answers: Partial<Drive>, options: Partial<PairOptions> = {}): Promise<Setting> {
  const clock = new TestClock();
  const node = new RemoteNode({ clock, spareBuffers: new SpareBuffers() });
  const { calls, data } = await attached(node, clock, answers, options);
  return { node, drive: node.drives[0] as Drive, clock, calls, data };
}

async function attached(
  node: RemoteNode,
  clock: TestClock,
  answers: Partial<Drive>,
  options: Partial<PairOptions> = {},
): Promise<{ readonly calls: MemoryConnection; readonly data: MemoryConnection }> {
  const [calls, data] = [MemoryConnection.pair(options), MemoryConnection.pair(options)];
  for (const [, accepted] of [calls, data])
    new DriveService(accepted, { clock, spareBuffers: new SpareBuffers(), self: { drives: [served(answers)] } });
  must(await node.attach(calls[0], data[0]));
  return { calls: calls[0], data: data[0] };
}

function served(answers: Partial<Drive>): Drive {
  return { id: "id", endpoint: "/d", state: "ok", local: null, ...answers } as Drive;
}

const never = (): Promise<never> => new Promise(() => undefined);
const codeOf = (outcome: DriveOutcome<unknown>): string => (outcome.ok ? "ok" : outcome.error.code);

test("a late heartbeat is matched with its own ping, and not with the latest", async () => {
  const clock = new TestClock();
  const lateMs: number[] = [];
  const onHeartbeat = ({ nowMs }: Heartbeat, sentMs: number): void => void lateMs.push(nowMs - sentMs);
  const { calls } = await attached(new RemoteNode({ clock, spareBuffers: new SpareBuffers(), onHeartbeat }), clock, {});

  calls.pause();
  await clock.pass(6_100);
  calls.resume();
  await turnsOver();

  expect(lateMs.length).toBeGreaterThan(2);
  expect(Math.min(...lateMs)).toBeGreaterThanOrEqual(0);
});

test("heartbeats report a stalled drive", async () => {
  const { drive, clock } = await connected({ progress: "stalled" });
  expect(drive.progress).toBe("ok");
  await clock.pass(1_100);
  expect(drive.progress).toBe("stalled");
});

test.each(Object.keys(EVERY_CALL) as PlainCallName[])(
  "%s arrives as it was called, and so does its response",
  async (name) => {
    const { args, answer } = EVERY_CALL[name];
    const seen: unknown[][] = [];
    const call = (...given: unknown[]): Promise<DriveOutcome<unknown>> => {
      seen.push(given.slice(0, args.length));
      return Promise.resolve(good(answer));
    };
    const group = { hold: () => Promise.resolve(good(true)), [name]: call } as Partial<Drive>;
    const isMaintenance = !(name in DRIVE_CALLS);
    const { drive } = await connected(
      isMaintenance ? { maintenance: group as unknown as Drive["maintenance"] } : group,
    );
    const calls = (isMaintenance ? drive.maintenance : drive) as unknown as Record<string, typeof call>;
    if (name === "release") await drive.hold(...EVERY_CALL.hold.args); // only what a caller holds is released
    const outcome = await (calls[name] as typeof call).call(calls, ...args);
    expect(must(outcome)).toEqual(answer as never);
    expect(seen).toMatchObject([args as unknown[]]); // a put arrives with its template
  },
);

test("an error arrives with its code, message and details", async () => {
  const error = new DriveError("NoSpace", "/d: it is full", {
    endpoint: "/d",
    errno: 28,
    isSameDevice: true,
    f: () => 1,
  });
  const { drive } = await connected({ space: () => Promise.resolve({ ok: false, error }) });
  const outcome = await drive.space();
  if (outcome.ok) throw new Error("it did not fail");
  const { code, message, detail } = outcome.error;
  expect({ code, message, detail }).toEqual({
    code: "NoSpace",
    message: "/d: it is full",
    detail: { endpoint: "/d", errno: 28, isSameDevice: true },
  });
});

test("the calls of a turn leave in one write, and their responses too", async () => {
  const { drive, calls } = await connected({ settle: () => Promise.resolve(good(undefined)) });
  const before = calls.writes;
  await Promise.all(Array.from({ length: 200 }, (_, i) => drive.settle(KEY, BigInt(i))));
  expect(calls.writes - before).toBe(1);
});

test("when the connection is lost, a call that was sent may have had its effect; others changed nothing", async () => {
  const { drive, node, clock, calls } = await connected({ settle: never });
  const sent = drive.settle(KEY, 1n);
  await turnsOver();
  const unsent = drive.settle(KEY, 2n);
  node.calls?.close();
  expect([codeOf(await sent), codeOf(await unsent), codeOf(await drive.settle(KEY, 3n))]).toEqual([
    "Timeout",
    "Faulty",
    "Faulty",
  ]);
  expect([drive.state, calls.isClosed]).toEqual(["faulty", true]);
  await attached(node, clock, { settle: () => Promise.resolve(good(undefined)) });
  expect([codeOf(await drive.settle(KEY, 4n)), drive.state, drive === node.drives[0]]).toEqual(["ok", "ok", true]);
});

test("a drive that its node no longer has is offline, and comes back with another number", async () => {
  const { node, drive, clock } = await connected({ settle: () => Promise.resolve(good(undefined)) });
  const settle = (): Promise<DriveOutcome<void>> => Promise.resolve(good(undefined));
  const returns = async (drives: Drive[]): Promise<void> => {
    const [calls, data] = [MemoryConnection.pair(), MemoryConnection.pair()];
    for (const [, accepted] of [calls, data])
      new DriveService(accepted, { clock, spareBuffers: new SpareBuffers(), self: { drives } });
    must(await node.attach(calls[0], data[0]));
  };
  await returns([served({ id: "another" })]);
  expect([drive.state, codeOf(await drive.settle(KEY, 1n))]).toEqual(["faulty", "Faulty"]);
  await returns([served({ id: "another" }), served({ settle })]);
  expect([drive.state, codeOf(await drive.settle(KEY, 1n))]).toEqual(["ok", "ok"]);
});

test("a node that is refused because of its hello is not used, even if that hello comes later", async () => {
  const clock = new TestClock();
  const evaluate = ({ facts }: Hello): string | null => (facts.deployment === "other" ? "another deployment" : null);
  const node = new RemoteNode({ clock, spareBuffers: new SpareBuffers(), evaluate });
  const [calls, data] = [MemoryConnection.pair(), MemoryConnection.pair()];
  const self = { drives: [served({})], facts: NO_FACTS };
  const services = [calls, data].map(
    ([, accepted]) => new DriveService(accepted, { clock, spareBuffers: new SpareBuffers(), self }),
  );
  must(await node.attach(calls[0], data[0]));
  const [drive] = node.drives;
  expect(drive?.state).toBe("ok");
  self.facts = { ...NO_FACTS, deployment: "other" };
  for (const service of services) service.greet();
  expect(await node.loss).toBe("another deployment");
  expect(drive?.state).toBe("faulty");
});

test("a node receives an RPC, and every RPC completes", async () => {
  const answers = new PeerHandlers();
  const clock = new TestClock();
  const node = new RemoteNode({ clock, spareBuffers: new SpareBuffers() });
  const [calls, data] = [MemoryConnection.pair(), MemoryConnection.pair()];
  for (const [, accepted] of [calls, data])
    new DriveService(accepted, { clock, spareBuffers: new SpareBuffers(), self: { drives: [], handlers: answers } });
  must(await node.attach(calls[0], data[0]));
  const ask = async (text: string): Promise<string> => {
    const request = new TextEncoder().encode(text);
    const answer = await (node.calls as CallClient).request(PEER_TOPIC.changes, {
      request,
      from: "n1:9000",
      isQuick: true,
    });
    return answer.ok ? new TextDecoder().decode(answer.value) : `${answer.error.code}: ${answer.error.message}`;
  };
  expect(await ask("early")).toBe("Faulty: no handler for topic 1 yet");
  answers.set(PEER_TOPIC.changes, async (request, from) => {
    const text = new TextDecoder().decode(request);
    if (text === "throw") throw new Error("it cannot be read");
    if (text === "hang") await never();
    return new TextEncoder().encode(`${text} of ${from}`);
  });
  expect(await ask("request")).toBe("request of n1:9000");
  expect(await ask("throw")).toBe("Faulty: it cannot be read");
  const hanging = Array.from({ length: 64 }, () => ask("hang"));
  expect(await ask("one more")).toBe("Faulty: 64 requests are already in flight");
  await clock.pass(6_500);
  expect(new Set(await Promise.all(hanging))).toEqual(new Set(["Timeout: request 1 timed out"]));
});

test("the drives of an unresponsive node count as hung after a moment, and as offline after two seconds", async () => {
  const { drive, clock, calls } = await connected({ settle: never });
  await clock.pass(1_000);
  const asked = drive.settle(KEY, 1n);
  await clock.pass(1_000);
  expect(drive.state).toBe("ok"); // its node answers pings
  calls.freeze();
  await clock.pass(400);
  expect(drive.state).toBe("suspect");
  await clock.pass(2_000);
  expect([drive.state, codeOf(await asked)]).toEqual(["faulty", "Timeout"]);
});

test.each(["closes", "falls silent"])("a 503 does not call a node slow whose connection %s", async (fate) => {
  const { drive, node, clock, calls } = await connected({ settle: never });
  const sent = drive.settle(KEY, 1n);
  await turnsOver();

  if (fate === "closes") node.calls?.close();
  else calls.freeze();
  await clock.pass(5_000);

  const outcomes = [await sent, await drive.settle(KEY, 2n)];
  const errors = outcomes.flatMap((outcome) => (outcome.ok ? [] : [outcome.error]));
  expect(reasonsOf(errors).explanation).toBe(": 1 not responding, 1 offline");
});

test.each([100, 900, 1_700])("a node that freezes %d ms after an idle ping is noticed without a call", async (ms) => {
  const { drive, clock, calls } = await connected({});
  await clock.pass(untilNextTick(clock, 2_000) + 2_000 + ms);
  calls.freeze();

  await clock.pass(2_700 - ms);
  expect(drive.state).toBe("suspect");
  await clock.pass(1_800);
  expect(drive.state).toBe("faulty");
});

test("an idle node is pinged every two seconds, and its data connection just often enough to stay open", async () => {
  const { drive, clock, calls, data } = await connected({});
  await clock.pass(8_000);
  const before = { calls: calls.writes, data: data.writes };

  await clock.pass(24_000);
  expect([calls.writes - before.calls, data.writes - before.data, drive.state]).toEqual([12, 3, "ok"]);
});

test("calls that are answered cause no more than a ping a second", async () => {
  const clock = new TestClock();
  let pongs = 0;
  const node = new RemoteNode({ clock, spareBuffers: new SpareBuffers(), onHeartbeat: () => void pongs++ });
  const { calls } = await attached(node, clock, { settle: () => Promise.resolve(good(undefined)) });
  const drive = node.drives[0] as Drive;

  const before = calls.writes;
  for (let call = 0; call < 20; call++) {
    await drive.settle(KEY, 1n);
    await clock.pass(500);
  }
  expect(pongs).toBeWithin(7, 14); // with those of the data connection
  expect(calls.writes - before).toBeWithin(20, 31);
});

test("a peer that is slow to respond is not pinged again and again", async () => {
  const { drive, clock, calls } = await connected({ settle: never });
  const asked = drive.settle(KEY, 1n);
  await clock.pass(1_000);

  const before = calls.writes;
  calls.pause();
  await clock.pass(1_500);
  expect([drive.state, calls.writes - before]).toEqual(["suspect", 2]);

  calls.resume();
  await clock.pass(200);
  expect([drive.state, Bun.peek.status(asked)]).toEqual(["ok", "pending"]);
});

test("a node that is starting waits for a slow peer, and pings it once a second", async () => {
  const clock = new TestClock();
  let isStarting = true;
  const node = new RemoteNode({ clock, spareBuffers: new SpareBuffers(), isStarting: () => isStarting });
  const { calls } = await attached(node, clock, { settle: never });
  const asked = (node.drives[0] as Drive).settle(KEY, 1n);
  await clock.pass(1_000);

  const before = calls.writes;
  calls.freeze();
  await clock.pass(5_000);
  expect([node.calls?.isOpen, calls.writes - before]).toEqual([true, 5]);

  isStarting = false;
  await clock.pass(3_000);
  expect([node.calls?.isOpen, codeOf(await asked)]).toEqual([false, "Timeout"]);
});

test("a service closes the connection of a node that is gone, and removes the files that it was writing", async () => {
  let aborted = 0;
  const abort = (): Promise<void> => {
    aborted++;
    return Promise.resolve();
  };
  const unstaged: string[] = [];
  const { drive, clock, data } = await connected({
    stage: () => Promise.resolve(good({ abort } as never)),
    unstage(op) {
      unstaged.push(op);
      return Promise.resolve(good(undefined));
    },
  });
  must(await drive.stage("op", DIR, 1));
  data.freeze();
  await clock.pass(25_000);
  expect([aborted, data.isClosed, unstaged]).toEqual([1, true, ["op"]]);
});

test("a thousand slow uploads through one node may each write to eight drives of another", async () => {
  const { drive } = await connected({ stage: () => Promise.resolve(good({} as never)) });
  for (let round = 0; round < 16; round++) {
    const writers = await Promise.all(Array.from({ length: 500 }, () => drive.stage("op", DIR, 1)));
    expect(writers.every(({ ok }) => ok)).toBe(true);
  }
});

test("a call without a response times out; its memory is freed when the peer has finished it", async () => {
  const reading = Promise.withResolvers<DriveOutcome<void>>();
  const { drive, clock } = await connected({ readFrames: () => reading.promise });
  const slot = new Uint8Array(new ArrayBuffer(5_000)).fill(7);
  const asked = drive.readFrames({ ...KEY, dataDir: DIR, part: 1 }, [{ slot, offset: 0 }]);
  await clock.pass(60_000);
  const outcome = await asked;
  const free = whenBuffersFreed(outcome);
  expect([codeOf(outcome), free === undefined]).toEqual(["Timeout", false]);
  reading.resolve(good(undefined));
  await free;
  expect(slot.every((byte) => byte === 7)).toBe(true); // it is the caller's again
});

test("a drive that hangs is sent a window of data and no more; what comes later keeps its order", async () => {
  const written: number[] = [];
  const answers: (() => void)[] = [];
  const write = (bytes: Uint8Array, offset: number): Promise<DriveOutcome<void>> => {
    expect(offset).toBe(Math.floor((bytes[0] as number) / files) * piece);
    written.push(bytes[0] as number);
    return new Promise((resolve) => answers.push(() => resolve(good(undefined))));
  };
  const [files, piece] = [10, WINDOW_BYTES / 8];
  const { drive } = await connected({ stage: () => Promise.resolve(good({ write } as never)) });
  const writers = await Promise.all(Array.from({ length: files }, (_, i) => drive.stage("op", DIR, i + 1).then(must)));

  const all = [0, 1].flatMap((round) =>
    writers.map((writer, i) => writer.write(new Uint8Array(piece).fill(round * files + i), round * piece)),
  );
  await turnsOver();
  expect(written.length).toBe(8);

  while (written.length < all.length || answers.length > 0) {
    answers.shift()?.();
    await turnsOver();
  }
  expect((await Promise.all(all)).map(codeOf)).toEqual(all.map(() => "ok"));
  expect(written).toEqual([...written.keys()]);
});

// ---- peers that do not keep the rules

interface Stranger {
  readonly connection: MemoryConnection;
  /** Sends a call with a right checksum. */
  call(
    number: number,
    write: (to: MsgpackWriter) => void,
    more?: { place?: number; bulk?: Uint8Array; id?: number },
  ): void;
  received: number;
}

function stranger(answers: Partial<Drive>): Stranger {
  const [connection, accepted] = MemoryConnection.pair();
  new DriveService(accepted, {
    clock: new TestClock(),
    spareBuffers: new SpareBuffers(),
    self: { drives: [served(answers)] },
  });
  const writer = new FrameWriter(connection, (run) => setImmediate(run));
  let lastId = 0;
  const made: Stranger = {
    connection,
    received: 0,
    call(number, write, { place = 0, bulk, id = ++lastId } = {}) {
      const fields = new MsgpackWriter();
      write(fields);
      writer.send({ kind: FRAME.call, id, number, drive: 0, place }, fields, bulk);
    },
  };
  connection.start({
    received: (bytes) => {
      made.received += bytes.length;
    },
    drained: () => writer.drained(),
    closed: () => writer.end(),
  });
  return made;
}

const text =
  (...values: string[]) =>
  (to: MsgpackWriter): void => {
    for (const value of values) to.str(value);
  };

test.each<[string, (peer: Stranger) => void]>([
  ["no frames", (peer) => peer.connection.write(new TextEncoder().encode("GET / HTTP/1.1\r\nHost: x\r\n\r\n"))],
  ["a bucket above the drive", (peer) => peer.call(PLAIN_CALLS.makeBucket.number, text(".."))],
  ["a path out of its bucket", (peer) => peer.call(PLAIN_CALLS.read.number, text("bucket", "a/../../b"))],
  ["an argument too few", (peer) => peer.call(PLAIN_CALLS.settle.number, text("bucket", "a"))],
  ["a writer that is not open", (peer) => peer.call(DATA_CALL.write, (to) => to.uint(5), { bulk: new Uint8Array(9) })],
  [
    "data where there are none",
    (peer) => peer.call(PLAIN_CALLS.makeBucket.number, text("b"), { bulk: new Uint8Array(9) }),
  ],
  [
    "the same call twice",
    (peer) => {
      for (const id of [7, 7]) peer.call(PLAIN_CALLS.read.number, text("bucket", "a"), { id });
    },
  ],
])("a peer that sends %s is disconnected before a drive sees it", async (_, send) => {
  let calls = 0;
  const seen = (): Promise<never> => {
    calls++;
    return never();
  };
  const peer = stranger({ read: seen, makeBucket: seen, settle: seen });
  send(peer);
  await turnsOver();
  expect(peer.connection.isClosed).toBe(true);
  expect(calls).toBeLessThan(2);
});

test("a peer that does not read its responses is subject to backpressure [slow]", async () => {
  let reads = 0;
  const meta = new Uint8Array(1024 * 1024);
  const read: Drive["read"] = () => {
    reads++;
    return Promise.resolve(good({ meta, stamp: 1n, prev: null, promised: 1n }));
  };
  const peer = stranger({ read });
  peer.connection.pause();
  for (let i = 0; i < 40; i++) {
    for (let j = 0; j < 10; j++) peer.call(PLAIN_CALLS.read.number, text("bucket", "a"));
    await turnsOver();
  }
  expect(reads).toBeLessThan(100);
  peer.connection.resume();
  for (let i = 0; i < 100 && reads < 400; i++) await turnsOver();
  expect(reads).toBe(400);
});

test("a stamp that no other one could follow reaches no drive, and the limit moves on with the clock", async () => {
  const { drive, clock } = await connected({ fence: () => Promise.resolve(good(EVERY_CALL.fence.answer)) });
  const limit = 2n ** 63n - 2n ** 59n + (BigInt(clock.nowMs()) * 1_000_000n) / 16n;
  const removal = { kind: "delete-version", versionId: "null" } as const;
  for (const stamp of [-1n, limit, 2n ** 63n - 1n]) {
    expect(codeOf(await drive.fence(KEY, stamp))).toBe("Denied");
    expect(codeOf(await drive.commit(KEY, removal, { stamp, prior: null, settles: [] }))).toBe("Denied");
  }
  await clock.pass(50);
  expect(codeOf(await drive.fence(KEY, limit + 2_000_000n))).toBe("ok");
});

test("RPCs that are served from memory are not refused, however many arrive at once", async () => {
  const answers = new PeerHandlers();
  answers.set(PEER_TOPIC.requestLock, (request) => Promise.resolve(request));
  const asked = Array.from({ length: 200 }, () => answers.handle(PEER_TOPIC.requestLock, new Uint8Array(0), "node"));
  expect(new Set((await Promise.all(asked)).map(codeOf))).toEqual(new Set(["ok"]));
});
