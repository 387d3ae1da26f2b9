/** DigestLanes: which bodies wait for which, and that batching changes no digest. */

import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { DIGEST, Digest } from "#base/codec/checksum.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { inOnePiece } from "#base/core/streams/fill.ts";
import { realClock } from "#base/sys/clock.ts";
import type { Disk, Step } from "#base/sys/disk.ts";
import { DigestLanes } from "#store/erasure/set/digest-lanes.ts";

const codec = loadCodec();
const pool = new NativePool(codec, { threads: 2, threadsMax: 4 });

/** Records the size of each batch. Timers fire when the test says so. */
function lanes(cores = 1): { lanes: DigestLanes; handOvers: number[]; timers: (() => void)[] } {
  const handOvers: number[] = [];
  const timers: (() => void)[] = [];
  const disk: Disk = {
    async run(steps: readonly Step[]) {
      handOvers.push(steps.length);
      return await pool.run(steps);
    },
  };
  const clock = {
    ...realClock(),
    after(_ms: number, run: () => void) {
      timers.push(run);
      return () => void timers.splice(timers.indexOf(run), 1);
    },
  };
  return { lanes: new DigestLanes(disk, clock, cores), handOvers, timers };
}

function random(size: number): Uint8Array {
  const bytes = new Uint8Array(new ArrayBuffer(size));
  for (let at = 0; at < size; at += 65_536) crypto.getRandomValues(bytes.subarray(at, Math.min(size, at + 65_536)));
  return bytes;
}
const md5 = (): Digest => new Digest(codec, DIGEST.md5);
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

test("a single body is digested at once, without a timer", async () => {
  const one = lanes();
  using lane = one.lanes.join(md5());
  const bytes = random(1000);
  await lane.update(inOnePiece(bytes));
  expect(one.handOvers).toEqual([1]);
  expect(one.timers).toEqual([]);
});

test("bodies received at the same time are digested together", async () => {
  const many = lanes();
  const streams = Array.from({ length: 8 }, () => ({ digest: md5(), bytes: random(200_000) }));
  const joined = streams.map(({ digest }) => many.lanes.join(digest));
  await Promise.all(streams.map(({ bytes }, i) => joined[i]?.update(inOnePiece(bytes))));
  expect(many.handOvers).toEqual([8]);
  expect(many.timers).toEqual([]);
  for (const { digest, bytes } of streams)
    expect(hex(digest.final().md5)).toBe(createHash("md5").update(bytes).digest("hex"));
  for (const one of joined) one[Symbol.dispose]();
});

test("a slow body delays the others by one timer, and then only after its next block", async () => {
  const two = lanes();
  using fast = two.lanes.join(md5());
  using slow = two.lanes.join(md5());
  const bytes = random(1000);
  const first = fast.update(inOnePiece(bytes));
  expect(two.timers.length).toBe(1);
  two.timers[0]?.();
  await first;
  await fast.update(inOnePiece(bytes));
  expect(two.timers).toEqual([]);
  const late = slow.update(inOnePiece(bytes));
  expect(two.timers.length).toBe(1); // now the fast one is waited for
  await fast.update(inOnePiece(bytes));
  await late;
  expect(two.handOvers.at(-1)).toBe(2);
});

test("other bodies do not wait for one that ended", async () => {
  const two = lanes();
  using one = two.lanes.join(md5());
  const other = two.lanes.join(md5());
  const bytes = random(1000);
  const work = one.update(inOnePiece(bytes));
  other[Symbol.dispose]();
  await work;
  expect(two.timers).toEqual([]);
});

test("the blocks of a body stay in order, also in pieces", async () => {
  const { lanes: own } = lanes();
  const digest = new Digest(codec, DIGEST.md5 | DIGEST.sha256);
  using lane = own.join(digest);
  const hash = createHash("md5");
  const work: Promise<void>[] = [];
  for (let block = 0; block < 20; block++) {
    const pieceBytes = 1 + ((block * 977) % 5000);
    const totalBytes = Math.max(1, pieceBytes * 5 - (block % 7));
    const stride = pieceBytes + 64;
    const slots = random(stride * 5);
    for (let at = 0, piece = 0; at < totalBytes; at += pieceBytes, piece++)
      hash.update(slots.subarray(piece * stride, piece * stride + Math.min(pieceBytes, totalBytes - at)));
    work.push(lane.update({ memory: slots, totalBytes, pieceBytes, stride }));
  }
  await Promise.all(work);
  expect(hex(digest.final().md5)).toBe(hash.digest("hex"));
});

test.each([
  ["MD5", DIGEST.md5, [16, 4]],
  ["SHA-256", DIGEST.md5 | DIGEST.sha256, [8, 8, 4]],
])("20 bodies with %s form groups, and each group has a batch of its own", async (_, flags, batches) => {
  const many = lanes();
  const streams = Array.from({ length: 20 }, () => ({ digest: new Digest(codec, flags), bytes: random(5_000) }));
  const joined = streams.map(({ digest }) => many.lanes.join(digest));

  const work = streams.map(({ bytes }, i) => joined[i]?.update(inOnePiece(bytes)));
  expect([many.handOvers, many.timers]).toEqual([batches, []]);

  await Promise.all(work);
  for (const { digest, bytes } of streams)
    expect(hex(digest.final().md5)).toBe(createHash("md5").update(bytes).digest("hex"));
});

test.each([
  ["SHA-256", 2, DIGEST.sha256, [5]],
  ["SHA-256", 4, DIGEST.sha256, [2, 3]],
  ["SHA-256", 16, DIGEST.sha256, [1, 1, 1, 1, 1]],
  ["MD5", 16, DIGEST.md5, [5]],
])("five bodies with %s on %d cores are spread only if they have SHA-256", async (_name, cores, flags, batches) => {
  const many = lanes(cores);
  const joined = Array.from({ length: 5 }, () => many.lanes.join(new Digest(codec, flags)));

  await Promise.all(joined.map((lane) => lane.update(inOnePiece(random(5_000)))));
  expect(many.handOvers).toEqual(batches);
});

test("a body waits only for those of its group, and takes the place of one that ended", async () => {
  const many = lanes();
  const block = inOnePiece(random(1000));
  const full = Array.from({ length: 16 }, () => many.lanes.join(md5()));

  using alone = many.lanes.join(md5());
  await alone.update(block);
  expect([many.handOvers, many.timers]).toEqual([[1], []]);

  full.pop()?.[Symbol.dispose]();
  full.push(many.lanes.join(md5()));
  await Promise.all(full.map((lane) => lane.update(block)));
  expect([many.handOvers, many.timers]).toEqual([[1, 16], []]);
});
