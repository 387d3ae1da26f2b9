/**
 * The table: every request finds one row or none, and a plain row is never the response to a sub-resource.
 * Source: docs/reference/s3.md §1.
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
    hasSource: named((row) => row.source !== null),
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

/** Where a request is served or observed. Elsewhere such names are actions of policies or elements of XML. */
const ON_THE_WAY = ["api/s3/", "api/console/web/pages/trace/", "features/events/", "domain/object/", "base/observe/"];

test("no code except the table depends on the name of an operation", async () => {
  const name = `(?:${named(() => true).join("|")})`;
  const forms = [
    `(?:[!=]==|\\bcase)\\s*"${name}"`, // a comparison
    `\\[[^\\][]*"${name}"[^\\][]*\\]`, // a list, or an entry of a map
    `^ *${name}: `, // a key of a record
    `"${name} ${name}\\b`, // a list of words
    `[(|^]${name}[)|$]`, // a regular expression
  ];
  const asked = new RegExp(forms.join("|"), "gm");

  const folder = join(import.meta.dir, "../../../../src");
  const found: string[] = [];
  for (const file of new Glob("**/*.{ts,tsx}").scanSync(folder)) {
    if (file === "api/s3/operations.ts" || !ON_THE_WAY.some((layer) => file.startsWith(layer))) continue;

    const code = (await Bun.file(join(folder, file)).text()).replace(/\/\*\*.*?\*\//gs, "");
    found.push(...(code.match(asked) ?? []).map((text) => `${file}: ${text}`));
  }
  expect(found).toEqual([]);

  const sample = 'a === "PutObject" || ["GetObject", "x"] || "GetObject HeadObject" || /^HeadBucket$/\n  CopyObject: 1';
  expect(sample.match(asked)).toHaveLength(forms.length);
});
