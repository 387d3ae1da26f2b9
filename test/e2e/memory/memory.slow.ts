/**
 * The memory and CPU time of a real server stay bounded under the heaviest supported load: slow clients, a PUT of
 * 5 GiB, and an upload with 10,000 parts. The tests need 12 GB of free space in TMPDIR.
 */
import { afterAll, expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { waitFor } from "../../support/wait-for.ts";

const MIB = 1024 * 1024;
const BOUND_BYTES = 600 * MIB;
const CLIENTS = 64;
/** Each slow client moves one piece in a round: 44 MiB in all. */
const ROUNDS = 600;
const PIECE_BYTES = 75 * 1024;
const FIVE_GIB = 5 * 1024 * MIB;
const PARTS = 10_000;
const PART_CLIENTS = 128;
const COMPLETE_CPU_SECONDS = 10;
const CROWD = { limitMib: 256, clients: 1_000, objectBytes: 64 * MIB, rounds: 20, pieceBytes: 32 * 1024 };

const root = mkdtempSync(join(tmpdir(), "sherd-memory-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const mib = (bytes: number): string => `${Math.round(bytes / MIB)} MiB`;

function open(client: S3Client, method: string, path: string, length: number): Promise<Socket> {
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const socket = connect(Number(new URL(client.endpoint).port), "127.0.0.1", () => {
    const headers = client.sign(method, path, { headers: { "content-length": String(length) } });
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n`);
    resolve(socket);
  });
  socket.on("error", reject);
  return promise;
}

/** The clients take turns, so each is idle while all others move a piece. Then they disconnect. */
async function slowClients(server: ServerProcess): Promise<void> {
  const { client } = server;
  await client.put("/memory/download", Buffer.alloc(256 * MIB, "d"));
  const piece = Buffer.alloc(PIECE_BYTES, "u");
  const uploads = await Promise.all(
    Array.from({ length: CLIENTS }, (_, i) => open(client, "PUT", `/memory/up-${i}`, FIVE_GIB)),
  );
  const downloads = await Promise.all(
    Array.from({ length: CLIENTS }, () => open(client, "GET", "/memory/download", 0)),
  );
  const readers = downloads.map((socket) => ({ chunks: socket[Symbol.asyncIterator](), bytes: 0 }));

  let peak = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    for (const socket of uploads) await new Promise((resolve) => socket.write(piece, resolve));
    for (const reader of readers)
      while (reader.bytes < round * PIECE_BYTES) {
        const { done, value } = await reader.chunks.next();
        if (done === true) throw new Error(`a download ended after ${mib(reader.bytes)}`);
        reader.bytes += value.length;
      }
    peak = Math.max(peak, server.memory().resident);
  }

  const refused = uploads.filter((socket) => socket.destroyed || socket.bytesRead > 0);
  for (const socket of [...uploads, ...downloads]) socket.destroy();

  expect(refused.length, "refused uploads").toBe(0);
  expect(peak, "peak resident bytes").toBeLessThan(BOUND_BYTES);
}

/** Half of the clients upload and half download, a piece in each round. The server may refuse uploads with 503. */
async function slowCrowd(): Promise<void> {
  const cwd = mkdtempSync(join(root, "crowd-"));
  await using server = await ServerProcess.start({ cwd, env: { MINIO_MEMLIMIT: `${CROWD.limitMib}MiB` } });
  const { client } = server;
  const content = Buffer.alloc(CROWD.objectBytes, "d");
  await client.put("/memory", "");
  await client.put("/memory/download", content);

  let peak = 0;
  const sample = (): void => {
    peak = Math.max(peak, server.memory().anonymous);
  };

  const uploads: Socket[] = [];
  const downloads: Socket[] = [];
  for (let i = 0; i < CROWD.clients / 2; i++) {
    uploads.push(await open(client, "PUT", `/memory/up-${i}`, CROWD.objectBytes));
    downloads.push(await open(client, "GET", "/memory/download", 0));
  }

  const piece = Buffer.alloc(CROWD.pieceBytes, "u");
  for (let round = 0; round < CROWD.rounds; round++) {
    for (const socket of uploads) if (socket.bytesRead === 0) socket.write(piece);
    for (const socket of downloads) socket.read();
    await client.call("HEAD", "/memory/download");
    sample();
  }

  const quick = client.get("/memory/download");
  while (Bun.peek.status(quick) === "pending") {
    await client.call("HEAD", "/memory/download");
    sample();
  }
  for (const socket of [...uploads, ...downloads]) socket.destroy();

  expect((await quick).bytes.equals(content), "the fast client got the whole object").toBe(true);
  expect(peak, "peak anonymous bytes").toBeLessThan(CROWD.limitMib * MIB);
}

async function singlePut(server: ServerProcess): Promise<void> {
  const { client } = server;
  const socket = await open(client, "PUT", "/memory/five", FIVE_GIB);
  const piece = Buffer.alloc(4 * MIB);
  for (let i = 0; i < piece.length; i++) piece[i] = (i * 31 + (i >> 8)) & 255;
  const hash = createHash("md5");
  let answer = "";
  const { promise: answered, resolve } = Promise.withResolvers<void>();
  socket.on("data", (bytes) => {
    answer += bytes.toString();
    resolve();
  });
  let peak = 0;
  for (let left = FIVE_GIB; left > 0; left -= piece.length) {
    hash.update(piece);
    if (!socket.write(piece)) await new Promise<void>((drained) => socket.once("drain", drained));
    peak = Math.max(peak, server.memory().resident);
  }
  await answered;
  socket.destroy();
  expect(answer).toContain(hash.digest("hex"));
  expect(peak, "peak resident bytes").toBeLessThan(BOUND_BYTES);

  const head = await client.call("HEAD", "/memory/five");
  expect(head.headers.get("content-length")).toBe(String(FIVE_GIB));

  const tail = await client.call("GET", "/memory/five", { headers: { range: "bytes=-1000" } });
  expect(tail.bytes).toEqual(piece.subarray(-1000));
  await client.delete("/memory/five");
}

/** The CPU time of the server's process so far. Unlike elapsed time, it does not grow with the load of the machine. */
function cpuSeconds({ pid }: ServerProcess): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  const [userTicks, systemTicks] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(12);
  return (Number(userTicks) + Number(systemTicks)) / 100;
}

/** Stores the parts 1 to PARTS; CPU seconds that each thousand of them took. */
async function storeParts(server: ServerProcess, path: string, upload: string): Promise<number[]> {
  const thousands: number[] = [];
  let next = 1;
  let stored = 0;
  let started = cpuSeconds(server);
  const worker = async (): Promise<void> => {
    for (let number = next++; number <= PARTS; number = next++) {
      const query = `partNumber=${number}&uploadId=${upload}`;
      if ((await server.client.call("PUT", path, { query, body: "abc" })).status === 200) stored++;
      if (stored < 1000 * (thousands.length + 1)) continue;
      thousands.push(cpuSeconds(server) - started);
      started = cpuSeconds(server);
    }
  };
  await Promise.all(Array.from({ length: PART_CLIENTS }, worker));
  expect(stored, "stored parts").toBe(PARTS);
  return thousands;
}

/** The ETags of all parts; CPU seconds that each page of 1000 took. */
async function listParts(
  server: ServerProcess,
  path: string,
  upload: string,
): Promise<{ tags: string[]; pages: number[] }> {
  const tags: string[] = [];
  const pages: number[] = [];
  for (let marker = 0; ; ) {
    const started = cpuSeconds(server);
    const { text } = await server.client.get(path, `max-parts=1000&part-number-marker=${marker}&uploadId=${upload}`);
    pages.push(cpuSeconds(server) - started);
    tags.push(...[...text.matchAll(/<ETag>([^<]*)/g)].map((match) => match[1] as string));
    if (!text.includes("<IsTruncated>true")) return { tags, pages };
    marker = Number(/<NextPartNumberMarker>(\d+)/.exec(text)?.[1] ?? PARTS);
  }
}

/**
 * Neither the ten-thousandth part nor the last page may cost much more than the first.
 */
function expectSteady(what: string, times: readonly number[]): void {
  const words = times.map((time) => time.toFixed(2)).join(" ");
  const half = Math.floor(times.length / 2);
  const sum = (of: readonly number[]): number => of.reduce((a, b) => a + b, 0);
  expect(sum(times.slice(-half)), `CPU seconds for ${what}: ${words}`).toBeLessThan(3 * sum(times.slice(0, half)));
}

/**
 * Parts of 3 bytes: Complete must refuse them (all but the last are 5 MiB at least), so the object is made of the last
 * alone.
 */
async function manyParts(server: ServerProcess): Promise<void> {
  const { client } = server;
  const path = "/memory/parts";
  const upload = /<UploadId>([^<]*)/.exec((await client.call("POST", path, { query: "uploads" })).text)?.[1] ?? "";
  expectSteady("thousands of parts", await storeParts(server, path, upload));
  const { tags, pages } = await listParts(server, path, upload);
  expect(tags.length, "listed parts").toBe(PARTS);
  expectSteady("pages of ListParts", pages);
  const listed = (parts: readonly number[]): string =>
    `<CompleteMultipartUpload>${parts.map((n) => `<Part><PartNumber>${n}</PartNumber><ETag>${tags[n - 1]}</ETag></Part>`).join("")}</CompleteMultipartUpload>`;

  let started = cpuSeconds(server);
  const all = await client.call("POST", path, { query: `uploadId=${upload}`, body: listed(tags.map((_, i) => i + 1)) });
  expect(cpuSeconds(server) - started).toBeLessThan(COMPLETE_CPU_SECONDS);
  expect(all.code).toBe("EntityTooSmall");

  started = cpuSeconds(server);
  const one = await client.call("POST", path, { query: `uploadId=${upload}`, body: listed([PARTS]) });
  expect(cpuSeconds(server) - started).toBeLessThan(COMPLETE_CPU_SECONDS);
  expect(one.status).toBe(200);
  expect((await client.get(path)).text).toBe("abc");
}

/** Runs `work` on a new server. The server must then stop cleanly and leave no staged files. */
async function withServer(work: (server: ServerProcess) => Promise<void>): Promise<void> {
  const cwd = mkdtempSync(join(root, "store-"));
  await using server = await ServerProcess.start({ cwd });
  await server.client.put("/memory", "");

  await work(server);
  expect(await server.stop()).toBe(0);

  const staged = ["d1", "d2", "d3", "d4"].flatMap((drive) => readdirSync(join(cwd, drive, ".minio.sys/tmp")));
  expect(staged.filter((name) => name !== ".trash" && name !== "sherd-index")).toEqual([]);

  // The next test needs the disk space.
  rmSync(cwd, { recursive: true });
}

// Resident memory would include 45 to 51 MiB of the executable, depending on the page cache.
test("an idle server uses less than 60 MiB of anonymous memory", () =>
  withServer(async (server) => {
    await waitFor("the server to free the memory of its startup", () => server.memory().anonymous < 60 * MIB);
  }));

test("64 slow uploads and 64 slow downloads use less than 600 MiB", () => withServer(slowClients));

test("a single PUT of 5 GiB is stored, and uses less than 600 MiB", () => withServer(singlePut));

test("storing and listing parts does not slow down as an upload grows to 10,000 parts", () => withServer(manyParts));

test("1,000 slow clients stay within a memory limit of 256 MiB, and do not block a fast client", slowCrowd);
