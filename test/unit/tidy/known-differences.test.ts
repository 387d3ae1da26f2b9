/** Keeps the patterns of the differential test from growing so wide that they excuse a real fault. */
import { expect, test } from "bun:test";
import { compiled, KNOWN_DIFFERENCES } from "../../compat/differential/known-differences.ts";

/** Lines as the differential test would print them. Each stands for a fault that would break an application. */
const FAULTS = [
  'GetObject from a page: hidden from pages: "content-disposition" | -',
  'GetObject from a page: object header access-control-allow-origin: - | "http://example.test"',
  'Preflight [with headers]: header access-control-allow-headers: - | "authorization,x-amz-date"',
  'GetObject: object header accept-ranges: - | "bytes"',
  'GetObject: object header x-content-type-options: - | "nosniff"',
  'GetObject: object header vary: - | "Origin, Accept-Encoding"',
  'GetObject: object header content-type: "binary/octet-stream" | "text/plain"',
  'GetObject [range: bytes=0-0]: object header etag: - | "tag"',
  'ListObjects [?max-keys=1]: xml ListBucketResult/NextMarker: - | "a[minio_cache:v2,return:]"',
  'ListObjects: xml ListBucketResult/MaxKeys: "1000" | "1"',
  'CompleteMultipartUpload: xml CompleteMultipartUploadResult/Location: "http://(host)/z%3D1" | "http://(host)/s1-0/z=1"',
  "GetObject of a missing key [a user may GetObject]: status: 403 AccessDenied | 404 NoSuchKey",
  "PutObject: status: 400 InvalidURI | 400 InvalidRequest",
];

test.each(FAULTS)("no known difference excuses %s", (fault) => {
  const patterns = KNOWN_DIFFERENCES.flatMap((row) => row.patterns);

  expect(patterns.filter((pattern) => compiled(pattern).test(fault))).toEqual([]);
});
