/**
 * Every pool that a client can hold, against three hostile callers: two users, and a second key of the honest one. They
 * ask for more than the pool has, and then send or read next to nothing. The memory limit keeps the pools small.
 */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { zstdCompressSync } from "node:zlib";
import { AdminClient } from "../../support/admin-client.ts";
import { COMPRESSED } from "../../support/compressed-archives.ts";
import { KEYS, md5, ONE_PROCESS, type Options, requestOf, type S3Server, startServer } from "../../support/server.ts";
import { tarOf } from "../../support/tar-writer.ts";
import { waitFor } from "../../support/wait-for.ts";
import { zipOf } from "../../support/zip-writer.ts";

const SECRET = "secret-of-a-user";
const HOSTILE = ["anna", "berta", "key-of-root"];
const MIB = 1024 * 1024;
/** Half of each MiB can be compressed. */
const CONTENT = Buffer.concat([0, 1, 2].flatMap(() => [randomBytes(MIB / 2), Buffer.alloc(MIB / 2, "a")]));
const LARGE = Buffer.concat([CONTENT, CONTENT, CONTENT, CONTENT]);
const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };
const EXTRACT = { "x-amz-meta-snowball-auto-extract": "true" };

let s3: S3Server;
let root: AdminClient;
const sockets: Socket[] = [];

beforeAll(async () => {
  s3 = await startServer({
    SHERD_MEMLIMIT: "512MiB",
    SHERD_COMPRESSION_ENABLE: "on",
    SHERD_COMPRESSION_ALLOW_ENCRYPTION: "on",
    SHERD_COMPRESSION_EXTENSIONS: ".txt",
    SHERD_COMPRESSION_MIME_TYPES: "text/plain",
    MINIO_KMS_SECRET_KEY: `k:${Buffer.alloc(32, 7).toString("base64")}`,
  });
  root = new AdminClient(s3);
  for (const user of ["anna", "berta"]) {
    await root.call("PUT", "add-user", {
      query: `accessKey=${user}`,
      sealed: { secretKey: SECRET, policy: "readwrite" },
    });
  }
  await root.call("PUT", "add-service-account", { sealed: { accessKey: "key-of-root", secretKey: SECRET } });

  await s3.call("PUT", "/room");
  await s3.call("PUT", "/room/plain", { body: LARGE });
  await s3.call("PUT", "/room/encrypted", { body: LARGE, headers: ENCRYPTED });
  await s3.call("PUT", "/room/a.zip", { body: zipOf([{ name: "m", method: 93, content: LARGE }]) });
});
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy();
});
afterAll(() => s3.stop());

interface Request extends Options {
  readonly method: string;
  readonly path: string;
}

/** Each hostile caller sends `count` requests with `sentBytes` of the body, and reads nothing. Returns the rest. */
async function attack({ method, path, ...options }: Request, count: number, sentBytes: number): Promise<Uint8Array> {
  let rest: Uint8Array = new Uint8Array(0);
  for (const user of HOSTILE) {
    const { head, body } = requestOf(s3, method, path, { ...options, keys: { ...KEYS, user, secret: SECRET } });
    const bytes = Buffer.concat([Buffer.from(head), body.subarray(0, sentBytes)]);
    rest = body.subarray(sentBytes);

    for (let i = 0; i < count; i++) {
      const socket = connect(s3.port, s3.host).on("error", () => undefined);
      sockets.push(socket.pause());
      await once(socket, "connect");
      socket.write(bytes);
    }
  }
  await s3.call("GET", "/minio/health/live");
  return rest;
}

/** Until `work` ends, the attackers send the rest byte by byte. Returns what is left of it. */
async function trickling(rest: Uint8Array, work: Promise<unknown>): Promise<Uint8Array> {
  let sent = 0;
  await waitFor("the honest request", () => {
    if (sent < rest.length - 1) {
      for (const socket of sockets) socket.write(rest.subarray(sent, sent + 1));
      sent++;
    }
    return Bun.peek.status(work) !== "pending";
  });

  await work;
  return rest.subarray(sent);
}

