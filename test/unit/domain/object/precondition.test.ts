/** The truth tables of preconditions. Source: docs/reference/s3.md §4.1. */
import { expect, test } from "bun:test";
import {
  evaluateReadConditions,
  evaluateWriteConditions,
  hasWriteConditions,
} from "#domain/object/context/precondition.ts";

const found = { etag: "e", modTimeMs: 10_500, sizeBytes: 3 };

test.each([
  [{}, null],
  [{ ifMatch: ["e"] }, null],
  [{ ifMatch: ["*"] }, null],
  [{ ifMatch: ["x"] }, "If-Match"],
  [{ ifMatch: ["x"], ifNoneMatch: ["e"] }, "If-Match"],
  [{ ifMatch: ["e"], ifUnmodifiedSinceMs: 0 }, null],
  [{ ifUnmodifiedSinceMs: 9_000 }, "If-Unmodified-Since"],
  [{ ifUnmodifiedSinceMs: 10_000 }, null],
  [{ ifUnmodifiedSinceMs: 9_000, ifNoneMatch: ["e"] }, "If-Unmodified-Since"],
  [{ ifNoneMatch: ["e"] }, "If-None-Match"],
  [{ ifMatch: ["e"], ifModifiedSinceMs: 11_000 }, "If-Modified-Since"],
  [{ ifNoneMatch: ["x"], ifModifiedSinceMs: 11_000 }, null],
  [{ ifModifiedSinceMs: 10_000 }, "If-Modified-Since"],
  [{ ifModifiedSinceMs: 9_000 }, null],
] as const)("row %#: a read with these conditions", (conditions, verdict) => {
  expect(evaluateReadConditions(conditions, found)).toBe(verdict);
});

test.each([
  [{}, found, "go"],
  [{ ifMatch: ["e"] }, found, "go"],
  [{ ifMatch: ["x"] }, found, "If-Match"],
  [{ ifMatch: ["*"] }, null, "absent"],
  [{ ifNoneMatch: ["*"] }, found, "If-None-Match"],
  [{ ifNoneMatch: ["*"] }, null, "go"],
  [{ ifMatchSizeBytes: 3 }, found, "go"],
  [{ ifMatchSizeBytes: 4 }, found, "x-amz-if-match-size"],
  [{ ifMatchSizeBytes: 4 }, null, "go"],
  [{ ifMatchModTimeMs: 10_000 }, found, "go"],
  [{ ifMatchModTimeMs: 11_000 }, found, "x-amz-if-match-last-modified-time"],
] as const)("row %#: a write with these conditions", (conditions, current, verdict) => {
  expect(evaluateWriteConditions(conditions, current)).toBe(verdict);
  expect(hasWriteConditions(conditions)).toBe(Object.keys(conditions).length > 0);
});
