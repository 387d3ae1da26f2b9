/** A page of a listing ends early if it gets long, and its markers lead to the rest. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { zipSync } from "fflate";
import { IS_LONG } from "../../support/long-form.ts";
import { type S3Server, startServer, texts } from "../../support/server.ts";

const NUMBERS = Array.from({ length: 220 }, (_, i) => String(100 + i));
/** Every third is below a common prefix. Each takes 5,000 characters in XML. */
const KEYS = NUMBERS.map((number, i) => `${number}${"&".repeat(1000)}${i % 3 === 0 ? "/a" : ""}`);

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket");
  await s3.call("PUT", "/zips");
  await s3.call("PUT", "/zips/a.zip", {
    body: zipSync(Object.fromEntries(KEYS.map((key) => [key, new Uint8Array()]))),
  });
  if (!IS_LONG) return;

  const paths = KEYS.map((key) => `/bucket/${key.replaceAll("&", "%26")}`);
  await Promise.all(paths.map((path) => s3.call("PUT", path)));
  await Promise.all(paths.map((path) => s3.call("POST", path, { query: "uploads=" })));
});
afterAll(() => s3.stop());

const OF_BUCKETS = [
  ["/bucket", "", { marker: "NextMarker" }],
  ["/bucket", "&list-type=2", { "continuation-token": "NextContinuationToken" }],
  ["/bucket", "&versions=", { "key-marker": "NextKeyMarker", "version-id-marker": "NextVersionIdMarker" }],
  ["/bucket", "&uploads=", { "key-marker": "NextKeyMarker", "upload-id-marker": "NextUploadIdMarker" }],
] as const;
const OF_ZIP = ["/zips", "&list-type=2&prefix=a.zip%2F", { "continuation-token": "NextContinuationToken" }] as const;
const LISTINGS: (readonly [string, string, Record<string, string>])[] = IS_LONG ? [OF_ZIP, ...OF_BUCKETS] : [OF_ZIP];

test.each(LISTINGS)("the pages of %s?%s have each name once", async (path, kind, markers) => {
  const headers = { "x-minio-extract": "true" };
  const pageAt = async (query: string) =>
    (await s3.call("GET", path, { query: `delimiter=%2F${kind}${query}`, headers })).text;

  const first = await pageAt("");
  const next = Object.entries(markers).map(([parameter, element]) => {
    const value = (texts(first, element)[0] ?? "").replaceAll("&amp;", "&");
    return `&${parameter}=${encodeURIComponent(value)}`;
  });
  const pages = [first, await pageAt(next.join(""))];

  expect(pages.map((page) => texts(page, "IsTruncated")[0])).toEqual(["true", "false"]);
  const listed = [...pages.join().matchAll(/<(?:Key|Prefix)>(?:a\.zip\/)?(\d{3})/g)].map(([, number]) => number);
  expect(listed.sort()).toEqual(NUMBERS);
});
