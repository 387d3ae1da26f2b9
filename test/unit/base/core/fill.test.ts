/** `fill`: the bytes of a source land in their pieces, whether they come as chunks or a thread stores them. */
import { expect, test } from "bun:test";
import type { ByteSource, Scatter } from "#base/core/streams/byte-stream.ts";
import { fill, inOnePiece } from "#base/core/streams/fill.ts";

const textOf = (bytes: Uint8Array | null): string | null => (bytes === null ? null : Buffer.from(bytes).toString());

/** Room for ten bytes: "....  ....  ..". */
function pieces(): Scatter {
  return { memory: Buffer.alloc(16, "-"), totalBytes: 10, pieceBytes: 4, stride: 6 };
}

function chunks(...texts: string[]): ByteSource {
  return { next: () => Promise.resolve(texts.length === 0 ? null : Buffer.from(texts.shift() as string)) };
}

test("chunks of any size fill the pieces, leave the gaps alone, and give back what is too much", async () => {
  const text = "abcdefghijklm";
  for (let size = 1; size <= text.length; size++) {
    const into = pieces();
    const parts = text.match(new RegExp(`.{1,${size}}`, "g")) ?? [];

    const { bytes, rest } = await fill(into, null, chunks(...parts));

    const beyond = text.slice(10, Math.ceil(10 / size) * size);
    expect([size, textOf(into.memory), bytes, textOf(rest)]).toEqual([size, "abcd--efgh--ij--", 10, beyond || null]);
  }
});

test("the source is not read if the first chunk suffices", async () => {
  const memory = Buffer.alloc(3);
  const source = { next: () => Promise.reject(new Error("read")), receive: () => Promise.reject(new Error("read")) };

  const { bytes, rest } = await fill(inOnePiece(memory), Buffer.from("abcd"), source);

  expect([textOf(memory), bytes, textOf(rest)]).toEqual(["abc", 3, "d"]);
});

test("a source that ends early gives fewer bytes, and an empty chunk is not its end", async () => {
  const into = pieces();

  expect(await fill(into, Buffer.from("ab"), chunks("", "cde"))).toEqual({ bytes: 5, rest: null });
  expect(textOf(into.memory)).toBe("abcd--e---------");
});

test("a thread stores bytes only after the chunk in hand, and `next` is used once when it has none", async () => {
  const memory = Buffer.alloc(10);
  const calls: string[] = [];
  const stored = ["cd", null, "", "ij"];
  const rest = chunks("ef", "gh");
  const source: ByteSource = {
    next() {
      calls.push("next");
      return rest.next();
    },
    receive(_, from) {
      calls.push(`receive at ${from}`);
      const text = stored.shift() ?? null;
      return text === null ? null : Promise.resolve(memory.write(text, from));
    },
  };

  expect(await fill(inOnePiece(memory), Buffer.from("ab"), source)).toEqual({ bytes: 10, rest: null });
  expect(textOf(memory)).toBe("abcdefghij");
  expect(calls).toEqual(["receive at 2", "receive at 4", "next", "receive at 6", "next", "receive at 8"]);
});

test("the errors of a source are thrown, whichever way it is read", async () => {
  const broken = (): Promise<never> => Promise.reject(new Error("broken off"));

  await expect(fill(pieces(), null, { next: broken })).rejects.toThrow("broken off");
  await expect(fill(pieces(), null, { ...chunks("abcdefghij"), receive: broken })).rejects.toThrow("broken off");
});
