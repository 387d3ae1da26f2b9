/**
 * The CPU cost of client input: a request of a few kilobytes never blocks the event loop. Oversized input is refused,
 * and steps are counted; nothing is timed.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { TarReader } from "#api/s3/wire/tar.ts";
import { readXml } from "#base/core/formats/xml-reader.ts";
import { sourceOf } from "#base/core/streams/byte-stream.ts";
import { type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { stepsOf } from "./counted-text.ts";

let s3: S3Server;
beforeAll(async () => {
  s3 = await startServer();
  await s3.call("PUT", "/bucket");
});
afterAll(() => s3.stop());

test("a path with repeated slashes is not a path of the admin API", async () => {
  const path = `/minio/admin/v3/${"/".repeat(45_000)}a`;
  expect((await s3.call("GET", path, { anonymous: true })).status).toBe(404);
});

test.each(["/minio/admin/v3/info", "/bucket"])("%s takes 8 KiB of headers, however they are signed", async (path) => {
  const headers = { "x-amz-a": `a${" ".repeat(20_000)}b` };
  const unsigned = { authorization: "AWS wire-admin:x", date: "Tue, 01 Jan 2030 00:00:00 GMT", ...headers };
  expect((await s3.call("GET", path, { anonymous: true, headers: unsigned })).text).toContain("MetadataTooLarge");
  expect((await s3.call("GET", path, { headers })).text).toContain("MetadataTooLarge");
});

test("a header is signed once, so that what is signed is no longer than the request", async () => {
  const names = `host${";x-amz-a".repeat(2000)}`;
  const day = new Date().toISOString().slice(0, 10).replaceAll("-", "");
  const query = `X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=wire-admin%2F${day}%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=${day}T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=${names}&X-Amz-Signature=x`;
  const answer = await s3.call("GET", "/bucket", { anonymous: true, query, headers: { "x-amz-a": "a".repeat(7000) } });
  expect([answer.status, answer.code]).toEqual([400, "AuthorizationQueryParametersError"]);
});

const deletion = (inner: string): string => `<Delete>${inner}</Delete>`;

test("a document is not read for a caller without permission", async () => {
  const ask = (method: string, path: string, query: string) =>
    s3.call(method, path, { anonymous: true, query, body: "this is no document" });
  expect((await ask("POST", "/bucket", "delete")).code).toBe("AccessDenied");
  expect((await ask("PUT", "/bucket/k", "tagging")).code).toBe("AccessDenied");
  expect((await ask("PUT", "/bucket", "tagging")).code).toBe("AccessDenied");
});

test("a document of more elements than any operation takes is malformed", async () => {
  const many = "<a/>".repeat(450_000);
  const of = (method: string, path: string, query: string, body: string) => s3.call(method, path, { query, body });
  expect((await of("POST", "/bucket", "delete", deletion(many))).code).toBe("MalformedXML");
  const complete = (parts: string) =>
    of("POST", "/bucket/k", "uploadId=x", `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);
  expect((await complete(many)).code).toBe("MalformedXML");
  const part = (_: unknown, i: number): string =>
    `<Part><PartNumber>${i + 1}</PartNumber><ETag>&quot;${"a".repeat(32)}&quot;</ETag><ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>\n`;
  expect((await complete(Array.from({ length: 10_000 }, part).join(""))).code).toBe("NoSuchUpload");
});

test.each([
  ["elements", "<a>b</a>", 5000],
  ["text", "&lt;b ", 100_000],
  ["blanks in tags", `<a${" ".repeat(500)}/>`, 500],
  ["comments", "<!-- c -->", 5000],
])("twice the document is twice the steps: %s", (_, piece, count) => {
  const document = (n: number): string => `<Root>${piece.repeat(n)}</Root>`;
  const steps = (n: number): number => stepsOf(document(n), readXml);
  expect(steps(2 * count)).toBeLessThan(2.1 * steps(count));
  expect(steps(count)).toBeLessThan(5 * document(count).length);
});

test("a key that is too long is refused before a policy is evaluated", async () => {
  const key = "a".repeat(250_000);
  const answer = await s3.call("POST", "/bucket", {
    query: "delete",
    body: deletion(`<Object><Key>${key}</Key></Object>`),
  });
  expect(answer.text).toContain("<Code>KeyTooLongError</Code>");
});

test("a form for a bucket that is not there is not read, and one with long fields not to its end", async () => {
  const type = { "content-type": "multipart/form-data; boundary=b" };
  const field = (length: number): string =>
    `--b\r\nContent-Disposition: form-data; name="x"\r\n\r\n${"x".repeat(length)}`;
  const ask = (path: string, length: number) =>
    s3.raw(
      `POST ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: 9000000\r\nContent-Type: ${type["content-type"]}\r\n\r\n${field(length)}`,
    );
  expect((await ask("/no-such-bucket", 10)).code).toBe("NoSuchBucket");
  expect((await ask("/bucket", 100_000)).code).toBe("EntityTooLarge");
});

test("a record takes a bounded number of steps, however many conditions a statement has", async () => {
  await s3.call("PUT", "/bucket/csv", { body: `${"a0".repeat(450_000)}\n` });
  const where = new Array<string>(60).fill("s._1 like '%a0_b'").join(" or ");
  const body = `<SelectObjectContentRequest><Expression>select _1 from s3object s where ${where}</Expression><ExpressionType>SQL</ExpressionType><InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization></SelectObjectContentRequest>`;
  const answer = await s3.call("POST", "/bucket/csv", { query: "select&select-type=2", body });
  expect(answer.text).toContain("too many steps");
});

test("an archive drops global records that nothing asks for, and takes few of the others", async () => {
  const archive = (name: string): Buffer => {
    const records = Array.from({ length: 10_000 }, (_, i) => ` ${name}${String(i).padStart(4, "0")}=v\n`);
    const content = records.map((rest) => `${rest.length + 2}${rest}`).join("");
    return tarOf([
      { name: "global", type: "g", content },
      { name: "a", content: "x" },
    ]);
  };
  const headers = { "x-amz-meta-snowball-auto-extract": "true" };
  expect((await s3.call("PUT", "/bucket/t.tar", { headers, body: archive("other.") })).status).toBe(200);
  expect((await s3.call("GET", "/bucket/a")).text).toBe("x");
  const refused = await s3.call("PUT", "/bucket/t.tar", { headers, body: archive("minio.metadata.") });
  expect([refused.status, refused.text.includes("too many records")]).toEqual([400, true]);
});

test("the records of one header of an archive are read with pauses", async () => {
  let pauses = 0;
  const archive = tarOf([{ name: "global", type: "g", content: "6 a=b\n".repeat(40_000) }]);
  await new TarReader(sourceOf(archive), () => Promise.resolve(void pauses++)).next();
  expect(pauses).toBeGreaterThan(100);
});
