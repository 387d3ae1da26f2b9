/**
 * Nothing is committed from bytes that are not verified. Each operation that streams a body gets the head of an honest
 * request with a forged body, for each way in which a head can cover its body.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { crc32 } from "node:zlib";
import { OPERATIONS } from "#api/s3/operations.ts";
import {
  beginUpload,
  md5Header,
  type Options,
  requestOf,
  type S3Server,
  startServer,
  texts,
} from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";

let s3: S3Server;
let buckets = 0;
beforeAll(async () => {
  s3 = await startServer();
});
afterAll(() => s3.stop());

/** The forged member is whole long before the body ends. */
const BODY = tarOf([
  { name: "index.html", content: "honest" },
  { name: "large", content: "x".repeat(1_200_000) },
]);
const CRC = Buffer.from(crc32(BODY).toString(16).padStart(8, "0"), "hex").toString("base64");
const UNSIGNED = "UNSIGNED-PAYLOAD";

const COVERS: Readonly<Record<string, Options>> = {
  "the payload's hash": {},
  "Content-MD5": { payload: UNSIGNED, headers: md5Header(BODY) },
  "a checksum": { payload: UNSIGNED, headers: { "x-amz-checksum-crc32": CRC } },
  "the signature of a chunk": {
    payload: "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
    chunked: { chunkBytes: BODY.length, signed: true, trailer: null },
  },
  "a trailer": {
    payload: "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
    headers: { "x-amz-trailer": "x-amz-checksum-crc32" },
    chunked: { chunkBytes: 65_536, signed: false, trailer: { "x-amz-checksum-crc32": CRC } },
  },
};

const CASES = OPERATIONS.filter(({ streams }) => streams).flatMap((operation) =>
  Object.keys(COVERS).map((cover) => [operation.name, cover, operation] as const),
);

test.each(CASES)("%s stores nothing of a body that does not match %s", async (_, cover, { header, query: keys }) => {
  const bucket = `/bucket-${++buckets}`;
  await s3.call("PUT", bucket);
  const upload = `uploadId=${await beginUpload(s3, `${bucket}/key`)}`;
  const stored = async (): Promise<string[]> => [
    ...texts((await s3.call("GET", bucket)).text, "Key"),
    ...texts((await s3.call("GET", `${bucket}/key`, { query: upload })).text, "PartNumber"),
  ];

  const selecting = header === null ? {} : { [header]: header.includes("offset") ? "0" : "true" };
  const options = { ...COVERS[cover], body: BODY, query: keys.length === 0 ? "" : `partNumber=1&${upload}` };
  const { head, body } = requestOf(s3, "PUT", `${bucket}/key`, {
    ...options,
    headers: { ...options.headers, ...selecting },
  });
  const forged = Buffer.from(body);
  forged.write("forged", forged.indexOf("honest"));

  expect([400, 403]).toContain((await s3.raw(head, forged)).status);
  expect(await stored()).toEqual([]);

  expect((await s3.raw(head, body)).status).toBe(200);
  expect(await stored()).not.toEqual([]);
});
