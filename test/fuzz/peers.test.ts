/**
 * What a peer may send, damaged in every way: frames, calls that reach a real drive, and responses. Each gets a
 * response or closes the connection; nothing crashes the process. Checksums are recomputed, so that the damage reaches
 * the decoders.
 */
import { expect } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { CallClient } from "#store/cluster/call-client.ts";
import { DriveService } from "#store/cluster/drive-service.ts";
import { heartbeat, hello, NO_FACTS } from "#store/cluster/hello.ts";
import { NODE_CALL } from "#store/cluster/node-calls.ts";
import { PLAIN_CALLS, type PlainCallName } from "#store/cluster/wire/call-shapes.ts";
import { DATA_CALL } from "#store/cluster/wire/data-calls.ts";
import { checkOf, FRAME, HEAD_BYTES } from "#store/cluster/wire/frame.ts";
import { FrameReader } from "#store/cluster/wire/frame-reader.ts";
import type { Shape } from "#store/cluster/wire/shape.ts";
import type { Drive } from "#store/storage/drive/drive.ts";
import { must, openSimulated, simulatedDriveDisk, stillClock } from "../unit/drive-contract/drive-makers.ts";
import { EVERY_CALL } from "../unit/store/cluster/every-call.ts";
import { fuzz } from "./fuzz.ts";

const spareBuffers = new SpareBuffers();
/** The event loop has no turns while the fuzzer runs. */
const CLOCK = { ...stillClock(), yieldNow: () => Promise.resolve() };

/** The peer's side of the connection, controlled by the test. */
class Wire implements Connection {
  readonly unsentBytes = 0;
  readonly isFull = false;
  isClosed = false;
  end: ConnectionEnd | null = null;
  start(end: ConnectionEnd): void {
    this.end = end;
  }
  write(): void {}
  pause(): void {}
  resume(): void {}
  close(): void {
    this.isClosed = true;
  }
}

interface Sent {
  readonly kind: number;
  readonly number: number;
  readonly place?: number;
  readonly bulk?: number;
}

function frameOf({ kind, number, place = 0, bulk = 0 }: Sent, write: (to: MsgpackWriter) => void): Uint8Array {
  const fields = new MsgpackWriter();
  write(fields);
  const frame = new Uint8Array(HEAD_BYTES + fields.length + bulk);
  const view = new DataView(frame.buffer);
  view.setUint32(4, fields.length);
  view.setUint32(8, bulk);
  view.setUint32(12, 1);
  view.setUint32(16, (kind << 24) | (number << 16));
  view.setUint32(20, place << 16);
  frame.set(fields.finish(), HEAD_BYTES);
  return checked(frame);
}

/** The frame as its head says, with the checksum that it should have. */
function checked(input: Uint8Array): Uint8Array {
  if (input.length < HEAD_BYTES) return input;
  const view = new DataView(input.buffer, input.byteOffset, input.length);
  const fieldsEnd = HEAD_BYTES + view.getUint32(4);
  const bulkEnd = fieldsEnd + view.getUint32(8);
  if (bulkEnd > input.length) return input;
  view.setUint32(0, checkOf(input.subarray(4, fieldsEnd)));
  return input;
}

const names = Object.keys(EVERY_CALL) as PlainCallName[];
const D1 = "d1111111-1111-4111-8111-111111111111";

const CALLS: readonly Uint8Array[] = [
  frameOf({ kind: FRAME.request, number: 1 }, (to) => {
    to.str("n1:9000");
    to.bin(new Uint8Array(20));
  }),
  ...names.map((name) => {
    const { number, args } = PLAIN_CALLS[name];
    return frameOf({ kind: FRAME.call, number }, (to) => {
      for (const [i, shape] of (args as readonly Shape<unknown>[]).entries()) shape.write(to, EVERY_CALL[name].args[i]);
    });
  }),
  ...Object.values(NODE_CALL).map((number) =>
    frameOf({ kind: FRAME.call, number }, (to) => {
      to.arrayHeader(1);
      to.uint(0);
      for (const text of ["bucket", "a/key"]) to.str(text);
      to.uint(500);
    }),
  ),
  frameOf({ kind: FRAME.call, number: DATA_CALL.stage }, (to) => writeFile(to, 7)),
  frameOf({ kind: FRAME.call, number: DATA_CALL.stageWhole, bulk: 200 }, (to) => writeFile(to, null)),
  frameOf({ kind: FRAME.call, number: DATA_CALL.write, bulk: 200 }, (to) => {
    to.uint(7);
    to.uint(0);
  }),
  frameOf({ kind: FRAME.call, number: DATA_CALL.close }, (to) => to.uint(7)),
  frameOf({ kind: FRAME.call, number: DATA_CALL.abort }, (to) => to.uint(7)),
  frameOf({ kind: FRAME.call, number: DATA_CALL.readFrames }, (to) => {
    to.arrayHeader(3);
    for (const text of ["bucket", "a/key", D1]) to.str(text);
    to.uint(1);
    for (const value of [500, 0]) {
      to.arrayHeader(1);
      to.uint(value);
    }
  }),
  frameOf({ kind: FRAME.ping, number: 0 }, () => undefined),
  frameOf({ kind: FRAME.cancel, number: 0 }, () => undefined),
];

