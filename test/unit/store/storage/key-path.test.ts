/** One place for every key, and one key for every place. Source: docs/internals/format.md §1.5. */
import { describe, expect, test } from "bun:test";
import { compareKeys } from "#base/core/key-order.ts";
import {
  dataDirectoryName,
  decodeKey,
  encodeKey,
  fromStored,
  isEscaped,
  isWholeKey,
  storedAs,
  unescaped,
} from "#store/storage/drive/key-path.ts";
import { isUuidText } from "#store/storage/xl-meta/uuid.ts";

describe("keys that MinIO's tree can hold", () => {
  test.each([
    ["a", "a"],
    ["a/b/", "a/b__XLDIR__"],
    ["a/b/c", "a/b/c"],
    ["ü/", "ü__XLDIR__"],
    ["xl.meta", "xl.meta"],
    ["xl.meta/a", "xl.meta/a"],
    ["a/axl.meta", "a/axl.meta"],
    ["a/part.1", "a/part.1"],
    ["a__XLDIR__/b", "a__XLDIR__/b"],
    ["a/3f2b1c7e-0000-4000-8000-000000000000", "a/3f2b1c7e-0000-4000-8000-000000000000"],
    [".minio.sys/buckets/b/.sherd-keys/a=", ".minio.sys/buckets/b/.sherd-keys/a="],
    [".hidden/...", ".hidden/..."],
    ["a/..b/c..", "a/..b/c.."],
    ["a\\b", "a\\b"],
    ["a\u0001\n", "a\u0001\n"],
    ["\u00a0.", "\u00a0."], // MinIO looks at bytes
    ["x".repeat(255), "x".repeat(255)],
    [`${"x".repeat(246)}/`, `${"x".repeat(246)}__XLDIR__`],
  ])("%p at %p", (key, path) => {
    expect({ path: encodeKey(key), key: decodeKey(path) }).toEqual({ path, key });
  });
});

describe("keys that MinIO's tree cannot hold are escaped", () => {
  test.each([
    ["/", "./%2F="],
    ["/a", "./%2Fa="],
    ["a//b", "./a%2F%2Fb="],
    ["a//", "./a%2F%2F="],
    [".", "./.="],
    ["..", "./..="],
    ["../x", "./..%2Fx="],
    ["a/./b", "./a%2F.%2Fb="],
    ["a/..", "./a%2F..="],
    ["a/ .. /b", "./a%2F .. %2Fb="],
    ["a\\..\\b%", "./a%5C..%5Cb%25="],
    ["a\0", "./a%00="],
    ["a/xl.meta", "./a%2Fxl.meta="],
    ["a/xl.meta/b", "./a%2Fxl.meta%2Fb="],
    ["a__XLDIR__", "./a__XLDIR__="],
    ["a/01234567-89ab-8dda-bcde-f0123456789a", "./a%2F01234567-89ab-8dda-bcde-f0123456789a="],
    ["a/01234567-89ab-8dda-bcde-f0123456789a/part.1", "./a%2F01234567-89ab-8dda-bcde-f0123456789a%2Fpart.1="],
    [`${"x".repeat(247)}/`, `./${`${"x".repeat(63)}+/`.repeat(3)}${"x".repeat(58)}%2F=`],
    ["x".repeat(256), `./${`${"x".repeat(63)}+/`.repeat(4)}xxxx=`],
    ["/".repeat(63), `./${"%2F".repeat(63)}=`],
    ["/".repeat(64), `./${"%2F".repeat(63)}+/%2F=`],
  ])("%p at %p", (key, path) => {
    expect({ path: encodeKey(key), key: decodeKey(path) }).toEqual({ path, key });
  });
});

