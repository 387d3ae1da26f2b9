/** The limit of the cgroup, and the budgets that follow from a limit. */
import { expect, test } from "bun:test";
import {
  cachedMetaOfDrive,
  checkMemoryLimit,
  loggedKeysOfDrive,
  memoryBudget,
} from "#app/node/limits/memory-budget.ts";
import type { Log } from "#base/observe/log.ts";
import { cgroupMemoryLimit } from "#base/sys/memory-limit.ts";
import { RowCache } from "#store/storage/index/row-cache.ts";

const MIB = 1024 * 1024;
const limitIn = (cgroup: string, files: Record<string, string>): number =>
  cgroupMemoryLimit((path) => (path === "/proc/self/cgroup" ? cgroup : (files[path.slice(15)] ?? "")));

test("the smallest limit of a cgroup and its parents counts", () => {
  const files = { "a/memory.max": "3000\n", "a/b/memory.max": "max\n", "a/b/memory.high": "4000\n" };
  expect(limitIn("0::/a/b\n", files)).toBe(3000);
  expect(limitIn("0::/\n", { "memory.max": "5000\n" })).toBe(5000);
  expect(limitIn("4:memory:/docker/id\n0::/\n", { "memory/memory.limit_in_bytes": "6000\n" })).toBe(6000);
});

test("without a limit it is infinite", () => {
  expect(limitIn("", {})).toBe(Number.POSITIVE_INFINITY);
  expect(limitIn("0::/\n", { "memory.max": "max\n" })).toBe(Number.POSITIVE_INFINITY);
  const v1 = { "memory/memory.limit_in_bytes": "9223372036854771712\n" };
  expect(limitIn("4:cpu,memory:/\n", v1)).toBe(Number.POSITIVE_INFINITY);
});

test("budgets are shares of the limit, up to their size without one", () => {
  expect([256 * MIB, 8192 * MIB, undefined].map((limit) => memoryBudget(limit).writeBytes / MIB)).toEqual([
    16, 192, 192,
  ]);
  expect(loggedKeysOfDrive(memoryBudget(256 * MIB), 4)).toBe(4096);
  expect(loggedKeysOfDrive(memoryBudget(), 4)).toBe(65_536);
  expect([memoryBudget(256 * MIB), memoryBudget()].map(({ flows }) => flows.readAheadBytes)).toEqual([
    MIB / 4,
    4 * MIB,
  ]);
});

test("reads from tiers and the caches of large xl.meta shrink with the limit", () => {
  const budget = memoryBudget(256 * MIB);
  const { tierReadBytes, tierWorkBytes } = budget.transforms;
  expect([tierReadBytes, tierWorkBytes, budget.largeMeta.rowBytes]).toEqual([16 * MIB, 8 * MIB, 8 * MIB]);
  expect([cachedMetaOfDrive(budget, 4), cachedMetaOfDrive(memoryBudget(), 64)]).toEqual([MIB, 2 * MIB]);

  const cache = new RowCache(MIB);
  const tagged = { versions: Array.from({ length: 50 }, () => ({ text: "t".repeat(4000) })) } as never;
  for (const name of ["old", "new"]) cache.set(name, tagged);
  expect([cache.get("old"), cache.get("new")]).toEqual([undefined, tagged]);
});

test("a limit below the least size is named with that size", () => {
  const warnings: unknown[] = [];
  const log = { warn: (_: string, fields: unknown) => void warnings.push(fields) } as Log;
  checkMemoryLimit(256 * MIB, { drives: 4, isClustered: false }, log);
  checkMemoryLimit(256 * MIB, { drives: 6, isClustered: true }, log);
  expect(warnings).toEqual([{ limitMiB: 256, leastMiB: 400 }]);
});

test("the queues that fill up while targets are down take 12 MiB of the smallest limit", () => {
  const { logBytes, eventLaneBytes, tierBytes } = memoryBudget(256 * 2 ** 20).queues;
  expect(logBytes + eventLaneBytes + tierBytes).toBe(12 * 2 ** 20);
});

test("a small limit admits fewer connections, and fewer still with TLS", () => {
  expect(memoryBudget(256 * MIB).connections).toEqual({ plain: 8192, tls: 2048 });
  expect(memoryBudget().connections.tls).toBe(Number.POSITIVE_INFINITY);
});