async function succeeds({ method, path, ...options }: Request): Promise<void> {
  for (let i = 0; i < 3; i++) expect((await s3.call(method, path, options)).status).toBe(200);
}

const upload = (key: string, headers = {}): Request => ({
  method: "PUT",
  path: `/room/${key}`,
  body: CONTENT,
  headers,
});

test.each([
  ["plain", upload("up"), 140_000],
  ["encrypted", upload("up", ENCRYPTED), 140_000],
  ["compressed", upload("up.txt"), MIB + 140_000],
  ["compressed and encrypted", upload("up.txt", ENCRYPTED), MIB + 140_000],
])("%s uploads that trickle give their buffers back, and lose nothing by it", async (_, request, sentBytes) => {
  const rest = await attack(request, 10, sentBytes);
  const left = await trickling(rest, succeeds(request));

  for (const socket of sockets) {
    socket.resume().write(left);
    const [response] = await once(socket, "data");
    expect(String(response)).toStartWith("HTTP/1.1 200");
    expect(md5((await s3.call("GET", request.path)).body)).toEqual(md5(CONTENT));
  }
});

const ARCHIVES = [...COMPRESSED, ["zstd", zstdCompressSync(tarOf([{ name: "m", content: CONTENT }]))] as const];

test.each(ARCHIVES.filter(([name]) => ["lz4", "zstd"].includes(name)))(
  "%s archives that trickle keep none from being extracted",
  async (_, body) => {
    const request = { method: "PUT", path: "/room/archive", body, headers: EXTRACT, payload: "UNSIGNED-PAYLOAD" };
    await trickling(await attack(request, 6, 16), succeeds(request));
  },
);

test.each<[string, Request, number]>([
  ["downloads", { method: "GET", path: "/room/plain" }, 15],
  ["decrypted downloads", { method: "GET", path: "/room/encrypted" }, 15],
  ["members of zip files", { method: "GET", path: "/room/a.zip/m", headers: { "x-minio-extract": "true" } }, 3],
  ["zip downloads", { method: "POST", path: "/room", query: "x-sherd-archive", body: 'names=["plain"]' }, 8],
])("%s that nobody reads keep no other waiting", async (_, request, count) => {
  await attack(request, count, Number.POSITIVE_INFINITY);
  await succeeds(request);
});

test("queries that keep the server busy give their decoders back", async () => {
  // A busy query gives back only what its user has more than the waiting one, so the pool needs several decoders.
  // Each process has its own pool, and all hostile queries are needed to exhaust one pool.
  await s3.restart(undefined, { ...ONE_PROCESS, SHERD_MEMLIMIT: "4GiB" });

  const frame = zstdCompressSync(Buffer.alloc(32 * MIB, "a\n"));
  await s3.call("PUT", "/room/endless", { body: Buffer.concat(new Array<Buffer>(1_000).fill(frame)) });
  await s3.call("PUT", "/room/short", { body: zstdCompressSync("a\n") });

  const body =
    "<SelectObjectContentRequest><Expression>select count(*) from S3Object</Expression>" +
    "<ExpressionType>SQL</ExpressionType><OutputSerialization><CSV/></OutputSerialization>" +
    "<InputSerialization><CompressionType>ZSTD</CompressionType><CSV/></InputSerialization>" +
    "</SelectObjectContentRequest>";
  const query = { method: "POST", query: "select&select-type=2", body };

  await attack({ ...query, path: "/room/endless" }, 4, Number.POSITIVE_INFINITY);

  // The first honest queries may come before the others have their decoders.
  const cutOff = s3.logged(/held a shared resource for too long/);
  await waitFor("a hostile query to be ended", async () => {
    expect((await s3.call("POST", "/room/short", query)).text).toContain("End");
    return Bun.peek.status(cutOff) === "fulfilled";
  });
});
