/** The contract of OrderedTable, on SQLite files and on the simulator's memory. */
import { afterAll, expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CachedReads } from "#base/codec/cached-reads.ts";
import { loadCodec } from "#base/codec/native.ts";
import type { OrderedTable, TableChange, Tables } from "#base/sys/ordered-table.ts";
import { SqliteTables } from "#base/sys/sqlite-tables.ts";
import { MemoryTables } from "../../../sim/memory-tables.ts";

const folder = mkdtempSync(join(tmpdir(), "sherd-table-"));
const reads = new CachedReads(loadCodec());
const sqlite = new SqliteTables(reads);
afterAll(async () => {
  await sqlite.close();
  rmSync(folder, { recursive: true, force: true });
});
const KINDS: readonly (readonly [string, Tables, string])[] = [
  ["SQLite", sqlite, folder],
  ["memory", new MemoryTables(), "/memory"],
];

function row(group: string, key: string, value: string | null, counts: readonly number[] = []): TableChange {
  return { group, key, value, own: `own ${key}`, extra: value === null ? null : `extra ${value}`, counts };
}
function write(
  table: OrderedTable,
  changes: readonly TableChange[],
  notes = {},
  dropped: string[] = [],
): Promise<unknown> {
  return table.write({ dropped, changes, notes });
}
function keys(table: OrderedTable, group: string): string[] {
  return table
    .range({ group, from: "", inclusive: true, before: null, limit: 100, withExtra: false })
    .map((r) => r.key);
}

test.each(KINDS)("%s: rows come in the order of UTF-8 bytes, groups apart", async (_, tables, at) => {
  const table = await tables.create(join(at, "order.db"));
  const texts = ["\u{ffff}", "\u{10000}", "a", "\u{d7ff}", "\u{e000}", "a\u{1}", "a/", "a!", "é", "Z"];
  await write(table, [...texts.map((key) => row("b", key, key)), row("a", "x", "1"), row("bb", "y", "2")]);
  expect(keys(table, "b")).toEqual([...texts].sort((x, y) => Buffer.compare(Buffer.from(x), Buffer.from(y))));
  expect(keys(table, "a")).toEqual(["x"]);
  const some = table.range({ group: "b", from: "a", inclusive: false, before: "b", limit: 2, withExtra: true });
  expect(some.map((r) => [r.key, r.value, r.extra])).toEqual([
    ["a\u{1}", "a\u{1}", "extra a\u{1}"],
    ["a!", "a!", "extra a!"],
  ]);
  const one = table.range({ group: "b", from: "a!", inclusive: true, before: null, limit: 1, withExtra: false });
  expect(one.map((r) => r.key)).toEqual(["a!"]);
  expect(table.own("b", "a!")).toBe("own a!");
  await table.close();
});

test.each(KINDS)("%s: sums follow puts, overwrites, removals and drops", async (_, tables, at) => {
  const table = await tables.create(join(at, "sums.db"));
  await write(table, [row("b", "k", "1", [0, 1, 3, 100]), row("b", "l", "1", [0, 1, 3, 7])]);
  await write(table, [row("b", "k", "2", [0, 1, 3, 5]), row("b", "absent", null)]);
  expect([...table.sums("b")].sort()).toEqual([
    [0, 2],
    [3, 12],
  ]);
  await write(table, [row("b", "k", null)]);
  await write(table, [row("b", "k", null), row("c", "k", "1", [0, 1])]);
  expect(Object.fromEntries(table.sums("b"))).toEqual({ 0: 1, 3: 7 });
  await write(table, [row("b", "n", "1", [0, 1])], {}, ["b"]);
  expect(keys(table, "b")).toEqual(["n"]);
  expect(Object.fromEntries(table.sums("b"))).toEqual({ 0: 1 });
  expect(Object.fromEntries(table.sums("c"))).toEqual({ 0: 1 });
  await table.close();
});

test.each(KINDS)("%s: what was written is there when it is opened again; create begins anew", async (_, tables, at) => {
  const path = join(at, "again.db");
  expect(await tables.open(path)).toBe("absent");
  const first = await tables.create(path);
  await write(first, [row("b", "k", "1", [0, 1])], { sequence: "7" });
  await first.sync();
  await first.close();
  const second = (await tables.open(path)) as OrderedTable;
  expect([second.notes().get("sequence"), second.notes().get("none"), keys(second, "b")]).toEqual([
    "7",
    undefined,
    ["k"],
  ]);
  expect(await second.check()).toBe(true);
  await second.close();
  const third = await tables.create(path);
  expect([third.notes().get("sequence"), keys(third, "b"), third.sums("b").size]).toEqual([undefined, [], 0]);
  await third.close();
});

