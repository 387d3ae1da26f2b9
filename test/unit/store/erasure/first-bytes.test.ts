/** What the beginning of an upload counts for, while it waits for a block. */
import { expect, test } from "bun:test";
import { FirstBytes } from "#store/erasure/shards/first-bytes.ts";

const WANTED = 1000;

/** A body with pieces of these sizes. Each is filled with its number, and overwritten when the next is read. */
function setUp(sizes: readonly number[]) {
  const pieces = sizes.map((size, i) => new Uint8Array(size).fill(i + 1));
  const content = Buffer.concat(pieces);

  let given = 0;
  const next = (): Promise<Uint8Array | null> => {
    pieces[given - 1]?.fill(0);
    given++;
    return Promise.resolve(pieces[given - 1] ?? null);
  };

  const held = { bytes: 0 };
  const holds = (bytes: number): void => {
    held.bytes = bytes;
  };

  const body = new FirstBytes({ next, receive: () => Promise.resolve(1) }, { throwIfAborted() {}, holds });
  return { body, content, held };
}

test.each([[[2000]], [[10, 5000, 7]], [[400, 300, 300, 1]], [[400, 400, 400]], [[1, 2, 3]]])(
  "pieces of %j come out whole and in order",
  async (sizes) => {
    const { body, content } = setUp(sizes);

    const read: Uint8Array[] = [];
    for (let piece = await body.collect(null, WANTED); piece !== null; piece = await body.next()) {
      read.push(piece.slice());
    }

    expect(Buffer.concat(read)).toEqual(content);
  },
);

test("a large piece after a small one is not copied, and no thread reads past it", async () => {
  const { body, held } = setUp([10, 500_000]);
  const into = { memory: new Uint8Array(1), totalBytes: 1, pieceBytes: 1, stride: 1 };

  await body.collect(null, WANTED);
  expect(held.bytes).toBeLessThan(WANTED);
  expect(body.receive(into, 0)).toBeNull();

  await body.next();
  expect(body.receive(into, 0)).not.toBeNull();
});

const SMALL_PIECES: [string, number[]][] = [
  ["are collected", new Array(200).fill(10)],
  ["end the collection", [10, 1000]],
];

test.each(SMALL_PIECES)(
  "small pieces that %s count for more than their bytes until they are freed",
  async (_, sizes) => {
    const { body, held } = setUp(sizes);

    await body.collect(null, WANTED);
    expect(held.bytes).toBeGreaterThan(WANTED);

    body.free();
    expect(held.bytes).toBe(0);
  },
);
