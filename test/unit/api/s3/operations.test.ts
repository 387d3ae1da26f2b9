/**
 * The table: every request finds one row or none, and a plain row is never the response to a sub-resource.
 * Source: docs/s3.md §1.
 */

import { expect, test } from "bun:test";
import { join } from "node:path";
import { Glob } from "bun";
import { stringToSignV2, uncoveredParameter } from "#api/s3/auth/sigv2.ts";
import type { Operation, OperationTarget } from "#api/s3/call/operation.ts";
import { findOperation, OPERATIONS } from "#api/s3/operations.ts";
import { parseQuery } from "#api/s3/wire/query.ts";

function find(method: string, target: OperationTarget, query = "", header = ""): string | null {
  const found = findOperation(
    method,
    target,
    new Map(parseQuery(query)),
    new Map(header === "" ? [] : [[header, "x"]]),
  );
  return found === null || found === "not-implemented" ? found : found.name;
}

test.each([
  ["GET", "service", "", "", "ListBuckets"],
  ["GET", "bucket", "", "", "ListObjects"],
  ["GET", "bucket", "list-type=2", "", "ListObjectsV2"],
  ["GET", "bucket", "unknown", "", "ListObjects"],
  ["GET", "object", "partNumber=1", "", "GetObject"],
  ["GET", "object", "uploads", "", "not-implemented"],
  ["HEAD", "object", "partNumber=1&versionId=null", "", "HeadObject"],
  ["HEAD", "bucket", "acl", "", "not-implemented"],
  ["PUT", "object", "", "", "PutObject"],
  ["PUT", "object", "x-id=PutObject", "x-amz-copy-source", "CopyObject"],
  ["PUT", "object", "X-Amz-Signature=a&X-Amz-Copy-Source=b", "", "CopyObject"],
  ["PUT", "object", "partNumber=1&uploadId=a", "", "UploadPart"],
  ["PUT", "object", "partNumber=1&uploadId=a", "x-amz-copy-source", "UploadPartCopy"],
  ["PUT", "object", "uploadId=a", "x-amz-copy-source", "not-implemented"],
  ["PUT", "object", "partNumber=1", "", "not-implemented"],
  ["PUT", "object", "X-Amz-Signature=a&If-None-Match=*&Content-Type=a", "", "PutObject"],
  ["PUT", "object", "time=1", "", "PutObject"],
  ["PUT", "object", "anything", "", "not-implemented"],
  ["DELETE", "object", "restore=1", "", "not-implemented"],
  ["DELETE", "object", "versionId=null", "", "DeleteObject"],
  ["DELETE", "object", "uploadId=a", "", "AbortMultipartUpload"],
  ["DELETE", "object", "partNumber=1", "", "not-implemented"],
  ["DELETE", "bucket", "anything", "", "not-implemented"],
  ["POST", "object", "", "", null],
  ["PATCH", "object", "", "", null],
] as const)("%s %s?%s %s is %s", (method, target, query, header, name) => {
  expect(find(method, target, query, header)).toBe(name);
});

test("each parameter that selects an operation is covered or refused by a V2 signature", () => {
  const parts = { method: "GET", path: "/b", hostBucket: "", headers: new Map<string, string>(), date: "" };
  const names = new Set(OPERATIONS.flatMap((row) => row.query).map((key) => key.split("=")[0] ?? ""));
  names.delete("list-type"); // reads what a listing of any type reads
  for (const name of names) {
    const query = [[name, "x"]] as const;
    const isCovered = stringToSignV2({ ...parts, query }) !== stringToSignV2({ ...parts, query: [] });
    expect([name, isCovered || uncoveredParameter(query, true) === name]).toEqual([name, true]);
  }
});

test("every row can be reached", () => {
  for (const row of OPERATIONS) {
    const query = new Map(row.query.map((key) => key.split("=") as [string, string]).map(([k, v]) => [k, v ?? ""]));
    const found = findOperation(row.method, row.target, query, new Map(row.header === null ? [] : [[row.header, "x"]]));
    expect({ name: row.name, method: row.method, found }).toEqual({ name: row.name, method: row.method, found: row });
  }
});

const named = (is: (row: Operation) => boolean): string[] => [
  ...new Set(OPERATIONS.filter((row) => is(row)).map(({ name }) => name)),
];

test("the table says which operations differ from the others, and in what", () => {
  const facts = {
    hasSource: named((row) => row.hasSource),
    isForm: named((row) => row.isForm),
    reportsRegion: named((row) => row.reportsRegion),
    streams: named((row) => row.streams),
    needsNoBucket: named((row) => !row.needsBucket),
    readsObject: named((row) => row.readsObject),
    makesVersion: named((row) => row.makesVersion),
  };
  expect(facts).toEqual({
    hasSource: ["UploadPartCopy", "CopyObject"],
    isForm: ["PostObject"],
    reportsRegion: ["ListBuckets", "GetBucketLocation"],
    streams: ["UploadPart", "PutObjectExtract", "AppendObject", "PutObject"],
    needsNoBucket: ["ListenNotification", "ListBuckets", "CreateBucket"],
    readsObject: ["GetObjectAttributes", "GetObjectAcl", "HeadObject", "GetObject"],
    makesVersion: [
      "PostObject",
      "CreateMultipartUpload",
      "CopyObject",
      "PutObjectExtract",
      "AppendObject",
      "PutObject",
    ],
  });
});

test("no code except the table depends on the name of an operation", async () => {
  const name = `"(?:${named(() => true).join("|")})"`;
  const asked = new RegExp(`(?:[!=]==|\\bcase)\\s*${name}|\\[[^\\][]*${name}[^\\][]*\\]`, "g");
  const folder = join(import.meta.dir, "../../../../src/api/s3");
  const found: string[] = [];
  for (const file of new Glob("**/*.ts").scanSync(folder)) {
    const text = await Bun.file(join(folder, file)).text();
    if (file !== "operations.ts") found.push(...(text.match(asked) ?? []).map((code) => `${file}: ${code}`));
  }
  expect(found).toEqual([]);
  expect('name === "PutObject" || new Set(["GetObject", "x"])'.match(asked)).toHaveLength(2);
});