test("a batch that runs out of time writes a beginning, also of a drop, and its notes only at its end", async () => {
  const table = await sqlite.create(join(folder, "short.db"));
  const old = Array.from({ length: 200 }, (_, i) => ({
    ...row("b", `old ${i}`, "1", [0, 1]),
    secondary: [{ group: "b/queue", key: `${i}`, amount: 1 }],
  }));
  await write(table, [...old, row("b0", "other", "1")]);

  const changes = [row("b", "k", "1", [0, 1]), row("b", "l", "1", [0, 1])];
  const batch = { dropped: ["b"], changes, notes: { sequence: "2" }, forMs: 0 };
  let written = await table.write(batch);
  expect(written).toEqual({ hasDropped: false, changes: 0 });

  while (!written.hasDropped) written = await table.write(batch);
  expect([written.changes, keys(table, "b"), table.notes().size]).toEqual([1, ["k"], 0]);
  expect([table.secondaryGroups("", "", 9), table.secondaryRange("b/queue", "", 9)]).toEqual([[], []]);

  await table.write({ ...batch, dropped: [], changes: changes.slice(1) });
  expect([table.sums("b").get(0), table.notes().get("sequence"), keys(table, "b0")]).toEqual([2, "2", ["other"]]);
  await table.close();
});

test("a foreign file, an empty one and torn pages count as damaged", async () => {
  const path = join(folder, "damaged.db");
  writeFileSync(path, "this is not a database, and it is longer than a header would be: ".repeat(40));
  expect(await sqlite.open(path)).toBe("damaged");
  writeFileSync(path, "");
  expect(await sqlite.open(path)).toBe("damaged");
  const table = await sqlite.create(path);
  for (let i = 0; i < 20; i++)
    await write(
      table,
      Array.from({ length: 200 }, (_, j) => row("b", `key ${i} ${j}`, "v".repeat(100))),
    );
  await table.close();
  const bytes = readFileSync(path);
  for (let at = 4096 * 3; at < bytes.length; at += 4096) bytes.fill(0xa5, at, at + 64);
  writeFileSync(path, bytes);
  const opened = await sqlite.open(path);
  if (opened === "damaged" || opened === "absent") return;
  expect(await opened.check()).toBe(false);
  expect(() =>
    opened.range({ group: "b", from: "", inclusive: true, before: null, limit: 9999, withExtra: true }),
  ).toThrow("malformed");
  await opened.close();
});

function flipBitIn(path: string, text: string): void {
  const bytes = readFileSync(path);
  const at = bytes.lastIndexOf(text);
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
  writeFileSync(path, bytes);
}

test.each(["", "-wal"])("a bit that flips in an overflow page of open.db%s fails the read", async (suffix) => {
  const path = join(folder, "open.db");
  const table = await sqlite.create(path);
  await write(table, [{ ...row("b", "k", `${"v".repeat(9_000)}victim${"v".repeat(9_000)}`), extra: null }]);
  if (suffix === "") await table.sync();
  expect(await table.check()).toBe(true);

  flipBitIn(path + suffix, "victim");
  expect(() => keys(table, "b")).toThrow("malformed");
  expect(await table.check()).toBe(false);
  await table.close();
});

test("the WAL stays short, and a copy of the files between two batches has every row [slow]", async () => {
  const [path, copy] = [join(folder, "busy.db"), join(folder, "busy-copy.db")];
  const table = await sqlite.create(path);

  for (let batch = 1; batch <= 9; batch++) {
    await write(table, [row("b", `k${batch}`, "v".repeat(512 * 1024))]);
    for (const suffix of ["", "-wal"]) writeFileSync(copy + suffix, readFileSync(path + suffix));

    const copied = (await sqlite.open(copy)) as OrderedTable;
    expect(keys(copied, "b").length).toBe(batch);
    await copied.close();
  }

  expect(statSync(`${path}-wal`).size).toBeLessThan(6 * 1024 * 1024);
  await table.close();
});

test("opening a database beside a stale WAL does not change the database", async () => {
  const path = join(folder, "stale.db");
  const table = await sqlite.create(path);
  await write(table, [row("b", "early", "1")]);
  const wal = readFileSync(`${path}-wal`);
  await write(table, [row("b", "late", "1")]);
  await table.close();

  const before = readFileSync(path);
  writeFileSync(`${path}-wal`, wal);
  expect(await sqlite.open(path)).toBe("damaged");
  expect(readFileSync(path).equals(before)).toBe(true);
});

/** Makes the kernel forget what it has of a file in memory. */
function forget(path: string): void {
  spawnSync("dd", [`of=${path}`, "oflag=nocache", "conv=notrunc,fdatasync", "count=0", "if=/dev/null"]);
}

class CountedReads extends CachedReads {
  misses = 0;
  override missed(): ReturnType<CachedReads["missed"]> {
    const missed = super.missed();
    if (missed !== null) this.misses++;
    return missed;
  }
}

