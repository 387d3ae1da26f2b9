/** The record codec: what is written is read, the checksum is Castagnoli's, and no bytes crash the reader. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { Errno, step } from "#base/sys/disk.ts";
import {
  claimedSalt,
  crc32c,
  decodeRecord,
  type LogRecord,
  paddedLength,
  RecordWriter,
  readHeader,
  recordBytesMax,
  sealRecords,
} from "#store/storage/log/log-record.ts";
import { soundRecords } from "../../../sim/sound-records.ts";
import { seededRng } from "../../../support/seeded.ts";

const native = new NativePool(loadCodec(), { threads: 1, threadsMax: 4 });
const SALT = 0xc0ff_ee42;
const key = { bucket: "bucket", path: "a/ключ" };
const bytes = (length: number): Uint8Array => Uint8Array.from({ length }, (_, i) => (i * 31) & 255);
const RECORDS: readonly LogRecord[] = [
  {
    type: "commit",
    key,
    stamp: 2n ** 60n + 5n,
    image: { kind: "bytes", bytes: bytes(300) },
    prev: { kind: "bytes", bytes: bytes(7) },
    prevStamp: 9n,
    heals: false,
    fastQuorum: 0,
    basis: 0,
    newDirs: [
      { name: "d1", from: ".minio.sys/tmp/op.d1", keepParts: null },
      { name: "d2", from: ".minio.sys/multipart/x/d2", keepParts: [1, 2, 10_000] },
    ],
    oldDirs: ["old1", "old2"],
  },
  {
    type: "commit",
    key,
    stamp: 1n,
    image: null,
    prev: { kind: "file", name: "image-1" },
    prevStamp: 0n,
    heals: true,
    fastQuorum: 13,
    basis: 0xfedc_ba98,
    newDirs: [],
    oldDirs: [],
  },
  {
    type: "commit",
    key,
    stamp: 2n,
    image: null,
    prev: { kind: "before" },
    prevStamp: 1n,
    heals: false,
    fastQuorum: 255,
    basis: 0,
    newDirs: [],
    oldDirs: ["old"],
  },
  { type: "settle", sequences: [1, 2 ** 40 + 3] },
  { type: "fence", key, stamp: 3n },
  { type: "rollBack", key, stamp: 4n, expect: 3n },
  { type: "promise", key, stamp: 5n },
  { type: "dropBucket", bucket: "bucket" },
  { type: "remove", key },
];

function written(records: readonly LogRecord[], first: number): { log: Uint8Array<ArrayBuffer>; starts: number[] } {
  const log = new Uint8Array(new ArrayBuffer(8192));
  const writer = new RecordWriter(log, SALT);
  const starts: number[] = [];
  let at = 0;
  for (const record of records) {
    starts.push(at);
    const { padded } = writer.write(record, at);
    expect(padded).toBeLessThanOrEqual(recordBytesMax(record));
    at += padded;
  }
  sealRecords(log, first);
  return { log: log.subarray(0, at), starts };
}

test("CRC32C is that of RFC 3720", () => {
  expect(crc32c(new TextEncoder().encode("123456789"))).toBe(0xe306_9283);
  expect(crc32c(new Uint8Array(32))).toBe(0x8a91_36aa);
});

test("every kind of record is read as it was written, with its sequence and batch", () => {
  const { log, starts } = written(RECORDS, 2 ** 33 + 7);
  for (const [i, record] of RECORDS.entries()) {
    const at = starts[i] as number;
    expect(readHeader(log, at, SALT)).toMatchObject({ sequence: 2 ** 33 + 7 + i, batchStart: 2 ** 33 + 7 });
    expect(decodeRecord(log, at, SALT)?.record).toEqual(record);
  }
  const commit = decodeRecord(log, 0, SALT);
  const image = commit?.images.image as number;
  expect(Buffer.from(log.subarray(image, image + 300))).toEqual(Buffer.from(bytes(300)));
});

test("the native pool seals like the portable code", async () => {
  const { log } = written(RECORDS, 12_345);
  const copy = new Uint8Array(log);
  for (let at = 0; at < copy.length; at += paddedLength(new DataView(log.buffer).getUint32(at, true)))
    copy.fill(0xaa, at + 4, at + 19);
  await native.run([step.seal(copy, 12_345)]);
  expect(copy).toEqual(log);
});

test("the native pool finds the first corrupt record like the portable code", async () => {
  const { log, starts } = written(RECORDS, 12_345);
  const both = async (bytes: Uint8Array): Promise<readonly (number | undefined)[]> => [
    (await native.run([step.sound(bytes)])).results[0],
    soundRecords(bytes),
  ];
  expect(await both(log)).toEqual([log.length, log.length]);
  for (const [i, start] of starts.entries()) {
    const end = starts[i + 1] ?? log.length;
    expect(await both(log.subarray(0, end - 8))).toEqual([start, start]);
    const changed = new Uint8Array(log);
    changed[start + 9] = (changed[start + 9] as number) ^ 1;
    expect(await both(changed)).toEqual([start, start]);
  }
});

// The native code reads a record in pieces of 16 KiB, after its first eight bytes.
test.each([1_000, 16_391, 16_392, 16_393, 40_000])("the native pool verifies a record of %d bytes", async (length) => {
  const offset = 64;
  const sequence = 2 ** 33 + 7;
  const file = bytes(offset + paddedLength(length));
  new DataView(file.buffer).setUint32(offset, length, true);
  sealRecords(file.subarray(offset), sequence);

  const folder = mkdtempSync(join(tmpdir(), "sherd-record-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const verify = async (content: Uint8Array, expected = sequence): Promise<number> => {
    const path = join(folder, "segment");
    writeFileSync(path, content);
    return (await native.run([step.openRead(path), step.verifyRecord(offset, expected)])).error;
  };

  expect(await verify(file.subarray(0, offset + length))).toBe(0);
  expect(await verify(file, sequence - 2 ** 32)).toBe(Errno.EBADMSG);
  expect(await verify(new Uint8Array(file.length))).toBe(Errno.EBADMSG);

  for (const at of [0, 3, 4, 8, 24, length >> 1, length - 1].map((inRecord) => offset + inRecord)) {
    const flipped = file.with(at, (file[at] as number) ^ 0x80);
    expect([at, await verify(flipped), await verify(file.subarray(0, at))]).toEqual([at, Errno.EBADMSG, Errno.EBADMSG]);
  }
});

test("a record of another log is refused, and its salt can be read", () => {
  const { log, starts } = written(RECORDS, 5);
  for (const at of starts) {
    expect([claimedSalt(log, at), readHeader(log, at, SALT) === null]).toEqual([SALT, false]);
    for (const other of [0, SALT ^ 1, SALT ^ 0x100, SALT ^ 0x8000_0000].map((salt) => salt >>> 0))
      expect({ header: readHeader(log, at, other), record: decodeRecord(log, at, other) }).toEqual({
        header: null,
        record: null,
      });
  }
  expect(claimedSalt(log, 8)).toBeNull();
});

test("a record that is cut or changed at any byte is refused", () => {
  const { log } = written(RECORDS.slice(0, 1), 5);
  const { length } = readHeader(log, 0, SALT) as { length: number };
  for (let cut = 0; cut < length; cut++) {
    const torn = new Uint8Array(log);
    torn.fill(0, cut);
    if (torn.every((byte, i) => byte === log[i])) continue; // zeros were there
    expect(decodeRecord(torn, 0, SALT)).toBeNull();
    const flipped = new Uint8Array(log);
    flipped[cut] = (flipped[cut] as number) ^ 0x10;
    const found = decodeRecord(flipped, 0, SALT);
    expect(found).toBeNull();
  }
});

test("random bodies with a valid checksum are read or refused without an exception", () => {
  const rng = seededRng(7);
  const { log } = written(RECORDS.slice(0, 1), 5);
  const { length } = readHeader(log, 0, SALT) as { length: number };
  for (let round = 0; round < 3000; round++) {
    const mutant = new Uint8Array(log);
    for (let n = 0; n < 4; n++) mutant[24 + Math.floor(rng.next() * 100)] = Math.floor(rng.next() * 256);
    mutant[20] = Math.floor(rng.next() * 10);
    new DataView(mutant.buffer).setUint32(4, crc32c(mutant.subarray(8, length)), true);
    decodeRecord(mutant, 0, SALT);
  }
});
