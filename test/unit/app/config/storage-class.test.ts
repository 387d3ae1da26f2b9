import { expect, test } from "bun:test";
import {
  checkStorageClasses,
  defaultParity,
  isParityLowered,
  parseStorageClass,
  StorageClassError,
  storageClassesOf,
} from "#app/config/storage-class.ts";

const DEFAULT = { standard: "", reduced: "" };

test("default parity follows the set size", () => {
  const sizes = [1, 2, 3, 4, 5, 6, 7, 8, 12, 16];
  expect(sizes.map(defaultParity)).toEqual([0, 1, 1, 2, 2, 3, 3, 4, 4, 4]);
});

test.each([
  // set size, standard, reduced, parities, lowered
  [1, "", "", [0, 0], false],
  [2, "", "", [1, 1], false],
  [4, "", "", [2, 1], false],
  [16, "EC:8", "EC:2", [8, 2], false],
  [16, "EC:0", "", [0, 1], false],
  [1, "EC:2", "", [0, 0], true],
  [5, "EC:4", "EC:3", [2, 2], true],
])("sets of %d with %p and %p have parities %j", (size, standard, reduced, expected, isLowered) => {
  const classes = storageClassesOf(size, { standard, reduced });
  expect([classes.standardParity, classes.reducedParity]).toEqual(expected);
  expect(isParityLowered(size, { standard, reduced })).toBe(isLowered);
});

test.each(["EC", "EC:", "EC:-1", "ec:2", "EC:1:2", "RS:2", "EC:2 ", "EC:1000"])("%s is no storage class", (text) => {
  expect(() => parseStorageClass(text)).toThrow(StorageClassError);
});

function check(setSizes: readonly number[], texts = DEFAULT): () => void {
  const pools = setSizes.map((setSize, i) => ({ argument: `/pool${i + 1}`, setSize }));
  return () => checkStorageClasses(pools, texts);
}

test("too much parity is refused if it fits no pool, and between the classes", () => {
  expect(check([16, 4])).not.toThrow();
  expect(check([1, 4], { ...DEFAULT, standard: "EC:2" })).not.toThrow();

  expect(check([1], { ...DEFAULT, standard: "EC:2" })).toThrow(/set of 1/);
  expect(check([3, 4], { ...DEFAULT, standard: "EC:3" })).toThrow(/more than half of a set of 4/);
  expect(check([16], { standard: "EC:2", reduced: "EC:3" })).toThrow(/more parity/);
});

test("a drive that is appended to a pool does not become a pool without parity", () => {
  expect(check([4, 1])).toThrow(/pool2 would be a pool of one drive.*--resize-from/);
  expect(check([4, 1], { ...DEFAULT, standard: "EC:0" })).not.toThrow();
});
