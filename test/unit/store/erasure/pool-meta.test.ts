import { expect, test } from "bun:test";
import { FormatError } from "#base/core/format-error.ts";
import { decodePoolMeta, encodePoolMeta, omittedPools, type PoolStatus } from "#store/erasure/layout/pool-meta.ts";
import { takeoverDocuments } from "../storage/takeover-drives.ts";
import { hex } from "../storage/xl-meta-fixtures.ts";

const PATH = /\.minio\.sys\/pool\.bin\/xl\.meta$/;

function poolBin(set: string): Uint8Array {
  return [...takeoverDocuments(set, PATH).values()][0] as Uint8Array;
}

test.each(["pools", "pools-decom", "set4"])("pool.bin of %s decodes, and encodes to the same bytes", (set) => {
  const documents = takeoverDocuments(set, PATH);
  expect(documents.size).toBeGreaterThan(0);
  for (const bytes of documents.values()) expect(hex(encodePoolMeta(decodePoolMeta(bytes)))).toBe(hex(bytes));
});

test("a drained pool shows its decommission", () => {
  const [first, second] = decodePoolMeta(poolBin("pools-decom")) as [PoolStatus, PoolStatus];
  expect({ firstArgument: first.argument, secondArgument: second.argument }).toEqual({
    firstArgument: "d{1...4}",
    secondArgument: "d{5...12}",
  });
  expect(first.decommission).toMatchObject({ isComplete: true, isFailed: false, queuedBuckets: [] });
  expect(first.decommission?.doneBuckets.slice(0, 2)).toEqual([".minio.sys/config", ".minio.sys/buckets"]);
  expect(second.decommission).toBeNull();
});

test("every truncation is refused", () => {
  const bytes = poolBin("pools-decom");
  for (let length = 0; length < bytes.length; length++)
    expect(() => decodePoolMeta(bytes.subarray(0, length))).toThrow(FormatError);
});

test("an absent pool that was not drained is missed, unless it came back under a new name", () => {
  const known = ["a", "b"].map((argument, id): PoolStatus => ({ id, argument, lastUpdate: 1n, decommission: null }));
  expect(omittedPools(known, ["b", "a"])).toEqual([]);
  expect(omittedPools(known, ["a", "b2"])).toEqual([]);
  expect(omittedPools(known, ["a"])).toEqual(["b"]);
  expect(omittedPools(known, ["b2"])).toEqual(["a", "b"]);
  expect(omittedPools([], ["a"])).toEqual([]);
});

test("a drained pool is not missed", () => {
  const known = decodePoolMeta(poolBin("pools-decom"));
  expect(omittedPools(known, ["d{5...12}"])).toEqual([]);
  expect(omittedPools(known, ["d{1...4}"])).toEqual(["d{5...12}"]);
});