function writeFile(to: MsgpackWriter, writer: number | null): void {
  if (writer !== null) to.uint(writer);
  to.arrayHeader(3);
  to.str("op");
  to.str(D1);
  to.uint(1);
}

fuzz("frames", {
  samples: CALLS,
  errors: [FormatError],
  run(input) {
    const reader = new FrameReader({ boundOf: () => 100_000, onFrame: ({ fields }) => fields.skip() }, spareBuffers);
    const half = input.length >> 1;
    for (const piece of [input.subarray(0, half), input.subarray(half)]) reader.push(piece);
  },
});

/** The drive, and its outstanding calls. */
function followed(drive: Drive): { readonly drive: Drive; readonly answers: Promise<unknown>[] } {
  const answers: Promise<unknown>[] = [];
  const follow = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(from, name) {
        const value = Reflect.get(from, name) as unknown;
        if (name === "maintenance") return follow(value as object);
        if (name === "local" || typeof value !== "function") return value;
        return (...args: unknown[]): unknown => {
          const answer = (value as (...given: unknown[]) => unknown).apply(from, args);
          if (answer instanceof Promise) answers.push(answer);
          return answer;
        };
      },
    });
  return { drive: follow(drive), answers };
}

/** A simulated disk keeps all that was ever written to it: a new drive comes after so many inputs. */
const INPUTS_A_DRIVE = 500;
let inputs = 0;
let current = await freshDrive();

async function freshDrive(): Promise<Drive> {
  const drive = await openSimulated(simulatedDriveDisk(1), 1);
  must(await drive.makeBucket("bucket"));
  return drive;
}

fuzz("calls of another node", {
  samples: CALLS,
  errors: [],
  async run(input) {
    if (++inputs % INPUTS_A_DRIVE === 0) current = await freshDrive();
    const wire = new Wire();
    const { drive, answers } = followed(current);
    const service = new DriveService(wire, { clock: CLOCK, spareBuffers, self: { drives: [drive] } });
    wire.end?.received(CALLS.at(-8) as Uint8Array); // a writer is open
    await Promise.all(answers);
    wire.end?.received(checked(input));
    for (const answer of await Promise.allSettled(answers))
      if (answer.status === "rejected" && !(answer.reason instanceof FormatError)) throw answer.reason;
    service.close();
  },
});

const ANSWERS: readonly Uint8Array[] = names.map((name) =>
  frameOf({ kind: FRAME.response, number: 0 }, (to) =>
    (PLAIN_CALLS[name].response as Shape<unknown>).write(to, EVERY_CALL[name].answer),
  ),
);

fuzz("answers of another node", {
  samples: [
    ...ANSWERS,
    frameOf({ kind: FRAME.hello, number: 0 }, (to) =>
      hello.write(to, {
        drives: [{ id: D1, endpoint: "http://n1:9000/d", state: "ok" }],
        facts: {
          ...NO_FACTS,
          start: D1,
          pools: [{ drives: 4, setSize: 4, argument: "a", hosts: [0, 1], need: "required" }],
          settings: new Map([["a", "b"]]),
        },
      }),
    ),
    frameOf({ kind: FRAME.pong, number: 0 }, (to) =>
      heartbeat.write(to, { states: ["ok", "faulty"], nowMs: 1, progress: ["ok", "slow"] }),
    ),
    frameOf({ kind: FRAME.refusal, number: 1 }, (to) => {
      to.str("words");
      to.mapHeader(1);
      to.str("errno");
      to.float64(5);
    }),
  ],
  errors: [],
  async run(input, chance) {
    const wire = new Wire();
    const client = new CallClient(wire, { clock: CLOCK, spareBuffers });
    const { number, response } = PLAIN_CALLS[chance.pick(names)];
    const asked = client.call({
      number,
      name: "call",
      isTimed: false,
      write: () => undefined,
      read: ({ fields }) => (response as Shape<unknown>).read(fields),
    });
    wire.end?.received(checked(input));
    client.close();
    expect(typeof (await asked).ok).toBe("boolean");
  },
});
