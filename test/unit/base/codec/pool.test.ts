/**
 * NativePool: how tasks get from JavaScript to the threads and back. test/unit/native/pool-test.c tests the threads.
 */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DIGEST, Digest } from "#base/codec/checksum.ts";
import { loadCodec } from "#base/codec/native.ts";
import { NativePool } from "#base/codec/pool.ts";
import { AssertionError } from "#base/core/assert.ts";
import { Errno, step } from "#base/sys/disk.ts";

const codec = loadCodec();
const pool = new NativePool(codec, { threads: 2, threadsMax: 6 });
const folder = mkdtempSync(join(tmpdir(), "sherd-pool-"));
afterAll(() => {
  expect(codec.symbols.sherd_pool_stop(5000)).toBe(0);
  rmSync(folder, { recursive: true });
});

const at = (name: string): string => join(folder, name);
const descriptors = (): number => readdirSync("/proc/self/fd").length;

test("several pools run in one process, each with a library of its own", async () => {
  const second = loadCodec({ isa: 0 });
  const other = new NativePool(second, { threads: 1, threadsMax: 1 });
  expect((await other.run([step.stat("/")])).error).toBe(0);
  expect([second.isa, codec.isa === 0]).toEqual([0, loadCodec().isa === 0]);
  expect(second.symbols.sherd_pool_stop(5000)).toBe(0);
});

test("the digests of a stream are computed in the order of the calls", async () => {
  const streams = Array.from({ length: 20 }, (_, i) => ({
    digest: new Digest(codec, DIGEST.md5),
    hash: createHash("md5"),
    i,
  }));
  const done: Promise<unknown>[] = [];
  for (let round = 0; round < 40; round++)
    for (const { digest, hash, i } of streams) {
      const bytes = new Uint8Array(new ArrayBuffer(1 + ((round * 977 + i * 131) % 3000))).fill(round + i);
      hash.update(bytes);
      done.push(pool.run([step.digest(digest.state, bytes)]));
    }
  await Promise.all(done);
  for (const { digest, hash } of streams)
    expect(Buffer.from(digest.final().md5).toString("hex")).toBe(hash.digest("hex"));
});

test("a thousand concurrent tasks end, each with its own results", async () => {
  for (let i = 0; i < 10; i++) writeFileSync(at(`size-${i}`), Buffer.alloc(i * 1000));
  const results = await Promise.all(
    Array.from({ length: 1000 }, (_, i) => pool.run([step.stat(at(`size-${i % 10}`))], i % 3 === 0)),
  );
  expect(results.map(({ error, results: [size] }) => [error, size])).toEqual(
    Array.from({ length: 1000 }, (_, i) => [0, (i % 10) * 1000]),
  );
  expect(pool.inFlight).toBe(0);
});

test("the first error ends a task, names its step and leaves no descriptor open", async () => {
  await pool.run([step.stat("/")]);
  const before = descriptors();
  const { error, failedStep, results } = await pool.run([
    step.openRead("/"),
    step.keep(),
    step.unlink(at("absent"), 0x10),
    step.rmdir(at("absent")),
    step.mkdir(at("never")),
  ]);
  expect([error, failedStep, results[2], existsSync(at("never"))]).toEqual([Errno.ENOENT, 3, -Errno.ENOENT, false]);
  expect(descriptors()).toBe(before);
});

test("later tasks use a kept descriptor until one of them owns it", async () => {
  const opened = await pool.run([step.openCreate(at("kept")), step.keep()]);
  const fd = opened.results[1] as number;
  const bytes = new Uint8Array(new ArrayBuffer(2000)).fill(7);
  for (let i = 0; i < 3; i++)
    expect((await pool.run([step.use(fd), step.pwrite(bytes, i * bytes.length)])).error).toBe(0);
  expect((await pool.run([step.use(fd), step.keep(), step.rmdir(at("absent"))])).error).toBe(Errno.ENOENT);
  expect((await pool.run([step.use(fd, true), step.fdatasync()])).error).toBe(0);
  expect((await pool.run([step.use(fd), step.fstat()])).error).toBe(Errno.EBADF);
  expect(readFileSync(at("kept")).equals(Buffer.alloc(6000, 7))).toBe(true);
});

