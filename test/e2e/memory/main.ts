/**
 * Memory of a real server under the heaviest load that it guarantees: 64 uploads of (by their headers) 5 GiB each and
 * 64 downloads, all slow, at the same time; then a single PUT of 5 GiB; then 10,000 parts; then 1,000 slow
 * clients under a limit of 256 MiB. Prints the peaks and the usual last line.
 * `make test SUITE=memory`; needs 12 GB of disk below TMPDIR. Exit status 1 when a bound is broken.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { S3Client } from "../../support/s3-client.ts";
import { ServerProcess } from "../../support/server-process.ts";

const MIB = 1024 * 1024;
const BOUND_BYTES = 600 * MIB;
const CLIENTS = 64;
/** Each slow client moves one piece in a round: 44 MiB in all. */
const ROUNDS = 600;
const PIECE_BYTES = 75 * 1024;
const FIVE_GIB = 5 * 1024 * MIB;
const PARTS = 10_000;
const PART_CLIENTS = 128;
const CROWD = { limitMib: 256, clients: 1_000, objectBytes: 64 * MIB, rounds: 20, pieceBytes: 32 * 1024 };

const counts = { passed: 0, failed: 0 };
function check(sentence: string, holds: boolean, detail = ""): void {
  counts[holds ? "passed" : "failed"]++;
  process.stdout.write(`${holds ? "ok  " : "FAIL"} ${sentence}${detail === "" ? "" : `: ${detail}`}\n`);
}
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
  const before = server.memory();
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

  process.stdout.write(`     ${mib(CLIENTS * ROUNDS * PIECE_BYTES)} each way, before ${mib(before.resident)}\n`);
  check(
    "no upload was refused",
    uploads.every((socket) => !socket.destroyed && socket.bytesRead === 0),
  );
  for (const socket of [...uploads, ...downloads]) socket.destroy();
  check(
    `${CLIENTS} slow uploads of 5 GiB and ${CLIENTS} slow downloads stay under ${mib(BOUND_BYTES)}`,
    peak < BOUND_BYTES,
    `peak ${mib(peak)}`,
  );
}

/** Half of the clients upload and half download, a piece in each round. The server may refuse uploads with 503. */
async function slowCrowd(cwd: string): Promise<void> {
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
  check("a quick client downloads beside them", (await quick).bytes.equals(content));

  for (const socket of [...uploads, ...downloads]) socket.destroy();
  check(
    `${CROWD.clients} slow clients stay under a limit of 256 MiB`,
    peak < CROWD.limitMib * MIB,
    `peak ${mib(peak)}`,
  );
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
  check("a single PUT of 5 GiB is stored with its ETag", answer.includes(hash.digest("hex")), `peak ${mib(peak)}`);
  const head = await client.call("HEAD", "/memory/five");
  check("it has its length", head.headers.get("content-length") === String(FIVE_GIB));
  const tail = await client.call("GET", "/memory/five", { headers: { range: "bytes=-1000" } });
  check("its end is readable", tail.bytes.equals(piece.subarray(-1000)));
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
  check(`${PARTS} parts of one upload are stored`, stored === PARTS);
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
function checkSteady(what: string, times: readonly number[]): void {
  const words = times.map((time) => time.toFixed(2)).join(" ");
  const half = Math.floor(times.length / 2);
  const sum = (of: readonly number[]): number => of.reduce((a, b) => a + b, 0);
  check(
    `${what} do not slow down with their number`,
    sum(times.slice(-half)) < 3 * sum(times.slice(0, half)),
    `${words} s`,
  );
}

/**
 * Parts of 3 bytes: Complete must refuse them (all but the last are 5 MiB at least), so the object is made of the last
 * alone.
 */
async function manyParts(server: ServerProcess): Promise<void> {
  const { client } = server;
  const path = "/memory/parts";
  const upload = /<UploadId>([^<]*)/.exec((await client.call("POST", path, { query: "uploads" })).text)?.[1] ?? "";
  checkSteady("thousands of parts", await storeParts(server, path, upload));
  const { tags, pages } = await listParts(server, path, upload);
  check("ListParts pages through all of them", tags.length === PARTS, String(tags.length));
  checkSteady("pages of ListParts", pages);
  const listed = (parts: readonly number[]): string =>
    `<CompleteMultipartUpload>${parts.map((n) => `<Part><PartNumber>${n}</PartNumber><ETag>${tags[n - 1]}</ETag></Part>`).join("")}</CompleteMultipartUpload>`;
  let started = cpuSeconds(server);
  const all = await client.call("POST", path, { query: `uploadId=${upload}`, body: listed(tags.map((_, i) => i + 1)) });
  const refused = cpuSeconds(server) - started;
  check("Complete of all refuses them as too small", all.code === "EntityTooSmall", `${refused.toFixed(2)} s`);
  started = cpuSeconds(server);
  const one = await client.call("POST", path, { query: `uploadId=${upload}`, body: listed([PARTS]) });
  const made = cpuSeconds(server) - started;
  check(
    "Complete of part 10,000 alone makes the object",
    one.status === 200 && (await client.get(path)).bytes.toString() === "abc",
    `${made.toFixed(2)} s`,
  );
  check("each in under 10 s of CPU", Math.max(refused, made) < 10);
}

/** By the names that the command line takes. */
const WORK = { slow: slowClients, five: singlePut, parts: manyParts };

const root = mkdtempSync(join(tmpdir(), "sherd-memory-"));
try {
  await using server = await ServerProcess.start({ cwd: root });
  await server.client.put("/memory", "");
  // How much of the executable is resident besides depends on the page cache: 45 to 51 MiB.
  const idle = server.memory().anonymous;
  check("idle with under 60 MiB of anonymous memory", idle < 60 * MIB, mib(idle));
  for (const [name, work] of Object.entries(WORK)) {
    if (process.argv.length > 2 && !process.argv.includes(name)) continue;
    const started = cpuSeconds(server);
    await work(server);
    process.stdout.write(
      `     ${name}: ${(cpuSeconds(server) - started).toFixed(1)} s of CPU, RSS ${mib(server.memory().resident)}\n`,
    );
  }
  check("stops in order", (await server.stop()) === 0);
  const staged = ["d1", "d2", "d3", "d4"].flatMap((d) =>
    readdirSync(join(root, d, ".minio.sys/tmp")).filter((n) => n !== ".trash" && n !== "sherd-index"),
  );
  check("the clients that disconnected left nothing", staged.length === 0, staged.join(" "));

  if (process.argv.length === 2 || process.argv.includes("crowd")) await slowCrowd(mkdtempSync(join(root, "crowd-")));
} finally {
  rmSync(root, { recursive: true, force: true });
}
process.stdout.write(`${counts.passed} passed, ${counts.failed} failed, 0 skipped\n`);
process.exit(counts.failed > 0 ? 1 : 0);
