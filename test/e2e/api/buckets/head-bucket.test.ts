/** HeadBucket and GetBucketLocation over HTTP. Source: docs/reference/s3.md §1.3. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import type { S3Server } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

test("HEAD says without a body whether a bucket exists", async () => {
  const there = await s3.call("HEAD", "/bucket");
  expect({ status: there.status, text: there.text }).toEqual({ status: 200, text: "" });
  const missing = await s3.call("HEAD", "/missing");
  expect({ status: missing.status, text: missing.text, code: missing.code }).toEqual({
    status: 404,
    text: "",
    code: "NoSuchBucket",
  });
  expect((await s3.call("HEAD", "/bucket", { anonymous: true })).status).toBe(403);
});

test("the location of a bucket without a region is an empty element", async () => {
  const answer = await s3.call("GET", "/bucket", { query: "location" });
  expect(answer.status).toBe(200);
  expect(answer.text).toContain(
    '<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></LocationConstraint>',
  );
  expect((await s3.call("GET", "/missing", { query: "location=" })).code).toBe("NoSuchBucket");
});

test("a trailing slash names the bucket too", async () => {
  expect((await s3.call("HEAD", "/bucket/")).status).toBe(200);
});
