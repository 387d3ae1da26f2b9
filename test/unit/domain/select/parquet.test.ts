/** S3 Select over Parquet: the files of a real writer, what is read of them, and files that lie. */
import { beforeAll, describe, expect, test } from "bun:test";
import { brotliCompressSync, gzipSync, zstdCompressSync } from "node:zlib";
import { Semaphore } from "#base/core/semaphore.ts";
import { IS_LONG } from "../../../support/long-form.ts";
import { waitFor } from "../../../support/wait-for.ts";
import {
  CODEC,
  craft,
  Disconnected,
  dataPage,
  dictionaryPage,
  ENCODING,
  MIB,
  type ParquetOptions,
  parquetFixture,
  runParquet,
  uint32,
  varint,
  withFooter,
} from "./run-parquet.ts";
import { CSV_OUT, codeOf } from "./run-select.ts";

const ALL = "select * from s3object";
const ROWS = parquetFixture("rows-snappy");

async function linesOf(sql: string, file: Uint8Array, options: ParquetOptions = {}): Promise<string[]> {
  return (await runParquet(sql, file, options)).split("\n").slice(0, -1);
}

function csvOf(sql: string, file: Uint8Array, options: ParquetOptions = {}): Promise<string[]> {
  return linesOf(sql, file, { ...options, output: CSV_OUT });
}

test.each(["types", "types-old"])("every type keeps its value: %s", async (name) => {
  const [first, second, third = ""] = await linesOf(ALL, parquetFixture(name));

  expect(first).toBe(
    '{"flag":true,"i8":127,"u32":4294967295,"i64":9223372036854775807,"u64":18446744073709551615,"f16":1.5,' +
      '"f32":1.1,"f64":0.1,"price":12.50,"wide":1234567890123456789012345678.0123456789,"text":"Zoë, \\"Z\\"",' +
      '"bytes":"abc","uuid":"01234567-89ab-cdef-0123-456789abcdef","born":"2024-02-29T",' +
      '"ms":"2024-02-29T12:30:15.123Z","us":"2024-02-29T12:30:15.123Z","ns":"2024-02-29T12:30:15.123Z"}',
  );
  expect(second).toBe(
    '{"flag":false,"i8":-128,"u32":0,"i64":-9223372036854775808,"u64":1,"f16":-2,"f32":null,"f64":-1e+300,' +
      '"price":-0.05,"wide":-1.0000000000,"text":"","bytes":"\ufffd","uuid":"00000000-0000-0000-0000-000000000000",' +
      '"born":"1900-01-01T","ms":"1969-12-31T23:59:59.999Z","us":"1969-12-31T23:59:59.999Z",' +
      '"ns":"1969-12-31T23:59:59.999Z"}',
  );
  expect(Object.values(JSON.parse(third))).toEqual(new Array(17).fill(null));
});

test.each([
  ["select i8 from s3object where price * 2 = 25 and f32 = 1.1 and flag", ["127"]],
  ["select i8 from s3object where u64 > 9223372036854775807 and u32 > 5", ["127"]],
  ["select extract(year from born) from s3object where us < `2000T`", ["1900"]],
  ["select count(*), count(text), sum(price), min(f32), max(f32) from s3object", ["3,2,12.45,1.1,1.1"]],
  ["select f32 from s3object where f32 <= 5", ["1.1"]],
  ["select f32 from s3object where f32 <> 1.1", ["NaN"]],
  ['select s.I8, _2, "I8", s.none from s3object s limit 1', ["127,127,,"]],
  ["select count(*) from s3object s where s.text is null and s.none is missing", ["1"]],
])("values are typed: %s", async (sql, expected) => {
  expect(await csvOf(sql, parquetFixture("types"))).toEqual(expected);
});

test.each(["snappy", "gzip", "zstd", "brotli", "lz4", "v2"])("pages are decoded: %s", async (name) => {
  const length = IS_LONG || name === "v2" ? 300 : 60;
  const expected = Array.from({ length }, (_, id) =>
    [
      id,
      BigInt(-id) ** 7n * (id % 2 === 0 ? -1n : 1n),
      id % 7 === 0 ? "" : `name ${String(id).padStart(3, "0")}`,
      ["Oslo", "Lima", "Pune"][Math.floor(id / 20) % 3],
      id / 4,
      id % 2 === 0,
      new Date(id * 86_400_000).toISOString().replace(".000", ""),
    ].join(","),
  );

  expect(await csvOf(`${ALL} limit ${length}`, parquetFixture(`rows-${name}`))).toEqual(expected);
});

