/** The text of `sherd plan`: usable bytes of drives that are equal, unequal, and on one file system. */

import { expect, test } from "bun:test";
import { clusterPlanText } from "#app/config/cluster-plan-text.ts";
import { layoutPools } from "#app/config/endpoints.ts";
import { type NodeEndpoints, nodeEndpoints } from "#app/config/node-endpoints.ts";
import { planText } from "#app/config/plan-text.ts";
import { bytesText } from "#base/core/formats/bytes-text.ts";

const TIB = 1024 ** 4;
const CLASSES = { standardParity: 2, reducedParity: 1 };

test("usable bytes follow the smallest drive of each set", () => {
  const text = planText(
    layoutPools(["/d{1...4}"]),
    () => CLASSES,
    (endpoint) => ({
      state: "empty",
      device: Number(endpoint.slice(2)),
      totalBytes: endpoint === "/d4" ? TIB : 2 * TIB,
      freeBytes: TIB,
    }),
  );
  expect(text).toContain("2.0 TiB usable of 7.0 TiB, 2.0 TiB of it free");
  expect(text).toContain("in each set, 2 drives may fail for reads, 1 for writes");
  expect(text).toContain("set 1: /d1 (empty) /d2 (empty)");
  expect(text).not.toContain("share a file system");
});

test("drives on one file system share its bytes, and the text says so", () => {
  const same = { state: "not there", device: 7, totalBytes: 4 * TIB, freeBytes: TIB } as const;
  const text = planText(
    layoutPools(["/d{1...4}"]),
    () => CLASSES,
    () => same,
  );
  expect(text).toContain("2.0 TiB usable of 4.0 TiB, 512 GiB of it free");
  expect(text).toContain("some drives share a file system");
});

test("keys that only sherd can hold are counted once for each set, up to a bound", () => {
  const planOf = (counts: readonly number[]): string =>
    planText(
      layoutPools(["/d{1...4}"]),
      () => CLASSES,
      (endpoint) => ({
        ...{ state: "formatted", device: 1, totalBytes: TIB, freeBytes: TIB },
        escapedKeys: counts[Number(endpoint.slice(2)) - 1] ?? 0,
      }),
    );
  expect(planOf([3, 2, 3, 0])).toContain("3 keys that MinIO would not show");
  expect(planOf([0, 0, 1, 0])).toContain("1 key that MinIO");
  expect(planOf([10_000])).toContain("10000 or more keys");
  expect(planOf([])).not.toContain("MinIO would not show");
});

test.each([
  [0, "0 B"],
  [1023, "1023 B"],
  [1536, "1.5 KiB"],
  [300 * 1024 ** 3, "300 GiB"],
])("%d bytes are %s", (bytes, text) => {
  expect(bytesText(bytes)).toBe(text);
});

test("the plan of several nodes says how many of them may be offline", () => {
  const planOf = (args: readonly string[], standardParity: number): string => {
    const layouts = layoutPools(args);
    const nodes = nodeEndpoints(
      layouts.flatMap(({ endpoints }) => endpoints),
      9000,
    ) as NodeEndpoints;
    const stateOf = (endpoint: string): string | null => (endpoint.startsWith("http://n1:") ? "empty" : null);
    const classes = { standardParity, reducedParity: 1, reducedCoversNode: true };
    return clusterPlanText(layouts, () => classes, nodes, stateOf);
  };
  const four = planOf(["http://n{1...4}:9000/d{1...4}"], 4);
  expect(four).toContain("16 drives on 4 nodes, 1 erasure set of 16");
  expect(four).toContain("(REDUCED_REDUNDANCY EC:4)");
  expect(planOf(["http://n{1...4}/d{1...4}"], 3)).toContain("(REDUCED_REDUNDANCY EC:1)");
  expect(four).toContain("any 1 node may be offline for reads, 1 for writes");
  expect(four).toContain("set 1: http://n1:9000/d1 (empty) http://n2:9000/d1 http://n3:9000/d1");
  expect(planOf(["http://n{1...4}/d"], 2)).toContain("any 2 nodes may be offline for reads, 1 for writes");
  expect(planOf(["http://n{1...2}/d{1...2}"], 2)).toContain("any 1 node may be offline for reads, 0 for writes");
});

test("a count of one takes the singular", () => {
  const drive = { state: "empty", device: 1, totalBytes: TIB, freeBytes: TIB, escapedKeys: 1, tombstones: 1 };
  const text = planText(
    layoutPools(["/data"]),
    () => ({ standardParity: 0, reducedParity: 0 }),
    () => drive,
  );

  expect(text).toContain("1 drive, 1 erasure set of 1");
  expect(text).not.toMatch(/\b1 [a-z]+s\b/);
});
