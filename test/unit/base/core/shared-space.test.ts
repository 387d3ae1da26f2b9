/** Drives that share a file system divide its space. */
import { expect, test } from "bun:test";
import { countSharers, positionsBy, shareOf, usableSpace } from "#base/core/shared-space.ts";

const on = (fileSystem: string | undefined) => ({ fileSystem, totalBytes: 1200, freeBytes: 600 });

test("a file system counts once, also across sets", () => {
  const first = [on("a"), on("a"), on("b"), on(undefined)];
  const sharers = countSharers([first, [on("a"), on("c"), on("d"), on(undefined)]]);

  const shares = first.map((drive) => shareOf(drive, sharers));
  expect(shares.map(({ totalBytes }) => totalBytes)).toEqual([400, 400, 1200, 1200]);
  expect(usableSpace(shares, 2)).toEqual({ totalBytes: 800, freeBytes: 400 });
});

test("a drive that does not respond is counted with the others only if they are all in one place", () => {
  const placesOf = (...drives: (string | null)[]) => Object.fromEntries(positionsBy(drives, (place) => place));

  expect(placesOf("a", "a", null, "a")).toEqual({ a: [0, 1, 2, 3] });
  expect(placesOf("a", "a", null, "b")).toEqual({ a: [0, 1], b: [3] });
  expect(placesOf("a", null)).toEqual({ a: [0] });
});