test.each(["nested", "nested-v2"])("lists, structs and maps are assembled: %s", async (name) => {
  const file = parquetFixture(name);

  expect((await linesOf(ALL, file)).map((line) => JSON.parse(line))).toEqual([
    {
      id: 1,
      grid: [[1, 2], [], null, [null, 3]],
      home: { x: 1, tags: ["a", "b"] },
      path: [{ x: 1, tags: ["c"] }, null, { x: 2, tags: ["d", "e"] }],
      attrs: { k: { 1: "one" }, l: null },
    },
    { id: 2, grid: [], home: { x: null, tags: [] }, path: null, attrs: {} },
    { id: 3, grid: null, home: null, path: [], attrs: null },
    { id: 4, grid: [[4]], home: { x: 4, tags: null }, path: [null], attrs: { m: {} } },
  ]);
  const paths = "select s.grid[3][1], s.HOME.x, s.path[2].tags[1], s.attrs.k['1'] from s3object s where s.id = 1";
  expect(await csvOf(paths, file)).toEqual(["3,1,e,one"]);
});

test("the lists of old writers are read, also where a record spans two pages", async () => {
  const levels = (level: number) => Buffer.concat([uint32(2), Buffer.of(2, level)]);
  const entry = (repetition: number, value: number) =>
    dataPage(1, Buffer.concat([levels(repetition), levels(1), uint32(value)]));
  const column = { pages: [entry(0, 7), entry(1, 8), entry(0, 9)], rows: 2, values: 3 };
  const repeated = { 1: 1, 3: 2, 4: "a" };
  const list = { 3: 0, 4: "a", 5: 1, 6: 3 };

  for (const schema of [[repeated], [list, repeated]])
    expect(await linesOf(ALL, craft({ ...column, schema }))).toEqual(['{"a":[7,8]}', '{"a":[9]}']);
});

describe("only what a statement needs is read", () => {
  /** The lengths of the reads after those of the footer. */
  async function readsOf(sql: string, file = ROWS): Promise<number[]> {
    const lengths: number[] = [];
    await runParquet(sql, file, { onRead: (_, length) => lengths.push(length) });
    return lengths.slice(2);
  }
  const sum = (lengths: readonly number[]) => lengths.reduce((total, length) => total + length, 0);

  test("of the columns", async () => {
    const nested = parquetFixture("nested");

    expect(await readsOf("select count(*) from s3object")).toEqual([]);
    expect(sum(await readsOf("select city from s3object"))).toBeLessThan(sum(await readsOf(ALL)) / 10);
    expect(sum(await readsOf("select s.home.x from s3object s", nested))).toBeLessThan(
      sum(await readsOf("select s.home from s3object s", nested)),
    );
  });

  /** Where the row groups begin. */
  const starts: number[] = [];
  beforeAll(async () => {
    await runParquet("select max(id) from s3object", ROWS, { onRead: (at) => starts.push(at) });
    starts.splice(0, 2);
  });

  test.each([
    ["limit 100", 1, 100],
    ["limit 101", 2, 101],
    ["where id = 100", 1, 1],
    ["where id < 100", 1, 100],
    ["where id <= 100", 2, 101],
    ["where 199 < id", 1, 100],
    ["where id >= 199", 2, 101],
    ["where id > 299", 0, 0],
    ["where id between 99 and 100", 2, 2],
    ["where id not between 100 and 199", 3, 200],
    ["where id in (5, 250)", 2, 2],
    ["where id not in (5, 250)", 3, 298],
    ["where not id < 100", 3, 200],
    ["where id = 5 or city = 'Oslo'", 3, 100],
    ["where name > 'name 295' and even", 1, 2],
    ["where score < 0.5", 1, 2],
    ["where seen >= cast('1970-10-01T' as timestamp)", 1, 27],
    ["where id = score", 3, 1],
    ["where id = 'text'", 3, 0],
  ])("of the row groups, %s", async (clause, groups, records) => {
    const offsets: number[] = [];
    const lines = await linesOf(`select id from s3object ${clause}`, ROWS, { onRead: (at) => offsets.push(at) });

    const read = offsets.slice(2).map((at) => starts.findLastIndex((start) => start <= at));
    expect(new Set(read).size).toBe(groups);
    expect(lines).toHaveLength(records);
  });

  test("of a scan range: the row groups that begin in it", async () => {
    const sql = "select min(id), max(id) from s3object";

    expect(await csvOf(sql, ROWS, { range: { start: 0, end: 4 } })).toEqual(["0,99"]);
    expect(await csvOf(sql, ROWS, { range: { start: 5, end: ROWS.length } })).toEqual(["100,299"]);
  });
});

