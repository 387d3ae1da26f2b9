import { expect, test } from "bun:test";
import { kindOf, type PoolKind, type PoolSigns } from "#app/node/store/pending-pool.ts";

const NO_SIGNS: PoolSigns = {
  isRecorded: false,
  isListed: false,
  mustExist: false,
  hasLayout: false,
  hasOtherFormat: false,
  isEmpty: false,
};

const CASES: [string, PoolKind, Partial<PoolSigns>][] = [
  ["an added pool of which some nodes are offline", "new", { hasLayout: true }],
  ["an added pool with empty drives", "new", { hasLayout: true, isEmpty: true }],
  ["a pool that only pool.bin names, with all drives empty", "new", { isListed: true, isEmpty: true }],
  ["an offline pool of the layout", "recorded", { hasLayout: true, isListed: true, isRecorded: true }],
  ["an offline pool that only pool.bin names", "unknown", { isListed: true }],
  ["a pool with a drive of another pool", "unknown", { hasLayout: true, hasOtherFormat: true }],
  ["the old pool of a resize that the layout lacks", "foreign", { hasLayout: true, mustExist: true }],
  ["the old pool of a resize before the layout is known", "unknown", { mustExist: true, isEmpty: true }],
  ["the empty old pool of a resize", "unknown", { hasLayout: true, isListed: true, mustExist: true, isEmpty: true }],
];

test.each(CASES)("%s is %s", (_, kind, signs) => {
  expect(kindOf({ ...NO_SIGNS, ...signs })).toBe(kind);
});
