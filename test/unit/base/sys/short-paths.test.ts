/** Numbered drives are named in one word. */
import { expect, test } from "bun:test";
import { shortPaths } from "#base/sys/open-folders.ts";

test.each([
  [["/mnt/disk1", "/mnt/disk2", "/mnt/disk3"], "/mnt/disk{1..3}"],
  [["/mnt/9/data", "/mnt/10/data"], "/mnt/{9..10}/data"],
  [["/mnt/disk1", "/mnt/disk3"], "/mnt/disk1 /mnt/disk3"],
  [["/mnt/disk01", "/mnt/disk02"], "/mnt/disk0{1..2}"],
  [["/a", "/b"], "/a /b"],
  [["/mnt/disk1"], "/mnt/disk1"],
  [[], ""],
])("%p is %s", (paths, text) => {
  expect(shortPaths(paths)).toBe(text);
});
