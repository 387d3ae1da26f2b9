import { describe, expect, test } from "bun:test";
import {
  decodeUploadId,
  encodeUploadId,
  isBucketDirectory,
  isBucketName,
  uploadDirName,
  uploadInitiatedNs,
  uploadParent,
  uploadPath,
} from "#store/storage/drive/paths.ts";
import { fixtureJson } from "./xl-meta-fixtures.ts";

interface Multipart {
  readonly bucket: string;
  readonly object: string;
  readonly shaDir: string;
  readonly uploadDir: string;
  readonly uploadId: string;
}
const VECTORS = fixtureJson<{ multipart: Multipart; placement: { deploymentId: string } }>("vectors.json", {
  multipart: { bucket: "", object: "", shaDir: "", uploadDir: "", uploadId: "" },
  placement: { deploymentId: "" },
});

test.each([
  // name             new    directory
  ["abc", true, true],
  ["a.b-c9", true, true],
  ["ab", false, false],
  ["My_Bucket", false, true],
  ["a..b", false, false],
  ["a.-b", false, false],
  ["192.168.0.1", false, false],
  ["-abc", false, false],
  [".minio.sys", false, false],
  ["minio", false, false],
  ["lost+found", false, false],
  ["x".repeat(63), true, true],
  ["x".repeat(64), false, false],
])("bucket %s: may be made %p, is listed %p", (name, made, listed) => {
  expect({ isBucketName: isBucketName(name), isBucketDirectory: isBucketDirectory(name) }).toEqual({
    isBucketName: made,
    isBucketDirectory: listed,
  });
});

describe("uploads", () => {
  const { bucket, object, shaDir, uploadDir, uploadId } = VECTORS.multipart;

  test("names are MinIO's", () => {
    expect(uploadParent(bucket, object)).toBe(shaDir);
    expect(uploadPath(bucket, object, uploadDir)).toBe(`multipart/${shaDir}/${uploadDir}`);
    expect(uploadDirName("6ba7b810-9dad-41d1-80b4-00c04fd430c8", 1_700_000_000_123_456_789n)).toBe(uploadDir);
    expect(encodeUploadId(VECTORS.placement.deploymentId, uploadDir)).toBe(uploadId);
    expect(decodeUploadId(uploadId)).toBe(uploadDir);
    expect(uploadInitiatedNs(uploadDir)).toBe(1_700_000_000_123_456_789n);
  });

  test("a bare UUID of an old release is its own upload id", () => {
    const uuid = "6ba7b810-9dad-41d1-80b4-00c04fd430c8";
    expect(decodeUploadId(uuid)).toBe(uuid);
    expect(uploadInitiatedNs(uuid)).toBeNull();
  });

  test.each([
    "",
    "x",
    "../../etc",
    encodeUploadId("d", "../../../etc/passwd"),
    encodeUploadId("d", ""),
    encodeUploadId("d", `${"a".repeat(36)}x1`),
  ])("%p names no upload", (id) => {
    expect(decodeUploadId(id)).toBeNull();
  });
});
