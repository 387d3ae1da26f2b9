/** BlockPool: borrowed and cached blocks together never exceed its capacity. */
import { expect, test } from "bun:test";
import { type Block, BlockPool } from "#base/core/memory/block-pool.ts";

const MIB = 1024 * 1024;

async function lend(pool: BlockPool, count: number, bytes: number): Promise<Block[]> {
  return await Promise.all(Array.from({ length: count }, () => pool.acquire(bytes)));
}
function giveBack(blocks: readonly Block[]): void {
  for (const block of blocks) block[Symbol.dispose]();
}

test("returned blocks are lent again, the last one first", async () => {
  const pool = new BlockPool(8 * MIB);
  const blocks = await lend(pool, 2, MIB);
  const memory = blocks.map((block) => block.bytes.buffer);
  giveBack(blocks);
  const again = await lend(pool, 2, MIB);
  expect(again.map((block) => memory.indexOf(block.bytes.buffer))).toEqual([1, 0]);
});

test("kept blocks are freed to make room for another size", async () => {
  const pool = new BlockPool(8 * MIB);
  const small = await lend(pool, 8, MIB);
  const memory = small.map((block) => block.bytes.buffer as ArrayBuffer);
  giveBack(small);
  expect(memory.filter((buffer) => buffer.detached).length).toBe(0);
  const large = await lend(pool, 2, 3 * MIB);
  expect(memory.filter((buffer) => buffer.detached).length).toBe(6); // 2 MiB of the small ones may stay
  giveBack(large);
  expect(pool.lentBytes).toBe(0);
  expect((await lend(pool, 8, MIB)).every((block) => block.bytes.length === MIB)).toBe(true);
});

test("an idle pool keeps at most 64 MiB", async () => {
  const pool = new BlockPool(96 * MIB);
  const blocks = await lend(pool, 3, 32 * MIB);
  const memory = blocks.map((block) => block.bytes.buffer as ArrayBuffer);
  giveBack(blocks.slice(0, 2));
  expect(memory.filter((buffer) => buffer.detached).length).toBe(0);
  giveBack(blocks.slice(2));
  expect(memory.filter((buffer) => buffer.detached).length).toBe(1);
});

test("a trim frees the blocks that no request has needed since the last one", async () => {
  const pool = new BlockPool(8 * MIB);
  const burst = await lend(pool, 4, MIB);
  const memory = burst.map((block) => block.bytes.buffer as ArrayBuffer);
  const freed = (): number => memory.filter((buffer) => buffer.detached).length;
  giveBack(burst);

  pool.trim();
  expect(freed()).toBe(0);

  for (let i = 0; i < 3; i++) giveBack(await lend(pool, 1, MIB));
  pool.trim();
  expect(freed()).toBe(3);

  const [lent] = await lend(pool, 1, MIB);
  pool.trim();
  pool.trim();
  expect({ freed: freed(), bytes: lent?.bytes.length }).toEqual({ freed: 3, bytes: MIB });
});

test("a request for more than is free waits, and a block is free after its last release", async () => {
  const pool = new BlockPool(2 * MIB);
  const [held] = await lend(pool, 1, 2 * MIB);
  (held as Block).hold();
  let got = false;
  const waiting = pool.acquire(MIB).then((block) => {
    got = true;
    return block;
  });
  giveBack([held as Block]);
  await Promise.resolve();
  expect({ got, block: pool.tryAcquire(MIB) }).toEqual({ got: false, block: null });
  giveBack([held as Block]);
  giveBack([await waiting]);
  expect({ got, lentBytes: pool.lentBytes }).toEqual({ got: true, lentBytes: 0 });
});