test("an escaped key is a document of its bucket's to MinIO and to a log, and comes back from there", () => {
  const rows = [
    ["a//b", ".minio.sys", "buckets/bucket/.sherd-keys/a%2F%2Fb="],
    ["a/b", "bucket", "a/b"],
  ] as const;
  for (const [key, bucket, path] of rows) {
    const place = { bucket: "bucket", path: encodeKey(key) };
    expect(storedAs(place)).toEqual({ bucket, path });
    expect(fromStored({ bucket, path })).toEqual(place);
  }
  const top = { bucket: "bucket", path: "." };
  expect(fromStored(storedAs(top))).toEqual(top);
  const own = { bucket: ".minio.sys", path: "buckets/bucket/.metadata.bin" };
  expect(fromStored(own)).toEqual(own);
});

const PIECES = ["a", "b", "/", "//", ".", "..", " ", "\\", "%", "%2F", "=", "+", "\0", "\n", "xl.meta", "part.1"];
const MORE_PIECES = [
  "__XLDIR__",
  "ü",
  "😀",
  "\uffff",
  "x".repeat(61),
  "ü".repeat(130),
  "0f0e0d0c-0b0a-4908-8706-050403020100",
];

/** Keys of up to 1,024 bytes out of what has a meaning somewhere. */
function randomKeys(count: number): string[] {
  const pieces = [...PIECES, ...MORE_PIECES];
  let state = 0x2545f491;
  const random = (below: number): number => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
  const keys = new Set<string>(["/".repeat(1024), "a/".repeat(512), "😀".repeat(256), "%".repeat(1024)]);
  while (keys.size < count) {
    let key = "";
    for (let left = 1 + random(14); left > 0; left--) key += pieces[random(pieces.length)];
    if (Buffer.byteLength(key) <= 1024) keys.add(key);
  }
  return [...keys];
}

test("a new data directory never has the name of a part of a key", () => {
  const name = dataDirectoryName("3f2b1c7e-0000-4000-a000-00000000000f");
  expect({ name, isUuidText: isUuidText(name) }).toEqual({
    name: "3f2b1c7e-0000-8dda-b000-00000000000f",
    isUuidText: true,
  });
  for (const key of [`a/${name}`, `a/b/${name}/`, `a/${name}/part.1`]) expect(isEscaped(encodeKey(key))).toBe(true);
  for (const key of [name, `a/x${name}`, `a/${name}x`]) expect(encodeKey(key)).toBe(key);
});

test("each key has a path of its own, inside the bucket, that file systems accept", () => {
  const places = new Map<string, string>();
  for (const key of randomKeys(20_000)) {
    const path = encodeKey(key);
    expect([path, places.get(path)]).toEqual([path, undefined]);
    places.set(path, key);
    expect(decodeKey(path)).toBe(key);
    const stored = storedAs({ bucket: "b".repeat(63), path });
    const names = stored.path.split("/");
    const isValid = names.every((name) => name !== "" && name !== "." && name !== ".." && !name.includes("\0"));
    const longest = Math.max(...names.map((name) => Buffer.byteLength(name)));
    expect([key, isValid, longest <= 255, Buffer.byteLength(stored.path) < 3500]).toEqual([key, true, true, true]);
    // A folder of the layout's own below a key is never a key's.
    if (isEscaped(path)) expect(names.slice(3).filter(isWholeKey)).toEqual(names.slice(-1));
    else expect(names.slice(1)).not.toContain("xl.meta");
  }
});

test("names in a folder have the order of the keys below them", () => {
  const folders = new Map<string, string[][]>();
  for (const key of randomKeys(20_000).sort(compareKeys)) {
    const names = encodeKey(key).split("/");
    if (names[0] !== ".") continue;
    for (let depth = 1; depth < names.length; depth++) {
      const folder = names.slice(0, depth).join("/");
      const seen = folders.get(folder) ?? [];
      if (seen.at(-1)?.[0] !== names[depth]) seen.push([names[depth] as string]);
      folders.set(folder, seen);
    }
  }
  for (const seen of folders.values()) {
    const names = seen.map(([name]) => name as string);
    const sorted = [...new Set(names)].sort(
      (a, b) => compareKeys(unescaped(a), unescaped(b)) || Number(isWholeKey(b)) - Number(isWholeKey(a)),
    );
    expect(names).toEqual(sorted); // each once: what is below a name stands together
  }
});