test.skipIf(process.platform !== "linux")(
  "a read waits elsewhere for what is not in memory, and is right",
  async () => {
    const counted = new CountedReads(loadCodec());
    const tables = new SqliteTables(counted);
    const path = join(folder, "cold.db");
    const made = await tables.create(path);
    const rows = Array.from({ length: 30_000 }, (_, i) =>
      row("b", String(i).padStart(6, "0"), "v".repeat(200), [0, 1]),
    );
    for (let at = 0; at < rows.length; at += 1_000) await write(made, rows.slice(at, at + 1_000));
    await made.close();
    const random = [...rows].sort((x, y) => Bun.hash.crc32(x.key) - Bun.hash.crc32(y.key));

    const table = (await tables.open(path)) as OrderedTable;
    const late = row("b", "000000/late", "only in the log of the file", [0, 1]);
    await write(table, [late]);
    forget(path);
    forget(`${path}-wal`);
    const before = counted.misses;
    const some = random.slice(0, 200).map(({ key }) => key);
    let runs = 0;
    const found = await table.read(() => {
      runs++;
      table.sums("b"); // the sums are in the WAL, whose pages can be missed too
      return [...some, late.key].map(
        (from) => table.range({ group: "b", from, inclusive: true, before: null, limit: 1, withExtra: false })[0],
      );
    });
    expect(found.map((one) => one?.key)).toEqual([...some, late.key]);
    expect(found.at(-1)?.value).toBe(late.value as string);
    const misses = counted.misses - before;
    expect(runs).toBe(misses + 1);
    // A file system that cannot tell what is in memory reports no misses, and reads wait for it. On others a miss also
    // fetches the pages beside it.
    if (misses > 0) expect({ misses, isFew: misses >= 5 && misses < 200 }).toEqual({ misses, isFew: true });
    expect([await table.read(() => table.sums("b").get(0)), counted.misses - before]).toEqual([30_001, misses]);
    await table.close();
    await tables.close();
  },
);

test("a read that always misses waits for the drive in the end", async () => {
  const descriptor = openSync("/dev/null", "r");
  const cached = {
    ...{ extension: reads.extension, layer: reads.layer, writerLayer: reads.writerLayer, isOn: false },
    start: (): void => void (cached.isOn = true),
    stop: (): void => void (cached.isOn = false),
    missed: () => (cached.isOn ? { descriptor, offset: 0, bytes: 1 } : null),
  };
  const tables = new SqliteTables(cached);
  const table = await tables.create(join(folder, "missing.db"));
  let runs = 0;
  const work = (): string => {
    runs++;
    if (cached.isOn) throw new Error("missed");
    return "read";
  };
  const answer = process.platform === "linux" ? await table.read(work) : work();
  expect([answer, runs > 100]).toEqual(["read", process.platform === "linux"]);
  await table.close();
  await tables.close();
  closeSync(descriptor);
});

test.each(KINDS)("%s: secondary rows and their sums follow the primary rows", async (_, tables, at) => {
  const table = await tables.create(join(at, "secondary.db"));
  const listing = (group: string, key: string, ...rows: (readonly [string, string, number])[]): TableChange => ({
    ...row(group, key, "v"),
    secondary: rows.map(([name, position, amount]) => ({ group: `${group}/${name}`, key: position, amount })),
  });
  await write(table, [
    listing("b", "k", ["x", "2k", 10], ["y", "2k", 10]),
    listing("b", "l", ["x", "1l", 5]),
    listing("b-2", "k", ["x", "3k", 1]),
  ]);
  expect(table.secondaryGroups("b/", "", 10)).toEqual([
    { group: "b/x", rows: 2, amount: 15, firstKey: "1l" },
    { group: "b/y", rows: 1, amount: 10, firstKey: "2k" },
  ]);
  expect(table.secondaryGroups("", "b-2/x", 1).map(({ group }) => group)).toEqual(["b/x"]);
  expect(table.secondaryRange("b/x", "1l", 10)).toEqual([{ key: "2k", amount: 10 }]);

  await write(table, [listing("b", "k", ["x", "2k", 7]), row("b", "l", null)]);
  expect(table.secondaryGroups("b/", "", 10)).toEqual([{ group: "b/x", rows: 1, amount: 7, firstKey: "2k" }]);
  await write(table, [], {}, ["b"]);
  expect(table.secondaryGroups("", "", 10).map(({ group }) => group)).toEqual(["b-2/x"]);
  await write(table, [row("b-2", "k", "without")]);
  expect(table.secondaryGroups("", "", 10)).toEqual([]);
  await table.close();
});

test("SQLite: a table whose folder has been moved closes cleanly, and keeps its rows", async () => {
  const before = mkdtempSync(join(folder, "moved-"));
  const after = `${before}-away`;
  const table = await sqlite.create(join(before, "table.db"));
  await write(table, [row("b", "k", "1")]);

  renameSync(before, after);
  await table.close();

  const reopened = (await sqlite.open(join(after, "table.db"))) as OrderedTable;
  expect(keys(reopened, "b")).toEqual(["k"]);
  await reopened.close();
});
