/** Mean times of a drive's calls cover about a minute, and nothing older than that. */
import { expect, test } from "bun:test";
import { CallTimes } from "#store/storage/drive/call-times.ts";

test("means are of the last minute", () => {
  const times = new CallTimes();
  expect(times.meanMs(0).size).toBe(0);
  times.note("read", 10, 1_000);
  times.note("read", 20, 2_000);
  times.note("commit", 5, 2_000);
  expect([...times.meanMs(2_000)]).toEqual([
    ["read", 15],
    ["commit", 5],
  ]);
  times.note("read", 30, 32_000);
  expect(times.meanMs(32_000).get("read")).toBe(20);
  expect([...times.meanMs(63_000)]).toEqual([["read", 30]]);
  expect(times.meanMs(200_000).size).toBe(0);
});
