/** The permission that the console names for a request of the trace. */
import { expect, test } from "bun:test";
import { questionOf } from "#api/console/web/pages/trace/request-action.ts";

test.each([
  ["HeadObject", "/b/dir/", "", "s3:GetObject", "b/dir/"],
  ["PutObjectPart", "/b/k", "uploadId=1", "s3:PutObject", "b/k"],
  ["ListObjectsV2", "/b/", "list-type=2&prefix=a%2F", "s3:ListBucket", "b/a/"],
  ["PutBucket", "/b", "", "s3:CreateBucket", "b"],
  ["DeleteBucketLifecycle", "/b", "lifecycle=", "s3:PutLifecycleConfiguration", "b"],
  ["PutObjectTagging", "/b/k", "tagging=", "s3:PutObjectTagging", "b/k"],
  ["ListBuckets", "/", "", "s3:ListAllMyBuckets", ""],
])("%s of %s", (operation, rawPath, rawQuery, action, path) => {
  expect(questionOf(operation, rawPath, rawQuery)).toEqual({ action, path });
});
