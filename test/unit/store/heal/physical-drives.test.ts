/** The two slots that a drive has during a resize are one drive. */
import { expect, test } from "bun:test";
import type { ErasureSet } from "#store/erasure/set/erasure-set.ts";
import { physicalDrives, secondPositionOf } from "#store/heal/drives/physical-drives.ts";
import { innerSlotOf } from "#store/storage/drive/paths.ts";

function storeOf(...pools: (readonly string[])[]) {
  const activeSets = pools.map((endpoints, poolIndex) => {
    const drives = endpoints.map((endpoint) => ({ endpoint }));
    return { poolIndex, setIndex: 0, drives } as unknown as ErasureSet;
  });
  return { activeSets, stateOf: ({ poolIndex }: ErasureSet) => (poolIndex === 0 ? "draining" : "open") } as const;
}

test("a drive is shown once, under the pool that takes new data", () => {
  const drives = physicalDrives(storeOf(["/d1/", "/d2"], [innerSlotOf("/d1"), "/d3"]), null);

  expect(drives.map((drive) => [drive.endpoint, drive.slots[0].set.poolIndex, secondPositionOf(drive)])).toEqual([
    ["/d1", 1, { pool: 0, set: 0, position: 0 }],
    ["/d2", 0, undefined],
    ["/d3", 1, undefined],
  ]);
});

test("equal paths on two nodes are two drives", () => {
  const placeOf = (endpoint: string) => ({ node: new URL(endpoint).host, path: new URL(endpoint).pathname });
  const store = storeOf(["http://a/d"], [innerSlotOf("http://a/d"), "http://b/d"]);

  const drives = physicalDrives(store, { placeOf });
  expect(drives.map(({ node, path, slots }) => `${node} ${path} ${slots.length}`)).toEqual(["a /d 2", "b /d 1"]);
});
