/**
 * aws-chunked bodies over HTTP: framing, signatures, trailers, and what clients make of them. Source:
 * docs/reference/s3.md §2.7.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { beginUpload, requestOf, type S3Server } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";
import type { ChunkedForm } from "../../../support/signer.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD";
const UNSIGNED = "STREAMING-UNSIGNED-PAYLOAD-TRAILER";
const CRC = { "x-amz-checksum-crc32": "" };
const sum = Buffer.alloc(4);
sum.writeUInt32BE(Bun.hash.crc32("0123456789"));
CRC["x-amz-checksum-crc32"] = sum.toString("base64");
const put = (payload: string, form: Partial<ChunkedForm>, headers: Record<string, string> = {}, key = "k") =>
  s3.call("PUT", `/bucket/${key}`, {
    body: "0123456789",
    payload,
    headers: { ...(form.trailer == null ? {} : { "x-amz-trailer": Object.keys(form.trailer).join(",") }), ...headers },
    chunked: { chunkBytes: 4, signed: payload !== UNSIGNED, trailer: null, ...form },
  });

test("all three framings store the same bytes, as objects and as parts", async () => {
  for (const [payload, trailer] of [
    [SIGNED, null],
    [`${SIGNED}-TRAILER`, CRC],
    [UNSIGNED, CRC],
  ] as const) {
    expect({ payload, status: (await put(payload, { trailer })).status }).toEqual({ payload, status: 200 });
    expect((await s3.call("GET", "/bucket/k")).text).toBe("0123456789");
    const id = await beginUpload(s3, "/bucket/part");
    const part = await s3.call("PUT", "/bucket/part", {
      query: `partNumber=1&uploadId=${id}`,
      body: "0123456789",
      payload,
      headers: trailer === null ? {} : { "x-amz-trailer": "x-amz-checksum-crc32" },
      chunked: { chunkBytes: 3, signed: payload !== UNSIGNED, trailer },
    });
    expect([payload, part.headers.get("etag")]).toEqual([payload, '"781e5e245d69b566979b86e28d23f2c7"']);
  }
});

test("nonstandard line ends of known clients are accepted", async () => {
  expect((await put(UNSIGNED, { trailer: CRC, lineEnd: "\n", trailerEnd: "\r\n\r\n" })).status).toBe(200);
  expect((await put(`${SIGNED}-TRAILER`, { trailer: CRC, lineEnd: "\n", trailerEnd: "\n" })).status).toBe(200);
});

test("a signed trailer of minio-go has an empty line before its signature", async () => {
  const form = { trailer: CRC, lineEnd: "\n", beforeSignature: "\r\n", trailerEnd: "\r\n\r\n" };
  expect((await put(`${SIGNED}-TRAILER`, form)).status).toBe(200);
  const unsigned = await put(`${SIGNED}-TRAILER`, { ...form, beforeSignature: "\r\n\r\n" }, {}, "none");
  expect({ status: unsigned.status, code: unsigned.code }).toEqual({ status: 403, code: "SignatureDoesNotMatch" });
  expect((await s3.call("HEAD", "/bucket/none")).status).toBe(404);
});

test("a presigned URL with an unsigned trailer works as well", async () => {
  const answer = await s3.call("PUT", "/bucket/presigned", {
    presignSeconds: 60,
    headers: {
      "x-amz-content-sha256": UNSIGNED,
      "x-amz-trailer": "x-amz-checksum-crc32",
      "x-amz-decoded-content-length": "10",
    },
    payload: UNSIGNED,
    body: `a\r\n0123456789\r\n0\r\nx-amz-checksum-crc32:${CRC["x-amz-checksum-crc32"]}\r\n\r\n`,
  });
  expect({ status: answer.status, text: (await s3.call("GET", "/bucket/presigned")).text }).toEqual({
    status: 200,
    text: "0123456789",
  });
});

test("chunks whose lengths do not fit are refused, and nothing is stored", async () => {
  const refused = async (answer: ReturnType<typeof put>, status: number, code: string): Promise<void> => {
    const got = await answer;
    expect({ status: got.status, code: got.code }).toEqual({ status, code });
    expect((await s3.call("HEAD", "/bucket/none")).status).toBe(404);
  };
  const length = (n: string) => ({ "x-amz-decoded-content-length": n });
  await refused(put(SIGNED, { signed: false }, {}, "none"), 400, "IncompleteBody");
  await refused(put(SIGNED, {}, length("11"), "none"), 400, "IncompleteBody");
  await refused(put(SIGNED, {}, length("9"), "none"), 400, "IncompleteBody");
  await refused(put(UNSIGNED, { trailer: CRC, trailerEnd: "\r\nmore" }, {}, "none"), 400, "ExcessData");
  await refused(put(UNSIGNED, { trailer: CRC, trailerEnd: "" }, {}, "none"), 400, "IncompleteBody");
  for (const [payload, trailer, announced] of [
    [UNSIGNED, CRC, "x-amz-checksum-sha1"],
    [UNSIGNED, {}, "x-amz-checksum-crc32"],
    [`${SIGNED}-TRAILER`, CRC, ""],
    [`${SIGNED}-TRAILER`, {}, "x-amz-checksum-crc32"],
  ] as const)
    await refused(put(payload, { trailer }, { "x-amz-trailer": announced }, "none"), 400, "MalformedTrailerError");
  await refused(put(UNSIGNED, { trailer: { "x-amz-checksum-crc32": "AAAAAA==" } }, {}, "none"), 400, "BadDigest");
  for (const bad of ["-1", "x", "99999999999999999999", "1e1"])
    await refused(put(SIGNED, {}, length(bad), "none"), 411, "MissingContentLength");
  const cut = (body: string) =>
    s3.call("PUT", "/bucket/none", {
      body,
      payload: UNSIGNED,
      headers: { "x-amz-decoded-content-length": "10", "x-amz-trailer": "x-amz-checksum-crc32" },
    });
  for (const body of [
    "a\r\n01234",
    "a\r\n0123456789",
    "a\r\n0123456789\r\n0\r\n",
    "a\n0123456789\r\n0\r\n\r\n",
    "b\r\n0123456789\r\n0\r\n\r\n",
  ])
    await refused(cut(body), 400, "IncompleteBody");
});

test("a body without trailers may use the mode for trailers", async () => {
  for (const payload of [UNSIGNED, `${SIGNED}-TRAILER`]) {
    const answer = await put(payload, { trailer: {} }, { "x-amz-trailer": "" }, "plain");
    expect([payload, answer.status, answer.headers.has("x-amz-checksum-crc64nvme")]).toEqual([payload, 200, true]);
  }
  expect((await s3.call("GET", "/bucket/plain")).text).toBe("0123456789");
});

test("a changed chunk or trailer does not match its signature", async () => {
  const at = { host: s3.host, port: s3.port };
  const { head, body } = requestOf(at, "PUT", "/bucket/forged", {
    body: "0123456789",
    payload: SIGNED,
    chunked: { chunkBytes: 4, signed: true, trailer: null },
  });
  const forged = Buffer.from(body);
  forged[forged.indexOf("4567")] = 0x58;
  const answer = await s3.raw(head, forged);
  expect({ status: answer.status, code: answer.code }).toEqual({ status: 403, code: "SignatureDoesNotMatch" });
  const trailed = requestOf(at, "PUT", "/bucket/forged", {
    body: "0123456789",
    payload: `${SIGNED}-TRAILER`,
    headers: { "x-amz-trailer": "x-amz-checksum-crc32" },
    chunked: { chunkBytes: 4, signed: true, trailer: CRC },
  });
  const text = Buffer.from(trailed.body)
    .toString("latin1")
    .replace(/(trailer-signature:)[0-9a-f]{4}/, "$1ffff");
  expect((await s3.raw(trailed.head, text)).code).toBe("SignatureDoesNotMatch");
  expect((await s3.call("HEAD", "/bucket/forged")).status).toBe(404);
});

test.each([
  ["an inline object", 100_000, {}],
  ["one block", 300_000, {}],
  ["several blocks", 1_500_000, {}],
  ["an append", 200_000, { "x-amz-write-offset-bytes": "0" }],
])("a forged first or last chunk of %s is never committed", async (_, sizeBytes, headers) => {
  const path = `/bucket/forged-${sizeBytes}`;
  const content = "z".repeat(sizeBytes);
  const chunked = { chunkBytes: 65_536, signed: true, trailer: null };
  const { head, body } = requestOf(s3, "PUT", path, { body: content, payload: SIGNED, headers, chunked });

  const wire = Buffer.from(body);
  for (const at of [wire.indexOf("z"), wire.lastIndexOf("z")]) {
    const forged = Buffer.from(wire).fill("y", at, at + 1);
    expect((await s3.raw(head, forged)).code).toBe("SignatureDoesNotMatch");
    expect((await s3.call("HEAD", path)).status).toBe(404);
  }

  expect((await s3.raw(head, wire)).status).toBe(200);
  expect((await s3.call("GET", path)).text).toBe(content);
});

test("the streaming modes are for uploads only and do not replace a signature", async () => {
  expect((await s3.call("GET", "/bucket/k", { payload: UNSIGNED })).code).toBe("InvalidRequest");
  const body = "<Delete><Object><Key>k</Key></Object></Delete>";
  expect((await s3.call("POST", "/bucket", { query: "delete", payload: SIGNED, body })).code).toBe("InvalidRequest");
  const anonymous = await s3.call("PUT", "/bucket/forged", {
    anonymous: true,
    payload: UNSIGNED,
    body: "1\r\nx\r\n0\r\n\r\n",
    unsignedHeaders: { "x-amz-decoded-content-length": "1" },
  });
  expect({ status: anonymous.status, code: anonymous.code }).toEqual({ status: 403, code: "AccessDenied" });
});

test("an access key in the query does not count as a signature", async () => {
  for (const query of [
    "X-Amz-Credential=wire-admin%2F20260101%2Fus-east-1%2Fs3%2Faws4_request",
    `X-Amz-Credential=wire-admin%2F20260101%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Signature=${"0".repeat(64)}`,
  ]) {
    const answer = await s3.call("PUT", "/bucket/named", {
      anonymous: true,
      query,
      payload: UNSIGNED,
      body: "1\r\nx\r\n0\r\n\r\n",
      unsignedHeaders: { "x-amz-decoded-content-length": "1" },
    });
    expect({ status: answer.status, code: answer.code }).toEqual({
      status: 400,
      code: "AuthorizationQueryParametersError",
    });
  }
  expect((await s3.call("HEAD", "/bucket/named")).status).toBe(404);
});

test("a chunked upload needs its decoded length, and chunks have a limit", async () => {
  expect((await s3.call("PUT", "/bucket/none", { payload: SIGNED, body: "0\r\n\r\n" })).code).toBe(
    "MissingContentLength",
  );
  const huge = await s3.call("PUT", "/bucket/none", {
    payload: UNSIGNED,
    headers: { "x-amz-decoded-content-length": "20000000", "x-amz-trailer": "x-amz-checksum-crc32" },
    body: "1312D00\r\n0123",
  });
  expect({ status: huge.status, code: huge.code }).toEqual({ status: 400, code: "BadRequest" });
});
