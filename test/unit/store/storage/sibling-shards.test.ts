/** A process reads shard files from a drive that another process of its node owns. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { realClock } from "#base/sys/clock.ts";
import { SiblingShards } from "#store/storage/files/sibling-shards.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-sibling-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test("a good shard is read, and a corrupt or missing one is left to the owner", async () => {
  const codec = loadCodec();
  const native = new NativePool(codec, { threads: 1, threadsMax: 2 });
  const shard = Buffer.alloc(4096, "shard");
  const hash = new Uint8Array(32);
  codec.hash(shard, hash);
  mkdirSync(`${root}/bucket/key/data`, { recursive: true });
  writeFileSync(`${root}/bucket/key/data/part.1`, Buffer.concat([hash, shard]));
  writeFileSync(`${root}/bucket/key/data/part.2`, Buffer.concat([hash, Buffer.alloc(4096)]));
  const reader = new SiblingShards(native.lane(), root, realClock());
  const frame = { slot: new Uint8Array(new ArrayBuffer(4096)), offset: 0, withoutHash: true };
  const read = (part: number) => reader.readFrame({ bucket: "bucket", path: "key", dataDir: "data", part }, frame);
  expect(await read(1)).toEqual({ ok: true, value: true });
  expect(shard.equals(frame.slot)).toBe(true);
  expect([await read(2), await read(3)]).toMatchObject([{ value: false }, { value: false }]);
});
