/**
 * Clients that stop reading or sending never hold resources that others need. Every attacker still holds its connection
 * when the honest client has its responses. SLOW_CLIENTS: the number of concurrent attackers; the nightly workflow
 * uses more.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { COMPRESSED } from "../../support/compressed-archives.ts";
import { IS_LONG } from "../../support/long-form.ts";
import { requestOf, type S3Server, startServer } from "../../support/server.ts";
import { zipOf } from "../../support/zip-writer.ts";

const CLIENTS = Number(process.env["SLOW_CLIENTS"] ?? 120);
const HONEST_ROUNDS = IS_LONG ? 3 : 1;
const MIB = 1024 * 1024;
/** No two places of it are alike. */
const LARGE = Buffer.from(Uint32Array.from({ length: 2 * MIB }, (_, i) => i).buffer);
const PLAIN = {};
const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };

let server: S3Server;
const sockets: Socket[] = [];
beforeAll(async () => {
  server = await startServer({
    MINIO_KMS_SECRET_KEY: "my-key:QaL+NF7RZ6QIBzS1WPIyovH3AwsdwjQRFQiJmRstrGU=",
  });
  await server.call("PUT", "/room");
  const actions = ["s3:GetObject", "s3:PutObject"];
  const anybody = { Effect: "Allow", Principal: "*", Action: actions, Resource: ["arn:aws:s3:::room/*"] };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [anybody] });
  expect((await server.call("PUT", "/room", { query: "policy", body: policy })).status).toBe(204);
  expect((await server.call("PUT", "/room/plain", { body: LARGE })).status).toBe(200);
  expect((await server.call("PUT", "/room/encrypted", { body: LARGE, headers: ENCRYPTED })).status).toBe(200);
});
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});
afterAll(() => server.stop());

/** This many clients send these bytes and nothing more, and read nothing. */
async function attack(count: number, head: string, body: Uint8Array = new Uint8Array(0)): Promise<void> {
  const bytes = Buffer.concat([Buffer.from(head, "latin1"), body]);
  const one = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const socket = connect(server.port, server.host, () => {
        socket.pause();
        if (bytes.length === 0) resolve();
        else socket.write(bytes, () => resolve());
      });
      socket.once("error", reject);
      sockets.push(socket);
    });
  await Promise.all(Array.from({ length: count }, one));
}

const download = (key: string): string => requestOf(server, "GET", `/room/${key}`, { anonymous: true }).head;
const upload = (headers: Readonly<Record<string, string>>): string =>
  requestOf(server, "PUT", "/room/stopped", {
    anonymous: true,
    headers: { ...headers, "content-length": String(LARGE.length) },
  }).head;

async function honestWork(key: string, headers: Readonly<Record<string, string>>): Promise<void> {
  for (let i = 0; i < HONEST_ROUNDS; i++) {
    expect((await server.call("GET", `/room/${key}`)).body.equals(LARGE)).toBe(true);
    expect((await server.call("PUT", "/room/honest", { body: LARGE, headers })).status).toBe(200);
  }
}
/** The body of a response that nobody has read so far. */
function readOn(socket: Socket): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    let bytes = 0;
    let headBytes = 0;
    socket.once("close", () => reject(new Error(`closed after ${bytes} bytes`)));
    socket.on("data", (piece: Buffer) => {
      pieces.push(piece);
      bytes += piece.length;
      if (headBytes === 0) headBytes = Buffer.concat(pieces).indexOf("\r\n\r\n") + 4;
      if (bytes >= headBytes + LARGE.length) resolve(Buffer.concat(pieces).subarray(headBytes));
    });
    socket.resume();
  });
}
const areHeld = (): boolean => sockets.every((socket) => !socket.destroyed);

