/** The reads that the console leaves out without the permission. A wrong row would hide what somebody may see. */
import { expect, test } from "bun:test";
import { ADMIN_OPERATIONS } from "#api/admin/operations.ts";
import { GUARDED_ADMIN_READS, permissionFor } from "#api/console/web/api/guarded-reads.ts";

test("each guarded admin read names the permission that the server demands", () => {
  const reads = ADMIN_OPERATIONS.filter(({ method }) => method === "GET");
  const demanded = new Map(reads.map(({ path, action }) => [`/minio/admin/v3/${path.join("/")}`, `admin:${action}`]));

  for (const [path, action] of GUARDED_ADMIN_READS) {
    if (action.startsWith("admin:")) expect([path, demanded.get(path)]).toEqual([path, action]);
  }
});

test("the settings of a bucket are guarded, but not changes, and not reads of an object", () => {
  const query = { tagging: "" };

  expect(permissionFor({ method: "GET", path: "/b", query })).toEqual({ action: "s3:GetBucketTagging", resource: "b" });
  expect(permissionFor({ method: "PUT", path: "/b", query })).toBeNull();
  expect(permissionFor({ method: "GET", path: "/b/key", query })).toBeNull();
});