test("buffers of a task live until it ends, and small ones do not move", async () => {
  const write = (i: number) => {
    const small = new Uint8Array(24).fill(i); // small arrays have no buffer of their own until it is asked for
    return pool.run([step.writeFile(at(`small-${i}`), small)]);
  };
  const writes = Array.from({ length: 200 }, (_, i) => write(i));
  Bun.gc(true);
  for (let i = 0; i < 2000; i++) new Uint8Array(24).fill(255);
  for (const { error } of await Promise.all(writes)) expect(error).toBe(0);
  for (let i = 0; i < 200; i++) expect(readFileSync(at(`small-${i}`)).equals(Buffer.alloc(24, i))).toBe(true);
});

test("tasks with long paths or many steps run although they outgrow a slot", async () => {
  const names = Array.from({ length: 60 }, (_, i) => `${"ü".repeat(100)}-${i}`);
  const { error } = await pool.run(names.map((name) => step.writeFile(at(name), new Uint8Array(0))));
  expect(error).toBe(0);
  for (const name of names) expect(existsSync(at(name))).toBe(true);
});

test("a process can end while tasks run and wait", async () => {
  const flood = `
    import { loadCodec } from "${import.meta.dir}/../../../../src/base/codec/native.ts";
    import { NativePool } from "${import.meta.dir}/../../../../src/base/codec/pool.ts";
    import { step } from "${import.meta.dir}/../../../../src/base/sys/disk.ts";
    const pool = new NativePool(loadCodec(), { threads: 4, threadsMax: 8 });
    const again = (i) => pool.run([step.stat("/")], i % 2 === 0).then(() => again(i + 1));
    for (let i = 0; i < 500; i++) again(i);
    pool.run([step.stat("/")]).then(() => process.exit(0));`;
  for (let round = 0; round < 5; round++) {
    const child = Bun.spawn([process.execPath, "-e", flood], { stdout: "inherit", stderr: "inherit" });
    expect(await child.exited).toBe(0);
  }
});

test("a frame is read with its hash, and a wrong or short one is never accepted", async () => {
  const [bytes, count] = [1000, 3];
  const file = Buffer.alloc(count * (32 + bytes));
  for (let i = 0; i < count; i++) {
    const shard = Buffer.alloc(bytes, `shard ${i}`);
    shard.copy(file, i * (32 + bytes) + 32);
    codec.hash(shard, file.subarray(i * (32 + bytes), i * (32 + bytes) + 32));
  }

  const path = at("frames");
  const read = async (): Promise<{ readonly error: number; readonly shards: Uint8Array[] }> => {
    const shards = Array.from({ length: count }, () => new Uint8Array(new ArrayBuffer(bytes)));
    const hash = new Uint8Array(new ArrayBuffer(1024));
    const reads = shards.map((shard, i) => step.readFrame(hash, shard, i * (32 + bytes)));
    const { error } = await pool.run([step.openRead(path), ...reads], true);
    return { error, shards };
  };

  writeFileSync(path, file);
  const { error, shards } = await read();
  expect(error).toBe(0);
  for (const [i, shard] of shards.entries()) expect(Buffer.alloc(bytes, `shard ${i}`).equals(shard)).toBe(true);

  writeFileSync(path, file.subarray(0, -1));
  expect((await read()).error).toBe(Errno.EBADMSG);
  file[file.length - 1] = 0;
  writeFileSync(path, file);
  expect((await read()).error).toBe(Errno.EBADMSG);
});

test("buffers that are too small for what C writes are refused", () => {
  const shard = new Uint8Array(64);
  expect(() => step.readFrame(new Uint8Array(31), shard, 0)).toThrow(AssertionError);
  expect(() => step.stat("/", new Uint8Array(31))).toThrow(AssertionError);
  expect(() => step.statvfs("/", new Uint8Array(47))).toThrow(AssertionError);
  expect(() => step.writeDirect(shard, 4095)).toThrow(AssertionError);
  const pieces = { totalBytes: 64, pieceBytes: 16, stride: 48 };
  expect(() => step.digest(shard, new Uint8Array(3 * 48 + 15), pieces)).toThrow(AssertionError);
  expect(() => step.digest(shard, new Uint8Array(4096), { ...pieces, pieceBytes: 3 })).toThrow(AssertionError);
  const layout = { stride: 96, shardBytes: 64, have: 1, want: 2 };
  expect(() => step.encode(1, new Uint8Array(95), 96, 64)).toThrow(AssertionError);
  expect(() => step.encode(1, new Uint8Array(96), 95, 64)).toThrow(AssertionError);
  expect(() => step.rebuildSlots(1, new Uint8Array(95), layout)).toThrow(AssertionError);
});