test("idle connections, half a header, bodies that stop and answers that nobody reads, at once, disturb nobody", async () => {
  await attack(10 * CLIENTS, "");
  await attack(CLIENTS / 4, "GET /room HTTP/1.1\r\nHost: a\r\nX-Slow: ");
  await attack(CLIENTS / 4, upload(PLAIN), Buffer.from("x"));
  await attack(CLIENTS / 2, download("plain"));
  for (let i = 0; i < 10 * HONEST_ROUNDS; i++) {
    expect((await server.call("GET", "/minio/health/live", { anonymous: true })).status).toBe(200);
    expect((await server.call("PUT", "/room/small", { body: "small" })).status).toBe(200);
    expect((await server.call("GET", "/room/small")).text).toBe("small");
  }
  await honestWork("plain", PLAIN);
  expect(areHeld()).toBe(true);
});

test.each([
  ["plain", PLAIN],
  ["encrypted", ENCRYPTED],
] as const)(
  "downloads of an object that is %s hold up no other when nobody reads them, and go on when somebody does",
  async (key, headers) => {
    await attack(CLIENTS, download(key));
    await Promise.all(sockets.map((socket) => once(socket, "readable")));
    await honestWork(key, headers);
    expect(areHeld()).toBe(true);
    for (let i = 0; i < CLIENTS; i += CLIENTS / 10)
      expect((await readOn(sockets[i] as Socket)).equals(LARGE)).toBe(true);
  },
);

const SELECT =
  "<SelectObjectContentRequest><Expression>select * from s3object</Expression><ExpressionType>SQL</ExpressionType>" +
  "<InputSerialization><CSV/></InputSerialization><OutputSerialization><CSV/></OutputSerialization>" +
  "</SelectObjectContentRequest>";
const LINES = Array.from({ length: 800 }, (_, i) => `<${i}>${"a".repeat(10_000)}\n`).join("");

test.each([
  ["selects", "POST", "", { query: "select&select-type=2", body: SELECT }, LINES],
  [
    "members of an archive",
    "GET",
    "/m",
    { headers: { "x-minio-extract": "true" } },
    zipOf([{ name: "m", method: 0, content: LINES }]),
  ],
] as const)("more %s than there are blocks all begin, and all go on", async (_, method, member, options, stored) => {
  expect((await server.call("PUT", "/room/a.zip", { body: stored })).status).toBe(200);
  const { head, body } = requestOf(server, method, `/room/a.zip${member}`, { ...options, anonymous: true });
  await attack(100, head.replace("HTTP/1.1", "HTTP/1.0"), body);
  await Promise.all(sockets.map((socket) => once(socket, "readable")));
  expect((await server.call("GET", "/room/plain")).body.equals(LARGE)).toBe(true);
  for (const socket of [sockets[0], sockets[50], sockets[99]] as Socket[]) {
    const text = Buffer.concat(await socket.toArray()).toString("latin1");
    expect(text.match(/<\d+>a/g)).toEqual(LINES.match(/<\d+>a/g));
  }
});

test.each([100_000, 900_000])("uploads that stop after %d bytes delay no other", async (sent) => {
  await attack(CLIENTS, upload(PLAIN), Buffer.alloc(sent));
  await honestWork("plain", PLAIN);
  if (CLIENTS <= 120) expect(areHeld()).toBe(true); // of a thousand the slowest are cut off
});

test("compressed archives that stop delay no other", async () => {
  const [, packed] = COMPRESSED.find(([name]) => name === "lz4") as (typeof COMPRESSED)[number];
  const extract = { "x-amz-meta-snowball-auto-extract": "true" };
  await attack(20, upload(extract), packed.subarray(0, 16));
  expect((await server.call("GET", "/minio/health/live")).status).toBe(200);
  expect((await server.call("PUT", "/room/archive", { body: packed, headers: extract })).status).toBe(200);
  expect(areHeld()).toBe(true);
});

test("uploads that are encrypted delay no other when they stop", async () => {
  await attack(CLIENTS, upload(ENCRYPTED), Buffer.alloc(1_500_000));
  await honestWork("encrypted", ENCRYPTED);
});
