/**
 * Documents, forms and small objects are read into memory. A client that withholds their last bytes holds only a
 * limited share.
 */

import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { parseXmlDocument, textOf } from "#base/core/formats/xml.ts";
import { readText } from "#base/core/streams/read-whole.ts";
import { ONE_PROCESS, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { bareServer, nextTurn } from "../../unit/base/http/bare-server.ts";
import { Tally } from "./tally.ts";

const FORM = { "content-type": "multipart/form-data; boundary=b" };
const TEXT = "a".repeat(60_000);
const field = (name: string, value: string, more = ""): string =>
  `--b\r\nContent-Disposition: form-data; name="${name}"${more}\r\n\r\n${value}\r\n`;

let s3: S3Server;
const sockets: Socket[] = [];
beforeAll(async () => {
  s3 = await startServer({
    ...ONE_PROCESS, // the test fills the budget of one process
    BUN_OPTIONS: `--preload ${join(import.meta.dir, "small-memory-budget.ts")}`,
  });
  await s3.call("PUT", "/bucket");
});
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});
afterAll(() => s3.stop());

async function sent(port: number, text: string): Promise<Socket> {
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  sockets.push(socket);
  await once(socket, "connect");
  await new Promise((resolve) => socket.resume().write(text, resolve));
  return socket;
}

test.each([
  ["forms of STS", "POST /?Action=AssumeRole", { anonymous: true }, TEXT],
  ["fields of forms", "POST /bucket", { anonymous: true, headers: FORM }, field("a", TEXT)],
  ["files of forms", "POST /bucket", { anonymous: true, headers: FORM }, field("key", "k") + field("file", TEXT)],
  ["documents", "POST /bucket?delete=", {}, TEXT],
  ["small objects", "PUT /bucket/k", {}, TEXT],
])("unfinished %s share one memory limit", async (_, line, options, body) => {
  const [method = "", path = "", query = ""] = line.split(/[ ?]/);
  const { head } = requestOf(s3, method, path, { ...options, query, body });
  const closed = new Tally();
  for (let i = 0; i < 12; i++) {
    (await sent(s3.port, head + body.slice(0, -10))).on("close", () => closed.add());
    await s3.call("HEAD", "/bucket"); // the server has read the body then
  }
  await closed.reaches(6);
});

test.each([
  ["the elements of a document", `<a/>`.repeat(5_000), "a"],
  ["the records of a query", "", "a".repeat(200_000)],
])("%s count against the same limit", async (_, elements, content) => {
  await s3.call("PUT", "/bucket/records", { body: content });
  const { head } = requestOf(s3, "POST", "/bucket", { query: "delete=", body: TEXT });
  const unfinished = await sent(s3.port, head + TEXT.slice(10));
  const closed = new Promise((resolve) => unfinished.on("close", resolve));
  await s3.call("HEAD", "/bucket"); // the server has read the body then

  const formats = "<InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization>";
  const sql = "<Expression>select * from s3object</Expression><ExpressionType>SQL</ExpressionType>";
  const body = `<SelectObjectContentRequest>${sql}${formats}${elements}</SelectObjectContentRequest>`;
  expect((await s3.call("POST", "/bucket/records", { query: "select=&select-type=2", body })).status).toBe(200);
  await closed;
});

const LONG = '"'.repeat(100_000);
const tagging = (tag: string): string => `<Tagging><TagSet><Tag>${tag}</Tag></TagSet></Tagging>`;

test.each([
  ["POST /bucket?delete=", `<Delete><Object><Key>${LONG}</Key></Object></Delete>`],
  ["POST /bucket?delete=", `<Delete><Object><Key>k</Key><VersionId>${LONG}</VersionId></Object></Delete>`],
  ["POST /bucket?delete=", `<Delete><Object><Key>k</Key><Size>${LONG}</Size></Object></Delete>`],
  ["PUT /bucket?tagging=", tagging(`<Key>${LONG}</Key><Value>v</Value>`)],
  ["PUT /bucket?tagging=", tagging(`<Key>k</Key><Value>${LONG}</Value>`)],
  ["PUT /bucket?policy=", JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "<".repeat(15_000) }] })],
  [
    "PUT /other?",
    `<CreateBucketConfiguration><LocationConstraint>${LONG}</LocationConstraint></CreateBucketConfiguration>`,
  ],
])("the response to %s repeats only the beginning of a long text (%#)", async (line, body) => {
  const [method = "", path = "", query = ""] = line.split(/[ ?]/);
  expect((await s3.call(method, path, { query, body })).text.length).toBeLessThan(50_000);
});

test("a long result of DeleteObjects is sent in pieces, with its keys whole", async () => {
  const keys = Array.from({ length: 150 }, (_, i) => String(i).padEnd(1024, '"'));
  const body = `<Delete>${keys.map((key) => `<Object><Key>${key}</Key></Object>`).join("")}</Delete>`;
  const { headers, text } = await s3.call("POST", "/bucket", { query: "delete=", body });

  expect(headers.has("content-length")).toBe(false);
  const results = parseXmlDocument(Buffer.from(text), "DeleteResult").children;
  expect(results.map((result) => textOf(result, "Key"))).toEqual(keys);
});

test("documents that end in the same turn are parsed a few per turn, and not for a client that has disconnected", async () => {
  const [begun, parsed, ended] = [new Tally(), new Tally(), new Tally()];
  await using server = bareServer(async ({ request: { body, signal } }) => {
    begun.add();
    await readText(body, TEXT.length, signal)
      .then(() => parsed.add())
      .finally(() => ended.add());
  });
  const put = `PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: ${TEXT.length}\r\n\r\n${TEXT.slice(1)}`;
  for (let i = 0; i < 100; i++) await sent(server.port, put);
  await begun.reaches(100);
  await nextTurn();
  for (const socket of sockets) socket.write("a");
  await parsed.reaches(10);
  for (const socket of sockets) socket.destroy();
  await ended.reaches(100);
  expect(parsed.mostInTurn).toBeLessThan(8);
  expect(parsed.all).toBeLessThan(50);
});

test("the headers of a form's fields share one size limit, and an STS form has one too", async () => {
  const body = Array.from({ length: 20 }, (_, i) => field(`f${i}`, "", `; a=${"a".repeat(8_000)}`)).join("");
  expect((await s3.call("POST", "/bucket", { anonymous: true, headers: FORM, body })).code).toBe("EntityTooLarge");
  const sts = await s3.call("POST", "/", { anonymous: true, query: "Action=AssumeRole", body: "a".repeat(140_000) });
  expect(sts.text).toContain("The body has more than");
});
