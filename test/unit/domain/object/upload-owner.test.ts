/** An upload that the removal of its bucket has missed does not belong to the next bucket of that name. */
import { expect, test } from "bun:test";
import { GO_ZERO_TIME } from "#base/core/formats/go-time.ts";
import type { Bucket } from "#domain/bucket/catalog.ts";
import { belongsTo, ownerEntry } from "#domain/object/context/upload-owner.ts";
import type { UploadState } from "#store/erasure/store.ts";

const bucket = (storedCreated: bigint): Bucket => ({ storedCreated }) as Bucket;
const upload = (initiatedNs: bigint, owner?: Bucket): UploadState =>
  ({ initiatedNs, metaSys: new Map(owner === undefined ? [] : [ownerEntry(owner)]) }) as unknown as UploadState;

test("the recorded bucket decides, whatever the clocks say", () => {
  expect(belongsTo(bucket(10n), upload(5n, bucket(10n)))).toBe(true);
  expect(belongsTo(bucket(11n), upload(20n, bucket(10n)))).toBe(false);
  expect(belongsTo(bucket(30n), upload(20n, bucket(GO_ZERO_TIME)))).toBe(true);
});

test("an upload of MinIO belongs to a bucket that is older than it", () => {
  expect([10n, 30n, GO_ZERO_TIME].map((ns) => belongsTo(bucket(ns), upload(20n)))).toEqual([true, false, true]);
});
