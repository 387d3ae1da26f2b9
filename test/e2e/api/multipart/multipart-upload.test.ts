/** Create, upload, list, complete and abort of multipart uploads over HTTP. Source: docs/reference/s3.md §4.5. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { IS_LONG } from "../../../support/long-form.ts";
import { beginUpload, completeDocument, md5, md5Header, type S3Server, texts } from "../../../support/server.ts";
import { borrowServer } from "../../../support/shared-server.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await borrowServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

const PART = 5 * 1024 * 1024;
const filled = (byte: number, size = PART): Uint8Array => new Uint8Array(size).fill(byte);
const upload = (
  path: string,
  id: string,
  number: number,
  body: string | Uint8Array,
  headers: Record<string, string> = {},
) => s3.call("PUT", path, { query: `partNumber=${number}&uploadId=${id}`, body, headers });
const complete = (
  path: string,
  id: string,
  parts: Parameters<typeof completeDocument>[0],
  headers: Record<string, string> = {},
) => s3.call("POST", path, { query: `uploadId=${id}`, body: completeDocument(parts), headers });

test("parts sent in any order become one object with the upload's metadata", async () => {
  const headers = { "content-type": "text/plain", "x-amz-meta-a": "1", "x-amz-tagging": "t=1" };
  const begun = await s3.call("POST", "/bucket/whole", { query: "uploads=", headers });
  expect([texts(begun.text, "Bucket"), texts(begun.text, "Key")]).toEqual([["bucket"], ["whole"]]);
  const id = texts(begun.text, "UploadId")[0] ?? "";
  const second = await upload("/bucket/whole", id, 2, "tail");
  const first = await upload("/bucket/whole", id, 1, filled(7));
  expect(first.headers.get("etag")).toBe(`"${md5(filled(7)).toString("hex")}"`);
  expect((await s3.call("HEAD", "/bucket/whole")).status).toBe(404);
  const parts = [
    { number: 1, etag: first.headers.get("etag") ?? "" },
    { number: 2, etag: (second.headers.get("etag") ?? "").replaceAll('"', "") },
  ];
  const done = await complete("/bucket/whole", id, parts);
  const etag = `"${md5(Buffer.concat([md5(filled(7)), md5("tail")])).toString("hex")}-2"`;
  expect([done.status, texts(done.text, "ETag"), texts(done.text, "Key")]).toEqual([
    200,
    [etag.replaceAll('"', "&#34;")],
    ["whole"],
  ]);
  expect(texts(done.text, "Location")[0]).toBe(`http://${s3.host}:${s3.port}/bucket/whole`);
  const got = await s3.call("GET", "/bucket/whole");
  expect([got.body.length, got.body.subarray(PART).toString(), got.headers.get("etag")]).toEqual([
    PART + 4,
    "tail",
    etag,
  ]);
  expect([
    got.headers.get("content-type"),
    got.headers.get("x-amz-meta-a"),
    got.headers.get("x-amz-tagging-count"),
  ]).toEqual(["text/plain", "1", "1"]);
  const again = await complete("/bucket/whole", id, parts);
  expect({ status: again.status, texts: texts(again.text, "ETag") }).toEqual({
    status: 200,
    texts: [etag.replaceAll('"', "&#34;")],
  });
  expect(again.text).toBe(done.text);
  expect((await complete("/bucket/another", id, parts)).code).toBe("NoSuchUpload");
  expect((await complete("/bucket/another", id, [])).code).toBe("NoSuchUpload");
});

test("a part sent again replaces the first, parts not listed are dropped", async () => {
  const id = await beginUpload(s3, "/bucket/again");
  await upload("/bucket/again", id, 1, "old");
  const second = await upload("/bucket/again", id, 1, "new");
  await upload("/bucket/again", id, 2, "unlisted");
  const list = (await s3.call("GET", "/bucket/again", { query: `uploadId=${id}` })).text;
  expect([texts(list, "PartNumber"), texts(list, "Size")]).toEqual([
    ["1", "2"],
    ["3", "8"],
  ]);
  await complete("/bucket/again", id, [{ number: 1, etag: second.headers.get("etag") ?? "" }]);
  expect((await s3.call("GET", "/bucket/again")).text).toBe("new");
});

test("a wrong list of parts is refused, and the upload can be completed afterwards", async () => {
  const id = await beginUpload(s3, "/bucket/list");
  const etags: string[] = [];
  for (const number of [1, 2])
    etags.push((await upload("/bucket/list", id, number, `part ${number}`)).headers.get("etag") ?? "");
  const [one, two] = etags as [string, string];
  const code = (parts: Parameters<typeof completeDocument>[0]) =>
    complete("/bucket/list", id, parts).then((a) => [a.status, a.code]);
  expect(await code([])).toEqual([400, "InvalidRequest"]);
  expect(
    await code([
      { number: 2, etag: two },
      { number: 1, etag: one },
    ]),
  ).toEqual([400, "InvalidPartOrder"]);
  expect(
    await code([
      { number: 1, etag: one },
      { number: 1, etag: one },
    ]),
  ).toEqual([400, "InvalidPartOrder"]);
  expect(await code([{ number: 1, etag: two }])).toEqual([400, "InvalidPart"]);
  expect(await code([{ number: 3, etag: one }])).toEqual([400, "InvalidPart"]);
  expect(
    await code([
      { number: 1, etag: one },
      { number: 2, etag: two },
    ]),
  ).toEqual([400, "EntityTooSmall"]);
  expect((await s3.call("POST", "/bucket/list", { query: `uploadId=${id}`, body: "" })).code).toBe("InvalidRequest");
  for (const body of [
    "<CompleteMultipartUpload>",
    "<Other/>",
    "<CompleteMultipartUpload><Part/></CompleteMultipartUpload>",
    "<CompleteMultipartUpload><Part><PartNumber>2</PartNumber></Part></CompleteMultipartUpload>",
  ])
    expect((await s3.call("POST", "/bucket/list", { query: `uploadId=${id}`, body })).code).toBe("MalformedXML");
  const sums = "<ChecksumCRC32>AAAAAA==</ChecksumCRC32><ChecksumCRC32C>AAAAAA==</ChecksumCRC32C>";
  expect(await code([{ number: 2, etag: two, extra: sums }])).toEqual([400, "InvalidArgument"]);
  expect(await code([{ number: 2, etag: two }])).toEqual([200, undefined]);
});

test.each(["CompletedMultipartUpload", "MultipartUpload"])("an SDK may name the list of parts %s", async (root) => {
  const path = `/bucket/${root}`;
  const id = await beginUpload(s3, path);
  const etag = (await upload(path, id, 1, "content")).headers.get("etag") ?? "";
  const body = completeDocument([{ number: 1, etag }]).replaceAll("CompleteMultipartUpload", root);

  expect((await s3.call("POST", path, { query: `uploadId=${id}`, body })).status).toBe(200);
  expect((await s3.call("GET", path)).text).toBe("content");
});

test("of concurrent completes and aborts the first decides, and no drive counts as faulty [slow]", async () => {
  for (let round = 0; round < 3; round += 1) {
    const path = `/bucket/raced-${round}`;
    const id = await beginUpload(s3, path);
    const etag = (await upload(path, id, 1, "part")).headers.get("etag") ?? "";
    const answers = await Promise.all([
      ...Array.from({ length: 5 }, () => complete(path, id, [{ number: 1, etag }])),
      ...Array.from({ length: 3 }, () => s3.call("DELETE", path, { query: `uploadId=${id}` })),
      ...Array.from({ length: 3 }, () => upload(path, id, 2, filled(1))),
    ]);
    const statuses = answers.map((a) => a.status);
    expect([statuses.filter((s) => s >= 500), statuses.slice(5, 8)]).toEqual([[], [204, 204, 204]]);
    const done = new Set(statuses.slice(0, 5));
    expect([...done].length).toBe(1);
    expect((await s3.call("GET", path)).status).toBe(done.has(200) ? 200 : 404);
  }
});

test("an upload is gone for everybody as soon as its Complete answers [slow]", async () => {
  const open = async (path: string): Promise<void> => {
    const id = await beginUpload(s3, path);
    const etag = (await upload(path, id, 1, "part")).headers.get("etag") ?? "";
    const sending = upload(path, id, 2, filled(2)); // its response may come before or after
    expect((await complete(path, id, [{ number: 1, etag }])).status).toBe(200);
    const [parts, late, uploads, abort] = await Promise.all([
      s3.call("GET", path, { query: `uploadId=${id}` }),
      upload(path, id, 1, "late"),
      s3.call("GET", "/bucket", { query: `uploads&prefix=${path.slice("/bucket/".length)}` }),
      s3.call("DELETE", path, { query: `uploadId=${id}` }),
    ]);
    expect({
      partsCode: parts.code,
      lateCode: late.code,
      abortStatus: abort.status,
      texts: texts(uploads.text, "UploadId"),
    }).toEqual({ partsCode: "NoSuchUpload", lateCode: "NoSuchUpload", abortStatus: 204, texts: [] });
    const sent = await sending;
    expect([200, 404], sent.text).toContain(sent.status);
    expect((await s3.call("GET", path)).text).toBe("part");
  };
  await Promise.all(Array.from({ length: IS_LONG ? 24 : 6 }, (_, i) => open(`/bucket/ended-${i}-`)));
});

test("conditions and a stated size are checked when the upload is completed", async () => {
  await s3.call("PUT", "/bucket/cond", { body: "there" });
  const id = await beginUpload(s3, "/bucket/cond");
  const etag = (await upload("/bucket/cond", id, 1, "new")).headers.get("etag") ?? "";
  const parts = [{ number: 1, etag }];
  expect((await complete("/bucket/cond", id, parts, { "if-none-match": "*" })).code).toBe("PreconditionFailed");
  expect((await complete("/bucket/cond", id, parts, { "if-match": '"other"' })).code).toBe("PreconditionFailed");
  expect((await complete("/bucket/cond", id, parts, { "x-amz-mp-object-size": "4" })).code).toBe("InvalidRequest");
  expect((await s3.call("GET", "/bucket/cond")).text).toBe("there");
  expect((await complete("/bucket/cond", id, parts, { "x-amz-mp-object-size": "3" })).status).toBe(200);
});

test("an aborted upload can only be aborted again, and a malformed ID is NoSuchUpload", async () => {
  const id = await beginUpload(s3, "/bucket/aborted");
  await upload("/bucket/aborted", id, 1, "x");
  await s3.call("DELETE", "/bucket/other-key", { query: `uploadId=${id}` }); // has no effect on this upload
  const headers = { "x-amz-if-match-initiated-time": "Sat, 29 Oct 1994 19:43:31 GMT" };
  expect((await s3.call("DELETE", "/bucket/aborted", { query: `uploadId=${id}`, headers })).code).toBe(
    "PreconditionFailed",
  );
  const gone = await s3.call("DELETE", "/bucket/aborted", { query: `uploadId=${id}` });
  expect({ status: gone.status, text: gone.text }).toEqual({ status: 204, text: "" });
  for (const bad of [id, "unknown", "", "..%2F..%2Fx", "%00", "A".repeat(2000)]) {
    const query = `uploadId=${bad}`;
    const answers = [
      await s3.call("GET", "/bucket/aborted", { query }),
      await s3.call("PUT", "/bucket/aborted", { query: `partNumber=1&${query}`, body: "x" }),
      await s3.call("POST", "/bucket/aborted", { query, body: completeDocument([{ number: 1, etag: "x" }]) }),
    ];
    for (const answer of answers)
      expect([bad.slice(0, 20), answer.status < 500 && answer.status >= 400]).toEqual([bad.slice(0, 20), true]);
    expect((await s3.call("DELETE", "/bucket/aborted", { query })).status).toBe(bad === id ? 204 : 404);
  }
});

test("aborting a completed upload succeeds and keeps the object", async () => {
  const id = await beginUpload(s3, "/bucket/finished");
  await upload("/bucket/finished", id, 1, "x");
  await complete("/bucket/finished", id, [{ number: 1, etag: md5("x").toString("hex") }]);

  expect((await s3.call("DELETE", "/bucket/finished", { query: `uploadId=${id}` })).status).toBe(204);
  expect((await s3.call("GET", "/bucket/finished")).text).toBe("x");
});

test("part numbers run from 1 to 10000, and a part with a wrong digest is refused", async () => {
  const id = await beginUpload(s3, "/bucket/numbers");
  for (const number of ["0", "-1", "10001", "x", "", "1.5"]) {
    const answer = await s3.call("PUT", "/bucket/numbers", { query: `partNumber=${number}&uploadId=${id}`, body: "x" });
    expect([number, answer.status, answer.code]).toEqual([number, 400, "InvalidArgument"]);
  }
  expect((await upload("/bucket/numbers", id, 10_000, "x")).status).toBe(200);
  expect((await upload("/bucket/numbers", id, 1, "x", md5Header("y"))).code).toBe("BadDigest");
  expect(texts((await s3.call("GET", "/bucket/numbers", { query: `uploadId=${id}` })).text, "PartNumber")).toEqual([
    "10000",
  ]);
});

test("a request with only one of uploadId and partNumber does not touch the object", async () => {
  await s3.call("PUT", "/bucket/half", { body: "safe" });
  for (const [query, status] of [
    ["uploadId=x", 405],
    ["partNumber=1", 400],
  ] as const) {
    expect((await s3.call("PUT", "/bucket/half", { query, body: "lost" })).status).toBe(status);
    expect(
      (await s3.call("PUT", "/bucket/half", { query, headers: { "x-amz-copy-source": "/bucket/cond" } })).status,
    ).toBe(status);
  }
  expect((await s3.call("DELETE", "/bucket/half", { query: "partNumber=1" })).status).toBe(501);
  expect((await s3.call("GET", "/bucket/half")).text).toBe("safe");
});

test("only the same Complete is answered again", async () => {
  const id = await beginUpload(s3, "/bucket/once");
  const part = { number: 1, etag: (await upload("/bucket/once", id, 1, "x")).headers.get("etag") ?? "" };
  expect((await complete("/bucket/once", id, [part])).status).toBe(200);
  const others = [
    await complete("/bucket/once", id, [{ ...part, number: 7 }]),
    await complete("/bucket/once", id, [{ ...part, etag: md5("y").toString("hex") }]),
    await complete("/bucket/once", id, [part, { ...part, number: 2 }]),
    await complete("/bucket/once", id, []),
    await complete("/bucket/once", id, [part], { "x-amz-mp-object-size": "2" }),
    await complete("/bucket/once", id, [part], { "x-amz-checksum-crc64nvme": "AAAAAAAAAAA=" }),
  ];
  expect(others.map(({ code }) => code)).toEqual(others.map(() => "NoSuchUpload"));
  expect((await complete("/bucket/once", id, [part], { "if-none-match": "*" })).status).toBe(200);
});

test("Complete may list a checksum that its part did not bring, and the part becomes the first", async () => {
  const query = `uploadId=${await beginUpload(s3, "/bucket/sparse")}`;
  const part = await s3.call("PUT", "/bucket/sparse", { query: `${query}&partNumber=7`, body: "seventh" });
  const listed = { number: 7, etag: part.headers.get("etag") ?? "", extra: "<ChecksumCRC32>AAAAAA==</ChecksumCRC32>" };
  expect((await s3.call("POST", "/bucket/sparse", { query, body: completeDocument([listed]) })).status).toBe(200);
  expect((await s3.call("GET", "/bucket/sparse", { query: "partNumber=1" })).text).toBe("seventh");
});
