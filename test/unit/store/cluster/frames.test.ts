/** Frames: what was sent arrives whole and in order however it is cut, and nothing else is mistaken for a frame. */
import { expect, test } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { MsgpackWriter } from "#base/core/formats/msgpack.ts";
import { SpareBuffers } from "#base/core/memory/spare-buffers.ts";
import type { Connection, ConnectionEnd } from "#base/sys/connection.ts";
import { FRAME, type Frame } from "#store/cluster/wire/frame.ts";
import { FrameReader } from "#store/cluster/wire/frame-reader.ts";
import { FrameWriter } from "#store/cluster/wire/frame-writer.ts";
import { seededRng } from "../../../support/seeded.ts";

const HEAD = { kind: FRAME.call, number: 7, drive: 3, place: 0 };

/** Keeps what is written, as it was then. */
class Recorder implements Connection {
  readonly written: Uint8Array[] = [];
  unsentBytes = 0;
  isFull = false;
  start(_end: ConnectionEnd): void {}
  write(bytes: Uint8Array): void {
    this.written.push(bytes.slice());
  }
  pause(): void {}
  resume(): void {}
  close(): void {}
  get bytes(): Uint8Array {
    return new Uint8Array(Buffer.concat(this.written));
  }
}

function writerOn(connection: Connection): { readonly writer: FrameWriter; readonly turnOver: () => void } {
  let waiting: (() => void)[] = [];
  const writer = new FrameWriter(connection, (run) => waiting.push(run));
  const turnOver = (): void => {
    for (const run of waiting.splice(0)) run();
    waiting = [];
  };
  return { writer, turnOver };
}

function textOf(value: string): MsgpackWriter {
  const fields = new MsgpackWriter();
  fields.str(value);
  return fields;
}

/** What the frames say: id, text and bulk. */
function readerInto(said: [number, string, string][], bound = 2 ** 20): FrameReader {
  const onFrame = ({ id, fields, region, place }: Frame): void => {
    said.push([id, fields.str(), region === null ? "" : Bun.hash.xxHash3(region.subarray(place)).toString()]);
  };
  return new FrameReader({ boundOf: () => bound, onFrame }, new SpareBuffers());
}

const BULKS = [0, 1, 500, 20_000, 60_000];

test("frames arrive whole and in order, however they are cut", () => {
  const connection = new Recorder();
  const { writer, turnOver } = writerOn(connection);
  const sent = BULKS.map((size, id): [number, string, string] => {
    const bulk = size === 0 ? null : new Uint8Array(size).fill(id);
    writer.send({ ...HEAD, id, place: id }, textOf("x".repeat(id * 700)), bulk);
    return [id, "x".repeat(id * 700), bulk === null ? "" : Bun.hash.xxHash3(bulk).toString()];
  });
  turnOver();
  const rng = seededRng(1);
  for (const longest of [3, 23, 25, 5_000, 100_000]) {
    const said: [number, string, string][] = [];
    const reader = readerInto(said);
    const all = connection.bytes;
    for (let at = 0; at < all.length; ) {
      const piece = all.slice(at, at + 1 + Math.floor(rng.next() * longest));
      reader.push(piece);
      piece.fill(0xee);
      at += piece.length;
    }
    expect(said).toEqual(sent);
  }
});

test("the small frames of a turn are sent in one write, followed by those that waited for buffer space", () => {
  const connection = new Recorder();
  const { writer, turnOver } = writerOn(connection);
  const numbers = Array.from({ length: 50 }, (_, id) => writer.send({ ...HEAD, id }, textOf("small")));
  expect(writer.isWritten(numbers[0] as number)).toBe(false);
  turnOver();
  expect([connection.written.length, writer.isWritten(numbers[49] as number)]).toEqual([1, true]);
  connection.isFull = true;
  const late = writer.send({ ...HEAD, id: 99 }, textOf("late"));
  turnOver();
  expect([connection.written.length, writer.isWritten(late)]).toEqual([1, false]);
  connection.isFull = false;
  writer.drained();
  expect([connection.written.length, writer.isWritten(late)]).toEqual([2, true]);
});

test("memory that the connection still reads is not written to", () => {
  const connection = new Recorder();
  const kept: Uint8Array[] = [];
  connection.write = (bytes) => kept.push(bytes);
  connection.unsentBytes = 1;
  const { writer, turnOver } = writerOn(connection);
  for (let id = 0; id < 3_000; id++) {
    writer.send({ ...HEAD, id }, textOf("x".repeat(200)));
    if (id % 7 === 0) turnOver();
  }
  turnOver();
  const said: [number, string, string][] = [];
  readerInto(said).push(new Uint8Array(Buffer.concat(kept)));
  expect(said.map(([id]) => id)).toEqual([...said.keys()]);
  expect(said.length).toBe(3_000);
});

test("a changed bit in the head or the fields is noticed", () => {
  const connection = new Recorder();
  const { writer, turnOver } = writerOn(connection);
  writer.send({ ...HEAD, id: 1 }, textOf("fields"), new Uint8Array(40).fill(7));
  turnOver();
  const whole = connection.bytes;
  for (let bit = 0; bit < (whole.length - 40) * 8; bit++) {
    const changed = whole.slice();
    changed[bit >> 3] = (changed[bit >> 3] as number) ^ (1 << (bit & 7));
    const said: [number, string, string][] = [];
    try {
      readerInto(said, 200).push(changed);
    } catch (error) {
      expect(error).toBeInstanceOf(FormatError);
    }
    expect(said).toEqual([]); // or it waits for more
  }
});

test("a frame over its bound is refused at its head; what it claims to have takes no memory", () => {
  const head = new Uint8Array(24);
  new DataView(head.buffer).setUint32(4, 2 ** 20 + 1);
  expect(() => readerInto([]).push(head)).toThrow(FormatError);
  const before = process.memoryUsage().rss;
  new DataView(head.buffer).setUint32(4, 2 ** 30);
  for (let i = 0; i < 100; i++) readerInto([], 2 ** 31).push(head);
  expect(process.memoryUsage().rss - before).toBeLessThan(300 * 2 ** 20);
});
