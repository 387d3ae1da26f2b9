/** Valid names of buckets and keys. Source: docs/reference/s3.md §1.6. */
import { expect, test } from "bun:test";
import { checkKey, isBucketName, isPrefix } from "#domain/object/context/names.ts";

test.each(["abc", "a.b-c", "0abc9", "a".repeat(63)])("%s is a bucket name", (name) => {
  expect(isBucketName(name)).toBe(true);
});
test.each(["ab", "a".repeat(64), "Abc", "a_b", "-ab", "ab-", "a..b", "a.-b", "a-.b", "10.0.0.1", "a b", "ab\n"])(
  "%p is no bucket name",
  (name) => {
    expect(isBucketName(name)).toBe(false);
  },
);

test("every key of AWS is valid, and so is every beginning of one as a prefix", () => {
  const keys = ["a", "a/", "/a", "a//b", "a\0", "..", "../a", "a\\..\\b", "xl.meta", "a__XLDIR__", "k".repeat(1024)];
  for (const key of keys) checkKey(key);
  expect(["", "/", "a//", "../", "k".repeat(1024)].every(isPrefix)).toBe(true);
});

test("an empty key, invalid Unicode and more than 1024 bytes are refused", () => {
  for (const key of ["", "\ud800", "k".repeat(1025), "ü".repeat(513), "\uffff".repeat(342)])
    expect(() => checkKey(key)).toThrow();
  checkKey("\uffff".repeat(341));
  expect(["\ud800", "k".repeat(1025)].some(isPrefix)).toBe(false);
});