test("a query that finds no memory frees its own, waits, and resumes where it was", async () => {
  const pages = [dataPage(1, uint32(1)), dataPage(1, Buffer.concat([uint32(2)], 2 * MIB))];
  const budget = new Semaphore(32 * MIB);
  await budget.acquire(30 * MIB);

  const lines = csvOf(ALL, craft({ pages, rows: 2 }), { budget });
  await waitFor("the query to wait", () => budget.isAwaited);
  expect(budget.inUse).toBe(30 * MIB);

  budget.release(30 * MIB);
  expect(await lines).toEqual(["1", "2"]);
  expect(budget.inUse).toBe(0);
});

describe("a hostile file", () => {
  const BILLIONS = 2 ** 31 - 1;
  const longRun = (value: number) => Buffer.concat([varint(2 * BILLIONS), Buffer.of(value)]);
  const levels = (...runs: Buffer[]) => Buffer.concat([uint32(Buffer.concat(runs).length), ...runs]);
  const text = [{ 1: 6, 3: 0, 4: "a" }];
  const zeros = Buffer.alloc(MIB);
  const bomb = (codec: number, body: Uint8Array) => craft({ codec, pages: [dataPage(1, body, { plainBytes: 4 })] });
  const indexes = (entries: number, body: Uint8Array) => dataPage(entries, body, { encoding: ENCODING.dictionary });
  const seven = dictionaryPage(1, uint32(7));

  const DAMAGED: Record<string, () => Uint8Array> = {
    "no bytes": () => Buffer.of(),
    "another format": () => Buffer.from("name,age\nAnn,31\n"),
    "a footer longer than the file": () => Buffer.concat([Buffer.from("PAR1"), uint32(BILLIONS), Buffer.from("PAR1")]),
    "a list of billions": () => withFooter(Buffer.concat([Buffer.of(0x29, 0xfc), varint(BILLIONS)])),
    "structs nested without end": () => withFooter(Buffer.alloc(100_000, 0x1c)),
    "a number without end": () => withFooter(Buffer.concat([Buffer.of(0x16), Buffer.alloc(100_000, 0xff)])),
    "billions of children": () => craft({ schema: [{ 4: "a", 5: BILLIONS }] }),
    // The element "a" with the count -1, after the root.
    "fewer children than none": () => withFooter(Buffer.from("292c480172150200480161150100291c0000", "hex")),
    "a column outside of the file": () => craft({ meta: { 7: 2n ** 40n } }),
    "more rows than values": () => craft({ rows: 2 ** 50, values: 1, pages: [dataPage(1, uint32(1))] }),
    "more values than bytes": () => craft({ rows: BILLIONS, pages: [dataPage(BILLIONS, uint32(1))] }),
    "a dictionary of billions": () => craft({ schema: text, pages: [dictionaryPage(BILLIONS, uint32(0))] }),
    "an index beyond the dictionary": () => craft({ pages: [seven, indexes(1, Buffer.of(1, 2, 1))] }),
    "empty runs": () => craft({ pages: [seven, indexes(1, zeros)] }),
    "a string of billions": () => craft({ schema: text, pages: [dataPage(1, uint32(BILLIONS))] }),
    "a gzip bomb": () => bomb(CODEC.gzip, gzipSync(zeros)),
    "a zstd bomb": () => bomb(CODEC.zstd, zstdCompressSync(zeros)),
    "a Brotli bomb": () => bomb(CODEC.brotli, brotliCompressSync(zeros.subarray(0, 1000))),
    "a Snappy bomb": () => bomb(CODEC.snappy, Buffer.of(4, 0, 0, 0xfe, 1, 0)),
    "an LZ4 bomb": () => bomb(CODEC.lz4, Buffer.of(0x1f, 0, 1, 0, 0xff, 0xff, 0, 0)),
  };
  test.each(Object.entries(DAMAGED))("with %s is damaged", async (_, file) => {
    expect(await codeOf(() => runParquet(ALL, file()))).toBe("ParquetParsingError");
  });

  const TOO_LARGE: Record<string, () => Uint8Array> = {
    "a footer beyond the memory": () => withFooter(Buffer.alloc(17 * MIB)),
    "a million empty structs": () => withFooter(Buffer.concat([Buffer.of(0x29, 0xfc), varint(MIB), zeros, zeros])),
    "a deep schema": () => craft({ schema: new Array(1000).fill({ 4: "a", 5: 1 }) }),
    "a long name": () => craft({ schema: [{ 1: 1, 4: "a".repeat(2000) }] }),
    "a page of 2 GiB": () => craft({ codec: CODEC.gzip, pages: [dataPage(1, uint32(0), { plainBytes: BILLIONS })] }),
  };
  test.each(Object.entries(TOO_LARGE))("with %s is too large", async (_, file) => {
    expect(await codeOf(() => runParquet(ALL, file()))).toBe("OverMaxParquetBlockSize");
  });

  test("with a list of billions in one record has too long a record", async () => {
    const page = dataPage(BILLIONS, Buffer.concat([levels(Buffer.of(2, 0), longRun(1)), levels(longRun(1))]));
    const schema = [
      { 3: 2, 4: "a", 5: 1 },
      { 1: 1, 3: 1, 4: "b" },
    ];

    expect(await codeOf(() => runParquet(ALL, craft({ schema, pages: [page], values: BILLIONS })))).toBe(
      "OverMaxRecordSize",
    );
  });

  test("with maps as keys of maps has lists of entries, and no key that is escaped at each level", async () => {
    const depth = 3;
    const map = [
      { 3: 0, 4: "m", 5: 1, 6: 1 },
      { 3: 2, 4: "entry", 5: 2 },
    ];
    // The values are groups without members, so the innermost key is the only column.
    const schema = [...new Array(depth).fill(map).flat(), ...text, ...new Array(depth).fill({ 3: 0, 4: "value" })];
    const page = Buffer.concat([levels(Buffer.of(2, 0)), levels(Buffer.of(2, depth)), uint32(1), Buffer.from('"')]);

    const record = await runParquet(ALL, craft({ schema, pages: [dataPage(1, page)] }));
    expect(JSON.parse(record)).toEqual({ m: [{ m: [{ m: {} }] }] });
  });

  test("with one long page is copied with pauses", async () => {
    const literal = Buffer.concat([varint(MIB), Buffer.of(63 << 2), uint32(MIB - 1), zeros]);
    const snappy = craft({ codec: CODEC.snappy, pages: [dataPage(1, literal, { plainBytes: MIB })] });

    for (const file of [snappy, craft({ pages: [dataPage(1, zeros)] })]) {
      expect(await csvOf(ALL, file)).toEqual(["0"]);
      await expect(runParquet(ALL, file, { pausesMax: 15 })).rejects.toThrow(Disconnected);
    }
  });

  test("with an unknown codec says so", async () => {
    expect(await codeOf(() => runParquet(ALL, bomb(CODEC.lzo, uint32(0))))).toBe("ParquetUnsupportedCompressionCodec");
  });

  const deltas = Buffer.concat([varint(2 ** 31), varint(1), varint(BILLIONS), Buffer.of(14, 0, 0)]);
  test.each([
    ["a run", [seven, indexes(BILLIONS, Buffer.concat([Buffer.of(1), longRun(0)]))]],
    ["a block of differences", [dataPage(BILLIONS, deltas, { encoding: ENCODING.delta })]],
  ])("with %s of billions is read piece by piece, and ends with its client", async (_, pages) => {
    const file = craft({ pages, rows: BILLIONS });

    expect(await csvOf(`${ALL} limit 2`, file)).toEqual(["7", "7"]);
    await expect(runParquet("select sum(a) from s3object", file, { pausesMax: 13 })).rejects.toThrow(Disconnected);
  });
});