test("blocks held only by a hung drive do not count against the capacity, up to half of it", async () => {
  const pool = new BlockPool(4 * MIB);
  const blocks = await lend(pool, 4, MIB);
  const { promise: until, resolve: letGo } = Promise.withResolvers<void>();
  for (const block of blocks) block.holdUntil(until);
  expect({ lentBytes: pool.lentBytes, strayBytes: pool.strayBytes, block: pool.tryAcquire(MIB) }).toEqual({
    lentBytes: 4 * MIB,
    strayBytes: 0,
    block: null,
  });
  giveBack(blocks);
  expect({ lentBytes: pool.lentBytes, strayBytes: pool.strayBytes }).toEqual({
    lentBytes: 2 * MIB,
    strayBytes: 2 * MIB,
  });
  const others = await lend(pool, 2, MIB);
  expect(others.some((block) => blocks.some((held) => held.bytes.buffer === block.bytes.buffer))).toBe(false);
  letGo();
  await until;
  await Promise.resolve();
  expect({ lentBytes: pool.lentBytes, strayBytes: pool.strayBytes }).toEqual({ lentBytes: 2 * MIB, strayBytes: 0 });
  // The pool keeps no more than it may lend.
  expect(blocks.filter((block) => (block.bytes.buffer as ArrayBuffer).detached).length).toBe(2);
  giveBack(others);
  giveBack(await lend(pool, 4, MIB));
  expect({ lentBytes: pool.lentBytes, strayBytes: pool.strayBytes }).toEqual({ lentBytes: 0, strayBytes: 0 });
});

test("a replacement for a block that a drive holds is lent at once, and new requests wait instead", async () => {
  const pool = new BlockPool(2 * MIB);
  const blocks = await lend(pool, 2, MIB);
  const { promise: until, resolve: letGo } = Promise.withResolvers<void>();
  for (const block of blocks) block.holdUntil(until);
  const fresh = pool.replace(blocks[0] as Block);
  expect({ bytesLength: fresh.bytes.length, lentBytes: pool.lentBytes, strayBytes: pool.strayBytes }).toEqual({
    bytesLength: MIB,
    lentBytes: 2 * MIB,
    strayBytes: MIB,
  });
  const second = pool.replace(blocks[1] as Block);
  giveBack([...blocks, fresh]);
  expect(pool.tryAcquire(MIB)).toBeNull();
  giveBack([second]);
  letGo();
  await until;
  await Promise.resolve();
  expect({ lentBytes: pool.lentBytes, strayBytes: pool.strayBytes }).toEqual({ lentBytes: 0, strayBytes: 0 });
});

test("a quarter of the capacity is left to a user, however many blocks hung drives hold", async () => {
  const pool = new BlockPool(8 * MIB);
  const client = { user: "user", address: "address" };
  const never = Promise.withResolvers<void>().promise;
  const lent: number[] = [];
  for (let drive = 0; drive < 5; drive++) {
    const blocks = Array.from({ length: 8 }, () => pool.tryAcquire(MIB, client)).filter((block) => block !== null);
    for (const block of blocks) block.holdUntil(never);
    giveBack(blocks);
    lent.push(blocks.length);
  }
  expect(lent).toEqual([7, 5, 2, 2, 2]);
});

test("one new block is made in a turn, and a block that was kept waits for none", async () => {
  let turns = 0;
  const madeIn: number[] = [];
  const make = (bytes: number): Uint8Array => {
    madeIn.push(turns);
    return new Uint8Array(bytes);
  };
  const nextTurn = (): Promise<void> =>
    new Promise<void>((resolve) => setImmediate(resolve)).then(() => {
      turns++;
    });
  const pool = new BlockPool(8 * MIB, make, nextTurn);
  giveBack(await lend(pool, 3, MIB));
  await lend(pool, 3, MIB);
  expect({ madeIn, turns }).toEqual({ madeIn: [1, 2, 3], turns: 3 });
});

test("a client that leaves stops waiting at once, and its block goes back", async () => {
  const pool = new BlockPool(MIB);
  const held = await lend(pool, 1, MIB);
  const listeners = new Set<(reason: Error) => void>();
  const onAbort = (run: (reason: Error) => void): Disposable => {
    listeners.add(run);
    return { [Symbol.dispose]: () => listeners.delete(run) };
  };

  const waiting = pool.acquireFor(MIB, { throwIfAborted: () => undefined, onAbort });
  for (const run of listeners) run(new Error("gone"));
  await expect(waiting).rejects.toThrow("gone");
  expect(listeners.size).toBe(0);

  giveBack(held);
  giveBack(await lend(pool, 1, MIB));
  expect(pool.lentBytes).toBe(0);
});
